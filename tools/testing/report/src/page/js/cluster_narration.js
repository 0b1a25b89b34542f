// Describes what is happening in the cluster view in one or two sentences.
"use strict";

// This long after the last event, the sentence names the leader instead. That leaves time to read
// it during playback.
const PLAYING_NARRATION_MICROS = 250000;

// While the time stands still, an event is described for this many typical flight times, so that
// the sentence is not about a message that has left the stage. Faults are described for longer.
const PAUSED_NARRATION_FLIGHTS = 2;
const LASTING_NARRATION_KINDS = new Set(["line", "down", "up", "groups", "pause"]);

// Returns a text such as "server 1" or "servers 1, 2 and 4". Clients are named in full.
function nameLanes(laneList) {
  const distinct = [...new Set(laneList)].sort((a, b) => lanes.indexOf(a) - lanes.indexOf(b));
  if (distinct.length === 1 || distinct.some((lane) => lane.kind !== "server"))
    return listWithAnd(distinct.map((lane) => lane.name));
  return `servers ${listWithAnd(distinct.map((lane) => lane.server))}`;
}

// Returns a subject and the form of its verb that agrees with it, as in "servers 1 and 2 vote".
const withVerb = (laneList, singular, plural) =>
  `${nameLanes(laneList)} ${new Set(laneList).size === 1 ? singular : plural}`;

const nameEntries = (from, to) => (from === to ? `entry ${to}` : `entries ${from} to ${to}`);

// Describes requests with the same label.
function narrateRequests(messages) {
  const [{ key, rpc, lane }] = messages;
  const { kind, term, entries, heartbeat } = rpcs.outcome(rpc);
  if (kind === "RequestVote") {
    const candidates = messages.filter((other) => messageTerm(other.key) === messageTerm(key));
    const senders = candidates.map((message) => message.lane);
    return `${withVerb(senders, "asks", "ask")} for votes${term ? ` in term ${term}` : ""}`;
  }
  const firstIndex = rpcs.payloads(rpc).index;
  const isSame = (other) => other.lane === lane && rpcs.payloads(other.rpc).index === firstIndex;
  const receivers = nameLanes(messages.filter(isSame).map((message) => message.receiverLane));
  let content = operationsByRpc.get(rpc)?.what ?? messageLabel(key);
  if (heartbeat) content = "a heartbeat";
  else if (kind === "InstallSnapshot") content = "its snapshot";
  else if (entries && firstIndex) content = nameEntries(firstIndex, firstIndex + entries - 1);
  return `${lane.name} sends ${content} to ${receivers}`;
}

// Describes replies with the same label.
function narrateReplies(messages) {
  const [{ rpc, receiverLane }] = messages;
  const { kind, granted, entries, term, replyTerm } = rpcs.outcome(rpc);
  const isSame = (other) =>
    other.receiverLane === receiverLane && rpcs.outcome(other.rpc).replyTerm === replyTerm;
  const senders = messages.filter(isSame).map((message) => message.lane);
  const caller = receiverLane.name;
  if (typeof granted !== "boolean") return `${withVerb(senders, "replies", "reply")} to ${caller}`;
  const reason = term && replyTerm > term ? `, whose term ${term} is out of date` : "";
  if (kind === "RequestVote") {
    if (granted) return `${withVerb(senders, "votes", "vote")} for ${caller}`;
    return `${withVerb(senders, "does", "do")} not vote for ${caller}${reason}`;
  }
  if (!granted) return `${withVerb(senders, "rejects", "reject")} ${kind} from ${caller}${reason}`;
  const content = entries ? `the ${entries === 1 ? "entry" : "entries"}` : kind;
  return `${withVerb(senders, "accepts", "accept")} ${content} from ${caller}`;
}

