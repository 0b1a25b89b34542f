// The test runner and the shared functions for the `*_test.js` files. page.rs adds this file and
// one of those to a failure report, and awaits `finalResults`.
"use strict";

const { view, rpcs, selectedItem, revealItem, timeToX } = report;

const byId = (id) => document.getElementById(id);
const textIn = (id) => byId(id).textContent;
const timeline = byId("timeline");
const canvas = timeline.querySelector("canvas");

const laneNamed = (name) => report.lanes.find((lane) => lane.name === name);
const firstItemOfKind = (laneName, kind) =>
  laneNamed(laneName).items.find((item) => item.kind === kind);
const requestItem = (rpc) => report.messageItem(requestKey(rpc));
const replyItem = (rpc) => report.messageItem(replyKey(rpc));
const viewDuration = () => view.to - view.from;
const eventButtons = () => [...document.querySelectorAll("#event-list button")];

// Whether the upper or the lower part of the details pane contains a text.
const summaryHas = (text) => textIn("details-summary").includes(text);
const sectionsHave = (text) => textIn("details-sections").includes(text);

// Returns whether the selected item is on this lane, and its description contains `text`.
const isSelected = (laneName, text) =>
  selectedItem().lane.name === laneName && selectedItem().what.includes(text);

function pressKey(key, target = timeline, modifiers = {}) {
  target.dispatchEvent(
    new KeyboardEvent("keydown", { key, bubbles: true, cancelable: true, ...modifiers }),
  );
}

// Returns the properties of a mouse event at a point on the canvas.
function mouseEventAt(x, y) {
  const bounds = canvas.getBoundingClientRect();
  return {
    clientX: bounds.left + x,
    clientY: bounds.top + y,
    bubbles: true,
    cancelable: true,
    pointerId: 1,
  };
}

function clickCanvas(x, y) {
  // A synthetic pointer cannot be captured.
  canvas.setPointerCapture = () => {};
  canvas.dispatchEvent(new PointerEvent("pointerdown", mouseEventAt(x, y)));
  canvas.dispatchEvent(new PointerEvent("pointerup", mouseEventAt(x, y)));
}

function searchFor(text) {
  byId("search-input").value = text;
  byId("search-input").dispatchEvent(new Event("input"));
}

// Chooses a method in the "Messages" menu. The empty string chooses all methods.
function filterMessages(method) {
  byId("message-filter").value = method;
  byId("message-filter").dispatchEvent(new Event("change"));
  report.drawTimeline();
}

// Lets pending events run, and then draws. It does not depend on animation frames.
async function nextFrame() {
  await new Promise((resolve) => setTimeout(resolve, 20));
  report.drawTimeline();
}

function showTimeline() {
  if (report.cluster.isOpen()) byId("close-cluster").click();
  report.drawTimeline();
}

const checkResults = [];

// Records the result of one assertion.
function check(expectation, holds) {
  checkResults.push(`${holds ? "ok" : "FAILED"}: ${expectation}`);
}

// A promise of all results, one per line.
let finalResults = null;

// Runs the test functions in order. They share one page, so each starts in the state that the
// previous one left.
function runTests(...tests) {
  finalResults = collectResults(tests);
}

async function collectResults(tests) {
  try {
    await nextFrame();
    for (const test of tests) await test();
  } catch (error) {
    check(`no exception is thrown: ${error.stack}`, false);
  }
  return checkResults.join("\n");
}
