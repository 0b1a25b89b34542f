// Draws the timeline: the colors and labels, the lane names, the time axis and the overview.
// drawing_lanes.js and drawing_messages.js draw the contents of the lanes.
"use strict";

// The height of the banners that name the lanes that are scrolled out of view.
const SCROLL_HINT_HEIGHT = 20;

// The geometry of the most recently drawn frame. It is used to place labels and to resolve clicks.
let frame;

function createFrame() {
  return {
    // The messages' arrows, as { key, fromX, fromY, toX, toY }.
    arrows: [],
    // The bars that show how long handlers ran, as { key, left, right, y }.
    handlerBars: [],
    // The labels and crosses that a later label must not cover, as { left, y, width }.
    occupied: [],
    // The arrows that get their method's name if there is room, as { arrow, isBold }.
    arrowsToLabel: [],
    // Functions that paint labels after the arrows, so that no arrow covers them. While this is
    // undefined, labels are painted immediately.
    deferredLabels: undefined,
    // The banners that scroll when clicked, as { top, bottom, direction }.
    scrollHints: [],
    // The vertical range in which nothing covers the lanes.
    uncoveredRange: { top: 0, bottom: 0 },
  };
}

// The values of the CSS variables in page.html, and the hatch patterns.
const colors = {};

function loadColors() {
  const style = getComputedStyle(document.documentElement);
  const cssVariable = (name) => style.getPropertyValue(`--${name}`).trim();
  Object.assign(colors, {
    background: cssVariable("background"),
    surface: cssVariable("surface"),
    border: cssVariable("border"),
    text: cssVariable("text"),
    muted: cssVariable("muted"),
    error: cssVariable("error"),
    accent: cssVariable("accent"),
    highlight: cssVariable("highlight"),
    applied: cssVariable("applied"),
    inactive: cssVariable("inactive"),
    read: cssVariable("read"),
    write: cssVariable("write"),
    operationBorder: cssVariable("operation-border"),
    termSaturation: cssVariable("term-saturation"),
    leaderLightness: cssVariable("leader-lightness"),
    followerLightness: cssVariable("follower-lightness"),
    arrowLightness: cssVariable("arrow-lightness"),
  });
  colors.hatch = createHatchPattern(colors.muted);
  colors.errorHatch = createHatchPattern(colors.error);
}

function createHatchPattern(color) {
  const size = 6;
  const tile = document.createElement("canvas");
  tile.width = size;
  tile.height = size;
  const tileContext = tile.getContext("2d");
  tileContext.strokeStyle = color;
  tileContext.beginPath();
  for (const offset of [-size, 0, size]) {
    tileContext.moveTo(offset, size);
    tileContext.lineTo(offset + size, 0);
  }
  tileContext.stroke();
  return context.createPattern(tile, "repeat");
}

// Consecutive terms get very different hues. None gets red, which is reserved for failures.
const termHue = (term) => 30 + ((term * 173 + 180) % 280);

function termColor(term, isLeader) {
  const lightness = isLeader ? colors.leaderLightness : colors.followerLightness;
  return `hsl(${termHue(term)} ${colors.termSaturation} ${lightness})`;
}

function fillRect(style, left, top, width, height) {
  context.fillStyle = style;
  context.fillRect(left, top, width, height);
}

function strokeRect(color, lineWidth, left, top, width, height) {
  context.strokeStyle = color;
  context.lineWidth = lineWidth;
  context.strokeRect(left, top, width, height);
}

function setFont(isBold = false) {
  context.font = `${isBold ? "600 " : ""}${FONT_SIZE}px system-ui, sans-serif`;
}

const textWidth = (text) => context.measureText(text).width;

// Returns the first alternative that fits into `maxWidth`, or else a shortened copy of the last
// one. Returns undefined if even that does not fit.
function fitText(alternatives, maxWidth) {
  const fitting = alternatives.find((text) => textWidth(text) <= maxWidth);
  if (fitting !== undefined) return fitting;
  let text = alternatives[alternatives.length - 1];
  while (text.length > 1) {
    const estimatedLength = Math.ceil((text.length * maxWidth) / textWidth(text));
    text = text.slice(0, Math.min(text.length - 1, estimatedLength));
    if (textWidth(`${text}…`) <= maxWidth) return `${text}…`;
  }
  return undefined;
}

