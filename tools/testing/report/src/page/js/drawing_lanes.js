// Draws the items on the lanes of the network, the servers and the clients, and the line that
// connects the operations in their linearization order.
"use strict";

// With more operations than this in view, the connecting line is omitted, as it would hide them.
const MAX_CONNECTED_OPERATIONS = 40;

// A marker gets a label only if the next marker is more than this many pixels away.
const MIN_MARKER_LABEL_WIDTH = 44;

// A log line on a server's lane does not need to repeat the server's name.
const SERVER_NAME_PREFIX = /^server \d+[:,] */;

function drawLane(lane) {
  fillRect(colors.border, NAME_COLUMN_WIDTH, lane.top + lane.height + 1, plotWidth(), 0.5);
  context.save();
  clipToRect(NAME_COLUMN_WIDTH, lane.top, plotWidth(), lane.height + layout.laneGap);
  if (lane.kind === "network") drawNetworkLane(lane);
  if (lane.kind === "messages") drawRpcHistogram(lane.top);
  if (lane.kind === "server") drawServerLane(lane);
  if (lane.kind === "client") drawClientLane(lane);
  context.restore();
}

// Returns the x coordinates of a period, clipped to the plot.
function visibleSpan(start, end) {
  return {
    left: Math.max(timeToX(start), NAME_COLUMN_WIDTH),
    right: Math.min(timeToX(end), canvasWidth),
  };
}

// Draws the network's fault settings in the top row, and its partitions in the bottom row.
function drawNetworkLane(lane) {
  for (const item of lane.items) {
    if (!overlapsView(item.t, item.end)) continue;
    const { left, right } = visibleSpan(item.t, item.end);
    const top = lane.top + (item.kind === "mode" ? 0 : TOP_ROW_HEIGHT);
    const isFaulty = item.kind === "mode" ? item.bad : item.letters || item.blocked?.length;
    fillRect(
      isFaulty ? colors.inactive : colors.surface,
      left,
      top,
      Math.max(right - left - 1, 1),
      18,
    );
    drawLabel(item.what, left, right, top + 9);
    drawItemOutlines(item, left, top, right - left - 1, 18);
  }
}

// A server's lane has three rows: its bands and pauses, its partition, and its markers.
function drawServerLane(lane) {
  for (const band of lane.bands) {
    if (overlapsView(band.t, band.until)) drawBand(band);
  }
  for (const item of lane.items) {
    if (item.kind === "pause" && overlapsView(item.t, item.end)) drawPause(item);
  }
  for (const item of partitionItems) {
    if (overlapsView(item.t, item.end)) drawPartitionStrip(lane, item);
  }
  drawMarkers(lane, lane.top + layout.markerRowTop, layout.serverHeight - layout.markerRowTop);
}

function drawBand(band) {
  const { top } = band.lane;
  const { left, right } = visibleSpan(band.t, band.until);
  const width = Math.max(right - left - 0.5, 1);
  if (band.kind === "down") {
    fillRect(colors.inactive, left, top + 1, width, 17);
    fillRect(colors.hatch, left, top + 1, width, 17);
    drawLabel("down", left, right, top + 10, { isBold: true });
  } else if (band.kind === "silent") {
    context.globalAlpha = 0.5;
    fillRect(colors.hatch, left, top + 3, width, 13);
    context.globalAlpha = 1;
    drawBoxedLabel([band.unknown, "unknown", "?"], left, right, top + 10);
  } else if (band.kind === "state") {
    const color = termColor(band.term, band.leads);
    if (band.leads) fillRect(color, left, top + 1, width, 17);
    else fillRect(color, left, top + 3, width, 13);
    const span = widestUnpausedSpan(band, left, right);
    drawLabel(roleLabels(band), span.left, span.right, top + 10, {
      color: band.leads ? "#fff" : colors.text,
      isBold: band.leads,
      haloColor: color,
    });
  }
  if (band === selected) drawItemOutlines(band, left + 1, top + 2, width - 2, 15);
}

