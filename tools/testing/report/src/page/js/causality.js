// Describes the cause and the effect of a message. `RpcTable` finds the related messages.
"use strict";

// Guesses why a message was sent. Returns one of:
// - { item, time, relation } if the cause is another item.
// - { relation, text } if the cause is a timer, which cannot be selected.
// - undefined if the cause is unknown.
function findCause(message) {
  const { lane } = message;
  const earlierItems = lane.items.slice(0, firstStartingFrom(lane.items, message.t + 0.5));
  const latestOfKind = (kind) => earlierItems.filter((item) => item.kind === kind).pop();
  const trigger = rpcs.findTrigger(message.key, latestOfKind("up")?.t ?? 0);
  const received = messageItem(trigger.key);
  if (isReply(message.key)) {
    return received && { item: received, time: received.end, relation: "← its request arrived" };
  }
  if (trigger.election !== undefined) {
    const first = messageItem(trigger.election);
    return (
      first && {
        item: first,
        time: first.t,
        relation: `← the same election as at ${formatTime(first.t)}`,
      }
    );
  }

  // A client sends because the test called it, and a leader because `start` gave it a command. Such
  // a call is the cause if it was recent, and no message arrived after it.
  const isClient = lane.kind === "client";
  const call = latestOfKind(isClient ? "operation" : "start");
  if (call && trigger.timer !== "election timer") {
    const callTime = isClient ? call.t : call.end;
    const lastReceivedAt = trigger.timer ? message.t - trigger.idleTime : (received?.end ?? NEVER);
    if (callTime >= lastReceivedAt && message.t - callTime < MAX_REACTION_MICROS) {
      return {
        item: call,
        time: callTime,
        relation: isClient ? "← the test called it" : "← it was given a command",
      };
    }
  }
  if (trigger.timer) {
    return {
      relation: `← its ${trigger.timer}`,
      text: `${lane.name} sent this on its own: ${describeTimerEvidence(message, trigger)}`,
    };
  }
  return received && { item: received, time: received.end, relation: "← its sender had received" };
}

// Explains why a timer must have triggered a message. An election timer fires after a period with
// no messages, whereas a leader's timer fires at regular intervals.
function describeTimerEvidence(message, { timer, idleTime }) {
  if (timer !== "election timer") {
    const receiver = message.receiverLane.name;
    const previous = rpcs.previousRpcOnLink(message.rpc);
    if (previous < 0) return `this is its first request to ${receiver}`;
    const interval = formatDuration(message.t - rpcs.sent[previous]);
    return `it sent its previous request to ${receiver} ${interval} earlier`;
  }
  if (idleTime >= message.t) return "it had not received any message yet";
  const idle = formatDuration(idleTime);
  if (idleTime > MAX_REACTION_MICROS) return `it had received nothing for ${idle}`;
  return `the message that it received ${idle} earlier would not start an election`;
}

// For a reply, returns the last other message that the server received while the handler ran. That
// message may explain the reply.
function findMessageDuringHandler(message) {
  if (!isReply(message.key)) return undefined;
  const key = rpcs.lastReceivedBefore(message.key);
  if (key === undefined || key === requestKey(message.rpc)) return undefined;
  const time = rpcs.deliveryTime(key);
  if (time < rpcs.arrived[message.rpc]) return undefined;
  return { item: messageItem(key), time, relation: "meanwhile, its sender received" };
}

// Returns the next message that the receiver of a message sent, in the same form as a cause.
function findEffect(message) {
  const item = messageItem(rpcs.findEffect(message.key));
  if (!item) return undefined;
  let relation = "→ before replying, its receiver sent";
  if (isReply(message.key))
    relation = `→ ${formatDuration(item.t - message.end)} after it arrived, its receiver sent`;
  else if (item.key === replyKey(message.rpc)) relation = "→ its receiver replied";
  return { item, time: item.t, relation };
}

// Creates the table that shows a message between its cause and its effect.
function causalityTable(message) {
  const chain = [
    findCause(message),
    findMessageDuringHandler(message),
    { item: message, time: message.t, relation: "the selected message" },
    findEffect(message),
  ];
  const rows = chain
    .filter((link) => link?.item || link?.text)
    .map(({ item, time, relation, text }) => ({
      cells: item ? [formatTime(time), relation, itemHeading(item)] : ["", relation, text],
      item,
      t: time,
    }));
  return createItemTable("Cause and effect", ["time", "", "event"], rows, "causality");
}