// Returns whether a label with this left end, width and vertical center would cover another.
const wouldCoverLabel = (left, width, y) =>
  frame.occupied.some(
    (other) =>
      Math.abs(y - other.y) < LABEL_HEIGHT &&
      left < other.left + other.width &&
      other.left < left + width,
  );

// Draws a label between `left` and `right`, vertically centered on `y`. `texts` is a string, or a
// list of alternatives from longest to shortest. A deferred label gets a halo, to stand out against
// the arrows. A label is left out if it would cover an earlier one.
function drawLabel(texts, left, right, y, style = {}) {
  const { color = colors.text, isBold = false, haloColor = colors.background } = style;
  const maxWidth = right - left - 6;
  if (maxWidth < 7) return;
  setFont(isBold);
  const text = fitText([].concat(texts), maxWidth);
  if (text === undefined || wouldCoverLabel(left + 3, textWidth(text), y)) return;
  frame.occupied.push({ left, y, width: textWidth(text) + 6 });
  const { font, globalAlpha } = context;
  const paint = () => {
    Object.assign(context, {
      font,
      globalAlpha,
      fillStyle: color,
      strokeStyle: haloColor,
      lineWidth: 3,
      lineJoin: "round",
    });
    if (frame.deferredLabels) context.strokeText(text, left + 3, y);
    context.fillText(text, left + 3, y);
    context.globalAlpha = 1;
  };
  if (frame.deferredLabels) frame.deferredLabels.push(paint);
  else paint();
}

// Draws the first alternative that fits on a solid background, so it is legible over hatching.
function drawBoxedLabel(alternatives, left, right, y) {
  setFont();
  const text = alternatives.find((candidate) => textWidth(candidate) + 6 <= right - left);
  if (!text || wouldCoverLabel(left + 3, textWidth(text), y)) return;
  fillRect(colors.background, left + 1, y - FONT_SIZE / 2, textWidth(text) + 5, FONT_SIZE);
  drawLabel(text, left, right, y);
}

// Draws nested outlines around an item that is selected, is blamed for the failure, or matches the
// search.
function drawItemOutlines(item, left, top, width, height) {
  let offset = 0;
  const drawOutline = (color, lineWidth) => {
    const grow = offset + lineWidth / 2;
    strokeRect(
      color,
      lineWidth,
      left - grow,
      top - grow,
      Math.max(width, 2) + 2 * grow,
      height + 2 * grow,
    );
    offset += lineWidth;
  };
  if (item === selected) drawOutline(colors.accent, 3);
  if (item.verdict === "blamed") drawOutline(colors.error, 2);
  if (matchesSearch(item)) drawOutline(colors.highlight, 2);
}

// Draws the ✗ that marks the failure, centered on this point.
function drawFailureMark(x, y) {
  context.fillStyle = colors.error;
  setFont(true);
  context.fillText("✗", x - 6, y);
  frame.occupied.push({ left: x - 6, y, width: 12 });
}

function clipToRect(left, top, width, height) {
  context.beginPath();
  context.rect(left, top, width, height);
  context.clip();
}

function drawTimeline() {
  fillRect(colors.background, 0, 0, canvasWidth, canvasHeight);
  context.textBaseline = "middle";
  frame = createFrame();

  context.save();
  clipToRect(0, AXIS_HEIGHT, canvasWidth, plotHeight());
  frame.deferredLabels = [];
  let top = AXIS_HEIGHT - view.scrollTop;
  for (const lane of lanes) {
    lane.top = top;
    if (top + lane.height > AXIS_HEIGHT && top < plotBottom()) drawLane(lane);
    top += lane.height + layout.laneGap;
  }
  drawFailureLine();
  drawLinearizationOrder();
  drawMessageArrows();
  for (const paint of frame.deferredLabels) paint();
  frame.deferredLabels = undefined;
  drawLaneNames();
  drawScrollIndicators();
  context.restore();

  drawTimeAxis();
  drawOverview();
  // Elements that overlay the timeline, such as the controls of `make play`, move on this event.
  timeline.dispatchEvent(new Event("drawn"));
}