// Returns the alternative labels for a term and role, from longest to shortest.
function roleLabels(band) {
  const term = band.hearsay ? `${band.term}?` : `${band.term}`;
  const hasNotableRole = band.leads || band.role === "candidate";
  const roleLabel = `${band.leads ? "leader" : "candidate"}, term ${term}`;
  return [...(hasNotableRole ? [roleLabel] : []), `term ${term}`, term];
}

// Returns the widest part of a band, between `left` and `right`, that no pause covers.
function widestUnpausedSpan(band, left, right) {
  const spans = [];
  let spanLeft = left;
  for (const item of band.lane.items) {
    if (item.kind !== "pause" || item.end <= band.t || item.t >= band.until) continue;
    spans.push({ left: spanLeft, right: timeToX(item.t) });
    spanLeft = Math.max(left, timeToX(item.end));
  }
  spans.push({ left: spanLeft, right });
  const width = (span) => span.right - span.left;
  return spans.reduce((widest, span) => (width(span) > width(widest) ? span : widest));
}

function drawPause(item) {
  const { top } = item.lane;
  const { left, right } = visibleSpan(item.t, item.end);
  fillRect(colors.background, left, top + 1, right - left, 17);
  fillRect(colors.hatch, left, top + 1, right - left, 17);
  strokeRect(colors.muted, 1, left + 0.5, top + 1.5, right - left - 1, 16);
  drawBoxedLabel(["‖ paused", "‖"], left, right, top + 10);
  drawItemOutlines(item, left, top + 1, right - left, 17);
}

// Draws the strip that shows which group a server is in while the network is partitioned.
function drawPartitionStrip(lane, partition) {
  const group = partition.letters?.[lane.server];
  if (!group) return;
  const { left, right } = visibleSpan(partition.t, partition.end);
  const fill =
    { A: colors.accent, B: colors.highlight, alone: colors.hatch }[group] ?? colors.applied;
  context.globalAlpha = 0.35;
  fillRect(
    fill,
    left,
    lane.top + TOP_ROW_HEIGHT,
    Math.max(right - left - 1, 1),
    layout.partitionStripHeight,
  );
  context.globalAlpha = 1;
  if (layout.labelsPartitions) {
    drawBoxedLabel(
      [group === "alone" ? group : `group ${group}`, group],
      left,
      right,
      lane.top + TOP_ROW_HEIGHT + layout.partitionStripHeight / 2,
    );
  }
}

// Draws a marker for each command event, status change and log line, with a label if there is room.
function drawMarkers(lane, top, height) {
  const { items } = lane;
  let previousX = -1;
  for (
    let i = firstStartingFrom(items, view.from);
    i < items.length && items[i].t <= view.to;
    i++
  ) {
    const item = items[i];
    if (item.kind === "operation" || item.kind === "pause" || !passesLogFilter(item)) continue;
    const x = timeToX(item.t);
    // Skip a marker that would overlap the previous one, unless it is highlighted.
    const isHighlighted = item === selected || item.verdict || matchesSearch(item);
    if (x - previousX < 1.5 && !isHighlighted) continue;
    previousX = x;
    drawMarker(item, x, top, height);
    if (lane.kind === "server" && isLabeledMarker(item)) {
      const right = nextVisibleItemX(items, i);
      if (right - x > MIN_MARKER_LABEL_WIDTH) {
        drawLabel(item.what.replace(SERVER_NAME_PREFIX, ""), x + 3, right - 4, top + height / 2);
      }
    }
    drawItemOutlines(item, x - 4, top, 8, height - 1);
  }
}

// Returns the x coordinate of the next visible item after `items[index]`, or the canvas's width.
function nextVisibleItemX(items, index) {
  for (let i = index + 1; i < items.length; i++) {
    if (passesLogFilter(items[i])) return Math.min(timeToX(items[i].t), canvasWidth);
  }
  return canvasWidth;
}

