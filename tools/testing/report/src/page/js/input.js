// Handles the keyboard, the mouse and the toolbar.
"use strict";

// A press counts as a drag, not a click, once the pointer has moved more than this many pixels.
const DRAG_THRESHOLD = 4;

// The keys that move the selection. Each function returns the item to select.
const NAVIGATION_KEYS = {
  ArrowLeft: () => stepHorizontally(-1),
  ArrowRight: () => stepHorizontally(1),
  ArrowUp: () => verticalNeighbor(-1),
  ArrowDown: () => verticalNeighbor(1),
  Home: () => selected.lane.items.find(passesLogFilter),
  End: () => selected.lane.items.filter(passesLogFilter).pop(),
};

const COMMAND_KEYS = {
  "+": () => zoom(0.5),
  "=": () => zoom(0.5),
  "-": () => zoom(2),
  0: showWholeTest,
  f: revealFailure,
  ".": () => revealAdjacentEvent(1),
  ",": () => revealAdjacentEvent(-1),
  n: () => revealAdjacentMatch(1),
  N: () => revealAdjacentMatch(-1),
  Enter: () => revealItem(selected, { zoomIn: true }),
  PageDown: () => scrollLanesTo(view.scrollTop + plotHeight() * 0.8),
  PageUp: () => scrollLanesTo(view.scrollTop - plotHeight() * 0.8),
};

// These keys work anywhere but in a form field. All others need the timeline to have the focus.
const GLOBAL_KEYS = [",", ".", "f"];

// The click handler of each toolbar button, by element ID.
const TOOLBAR_BUTTONS = {
  "go-to-failure": () => {
    timeline.focus({ preventScroll: true });
    revealFailure();
  },
  "previous-event": () => revealAdjacentEvent(-1),
  "next-event": () => revealAdjacentEvent(1),
  "whole-test": showWholeTest,
  "zoom-in": () => zoom(0.5),
  "zoom-out": () => zoom(2),
  "previous-match": () => revealAdjacentMatch(-1),
  "next-match": () => revealAdjacentMatch(1),
};

// Calls `handleKey` for each key press that may be a shortcut. The keys in a field belong to that
// field, and those with a modifier to the browser. Shift may only serve to type a character.
function listenForShortcuts(handleKey) {
  window.addEventListener("keydown", (event) => {
    const isShifted = event.shiftKey && !/^\S$/.test(event.key);
    if (event.ctrlKey || event.metaKey || event.altKey || isShifted) return;
    if (!event.target.matches("input, select, textarea")) handleKey(event);
  });
}

function handleKeyDown(event) {
  if (event.target !== timeline && !GLOBAL_KEYS.includes(event.key)) return;
  const runCommand = COMMAND_KEYS[event.key];
  const findTarget = NAVIGATION_KEYS[event.key];
  if (!runCommand && !findTarget) return;
  event.preventDefault();
  if (runCommand) runCommand();
  else revealItem(selected ? findTarget() : initialNavigationItem());
}

// Returns the item that a navigation key selects if nothing is selected yet.
function initialNavigationItem() {
  return (
    failureItem || nearestItem(lanes.find((lane) => lane.items.length > 0) || lanes[0], view.from)
  );
}

// Returns a mouse event's position relative to the canvas.
function canvasPosition(event) {
  const bounds = canvas.getBoundingClientRect();
  return { x: event.clientX - bounds.left, y: event.clientY - bounds.top };
}

function updateTooltip({ x, y }) {
  const tooltip = byId("tooltip");
  const item = x > NAME_COLUMN_WIDTH ? itemAtPoint(x, y) : undefined;
  tooltip.hidden = !item;
  canvas.style.cursor = item ? "pointer" : "grab";
  if (!item) return;
  tooltip.textContent = `${itemHeading(item)} — ${describeItem(item)[0]}`;
  const opensUpward = y > canvasHeight / 2;
  tooltip.style.left = `${Math.min(x + 14, canvasWidth - 330)}px`;
  tooltip.style.top = opensUpward ? "" : `${y + 16}px`;
  tooltip.style.bottom = opensUpward ? `${canvasHeight - y + 10}px` : "";
}

