// Shows the event history (`data.story`), which has the rows of an operation's trace, and then the
// events that led to the failure. Also moves the view to an event, or to the failure itself.
"use strict";

// An event matches a server's start or crash if their times differ by at most this much.
const SAME_EVENT_WINDOW_MICROS = 1000;

// The view of a failure's cause also includes the events within this time of it.
const CAUSE_CONTEXT_MICROS = 60000;

const TRACE_COLUMNS = ["time", "server", "role", "start()", "outcome"];

const eventButtons = () => [...document.querySelectorAll("#event-list button")];

function showEventHistory() {
  const events = data.story;
  byId("event-history").hidden = events.length === 0;
  const omitted = ` (${pluralize(data.storyLeftOut, "event")} left out)`;
  const title = `Event history${data.storyLeftOut > 0 ? omitted : ""}`;
  byId("event-history-title").textContent = data.trace?.heading ?? title;
  eventItemCache.length = 0;
  const parts = [];
  if (data.trace) {
    const notes = data.trace.notes.map((note) => createElement("div", note, "note"));
    parts.push(createTraceTable(), ...notes);
  }
  const rowCount = data.trace?.rows.length ?? 0;
  if (events.length > rowCount) {
    if (data.trace) parts.push(createElement("p", title));
    parts.push(createEventList(rowCount));
  }
  if (data.commands) parts.push(...createCommandTable(data.commands));
  byId("event-list").replaceChildren(...parts);
}

// Returns the commands that the terminal shows, and all of them in a section that can be opened.
function createCommandTable({ heading, main, all }) {
  const createRow = ([{ secs, nanos }, text]) => {
    const micros = secs * MICROS_PER_SECOND + Math.floor(nanos / 1000);
    return createElement("div", `${toSecondsText(micros, 4)}  ${text}`, "note");
  };
  const parts = [createElement("p", heading), ...main.map(createRow)];
  if (JSON.stringify(main) === JSON.stringify(all)) return parts;
  const rest = createElement("details");
  rest.append(createElement("summary", "All commands"));
  for (const row of all) rest.append(createRow(row));
  return [...parts, rest];
}

function createEventList(firstIndex) {
  const list = createElement("ol");
  data.story.forEach((event, index) => {
    if (index < firstIndex) return;
    const button = createElement("button", `${formatEventTime(event.t)} s  ${event.what}`);
    if (index === data.cause) button.className = "error";
    button.addEventListener("click", () => revealEvent(index));
    list.appendChild(createElement("li")).append(button);
  });
  return list;
}

// A click anywhere in a row selects its event. The time is a button, for the keyboard's sake.
function createTraceTable() {
  const table = document.createElement("table");
  const heading = table.createTHead().insertRow();
  heading.append(...TRACE_COLUMNS.map((name) => createElement("th", name)));
  const body = table.createTBody();
  data.trace.rows.forEach((cells, index) => {
    const row = body.insertRow();
    row.insertCell().append(createElement("button", toSecondsText(data.story[index].t, 4)));
    // The last cell also takes the room of the empty ones before it.
    const leading = cells.slice(0, -1).filter(Boolean);
    for (const text of [...leading, cells[cells.length - 1]]) row.insertCell().textContent = text;
    if (index === data.cause) row.className = "error";
    row.addEventListener("click", () => revealEvent(index));
  });
  return table;
}

// Formats a time with four decimals, as the terminal does. Uses six if another event's time would
// otherwise look the same.
function formatEventTime(time) {
  const text = toSecondsText(time, 4);
  const isAmbiguous = data.story.some(
    (event) => event.t !== time && toSecondsText(event.t, 4) === text,
  );
  return isAmbiguous ? toSecondsText(time, 6) : text;
}

const eventItemCache = [];

// Returns the timeline item for the event at this index in the history.
function itemForEvent(index) {
  eventItemCache[index] ||= findEventItem(data.story[index]);
  return eventItemCache[index];
}

// Resolves an event's `place`, which `event_json` in page.rs writes. Depending on its `kind`, `of`
// is an item's ID, a message key or a server. It is undefined for the network.
function findEventItem({ t: time, place }) {
  if (itemsById[place.kind]) return itemsById[place.kind].get(place.of);
  if (place.kind === "rpc") return messageItem(place.of);
  const lane = place.of === undefined ? networkLane : serverLanes[place.of];
  let item;
  if (place.kind === "message") {
    item = messageItem(rpcs.messageAt(lane.endpoint, time));
  } else if (place.kind === "server") {
    // A note about a server usually accompanies its start or its crash.
    const isSimultaneousStartOrCrash = ({ kind, t }) =>
      (kind === "up" || kind === "down") && Math.abs(t - time) <= SAME_EVENT_WINDOW_MICROS;
    item = nearestItem(lane, time, isSimultaneousStartOrCrash);
  } else {
    item = nearestItem(lane, time, ({ kind }) => kind === place.kind);
  }
  return item || nearestItem(lane, time);
}

