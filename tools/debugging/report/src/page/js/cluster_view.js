// The cluster view, which shows the servers, their messages and their logs at one instant. This
// file holds that instant, and handles the playback controls and the switch to the timeline.
//
// The `#cluster` element emits two events for the controls of `make play`. It emits "moved" after
// each redraw, and "picked" with { server, button } or { message, button } after a click.
"use strict";

const clusterSection = byId("cluster");

// A longer gap between two frames means that the tab was in the background.
const MAX_FRAME_MILLIS = 100;

// A selected message is shown at most this long after it was sent, before the cluster moves on.
const MAX_VIEW_DELAY_MICROS = 2000;

// The view needs the RPCs, which are recorded only on a simulated network. `make storm` has none.
const hasClusterView =
  serverLanes.length > 0 &&
  (rpcs.count > 0 || networkLane.items.some((item) => item.kind === "mode"));

let isClusterOpen = false;
let clusterTime = 0;
let isPlaying = false;

// The stops of the event buttons. This is null until the view is first opened.
let playbackStops = null;

function prepareClusterView() {
  indexClusterState();
  playbackStops = findPlaybackStops();
  createServerCards(pickServer);
  drawScrubber();
  byId("scrubber-input").max = testEnd;
}

// Returns the time at which an item is best seen. For a message, that is during its flight. For a
// call, it is the return, when the call has taken effect.
function clusterTimeFor(item) {
  const flight = item.kind === "message" && flightOf(item.key);
  if (flight) return Math.min(flightViewTime(flight), flight.start + MAX_VIEW_DELAY_MICROS);
  return isCall(item) && !item.pending ? item.end : item.t;
}

// Switches to the cluster view, at `time` or else at the selected item.
function openClusterView(time) {
  if (!playbackStops) prepareClusterView();
  isClusterOpen = true;
  document.body.classList.add("cluster-open");
  showClusterAt(time ?? pinnedLogTime ?? (selected ? clusterTimeFor(selected) : 0));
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
  drawClusterLogs(clusterTime);
  drawStage(clusterTime, pickMessage);
  byId("scrubber-input").value = clusterTime;
  byId("cluster-time").textContent = `${toSecondsText(clusterTime, 4)} s`;
  const failure = describeShownFailure();
  const caption = failure ?? describeLatestEvents(playbackStops, clusterTime);
  byId("cluster-caption").className = failure ? "error" : "";
  byId("cluster-caption").textContent = caption;
  byId("cluster-caption").title = caption;
  clusterSection.dispatchEvent(new Event("moved"));
}

// Describes the failure's cause, or else the failure itself, if the view is at its time.
function describeShownFailure() {
  const cause = failureCauseItem();
  const item = cause ?? failureItem;
  if (!item || Math.min(clusterTimeFor(item), testEnd) !== clusterTime) return undefined;
  if (!cause) return `✗ ${item.kind === "failure" ? item.what : itemHeading(item)}`;
  const { t, what } = data.story[data.cause];
  return `✗ ${toSecondsText(t, 4)} s: ${what}`;
}

// Pauses the playback, and jumps to a time.
function seekCluster(time) {
  setPlaying(false);
  showClusterAt(time);
}

function pickServer(lane, button) {
  setPlaying(false);
  selectItem(bandShownFor(lane));
  showClusterAt(clusterTime);
  const detail = { server: lane.server, button };
  clusterSection.dispatchEvent(new CustomEvent("picked", { detail }));
}

function pickMessage(message, button) {
  setPlaying(false);
  selectItem(message);
  showClusterAt(clusterTime);
  clusterSection.dispatchEvent(new CustomEvent("picked", { detail: { message, button } }));
}

// Moves to the previous (-1) or next (1) stop, or else to the start or the end.
function stepCluster(direction) {
  const isAhead = (stop) => (stop.t - clusterTime) * direction > 0;
  const stops = playbackStops.filter(isAhead);
  const stop = direction > 0 ? stops[0] : stops.pop();
  seekCluster(stop?.t ?? direction * testEnd);
}

let pendingPlaybackFrame = 0;

function setPlaying(shouldPlay) {
  isPlaying = shouldPlay;
  byId("cluster-play").textContent = isPlaying ? "‖ Pause" : "▶ Play";
  cancelAnimationFrame(pendingPlaybackFrame);
  if (!isPlaying) return;
  if (clusterTime >= testEnd) showClusterAt(0);
  let previousFrameTime = null;
  const playFrame = (now) => {
    const elapsed = Math.min(now - (previousFrameTime ?? now), MAX_FRAME_MILLIS);
    previousFrameTime = now;
    showClusterAt(advancePlayback(clusterTime, elapsed * byId("cluster-speed").value));
    if (clusterTime >= testEnd) setPlaying(false);
    else pendingPlaybackFrame = requestAnimationFrame(playFrame);
  };
  pendingPlaybackFrame = requestAnimationFrame(playFrame);
}

// Draws the timeline in miniature: one row per server, with its periods as leader or down.
function drawScrubber() {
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

const CLUSTER_KEYS = {
  " ": () => setPlaying(!isPlaying),
  ArrowRight: () => stepCluster(1),
  ArrowLeft: () => stepCluster(-1),
  v: closeClusterView,
};

function handleClusterKeyDown(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.matches("input:not([type=range]), select, textarea")) return;
  // The space bar presses the button that has the focus.
  if (event.key === " " && event.target.matches("button, summary")) return;
  const runCommand = isClusterOpen ? CLUSTER_KEYS[event.key] : event.key === "v" && openClusterView;
  if (!runCommand) return;
  event.preventDefault();
  runCommand();
}

function installClusterView() {
  byId("open-cluster").hidden = !hasClusterView;
  if (!hasClusterView) return;
  const buttons = {
    "open-cluster": () => openClusterView(),
    "close-cluster": closeClusterView,
    "cluster-play": () => setPlaying(!isPlaying),
    "cluster-previous": () => stepCluster(-1),
    "cluster-next": () => stepCluster(1),
  };
  for (const [id, handleClick] of Object.entries(buttons))
    byId(id).addEventListener("click", handleClick);
  byId("scrubber-input").addEventListener("input", (event) => seekCluster(+event.target.value));
  window.addEventListener("keydown", handleClusterKeyDown);
  // A printout shows the timeline, because it covers more than one instant.
  window.addEventListener("beforeprint", () => {
    if (!isClusterOpen) return;
    closeClusterView();
    setPrintMode(true);
    window.addEventListener("afterprint", () => openClusterView(clusterTime), { once: true });
  });
  new ResizeObserver(() => isClusterOpen && showClusterAt(clusterTime)).observe(stage);
}