// Draws the lanes' names. If the lanes are too thin for all names, the selected ones come first.
function drawLaneNames() {
  fillRect(colors.background, 0, AXIS_HEIGHT, NAME_COLUMN_WIDTH - 1, plotHeight());
  const isSelected = (lane) => selected?.lane === lane || selected?.receiverLane === lane;
  const priority = (lane) => 2 * isSelected(lane) + (lane.kind !== "client");
  frame.occupied = [];
  for (const lane of [...lanes].sort((a, b) => priority(b) - priority(a))) {
    const y = lane.top + Math.min(lane.height, 20) / 2;
    const isBold = isSelected(lane);
    drawLabel(isBold ? `▸ ${lane.name}` : lane.name, 4, NAME_COLUMN_WIDTH, y, { isBold });
  }
}

// Draws the scroll bar, and the banners that name the lanes above and below the visible ones.
function drawScrollIndicators() {
  const laneMiddle = (lane) => lane.top + lane.height / 2;
  const lanesAbove = lanes.filter((lane) => laneMiddle(lane) < AXIS_HEIGHT);
  const lanesBelow = lanes.filter((lane) => laneMiddle(lane) > plotBottom());
  frame.uncoveredRange = { top: AXIS_HEIGHT, bottom: plotBottom() };
  if (lanesAbove.length > 0) {
    drawScrollHint(lanesAbove, AXIS_HEIGHT, -1);
    frame.uncoveredRange.top += SCROLL_HINT_HEIGHT;
  }
  if (lanesBelow.length > 0) {
    drawScrollHint(lanesBelow, plotBottom() - 2, 1);
    frame.uncoveredRange.bottom -= SCROLL_HINT_HEIGHT;
  }
  const contentHeight = totalHeight(lanes);
  if (contentHeight > plotHeight()) {
    const thumbTop = AXIS_HEIGHT + (view.scrollTop / contentHeight) * plotHeight();
    const thumbHeight = (plotHeight() / contentHeight) * plotHeight();
    fillRect(colors.muted, canvasWidth - 5, thumbTop, 5, thumbHeight);
  }
}

// Draws one banner along the edge of the plot. `direction` is -1 at the top and 1 at the bottom.
function drawScrollHint(hiddenLanes, edgeY, direction) {
  const names = hiddenLanes.map((lane) => lane.name);
  const nameList = names.length > 2 ? `${names[0]} … ${names[names.length - 1]}` : names.join(", ");
  const isAbove = direction < 0;
  const top = isAbove ? edgeY : edgeY - SCROLL_HINT_HEIGHT;
  fillRect(colors.accent, 0, edgeY, canvasWidth, 2);
  fillRect(colors.surface, 0, top + 2, canvasWidth, SCROLL_HINT_HEIGHT - 2);
  const text = `${isAbove ? "▲ above" : "▼ below"}: ${nameList} (click here)`;
  // The banner hides the labels behind it.
  frame.occupied = [];
  drawLabel(text, 4, canvasWidth, top + 1 + SCROLL_HINT_HEIGHT / 2, { isBold: true });
  frame.scrollHints.push({ top, bottom: edgeY + SCROLL_HINT_HEIGHT, direction });
}

// Draws a dashed vertical line at the end of a failed test.
function drawFailureLine() {
  const x = timeToX(testEnd);
  if (!data.failed || x < NAME_COLUMN_WIDTH || x > canvasWidth) return;
  context.strokeStyle = colors.error;
  context.lineWidth = 2;
  context.setLineDash([6, 4]);
  context.beginPath();
  context.moveTo(x, AXIS_HEIGHT);
  context.lineTo(x, plotBottom());
  context.stroke();
  context.setLineDash([]);
}