// Highlights a line, by default that of the selected moment, or else the first line for the
// selected item.
function highlightCurrentEvent(currentIndex = data.story.indexOf(selectedMoment)) {
  if (currentIndex < 0)
    currentIndex = data.story.findIndex((_, index) => selected && itemForEvent(index) === selected);
  eventButtons().forEach((button, index) => {
    button.ariaCurrent = index === currentIndex ? "true" : null;
    if (index === currentIndex) scrollListTo(button);
  });
}

// Scrolls the history until a line is visible. `scrollIntoView` would scroll the page too.
function scrollListTo(button) {
  const list = byId("event-list");
  const listBounds = list.getBoundingClientRect();
  const { top, bottom } = button.closest("li, tr").getBoundingClientRect();
  list.scrollTop += Math.min(0, top - listBounds.top) + Math.max(0, bottom - listBounds.bottom);
}

// Selects an event's item, and zooms to it unless it is already easy to see.
function revealEvent(index) {
  const item = itemForEvent(index);
  if (item) {
    const [start, end] = itemExtent(item);
    const isFullyVisible = start >= view.from && end <= view.to;
    revealItem(item, {
      zoomIn: !isFullyVisible || isFullyZoomedOut() || isTooSmallToSee(item, 1 / 12),
      moment: data.story[index],
    });
  }
  highlightCurrentEvent(index);
}

// Moves to the previous (-1) or next (1) event. If no line is highlighted, starts from the time of
// the selected item.
function revealAdjacentEvent(direction) {
  const currentIndex = eventButtons().findIndex((button) => button.ariaCurrent);
  let index = currentIndex + direction;
  if (currentIndex < 0) {
    let firstLater = data.story.findIndex((event) => !selected || event.t > selected.t);
    if (firstLater < 0) firstLater = data.story.length;
    index = direction > 0 ? firstLater : firstLater - 1;
  }
  if (data.story[index]) revealEvent(index);
}

// Returns the item of the event that the diagnosis points to, or else of a snapshot that was not
// delivered. Returns undefined if there is neither.
function failureCauseItem() {
  const cause = typeof data.cause === "number" ? itemForEvent(data.cause) : undefined;
  if (cause && cause !== failureItem) return cause;
  // A snapshot that was not delivered says more than the entry that was applied after it.
  const rpc = data.undeliveredSnapshot;
  return typeof rpc === "number" ? messageItem(requestKey(rpc)) : cause;
}

// Moves to the cause of the failure or, if that is unknown, to where the test noticed the failure.
function revealFailure() {
  const eventTimes = data.story.map((event) => event.t);
  const cause = failureCauseItem();
  if (cause) {
    revealItem(cause, { zoomIn: true });
    const isClose = (time) => Math.abs(time - cause.t) < CAUSE_CONTEXT_MICROS;
    showWithContext(itemExtent(cause), [failureItem.t, ...eventTimes].filter(isClose));
    return;
  }
  if (!failureItem) return;
  revealItem(failureItem, { zoomIn: true });
  if (failureItem.pending) {
    // The reason for a hang lies at the start of the operation.
    const end = Math.max(
      failureItem.t + PENDING_OPERATION_VIEW_MICROS,
      ...eventTimes.map((time) => time + 100000),
    );
    showTimeRange(failureItem.t - 20000, end);
    return;
  }

  // Include the preceding events, but not so many that the failure itself becomes too small to
  // read. If the failure has no focus, look further back.
  const [start, end] = itemExtent(failureItem);
  const hasNoFocus = failureItem.kind === "failure";
  const maxLookback = hasNoFocus ? 2 * MICROS_PER_SECOND : Math.max(2 * (end - start), 20000);
  const lastLinearized = failureItem.counterexample?.order.slice(-1).flatMap(itemExtent) ?? [];
  const contextTimes = [...eventTimes, ...lastLinearized].filter(
    (time) => time <= end && end - time <= maxLookback,
  );
  if (hasNoFocus && contextTimes.length === 0) contextTimes.push(Math.max(0, end - maxLookback));
  showWithContext([start, end], contextTimes);
}

// Shows a time range with a wide margin, and the `contextTimes` with a narrow one. The margin
// around an instant is at least a few milliseconds.
function showWithContext([start, end], contextTimes) {
  const from = Math.min(start, ...contextTimes);
  const to = Math.max(end, ...contextTimes);
  const narrowMargin = Math.max(0.15 * (to - from), end > start ? 500 : 5000);
  const wideMargin = (end - start) / 2;
  showTimeRange(
    Math.min(start - wideMargin, from - narrowMargin),
    Math.max(end + wideMargin, to + narrowMargin),
  );
}
