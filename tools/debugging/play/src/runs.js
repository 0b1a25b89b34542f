// Fetches runs from the web server and shows them without reloading the page.
//
// A run is identified by a target, { seed, steps, exercise, stop }, which the URL holds. Each
// change adds an entry to the browser's history, so undoing it is going back. Once a run has been
// simulated, `savedSteps` replaces `steps` in the URL. It adds the leaders that each step found.
//
// During an exercise, a target also has the `runBefore` it, which only the history holds.
//
// Times are microseconds, except in the text of a step, where they are seconds.
"use strict";

const MICROS_PER_SECOND = 1e6;

// A longer run is fetched when the cursor is this close to the end.
const EXTENSION_MARGIN_MICROS = 1500000;

// The cursor is the time on the screen. A fetched run has a `wait` step this long after it.
const EXTENSION_SECONDS = 3;

// How often the page asks whether the student's code has changed.
const BUILD_POLL_MILLIS = 1000;

const { report } = window;
const { cluster } = report;
const byId = (id) => document.getElementById(id);
const serverLanes = () => report.lanes.filter((lane) => lane.kind === "server");
const stepTime = (step) => Math.round(step.split(" ")[0] * MICROS_PER_SECOND);

// Matches the end of a step that names one message.
const MESSAGE_TARGET = / (rpc|(request|reply) \S+) \d+$/;

const withoutLeaders = (step) => step.replace(/ with (no leader|leader( \d+)+)$/, "");

function appendElement(parent, tag, text = "", className = "") {
  const element = document.createElement(tag);
  element.textContent = text;
  element.className = className;
  return parent.appendChild(element);
}

function appendButton(parent, label, handleClick) {
  const button = appendElement(parent, "button", label);
  button.addEventListener("click", handleClick);
  return button;
}

// Reads the seed, the steps and the other settings that `controls_html` in session.rs writes.
const readSettings = (source) => JSON.parse(source.getElementById("play").textContent);

function targetInUrl() {
  const query = new URLSearchParams(location.search);
  return {
    seed: query.get("seed"),
    steps: (query.get("steps") ?? "").split(";").filter(Boolean),
    exercise: Number(query.get("exercise")),
    stop: Number(query.get("stop")),
    runBefore: history.state?.runBefore,
  };
}

const encodeSteps = (steps) =>
  steps
    .join(";")
    .replace(/[^\w.;: -]/gu, encodeURIComponent)
    .replace(/ /g, "+");

// Encodes a target in the same way as `to_url_query` in session.rs.
function toUrlQuery({ seed, steps, savedSteps = steps, exercise, stop }) {
  const place = exercise ? `&exercise=${exercise}&stop=${stop}` : "";
  return `?seed=${seed}&steps=${encodeSteps(savedSteps)}${place}`;
}

// Keeps the URL's fragment, which is the report's link to the selected item.
const toPageUrl = (target) => toUrlQuery(target) + location.hash;

// Returns the `steps` and the `savedSteps` of the report on the screen, which was asked to run
// `givenSteps`.
function readSteps(givenSteps) {
  const recorded = report.data.savedSteps?.split("; ") ?? [];
  const steps = givenSteps.map(withoutLeaders);
  const toSaved = (step, index) =>
    recorded.find((saved) => withoutLeaders(saved) === step) ?? givenSteps[index];
  return { steps, savedSteps: steps.map(toSaved) };
}

// The run on the screen: its target and its settings. The seed comes from the URL, because
// JavaScript's numbers cannot hold 64 bits.
const firstSettings = readSettings(document);
let run = { ...firstSettings, ...targetInUrl(), ...readSteps(firstSettings.steps) };

// The target of the latest request. It differs from `run` while that request is pending.
let requested = run;

// The number of requests so far. Only the answer to the latest one is shown.
let requestCount = 0;
let isLoading = false;

// The arguments of the last request if it failed, and otherwise null.
let failedRequest = null;

// Whether the page has stopped fetching runs by itself, because the last one failed.
let isAutoFetchOff = false;

function showNotice(text, { isError = false, canRetry = false } = {}) {
  byId("notice").hidden = false;
  byId("notice").classList.toggle("error", isError);
  byId("notice").querySelector("pre").textContent = text;
  byId("retry").hidden = !canRetry;
}

function hideNotice() {
  byId("notice").hidden = true;
}

// Returns the document of a run that lasts well beyond `time`, and the run's settings.
// `pageSteps` are run too, but do not become the user's steps.
async function fetchRun({ seed, steps, savedSteps = steps }, time, pageSteps = []) {
  const seconds = Math.ceil(time / MICROS_PER_SECOND) + EXTENSION_SECONDS;
  const wait = run.isExtensible ? [`${Math.min(seconds, run.maxStepSeconds)} wait`] : [];
  const query = toUrlQuery({ seed, steps: savedSteps });
  let response;
  try {
    response = await fetch(`update${query}&page-steps=${encodeSteps([...pageSteps, ...wait])}`);
  } catch {
    throw new Error("`make play` is no longer running. Start it again, and open its new URL.");
  }
  const text = await response.text();
  if (!response.ok) throw Object.assign(new Error(text), { canRetry: response.status >= 500 });
  const source = new DOMParser().parseFromString(text, "text/html");
  return { source, settings: readSettings(source) };
}

