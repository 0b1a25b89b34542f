// Tests tracing a failure to its cause, on the report of the sample `elects_two_leaders`.
"use strict";

// The report opens at the cause, which is server 2's second vote in one term.
const secondVote = selectedItem();

function testLinksBetweenCauseAndFailure() {
  const link = () => document.querySelector("#details-summary .item-link");
  check(
    "the second vote is selected",
    secondVote.lane.name === "server 2" && secondVote.receiverLane.name === "server 1",
  );
  check(
    "it is said to break a rule, but not to have caused the failure",
    summaryHas("A rule was broken here: server 2 replied") && !summaryHas("caused"),
  );
  check(
    "the first vote is in view too",
    rpcs.sent[secondVote.rpc - 2] > view.from && view.to > secondVote.end,
  );
  link().click();
  check("a link leads to the failure", selectedItem() === firstItemOfKind("server 1", "failure"));
  check(
    "the failure has a link to its cause",
    link().textContent.startsWith("A rule was broken at"),
  );
  link().click();
  check("that link selects the vote", selectedItem() === secondVote);
  pressKey("0");
  pressKey("f");
  check(
    "f shows the vote",
    selectedItem() === secondVote && secondVote.t > view.from && secondVote.end < view.to,
  );
}

function testClusterViewOpensAtTheCause() {
  byId("open-cluster").click();
  const message = document.querySelector(".message.selected");
  check("the second vote is in flight", message.title === "server 2 → server 1: vote granted");
  const voter = document.querySelectorAll(".server-label")[2];
  check("both votes are shown", voter.textContent.includes("voted for 0 and 1"));
  const marked = [...document.querySelectorAll(".offender .number")];
  check("only the voter is marked", marked.map((number) => number.textContent).join() === "2");
  check("the empty logs take no space", byId("cluster-logs").offsetHeight === 0);
  const { clientHeight, textContent } = byId("message");
  const lastHelpLine = textContent.split("\n").findLastIndex((line) => line.startsWith("  help:"));
  check("the help is visible", lastHelpLine > 0 && clientHeight >= (lastHelpLine + 1) * 17);
  byId("close-cluster").click();
}

function testFailureBeforeTheBrokenRule() {
  const failure = firstItemOfKind("server 1", "failure");
  const { end } = failure;
  failure.end = report.data.story[report.data.cause].t - 1500;
  revealItem(secondVote);
  check("no time is negative", summaryHas("something that happened 1.50 ms earlier"));
  failure.end = end;
}

function testEventHistory() {
  const lines = eventButtons().map((button) => button.textContent);
  check(
    "the leader of an unrelated term is omitted",
    lines.length > 2 && !lines.some((line) => /term 1(?!\d)/.test(line)),
  );
  for (const server of [0, 1]) {
    check(
      `server ${server} has its vote listed`,
      lines.some((line) => line.includes(`to server ${server}'s RequestVote`)),
    );
  }
  const highlighted = document.querySelector("#event-history .error");
  check(
    "the cause is highlighted",
    highlighted.textContent.includes("to server 1's RequestVote"),
  );
  check("long lines wrap", getComputedStyle(eventButtons()[0]).whiteSpace === "normal");
}

function testRolesInferredFromRpcs() {
  const { bands, items } = laneNamed("server 0");
  check(
    "a leader is inferred",
    bands.some((band) => band.term === 5 && band.leads),
  );
  check(
    "a candidate is inferred",
    items.some((item) => item.what === "a candidate in term 5"),
  );
}

function testCausesOfRequests() {
  const voteRequest = requestItem(secondVote.rpc);
  revealItem(voteRequest);
  check(
    "the election timer causes a vote request",
    sectionsHave("its election timer") && sectionsHave("on its own"),
  );
  check("a timer is not an item", report.findCause(voteRequest).item === undefined);
  pressKey("ArrowLeft");
  check("left keeps the selection", selectedItem() === voteRequest);
  revealItem(requestItem(0));
  pressKey("ArrowLeft");
  check("an operation causes a client's request", isSelected("client 4", 'put("1")'));
}

function testClientIds() {
  revealItem(firstItemOfKind("server 2", "line"));
  const row = document.querySelector("table.clients tbody tr");
  check("a client ID in a log line is recognized", row.textContent.includes("816347client 4put"));
  row.click();
  check("a click goes to the client's lane", selectedItem().lane.name === "client 4");
  const mentionsNoClient = (text) => report.findMentionedClients(text).length === 0;
  check("other numbers are ignored", mentionsNoClient("entry 816348 of server 2, term 5, seq 1"));
  check("an ID inside a longer word is ignored", mentionsNoClient("9816347 8163470 x816347"));
}

