// Tests a report whose data is synthetic_data.json and synthetic_rpcs.json. Unlike in the report of
// a real test, all times are known in advance.
"use strict";

// The numbers of some RPCs, which are their rows in synthetic_rpcs.json.
const CUT_OFF_RPC = 1;
const RECEIVER_CRASHED_RPC = 3;
const GRANTED_VOTE_RPC = 4;
const LOST_VOTE_RPC = 5;
const RETRIED_VOTE_RPC = 6;
const GET_RPC = 8;
// The server sends this RPC while it handles GET_RPC.
const NESTED_RPC = 9;
const HEARTBEAT_RPC = 10;
const REPLY_IN_FLIGHT_RPC = 12;
const REQUEST_IN_FLIGHT_RPC = 13;

const arrowFor = (key) => report.drawnArrows().find((arrow) => arrow.key === key);
const highlightedEventIndex = () =>
  eventButtons().findIndex((button) => button.hasAttribute("aria-current"));
const showWholeTest = () => byId("whole-test").click();
const clickEvent = (index) => eventButtons()[index].click();
const crashItem = firstItemOfKind("server 1", "down");

async function showRange(from, to) {
  report.showTimeRange(from, to);
  await nextFrame();
}

// Clicks on a lane at this time, `offsetY` pixels below its top, and returns the selected item.
function clickLane(laneName, time, offsetY) {
  clickCanvas(timeToX(time), laneNamed(laneName).top + offsetY);
  return selectedItem();
}

async function testHeartbeatFilter() {
  await showRange(720000, 760000);
  check(
    "the default filter is named",
    byId("message-filter").selectedOptions[0].text === "no heartbeats",
  );
  check("heartbeats are hidden by default", !arrowFor(requestKey(HEARTBEAT_RPC)));
  filterMessages("");
  check("heartbeats are shown on request", arrowFor(requestKey(HEARTBEAT_RPC)));
  byId("go-to-failure").click();
}

function testFailureMessageOrder() {
  const lines = textIn("message").split("\n");
  check("the test's own message comes first", lines[0] === "get wrong value, key k");
  check("the violated rule follows", lines[1].startsWith("This breaks Leader Completeness"));
  check(
    "the details pane does not repeat the message",
    !textIn("details").includes("get wrong value"),
  );
}

function testEventHistoryText() {
  const lines = eventButtons().map((button) => button.textContent);
  check(
    "omitted events are counted",
    byId("event-history").innerText.includes("3 events left out"),
  );
  check("times have four decimals", lines[0].startsWith("0.1000 s"));
  check(
    "similar times have six decimals",
    lines[8].startsWith("0.705000 s") && lines[9].startsWith("0.705030 s"),
  );
}

function testClickingEvents() {
  // For each line of the event history, the lane and the item that it should select.
  const expectedItems = [
    ["network", (item) => item.t === 100000 && item.letters],
    ["network", (item) => item.t === 200000 && !item.letters],
    ["server 1", (item) => item.kind === "down" && item.t === 300000],
    ["server 1", (item) => item.kind === "up" && item.t === 350000],
    ["server 0", (item) => item === replyItem(GRANTED_VOTE_RPC)],
    ["server 2", (item) => item.kind === "state" && item.leads && item.term === 2],
    ["network", (item) => item.kind === "mode" && item.t === 690000],
    ["client 0", (item) => item.what === 'get("k")'],
    ["server 0", (item) => item === replyItem(GET_RPC)],
    ["server 0", (item) => item.kind === "state" && item.leads && item.term === 1],
  ];
  expectedItems.forEach(([laneName, isExpected], index) => {
    showWholeTest();
    clickEvent(index);
    const item = selectedItem();
    check(`event ${index} selects its item`, item.lane.name === laneName && isExpected(item));
    check(`event ${index} is highlighted`, highlightedEventIndex() === index);
    check(
      `the view zooms to event ${index}`,
      item.t >= view.from && item.t <= view.to && viewDuration() < 900000,
    );
  });
  showWholeTest();
  clickEvent(8);
  check(
    "a reply is shown with its request",
    view.from <= 700000 && view.to >= 710000 && viewDuration() < 30000,
  );
  check("a line is clickable beyond its text", eventButtons()[0].offsetWidth > 300);
  report.showTimeRange(695000, 712000);
  clickEvent(7);
  check("the view stays if the item is easy to see", view.from === 695000 && view.to === 712000);
}

