// Tests the report of a test that hangs, the sample `holds_a_lock_across_an_rpc`.
"use strict";

function testLongFailureMessage() {
  const message = byId("message");
  const lines = message.textContent.split("\n");
  check("the diagnosis is the second line", lines[1].includes("lock held across an RPC"));
  const collapsedHeight = message.clientHeight;
  const diagnosisHeight = 17 * (lines.findIndex((line) => line.startsWith("  help: ")) + 1);
  check("the header shows the whole diagnosis", collapsedHeight >= diagnosisHeight);
  const headerHeight = document.querySelector("header").offsetHeight;
  check("the header shows little else", headerHeight <= diagnosisHeight + 65);
  const button = byId("expand-message");
  check(
    "a button shows the line count",
    button.textContent === `all ${lines.length} lines` && !button.hidden,
  );
  button.click();
  check("the button expands the message", message.clientHeight > collapsedHeight);
}

function testUnknownServerStates() {
  const unknownBands = report.lanes
    .flatMap((lane) => lane.items)
    .filter((item) => item.kind === "silent");
  check("the states of both servers become unknown", unknownBands.length === 2);
  const unresponsive = unknownBands.filter((band) => band.unknown.includes("does not answer"));
  check("only one server is shown as unresponsive", unresponsive.length === 1);
  for (const name of ["server 0", "server 1"]) {
    const lastBand = laneNamed(name).bands.at(-1);
    check(`${name} stays unknown to the end`, lastBand.t === unknownBands[0].t && lastBand.unknown);
  }
}

function testCauseOfHang() {
  check("the blocked RPC is selected", selectedItem().method === "Sample.Touch");
  check("the held lock is named", summaryHas("lock self.0 held"));
  document.querySelector("#details-summary .item-link").click();
  check("a link leads to where the test noticed the hang", selectedItem().kind === "failure");
}

showTimeline();
runTests(testLongFailureMessage, testUnknownServerStates, testCauseOfHang);
