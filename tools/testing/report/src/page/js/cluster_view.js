// The cluster view, which shows the servers, their messages and their logs at one instant. This
// file holds that instant, and handles the playback controls and the switch to the timeline.
//
// The `#cluster` element emits two events for the controls of `make play`. It emits "moved" after
// each redraw, and "picked" with { server, button } or { message, button } after a click.
"use strict";

const clusterSection = byId("cluster");

// A longer gap between two frames means that the tab was in the background.
const MAX_FRAME_MILLIS = 100;

// The playback advances by at most this much screen time at once.
const MAX_ADVANCE_MILLIS = 20;

// A selected message is shown at most this long after it was sent, before the cluster moves on.
const MAX_VIEW_DELAY_MICROS = 2000;

// The view needs the RPCs, which are recorded only on a simulated network. `make storm` has none.
const hasClusterView = () =>
  serverLanes.length > 0 &&
  (rpcs.count > 0 || networkLane.items.some((item) => item.kind === "mode"));

let isClusterOpen = false;
let clusterTime = 0;
let isPlaying = false;

// The number of the server that the user chose, or null.
let selectedServer = null;

// The reasons, such as an open menu, why the time stands still even if the view is playing.
const clockHolds = new Set();

// Whether a longer run is going to replace this one, so that the playback should wait at its end.
let isEndless = false;

// A text that replaces the narration, or null.
let promptText = null;

// The moments at which the "Event" buttons stop. This is null until the view first opens.
let playbackStops = null;

function prepareClusterView() {
  indexClusterState();
  playbackStops = findPlaybackStops();
  if (selectedServer >= serverLanes.length) selectedServer = null;
  resetStageLayout();
  indexClusterValues();
  createServerCards({ handleClick: pickServer, handleFocus: selectServer });
  removeMessageButtons();
  resetClusterLogs();
  drawScrubber();
  byId("scrubber-input").max = testEnd;
}

function reloadClusterView() {
  prepareClusterView();
  if (isClusterOpen) showClusterAt(clusterTime);
}

function holdClock(reason, isHeld) {
  if (isHeld) clockHolds.add(reason);
  else clockHolds.delete(reason);
}

function setEndless(value) {
  isEndless = value;
}

function setPrompt(text) {
  promptText = text;
  if (isClusterOpen) showClusterAt(clusterTime);
}

function selectServer(server) {
  selectedServer = server;
  if (isClusterOpen) showClusterAt(clusterTime);
}

// Returns the time of an item's moment, or else the time at which it is best seen. For a message,
// that is during its flight. For a call, it is the return, when the call has taken effect.
function clusterTimeFor(item, moment = defaultMoment(item)) {
  if (moment.t !== undefined) return moment.t;
  const flight = item.kind === "message" && flightOf(item.key);
  if (flight) return Math.min(flightViewTime(flight), flight.start + MAX_VIEW_DELAY_MICROS);
  return isCall(item) && !item.pending ? item.end : item.t;
}

const isClockAt = (time) => Math.min(time, testEnd) === clusterTime;

const isClockAtSelection = () => selected && isClockAt(clusterTimeFor(selected, selectedMoment));

// Switches to the cluster view, at `time` or else at the selected item.
function openClusterView(time) {
  if (!playbackStops) prepareClusterView();
  isClusterOpen = true;
  document.body.classList.add("cluster-open");
  showClusterAt(time ?? pinnedLogTime ?? (selected ? clusterTimeFor(selected, selectedMoment) : 0));
}

// Switches to the timeline, and brings the cluster view's instant into view.
function closeClusterView() {
  setPlaying(false);
  isClusterOpen = false;
  document.body.classList.remove("cluster-open");
  if (!overlapsView(clusterTime, clusterTime)) centerViewOn(clusterTime);
  resizeCanvas();
  showLogTable();
}

const bandShownFor = (lane) => lastItemBy(lane.bands, clusterTime);

