// Messages as items, and which of them are shown.
"use strict";

// A message as an item. It is made when it is needed.
const messageItems = new Map();
function messageItem(key) {
  if (key === undefined) return undefined;
  const lane = laneOf(messages.sender(key)),
    other = laneOf(messages.receiver(key));
  if (!lane || !other) return undefined;
  let item = messageItems.get(key);
  if (!item) {
    const i = key >> 1,
      t = messages.leaves(key),
      method = messages.methods[messages.method[i]];
    item = { kind: "message", key, rpc: i, lane, other, t, end: Math.max(t, messages.arrives(key)), method };
    item.what = `${key & 1 ? "reply to " : ""}${method} \u2192 ${other.name}`;
    messageItems.set(key, item);
  }
  return item;
}

// Which messages are shown: "": all; BUSY: all but those that tell nothing new; "none"; or those of a method.
const BUSY = "busy";
let shownMethod = "";

// Heartbeats, and what a server sends again and again to one that it does not reach: the first that is lost shows it.
const AGAIN = 2e5;
const isRoutine = (() => {
  const lost = new Map();
  return Uint8Array.from(messages.sent, (t, i) => {
    const way = `${messages.from[i]} ${messages.to[i]} ${messages.method[i]}`,
      { heartbeat, failed } = messages.outcome(i),
      isLost = failed && messages.arrived[i] < 0,
      isAgain = isLost && t - lost.get(way) < AGAIN;
    if (!isLost) lost.delete(way);
    else if (!heartbeat) lost.set(way, t);
    return heartbeat || isAgain;
  });
})();

// For each method, whether it is shown, but for these.
let areShown = [];
const isMethodShown = (i) => areShown[messages.method[i]];
const isRpcShown = (i) => isMethodShown(i) && !(shownMethod === BUSY && isRoutine[i]);

// When the RPCs that are shown left, and when those of them left that failed: a choice of messages changes it.
let shownTimes;
function chooseMethod(name) {
  shownMethod = name;
  areShown = messages.methods.map((method) => name === "" || name === BUSY || method === name);
  const times = (isOne) => messages.sent.filter((_, i) => isRpcShown(i) && isOne(i));
  shownTimes = { sent: times(() => true), failed: times((i) => messages.outcome(i).failed) };
}

// How many of the RPCs that are shown left in the time in view.
const inView = () => messages.firstFrom(shownTimes.sent, view.to) - messages.firstFrom(shownTimes.sent, view.from);