function hideTooltip() {
  byId("tooltip").hidden = true;
}

// The pointer press that is in progress on the canvas, or null.
let press = null;

function handlePointerDown(event) {
  press = {
    startX: event.clientX,
    startY: event.clientY,
    startView: { ...view },
    isOnOverview: canvasPosition(event).y > plotBottom(),
    isDrag: false,
  };
  canvas.setPointerCapture(event.pointerId);
  hideTooltip();
}

function handlePointerMove(event) {
  if (!press) {
    updateTooltip(canvasPosition(event));
    return;
  }
  const dx = event.clientX - press.startX;
  const dy = event.clientY - press.startY;
  press.isDrag ||= Math.abs(dx) + Math.abs(dy) > DRAG_THRESHOLD;
  if (!press.isDrag) return;
  // In the overview, a drag moves the frame. Elsewhere it moves the content, which is the opposite.
  const { from, to, scrollTop } = press.startView;
  const shift = (press.isOnOverview ? dx * fullViewDuration() : -dx * (to - from)) / plotWidth();
  showTimeRange(from + shift, to + shift);
  if (!press.isOnOverview) scrollLanesTo(scrollTop - dy);
}

function handlePointerUp(event) {
  const finishedPress = press;
  press = null;
  if (!finishedPress || finishedPress.isDrag) return;
  const { x, y } = canvasPosition(event);
  const scrollHint = frame.scrollHints.find(({ top, bottom }) => y >= top && y < bottom);
  if (finishedPress.isOnOverview) centerViewOn(overviewXToTime(x));
  else if (scrollHint) scrollLanesTo(view.scrollTop + scrollHint.direction * plotHeight() * 0.7);
  else selectItem(itemAtPoint(x, y));
}

// The wheel scrolls over the lane names, pans if it is horizontal or Shift is held, and otherwise
// zooms.
function handleWheel(event) {
  event.preventDefault();
  const { x } = canvasPosition(event);
  if (x < NAME_COLUMN_WIDTH) {
    scrollLanesTo(view.scrollTop + event.deltaY);
  } else if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) {
    const shift = ((event.deltaX || event.deltaY) * viewDuration()) / 800;
    showTimeRange(view.from + shift, view.to + shift);
  } else {
    zoom(Math.exp(event.deltaY * 0.002), xToTime(x));
  }
}

function installEventListeners() {
  canvas.addEventListener("pointerdown", handlePointerDown);
  canvas.addEventListener("pointermove", handlePointerMove);
  canvas.addEventListener("pointerup", handlePointerUp);
  canvas.addEventListener("pointerleave", hideTooltip);
  canvas.addEventListener("wheel", handleWheel, { passive: false });
  listenForShortcuts(handleKeyDown);
  window.addEventListener("hashchange", revealLinkedItem);

  for (const [id, handleClick] of Object.entries(TOOLBAR_BUTTONS))
    byId(id).addEventListener("click", handleClick);
  const toggleMessage = () => document.querySelector("header").classList.toggle("expanded");
  for (const id of ["message", "expand-message"]) byId(id).addEventListener("click", toggleMessage);
  byId("search-input").addEventListener("input", (event) => runSearch(event.target.value));
  byId("search-input").addEventListener("keydown", (event) => {
    if (event.key === "Enter") revealAdjacentMatch(event.shiftKey ? -1 : 1);
  });
  byId("message-filter").addEventListener("change", (event) => {
    setMessageFilter(event.target.value);
    runSearch(searchText);
  });
  byId("log-filter").addEventListener("change", (event) => {
    setLogFilter(event.target.value);
    runSearch(searchText);
  });

  new ResizeObserver(resizeCanvas).observe(timeline);
  window.addEventListener("resize", showLogTable);
  byId("logs-scroller").addEventListener("scroll", showLogTable);
  window.addEventListener("resize", () => highlightCurrentEvent());
  window.addEventListener("beforeprint", () => setPrintMode(true));
  window.addEventListener("afterprint", () => setPrintMode(false));
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    loadColors();
    requestRedraw();
  });
}