// Fetches and shows a run, and returns whether it did. If that fails, the old run stays, and the
// error is shown. The options are:
// - `time`: where the cursor goes. By default it stays where it is.
// - `isNewEntry`: whether the change can be undone.
// - `isExtension`: whether the run only gets longer, so that the playback need not wait for it.
async function showRun(target, options = {}) {
  const { time, isNewEntry = false, isExtension = false } = options;
  const request = ++requestCount;
  requested = target;
  isLoading = true;
  if (!isExtension) cluster.holdClock("loading", true);
  document.body.classList.toggle("loading", !isExtension);
  const { source, settings, error } = await fetchRun(target, time ?? cursorTime()).catch(
    (reason) => ({ error: reason }),
  );
  if (request !== requestCount) return false;

  isLoading = false;
  cluster.holdClock("loading", false);
  document.body.classList.remove("loading");
  if (error) {
    requested = run;
    failedRequest = error.canRetry ? [target, options] : null;
    history.replaceState(history.state, "", toPageUrl(run));
    cluster.setEndless(false);
    // Bad steps do not keep the old run from going on.
    isAutoFetchOff = isExtension || error.canRetry !== false;
    showNotice(error.message, { isError: true, canRetry: error.canRetry });
    return false;
  }
  if (!isExtension) hideNotice();
  failedRequest = null;
  isAutoFetchOff = false;
  if (isNewEntry)
    history.replaceState({ ...history.state, time: cursorTime() }, "", toPageUrl(run));
  const cursor = time ?? cursorTime();
  report.replaceRun(source);
  run = { ...target, ...settings, ...readSteps(settings.steps), seed: target.seed };
  requested = run;
  if (isNewEntry)
    history.pushState({ canUndo: true, time, runBefore: run.runBefore }, "", toPageUrl(run));
  showControlsForRun();
  moveCursorTo(cursor);
  return true;
}

// Shows the run with some of its target changed, as a change that can be undone. The change may
// lead to other leaders, so only the steps before it keep their saved ones.
function changeRun(changes, time) {
  const target = { ...requested, ...changes };
  const isChanged = (step) => run.steps.includes(step) !== target.steps.includes(step);
  const changeTimes = [...run.steps, ...target.steps].filter(isChanged).map(stepTime);
  const firstChange = target.seed === run.seed ? Math.min(...changeTimes) : 0;
  target.savedSteps = target.steps.map((step) =>
    stepTime(step) < firstChange ? run.savedSteps[run.steps.indexOf(step)] : step,
  );
  return showRun(target, { time, isNewEntry: true });
}

// Moves to another stop of an exercise, in the same run.
function setStop(stop) {
  run = { ...run, stop };
  requested = { ...requested, stop };
  history.replaceState(history.state, "", toUrlQuery(run));
}

function retryFailedRequest() {
  if (!failedRequest || isLoading) return;
  showNotice("Building your code…");
  showRun(...failedRequest);
}

function undo() {
  if (history.state?.canUndo && !isLoading) history.back();
}

// Shows the run of a history entry, at the moment when the user left it.
function handleHistoryChange() {
  const target = targetInUrl();
  if (toUrlQuery(target) !== toUrlQuery(run)) showRun(target, { time: history.state?.time });
}

// Returns whether the page may fetch a longer version of this run.
const isOpenEnded = () => run.isExtensible && !report.data.failed && !isAutoFetchOff;

// Fetches a longer run if the cursor is close to the end. A `wait` step changes nothing before the
// old end, so the user sees no difference.
function extendRunIfNeeded() {
  const isAtLimit = report.data.end >= run.maxStepSeconds * MICROS_PER_SECOND;
  cluster.setEndless(isOpenEnded() && !isAtLimit);
  if (!isOpenEnded() || isLoading) return;
  if (!isAtLimit && cursorTime() > report.data.end - EXTENSION_MARGIN_MICROS)
    showRun(run, { isExtension: true });
  if (isAtLimit && cursorTime() >= report.data.end)
    showNotice("A simulation cannot run for longer. Go back in time, or start `make play` again.");
}

// The stamp of the source files that `watchBuild` last tried to build.
let triedBuild = null;

// Runs the same steps again whenever the student's code has changed.
async function watchBuild() {
  if (!isLoading && !document.hidden) {
    const request = requestCount;
    const response = await fetch("build").catch(() => undefined);
    const build = await response?.text();
    // Code that does not compile is built again only after the next save.
    if (response?.ok && build !== run.build && build !== triedBuild && request === requestCount) {
      triedBuild = build;
      showNotice("Your code changed, and is being built…");
      await showRun(failedRequest?.[0] ?? run);
    }
  }
  setTimeout(watchBuild, BUILD_POLL_MILLIS);
}
