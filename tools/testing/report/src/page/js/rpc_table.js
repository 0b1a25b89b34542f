// Decodes the table of RPCs that rpc_table.rs writes, and answers questions about it, such as which
// message triggered which. This file does not depend on the others.
//
// RPCs are numbered in the order in which they were sent. Each RPC consists of two messages, its
// request and its reply, and each message has a numeric key. An endpoint is a client or a server,
// given as an index into `endpoints`. Times are microseconds since the test began.
"use strict";

const requestKey = (rpc) => 2 * rpc;
const replyKey = (rpc) => 2 * rpc + 1;
const rpcNumber = (key) => key >> 1;
const isReply = (key) => (key & 1) === 1;

// The time of a stage that an RPC never reached.
const NEVER = -1;

// A server reacts to a message almost at once. If it sends something more than this long after the
// last message that it received, a timer must have triggered it.
const MAX_REACTION_MICROS = 20000;

// Returns the index of the first element whose value is at least `min`, in a list sorted by value.
function lowerBound(list, min, getValue = (element) => element) {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (getValue(list[middle]) < min) low = middle + 1;
    else high = middle;
  }
  return low;
}

class RpcTable {
  // `header` is the JSON of the Rust type `RpcTable`, and `cells` is its flat array of rows. A
  // report without RPCs may omit the header's `columns` and `parties`.
  constructor({ columns = [], parties = [], methods, outcomes, first, contents, votes }, cells) {
    this.columns = columns;
    this.cells = cells;
    this.count = cells.length / (columns.length || 1);
    this.endpoints = parties;
    this.methods = methods;
    this.outcomes = outcomes;
    // Only the RPCs closest to the failure have their payloads in the report.
    this.firstWithPayloads = first;
    this.payloadList = contents;
    // Maps each vote request to its term, or to null if the term is unknown.
    this.voteTerms = new Map(votes);

    // These arrays are indexed by RPC number.
    this.from = Int32Array.from(this.readColumn("from"));
    this.to = Int32Array.from(this.readColumn("to"));
    this.method = Uint8Array.from(this.readColumn("method"));
    this.outcomeIndex = Int32Array.from(this.readColumn("outcome"));
    // When the request was sent. The table stores the time since the previous request.
    this.sent = this.readColumn("sent");
    for (let rpc = 1; rpc < this.count; rpc++) this.sent[rpc] += this.sent[rpc - 1];
    // When the handler started, when it returned, and when the call returned to the caller.
    this.arrived = this.readTimeColumn("arrived");
    this.answered = this.readTimeColumn("answered");
    this.ended = this.readTimeColumn("ended");
    // The time of the latest event of this RPC or any earlier one. The array is sorted, so a binary
    // search finds the first RPC that may still be active at a given time.
    this.latestEventSoFar = new Float64Array(this.count);
    let latest = 0;
    for (let rpc = 0; rpc < this.count; rpc++) {
      latest = Math.max(latest, this.lastEventTime(rpc));
      this.latestEventSoFar[rpc] = latest;
    }
  }

  // Returns the raw values of a column, indexed by RPC number.
  readColumn(name) {
    const column = this.columns.indexOf(name);
    const values = new Float64Array(this.count);
    for (let rpc = 0; rpc < this.count; rpc++) {
      values[rpc] = this.cells[rpc * this.columns.length + column];
    }
    return values;
  }

  // Returns the absolute times for a column that stores the time since the request was sent.
  readTimeColumn(name) {
    return this.readColumn(name).map((delay, rpc) => (delay < 0 ? NEVER : this.sent[rpc] + delay));
  }

  // Returns the raw value of a column for one RPC, or undefined if there is no such column.
  cellValue(name, rpc) {
    const column = this.columns.indexOf(name);
    return column < 0 ? undefined : this.cells[rpc * this.columns.length + column];
  }

  lastEventTime(rpc) {
    return Math.max(this.sent[rpc], this.arrived[rpc], this.answered[rpc], this.ended[rpc]);
  }

  methodName(rpc) {
    return this.methods[this.method[rpc]];
  }

  // Returns the JSON of the Rust type `RpcOutcome`.
  outcome(rpc) {
    return this.outcomes[this.outcomeIndex[rpc]];
  }

