// Tracks the selected item, moves the view to it, and finds its neighbors for the arrow keys.
"use strict";

// For a pending operation, the view shows only this much of its start, where the hang began.
const PENDING_OPERATION_VIEW_MICROS = 400000;

let selected = null;

// The RPCs of the selected message or operation.
let selectedRpcs = [];

// Selects an item without moving the view. Does nothing if `item` is undefined.
function selectItem(item) {
  if (!item) return;
  selected = item;
  if (item.kind === "message") selectedRpcs = [item.rpc];
  else if (item.kind === "operation") selectedRpcs = item.rpcs.slice(-MAX_TABLE_ROWS);
  else selectedRpcs = [];
  showDetails(item);
  highlightCurrentEvent();
  showLogTable();
  // Make the page's URL a link to this item.
  const fragment = new URLSearchParams({ t: toSecondsText(item.t, 6), in: item.lane.name });
  history.replaceState(history.state, "", `#${fragment}`);
  requestRedraw();
}

function clearSelection() {
  selected = null;
  selectedRpcs = [];
  const hint = "Nothing is selected. Click an item to see its details.";
  byId("details-summary").replaceChildren(createElement("p", hint));
  byId("details-sections").replaceChildren();
  requestRedraw();
}

// Selects an item, and moves the view if the item is not visible. With `zoomIn`, always zooms to
// the item. Does nothing if `item` is undefined.
function revealItem(item, { zoomIn = false } = {}) {
  if (!item) return;
  selectItem(item);
  if (isClusterOpen) seekCluster(clusterTimeFor(item));
  // Scroll to the item's own lane last, so that it wins if the related lane does not fit too.
  if (item.answer !== undefined) scrollToLane(endpointLanes[rpcs.to[item.answer]]);
  if (item.receiverLane) scrollToLane(item.receiverLane);
  scrollToLane(item.lane);
  if (zoomIn || (item.kind === "message" && !areAllArrowsDrawn())) zoomToItem(item);
  else if (!isInView(item)) centerViewOn(item.t);
}

// Reveals the item that the URL's fragment names by its time in seconds (`t`) and, optionally, its
// lane (`in`). Returns false if the fragment has no valid time.
function revealLinkedItem() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const time = Math.round(fragment.get("t") * MICROS_PER_SECOND);
  if (!fragment.has("t") || Number.isNaN(time) || time < 0) return false;
  const lane = laneNamed(fragment.get("in"));
  revealItem(lane ? itemAtTime(lane, time) : nearestItemOnAnyLane(time), { zoomIn: true });
  return true;
}

// Returns the lane's item or message at exactly `time`, or else its nearest item.
function itemAtTime(lane, time) {
  const isAtTime = (item) => item.t === time || (item.kind === "start" && item.end === time);
  return (
    lane.items.find(isAtTime) ||
    messageItem(rpcs.messageAt(lane.endpoint, time)) ||
    nearestItem(lane, time)
  );
}

// Returns the item that starts closest to `time`. In a tie, an item from the event history wins.
function nearestItemOnAnyLane(time) {
  const eventItems = data.story.map((_, index) => itemForEvent(index)).filter(Boolean);
  const candidates = [...eventItems, ...lanes.flatMap((lane) => lane.items)];
  const distance = (item) => Math.abs(item.t - time);
  return candidates.reduce((nearest, item) =>
    distance(item) < distance(nearest) ? item : nearest,
  );
}

// Returns the time that is shown before and after an instant when the view zooms to it.
const marginAroundInstant = () => Math.min(200000, testEnd / 20);

// Returns the time range that the view should show for an item, as [start, end]. For a message,
// this is its whole RPC.
function itemExtent(item) {
  if (item.kind === "message") {
    const { rpc } = item;
    const end = Math.max(
      rpcs.sent[rpc],
      rpcs.arrived[rpc],
      rpcs.answered[rpc],
      rpcs.deliveryTime(replyKey(rpc)),
    );
    return [rpcs.sent[rpc], end];
  }
  if (item.pending) return [item.t, Math.min(testEnd, item.t + PENDING_OPERATION_VIEW_MICROS)];
  if (item.kind === "operation") return [item.t, item.end];
  return [item.t, item.t];
}

// Returns whether an item takes up less than `minFraction` of the view's width. An instant is too
// small if the view is wider than it would be after zooming to it.
function isTooSmallToSee(item, minFraction) {
  const [start, end] = itemExtent(item);
  if (end > start) return end - start < viewDuration() * minFraction;
  return viewDuration() > 2.1 * marginAroundInstant();
}

function zoomToItem(item) {
  const [start, end] = itemExtent(item);
  const margin = end > start ? (end - start) * 0.75 : marginAroundInstant();
  showTimeRange(start - margin, end + margin);
}

// Scrolls vertically until a lane is visible and not covered by a scroll hint.
function scrollToLane(lane) {
  const laneOffset = totalHeight(lanes.slice(0, lanes.indexOf(lane)));
  const top = laneOffset - SCROLL_HINT_HEIGHT;
  const bottom = laneOffset + lane.height + SCROLL_HINT_HEIGHT;
  if (top < view.scrollTop) scrollLanesTo(top);
  if (bottom > view.scrollTop + plotHeight()) scrollLanesTo(bottom - plotHeight());
}

// The moves made with the left and right arrow keys, as { from, direction, to }. The cause of a
// message's effect can be a different message, so the opposite key uses this to retrace a move.
let horizontalMoves = [];

// Returns the item that the left (-1) or right (1) arrow key selects, and records the move.
function stepHorizontally(direction) {
  const lastMove = horizontalMoves[horizontalMoves.length - 1];
  if (lastMove?.to !== selected) {
    horizontalMoves = [];
  } else if (lastMove.direction === -direction) {
    horizontalMoves.pop();
    return lastMove.from;
  }
  const next = horizontalNeighbor(direction);
  if (next && next !== selected) horizontalMoves.push({ from: selected, direction, to: next });
  return next;
}

// Returns the previous or next visible item on the selected item's lane. For a message, returns its
// cause or its effect.
function horizontalNeighbor(direction) {
  if (selected.kind === "message")
    return (direction > 0 ? findEffect(selected) : findCause(selected))?.item;
  const { items } = selected.lane;
  let index = items.indexOf(selected) + direction;
  while (items[index] && !passesLogFilter(items[index])) index += direction;
  return items[index];
}

// Returns the nearest visible item on the closest lane above (-1) or below (1) that has one.
function verticalNeighbor(direction) {
  for (let index = lanes.indexOf(selected.lane) + direction; lanes[index]; index += direction) {
    const item = nearestItem(lanes[index], selected.t, isInView);
    if (item) return item;
  }
  return undefined;
}

const isInView = (item) => overlapsView(item.t, item.until || item.end);

// Returns how far `time` lies outside an item, or 0 if it lies within.
const timeDistance = (item, time) => Math.max(0, item.t - time, time - item.end);

// Returns the lane's item that is closest to `time`, among those that pass the log filter and
// `predicate`. In a tie, the later item wins.
function nearestItem(lane, time, predicate = () => true) {
  let nearest;
  let nearestDistance = Infinity;
  for (const item of lane.items) {
    if (!passesLogFilter(item) || !predicate(item)) continue;
    const distance = timeDistance(item, time);
    if (distance <= nearestDistance) {
      nearest = item;
      nearestDistance = distance;
    }
  }
  return nearest;
}
