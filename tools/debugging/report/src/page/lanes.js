// The data: lanes with the items on them, which tools/debugging/report/src/lanes.rs has made. rpcs.js makes items of messages.
"use strict";

const $ = (id) => document.getElementById(id);
const data = JSON.parse($("data").textContent);
const messages = readMessages(data.messages, JSON.parse($("messages").textContent));

// Items can be selected. Each has a lane, a time `t`, an `end`, and a kind, which says how to draw and describe the item.
// Times are microseconds.

const end = Math.max(data.end, 1);
const quoted = (n, word) => `${n} ${word}${n === 1 ? "" : "s"}`;
const seconds = (t) => `${(t / 1e6).toFixed(6)} s`;
const span = (t) => (t >= 1e6 ? `${(t / 1e6).toFixed(3)} s` : t >= 1e3 ? `${(t / 1e3).toFixed(2)} ms` : `${t} µs`);

// What the test said: first why it failed, then which rule was broken, at the end where in the code. The header shows four lines.
const message = ((text) => {
  const order = [/^Why: /, /^This breaks /, /^(?!\s+(\(no line|(at )?\S+\.rs:\d+))/, /^/],
    rank = (line) => order.findIndex((one) => one.test(line));
  return text.split("\n").sort((a, b) => rank(a) - rank(b)).join("\n");
})(data.message);

const { lanes } = data,
  serverLanes = lanes.filter((lane) => lane.kind === "server"),
  network = lanes.find((lane) => lane.kind === "network"),
  // Who reaches whom.
  groupItems = network ? network.items.filter((item) => item.kind === "groups") : [];

// The lanes of those who send and receive messages. Undefined: it has none.
const lanesOfParties = messages.parties.map((name) => lanes.find((lane) => lane.name === name)),
  laneOf = (party) => lanesOfParties[party];

// What the failure is about.
let focus = null;

// The operations, and what servers did with commands ("mark"), by their ids.
const itemsById = { operation: new Map(), mark: new Map() };

function prepareLanes() {
  serverLanes.forEach((lane, i) => {
    lane.number = i;
  });
  lanes.forEach((lane) => {
    lane.party = messages.parties.indexOf(lane.name);
    for (const item of lane.items) {
      item.lane = lane;
      item.end ??= item.t;
      if (item.id !== undefined) itemsById[item.kind === "operation" ? "operation" : "mark"].set(item.id, item);
      if (item.kind === "failure") focus = item;
    }
    // The terms, roles, crashes and silences of a server, one after the other.
    lane.bands = lane.items.filter((item) => item.until !== undefined);
    if (lane.kind === "client") pack(lane);
  });
  if (data.focus && !focus) focus = itemsById[data.focus.kind].get(data.focus.of);
  data.findings.forEach(addFinding);
  if (focus && !focus.verdict) focus.verdict = "broken";
}

// Operations that overlap go into rows of their own: a test may start several at once.
function pack(lane) {
  lane.rows = [];
  for (const item of lane.items) {
    if (item.kind !== "operation") continue;
    let row = lane.rows.findIndex((items) => items[items.length - 1].end <= item.t);
    if (row < 0) row = lane.rows.push([]) - 1;
    item.row = row;
    lane.rows[row].push(item);
  }
}

// Notes on the operations what the checker found out about them.
function addFinding(finding) {
  const at = (ids) => ids.map((id) => itemsById.operation.get(id)).filter(Boolean);
  finding.order = at(finding.order);
  for (const item of at(finding.part)) Object.assign(item, { verdict: "after", finding });
  let t = 0;
  finding.order.forEach((item, i) => {
    // The earliest instants at which the operations can have taken effect.
    t = Math.max(t, item.t);
    Object.assign(item, { verdict: "explained", number: i + 1, point: t });
  });
  at(finding.refused).forEach((item, i) => {
    item.verdict = i === 0 ? "broken" : "refused";
  });
}

// The part of the history that is shown: the selected operation's part, or else the part that broke first.
const shownFinding = () => (selected && selected.finding) || data.findings[0];

// The first of the items whose `edge` ("t" or "end", by which they are ordered) is at `t` or later.
const firstFrom = (items, edge, t) => messages.firstFrom(items, t, (item) => item[edge]);