  // Returns whether the caller received the reply.
  hasReply(rpc) {
    return Boolean(this.outcome(rpc).replied);
  }

  // Returns { args, reply, index }, or an empty object if the report omits the RPC's payloads.
  payloads(rpc) {
    return this.payloadList[rpc - this.firstWithPayloads] || {};
  }

  isVoteRequest(rpc) {
    return this.voteTerms.has(rpc);
  }

  // Returns when a message was sent, or NEVER.
  sendTime(key) {
    return (isReply(key) ? this.answered : this.sent)[rpcNumber(key)];
  }

  // Returns when a message was delivered, or NEVER.
  deliveryTime(key) {
    const rpc = rpcNumber(key);
    if (!isReply(key)) return this.arrived[rpc];
    return this.hasReply(rpc) ? this.ended[rpc] : NEVER;
  }

  sender(key) {
    return (isReply(key) ? this.to : this.from)[rpcNumber(key)];
  }

  receiver(key) {
    return (isReply(key) ? this.from : this.to)[rpcNumber(key)];
  }

  // Returns the number of the last RPC that was sent at or before `time`, or -1 if there is none.
  lastRpcSentBy(time) {
    return lowerBound(this.sent, time + 0.5) - 1;
  }

  // Returns the number of the first RPC that has an event at or after `time`.
  firstRpcActiveAt(time) {
    return lowerBound(this.latestEventSoFar, time);
  }

  // Returns the next message that the receiver of a message sent, or undefined if there is none.
  //
  // For a request, this is at the latest its reply. If the handler never returned, the result is
  // undefined, because the receiver's later messages come from other threads.
  findEffect(key) {
    const { count, from, to, sent, answered } = this;
    const deliveredAt = this.deliveryTime(key);
    const endpoint = this.receiver(key);
    if (deliveredAt === NEVER) return undefined;

    let effect;
    let effectTime = Infinity;
    if (!isReply(key)) {
      effect = replyKey(rpcNumber(key));
      effectTime = this.sendTime(effect);
      if (effectTime === NEVER) return undefined;
    }
    // Look for an earlier request from the receiver.
    for (let rpc = lowerBound(sent, deliveredAt); rpc < count && sent[rpc] < effectTime; rpc++) {
      if (from[rpc] === endpoint) {
        effect = requestKey(rpc);
        effectTime = sent[rpc];
      }
    }
    if (!isReply(key)) return effect;
    // Look for an earlier reply from the receiver.
    for (
      let rpc = this.firstRpcActiveAt(deliveredAt);
      rpc < count && sent[rpc] <= effectTime;
      rpc++
    ) {
      if (to[rpc] === endpoint && answered[rpc] >= deliveredAt && answered[rpc] < effectTime) {
        effect = replyKey(rpc);
        effectTime = answered[rpc];
      }
    }
    return effect;
  }

  // Returns the last message that the sender of a message had received, or undefined if there is
  // none. If several arrived at the same time, prefers the request that the message replies to.
  lastReceivedBefore(key) {
    const sentAt = this.sendTime(key);
    const endpoint = this.sender(key);
    const ownRequest = requestKey(rpcNumber(key));
    let last;
    let lastTime = NEVER;
    for (let rpc = this.lastRpcSentBy(sentAt); rpc >= 0; rpc--) {
      if (this.latestEventSoFar[rpc] < lastTime) break;
      for (const candidate of [requestKey(rpc), replyKey(rpc)]) {
        const time = this.deliveryTime(candidate);
        if (this.receiver(candidate) !== endpoint || time === NEVER || time > sentAt) continue;
        if (time > lastTime || (time === lastTime && candidate === ownRequest)) {
          last = candidate;
          lastTime = time;
        }
      }
    }
    return last;
  }

  // Returns how long the sender of a message had gone without receiving anything.
  idleTimeBefore(key) {
    const received = this.lastReceivedBefore(key);
    return this.sendTime(key) - (received === undefined ? 0 : this.deliveryTime(received));
  }