function testSteppingThroughEvents() {
  clickEvent(4);
  pressKey(".", document.body);
  check("a key goes to the next event", highlightedEventIndex() === 5);
  byId("previous-event").click();
  check(
    "a button goes back",
    highlightedEventIndex() === 4 && selectedItem() === replyItem(GRANTED_VOTE_RPC),
  );
}

// Returns the text of each row of the log table, without its first and last cells.
function logTableRows() {
  const rowText = (row) =>
    [...row.cells]
      .slice(1, -1)
      .map((cell) => cell.textContent)
      .join(" ");
  return [...document.querySelectorAll("#logs tr")].map(rowText);
}

function testLogTable() {
  clickEvent(4);
  check("the table names the selected time", textIn("logs-time").includes("0.500900 s"));
  check("it shows the logs at that time", logTableRows().join("|") === "1 2|1·a 2·c|1·a |1·a 1·b");
  clickEvent(8);
  check("it shows a snapshot and an unknown entry", logTableRows()[2] === " snapshot ?");
  check("it marks the applied entry", document.querySelectorAll("#logs .applied").length === 1);
  [...document.querySelectorAll("#logs td")].find((cell) => cell.textContent === "2·c").click();
  check("an entry links to its origin", selectedItem() === replyItem(GRANTED_VOTE_RPC));
}

async function testUrlFragment() {
  revealItem(replyItem(GRANTED_VOTE_RPC));
  const fragment = location.hash;
  location.hash = "#t=0.3000";
  await nextFrame();
  check("a fragment selects the item at its time", selectedItem() === crashItem);
  location.hash = fragment;
  await nextFrame();
  check("the URL links to the selected item", selectedItem() === replyItem(GRANTED_VOTE_RPC));
}

function testCauseAndEffect() {
  revealItem(replyItem(GET_RPC));
  const cause = report.findCause(replyItem(GET_RPC));
  check(
    "a reply's cause is its request",
    cause.item === requestItem(GET_RPC) && cause.time === 701000,
  );
  check("the request's arrival is listed", sectionsHave("0.701000 s← its request arrived"));
  check(
    "a message during the handler is listed",
    sectionsHave("0.703300 smeanwhile, its sender receivedserver 2 → server 0: reply"),
  );

  revealItem(requestItem(GET_RPC));
  pressKey("ArrowRight");
  check("right selects the handler's own request", selectedItem() === requestItem(NESTED_RPC));
  check("that request's cause is listed", sectionsHave("0.701000 s← its sender had received"));
  pressKey("ArrowLeft");
  check("left goes back", selectedItem() === requestItem(GET_RPC));

  revealItem(replyItem(NESTED_RPC));
  pressKey("ArrowRight");
  check("right selects the effect of a reply", selectedItem() === replyItem(GET_RPC));
  pressKey("ArrowLeft");
  check("left retraces that move", selectedItem() === replyItem(NESTED_RPC));
  pressKey("ArrowLeft");
  check("left then selects the cause", selectedItem() === requestItem(NESTED_RPC));

  revealItem(requestItem(HEARTBEAT_RPC));
  check(
    "an unanswered request has no effect",
    rpcs.findEffect(requestKey(HEARTBEAT_RPC)) === undefined && !sectionsHave("its receiver"),
  );
  check(
    "a periodic request shows its interval",
    sectionsHave("its previous request to server 1 100.00 ms earlier"),
  );
}

