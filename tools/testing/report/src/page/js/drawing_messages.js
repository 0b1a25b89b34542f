// Draws the messages, both as a histogram and as individual arrows.
"use strict";

// With more RPCs than this in view, only the selected ones are drawn as arrows.
const MAX_RPCS_WITH_ARROWS = 600;

// With more RPCs than this in view, the arrows are faded so that the selected ones stand out.
const MAX_UNFADED_RPCS = 100;

// With more RPCs than this in view, only the selected ones are labeled with their method.
const MAX_LABELED_RPCS = 40;

const HISTOGRAM_BAR_WIDTH = 2;

// Draws the "messages" lane: the number of RPCs sent over time, with the failed ones in red.
function drawRpcHistogram(top) {
  const totals = countPerHistogramBar(shownSendTimes);
  const failures = countPerHistogramBar(shownFailedSendTimes);
  const maxTotal = Math.max(1, ...totals);
  const drawBar = (color, index, count) => {
    if (count === 0) return;
    const height = Math.max(
      2,
      Math.floor(Math.sqrt(count / maxTotal) * (layout.histogramHeight - 3)),
    );
    const left = NAME_COLUMN_WIDTH + HISTOGRAM_BAR_WIDTH * index;
    fillRect(color, left, top + layout.histogramHeight - height, HISTOGRAM_BAR_WIDTH, height);
  };
  totals.forEach((total, index) => {
    drawBar(colors.write, index, total);
    drawBar(colors.error, index, failures[index]);
  });
  drawSearchMatchBars(top);
  drawHistogramCaption(top);
}

// Returns how many of the sorted times fall into each bar of the histogram.
function countPerHistogramBar(times) {
  const width = Math.max(1, Math.floor(plotWidth()));
  const countBefore = (offset) => lowerBound(times, xToTime(NAME_COLUMN_WIDTH + offset));
  const counts = [];
  for (let offset = HISTOGRAM_BAR_WIDTH; offset <= width; offset += HISTOGRAM_BAR_WIDTH) {
    counts.push(countBefore(offset) - countBefore(offset - HISTOGRAM_BAR_WIDTH));
  }
  return counts;
}

// Highlights the times of the messages that match the search.
function drawSearchMatchBars(top) {
  let previousX = -1;
  let index = lowerBound(matchingRpcTimes, view.from);
  while (index < matchingRpcTimes.length && matchingRpcTimes[index] <= view.to) {
    const x = Math.floor(timeToX(matchingRpcTimes[index]));
    if (x > previousX)
      fillRect(colors.highlight, x, top, HISTOGRAM_BAR_WIDTH, layout.histogramHeight);
    previousX = x;
    // Skip the other matches that this bar covers.
    index = Math.max(index + 1, lowerBound(matchingRpcTimes, xToTime(x + HISTOGRAM_BAR_WIDTH)));
  }
}

// Explains why there are no arrows, if there are none.
function drawHistogramCaption(top) {
  const left = Math.max(NAME_COLUMN_WIDTH, timeToX(0));
  const count = countRpcsInView();
  if (messageFilter === SHOW_NONE) {
    drawBoxedLabel(["Messages: none"], left, canvasWidth, top + 9);
  } else if (count > MAX_RPCS_WITH_ARROWS) {
    const text = isFilteringByMethod() ? `${count} ${messageFilter}` : pluralize(count, "RPC");
    drawBoxedLabel([`${text}: zoom in to see them as arrows`, text], left, canvasWidth, top + 9);
  }
}

// Returns the y coordinate at which arrows touch a lane. For a server, it is below the band's
// label.
const arrowAnchorY = (lane) =>
  lane.top + (lane.kind === "server" ? 17 : Math.min(lane.height, 20) / 2);

// Returns whether all RPCs that pass the filter are drawn as arrows, not just the selected ones.
const areAllArrowsDrawn = () =>
  messageFilter !== SHOW_NONE && countRpcsInView() <= MAX_RPCS_WITH_ARROWS;

function drawMessageArrows() {
  if (areAllArrowsDrawn()) {
    const count = countRpcsInView();
    const isFaded = count > MAX_UNFADED_RPCS && selectedRpcs.length > 0;
    const style = { isLabeled: count <= MAX_LABELED_RPCS, alpha: isFaded ? 0.25 : 0.75 };
    const firstAfterView = lowerBound(rpcs.sent, view.to);
    for (let rpc = rpcs.firstRpcActiveAt(view.from); rpc < firstAfterView; rpc++) {
      if ((isRpcShown(rpc) || isMatchingRpc[rpc]) && !selectedRpcs.includes(rpc))
        drawRpc(rpc, style);
    }
  }
  for (const rpc of selectedRpcs) drawRpc(rpc, { isLabeled: true, alpha: 1 });
  for (const { arrow, isBold } of frame.arrowsToLabel) drawMethodLabel(arrow, isBold);
}

function rpcColor(rpc) {
  if (selected?.rpc === rpc) return colors.text;
  if (isMatchingRpc[rpc]) return colors.highlight;
  const methodHue = (rpcs.method[rpc] * 97 + 200) % 360;
  return `hsl(${methodHue} 60% ${colors.arrowLightness})`;
}

