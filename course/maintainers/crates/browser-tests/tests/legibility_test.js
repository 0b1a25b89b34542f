// Tests that a failure report opens on the cluster view at the decisive event, and that both views
// are legible on a projector. This file works for the report of any test with servers.
"use strict";

const MIN_FONT_PIXELS = 14;

// The size of the largest cluster in the lab's tests.
const MAX_TEST_SERVERS = 7;

const overlaps = (a, b) =>
  Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top) > 1;

// Returns the texts of the first two boxes that overlap, or an empty string if none do.
function findOverlap(boxes) {
  for (const [index, box] of boxes.entries()) {
    const other = boxes.slice(0, index).find((earlier) => overlaps(box, earlier));
    if (other) return `${box.text} and ${other.text}`;
  }
  return "";
}

const boxesOf = (selector) =>
  [...document.querySelectorAll(selector)]
    .filter((element) => !element.hidden)
    .map((element) => ({ ...element.getBoundingClientRect().toJSON(), text: element.textContent }));

function checkFontSizes(viewName) {
  const hasOwnText = (element) =>
    [...element.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const tooSmall = [...document.querySelectorAll("main *, aside *")].filter(
    (element) =>
      element.offsetWidth > 0 &&
      hasOwnText(element) &&
      parseFloat(getComputedStyle(element).fontSize) < MIN_FONT_PIXELS,
  );
  check(`no text in the ${viewName} is too small ${tooSmall[0]?.outerHTML ?? ""}`, !tooSmall[0]);
}

function testOpeningView() {
  const { cluster, data } = report;
  check("the report opens on the cluster view", cluster.isOpen() && timeline.offsetHeight === 0);
  const decisiveTime = Math.min(cluster.timeFor(selectedItem()), data.end);
  check("it shows the decisive event", cluster.time() === decisiveTime);
  check("the caption names that event", textIn("cluster-caption").startsWith("✗"));
  const controls = byId("cluster-controls").getBoundingClientRect();
  check("the controls are in the window", controls.bottom <= window.innerHeight + 1);
  const boxes = boxesOf(".server-card, .server-label, .message:not(.compact), #cluster-clients");
  check(`no card or message covers another ${findOverlap(boxes)}`, !findOverlap(boxes));
  checkFontSizes("cluster view");

  cluster.seek(0);
  byId("go-to-failure").click();
  check("the button returns to the decisive event", cluster.time() === decisiveTime);
}

// Draws the timeline, and returns the box and the font size of each text that is not scrolled away.
function recordCanvasTexts() {
  const context = canvas.getContext("2d");
  const texts = [];
  context.fillText = (text, x, y) => {
    const size = Number(context.font.match(/([\d.]+)px/)[1]);
    const right = x + context.measureText(text).width;
    texts.push({ text, size, left: x, right, top: y - size / 2, bottom: y + size / 2 });
  };
  report.drawTimeline();
  delete context.fillText;
  const { top, bottom } = report.uncoveredRange();
  return texts.filter((box) => box.top >= top && box.bottom <= bottom);
}

function testTimelineLabels() {
  showTimeline();
  checkFontSizes("timeline");
  report.showWholeTest();
  for (let level = 0; level < 5; level++) {
    const texts = recordCanvasTexts();
    const isLarge = texts.length > 0 && texts.every(({ size }) => size >= MIN_FONT_PIXELS);
    check(`the labels are large at zoom level ${level}`, isLarge);
    check(`no label covers another ${findOverlap(texts)}`, !findOverlap(texts));
    report.zoom(0.2);
  }
}

// Shows the same run with more servers, and with a diagnosis that is longer than any real one.
function testCrowdedReportFitsInTheWindow() {
  const source = document.cloneNode(true);
  const data = JSON.parse(textIn("data"));
  const evidence = Array.from({ length: 15 }, () => `  ${"evidence ".repeat(10)}`);
  data.message = "failed";
  data.diagnosis = { summary: "a bug.", body: [...evidence, "  help: the last line"].join("\n") };
  const servers = () => data.lanes.filter((lane) => lane.kind === "server");
  while (servers().length < MAX_TEST_SERVERS) {
    const last = servers().pop();
    const server = servers().length;
    const lane = { ...last, name: `server ${server}`, server, items: [] };
    data.lanes.splice(data.lanes.indexOf(last) + 1, 0, lane);
  }
  source.getElementById("data").textContent = JSON.stringify(data);
  Object.assign(document.body.style, { width: "1280px", height: "720px" });
  report.cluster.open();
  report.replaceRun(source);

  const scrolling = [...document.querySelectorAll("main, #message")].filter(
    (element) => element.scrollHeight > element.clientHeight + 1,
  );
  check(`nothing scrolls ${scrolling[0]?.tagName ?? ""}`, scrolling.length === 0);
  check("the help is shown", byId("message").innerText.endsWith("help: the last line"));
  const boxes = boxesOf(".server-card, .server-label, #cluster-clients");
  check(`no server covers another ${findOverlap(boxes)}`, !findOverlap(boxes));
}

runTests(testOpeningView, testTimelineLabels, testCrowdedReportFitsInTheWindow);