function drawMarker(item, x, top, height) {
  const middle = top + height / 2;
  if (item.kind === "failure") {
    drawFailureMark(x, middle);
    return;
  }
  context.beginPath();
  if (item.kind === "start") {
    context.fillStyle = colors.accent;
    // The bar under the triangle shows how long the call took. It may have waited for a lock.
    context.rect(x, top + height - 2, timeToX(item.end) - x, 2);
    context.moveTo(x - 4, middle + 5);
    context.lineTo(x + 4, middle + 5);
    context.lineTo(x, middle - 5);
  } else if (item.kind === "apply") {
    context.fillStyle = colors.applied;
    context.arc(x, middle, 3.2, 0, 2 * Math.PI);
  } else if (item.kind === "line") {
    context.fillStyle = item.level ? colors.error : colors.muted;
    context.rect(x - 0.5, middle - 4, 1.2, 8);
  } else {
    context.fillStyle = colors.text;
    context.rect(x - 0.5, top, 1.2, 4);
  }
  context.fill();
}

function drawClientLane(lane) {
  lane.rows.forEach((row, index) =>
    drawOperationRow(row, lane.top + index * layout.operationHeight),
  );
  drawMarkers(lane, lane.top, layout.operationHeight);
}

function drawOperationRow(row, top) {
  let previousRight = -1;
  const firstVisible = lowerBound(row, view.from, (item) => item.end);
  for (let i = firstVisible; i < row.length && row[i].t <= view.to; i++) {
    const item = row[i];
    const left = timeToX(item.t);
    const right = Math.max(timeToX(item.end), left + 1.5);
    // Skip an operation that would add less than a pixel, unless it is highlighted.
    const isHighlighted = item === selected || item.verdict === "blamed" || matchesSearch(item);
    if (right - previousRight < 1 && !isHighlighted) continue;
    previousRight = right;
    drawOperation(
      item,
      Math.max(left, NAME_COLUMN_WIDTH - 4),
      Math.min(right, canvasWidth + 4),
      top,
    );
  }
}

function drawOperation(item, left, right, top) {
  const width = Math.max(right - left - 0.7, 1);
  const height = layout.operationHeight - layout.laneGap;
  // If there is a counterexample, the operations that are not part of it are faded.
  const counterexample = activeCounterexample();
  const isInCounterexample = item.counterexample === counterexample;
  const alpha = counterexample && !isInCounterexample && item !== selected ? 0.3 : 1;

  context.globalAlpha = alpha;
  const isRead = /^(get|read)/.test(item.what);
  fillRect(isRead ? colors.read : colors.write, left, top + 1, width, height);
  const isOutsideOrder = isInCounterexample && item.verdict === "unreached";
  if (width > 2 && (isOutsideOrder || item.pending)) {
    context.globalAlpha = 0.4 * alpha;
    fillRect(item.pending ? colors.hatch : colors.errorHatch, left, top + 1, width, height);
    context.globalAlpha = alpha;
  }
  if (width > 3)
    strokeRect(colors.operationBorder, 1, left + 0.5, top + 1.5, width - 1, height - 1);
  if (layout.labelsOperations) {
    const isBlamed = item.verdict === "blamed";
    let prefix = "";
    if (isBlamed) prefix = "✗ ";
    else if (isInCounterexample && item.orderPosition) prefix = `${item.orderPosition}. `;
    const text = `${prefix}${item.what} ${item.result}${item.pending ? " (pending)" : ""}`;
    drawLabel(text, Math.max(left, NAME_COLUMN_WIDTH), right, top + 10, { isBold: isBlamed });
  }
  context.globalAlpha = 1;
  drawItemOutlines(item, left, top + 1, width, height);
}

// Connects the linearization points of the operations in the valid order.
function drawLinearizationOrder() {
  const order = activeCounterexample()?.order ?? [];
  const visible = order.filter((item) => overlapsView(item.linearizationPoint, item.end));
  if (visible.length > MAX_CONNECTED_OPERATIONS) return;
  context.strokeStyle = colors.text;
  context.lineWidth = 1;
  context.globalAlpha = 0.5;
  context.beginPath();
  for (const item of visible) {
    const y = item.lane.top + (item.row + 0.5) * layout.operationHeight;
    context.lineTo(timeToX(item.linearizationPoint), y);
  }
  context.stroke();
  context.globalAlpha = 1;
}
