// Tests the keyboard, the mouse and the search on the report of the sample `breaks_a_history`.
"use strict";

// The report opens at the failure.
const failingOperation = selectedItem();

function testHeader() {
  check("the title is shown", document.body.innerText.includes("Test: sample"));
  check("the result is shown", /FAILED after \d/.test(textIn("result")));
  check("the failure message is shown", textIn("message").includes("not linearizable"));
  check("the header is small", document.querySelector("header").offsetHeight <= 110);
  check(
    "a closing script tag in a value is escaped",
    document.querySelectorAll("script").length === 5,
  );
  const image = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  check("the canvas has several colors", new Set(new Uint32Array(image.data.buffer)).size > 5);
}

function testInitialSelection() {
  const { what, verdict, t, end } = failingOperation;
  check("the failing operation is selected", what === 'get("k")' && verdict === "blamed");
  check("it is explained", summaryHas("cannot be linearized") && summaryHas("held by nobody"));
  check(
    "screen readers announce it",
    byId("details-summary").getAttribute("aria-live") === "polite",
  );
  check(
    "screen readers pass keys to the timeline",
    timeline.getAttribute("role") === "application",
  );
  check("it is in view", t >= view.from && end <= view.to);
  check("the end of the order is listed", sectionsHave('append("k", "b")'));
}

function testKeyboard() {
  byId("go-to-failure").click();
  check("the button gives the timeline the focus", document.activeElement === timeline);
  pressKey("ArrowUp");
  check("up selects another lane", selectedItem().lane !== failingOperation.lane);
  pressKey("ArrowDown");
  check("down returns to the lane", selectedItem().lane === failingOperation.lane);
  const [first, second] = failingOperation.lane.items;
  pressKey("Home");
  check("Home selects the lane's first item", selectedItem() === first);
  pressKey("ArrowRight");
  check("right selects the next item", selectedItem() === second && summaryHas(second.what));
  pressKey("ArrowLeft");
  check("left selects the previous item", selectedItem() === first);
  pressKey("f");
  check("f selects the failure", selectedItem() === failingOperation);
  const durationBefore = viewDuration();
  pressKey("+");
  check("+ zooms in", viewDuration() < durationBefore);
  pressKey("0");
  check("0 shows the whole test", view.from <= 0 && viewDuration() > failingOperation.end);
}

async function testMouse() {
  const turnWheel = (options) =>
    canvas.dispatchEvent(new WheelEvent("wheel", { ...mouseEventAt(300, 100), ...options }));
  const durationBefore = viewDuration();
  turnWheel({ deltaY: -500 });
  check("the wheel zooms", viewDuration() < durationBefore);
  const fromBefore = view.from;
  turnWheel({ deltaY: 100, shiftKey: true });
  check("Shift and the wheel pan", view.from > fromBefore);

  pressKey("f");
  await nextFrame();
  const x = timeToX((failingOperation.t + failingOperation.end) / 2);
  const y = failingOperation.lane.top + 5;
  check("the item under the pointer is found", report.itemAtPoint(x, y) === failingOperation);
  canvas.dispatchEvent(new PointerEvent("pointermove", mouseEventAt(x, y)));
  check(
    "a tooltip describes it",
    !byId("tooltip").hidden && textIn("tooltip").includes('get("k")'),
  );
}

function testLaneContents() {
  for (const kind of ["start", "apply", "up", "down", "line"]) {
    check(`the server's lane has an item of kind ${kind}`, firstItemOfKind("server 1", kind));
  }
  const { bands } = laneNamed("server 1");
  check(
    "a band shows the leader and its term",
    bands.some((band) => band.term === 7 && band.leads),
  );
  check(
    "a band shows the crash",
    bands.some((band) => band.kind === "down"),
  );
  const networkTexts = laneNamed("network").items.map((item) => item.what);
  check("the partition is shown", networkTexts.includes("0 2 | 1"));
  check("the network's faults are shown", networkTexts.includes("unreliable, long reordering"));
}

function testSearch() {
  // This file is inlined in a script element, so it must not contain the closing tag literally.
  const closingTag = "</" + "script>";
  searchFor(`x ${closingTag} y`);
  check("the hits are counted", textIn("search-status").startsWith("1 hit"));
  pressKey("Enter", byId("search-input"));
  check("Enter selects the hit", selectedItem().what.includes(closingTag));
}

function testZoomLimits() {
  for (const factor of [0.5, 2]) {
    for (let i = 0; i < 30; i++) {
      report.zoom(factor);
      report.drawTimeline();
    }
  }
  check(
    "the view stays valid at both zoom limits",
    viewDuration() > 0 && Number.isFinite(view.from),
  );
}

showTimeline();
runTests(
  testHeader,
  testInitialSelection,
  testKeyboard,
  testMouse,
  testLaneContents,
  testSearch,
  testZoomLimits,
);