function testSearchInMessages() {
  const status = byId("search-status");
  const pressEnter = (shiftKey) => pressKey("Enter", byId("search-input"), { shiftKey });
  searchFor("vote_granted: true");
  check(
    "replies are searched",
    status.textContent === "2 hits" && status.title.startsWith("2 in messages"),
  );
  searchFor("816347");
  check(
    "items and messages are found together",
    status.textContent === "6 hits" && status.title.startsWith("3 in messages"),
  );

  revealItem(laneNamed("server 2").items[0]);
  const hits = [];
  for (let i = 0; i < 6; i++) {
    pressEnter(false);
    hits.push(selectedItem());
  }
  check(
    "Enter visits every hit",
    new Set(hits).size === 6 && hits.filter((hit) => hit.kind === "message").length === 3,
  );
  check(
    "the hits are in time order",
    hits.every((hit, i) => i === 0 || hit.t >= hits[i - 1].t) && hits[1].kind === "line",
  );
  check("the position is shown", status.textContent.startsWith("6 of 6 hits"));
  pressEnter(true);
  check("Shift+Enter goes back", selectedItem() === hits[4]);
  byId("next-match").click();
  check("a button goes forward", selectedItem() === hits[5]);
  byId("previous-match").click();
  check("a button goes back", selectedItem() === hits[4]);

  searchFor("AppendEntries");
  check("method names are searched", status.title.includes("2 in messages"));
  searchFor("seq: 2");
  check("arguments are searched", status.title.includes("1 in messages"));
  filterMessages("Sample.RequestVote");
  check("hidden messages are not searched", status.textContent === "0 hits");
  filterMessages("");
}

// Builds a table of successful RPCs from one server to another, each of which takes 15 µs. Each
// request is [method, microseconds since the previous request].
function buildRpcTable(requests) {
  const methods = ["PreVote", "RequestVote", "AppendEntries"];
  const header = {
    columns: ["from", "to", "method", "sent", "arrived", "answered", "ended", "outcome"],
    methods,
    outcomes: [{ replied: true }],
    first: 0,
    contents: [],
    votes: requests.flatMap(([method], rpc) => (method === "AppendEntries" ? [] : [[rpc, null]])),
  };
  const cells = requests.flatMap(([method, delay]) => [
    1,
    0,
    methods.indexOf(method),
    delay,
    5,
    10,
    15,
    0,
  ]);
  return new RpcTable(header, cells);
}

function testFindTrigger() {
  const table = buildRpcTable([
    ["PreVote", 0],
    ["RequestVote", 100000],
    ["RequestVote", 20],
    ["AppendEntries", 20],
    ["AppendEntries", 30000],
  ]);
  const trigger = (rpc) => table.findTrigger(requestKey(rpc));
  check("a timer triggers the first message", trigger(0).timer === "election timer");
  check(
    "a timer triggers a vote request after a long gap",
    trigger(1).timer === "election timer" && trigger(1).idleTime === 99985,
  );
  check(
    "a timer triggers a vote request even just after a reply",
    trigger(2).timer === "election timer",
  );
  check("a recent reply triggers AppendEntries", trigger(3).key === replyKey(2));
  check("an old reply does not", trigger(4).timer === "timer");

  const twoRounds = buildRpcTable([
    ["PreVote", 0],
    ["RequestVote", 20],
  ]);
  check(
    "a Pre-Vote reply triggers the real vote",
    twoRounds.findTrigger(requestKey(1)).key === replyKey(0),
  );
}

// The `history` example of the linearizability crate writes a header like this one.
function testRpcTableWithoutColumns() {
  const header = { methods: [], outcomes: [], first: 0, contents: [], votes: [] };
  check("a table without columns is empty", new RpcTable(header, []).count === 0);
}

showTimeline();
runTests(
  testLinksBetweenCauseAndFailure,
  testClusterViewOpensAtTheCause,
  testFailureBeforeTheBrokenRule,
  testEventHistory,
  testRolesInferredFromRpcs,
  testCausesOfRequests,
  testClientIds,
  testSearchInMessages,
  testFindTrigger,
  testRpcTableWithoutColumns,
);