// Describes the first of these flights, together with those that are like it.
function narrateFlights(flights) {
  const [first] = flights;
  const message = messageItem(first.key);
  if (first.isLost || isDelayed(first)) {
    const isSame = (other) =>
      other.isLost === first.isLost &&
      isDelayed(other) === isDelayed(first) &&
      messageLabel(other.key) === messageLabel(first.key) &&
      rpcs.sender(other.key) === rpcs.sender(first.key);
    const receivers = flights.filter(isSame).map(({ key }) => messageItem(key).receiverLane);
    const noun = isReply(first.key) ? "reply" : messageLabel(first.key).replace(/ \(\d+\)$/, "");
    const fate = first.isLost ? "lost" : "delayed";
    return `the ${noun} from ${message.lane.name} to ${nameLanes(receivers)} is ${fate}`;
  }
  const messages = flights
    .filter((other) => !other.isLost && messageLabel(other.key) === messageLabel(first.key))
    .map((flight) => messageItem(flight.key));
  return isReply(first.key) ? narrateReplies(messages) : narrateRequests(messages);
}

function narratePartition({ letters, blocked = [] }) {
  if (!letters)
    return blocked.length > 0 ? "some links are blocked" : "all running servers are connected";
  const isolated = serverLanes.filter((lane) => letters[lane.server] === "alone");
  const groups = [...new Set(letters)]
    .filter((letter) => letter && letter !== "alone")
    .map((letter) => serverLanes.filter((lane) => letters[lane.server] === letter));
  if (groups.length <= 1) return `${withVerb(isolated, "is", "are")} cut off from the others`;
  const others = [...groups.slice(0, -1), ...isolated.map((lane) => [lane])];
  const otherNames = others.map(nameLanes).join(", and from ");
  return `a partition separates ${nameLanes(groups.pop())} from ${otherNames}`;
}

// Returns the command of a call of `start` if it is a number, and otherwise "a command".
const startedCommand = ({ what }) => what.match(/^start\((-?\d+)\)/)?.[1] ?? "a command";

// Describes the last of these events, which all have an item of the same kind.
function narrateItems(events) {
  const { item, isReturn } = events[events.length - 1];
  const { name } = item.lane;
  const isSame = (other) => other.what === item.what;
  const subjects = events
    .map((event) => event.item)
    .filter(isSame)
    .map((other) => other.lane);
  switch (item.kind) {
    case "line":
      return `${name}: ${item.what}`;
    case "groups":
      return narratePartition(item);
    case "down":
      return withVerb(subjects, "crashes", "crash");
    case "up":
      return item === item.lane.bands[0]
        ? withVerb(subjects, "starts", "start")
        : withVerb(subjects, "restarts", "restart");
    case "pause":
      return `${withVerb(subjects, "is", "are")} paused`;
    case "start":
      return `${name} adds ${startedCommand(item)} to its log at index ${item.index}`;
    case "apply":
      return `${withVerb(subjects, "applies", "apply")} entry ${item.index}`;
    case "operation":
      if (!isReturn) return `${name} calls ${item.what}`;
      return `${name}'s ${item.what} returns ${item.result.replace("→ ", "")}`;
    default:
      if (item.leads) return `${name} becomes the leader of term ${item.term}`;
      if (!item.role) return `${withVerb(subjects, "is", "are")} in term ${item.term}`;
      return `${withVerb(subjects, `is a ${item.role}`, `are ${item.role}s`)} in term ${item.term}`;
  }
}

// The kinds of events, starting with the one that matters most if several happen together.
const NARRATION_ORDER = [
  "line",
  "down",
  "up",
  "leader",
  "start",
  "groups",
  "operation",
  "commit",
  "rejection",
  "message",
  "loss",
  "pause",
  "apply",
  "state",
];

function narrationKind({ item, flight, commit, snapshot }) {
  if (commit) return "commit";
  if (snapshot) return "snapshot";
  if (item) return item.leads ? "leader" : item.kind;
  if (flight.isLost) return "loss";
  const isRejection = isReply(flight.key) && rpcs.outcome(rpcNumber(flight.key)).granted === false;
  return isRejection ? "rejection" : "message";
}