const MIN_TICK_SPACING = 105;
const FAILED_LABEL_WIDTH = 66;

function drawTimeAxis() {
  fillRect(colors.surface, 0, 0, canvasWidth, AXIS_HEIGHT);
  // The interval between ticks is 1, 2 or 5 times a power of ten.
  const minInterval = (viewDuration() * MIN_TICK_SPACING) / Math.max(plotWidth(), 1);
  const powerOfTen = 10 ** Math.floor(Math.log10(minInterval));
  const interval = powerOfTen * [1, 2, 5, 10].find((factor) => factor * powerOfTen >= minInterval);
  const decimals = Math.max(0, Math.min(6, 6 - Math.floor(Math.log10(interval))));

  const endX = timeToX(testEnd);
  const showsFailure = data.failed && endX >= NAME_COLUMN_WIDTH && endX <= canvasWidth + 1;
  const failedLeft = showsFailure ? Math.min(endX + 4, canvasWidth - FAILED_LABEL_WIDTH) : Infinity;

  setFont();
  const firstTick = Math.max(0, Math.ceil(view.from / interval) * interval);
  for (let time = firstTick; time <= view.to; time += interval) {
    fillRect(colors.muted, timeToX(time), AXIS_HEIGHT - 5, 1, 5);
    const text = `${toSecondsText(time, decimals)} s`;
    const left = timeToX(time) + 3;
    const right = left + textWidth(text);
    const avoidsFailedLabel = right < failedLeft - 4 || left > failedLeft + FAILED_LABEL_WIDTH + 4;
    if (right <= canvasWidth && avoidsFailedLabel) context.fillText(text, left, AXIS_HEIGHT / 2);
  }
  if (showsFailure) {
    context.fillStyle = colors.error;
    setFont(true);
    context.fillText("✗ failed", failedLeft, AXIS_HEIGHT / 2);
  }
  fillRect(colors.surface, 0, 0, NAME_COLUMN_WIDTH - 4, AXIS_HEIGHT);
}

// The overview has the same horizontal scale as the fully zoomed-out timeline.
const timeToOverviewX = (time) =>
  NAME_COLUMN_WIDTH + ((time - fullViewStart()) / fullViewDuration()) * plotWidth();
const overviewXToTime = (x) =>
  fullViewStart() + ((x - NAME_COLUMN_WIDTH) / plotWidth()) * fullViewDuration();

// Draws the leaders and partitions of the whole test in miniature, and frames the visible range.
function drawOverview() {
  const top = plotBottom();
  fillRect(colors.surface, 0, top, canvasWidth, OVERVIEW_HEIGHT);
  frame.occupied = [];
  drawLabel("whole test", 4, NAME_COLUMN_WIDTH, top + OVERVIEW_HEIGHT / 2, { color: colors.muted });

  const fillPeriod = (color, start, end, y, height) => {
    const left = timeToOverviewX(start);
    fillRect(color, left, y, Math.max(timeToOverviewX(end) - left, 1), height);
  };
  for (const item of partitionItems) {
    if (item.letters) fillPeriod(colors.highlight, item.t, item.end, top + OVERVIEW_HEIGHT - 6, 4);
  }
  // Each server has its own row, so that simultaneous leaders are all visible.
  const rowHeight = 15 / serverLanes.length;
  for (const lane of serverLanes) {
    const y = top + 3 + lane.server * rowHeight;
    for (const band of lane.bands) {
      if (band.leads) fillPeriod(termColor(band.term, true), band.t, band.until, y, rowHeight);
    }
  }
  if (failureItem) drawFailureMark(timeToOverviewX(failureItem.t), top + 10);

  const left = Math.max(timeToOverviewX(view.from), NAME_COLUMN_WIDTH);
  const right = Math.min(timeToOverviewX(view.to), canvasWidth - 2);
  strokeRect(colors.accent, 2, left, top + 2, Math.max(right - left, 4), OVERVIEW_HEIGHT - 4);
}