function showClusterAt(time) {
  clusterTime = Math.min(Math.max(time, 0), testEnd);
  const states = serverLanes.map((lane) => serverStateAt(lane, clusterTime));
  const isPicked = selectedMoment.t === clusterTime && !data.story.includes(selectedMoment);
  document.body.classList.toggle("message-picked", isPicked && selected.kind === "message");
  drawClusterLogs(states, clusterTime);
  drawStage(states, clusterTime, pickMessage);
  byId("scrubber-input").value = clusterTime;
  byId("cluster-time").textContent = `${toSecondsText(clusterTime, 4)} s`;
  const failure = describeShownFailure();
  const caption =
    promptText ?? failure ?? describeShownEvent() ?? narrate(playbackStops, states, clusterTime);
  byId("cluster-caption").classList.toggle("error", caption === failure);
  byId("cluster-caption").classList.toggle("prompt", caption === promptText);
  setText(byId("cluster-caption"), caption);
  byId("cluster-caption").title = caption;
  clusterSection.dispatchEvent(new Event("moved"));
}

// Describes the selected event of the history, if it is on the screen.
function describeShownEvent() {
  const { t, what } = selectedMoment;
  return what && isClockAt(t) ? `${capitalize(what)}.` : undefined;
}

// Describes the failure's decisive event, if it is on the screen and the user has not selected
// something else at the same time. The header has the diagnosis.
function describeShownFailure() {
  const cause = failureCauseItem();
  const item = cause ?? failureItem;
  if (!item || !isClockAt(clusterTimeFor(item))) return undefined;
  if (selected !== item && isClockAtSelection()) return undefined;
  if (!cause) return `✗ ${item.kind === "failure" ? item.what : itemHeading(item)}`;
  if (typeof data.cause === "number") return `✗ ${capitalize(data.story[data.cause].what)}.`;
  const { lane, index } = failureItem;
  return `✗ ${capitalize(lane.name)} receives this snapshot, but delivers entry ${index} next.`;
}

// Pauses the playback, and jumps to a time.
function seekCluster(time) {
  setPlaying(false);
  showClusterAt(time);
}

function pickServer(server, button) {
  selectItem(bandShownFor(serverLanes[server]), { t: clusterTime });
  selectServer(server);
  clusterSection.dispatchEvent(new CustomEvent("picked", { detail: { server, button } }));
}

function pickMessage(message, button) {
  selectItem(message, { t: clusterTime });
  selectServer(null);
  clusterSection.dispatchEvent(new CustomEvent("picked", { detail: { message, button } }));
}

// Moves to the previous (-1) or next (1) stop. After the last one, moves to the next heartbeat.
function stepCluster(direction) {
  const isAhead = (stop) => (stop.t - clusterTime) * direction > 0;
  const stops = playbackStops.filter(isAhead);
  const stop = direction > 0 ? stops[0] : stops.pop();
  seekCluster(stop?.t ?? (direction > 0 ? nextRequestViewTime() : 0));
}

function nextRequestViewTime() {
  const rpc = rpcs.lastRpcSentBy(clusterTime + typicalFlightMicros) + 1;
  const flight = rpc < rpcs.count && flightOf(requestKey(rpc));
  return flight ? flightViewTime(flight) : testEnd;
}

let pendingPlaybackFrame = 0;

function setPlaying(shouldPlay) {
  isPlaying = shouldPlay;
  byId("cluster-play").textContent = isPlaying ? "‖ Pause" : "▶ Play";
  cancelAnimationFrame(pendingPlaybackFrame);
  if (!isPlaying) return;
  if (clusterTime >= testEnd && !isEndless) showClusterAt(0);
  let previousFrameTime = null;
  const playFrame = (now) => {
    const elapsed = Math.min(now - (previousFrameTime ?? now), MAX_FRAME_MILLIS);
    previousFrameTime = now;
    pendingPlaybackFrame = requestAnimationFrame(playFrame);
    if (clockHolds.size > 0) return;
    let time = clusterTime;
    // A long frame is played in pieces, because each piece stops at the next departure.
    for (let left = elapsed * byId("cluster-speed").value; left > 0; left -= MAX_ADVANCE_MILLIS)
      time = advancePlayback(time, Math.min(left, MAX_ADVANCE_MILLIS));
    showClusterAt(time);
    if (clusterTime >= testEnd && !isEndless) setPlaying(false);
  };
  pendingPlaybackFrame = requestAnimationFrame(playFrame);
}

