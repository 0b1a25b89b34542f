// Turns messages into selectable items, and filters the messages that the timeline shows.
"use strict";

// Items are created on demand, because there can be hundreds of thousands of messages.
const messageItemCache = new Map();

// Returns the item for a message. Its `lane` is the sender's. Returns undefined if `key` is
// undefined, or if the sender or the receiver has no lane.
function messageItem(key) {
  if (key === undefined) return undefined;
  if (messageItemCache.has(key)) return messageItemCache.get(key);
  const lane = endpointLanes[rpcs.sender(key)];
  const receiverLane = endpointLanes[rpcs.receiver(key)];
  if (!lane || !receiverLane) return undefined;
  const rpc = rpcNumber(key);
  const method = rpcs.methodName(rpc);
  const item = {
    kind: "message",
    key,
    rpc,
    method,
    lane,
    receiverLane,
    t: rpcs.sendTime(key),
    end: Math.max(rpcs.sendTime(key), rpcs.deliveryTime(key)),
    what: `${isReply(key) ? "reply to " : ""}${method} → ${receiverLane.name}`,
  };
  messageItemCache.set(key, item);
  return item;
}

// The values of the "Messages" and "Log" menus, other than the names of methods and topics.
const SHOW_ALL = "";
const SHOW_NONE = "none";
const HIDE_ROUTINE_RPCS = "no-routine";

// A lost request counts as a retry if a similar one was lost at most this long before it.
const RETRY_WINDOW_MICROS = 200000;

// For each RPC, whether it is a heartbeat, or a lost retry to an unreachable server. These add no
// information, so they are hidden by default.
let isRoutineRpc;

function resetMessageItems() {
  messageItemCache.clear();
  isRoutineRpc = findRoutineRpcs();
}

function findRoutineRpcs() {
  const isRoutine = new Uint8Array(rpcs.count);
  const lastLossTimes = new Map();
  for (let rpc = 0; rpc < rpcs.count; rpc++) {
    const linkAndMethod = `${rpcs.from[rpc]} ${rpcs.to[rpc]} ${rpcs.method[rpc]}`;
    const { heartbeat, failed } = rpcs.outcome(rpc);
    const isLost = failed && rpcs.arrived[rpc] === NEVER;
    const lastLossTime = lastLossTimes.get(linkAndMethod) ?? -Infinity;
    const isLostRetry = isLost && rpcs.sent[rpc] - lastLossTime < RETRY_WINDOW_MICROS;
    if (heartbeat || isLostRetry) isRoutine[rpc] = 1;
    if (!isLost) lastLossTimes.delete(linkAndMethod);
    else if (!heartbeat) lastLossTimes.set(linkAndMethod, rpcs.sent[rpc]);
  }
  return isRoutine;
}

// The choice in the "Messages" menu: a method name, or one of the constants above.
let messageFilter = SHOW_ALL;

// The sorted send times of the RPCs that pass the filter, and of the failed ones among them.
let shownSendTimes = [];
let shownFailedSendTimes = [];

const isFilteringByMethod = () => messageFilter !== SHOW_ALL && messageFilter !== HIDE_ROUTINE_RPCS;

const isMethodShown = (rpc) => !isFilteringByMethod() || rpcs.methodName(rpc) === messageFilter;

const isRpcShown = (rpc) =>
  isMethodShown(rpc) && !(messageFilter === HIDE_ROUTINE_RPCS && isRoutineRpc[rpc]);

function setMessageFilter(filter) {
  messageFilter = filter;
  shownSendTimes = rpcs.sent.filter((_, rpc) => isRpcShown(rpc));
  shownFailedSendTimes = rpcs.sent.filter((_, rpc) => isRpcShown(rpc) && rpcs.outcome(rpc).failed);
}

// Counts the RPCs that pass the filter and were sent in the visible time range.
const countRpcsInView = () =>
  lowerBound(shownSendTimes, view.to) - lowerBound(shownSendTimes, view.from);