function testElectionTriggers() {
  const timerFor = (rpc, serverStart) => rpcs.findTrigger(requestKey(rpc), serverStart).timer;
  check(
    "the timer triggers the first round of vote requests",
    timerFor(GRANTED_VOTE_RPC) === "election timer" && timerFor(LOST_VOTE_RPC) === "election timer",
  );
  revealItem(requestItem(RETRIED_VOTE_RPC));
  check(
    "a retry belongs to the same election",
    sectionsHave("← the same election as at 0.500000 s"),
  );
  pressKey("ArrowLeft");
  check(
    "left selects the election's first request",
    selectedItem() === requestItem(GRANTED_VOTE_RPC),
  );
  check(
    "after a restart, it is a new election",
    timerFor(RETRIED_VOTE_RPC, 550000) === "election timer",
  );
}

function testMessageDetails() {
  revealItem(replyItem(GRANTED_VOTE_RPC));
  check(
    "the request's arrival is shown",
    summaryHas("reached its handler at 0.500500 s, 500 µs later"),
  );
  check("the handler's return is shown", summaryHas("returned at 0.500900 s, 400 µs later"));
  check(
    "the reply's arrival is shown",
    summaryHas("The reply arrived at 0.501300 s, 400 µs later"),
  );
  revealItem(requestItem(RECEIVER_CRASHED_RPC));
  check(
    "the receiver's crash is named",
    summaryHas("server 1 crashed at 0.300000 s") && !summaryHas("disconnected"),
  );
  revealItem(requestItem(CUT_OFF_RPC));
  check(
    "a disconnection is named",
    summaryHas("server 0 and server 2 were disconnected from each other") && !summaryHas("crash"),
  );
}

function testOtherItemDetails() {
  revealItem(firstItemOfKind("server 2", "start"));
  check("the duration of a slow start() is shown", summaryHas("took 34.00 ms"));
  check("its log index is summarized", textIn("logs-summary").startsWith("Index 3"));
  revealItem(crashItem);
  check(
    "a server's nearby messages are listed",
    sectionsHave("Within 20.00 ms") && sectionsHave("Raft.RequestVote → server 1"),
  );
  revealItem(firstItemOfKind("network", "mode"));
  check(
    "the events during a period are listed",
    sectionsHave("During this, and 20.00 ms around it"),
  );
}

async function testClickingTheTimeline() {
  await showRange(690000, 720000);
  const { from, to } = view;
  const arrow = arrowFor(requestKey(GET_RPC));
  clickCanvas((arrow.fromX + arrow.toX) / 2, (arrow.fromY + arrow.toY) / 2);
  check("an arrow selects its message", selectedItem() === requestItem(GET_RPC));
  clickLane("client 0", 703000, 5);
  check(
    "a handler's bar selects its request",
    clickLane("server 0", 704200, 17) === requestItem(GET_RPC),
  );
  check(
    "a band selects its role and term",
    clickLane("server 0", 692000, 8).what === "the leader of term 1",
  );
  check("the end of the band is shown", summaryHas("until the end of the test"));
  check("clicks do not move the view", view.from === from && view.to === to);

  await showRange(120000, 160000);
  check(
    "the strip selects the partition",
    clickLane("server 2", 130000, 23).letters[2] === "alone",
  );
  await showRange(320000, 330000);
  check(
    "the band of a crashed server selects the crash",
    clickLane("server 1", 325000, 8) === crashItem,
  );

  // This range does not include the end of the reply's arrow.
  await showRange(704000, 708000);
  const reply = arrowFor(replyKey(GET_RPC));
  clickCanvas(timeToX(706500), reply.fromY + (reply.toY - reply.fromY) * 0.3);
  check(
    "a partly visible arrow does not move the view",
    selectedItem() === replyItem(GET_RPC) && view.from === 704000,
  );
}

function testKeyboardKeepsTheViewInPlace() {
  report.showTimeRange(690000, 730000);
  revealItem(requestItem(NESTED_RPC));
  pressKey("+");
  const middle = (view.from + view.to) / 2;
  check(
    "+ zooms around the selection",
    Math.abs(middle - 702250) < 6000 && view.from < 702000 && viewDuration() < 21000,
  );
  pressKey("ArrowDown");
  check(
    "down selects a visible item",
    selectedItem() === laneNamed("server 1").bands.at(-1) && view.from < 702000 && view.to > 702000,
  );
  revealItem(laneNamed("client 0").items[0]);
  pressKey("ArrowDown");
  check("down skips a lane without visible items", selectedItem().lane.name === "server 0");
}

