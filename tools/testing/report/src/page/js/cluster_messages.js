// Draws the messages of the cluster view. They are buttons, so that the keyboard can reach them.
// All sizes are multiples of the view's font size.
"use strict";

// A request and its reply travel this far to the right of the line between two servers.
const TRAFFIC_OFFSET = 0.9;

// While the time stands still, a message may be drawn this far from its true position so that it
// covers nothing. A compact message, which has no label, and the selected one may move further.
const MAX_MESSAGE_SHIFT = 1.5;
const MAX_COMPACT_MESSAGE_SHIFT = 6;
const MAX_SELECTED_MESSAGE_SHIFT = 8;

// If more messages than this are in flight, all but the selected one fade while time stands still.
const MAX_UNFADED_MESSAGES = 20;

// Each message in flight by key, as { button, fullWidth, compactWidth, height }.
const messageButtons = new Map();

function removeMessageButtons() {
  for (const { button } of messageButtons.values()) button.remove();
  messageButtons.clear();
}

function messageClasses({ key, isLost, isRoutine }) {
  const { kind, granted } = rpcs.outcome(rpcNumber(key));
  return {
    reply: isReply(key),
    accepted: isReply(key) && granted === true,
    rejected: isReply(key) && granted === false,
    vote: kind === "RequestVote" || kind === "PreVote",
    snapshot: kind === "InstallSnapshot",
    routine: isRoutine,
    lost: isLost,
  };
}

function createMessageButton(flight, handlePress) {
  const { key } = flight;
  const button = stage.appendChild(createElement("button", undefined, "message"));
  const classes = messageClasses(flight);
  for (const [name, applies] of Object.entries(classes)) button.classList.toggle(name, applies);
  button.title = describeFlight(flight);
  button.dataset.key = key;

  const { arrow, mark, label, term } = appendParts(button, ["arrow", "mark", "label", "term"]);
  const { lane, receiverLane } = messageItem(key);
  const from = cardCenter(lane);
  const to = cardCenter(receiverLane);
  arrow.textContent = "➜";
  arrow.style.transform = `rotate(${Math.atan2(to.y - from.y, to.x - from.x)}rad)`;
  label.textContent = messageLabel(key);
  if (messageTerm(key) !== undefined) term.textContent = `T${messageTerm(key)}`;
  const verb = operationsByRpc.get(rpcNumber(key))?.words?.[0];
  if (verb) {
    mark.textContent = verb;
    label.textContent = messageLabel(key).slice(verb.length + 1);
  }
  if (classes.accepted) mark.textContent = "✓";
  if (classes.rejected) mark.textContent = "✗";
  if (flight.isLost) mark.textContent = verb ? `lost ${verb}` : "lost";

  // A moving message would slip away between the press and the release of a click. A click without
  // a press comes from the keyboard.
  button.addEventListener("pointerdown", () => handlePress(messageItem(key), button));
  button.addEventListener("click", ({ detail: clickCount }) => {
    if (clickCount === 0) handlePress(messageItem(key), button);
  });

  const fullWidth = button.offsetWidth / stageFontPixels;
  button.classList.add("compact");
  const compactWidth = button.offsetWidth / stageFontPixels;
  const height = button.offsetHeight / stageFontPixels;
  messageButtons.set(key, { button, fullWidth, compactWidth, height });
}

// Draws the messages in flight. A message is compact if it is routine, or if its label would cover
// something else.
function drawMessages(time, handlePress) {
  const flights = flightsBetween(time, time);
  // The selected message is also shown at the instant at which it arrives.
  const selectedFlight = selected?.kind === "message" && flightOf(selected.key);
  if (selectedFlight?.end === time) flights.push(selectedFlight);
  const keys = new Set(flights.map((flight) => flight.key));
  for (const [key, { button }] of messageButtons) {
    if (keys.has(key)) continue;
    button.remove();
    messageButtons.delete(key);
  }
  const isBusy = !isPlaying && keys.has(selected?.key) && flights.length > MAX_UNFADED_MESSAGES;
  const priority = (flight) => (flight.key === selected?.key ? -1 : Number(flight.isRoutine));
  flights.sort((a, b) => priority(a) - priority(b));

  // Reserve each message's compact box first, so that no label hides another message.
  const boxes = flights.map((flight) => {
    if (!messageButtons.has(flight.key)) createMessageButton(flight, handlePress);
    const { compactWidth, height } = messageButtons.get(flight.key);
    const { lane, receiverLane } = messageItem(flight.key);
    const center = pointBetween(lane, receiverLane, flightFraction(flight, time), TRAFFIC_OFFSET);
    return boxAround(center, compactWidth, height);
  });
  flights.forEach((flight, index) => {
    const { button, fullWidth } = messageButtons.get(flight.key);
    const isSelected = flight.key === selected?.key;
    const occupied = [...stageLayout.boxes, ...boxes.filter((_, other) => other !== index)];
    const reach = isPlaying ? 0 : MAX_MESSAGE_SHIFT;
    const fullBox = { ...boxes[index], width: fullWidth };
    let fullPlace;
    if (isSelected) fullPlace = findFreePlace(fullBox, occupied, MAX_SELECTED_MESSAGE_SHIFT);
    else if (!flight.isRoutine) fullPlace = findFreePlace(fullBox, occupied, reach);
    const compactReach = isPlaying ? 0 : MAX_COMPACT_MESSAGE_SHIFT;
    boxes[index] = fullPlace ?? findFreePlace(boxes[index], occupied, compactReach) ?? boxes[index];
    button.classList.toggle("selected", isSelected);
    button.classList.toggle("faded", isBusy && !isSelected);
    button.classList.toggle("compact", !fullPlace);
    moveCenterTo(button, boxes[index]);
  });
}