  // Given a vote request, returns the first one that the same server sent with the same method and
  // term. Requests from before `serverStart` belong to an earlier incarnation, and are ignored.
  firstRequestOfElection(rpc, serverStart) {
    const term = this.voteTerms.get(rpc);
    if (term === null) return rpc;
    let first = rpc;
    for (let earlier = rpc - 1; earlier >= 0 && this.sent[earlier] >= serverStart; earlier--) {
      if (this.from[earlier] !== this.from[rpc] || !this.isVoteRequest(earlier)) continue;
      if (this.voteTerms.get(earlier) !== term) break;
      if (this.method[earlier] === this.method[rpc]) first = earlier;
    }
    return first;
  }

  // Guesses why a message was sent. `serverStart` is when its sender was last started. Returns:
  // - { key } if the sender reacted to that message. For a reply, this is its request.
  // - { timer, idleTime } if a timer fired after the sender had received nothing for `idleTime`.
  // - { election } if it belongs to an ongoing election, whose first request has that key.
  // - {} if the sender had received nothing yet.
  findTrigger(key, serverStart = 0) {
    const rpc = rpcNumber(key);
    if (isReply(key)) return { key: requestKey(rpc) };
    const received = this.lastReceivedBefore(key);
    const idleTime = this.idleTimeBefore(key);
    if (this.isVoteRequest(rpc)) {
      const first = this.firstRequestOfElection(rpc, serverStart);
      if (this.sent[rpc] - this.sent[first] > MAX_REACTION_MICROS)
        return { election: requestKey(first) };
      // A message never triggers an election, except that replies to Pre-Vote trigger the real
      // vote.
      const followsPreVote =
        received !== undefined &&
        isReply(received) &&
        this.isVoteRequest(rpcNumber(received)) &&
        this.method[rpcNumber(received)] !== this.method[rpc];
      if (!followsPreVote || idleTime > MAX_REACTION_MICROS) {
        return { timer: "election timer", idleTime: this.idleTimeBefore(requestKey(first)) };
      }
    }
    if (idleTime > MAX_REACTION_MICROS) return { timer: "timer", idleTime };
    return received === undefined ? {} : { key: received };
  }

  haveSameEndpoints(rpc, other) {
    return this.from[rpc] === this.from[other] && this.to[rpc] === this.to[other];
  }

  // Returns the previous RPC with the same sender and receiver, or -1 if there is none.
  previousRpcOnLink(rpc) {
    let previous = rpc - 1;
    while (previous >= 0 && !this.haveSameEndpoints(previous, rpc)) previous--;
    return previous;
  }

  // Counts the requests on the same link that were sent after this one but arrived before it.
  countOvertakingRequests(rpc) {
    const { sent, arrived } = this;
    let count = 0;
    for (let later = rpc + 1; later < this.count && sent[later] <= arrived[rpc]; later++) {
      const arrivedFirst = arrived[later] !== NEVER && arrived[later] < arrived[rpc];
      if (arrivedFirst && this.haveSameEndpoints(later, rpc)) count++;
    }
    return count;
  }

  // Returns the messages to or from an endpoint that were sent between two times, inclusive.
  messagesSentBetween(endpoint, start, end) {
    const keys = [];
    for (let rpc = this.firstRpcActiveAt(start); rpc < this.count && this.sent[rpc] <= end; rpc++) {
      if (this.from[rpc] !== endpoint && this.to[rpc] !== endpoint) continue;
      for (const key of [requestKey(rpc), replyKey(rpc)]) {
        if (this.sendTime(key) >= start && this.sendTime(key) <= end) keys.push(key);
      }
    }
    return keys;
  }

  // Returns a message that an endpoint sent or received at exactly `time`, or undefined. Prefers a
  // reply that it sent, and then a request that it sent.
  messageAt(endpoint, time) {
    let sentRequest;
    let received;
    for (let rpc = this.lastRpcSentBy(time); rpc >= 0; rpc--) {
      if (this.answered[rpc] === time && this.to[rpc] === endpoint) return replyKey(rpc);
      if (this.sent[rpc] === time && this.from[rpc] === endpoint) sentRequest = requestKey(rpc);
      for (const key of [requestKey(rpc), replyKey(rpc)]) {
        if (this.deliveryTime(key) === time && this.receiver(key) === endpoint) received = key;
      }
    }
    return sentRequest ?? received;
  }
}
