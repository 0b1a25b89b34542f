// Shows what the student's service answers to a Get at the cursor. The Gets run in a separate
// replay, which has the same past as the run on the screen, so they do not change that run.
"use strict";

/* global run, report, byId, stepTime, cursorTime, fetchRun, showVerdict, MICROS_PER_SECOND */
/* exported requestAnswers, hasWrongAnswer */

// A replay starts this long after the cursor has moved, so that a series of moves needs only one.
const ANSWER_DELAY_MILLIS = 300;

// The service is also asked this long after the last step, so that the verdict covers the run.
const FINAL_ANSWER_DELAY_MICROS = 1500000;

/** @typedef {{ text: string, isWrong: boolean }} Answers */

// The replays of the run on the screen, by time. `answeredRun` identifies that run and its code.
/** @type {Map<number, Answers>} */
const answersByTime = new Map();
let answeredRun = "";
let isAskingService = false;

const identifyRun = () => JSON.stringify([run.seed, run.steps, run.build]);

// Returns the words of each client operation among these steps, as [time, verb, client, key].
/** @param {string[]} steps */
const operationsIn = (steps) =>
  steps.map((step) => step.split(" ")).filter(([, verb]) => /^(put|append|get)$/.test(verb));

const hasWrongAnswer = () =>
  answeredRun === identifyRun() && [...answersByTime.values()].some(({ isWrong }) => isWrong);

// Replays the steps up to `time`, and then lets a new client read every key that they use.
/** @param {number} time @returns {Promise<Answers>} */
async function askService(time) {
  /** @type {string[]} */
  const steps = run.steps.filter((/** @type {string} */ step) => stepTime(step) <= time);
  const operations = operationsIn(steps);
  const keys = [...new Set(operations.map(([, , , key]) => key))];
  if (keys.length === 0) return { text: "", isWrong: false };
  const client = 1 + Math.max(...operations.map(([, , number]) => Number(number)));
  const seconds = time / MICROS_PER_SECOND;
  const expected = report.cluster.expectedValues(time);
  const gets = keys.map((key) => `${seconds} get ${client} ${key}`);
  const { source } = await fetchRun({ seed: run.seed, steps: [...steps, ...gets] }, time);
  /** @type {{ lanes: any[], findings: { refused: number[] }[] }} */
  const { lanes, findings } = JSON.parse(source.getElementById("data").textContent);
  /** @type {any[]} */
  const items = lanes.find((lane) => lane.name === `client ${client}`)?.items ?? [];
  const returned = items.filter((item) => item.kind === "operation" && !item.pending);
  // An answer can differ from the expected value because of a pending write, so it counts as wrong
  // only if the linearizability checker says so.
  const isRefused = (/** @type {{ id: number }} */ { id }) =>
    findings.some(({ refused }) => refused.includes(id));
  const describeKey = (/** @type {string} */ key) => {
    const get = returned.find(({ words }) => words[1] === key);
    if (!get) return `${key} gets no answer`;
    const answer = `${key}=${get.result.replace("→ ", "")}`;
    if (!isRefused(get)) return answer;
    return `${answer} ✗ ${expected ? `(expected "${expected.get(key) ?? ""}")` : "(wrong)"}`;
  };
  return {
    text: `Your service, asked at ${seconds.toFixed(2)} s: ${keys.map(describeKey).join(", ")}`,
    isWrong: returned.some(isRefused),
  };
}

// Returns the times for which answers are wanted: the cursor's, and one after the last step.
function answerTimes() {
  const finalTime = Math.max(0, ...run.steps.map(stepTime)) + FINAL_ANSWER_DELAY_MICROS;
  return [Math.ceil(cursorTime()), finalTime];
}

// Shows the answers at the cursor, and starts a replay if any are missing.
function requestAnswers() {
  if (answeredRun !== identifyRun()) {
    answeredRun = identifyRun();
    answersByTime.clear();
  }
  const line = byId("answers");
  line.hidden = !run.isExtensible || report.data.failed || operationsIn(run.steps).length === 0;
  if (line.hidden) return;
  const wrong = [...answersByTime.values()].find(({ isWrong }) => isWrong);
  const current = answersByTime.get(answerTimes()[0]);
  const shown = current?.isWrong ? current : (wrong ?? current);
  line.textContent = shown?.text ?? "Your service has not been asked at this moment yet.";
  line.title = line.textContent;
  line.classList.toggle("error", Boolean(wrong));
  const isComplete = answerTimes().every((time) => answersByTime.has(time));
  if (isAskingService || isComplete || report.cluster.isPlaying()) return;
  isAskingService = true;
  setTimeout(fetchMissingAnswers, ANSWER_DELAY_MILLIS);
}

async function fetchMissingAnswers() {
  const askedRun = identifyRun();
  const time = answerTimes().find((wanted) => !answersByTime.has(wanted));
  if (time !== undefined) {
    const unknown = { text: "The values are unknown, because the replay failed.", isWrong: false };
    const answers = await askService(time).catch(() => unknown);
    if (askedRun === answeredRun) answersByTime.set(time, answers);
  }
  isAskingService = false;
  requestAnswers();
  showVerdict();
}
