// Tracks the selected item, moves the view to it, and finds its neighbors for the arrow keys.
"use strict";

// For a pending operation, the view shows only this much of its start, where the hang began.
const PENDING_OPERATION_VIEW_MICROS = 400000;

let selected = null;

// An item can last a while, so a selection also has a moment. That is an event of the history,
// { t } for another time that the user chose, or {} for the time at which the item is best seen.
let selectedMoment = {};

// The RPCs of the selected message or operation.
let selectedRpcs = [];

// Selects an item without moving the view. Does nothing if `item` is undefined.
function selectItem(item, moment = defaultMoment(item)) {
  if (!item) return;
  selected = item;
  selectedMoment = moment;
  if (item.kind === "message") selectedRpcs = [item.rpc];
  else if (item.kind === "operation") selectedRpcs = item.rpcs.slice(-MAX_TABLE_ROWS);
  else selectedRpcs = [];
  showDetails(item);
  highlightCurrentEvent();
  showLogTable();
  linkToSelection();
  requestRedraw();
}

// Returns the moment of an item that the user selects without choosing one.
function defaultMoment(item) {
  const cause = data.story[data.cause];
  return cause && item === itemForEvent(data.cause) ? cause : {};
}

// With `keepsLink`, the URL goes on naming the item, so that another run can select it again.
function clearSelection({ keepsLink = false } = {}) {
  selected = null;
  selectedMoment = {};
  selectedRpcs = [];
  const hint = "Nothing is selected. Click an item to see its details.";
  byId("details-summary").replaceChildren(createElement("p", hint));
  byId("details-sections").replaceChildren();
  byId("payloads").replaceChildren();
  if (!keepsLink) history.replaceState(history.state, "", location.href.split("#")[0]);
  requestRedraw();
}

// Selects an item, and moves the view if the item is not visible. With `zoomIn`, always zooms to
// the item. Does nothing if `item` is undefined.
function revealItem(item, { zoomIn = false, moment } = {}) {
  if (!item) return;
  selectItem(item, moment);
  if (isClusterOpen) seekCluster(clusterTimeFor(item, selectedMoment));
  // Scroll to the item's own lane last, so that it wins if the related lane does not fit too.
  if (item.answer !== undefined) scrollToLane(endpointLanes[rpcs.to[item.answer]]);
  if (item.receiverLane) scrollToLane(item.receiverLane);
  scrollToLane(item.lane);
  if (zoomIn || (item.kind === "message" && !areAllArrowsDrawn())) zoomToItem(item);
  else if (!isInView(item)) centerViewOn(item.t);
}

// Returns the items and the messages that start on a lane at exactly `time`.
function itemsStartingAt(lane, time) {
  const messages = rpcs.messagesSentBetween(lane.endpoint, time, time).map(messageItem);
  return [...lane.items, ...messages].filter((item) => item?.lane === lane && item.t === time);
}

// Makes the page's URL a link to the selection. Its fragment has the item's time in seconds (`t`),
// its lane (`in`), and its position among the items that share both (`n`). The moment is a line of
// the history (`event`), or a time in microseconds (`at`).
function linkToSelection() {
  const { t, lane } = selected;
  const n = itemsStartingAt(lane, t).indexOf(selected);
  const fragment = new URLSearchParams({ t: toSecondsText(t, 6), in: lane.name, n });
  const event = data.story.indexOf(selectedMoment);
  if (event >= 0) fragment.set("event", event);
  else if (selectedMoment.t !== undefined) fragment.set("at", selectedMoment.t);
  history.replaceState(history.state, "", `#${fragment}`);
}

// Returns the { item, moment } that the URL's fragment names, as far as this run has them. A link
// that has only a time, and perhaps a lane, names the nearest item.
function findLinkedSelection() {
  const link = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  const time = Math.round(link.t * MICROS_PER_SECOND);
  if (!(time >= 0)) return {};
  const lane = laneNamed(link.in);
  if (!link.n) return { item: lane ? itemAtTime(lane, time) : nearestItemOnAnyLane(time) };
  const item = lane && itemsStartingAt(lane, time)[link.n];
  const event = data.story[link.event];
  if (event && itemForEvent(link.event) === item) return { item, moment: event };
  return { item, moment: link.at >= 0 ? { t: Number(link.at) } : undefined };
}

// Reveals the item that the URL names, and returns whether there is one.
function revealLinkedItem() {
  const { item, moment } = findLinkedSelection();
  revealItem(item, { zoomIn: true, moment });
  return Boolean(item);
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
