// The controls in the timeline: the cursor, a button for each server, and the bar that shows each
// step as a draggable chip.
"use strict";

// The step bar has several rows, so that steps that are close together remain readable.
const STEP_BAR_ROWS = 3;
const STEP_ROW_HEIGHT = 20;

// The height of the button next to a server's name.
const LANE_BUTTON_HEIGHT = 18;

const timeline = byId("timeline");

// The cursor's time while the timeline is open.
let timelineCursor = 0;

// The selected moment that the cursor last moved to. The cursor moves once for each new selection.
let handledSelection = null;

// The chips as { chip, time }, and the buttons by server.
let stepChips = [];
let laneButtons = [];

// Returns the time at which the next step is added.
const cursorTime = () => (cluster.isOpen() ? cluster.time() : timelineCursor);

function moveCursorTo(time) {
  timelineCursor = time;
  handledSelection = report.selectedMoment();
  if (cluster.isOpen()) cluster.moveTo(time);
  else updateControls();
}

function createLaneButton({ name, server }) {
  const button = appendButton(timeline, "…", () => {
    cluster.selectServer(server);
    timeline.dispatchEvent(new CustomEvent("picked", { detail: { server, button } }));
  });
  button.className = "lane-button";
  button.setAttribute("aria-label", `Add a step for ${name}`);
  return button;
}

function createStepChip(step, index) {
  const time = stepTime(step);
  const action = step.slice(step.indexOf(" ") + 1);
  const chip = appendElement(byId("step-bar"), "div", action.replace(MESSAGE_TARGET, ""), "step");
  chip.title = `${step}: click to select its time, or drag it to another time`;
  const removeButton = appendElement(chip, "span", "✕");
  removeButton.title = "Remove this step";

  let dragStartX = null;
  // The browser sends a click at the end of a drag too.
  let wasDragged = false;
  chip.addEventListener("pointerdown", (event) => {
    // A step that names a message belongs to that message's time.
    if (event.target === removeButton || MESSAGE_TARGET.test(step)) return;
    dragStartX = event.clientX;
    chip.setPointerCapture(event.pointerId);
  });
  chip.addEventListener("pointermove", (event) => {
    if (dragStartX !== null) chip.style.transform = `translateX(${event.clientX - dragStartX}px)`;
  });
  chip.addEventListener("pointerup", (event) => {
    const dx = dragStartX === null ? 0 : event.clientX - dragStartX;
    dragStartX = null;
    wasDragged = Math.abs(dx) > 3;
    if (!wasDragged) return;
    const seconds = formatStepTime(report.xToTime(report.timeToX(time) + dx));
    const otherSteps = run.steps.filter((_, other) => other !== index);
    // If the new time is refused, the chip is still there, and goes back.
    changeRun({ steps: [...otherSteps, `${seconds} ${action}`] }).then(() => {
      chip.style.transform = "";
    });
  });
  chip.addEventListener("click", (event) => {
    event.stopPropagation();
    if (event.target === removeButton) removeStep(index);
    else if (!wasDragged) moveCursorTo(time);
  });
  return { chip, time };
}

function fillStepBar() {
  for (const element of [...stepChips.map(({ chip }) => chip), ...laneButtons]) element.remove();
  stepChips = run.steps.map(createStepChip);
  laneButtons = serverLanes().map(createLaneButton);
  handledSelection = report.selectedMoment();
}

// Puts each chip at its time, in the first row that has room. If none has, the chip shrinks to a
// tick below the rows.
function positionStepChips() {
  const rowEnds = new Array(STEP_BAR_ROWS).fill(0);
  for (const { chip, time } of stepChips) {
    const x = report.timeToX(time);
    const freeRow = rowEnds.findIndex((end) => end <= x);
    const hasRoom = freeRow >= 0;
    chip.hidden = x < report.NAME_COLUMN_WIDTH - 1;
    chip.classList.toggle("tick", !hasRoom);
    chip.style.left = `${x}px`;
    chip.style.top = `${2 + STEP_ROW_HEIGHT * (hasRoom ? freeRow : STEP_BAR_ROWS)}px`;
    if (hasRoom && !chip.hidden) rowEnds[freeRow] = x + chip.offsetWidth;
  }
}

// Puts a button next to each server's name, and hides those that would cover something else.
function positionLaneButtons() {
  const { top, bottom } = report.uncoveredRange();
  for (const lane of serverLanes()) {
    const button = laneButtons[lane.server];
    if (!button) continue;
    button.style.top = `${lane.top + 1}px`;
    button.hidden = lane.top < top - 1 || lane.top + LANE_BUTTON_HEIGHT > bottom;
    button.setAttribute("aria-pressed", lane.server === cluster.selectedServer());
  }
}

// Aligns these controls with the timeline and the cursor.
function updateStepBar() {
  const selected = report.selectedItem();
  const moment = report.selectedMoment();
  const isNewSelection = selected && moment !== handledSelection;
  handledSelection = moment;
  if (cluster.isOpen()) {
    timelineCursor = cluster.time();
    report.pinLogTime(timelineCursor);
    return;
  }
  if (isNewSelection) {
    timelineCursor = moment.t ?? selected.t;
    cluster.selectServer(selected.lane.server ?? null);
  }
  report.pinLogTime(timelineCursor);
  positionLaneButtons();
  positionStepChips();
  const x = report.timeToX(timelineCursor);
  byId("time-cursor").style.left = `${x - 1}px`;
  byId("time-cursor").hidden = x < report.NAME_COLUMN_WIDTH;
  byId("step-bar").firstChild.textContent = `▸ ${formatStepTime(timelineCursor)} s`;
}

// Moves the cursor to the clicked time, even if the click also selected an item.
function moveCursorToPointer(event) {
  const bounds = timeline.getBoundingClientRect();
  const x = event.clientX - bounds.left;
  const y = event.clientY - bounds.top;
  if (x < report.NAME_COLUMN_WIDTH) return;
  const lane = serverLanes().find(({ top, height }) => y >= top && y < top + height);
  if (lane) cluster.selectServer(lane.server);
  moveCursorTo(report.xToTime(x));
}

function installStepBar() {
  const canvas = timeline.querySelector("canvas");
  let pressX = null;
  canvas.addEventListener("pointerdown", (event) => {
    pressX = event.clientX;
  });
  canvas.addEventListener("pointerup", (event) => {
    const isClick = Math.abs(event.clientX - pressX) <= 4;
    if (isClick) moveCursorToPointer(event);
  });
  byId("step-bar").addEventListener("click", moveCursorToPointer);
}
