// Draws the servers, the clients and the links of the cluster view. Servers are buttons, so that
// the keyboard can reach them.
"use strict";

// A server's ring is full when it has heard from no leader for this long.
const FULL_RING_MICROS = MICROS_PER_SECOND;

const ANSWER_SYMBOLS = { granted: "●", denied: "✗", unclear: "?", none: "○" };
const ROLE_SYMBOLS = { leader: "★ ", candidate: "◆ ", down: "✗ " };

// The hue of each side of a partition, in the order of their lowest servers.
const GROUP_HUES = [210, 35, 320, 150];

// The elements of each server, as { card, label, parts }. `parts` has their texts by class name.
const serverElements = [];

// Adds a span for each class name to an element, and returns the spans by class name.
function appendParts(parent, classNames) {
  const createPart = (name) => [name, parent.appendChild(createElement("span", undefined, name))];
  return Object.fromEntries(classNames.map(createPart));
}

// Creates the elements of the servers. Those of the previous run are kept, along with the focus.
function createServerCards({ handleClick, handleFocus }) {
  for (const { card, label } of serverElements.splice(serverLanes.length)) {
    card.remove();
    label.remove();
  }
  for (const { server } of serverLanes.slice(serverElements.length)) {
    const card = stage.appendChild(createElement("button", undefined, "server-card"));
    const label = stage.appendChild(createElement("div", undefined, "server-label"));
    const { disc, faults } = appendParts(card, ["disc", "faults"]);
    const parts = {
      faults,
      ...appendParts(disc, ["number", "term"]),
      ...appendParts(label, ["role", "vote", "progress", "values"]),
    };
    label.id = `server-label-${server}`;
    card.setAttribute("aria-describedby", label.id);
    card.addEventListener("click", () => handleClick(server, card));
    card.addEventListener("focus", () => handleFocus(server));
    serverElements.push({ card, label, parts });
  }
}

function describeTerm({ role, term, band }) {
  if (term === undefined) return role === "down" ? "" : "term ?";
  return `term ${term}${band.hearsay ? "?" : ""}`;
}

function describeVote({ term, votes, isVoteUnknown }) {
  if (term === undefined) return "";
  if (votes.length > 0) return `voted for ${votes.join(" and ")}`;
  return isVoteUnknown ? "vote unknown" : "no vote seen";
}

// Returns whether it is known how long a server has been waiting for a leader. Its election timer
// itself is not recorded.
const isWaitingForLeader = ({ role }) =>
  areAllRpcsRecognized && ["follower", "candidate", "not leader"].includes(role);

function describeProgress(state, time) {
  const { answers, hasHeardLeader, silentSince } = state;
  if (answers) {
    const marks = answers.map((answer) => ANSWER_SYMBOLS[answer]).join("");
    const granted = answers.filter((answer) => answer === "granted").length;
    return `${marks} ${granted}${answers.includes("unclear") ? "+" : ""} of ${answers.length}`;
  }
  if (!isWaitingForLeader(state)) return "";
  if (!hasHeardLeader) return "no leader heard";
  const age = time - silentSince;
  if (age >= MICROS_PER_SECOND) return `heard ${toSecondsText(age, 1)} s ago`;
  return `heard ${Math.floor(age / 1000)} ms ago`;
}

// Returns whether the diagnosis blames a server for something that has happened by `time`.
const isOffender = (server, time) =>
  data.offender === server && time >= (data.story[data.cause]?.t ?? 0);

// Returns whether a server is on a side of a partition that has to be told apart from the others.
// The servers that an isolated one has left behind are not.
const isOnMarkedSide = ({ group }, states) =>
  group === "alone" || (Boolean(group) && states.some((other) => other.group === "B"));

function describeFaults(state, states, isBlamed) {
  const { role, isPaused, group } = state;
  if (isBlamed) return "✗ broke a rule";
  if (role === "down") return "";
  const side = group === "alone" ? "isolated" : `group ${group}`;
  return [isPaused && "paused", isOnMarkedSide(state, states) && side].filter(Boolean).join(", ");
}

