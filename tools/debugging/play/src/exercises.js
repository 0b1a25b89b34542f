// The menu of exercises, and the guide through the current one. exercises.json defines them.
//
// An exercise is a list of steps and a list of stops. A stop has these fields:
// - `at`: its time in seconds.
// - `text`: the lines of its text.
// - `message`: if present, the stop shows the first such message from that time on. `skip` passes
//   over that many of them.
// - `branch`: if present, these steps replace the exercise's own from the time of the first one on.
// - `shows`: what the text claims about the cluster, which depends on the student's code. It may
//   name the `leader`, the number of `copies` of commands, and whether they are `committed`.
"use strict";

const exercises = JSON.parse(byId("exercises").textContent);

// Returns the current exercise, or undefined if there is none. The URL numbers them from 1.
function currentExercise() {
  const exercise = exercises[run.exercise - 1];
  return exercise?.test === run.test && exercise.stops[run.stop] ? exercise : undefined;
}

function stepsForStop({ steps, stops }, stop) {
  const { branch } = stops[stop];
  if (!branch) return steps;
  return [...steps.filter((step) => stepTime(step) < stepTime(branch[0])), ...branch];
}

const isScriptedRun = (exercise, stop) =>
  run.seed === String(exercise.seed) && run.steps.join() === stepsForStop(exercise, stop).join();

// Returns the first message that matches a stop, or undefined if there is none.
function findMessage({ at, message: { from, to, label = "", isLost = false, skip = 0 } }) {
  const time = at * MICROS_PER_SECOND;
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

// Returns whether the run has what a stop's text says.
function isStopAsDescribed(stop) {
  const time = stop.at * MICROS_PER_SECOND;
  if (time > report.data.end || (stop.message && !findMessage(stop))) return false;
  const { leader, copies = {}, committed = {} } = stop.shows ?? {};
  const logs = cluster.logsAtTime(time);
  const indexIn = (log, command) =>
    1 + log.entries.findIndex((entry) => report.data.entries[entry][1] === command);
  const holders = (command) => logs.filter((log) => indexIn(log, command) > 0);
  const isCommitted = (command) =>
    holders(command).some((log) => indexIn(log, command) <= log.commitIndex);
  return (
    (leader === undefined || cluster.serverState(leader, time).role === "leader") &&
    Object.entries(copies).every(([command, count]) => holders(command).length === count) &&
    Object.entries(committed).every(([command, value]) => isCommitted(command) === value)
  );
}

// Returns what it takes to come back to the run on the screen.
function describeRun() {
  const { seed, steps, savedSteps } = run;
  return { target: { seed, steps, savedSteps }, time: cursorTime() };
}

// Returns to the run from before the exercise. There is none if a link led to the exercise.
function leaveExercise() {
  const { target, time } = run.runBefore ?? { target: { seed: run.seed, steps: [] }, time: 0 };
  showRun({ ...target, exercise: 0, stop: 0 }, { time, isNewEntry: true });
}

// Shows a stop of the exercise with this number, in the run that the exercise prescribes.
async function goToStop(number, position) {
  const exercise = exercises[number - 1];
  const stop = exercise.stops[position];
  const time = stop.at * MICROS_PER_SECOND;
  if (run.exercise === number && isScriptedRun(exercise, position) && time <= report.data.end) {
    setStop(position);
    showGuide();
  } else {
    const steps = stepsForStop(exercise, position);
    const target = { seed: String(exercise.seed), steps, exercise: number, stop: position };
    const runBefore = currentExercise() ? run.runBefore : describeRun();
    if (!(await changeRun({ ...target, runBefore }, time))) return;
  }
  if (!cluster.isOpen()) cluster.open();
  cluster.selectServer(null);
  const message = stop.message && findMessage(stop);
  if (message) {
    report.revealItem(message);
  } else {
    report.clearSelection();
    cluster.seek(time);
  }
}

function showGuide() {
  const exercise = currentExercise();
  const hasMenu = !report.data.failed && exercises.some(({ test }) => test === run.test);
  byId("exercise").hidden = !exercise && !hasMenu;
  const menu = byId("exercise").querySelector("select");
  menu.value = exercise ? run.exercise : 0;
  menu.options[0].text = exercise ? "Leave the exercise" : "Choose an exercise…";
  byId("guide").hidden = !exercise;
  if (!exercise) return;
  const stop = exercise.stops[run.stop];
  const isOnScript = isScriptedRun(exercise, run.stop);
  let warning = "";
  if (!isOnScript) warning = "You have changed the run, so the exercise no longer describes it.";
  else if (!isStopAsDescribed(stop))
    warning = "With your code, the page shows something else here.";
  byId("question").textContent = exercise.question;
  byId("stop-text").textContent = isOnScript ? stop.text.join(" ") : "";
  byId("guide-warning").textContent = warning;
  byId("stop-number").textContent = `${run.stop + 1} of ${exercise.stops.length}`;
  byId("return-to-exercise").hidden = isOnScript;
  byId("previous-stop").hidden = !isOnScript;
  byId("next-stop").hidden = !isOnScript;
  byId("previous-stop").disabled = run.stop === 0;
  byId("next-stop").disabled = run.stop === exercise.stops.length - 1;
}

function installExercises() {
  const menu = byId("exercise").querySelector("select");
  menu.append(new Option("", 0));
  exercises.forEach((exercise, index) => {
    const isAvailable = exercise.test === run.test;
    const hint = isAvailable ? "" : ` (make play LAB=${exercise.lab})`;
    const option = new Option(`${index + 1}. ${exercise.title}${hint}`, index + 1);
    option.disabled = !isAvailable;
    menu.append(option);
  });
  menu.addEventListener("change", () => {
    if (menu.value === "0") leaveExercise();
    else goToStop(Number(menu.value), 0);
  });
  const moves = { "previous-stop": -1, "next-stop": 1, "return-to-exercise": 0 };
  for (const [id, move] of Object.entries(moves))
    byId(id).addEventListener("click", () => goToStop(run.exercise, run.stop + move));
}
