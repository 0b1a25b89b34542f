// The entry point. Fills in the header and the toolbar, and shows the initial view.
"use strict";

// The header shows at least this many lines of the failure message until it is expanded.
const COLLAPSED_MESSAGE_LINES = 4;

function diagnosisLines() {
  if (!data.diagnosis) return [];
  return `Why: ${data.diagnosis.summary}\n${data.diagnosis.body}`.trimEnd().split("\n");
}

// Sorts the other lines of the failure message so that the most useful ones come first: the
// violated rule, all other text, and finally the source locations.
function sortMessageLines(lines) {
  const rank = (line) => {
    if (line.startsWith("This breaks ")) return 0;
    const isSourceLocation = /^\s+(\(no line|(at |called from )?\S+\.rs:\d+)/.test(line);
    return isSourceLocation ? 2 : 1;
  };
  return lines.sort((a, b) => rank(a) - rank(b));
}

function fillHeader() {
  document.body.classList.toggle("failed", data.failed);
  document.body.classList.toggle("passed", !data.failed);
  document.querySelector("h1").textContent = data.description || data.name;
  document.querySelector("h1").title = data.description || data.name;
  byId("result").textContent = data.failed
    ? `✗ FAILED after ${toSecondsText(testEnd, 1)} s`
    : "✓ passed";
  // As in the terminal, the test's own message comes first, and the diagnosis follows.
  const [headline, ...otherLines] = (data.restOfMessage ?? data.message).split("\n");
  const mainLines = [headline, ...diagnosisLines()];
  const lines = [...mainLines, ...sortMessageLines(otherLines)];
  const visibleLines = Math.max(COLLAPSED_MESSAGE_LINES, mainLines.length);
  const header = document.querySelector("header");
  header.style.setProperty("--lines", Math.min(visibleLines, lines.length));
  header.classList.toggle("diagnosed", mainLines.length >= COLLAPSED_MESSAGE_LINES);
  const mainText = mainLines.join("\n");
  const otherText = lines.join("\n").slice(mainText.length);
  byId("message").replaceChildren(mainText, createElement("span", otherText, "other-lines"));
  byId("expand-message").hidden = lines.length <= visibleLines;
  byId("expand-message").textContent = `all ${lines.length} lines`;
}

function fillRemarks() {
  byId("remarks").hidden = data.remarks.length === 0;
  byId("remarks").textContent = data.remarks.join("\n");
}

// Returns a method's name without its service, unless that would be ambiguous.
function methodMenuLabel(method) {
  const shortName = withoutServiceName(method);
  const namesakes = rpcs.methods.filter((other) => withoutServiceName(other) === shortName);
  return namesakes.length === 1 ? shortName : method;
}

// Replaces a menu's options, and returns its value. The choice is kept if it still exists, and is
// otherwise the first option.
function fillMenu(menu, options) {
  const previous = menu.selectedIndex >= 0 ? menu.value : undefined;
  menu.replaceChildren(...options);
  if (options.some((option) => option.value === previous)) menu.value = previous;
  return menu.value;
}

function fillToolbar() {
  byId("go-to-failure").hidden = !data.failed;

  const topics = new Set(
    lanes.flatMap((lane) => lane.items.map((item) => item.topic).filter(Boolean)),
  );
  const logOptions = [new Option("all lines", SHOW_ALL), new Option("no lines", SHOW_NONE)];
  for (const topic of [...topics].sort()) logOptions.push(new Option(topic, topic));
  setLogFilter(fillMenu(byId("log-filter"), logOptions));

  const messageOptions = [new Option("all", SHOW_ALL), new Option("none", SHOW_NONE)];
  if (rpcs.outcomes.some((outcome) => outcome.heartbeat))
    messageOptions.unshift(new Option("no heartbeats", HIDE_ROUTINE_RPCS));
  for (const method of rpcs.methods)
    messageOptions.push(new Option(methodMenuLabel(method), method));
  byId("message-filter").parentElement.hidden = rpcs.count === 0;
  setMessageFilter(fillMenu(byId("message-filter"), messageOptions));

  if (data.sought) byId("search-input").value = data.sought;
  runSearch(byId("search-input").value);
}

// Loads the run from a report's document, and resets everything that was derived from another.
function loadRun(source) {
  loadData(source);
  resetMessageItems();
  forgetReplayedLogs();
  clearSelection({ keepsLink: true });
  fillHeader();
  fillRemarks();
  showEventHistory();
  fillToolbar();
  layOutLanes();
}

// Shows the run from another report's document. Keeps the time, the zoom level and the playback,
// and also the selected item if the new run has it.
function replaceRun(source) {
  const showedWholeTest = isFullyZoomedOut();
  loadRun(source);
  if (showedWholeTest) showWholeTest();
  else showTimeRange(view.from, view.to);
  const { item, moment } = findLinkedSelection();
  selectItem(item, moment);
  reloadClusterView();
  showLogTable();
  resizeCanvas();
}

function showInitialView() {
  showWholeTest();
  if (!revealLinkedItem() && data.failed) revealFailure();
  if (selected?.lane.bands.includes(selected)) selectServer(selected.lane.server);
  if (!data.failed || !hasClusterView()) return;
  openClusterView();
  // The event history has less room now, so scroll to the current event again.
  highlightCurrentEvent();
}

// A run that fails in another way after a reload opens at its own failure.
const identifyFailure = () => (data.failed ? data.message : "");

const SAVED_FIELDS = ["cluster-speed", "log-filter", "message-filter", "search-input"];

// Saves the view, so that reloading the page returns to it.
function saveView() {
  const saved = {
    failure: identifyFailure(),
    isClusterOpen,
    isDetailed: document.body.classList.contains("details-open"),
    time: isClusterOpen ? clusterTime : (pinnedLogTime ?? clusterTime),
    server: selectedServer,
    range: isFullyZoomedOut() ? null : [view.from, view.to],
    fields: SAVED_FIELDS.map((id) => [id, byId(id).value]),
  };
  sessionStorage.setItem(location.href, JSON.stringify(saved));
}

// Returns what `saveView` saved for this page, or null.
function readSavedView() {
  try {
    const saved = JSON.parse(sessionStorage.getItem(location.href));
    return saved?.failure === identifyFailure() ? saved : null;
  } catch {
    // The browser may deny a local file any storage.
    return null;
  }
}

function restoreView(saved) {
  for (const [id, value] of saved.fields) byId(id).value = value;
  fillToolbar();
  if (hasClusterView()) {
    if (serverLanes[saved.server]) selectServer(saved.server);
    openClusterView(saved.time);
    if (saved.isDetailed !== document.body.classList.contains("details-open")) toggleDetails();
    if (!saved.isClusterOpen) closeClusterView();
  }
  if (saved.range) showTimeRange(...saved.range);
  else showWholeTest();
}

loadColors();
loadRun(document);
const savedView = readSavedView();
window.addEventListener("pagehide", saveView);
installFocusKeeper();
installEventListeners();
installClusterView();
resizeCanvas();
showInitialView();
if (savedView) restoreView(savedView);
showLogTable();
drawTimeline();
// The load time in milliseconds, for measuring how fast large reports open.
document.body.dataset.openedAfter = String(Math.round(performance.now()));

// The interface for the controls of `make play` and for the browser tests.
window.report = {
  NAME_COLUMN_WIDTH,
  get data() {
    return data;
  },
  get lanes() {
    return lanes;
  },
  get rpcs() {
    return rpcs;
  },
  replaceRun,
  savedView,
  restoreView,
  view,
  timeToX,
  xToTime,
  zoom,
  showTimeRange,
  showWholeTest,
  drawTimeline,
  revealItem,
  clearSelection,
  pinLogTime,
  itemAtPoint,
  messageItem,
  findCause,
  findMentionedClients,
  drawnArrows: () => frame.arrows,
  uncoveredRange: () => frame.uncoveredRange,
  selectedItem: () => selected,
  selectedMoment: () => selectedMoment,
  listenForShortcuts,
  isKeyboardInUse: () => isKeyboardInUse,
  cluster: {
    open: openClusterView,
    close: closeClusterView,
    isOpen: () => isClusterOpen,
    time: () => clusterTime,
    seek: seekCluster,
    moveTo: showClusterAt,
    isPlaying: () => isPlaying,
    holdClock,
    setEndless,
    setPrompt,
    selectedServer: () => selectedServer,
    selectServer,
    serverState(server, time) {
      if (!playbackStops) prepareClusterView();
      return serverStateAt(serverLanes[server], time);
    },
    logsAtTime,
    expectedValues,
    timeFor: clusterTimeFor,
    advancePlayback,
    flightsBetween,
    messageLabel,
  },
};