async function testUndeliveredMessages() {
  showWholeTest();
  revealItem(replyItem(REPLY_IN_FLIGHT_RPC));
  await showRange(998000, 1002000);
  for (const key of [replyKey(REPLY_IN_FLIGHT_RPC), requestKey(REQUEST_IN_FLIGHT_RPC)]) {
    check(
      "a message in flight extends to the end",
      Math.abs(arrowFor(key).toX - timeToX(1000000)) < 1,
    );
  }
  await showRange(499000, 502000);
  const lost = arrowFor(requestKey(LOST_VOTE_RPC));
  check("a lost message stops short", lost.toX - lost.fromX < 20);
  revealItem(requestItem(LOST_VOTE_RPC));
  await nextFrame();
  const keys = report.drawnArrows().map((arrow) => arrow.key);
  check("no arrow is drawn twice", new Set(keys).size === keys.length);
}

// Returns whether the RPC histogram has a bar at this time, by looking for a change of color.
function hasHistogramBarAt(time) {
  const region = [timeToX(time) - 3, laneNamed("messages").top + 18, 6, 2];
  const image = canvas
    .getContext("2d")
    .getImageData(...region.map((size) => size * window.devicePixelRatio));
  return new Set(new Uint32Array(image.data.buffer)).size > 1;
}

async function testMethodFilter() {
  check(
    "the menu has short method names",
    [...byId("message-filter").options].some((option) => option.text === "AppendEntries"),
  );
  await showRange(600000, 699000);
  check("the histogram counts an AppendEntries RPC", hasHistogramBarAt(640000));
  filterMessages("Service.Get");
  check("the histogram omits it when it is filtered out", !hasHistogramBarAt(640000));
  showWholeTest();
  report.drawTimeline();
  const drawnRpcs = new Set(report.drawnArrows().map((arrow) => rpcNumber(arrow.key)));
  drawnRpcs.delete(selectedItem().rpc);
  check(
    "apart from the selection, only that method has arrows",
    drawnRpcs.size === 1 && drawnRpcs.has(GET_RPC),
  );
  filterMessages("");
}

function testSearch() {
  const toolbarHeight = byId("toolbar").offsetHeight;
  searchFor("restart");
  check("the event history is searched", textIn("search-status") === "1 hit");
  showWholeTest();
  byId("next-match").click();
  check("the hit is the event's item", selectedItem().kind === "up" && selectedItem().t === 350000);
  check("the view zooms to the hit", viewDuration() < 200000);
  searchFor("votes for server 2");
  check("a message is found through its event", textIn("search-status") === "1 hit");
  searchFor("crashed at");
  check("a message is found by its outcome", textIn("search-status") === "1 hit");
  check(
    "the toolbar stays on one line",
    byId("toolbar").offsetHeight === toolbarHeight && toolbarHeight < 40,
  );
  searchFor("");
}

function testHelpText() {
  byId("help").open = true;
  check(
    "the help leaves room for the timeline",
    timeline.offsetHeight > 150 && document.querySelector("#help div").offsetHeight <= 150,
  );
  byId("help").open = false;
}

async function testFailureView() {
  byId("go-to-failure").click();
  await nextFrame();
  check("the failing operation takes a third of the width", 710000 - 700000 > viewDuration() / 3);
  check("all of it is in view", view.from < 700000 && view.to > 710000);
  check("the preceding event is in view", view.from < 690000);
}

showTimeline();
runTests(
  testHeartbeatFilter,
  testFailureMessageOrder,
  testEventHistoryText,
  testClickingEvents,
  testSteppingThroughEvents,
  testLogTable,
  testUrlFragment,
  testCauseAndEffect,
  testElectionTriggers,
  testMessageDetails,
  testOtherItemDetails,
  testClickingTheTimeline,
  testKeyboardKeepsTheViewInPlace,
  testUndeliveredMessages,
  testMethodFilter,
  testSearch,
  testHelpText,
  testFailureView,
);
