// Tests a report with many real RPCs, that of the sample `exchanges_messages`. synthetic_test.js
// covers the other features for messages.
"use strict";

async function testZoomedOutView() {
  check("every RPC is in the report", rpcs.count === 2 * 701 + 3);
  byId("whole-test").click();
  await nextFrame();
  check("when zoomed out, only the selection has arrows", report.drawnArrows().length < 10);
  check("there is a lane for the RPC counts", laneNamed("messages"));
}

async function testFailingOperationsRpcs() {
  byId("go-to-failure").click();
  await nextFrame();
  check("the failing get is selected", selectedItem().what === 'get("k")');
  // The number of messages in view depends on how fast the machine sent them.
  for (let i = 0; i < 12 && report.drawnArrows().length === 0; i++) {
    pressKey("+");
    await nextFrame();
  }
  check("when zoomed in, messages are arrows", report.drawnArrows().length > 0);
  check(
    "its RPCs are listed",
    sectionsHave("Its 2 RPCs") && sectionsHave("was disconnected from server 0"),
  );

  const link = document.querySelector(".item-link");
  // This file is inlined in a script element, so it must not contain the closing tag literally.
  const value = "</" + "script> of k";
  check(
    "a link names the server that answered",
    link.textContent === `Answered by server 0: GetReply { value: Some("${value}") }`,
  );
  link.click();
  await nextFrame();
  const { kind, lane, key } = selectedItem();
  check("the link selects the reply", kind === "message" && lane.name === "server 0");
  check(
    "the reply is found by its delivery time",
    rpcs.messageAt(rpcs.receiver(key), rpcs.deliveryTime(key)) === key,
  );
  check(
    "the reply is described",
    summaryHas("reply to Sample.Get") && summaryHas("reached its handler"),
  );
  check("its fields are shown", textIn("payloads").includes('GetArgs { key: "k", attempt: 2 }'));
  const trace = textIn("event-history");
  check("the trace names the operation", trace.includes(`Trace of client 7's get("k")`));
  const rows = [...document.querySelectorAll("#event-list tr")];
  const cells = rows.map((row) => Array.from(row.cells, (cell) => cell.textContent));
  check("the trace is a table", cells[0].join() === "time,server,role,start(),outcome");
  check(
    "the trace names the server",
    cells.some(([, server, , , outcome]) => server === "0" && outcome?.includes("replied")),
  );
  const isWide = (row) => row.lastElementChild.offsetWidth > row.offsetWidth / 2;
  check("each outcome has most of the trace's width", rows.every(isWide));
  // The row of an event that is no request has only a time and a description.
  const eventRow = rows[1].parentElement.insertRow();
  eventRow.insertCell().textContent = "1.0000";
  eventRow.insertCell().textContent = "a long description ".repeat(20);
  const pane = document.getElementById("event-list");
  check("a long row wraps within the pane", pane.scrollWidth <= pane.clientWidth);
  eventRow.remove();
  check("no note infers what a server received", !trace.includes("seen to receive"));
}

function testHandlerThatNeverReturns() {
  revealItem(requestItem(rpcs.count - 1));
  check(
    "a handler that never returns is reported",
    summaryHas("had not returned when the test ended"),
  );
  check("no reply is shown for it", !textIn("payloads").includes("GetReply"));
}

function testSearchByOutcome() {
  searchFor("was disconnected from server 0");
  check("a message is found by its outcome", textIn("search-status") === "1 hit");
  check("the hit is counted as a message", byId("search-status").title.startsWith("1 in messages"));
}

showTimeline();
runTests(
  testZoomedOutView,
  testFailingOperationsRpcs,
  testHandlerThatNeverReturns,
  testSearchByOutcome,
);
