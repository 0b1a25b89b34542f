// Runs a list of interactions on the pages of `make play`. browser.rs adds this file, followed by
// one such list, to every page that the browser loads.
//
// Each interaction navigates to a new page, so the results so far are kept in sessionStorage.
"use strict";

const { data, lanes, rpcs } = report;
const { steps } = JSON.parse(document.getElementById("play").textContent);

const laneNamed = (name) => lanes.find((lane) => lane.name === name);
const serverLane = (server) => laneNamed(`server ${server}`);
const hasStep = (action) => steps.some((step) => step.endsWith(` ${action}`));
const hasStepMatching = (pattern) => steps.some((step) => pattern.test(step));

// Returns the periods in which a server was the leader or, without an argument, in which any was.
function leaderBands(server) {
  const chosenLanes = server === undefined ? lanes : [serverLane(server)];
  return chosenLanes.flatMap((lane) => lane.bands.filter((band) => band.leads));
}

const selectAll = (selector) => [...document.querySelectorAll(selector)];
const textOf = (selector) => document.querySelector(selector).textContent;

// Clicks the first element that matches the selector and whose text contains the label.
function clickLabeled(selector, label) {
  selectAll(selector)
    .find((element) => element.textContent.includes(label))
    .click();
}

const clickButton = (label) => clickLabeled(".control-panel button", label);

// Chooses an action from a server's menu, in whichever view is open.
function actOnServer(server, label) {
  selectAll(report.cluster.isOpen() ? ".server-card" : ".lane-button")[server].click();
  clickLabeled("#action-menu button", label);
}

function showTimeline() {
  if (report.cluster.isOpen()) document.getElementById("close-cluster").click();
}

function pressKey(key) {
  document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
}

function dispatchPointerEvent(target, type, clientX, clientY) {
  // A synthetic pointer cannot be captured.
  target.setPointerCapture = () => {};
  target.dispatchEvent(new PointerEvent(type, { clientX, clientY, pointerId: 1, bubbles: true }));
}

// Moves the cursor by clicking on a server's lane.
function clickAtTime(seconds, server = 0) {
  const canvas = document.querySelector("#timeline canvas");
  const bounds = canvas.getBoundingClientRect();
  const x = bounds.left + report.timeToX(seconds * 1e6);
  const y = bounds.top + serverLane(server).top + 10;
  dispatchPointerEvent(canvas, "pointerdown", x, y);
  dispatchPointerEvent(canvas, "pointerup", x, y);
}

const savedResults = () => JSON.parse(sessionStorage.results || "[]");

// The content security policy forbids `fetch`, so the results are sent by navigating.
function sendResults(results) {
  location.assign(`/results/${encodeURIComponent([...results, "end"].join("\n"))}`);
}

// An interaction that throws leads to no new page. Without this handler, the test would time out.
window.addEventListener("error", (event) => {
  sendResults([...savedResults(), `FAILED ${location.search} ${event.message}`]);
});

// Runs interactions of the form { name, perform, verify, delaySeconds }. `perform` acts on one
// page, and `verify` checks the page that it leads to. With `delaySeconds`, the browser idles
// first, so that it then uses a connection that it opened in advance.
function runInteractions(interactions) {
  // Wait for the page to load, because an earlier navigation would replace its history entry. This
  // event also fires when the back button restores a cached page.
  window.addEventListener("pageshow", () =>
    setTimeout(() => continueInteractions(interactions), 50),
  );
}

function continueInteractions(interactions) {
  const results = savedResults();
  // The first result is for the initial page, and each later one is for an interaction.
  const previous = interactions[results.length - 1];
  const next = interactions[results.length];
  const result = previous ? verifyInteraction(previous) : "ok the first page";
  results.push(result);
  sessionStorage.results = JSON.stringify(results);
  if (next && !result.startsWith("FAILED"))
    setTimeout(next.perform, 1000 * (next.delaySeconds ?? 0));
  else sendResults(results);
}

function verifyInteraction({ name, verify }) {
  try {
    return verify() ? `ok ${name}` : `FAILED ${location.search} ${name}`;
  } catch (error) {
    return `FAILED ${location.search} ${name} (${error})`;
  }
}
