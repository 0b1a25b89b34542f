// The timeline's viewport: its layout, the visible time range, zooming, scrolling and printing.
// All sizes are in CSS pixels.
"use strict";

const timeline = byId("timeline");
const canvas = timeline.querySelector("canvas");
const context = canvas.getContext("2d");

// The lane names are on the left, the time axis is at the top, and the overview is at the bottom.
const NAME_COLUMN_WIDTH = 126;
const AXIS_HEIGHT = 22;
const OVERVIEW_HEIGHT = 26;
const NETWORK_LANE_HEIGHT = 38;

// All text on the canvas has this size, and needs this much room vertically.
const FONT_SIZE = 14;
const LABEL_HEIGHT = 16;

// The height of the top row of a server's lane, which has its bands, or of the network's lane.
const TOP_ROW_HEIGHT = 19;

// The first of `LAYOUTS` in which all lanes fit is used.
const SPACIOUS_LAYOUT = {
  operationHeight: 20,
  histogramHeight: 26,
  serverHeight: 53,
  partitionStripHeight: 16,
  markerRowTop: 36,
  laneGap: 3,
  labelsOperations: true,
  labelsPartitions: true,
};
const MEDIUM_LAYOUT = {
  operationHeight: 19,
  histogramHeight: 20,
  serverHeight: 40,
  partitionStripHeight: 4,
  markerRowTop: 24,
  laneGap: 2,
  labelsOperations: true,
  labelsPartitions: false,
};
const COMPACT_LAYOUT = { ...MEDIUM_LAYOUT, serverHeight: 34, markerRowTop: 23 };
const LAYOUTS = [
  SPACIOUS_LAYOUT,
  MEDIUM_LAYOUT,
  COMPACT_LAYOUT,
  { ...COMPACT_LAYOUT, operationHeight: 9, labelsOperations: false },
];
let layout = LAYOUTS[0];

// The visible time range at the highest zoom level.
const MIN_VIEW_MICROS = 20;

// The visible time range at the lowest zoom level: the whole test, with a margin on each side.
const fullViewStart = () => -0.01 * testEnd;
const fullViewEnd = () => 1.03 * testEnd;
const fullViewDuration = () => fullViewEnd() - fullViewStart();

// The visible time range, and how far the lanes are scrolled down.
const view = { from: 0, to: 1, scrollTop: 0 };
let canvasWidth = 0;
let canvasHeight = 0;

const viewDuration = () => view.to - view.from;
const isFullyZoomedOut = () => viewDuration() > 0.99 * fullViewDuration();

// The size of the area in which the lanes' items are drawn.
const plotWidth = () => canvasWidth - NAME_COLUMN_WIDTH;
const plotHeight = () => canvasHeight - AXIS_HEIGHT - OVERVIEW_HEIGHT;
const plotBottom = () => canvasHeight - OVERVIEW_HEIGHT;

const timeToX = (time) => NAME_COLUMN_WIDTH + ((time - view.from) / viewDuration()) * plotWidth();
const xToTime = (x) => view.from + ((x - NAME_COLUMN_WIDTH) / plotWidth()) * viewDuration();

const overlapsView = (start, end) => start <= view.to && end >= view.from;

// Returns the height that a list of lanes takes, including the gaps.
const totalHeight = (laneList) =>
  laneList.reduce((sum, lane) => sum + lane.height + layout.laneGap, 0);

// Picks the layout, and sets the height of each lane.
function layOutLanes() {
  for (layout of LAYOUTS) {
    for (const lane of lanes) {
      if (lane.kind === "network") lane.height = NETWORK_LANE_HEIGHT;
      if (lane.kind === "client")
        lane.height = Math.max(1, lane.rows.length) * layout.operationHeight;
      if (lane.kind === "server") lane.height = layout.serverHeight;
      if (lane.kind === "messages") lane.height = layout.histogramHeight;
    }
    if (totalHeight(lanes) <= plotHeight()) return;
  }
}

// Shows a time range, adjusted to stay within the zoom limits and the test.
function showTimeRange(from, to) {
  const duration = Math.min(Math.max(to - from, MIN_VIEW_MICROS), fullViewDuration());
  const middle = (from + to) / 2;
  view.from = Math.min(Math.max(middle - duration / 2, fullViewStart()), fullViewEnd() - duration);
  view.to = view.from + duration;
  requestRedraw();
}

function showWholeTest() {
  showTimeRange(fullViewStart(), fullViewEnd());
}

function centerViewOn(time) {
  showTimeRange(time - viewDuration() / 2, time + viewDuration() / 2);
}

// Multiplies the visible duration by `factor`, and keeps the time `anchor` in place.
function zoom(factor, anchor = defaultZoomAnchor()) {
  showTimeRange(anchor - (anchor - view.from) * factor, anchor + (view.to - anchor) * factor);
}

// Returns the instant that the user chose, the middle of the selected item's visible part, or else
// the middle of the view.
function defaultZoomAnchor() {
  if (pinnedLogTime !== null && overlapsView(pinnedLogTime, pinnedLogTime)) return pinnedLogTime;
  if (selected && overlapsView(selected.t, selected.end)) {
    return (Math.max(selected.t, view.from) + Math.min(selected.end, view.to)) / 2;
  }
  return (view.from + view.to) / 2;
}

function scrollLanesTo(scrollTop) {
  view.scrollTop = Math.max(0, Math.min(scrollTop, totalHeight(lanes) - plotHeight()));
  requestRedraw();
}

let isRedrawPending = false;

function requestRedraw() {
  if (isRedrawPending) return;
  isRedrawPending = true;
  requestAnimationFrame(() => {
    isRedrawPending = false;
    drawTimeline();
  });
}

function resizeCanvas() {
  // The timeline has no size while the cluster view replaces it.
  if (timeline.clientWidth === 0) return;
  const pixelRatio = window.devicePixelRatio || 1;
  canvasWidth = timeline.clientWidth;
  canvasHeight = timeline.clientHeight;
  canvas.width = canvasWidth * pixelRatio;
  canvas.height = canvasHeight * pixelRatio;
  context.setTransform(pixelRatio, 0, 0, pixelRatio, 0, 0);
  layOutLanes();
  scrollLanesTo(view.scrollTop);
  // Resizing clears the canvas, so draw at once to avoid flicker.
  drawTimeline();
}

// Switches to or from the print layout, which shows all lanes and uses the light color scheme.
function setPrintMode(isPrinting) {
  document.documentElement.classList.toggle("printing", isPrinting);
  // Start with a generous height, so that the spacious layout is picked.
  timeline.style.height = isPrinting ? `${lanes.length * 80 + 100}px` : "";
  loadColors();
  resizeCanvas();
  if (isPrinting) {
    timeline.style.height = `${totalHeight(lanes) + AXIS_HEIGHT + OVERVIEW_HEIGHT + 4}px`;
    resizeCanvas();
    // The paper has a different width, so let the drawing scale proportionally.
    timeline.style.height = "auto";
  }
  drawTimeline();
}

// The choice in the "Log" menu: a topic of the debug log, SHOW_ALL or SHOW_NONE.
let logFilter = SHOW_ALL;

function setLogFilter(filter) {
  logFilter = filter;
}

// Returns false for the log lines that the "Log" menu hides, and true for all other items.
function passesLogFilter(item) {
  if (item.kind !== "line" || logFilter === SHOW_ALL) return true;
  return logFilter !== SHOW_NONE && item.topic === logFilter;
}
