// Draws the servers, the links and the messages of the cluster view. Servers and messages are
// buttons, so that the keyboard can reach them. All sizes are in CSS pixels.
"use strict";

// A request and its reply travel this far to the right of the line between two servers.
const TRAFFIC_OFFSET = 13;

// A message without room for its label is a dot of this diameter.
const MESSAGE_DOT_SIZE = 16;

// A message may move this far from its true position to make room for its label.
const MAX_LABEL_SHIFT = 24;
const MAX_SELECTED_LABEL_SHIFT = 120;

const ANSWER_SYMBOLS = { granted: "●", denied: "✗", unclear: "?", none: "○" };
const ROLE_SYMBOLS = { leader: "★", candidate: "◆", follower: "○", down: "✗" };

// The buttons of the servers, by number, and of the messages in flight, by key.
const serverCards = [];
const messageButtons = new Map();

function createServerCards(handleClick) {
  for (const lane of serverLanes) {
    const card = stage.appendChild(createElement("button", undefined, "server-card"));
    card.addEventListener("click", () => handleClick(lane, card));
    serverCards.push(card);
  }
}

function moveCenterTo(element, { x, y }) {
  element.style.left = `${x}px`;
  element.style.top = `${y}px`;
}

function describeVote({ role, term, votes, isVoteUnknown, band }) {
  if (term === undefined) return role === "down" ? "" : "term unknown";
  const noVote = isVoteUnknown ? "vote unknown" : "no vote seen";
  const vote = votes.length > 0 ? `voted for ${votes.join(" and ")}` : noVote;
  return `term ${term}${band.hearsay ? "?" : ""} · ${vote}`;
}

// Returns a card's last line. A server's election timer is not recorded, so a follower shows how
// long it has gone without a leader instead.
function describeProgress({ role, answers, lastLeaderContact }, time) {
  if (answers) {
    const marks = answers.map((answer) => ANSWER_SYMBOLS[answer]).join("");
    const granted = answers.filter((answer) => answer === "granted").length;
    const count = answers.includes("unclear") ? `${granted}+` : granted;
    return `${marks} ${count} of ${answers.length} votes`;
  }
  if (role === "leader" || role === "down" || !areAllRpcsRecognized) return "";
  if (lastLeaderContact === undefined) return "no leader heard yet";
  const age = time - lastLeaderContact;
  if (age >= MICROS_PER_SECOND) return `leader heard ${toSecondsText(age, 1)} s ago`;
  return `leader heard ${Math.floor(age / 1000)} ms ago`;
}

function describeFaults({ role, isPaused, group }) {
  if (role === "down") return "";
  const partition = group === "alone" ? "isolated" : group && `group ${group}`;
  return [isPaused && "‖ paused", partition].filter(Boolean).join(" · ");
}

// Sets the texts of an element's children. They are reused, so that a click survives a redraw.
function setChildTexts(element, texts) {
  texts.forEach((text, index) => {
    const child = element.children[index] ?? element.appendChild(createElement("span"));
    if (child.textContent !== text) child.textContent = text;
  });
}

function drawServerCard(lane, state, time) {
  const card = serverCards[lane.server];
  card.dataset.role = state.role;
  card.classList.toggle("selected", selected?.lane === lane && selected.kind !== "message");
  card.style.setProperty("--hue", termHue(state.term ?? 0));
  setChildTexts(card, [
    `${lane.server}`,
    `${ROLE_SYMBOLS[state.role] ?? ""} ${state.role}`,
    describeVote(state),
    describeProgress(state, time),
    describeFaults(state),
  ]);
  moveCenterTo(card, cardCenter(lane));
}

function drawClientsCard(time) {
  const isPending = (item) => item.kind === "operation" && item.t <= time && time <= item.end;
  const pending = clientLanes.flatMap((lane) => lane.items.filter(isPending));
  const card = byId("cluster-clients");
  card.hidden = clientLanes.length === 0;
  if (card.hidden) return;
  // Prefer the operation that the selected item belongs to.
  const isSelected = (item) => item === selected || item.rpcs.includes(selected?.rpc);
  const operation = pending.length === 1 ? pending[0] : pending.find(isSelected);
  const heading = operation?.lane.name ?? pluralize(clientLanes.length, "client");
  setChildTexts(card, [heading, operation?.what ?? `${pending.length} operations pending`]);
  moveCenterTo(card, cardCenter(clientLanes[0]));
}

