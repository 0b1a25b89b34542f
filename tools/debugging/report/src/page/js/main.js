// The entry point. Fills in the header and the toolbar, and shows the initial view.
"use strict";

// The header shows at least this many lines of the failure message until it is expanded.
const COLLAPSED_MESSAGE_LINES = 4;

// The collapsed header grows to at most this many lines to show the whole diagnosis.
const MAX_DIAGNOSIS_LINES = 10;

// Removes the diagnosis from `lines` and returns it. It is the first "Why:" line and the indented
// lines after it.
function takeDiagnosis(lines) {
  const start = lines.findIndex((line) => line.startsWith("Why: "));
  if (start < 0) return [];
  let end = start + 1;
  while (lines[end]?.startsWith("  ")) end++;
  return lines.splice(start, end - start);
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
  document.body.classList.add(data.failed ? "failed" : "passed");
  document.querySelector("h1").textContent = data.description || data.name;
  document.querySelector("h1").title = data.description || data.name;
  byId("result").textContent = data.failed
    ? `✗ FAILED after ${toSecondsText(testEnd, 1)} s`
    : "✓ passed";
  const otherLines = data.message.split("\n");
  const diagnosis = takeDiagnosis(otherLines);
  const lines = [...diagnosis, ...sortMessageLines(otherLines)];
  const visibleLines = Math.max(
    COLLAPSED_MESSAGE_LINES,
    Math.min(diagnosis.length, MAX_DIAGNOSIS_LINES),
  );
  const header = document.querySelector("header");
  header.style.setProperty("--lines", Math.min(visibleLines, lines.length));
  byId("message").textContent = lines.join("\n");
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

function fillToolbar() {
  byId("go-to-failure").hidden = !data.failed;

  const logMenu = byId("log-filter");
  logMenu.append(new Option("all lines", SHOW_ALL), new Option("no lines", SHOW_NONE));
  const topics = new Set(
    lanes.flatMap((lane) => lane.items.map((item) => item.topic).filter(Boolean)),
  );
  for (const topic of [...topics].sort()) logMenu.append(new Option(topic, topic));

  // The first option is the default.
  const messageMenu = byId("message-filter");
  messageMenu.parentElement.hidden = rpcs.count === 0;
  if (rpcs.outcomes.some((outcome) => outcome.heartbeat)) {
    messageMenu.append(new Option("no heartbeats", HIDE_ROUTINE_RPCS));
  }
  messageMenu.append(new Option("all", SHOW_ALL), new Option("none", SHOW_NONE));
  for (const method of rpcs.methods)
    messageMenu.append(new Option(methodMenuLabel(method), method));
  setMessageFilter(messageMenu.value);

  if (data.sought) {
    byId("search-input").value = data.sought;
    runSearch(data.sought);
  }
}

function showInitialView() {
  showWholeTest();
  clearSelection();
  if (!revealLinkedItem() && data.failed) revealFailure();
  if (data.failed && hasClusterView) openClusterView();
}

prepareLanes();
loadColors();
fillHeader();
fillRemarks();
fillToolbar();
showEventHistory();
installEventListeners();
installClusterView();
resizeCanvas();
showInitialView();
showLogTable();
drawTimeline();
// The load time in milliseconds, for measuring how fast large reports open.
document.body.dataset.openedAfter = String(Math.round(performance.now()));

// The interface for the controls of `make play` and for the browser tests.
window.report = {
  NAME_COLUMN_WIDTH,
  data,
  lanes,
  rpcs,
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
  cluster: {
    open: openClusterView,
    close: closeClusterView,
    isOpen: () => isClusterOpen,
    time: () => clusterTime,
    seek: seekCluster,
    timeFor: clusterTimeFor,
    advancePlayback,
    flightsBetween,
    messageLabel,
  },
};
