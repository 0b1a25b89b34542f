// Answers what the cluster looked like at a given time: the servers' roles and votes, the links
// between them, and the messages in flight. It reports only what the recording shows.
"use strict";

// A lost message is drawn for this many typical flight times.
const LOST_MESSAGE_FLIGHTS = 2;

// The typical flight time if the recording has no delivered message.
const DEFAULT_FLIGHT_MICROS = 1000;

// The label of a client's request is shortened to this length.
const MAX_REQUEST_LABEL_CHARS = 16;

// The indexes below are built when the cluster view first opens, because a report can be large.
let typicalFlightMicros = DEFAULT_FLIGHT_MICROS;

// The RequestVote RPCs of each term.
const voteRpcsByTerm = new Map();

// For each server, the sorted times at which it got a request from a leader that was not deposed.
let leaderContactTimes;

// The client operation of each RPC that a client sent.
const operationsByRpc = new Map();

// Whether every RPC between servers was recognized. If not, an unseen vote may have been cast.
let areAllRpcsRecognized = true;

// Returns the number of the server at an endpoint, or undefined for a client.
const serverAtEndpoint = (endpoint) => endpointLanes[endpoint]?.server;

function indexClusterState() {
  voteRpcsByTerm.clear();
  operationsByRpc.clear();
  leaderContactTimes = serverLanes.map(() => []);
  areAllRpcsRecognized = true;
  for (const operation of itemsById.operation.values())
    for (const rpc of operation.rpcs) operationsByRpc.set(rpc, operation);

  const flightTimes = [];
  for (let rpc = 0; rpc < rpcs.count; rpc++) {
    const { kind, term: requestTerm, replyTerm } = rpcs.outcome(rpc);
    const endpoints = [rpcs.from[rpc], rpcs.to[rpc]].map(serverAtEndpoint);
    const hasUnknownTerm = kind === "RequestVote" && rpcs.voteTerms.get(rpc) === null;
    if ((!kind && !endpoints.includes(undefined)) || hasUnknownTerm) areAllRpcsRecognized = false;
    if (kind === "RequestVote") {
      const term = rpcs.voteTerms.get(rpc);
      if (!voteRpcsByTerm.has(term)) voteRpcsByTerm.set(term, []);
      voteRpcsByTerm.get(term).push(rpc);
    }
    if (rpcs.arrived[rpc] === NEVER) continue;
    flightTimes.push(rpcs.arrived[rpc] - rpcs.sent[rpc]);
    const isStale = typeof requestTerm === "number" && requestTerm < replyTerm;
    if ((kind === "AppendEntries" || kind === "InstallSnapshot") && !isStale)
      leaderContactTimes[serverAtEndpoint(rpcs.to[rpc])]?.push(rpcs.arrived[rpc]);
  }
  for (const times of [flightTimes, ...leaderContactTimes]) times.sort((a, b) => a - b);
  if (flightTimes.length > 0)
    typicalFlightMicros = Math.max(1, flightTimes[flightTimes.length >> 1]);
}

// Returns the last of the sorted items that starts at or before `time`, or undefined.
const lastItemBy = (items, time) => items[firstStartingFrom(items, Math.floor(time) + 1) - 1];

const hasHappenedBy = (eventTime, time) => eventTime !== NEVER && eventTime <= time;

const voteRequestsBy = (term, time) =>
  (voteRpcsByTerm.get(term) ?? []).filter((rpc) => rpcs.sent[rpc] <= time);

// Returns the servers that a server has voted for in a term. Only a bug yields more than one.
function votesCastBy(server, term, time) {
  const candidates = new Set();
  for (const rpc of voteRequestsBy(term, time)) {
    const candidate = serverAtEndpoint(rpcs.from[rpc]);
    const isGranted =
      serverAtEndpoint(rpcs.to[rpc]) === server &&
      rpcs.outcome(rpc).granted &&
      hasHappenedBy(rpcs.answered[rpc], time);
    if (candidate === server || isGranted) candidates.add(candidate);
  }
  return [...candidates];
}

