// Functions that read and operate the cluster view. browser.rs adds this file to every test script.

const { cluster } = report;
const cards = () => selectAll(".server-card");
const roles = () => cards().map((card) => card.dataset.role);

// Returns the number of log entries on the screen that hold this command.
const countReplicas = (command, selector = "") =>
  selectAll(`#cluster-logs .entry${selector} b`).filter((b) => b.textContent === command).length;

function chooseExercise(number) {
  const menu = document.querySelector("#exercise select");
  menu.value = number - 1;
  menu.dispatchEvent(new Event("change"));
}

function hasOverlappingLabels() {
  const boxes = selectAll(".server-card, .message:not(.dot)").map((element) =>
    element.getBoundingClientRect(),
  );
  const overlaps = (a, b) =>
    Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top) > 1;
  return boxes.some((box, index) => boxes.slice(0, index).some((other) => overlaps(box, other)));
}

// Returns an interaction that opens an exercise and steps through it. Each of `stops` returns
// whether the cluster view shows what that stop's text says.
function exerciseInteraction(number, stops) {
  const verifyStop = (isShown, index) => {
    if (index > 0) clickLabeled("#exercise button", "Next step");
    const isComplete =
      !textOf("#cluster-logs").includes("unknown") &&
      !textOf("#cluster-stage").includes("vote unknown") &&
      !textOf("#exercise").includes("No such message");
    if (!isShown() || !isComplete || hasOverlappingLabels()) throw new Error(`stop ${index + 1}`);
  };
  return {
    name: `step through exercise ${number}`,
    perform: () => chooseExercise(number),
    verify() {
      stops.forEach(verifyStop);
      return textOf("#exercise").includes(`${stops.length} of ${stops.length}:`);
    },
  };
}

const isMessageSelected = (title) =>
  document.querySelector(".message.selected:not(.dot)").title.startsWith(title);