// Draws the timeline in miniature: one row per server, with its periods as leader or down.
function drawScrubber() {
  for (const bar of byId("scrubber").querySelectorAll("span")) bar.remove();
  const rowPercent = 100 / serverLanes.length;
  for (const band of serverLanes.flatMap((lane) => lane.bands)) {
    if (!band.leads && band.kind !== "down") continue;
    const bar = createElement("span", undefined, band.leads ? "leads" : "down");
    bar.style.setProperty("--hue", termHue(band.term ?? 0));
    bar.style.left = `${(100 * band.t) / testEnd}%`;
    bar.style.width = `${(100 * (band.until - band.t)) / testEnd}%`;
    bar.style.top = `${band.lane.server * rowPercent}%`;
    bar.style.height = `${rowPercent}%`;
    byId("scrubber").prepend(bar);
  }
}

function toggleDetails() {
  const isOpen = document.body.classList.toggle("details-open");
  byId("toggle-details").setAttribute("aria-pressed", isOpen);
  showClusterAt(clusterTime);
}

function toggleKeyHelp() {
  byId("key-help").hidden = !byId("key-help").hidden;
}

const CLUSTER_KEYS = {
  " ": () => setPlaying(!isPlaying),
  ArrowRight: () => stepCluster(1),
  ArrowLeft: () => stepCluster(-1),
  v: closeClusterView,
  d: toggleDetails,
  "?": toggleKeyHelp,
  Escape: () => {
    byId("key-help").hidden = true;
  },
};

function handleClusterKeyDown(event) {
  // The space bar presses the button that has the focus.
  if (event.key === " " && event.target.matches("button, summary")) return;
  // The arrow keys scroll the logs if those have the focus.
  if (event.key.startsWith("Arrow") && event.target.matches(".log-scroller")) return;
  const runCommand = isClusterOpen ? CLUSTER_KEYS[event.key] : event.key === "v" && openClusterView;
  if (!runCommand) return;
  event.preventDefault();
  runCommand();
}

function installClusterView() {
  byId("open-cluster").hidden = !hasClusterView();
  if (!hasClusterView()) return;
  const buttons = {
    "open-cluster": () => openClusterView(),
    "close-cluster": closeClusterView,
    "cluster-play": () => setPlaying(!isPlaying),
    "cluster-previous": () => stepCluster(-1),
    "cluster-next": () => stepCluster(1),
    "toggle-details": toggleDetails,
    "toggle-key-help": toggleKeyHelp,
    "key-help": toggleKeyHelp,
  };
  for (const [id, handleClick] of Object.entries(buttons))
    byId(id).addEventListener("click", handleClick);
  byId("scrubber-input").addEventListener("input", (event) => seekCluster(+event.target.value));
  byId("cluster-logs-scroller").addEventListener("scroll", () => showClusterAt(clusterTime));
  listenForShortcuts(handleClusterKeyDown);
  // A clicked control gives up the focus, so that the space bar plays instead of pressing it again.
  window.addEventListener("click", ({ detail: clickCount, target }) => {
    if (isClusterOpen && clickCount > 0) target.closest("button")?.blur();
  });
  window.addEventListener("change", ({ target }) => {
    if (isClusterOpen && !isKeyboardInUse && target.matches("select")) target.blur();
  });
  byId("scrubber-input").addEventListener("pointerup", ({ target }) => target.blur());
  // A printout shows the timeline, because it covers more than one instant.
  window.addEventListener("beforeprint", () => {
    if (!isClusterOpen) return;
    closeClusterView();
    setPrintMode(true);
    window.addEventListener("afterprint", () => openClusterView(clusterTime), { once: true });
  });
  new ResizeObserver(() => isClusterOpen && showClusterAt(clusterTime)).observe(stage);
}