// Returns whether a server may have voted in a term although `votesCastBy` finds no vote.
function mayHaveUnseenVote(server, term, time) {
  const hasUnclearAnswer = (rpc) =>
    serverAtEndpoint(rpcs.to[rpc]) === server && isUnclearReplyBy(rpc, rpcs.answered[rpc], time);
  return term > 0 && (!areAllRpcsRecognized || voteRequestsBy(term, time).some(hasUnclearAnswer));
}

const isUnclearReplyBy = (rpc, eventTime, time) =>
  hasHappenedBy(eventTime, time) && typeof rpcs.outcome(rpc).granted !== "boolean";

// Returns each server's answer to a candidate: "granted", "denied", "unclear", or "none" if none
// has arrived.
function votesReceivedBy(candidate, term, time) {
  const answers = serverLanes.map((lane) => (lane.server === candidate ? "granted" : "none"));
  for (const rpc of voteRequestsBy(term, time)) {
    if (serverAtEndpoint(rpcs.from[rpc]) !== candidate) continue;
    const voter = serverAtEndpoint(rpcs.to[rpc]);
    const delivery = rpcs.deliveryTime(replyKey(rpc));
    if (!hasHappenedBy(delivery, time) || answers[voter] === "granted") continue;
    if (isUnclearReplyBy(rpc, delivery, time)) answers[voter] = "unclear";
    else answers[voter] = rpcs.outcome(rpc).granted ? "granted" : "denied";
  }
  return answers;
}

// Returns "leader", "candidate", "follower", "not leader", "down", "starting" or "unknown". A band
// is a period in which a server keeps one term and role.
function roleInBand(band, votes, time) {
  if (!band || band.kind === "up") return "starting";
  if (band.kind === "down") return "down";
  if (band.kind !== "state") return "unknown";
  if (band.role) return band.role;
  // `get_state()` does not tell a follower from a candidate, but a candidate has a term above 0 and
  // votes only for itself.
  const hasVotedForOther = votes.some((candidate) => candidate !== band.lane.server);
  const isFollower =
    band.term === 0 || hasVotedForOther || wasToldOfTerm(band, time) || hasRestartedInTerm(band);
  return isFollower ? "follower" : "not leader";
}

// Returns whether a server was already in its term before its last restart. It restarts as a
// follower, and becomes a candidate only in a new term.
function hasRestartedInTerm({ lane, term, t }) {
  const restart = lane.bands.filter((band) => band.kind === "up" && band.t <= t).pop();
  return lane.bands.some((band) => band.t < restart?.t && band.term === term);
}

// Returns whether a server has had a request of its term, and has not asked for votes in that term.
function wasToldOfTerm({ lane: { server }, term, t }, time) {
  const requests = voteRequestsBy(term, time);
  if (!areAllRpcsRecognized || requests.some((rpc) => serverAtEndpoint(rpcs.from[rpc]) === server))
    return false;
  const wasAsked = (rpc) =>
    serverAtEndpoint(rpcs.to[rpc]) === server && hasHappenedBy(rpcs.answered[rpc], time);
  const contacts = leaderContactTimes[server];
  return requests.some(wasAsked) || contacts[lowerBound(contacts, t)] <= time;
}