// Returns the kind of event that the headline of these events is about.
const mainKind = (events) =>
  NARRATION_ORDER.find((kind) => events.some((event) => narrationKind(event) === kind));

// Describes the events of a stop. A message in flight that belongs to one of the `neighbors` is
// named too, unless that stop's own headline is about such messages.
function narrateEvents(events, neighbors, time) {
  const kind = mainKind(events);
  const chosen = events.filter((event) => narrationKind(event) === kind);
  const [{ flight, commit }] = chosen;
  if (flight) {
    const unnamed = neighbors
      .flatMap((stop) => (stop && mainKind(stop.events) !== kind ? stop.events : []))
      .filter((event) => event.flight?.start <= time && time < event.flight.end);
    return narrateFlights([...chosen, ...unnamed].map((event) => event.flight));
  }
  if (!commit) return narrateItems(chosen);
  const last = chosen.filter((event) => event.commit.server === commit.server).pop().commit;
  return `server ${commit.server} commits ${nameEntries(commit.from, last.to)}`;
}

// Describes the last of these snapshots, together with those that end at the same entry.
function narrateSnapshots(snapshots) {
  const { index } = snapshots[snapshots.length - 1];
  const owners = snapshots.filter((other) => other.index === index).map((other) => other.lane);
  return `${withVerb(owners, "now has", "now have")} a snapshot up to entry ${index}`;
}

function narrateLeaders(states) {
  const leaders = serverLanes.filter((lane) => states[lane.server].role === "leader");
  const terms = listWithAnd(leaders.map((lane) => states[lane.server].term));
  if (leaders.length === 1) return `${leaders[0].name} is the leader of term ${terms}`;
  if (leaders.length > 1) return `${nameLanes(leaders)} each act as the leader, in terms ${terms}`;
  const candidates = serverLanes.filter((lane) => states[lane.server].role === "candidate");
  if (candidates.length > 0) return withVerb(candidates, "is a candidate", "are candidates");
  const isKnown = states.every(({ role }) => role !== "unknown");
  return isKnown ? "no server is the leader" : "the roles of some servers are unknown";
}

// Returns false for a crash, a start or a change of role that a later one has replaced by `time`.
function isStillTrue({ item }, time) {
  if (item?.until === undefined || item.lane.kind !== "server") return true;
  const current = lastItemBy(item.lane.bands, time);
  return item.kind === "up" ? current?.kind !== "down" : current === item;
}

// Describes the selected message at its moment, or else the most recent events up to `time`.
function narrate(stops, states, time) {
  const isRecent = (event) =>
    isPlaying || LASTING_NARRATION_KINDS.has(narrationKind(event))
      ? time - event.t <= PLAYING_NARRATION_MICROS
      : time - event.t <= PAUSED_NARRATION_FLIGHTS * typicalFlightMicros;
  const flight = isClockAtSelection() && selected.kind === "message" && flightOf(selected.key);
  const position = lowerBound(stops, time + 1e-3, ({ events }) => events[0].t) - 1;
  const isShown = (event) => event.t < time + 1e-3 && isRecent(event) && isStillTrue(event, time);
  const events = stops[position]?.events.filter(isShown) ?? [];
  const toSentence = (text) => `${capitalize(text.trim())}.`;
  if (flight && flight.start <= time && time < flight.end)
    return toSentence(narrateFlights([flight]));
  if (events.length === 0) return toSentence(narrateLeaders(states));
  // A snapshot comes right after a commit or a message, so it gets a sentence of its own.
  const snapshots = events.flatMap((event) => event.snapshot ?? []);
  const others = events.filter((event) => !event.snapshot);
  const texts = [];
  const neighbors = [stops[position - 1], stops[position + 1]];
  if (others.length > 0) texts.push(narrateEvents(others, neighbors, time));
  if (snapshots.length > 0) texts.push(narrateSnapshots(snapshots));
  return texts.map(toSentence).join(" ");
}
