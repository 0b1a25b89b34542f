// The menu of exercises, and the guide through the current one. exercises.json defines them.
//
// An exercise is a list of steps and a list of stops. A stop shows the cluster `at` a time in
// seconds or, if it has a `message`, during the first such message from that time on. `skip`
// passes over that many of them.
"use strict";
(() => {
  const { appendElement, appendButton, run, openRun } = window.play;
  const { cluster } = report;
  const exercises = JSON.parse(document.getElementById("exercises").textContent);
  if (!exercises.some((exercise) => exercise.test === run.test)) return;

  // The user may add steps to an exercise without leaving it.
  const current = exercises.find(
    ({ test, steps }) => test === run.test && steps.every((step) => run.steps.includes(step)),
  );

  const panel = document.createElement("div");
  panel.id = "exercise";
  document.getElementById("details").prepend(panel);

  function appendMenu() {
    const menu = appendElement(panel, "select");
    menu.setAttribute("aria-label", "Exercise");
    menu.append(new Option(current ? "No exercise" : "Choose an exercise…", ""));
    exercises.forEach((exercise, index) => {
      const isAvailable = exercise.test === run.test;
      const hint = isAvailable ? "" : ` (make play LAB=${exercise.lab})`;
      const option = new Option(`${index + 1}. ${exercise.title}${hint}`, index);
      option.disabled = !isAvailable;
      option.selected = exercise === current;
      menu.append(option);
    });
    menu.addEventListener("change", () => {
      const { steps = [], seed = run.seed } = exercises[menu.value] ?? {};
      openRun(steps, { seed, nextCursorTime: null });
    });
  }

  // Returns the first message that matches a stop, or undefined if there is none.
  function findMessage(time, { from, to, label = "", isLost = false, skip = 0 }) {
    const isMatch = (flight) => {
      const { lane, receiverLane } = report.messageItem(flight.key);
      return (
        flight.start >= time &&
        flight.isLost === isLost &&
        (from ?? lane.server) === lane.server &&
        (to ?? receiverLane.server) === receiverLane.server &&
        cluster.messageLabel(flight.key).startsWith(label)
      );
    };
    const flight = cluster.flightsBetween(time, report.data.end).filter(isMatch)[skip];
    return report.messageItem(flight?.key);
  }

  // Moves to a stop. Returns false if the message that it describes was not found.
  function seekStop(stop) {
    const time = stop.at * 1e6;
    const message = stop.message && findMessage(time, stop.message);
    if (!cluster.isOpen()) cluster.open();
    if (message) {
      report.revealItem(message);
    } else {
      report.clearSelection();
      cluster.seek(time);
    }
    return Boolean(message) || !stop.message;
  }

  function appendGuide({ question, stops }) {
    appendElement(panel, "p", question, "question");
    const controls = appendElement(panel, "p");
    const text = appendElement(panel, "p");
    text.setAttribute("role", "status");
    let position = 0;

    const showStop = (newPosition, { shouldSeek = true } = {}) => {
      position = newPosition;
      const stop = stops[position];
      const isMissing = shouldSeek && !seekStop(stop);
      const note = isMissing ? " (No such message was recognized. Use the event buttons.)" : "";
      text.textContent = `${position + 1} of ${stops.length}: ${stop.text}${note}`;
      backButton.disabled = position === 0;
      nextButton.disabled = position === stops.length - 1;
    };
    const backButton = appendButton(controls, "‹ Back", () => showStop(position - 1));
    controls.append(" ");
    const nextButton = appendButton(controls, "Next step ›", () => showStop(position + 1));

    // Stay at a failure, or at the effect of a step that the user has added.
    showStop(0, { shouldSeek: !report.data.failed && run.steps.length === current.steps.length });
  }

  appendMenu();
  if (current) appendGuide(current);
})();