// Returns the point at this fraction of the way from the edge of one card to the edge of another.
function pointBetween(fromLane, toLane, fraction, offset = 0) {
  const from = cardCenter(fromLane);
  const to = cardCenter(toLane);
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const length = Math.hypot(dx, dy) || 1;
  const insideCard = Math.min(CARD_WIDTH / 2 / Math.abs(dx), CARD_HEIGHT / 2 / Math.abs(dy), 0.5);
  const along = insideCard + fraction * (1 - 2 * insideCard);
  return {
    x: from.x + dx * along - (dy / length) * offset,
    y: from.y + dy * along + (dx / length) * offset,
  };
}

// Draws each link in two halves. If a server cannot send requests over a link, its half is a stub
// that ends in a crossbar.
function drawLinks(states, time) {
  const segment = (from, to) => `M${from.x},${from.y}L${to.x},${to.y}`;
  const runningLanes = serverLanes.filter((lane) => states[lane.server].role !== "down");
  let openPath = "";
  let cutPath = "";
  for (const from of runningLanes) {
    for (const to of runningLanes.filter((lane) => lane !== from)) {
      if (canSendAt(from.server, to.server, time)) {
        openPath += segment(cardCenter(from), pointBetween(from, to, 0.5));
      } else {
        cutPath += segment(cardCenter(from), pointBetween(from, to, 0.15));
        cutPath += segment(pointBetween(from, to, 0.15, -8), pointBetween(from, to, 0.15, 8));
      }
    }
  }
  byId("open-links").setAttribute("d", openPath);
  byId("cut-links").setAttribute("d", cutPath);
}

function createMessageButton(flight, handlePress) {
  const button = stage.appendChild(createElement("button", undefined, "message"));
  button.title = describeFlight(flight);
  button.classList.toggle("reply", isReply(flight.key));
  button.classList.toggle("lost", flight.isLost);
  const { lane, receiverLane } = messageItem(flight.key);
  const from = cardCenter(lane);
  const to = cardCenter(receiverLane);
  const label = messageLabel(flight.key);
  if (flight.isLost) {
    setChildTexts(button, ["✗", `${isReply(flight.key) ? "reply" : label} lost`]);
  } else {
    setChildTexts(button, ["➜", label]);
    button.firstChild.style.transform = `rotate(${Math.atan2(to.y - from.y, to.x - from.x)}rad)`;
  }
  // A moving message would slip away between the press and the release of a click.
  for (const type of ["pointerdown", "click"])
    button.addEventListener(type, () => handlePress(messageItem(flight.key), button));
  messageButtons.set(flight.key, button);
  return button;
}

// Draws the messages in flight. A lost one stops halfway. A label that would cover a card or
// another label is left out, and routine messages are the first to lose theirs.
function drawMessages(time, handlePress) {
  const flights = flightsBetween(time, time);
  for (const [key, button] of messageButtons) {
    if (flights.some((flight) => flight.key === key)) continue;
    button.remove();
    messageButtons.delete(key);
  }
  const priority = (flight) => (flight.key === selected?.key ? -1 : Number(flight.isRoutine));
  flights.sort((a, b) => priority(a) - priority(b));
  const occupied = cardBoxes();
  for (const flight of flights) {
    const item = messageItem(flight.key);
    const button = messageButtons.get(flight.key) ?? createMessageButton(flight, handlePress);
    const elapsed = time - flight.start;
    const fraction = flight.isLost
      ? Math.min(elapsed / typicalFlightMicros, 0.5)
      : elapsed / (flight.end - flight.start);
    const center = pointBetween(item.lane, item.receiverLane, fraction, TRAFFIC_OFFSET);
    button.classList.toggle("selected", item === selected);
    button.classList.remove("dot");
    const label = boxAround(center, button.offsetWidth, button.offsetHeight);
    const reach = item === selected ? MAX_SELECTED_LABEL_SHIFT : MAX_LABEL_SHIFT;
    const place = findFreePlace(label, occupied, reach);
    button.classList.toggle("dot", !place);
    occupied.push(place ?? boxAround(center, MESSAGE_DOT_SIZE, MESSAGE_DOT_SIZE));
    moveCenterTo(button, place ?? center);
  }
}

function drawStage(time, handleMessagePress) {
  layOutStage();
  const states = serverLanes.map((lane) => serverStateAt(lane, time));
  for (const lane of serverLanes) drawServerCard(lane, states[lane.server], time);
  drawClientsCard(time);
  drawLinks(states, time);
  drawMessages(time, handleMessagePress);
}
