// Loads the report's data, which page.rs and lanes.rs produce, and links its parts together.
//
// The timeline consists of lanes, and each lane has a list of items sorted by time. An item is
// anything that can be selected. All times are microseconds since the test began. Every item has:
// - `kind`, which determines how it is drawn and described (see `ItemKind` in lanes.rs).
// - `t` and `end`, its start and end times. They are equal for an instant.
// - `what`, its description.
// - `lane`, which is added here.
//
// A band is an item that also has an `until` time. It shows a server's status up to that time.
// Messages are items too, but they are not stored in a lane. See message_items.js.
"use strict";

// `loadData` assigns these variables. `make play` calls it again for each new run.
let data;
let rpcs;
let testEnd;
let lanes;
let serverLanes;
let networkLane;
let partitionItems;

// The lane of each endpoint in the RPC table. An element is undefined if the endpoint has no lane.
let endpointLanes;

// The client operations and the command events ("mark"), by ID.
let itemsById;

// The item at which the test noticed its failure, or null.
let failureItem;

const laneNamed = (name) => lanes.find((lane) => lane.name === name);

// Reads the two blocks of JSON from a report's document.
function loadData(source) {
  const readJson = (id) => JSON.parse(source.getElementById(id).textContent);
  data = readJson("data");
  rpcs = new RpcTable(data.messages, readJson("messages"));
  testEnd = Math.max(data.end, 1);
  lanes = data.lanes;
  serverLanes = lanes.filter((lane) => lane.kind === "server");
  networkLane = lanes.find((lane) => lane.kind === "network");
  partitionItems = networkLane?.items.filter((item) => item.kind === "groups") ?? [];
  endpointLanes = rpcs.endpoints.map(laneNamed);
  itemsById = { operation: new Map(), mark: new Map() };
  failureItem = null;
  prepareLanes();
}

// Adds the derived fields to the lanes and their items.
function prepareLanes() {
  serverLanes.forEach((lane, server) => {
    lane.server = server;
  });
  for (const lane of lanes) {
    lane.endpoint = rpcs.endpoints.indexOf(lane.name);
    for (const item of lane.items) {
      item.lane = lane;
      item.end ??= item.t;
      if (item.kind === "operation") item.result ??= "";
      if (item.id !== undefined)
        itemsById[item.kind === "operation" ? "operation" : "mark"].set(item.id, item);
      if (item.kind === "failure") failureItem = item;
    }
    lane.bands = lane.items.filter((item) => item.until !== undefined);
    if (lane.kind === "client") assignOperationRows(lane);
  }
  if (data.focus && !failureItem) failureItem = itemsById[data.focus.kind].get(data.focus.of);
  data.findings.forEach(annotateCounterexample);
  if (failureItem && !failureItem.verdict) failureItem.verdict = "blamed";
}

// Puts overlapping operations in separate rows. A test may start several at once for one client.
function assignOperationRows(lane) {
  lane.rows = [];
  for (const item of lane.items) {
    if (item.kind !== "operation") continue;
    item.row = lane.rows.findIndex((row) => row[row.length - 1].end <= item.t);
    if (item.row < 0) {
      item.row = lane.rows.length;
      lane.rows.push([]);
    }
    lane.rows[item.row].push(item);
  }
}

// Gives each operation in a non-linearizable part of the history one of these verdicts:
// - "linearized": it is in the valid order, at `orderPosition`.
// - "blamed": it is the first operation whose result contradicts the earlier ones.
// - "unreached": the order ends before it.
// If the checker ran out of time, it refused no operation, and none gets a verdict.
// Also replaces the IDs in the counterexample's `order` with items.
function annotateCounterexample(counterexample) {
  const toItems = (ids) => ids.map((id) => itemsById.operation.get(id)).filter(Boolean);
  for (const item of toItems(counterexample.part)) {
    if (counterexample.refused.length) item.verdict = "unreached";
    item.counterexample = counterexample;
  }
  counterexample.order = toItems(counterexample.order);
  let earliestTime = 0;
  counterexample.order.forEach((item, index) => {
    // An operation takes effect no earlier than its call, or than its predecessor in the order.
    earliestTime = Math.max(earliestTime, item.t);
    item.verdict = "linearized";
    item.orderPosition = index + 1;
    item.linearizationPoint = earliestTime;
  });
  for (const item of toItems(counterexample.refused)) item.verdict = "blamed";
}

// Returns the counterexample to highlight: that of the selected operation, or else the first one.
const activeCounterexample = () => selected?.counterexample || data.findings[0];

// Returns the index of the first item that starts at or after `time`.
const firstStartingFrom = (items, time) => lowerBound(items, time, (item) => item.t);

// Returns whether an item is a function call, whose `t` and `end` are its call and its return.
const isCall = (item) => item.kind === "operation" || item.kind === "start";

// Returns whether an item is a log line or a command event. Each is drawn as a labeled marker.
const isLabeledMarker = (item) =>
  item.kind === "line" || item.kind === "start" || item.kind === "apply";
