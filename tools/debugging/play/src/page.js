// The entry point of the controls of `make play`. Adds them to the report, keeps them up to date,
// and handles the keys.
"use strict";

// A run opens this long after its first election, when the followers know about the leader.
const OPENING_DELAY_MICROS = 20000;

const leaderBands = () => serverLanes().flatMap((lane) => lane.bands.filter((band) => band.leads));

// Moves the elements of controls.html to their places in the report.
function insertControls() {
  document.body.append(byId("play-controls").content);
  byId("cluster-tables").before(byId("exercise"));
  byId("cluster-tables").after(byId("steps-panel"));
  byId("details").prepend(byId("step-editor"));
  document.querySelector("footer").append(byId("play-actions"));
  timeline.before(byId("step-bar"));
  timeline.append(byId("time-cursor"));
  byId("key-help").append(...byId("play-keys").childNodes);
  byId("play-keys").remove();
}

// Only a lab test can pass. Any other run can show only that nothing went wrong this time.
function showVerdict() {
  const missedCount = report.data.missedSteps.length;
  byId("result").className = "";
  if (report.data.failed || (run.isLabTest && missedCount === 0)) return;
  const hasHadLeader = leaderBands().length > 0;
  let verdict = hasHadLeader ? "no violation" : "no leader";
  const answers = failedAnswers();
  if (answers) {
    verdict = answers.verdict;
    byId("result").className = "error";
    // Only the replay with the page's Gets has this verdict, so show its commands.
    byId("remarks").textContent = answers.remarks.join("\n");
  } else if (missedCount > 0) {
    verdict = `inconclusive: ${missedCount} ${missedCount === 1 ? "step" : "steps"} missed`;
    byId("result").className = "inconclusive";
  } else if (hasUnknownAnswers()) {
    verdict = "inconclusive: your service could not be asked";
    byId("result").className = "inconclusive";
  }
  byId("result").textContent = verdict;
  document.body.classList.toggle("passed", verdict === "no violation");
  // The message is the test's last line of output, which says "Passed".
  byId("message").textContent = hasHadLeader ? "" : "No server became the leader in this run.";
  byId("expand-message").hidden = true;
}

function showControlsForRun() {
  history.replaceState(history.state, "", toPageUrl(run));
  showVerdict();
  fillStepsPanel();
  fillStepBar();
  showGuide();
  byId("undo").disabled = !history.state?.canUndo;
  updateControls();
}

// Runs after every redraw.
function updateControls() {
  updateStepBar();
  updateStepsPanel();
  requestAnswers();
  // The cluster view has a menu for messages instead.
  const hasMessageButtons = !cluster.isOpen() && selectedMessageActions().length > 0;
  byId("drop-message").hidden = !hasMessageButtons;
  byId("delay-message").hidden = !hasMessageButtons;
  // Wait until whatever moved the cursor has finished.
  queueMicrotask(extendRunIfNeeded);
}

function actOnSelectedMessage(key) {
  const action = selectedMessageActions().find((candidate) => candidate.key === key);
  if (action) action.perform();
  else showNotice("First click a message that is on its way.");
}

function actOnSelectedServer(key) {
  const server = cluster.selectedServer();
  if (server === null) {
    showNotice("First click a server, or press its number.");
    return;
  }
  const action = serverActions(server).find((candidate) => candidate.key === key);
  if (action) action.perform();
  else showNotice(`That is not possible on server ${server} now.`);
}

function chooseServerByKey(key) {
  // In the timeline, 0 shows the whole test.
  if (!cluster.isOpen() || !serverLanes()[key]) return;
  if (partitionSide) toggleInPartitionSide(Number(key));
  else cluster.selectServer(Number(key));
}

function cancel() {
  hideNotice();
  if (partitionSide) setPartitionSide(null);
}

const PLAY_KEYS = {
  c: actOnSelectedServer,
  x: actOnSelectedServer,
  s: actOnSelectedServer,
  e: actOnSelectedServer,
  l: actOnSelectedMessage,
  h: actOnSelectedMessage,
  p: advancePartition,
  a: healNetwork,
  u: undo,
  Escape: cancel,
};

function handleKeyDown(event) {
  if (event.repeat) return;
  const runCommand = /^\d$/.test(event.key) ? chooseServerByKey : PLAY_KEYS[event.key];
  if (!runCommand) return;
  runCommand(event.key);
}

// Returns a time shortly after the first leader was elected, or 0 if there was none.
function openingTime() {
  if (leaderBands().length === 0) return 0;
  return Math.min(...leaderBands().map((band) => band.t)) + OPENING_DELAY_MICROS;
}

async function showInitialView() {
  if (serverLanes().length === 0) return;
  const { savedView } = report;
  if (!savedView) {
    // The report of a failed run has already opened the cluster view at the failure.
    if (!cluster.isOpen()) cluster.open(report.selectedItem()?.t ?? openingTime());
    return;
  }
  moveCursorTo(savedView.time);
  // The saved view may belong to a longer version of this run.
  const latestTime = Math.max(savedView.time, ...(savedView.range ?? []));
  if (latestTime <= report.data.end || !isOpenEnded()) return;
  if (!(await showRun(run, { time: latestTime }))) return;
  report.restoreView(savedView);
  moveCursorTo(savedView.time);
}

function installEventListeners() {
  const buttons = {
    "drop-message": () => actOnSelectedMessage("l"),
    "delay-message": () => actOnSelectedMessage("h"),
    partition: advancePartition,
    heal: healNetwork,
    undo,
    "run-steps": runTypedSteps,
    "another-seed": chooseAnotherSeed,
    retry: retryFailedRequest,
    "close-notice": hideNotice,
  };
  for (const [id, handleClick] of Object.entries(buttons))
    byId(id).addEventListener("click", handleClick);
  report.listenForShortcuts(handleKeyDown);
  window.addEventListener("popstate", handleHistoryChange);
  // The user may be returning from the editor, with the compiler's errors corrected.
  window.addEventListener("focus", retryFailedRequest);
  timeline.addEventListener("drawn", updateControls);
  byId("cluster").addEventListener("moved", updateControls);
  byId("cluster-play").addEventListener("click", requestAnswers);
}

insertControls();
installClientControls();
installActionMenu();
installStepBar();
installExercises();
showInitialView();
installEventListeners();
showControlsForRun();
// The controls changed the layout, so have the report fit its log table and its events again.
window.dispatchEvent(new Event("resize"));
setTimeout(watchBuild, BUILD_POLL_MILLIS);

// The interface for the browser tests.
window.play = { run: () => run, isLoading: () => isLoading };