function drawServer({ server }, states, time) {
  const state = states[server];
  const { card, label, parts } = serverElements[server];
  const isBlamed = isOffender(server, time);
  card.dataset.role = state.role;
  card.classList.toggle("selected", server === selectedServer);
  card.classList.toggle("offender", isBlamed);
  card.classList.toggle("waiting", isWaitingForLeader(state));
  card.style.setProperty("--hue", termHue(state.term ?? 0));
  card.style.setProperty("--silence", Math.min(1, (time - state.silentSince) / FULL_RING_MICROS));
  const texts = {
    number: `${server}`,
    term: describeTerm(state),
    faults: describeFaults(state, states, isBlamed),
    role: `${ROLE_SYMBOLS[state.role] ?? ""}${state.role}`,
    vote: describeVote(state),
    progress: describeProgress(state, time),
    values: state.role === "down" ? "" : describeValuesBriefly(server, time),
  };
  for (const [name, text] of Object.entries(texts)) setText(parts[name], text);
  moveCenterTo(card, stageLayout.servers[server]);
  moveCenterTo(label, stageLayout.labels[server]);
  label.style.textAlign = stageLayout.labels[server].align;
}

function drawClientsCard(time) {
  const card = byId("cluster-clients");
  card.hidden = clientLanes.length === 0;
  if (card.hidden) return;
  const isPending = (item) => item.kind === "operation" && item.t <= time && time <= item.end;
  const pending = clientLanes.flatMap((lane) => lane.items.filter(isPending));
  // Prefer the operation that the selected item belongs to.
  const isSelected = (item) => item === selected || item.rpcs.includes(selected?.rpc);
  const operation = pending.length === 1 ? pending[0] : pending.find(isSelected);
  const summary = pending.length === 0 ? "idle" : `${pending.length} waiting`;
  setText(card.firstChild, operation?.lane.name ?? pluralize(clientLanes.length, "client"));
  setText(card.lastChild, operation?.words?.join(" ") ?? operation?.what ?? summary);
  moveCenterTo(card, stageLayout.clients);
}

// Returns the SVG path through these points.
function pathThrough(...points) {
  const toPixels = ({ x, y }) => `${x * stageFontPixels},${y * stageFontPixels}`;
  return `M${points.map(toPixels).join("L")}`;
}

// Draws a colored area behind each side of a partition.
function drawPartitionGroups(runningLanes, states) {
  const groups = new Map();
  for (const lane of runningLanes) {
    const { group } = states[lane.server];
    const key = group === "alone" ? lane : group;
    if (isOnMarkedSide(states[lane.server], states))
      groups.set(key, [...(groups.get(key) ?? []), cardCenter(lane)]);
  }
  const paths = [...groups.values()].map((centers, index) => {
    const path = document.createElementNS(byId("open-links").namespaceURI, "path");
    path.setAttribute("d", `${pathThrough(...centers, centers[0])}Z`);
    path.style.setProperty("--hue", GROUP_HUES[index % GROUP_HUES.length]);
    return path;
  });
  byId("partition-groups").replaceChildren(...paths);
}

// Draws the links within each side of a partition, in two halves. If a server cannot send requests
// over a link, its half is a stub that ends in a crossbar.
function drawLinks(runningLanes, states, time) {
  const isSameSide = (from, to) => {
    const { group } = states[from.server];
    return from !== to && group !== "alone" && group === states[to.server].group;
  };
  let openPath = "";
  let cutPath = "";
  for (const from of runningLanes) {
    for (const to of runningLanes.filter((lane) => isSameSide(from, lane))) {
      if (canSendAt(from.server, to.server, time)) {
        openPath += pathThrough(cardCenter(from), pointBetween(from, to, 0.5));
      } else {
        const stubEnd = (offset) => pointBetween(from, to, 0.08, offset);
        cutPath += pathThrough(cardCenter(from), stubEnd(0));
        cutPath += pathThrough(stubEnd(-0.5), stubEnd(0.5));
      }
    }
  }
  byId("open-links").setAttribute("d", openPath);
  byId("cut-links").setAttribute("d", cutPath);
}

function drawStage(states, time, handleMessagePress) {
  if (layOutStage()) removeMessageButtons();
  for (const lane of serverLanes) drawServer(lane, states, time);
  drawClientsCard(time);
  const runningLanes = serverLanes.filter((lane) => states[lane.server].role !== "down");
  drawPartitionGroups(runningLanes, states);
  drawLinks(runningLanes, states, time);
  drawMessages(time, handleMessagePress);
}
