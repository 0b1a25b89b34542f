// Finds the item at a point on the canvas, for clicks and tooltips.
"use strict";

// With this many arrows or more, the items on a lane take precedence over the arrows that cross it.
const CROWDED_ARROW_COUNT = 150;

// Returns the item at a point, or undefined if there is none.
function itemAtPoint(x, y) {
  if (y < AXIS_HEIGHT || y > plotBottom()) return undefined;
  const exactArrow = arrowNear(x, y, 3.5);
  if (frame.arrows.length < CROWDED_ARROW_COUNT) {
    const message = exactArrow || handlerBarAt(x, y);
    if (message) return message;
  }
  // On an empty spot, a click that narrowly misses an arrow still counts.
  return laneItemAt(x, y) || exactArrow || arrowNear(x, y, 10);
}

// Returns the message whose arrow is closest to a point, if it is within `maxDistance` pixels.
function arrowNear(x, y, maxDistance) {
  let closestKey;
  let closestDistance = maxDistance;
  for (const arrow of frame.arrows) {
    const distance = distanceToArrow(x, y, arrow);
    if (distance < closestDistance) {
      closestKey = arrow.key;
      closestDistance = distance;
    }
  }
  return messageItem(closestKey);
}

function distanceToArrow(x, y, { fromX, fromY, toX, toY }) {
  const dx = toX - fromX;
  const dy = toY - fromY;
  const squaredLength = dx ** 2 + dy ** 2;
  // Project the point onto the arrow, as a fraction of its length.
  const projection =
    squaredLength === 0 ? 0 : ((x - fromX) * dx + (y - fromY) * dy) / squaredLength;
  const fraction = Math.max(0, Math.min(1, projection));
  return Math.hypot(x - fromX - fraction * dx, y - fromY - fraction * dy);
}

// Returns the request whose handler's bar is at a point.
function handlerBarAt(x, y) {
  const isHit = (bar) => x >= bar.left - 1 && x <= bar.right + 1 && Math.abs(y - bar.y) <= 3;
  return messageItem(frame.handlerBars.find(isHit)?.key);
}

// Returns the item at a point, ignoring messages.
function laneItemAt(x, y) {
  const lane = lanes.find(({ top, height }) => y >= top && y < top + height + layout.laneGap);
  if (!lane) return undefined;
  const time = xToTime(x);
  const offsetY = y - lane.top;
  const isInTopRow = offsetY < TOP_ROW_HEIGHT;

  if (lane.kind === "server") {
    const containsTime = (item) => time >= item.t && time <= item.end;
    if (isInTopRow) {
      const pause = lane.items.find((item) => item.kind === "pause" && containsTime(item));
      return pause || lane.bands.find((band) => time >= band.t && time <= band.until);
    }
    if (offsetY < Math.min(TOP_ROW_HEIGHT + layout.partitionStripHeight, layout.markerRowTop)) {
      const partition = partitionItems.find(
        (item) => item.letters?.[lane.server] && containsTime(item),
      );
      if (partition) return partition;
    }
  }

  const isInSameRow = (item) => {
    if (item.kind === "operation") return item.row === Math.floor(offsetY / layout.operationHeight);
    if (lane.kind === "network") return (item.kind === "mode") === isInTopRow;
    return true;
  };
  const item = nearestItem(lane, time, isInSameRow);
  const fivePixelsInMicros = (5 * viewDuration()) / Math.max(plotWidth(), 1);
  return item && timeDistance(item, time) <= fivePixelsInMicros ? item : undefined;
}