function serverStateAt(lane, time) {
  const { server } = lane;
  const band = lastItemBy(lane.bands, time);
  const term = band?.term;
  const votes = term === undefined ? [] : votesCastBy(server, term, time);
  const role = roleInBand(band, votes, time);
  const contacts = leaderContactTimes[server];
  const lastContact = contacts[lowerBound(contacts, Math.floor(time) + 1) - 1];
  // A server's timer starts afresh when it is started, and when it stops being the leader.
  const lastReset = lane.bands
    .filter((old) => old.t <= time && (old.kind === "up" || old.leads))
    .pop();
  const waitingSince = lastReset?.leads ? lastReset.until : (lastReset?.t ?? 0);
  const coversTime = (item) => item.kind === "pause" && item.t <= time && time < item.end;
  return {
    band,
    role,
    term,
    votes,
    isVoteUnknown: votes.length === 0 && mayHaveUnseenVote(server, term, time),
    answers: role === "candidate" ? votesReceivedBy(server, term, time) : null,
    hasHeardLeader: lastContact >= waitingSince,
    silentSince: Math.max(waitingSince, lastContact ?? 0),
    isPaused: lane.items.some(coversTime),
    group: lastItemBy(partitionItems, time)?.letters?.[server],
  };
}

// Returns whether requests from one running server can reach another.
function canSendAt(from, to, time) {
  const { letters, blocked = [] } = lastItemBy(partitionItems, time) ?? {};
  if (letters && (letters[from] !== letters[to] || letters[from] === "alone")) return false;
  return !blocked.some((link) => link[0] === from && link[1] === to);
}

// Returns a message's flight, which is the period in which it is drawn, as
// { key, start, end, isLost, isRoutine }. Returns undefined if the message was never sent.
function flightOf(key) {
  const start = rpcs.sendTime(key);
  const rpc = rpcNumber(key);
  const hasLanes = endpointLanes[rpcs.from[rpc]] && endpointLanes[rpcs.to[rpc]];
  if (start === NEVER || !hasLanes) return undefined;
  const { failed, dropped, granted } = rpcs.outcome(rpc);
  const delivery = rpcs.deliveryTime(key);
  const isLost = delivery === NEVER && failed;
  let end = delivery;
  if (isLost) end = start + LOST_MESSAGE_FLIGHTS * typicalFlightMicros;
  else if (delivery === NEVER) end = testEnd + typicalFlightMicros;
  // A message can be delayed first, and then dropped.
  if (isLost && dropped) end = Math.max(end, rpcs.ended[rpc]);
  const isRoutine = Boolean(isRoutineRpc[rpc]) && granted !== false;
  return { key, start, end: Math.max(end, start + 1), isLost, isRoutine };
}

// Returns the flights that overlap a period.
function flightsBetween(from, to) {
  const flights = [];
  // A flight can outlast the last event of its RPC.
  const first = rpcs.firstRpcActiveAt(from - LOST_MESSAGE_FLIGHTS * typicalFlightMicros);
  for (let rpc = first; rpc < rpcs.count && rpcs.sent[rpc] <= to; rpc++) {
    for (const flight of [flightOf(requestKey(rpc)), flightOf(replyKey(rpc))]) {
      if (flight && flight.start <= to && flight.end > from) flights.push(flight);
    }
  }
  return flights;
}

// Returns the label of a message, such as "RequestVote" or "vote granted".
function messageLabel(key) {
  const rpc = rpcNumber(key);
  const { kind, granted, entries, heartbeat } = rpcs.outcome(rpc);
  const operation = operationsByRpc.get(rpc);
  if (operation?.words) {
    if (!isReply(key)) return truncate(operation.words.join(" "), MAX_REQUEST_LABEL_CHARS);
    return `${operation.words[0]} ${operation.answer === rpc ? "done" : "reply"}`;
  }
  const name = kind ?? withoutServiceName(rpcs.methodName(rpc));
  if (isReply(key)) {
    if (typeof granted !== "boolean") return `${name} reply`;
    if (kind === "RequestVote") return granted ? "vote granted" : "vote denied";
    return granted ? "accepted" : "rejected";
  }
  if (heartbeat) return "heartbeat";
  return kind === "AppendEntries" && entries ? `${name} (${entries})` : name;
}

// Returns the term that a message carries, or undefined if it was not recognized.
function messageTerm(key) {
  const { term, replyTerm } = rpcs.outcome(rpcNumber(key));
  return (isReply(key) ? replyTerm : term) ?? undefined;
}
