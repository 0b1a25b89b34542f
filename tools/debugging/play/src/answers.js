// Shows what the student's service answers to a Get at the cursor. The Gets run in a separate
// replay, which has the same past as the run on the screen, so they do not change that run.
"use strict";

/* global run, report, byId, stepTime, cursorTime, fetchRun, showVerdict, MICROS_PER_SECOND */
/* exported requestAnswers, failedAnswers, hasUnknownAnswers */

// A replay starts this long after the cursor has moved, so that a series of moves needs only one.
const ANSWER_DELAY_MILLIS = 300;

// The service is also asked this long after the last step, so that the verdict covers the run.
const FINAL_ANSWER_DELAY_MICROS = 1500000;

/**
 * @typedef {object} Answers
 * @property {string} text
 * @property {boolean} [isUnknown] Whether the replay could not run.
 * @property {string} [verdict] What went wrong in the replay, if anything did.
 * @property {string[]} [remarks] The remarks of a replay that went wrong, with its commands.
 */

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

const currentAnswers = () => (answeredRun === identifyRun() ? [...answersByTime.values()] : []);

// Returns the answers of the first replay that failed, or undefined if none did.
const failedAnswers = () => currentAnswers().find(({ verdict }) => verdict);

const hasUnknownAnswers = () => currentAnswers().some(({ isUnknown }) => isUnknown);

// Returns the lowest number of a client that no step uses, and so none has disconnected.
/** @param {string[]} steps */
function unusedClient(steps) {
  const clientIn = (/** @type {string} */ step) =>
    Number(step.match(/^\S+ (?:put|append|get|\w+ client) (\d+)/)?.[1] ?? -1);
  const used = new Set(steps.map(clientIn));
  let client = 0;
  while (used.has(client)) client++;
  return client;
}

// Replays the steps up to `time`, and then lets a new client read every key that they use.
/** @param {number} time @returns {Promise<Answers>} */
async function askService(time) {
  /** @type {string[]} */
  const steps = run.steps.filter((/** @type {string} */ step) => stepTime(step) <= time);
  const keys = [...new Set(operationsIn(steps).map(([, , , key]) => key))];
  if (keys.length === 0) return { text: "" };
  const client = unusedClient(steps);
  const seconds = Math.min(time / MICROS_PER_SECOND, run.maxStepSeconds);
  const expected = report.cluster.expectedValues(time);
  const gets = keys.map((key) => `${seconds} get ${client} ${key}`);
  const { source } = await fetchRun({ seed: run.seed, steps }, time, gets);
  const data = /** @type {HTMLElement} */ (source.getElementById("data"));
  /**
   * @type {{ lanes: any[], findings: { refused: number[] }[], failed: boolean, remarks: string[] }}
   */
  const { lanes, findings, failed, remarks } = JSON.parse(data.textContent ?? "");
  /** @type {any[]} */
  const items = lanes.find((lane) => lane.name === `client ${client}`)?.items ?? [];
  const returned = items.filter((item) => item.kind === "operation" && !item.pending);
  // An answer can differ from the expected value because of a pending write, so it counts as wrong
  // only if the linearizability checker says so.
  const isRefused = (/** @type {{ id: number }} */ { id }) =>
    findings.some(({ refused }) => refused.includes(id));
  const describeKey = (/** @type {string} */ key) => {
    const get = returned.find(({ words }) => words[1] === key);
    if (!get) return failed ? `${key} is unknown` : `${key} gets no answer`;
    const answer = `${key}=${get.result.replace("→ ", "")}`;
    if (!isRefused(get)) return answer;
    return `${answer} ✗ ${expected ? `(expected "${expected.get(key) ?? ""}")` : "(wrong)"}`;
  };
  const values = keys.map(describeKey).join(", ");
  const text = `Your service, asked at ${seconds.toFixed(2)} s: ${values}`;
  if (returned.some(isRefused))
    return { text, remarks, verdict: "✗ a Get would return a wrong value" };
  if (!failed) return { text };
  return {
    text: `${text}. That replay failed. Add a get to see why.`,
    remarks,
    verdict: "✗ a replay with a Get failed",
  };
}

// Returns a time at which the service has yet to be asked: the cursor's, unless it is moving, or
// the one after the last step.
function nextAnswerTime() {
  const times = report.cluster.isPlaying() ? [] : [Math.ceil(cursorTime())];
  times.push(Math.max(0, ...run.steps.map(stepTime)) + FINAL_ANSWER_DELAY_MICROS);
  return times.find((time) => !answersByTime.has(time));
}

// Shows the answers at the cursor, and starts a replay if any are missing.
function requestAnswers() {
  if (answeredRun !== identifyRun()) {
    answeredRun = identifyRun();
    answersByTime.clear();
  }
  const line = /** @type {HTMLElement} */ (byId("answers"));
  line.hidden = !run.isExtensible || report.data.failed || operationsIn(run.steps).length === 0;
  if (line.hidden) return;
  const current = answersByTime.get(Math.ceil(cursorTime()));
  const shown = current?.verdict ? current : (failedAnswers() ?? current);
  line.textContent = shown?.text ?? "Your service has not been asked at this moment yet.";
  line.classList.toggle("error", Boolean(shown?.verdict));
  if (isAskingService || nextAnswerTime() === undefined) return;
  isAskingService = true;
  setTimeout(fetchMissingAnswers, ANSWER_DELAY_MILLIS);
}

async function fetchMissingAnswers() {
  const askedRun = identifyRun();
  const time = nextAnswerTime();
  if (time !== undefined) {
    const answers = await askService(time).catch((error) => ({
      text: `The values are unknown, because the replay could not run: ${error.message}`,
      isUnknown: true,
    }));
    if (askedRun === answeredRun) answersByTime.set(time, answers);
  }
  isAskingService = false;
  requestAnswers();
  showVerdict();
}