// Draws an RPC's request, the bar for its handler, and its reply.
function drawRpc(rpc, { isLabeled, alpha }) {
  const hasLanes = endpointLanes[rpcs.from[rpc]] && endpointLanes[rpcs.to[rpc]];
  if (!hasLanes || rpcs.lastEventTime(rpc) < view.from) return;
  if (rpcs.arrived[rpc] !== NEVER) drawHandlerBar(rpc, alpha);

  const arrow = drawArrow(requestKey(rpc), alpha);
  if (arrow && isLabeled) frame.arrowsToLabel.push({ arrow, isBold: selected?.rpc === rpc });

  // A reply is not drawn if the call had already returned by the time the handler did.
  const answered = rpcs.answered[rpc];
  const ended = rpcs.ended[rpc];
  if (answered !== NEVER && (ended === NEVER || answered <= ended)) drawArrow(replyKey(rpc), alpha);
}

// Draws a bar on the receiver's lane that shows how long the handler ran.
function drawHandlerBar(rpc, alpha) {
  let handlerEnd = testEnd;
  if (rpcs.answered[rpc] !== NEVER) handlerEnd = rpcs.answered[rpc];
  else if (rpcs.outcome(rpc).failed && rpcs.ended[rpc] !== NEVER) handlerEnd = rpcs.ended[rpc];
  const left = Math.max(timeToX(rpcs.arrived[rpc]), NAME_COLUMN_WIDTH);
  const width = Math.max(1, timeToX(handlerEnd) - left);
  const y = arrowAnchorY(endpointLanes[rpcs.to[rpc]]);
  context.globalAlpha = Math.min(1, alpha + 0.25);
  fillRect(rpcColor(rpc), left, y - 1, width, selected?.rpc === rpc ? 3 : 2);
  context.globalAlpha = 1;
  frame.handlerBars.push({ key: requestKey(rpc), left, right: left + width, y });
}

// Draws one message, and returns its arrow, or undefined if it is out of view.
//
// A reply is dashed. A lost message stops partway with a red cross. A message that was still in
// flight is a pale line up to the end of the test.
function drawArrow(key, alpha) {
  const rpc = rpcNumber(key);
  const isDelivered = rpcs.deliveryTime(key) !== NEVER;
  const isLost = !isDelivered && (rpcs.outcome(rpc).failed || rpcs.ended[rpc] !== NEVER);

  const fromX = timeToX(rpcs.sendTime(key));
  const fromY = arrowAnchorY(endpointLanes[rpcs.sender(key)]);
  const receiverY = arrowAnchorY(endpointLanes[rpcs.receiver(key)]);
  const toY = isDelivered ? receiverY : fromY + (receiverY - fromY) * 0.6;
  let toX;
  if (isDelivered) toX = timeToX(rpcs.deliveryTime(key));
  else if (isLost) toX = fromX + 14;
  else toX = Math.max(timeToX(testEnd), fromX + 2);
  if (Math.max(fromX, toX) < NAME_COLUMN_WIDTH || Math.min(fromX, toX) > canvasWidth)
    return undefined;

  const isSelected = selected?.key === key;
  const isEmphasized = selected?.rpc === rpc || isMatchingRpc[rpc];
  const color = isLost ? colors.error : rpcColor(rpc);
  context.strokeStyle = color;
  context.fillStyle = color;
  context.globalAlpha = isDelivered || isLost ? alpha : alpha / 2;
  if (isSelected) context.lineWidth = 3;
  else context.lineWidth = isEmphasized ? 2 : 1;
  context.setLineDash(isReply(key) ? [5, 3] : []);
  context.beginPath();
  context.moveTo(fromX, fromY);
  context.lineTo(toX, toY);
  context.stroke();
  context.setLineDash([]);
  if (isDelivered)
    drawArrowhead(toX, toY, Math.atan2(toY - fromY, toX - fromX), isSelected ? 9 : 6);
  else if (isLost) drawCross(toX, toY);
  context.globalAlpha = 1;

  const arrow = { key, fromX, fromY, toX, toY };
  frame.arrows.push(arrow);
  return arrow;
}

function drawArrowhead(x, y, angle, length) {
  context.beginPath();
  context.moveTo(x, y);
  for (const barbAngle of [angle + 2.7, angle - 2.7]) {
    context.lineTo(x + length * Math.cos(barbAngle), y + length * Math.sin(barbAngle));
  }
  context.fill();
}

function drawCross(x, y) {
  frame.occupied.push({ left: x - 5, y, width: 10 });
  context.lineWidth = 2;
  context.beginPath();
  for (const slope of [1, -1]) {
    context.moveTo(x - 4, y - 4 * slope);
    context.lineTo(x + 4, y + 4 * slope);
  }
  context.stroke();
}

// Draws the method's name next to an arrow, at the first position where it covers no other label.
function drawMethodLabel({ key, fromX, fromY, toX, toY }, isBold) {
  const text = withoutServiceName(rpcs.methodName(rpcNumber(key)));
  setFont(isBold);
  const width = textWidth(text) + 8;
  for (const fraction of [0.4, 0.6, 0.25, 0.75]) {
    const left = fromX + (toX - fromX) * fraction + 2;
    const y = fromY + (toY - fromY) * fraction;
    const isInPlot = left >= NAME_COLUMN_WIDTH && left + width <= canvasWidth;
    if (!isInPlot || wouldCoverLabel(left, width, y)) continue;
    // Dim the arrows behind the text.
    context.globalAlpha = 0.8;
    fillRect(colors.background, left + 1, y - FONT_SIZE / 2, width - 4, FONT_SIZE);
    context.globalAlpha = 1;
    drawLabel(text, left, canvasWidth, y, { isBold });
    return;
  }
}
