// Functions that read and operate the page. script.rs puts this file before each test script,
// and defines ROUNDS.

const { cluster } = report;
const selectAll = (selector) => [...document.querySelectorAll(selector)];
const textOf = (selector) => document.querySelector(selector).textContent;
const isVisible = (selector) => document.querySelector(selector).offsetWidth > 0;
const steps = () => play.run().steps;
const allItems = () => report.lanes.flatMap((lane) => lane.items);
const cards = () => selectAll(".server-card");
const roles = () => cards().map((card) => card.dataset.role);
const caption = () => textOf("#cluster-caption");

// Returns the number of log entries on the screen that hold this command.
const countCopies = (command, selector = "") =>
  selectAll(`#cluster-logs .entry${selector} b`).filter((b) => b.textContent === command).length;

function assert(holds, expectation) {
  if (holds) return;
  const place = `${location.search.replace(/\+/g, " ")} at ${cluster.time()} µs`;
  throw new Error(`expected ${expectation}\n  in ${place}\n  with the caption: ${caption()}`);
}

function assertEqual(actual, expected, what = "") {
  const [actualText, expectedText] = [actual, expected].map((value) => JSON.stringify(value));
  assert(actualText === expectedText, `${what} ${expectedText}, not ${actualText}`);
}

// Runs each method of `cases`, and then reports all that failed by their names.
async function runCases(cases) {
  const failures = [];
  for (const [name, runCase] of Object.entries(cases))
    await runCase().catch((error) => failures.push(`${name}: ${error.message}`));
  if (failures.length > 0) throw new Error(failures.join("\n"));
}

// Sends a request to script.rs, and waits until it has been served.
function askDriver(method, params) {
  return new Promise((resolve) => {
    window.resumeScript = resolve;
    sendToDriver(JSON.stringify([method, params]));
  });
}

const sleep = (millis) => new Promise((resolve) => setTimeout(resolve, millis));

async function waitUntil(isReached) {
  const deadline = Date.now() + 150000;
  while (!(await isReached())) {
    assert(Date.now() < deadline, `${isReached}, but timed out`);
    await sleep(10);
  }
}

// Waits until the page shows the run that was asked for last.
async function settle() {
  await sleep(0);
  await waitUntil(() => !window.play?.isLoading());
}

const sendMouseEvent = (type, { x, y }) =>
  askDriver("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount: 1 });

function centerOf(element) {
  const { left, top, width, height } = element.getBoundingClientRect();
  return { x: left + width / 2, y: top + height / 2 };
}

async function clickAt(point) {
  await sendMouseEvent("mousePressed", point);
  await sendMouseEvent("mouseReleased", point);
  await settle();
}

// Clicks an element, or the first visible one that matches a selector and contains a text.
async function clickOn(target, text = "") {
  const isMatch = (element) => element.offsetWidth > 0 && element.textContent.includes(text);
  const element = typeof target === "string" ? selectAll(target).find(isMatch) : target;
  assert(element, `to see ${target} ${text}`);
  element.scrollIntoView({ block: "nearest" });
  await clickAt(centerOf(element));
}

// The browser acts on these keys only if it gets their codes.
const KEY_CODES = { Tab: 9, Enter: 13, Escape: 27, ArrowRight: 39, ArrowDown: 40 };

// `modifiers` is a sum of 1 for Alt, 2 for Ctrl, 4 for Meta and 8 for Shift.
async function pressKey(key, modifiers = 0) {
  let text = key.length === 1 ? key : "";
  if (key === "Enter") text = "\r";
  const event = { type: "keyDown", key, text, modifiers, windowsVirtualKeyCode: KEY_CODES[key] };
  await askDriver("Input.dispatchKeyEvent", event);
  await settle();
}

// Clicks a field, and types over its text.
async function typeInto(selector, text) {
  await clickOn(selector);
  document.querySelector(selector).select();
  for (const key of text) await pressKey(key);
}

function isOnScreen(element) {
  const { x, y } = centerOf(element);
  return element.contains(document.elementFromPoint(x, y));
}

async function actOnServer(server, label) {
  await clickOn(selectAll(cluster.isOpen() ? ".server-card" : ".lane-button")[server]);
  await clickOn("#action-menu button", label);
}

async function undo() {
  const before = play.run();
  await clickOn("#undo");
  await waitUntil(() => play.run() !== before);
  await settle();
}

async function seek(seconds) {
  cluster.seek(seconds * 1e6);
  await settle();
}

// Steps from event to event until a condition holds.
async function stepUntil(isReached) {
  for (let count = 0; !isReached(); count++) {
    assert(count < 100, `to reach ${isReached}`);
    document.getElementById("cluster-next").click();
    await settle();
  }
}

async function typeSteps(text) {
  document.querySelector("#step-editor textarea").value = text;
  document.getElementById("run-steps").click();
  await settle();
}

// Returns the sender, the receiver and the times of each message that was sent before `time`.
function messagesBefore(time) {
  const { rpcs } = report;
  const keys = Array.from({ length: 2 * rpcs.count }, (_, key) => key);
  const isEarlier = (eventTime) => eventTime !== NEVER && eventTime < time;
  return keys
    .filter((key) => isEarlier(rpcs.sendTime(key)))
    .map((key) => [key, rpcs.endpoints[rpcs.sender(key)], rpcs.sendTime(key)].join());
}

// A seeded generator (Park and Miller), so that a failure can be repeated.
let randomState = 20180101;
function randomBelow(limit) {
  randomState = (randomState * 48271) % 2147483647;
  return randomState % limit;
}
const chooseFrom = (list) => list[randomBelow(list.length)];

// Returns random steps for five servers, during the first three seconds.
function randomSteps(count) {
  const server = () => randomBelow(5);
  const faults = [
    () => `crash ${server()}`,
    () => `restart ${server()}`,
    () => `restart ${server()}`,
    () => `cut ${server()}`,
    () => chooseFrom(["split 0 1 | 2 3 4", "split 0 2 4 | 1 3", "split 0 3 | 1 2 4"]),
    () => "heal",
    () => "heal",
    () => `slow ${server()} ${server()} 0.05`,
    () => `hold ${server()} ${server()} 0.2`,
    () => `lose ${server()} ${server()}`,
  ];
  const commands = (number) => {
    if (play.run().commands === "start")
      return [0, 1, 2, 3, 4].map((each) => `start ${each} ${100 + 5 * number + each}`);
    const target = `${randomBelow(2)} ${chooseFrom(["x", "y"])}`;
    return [
      chooseFrom([`put ${target} p${number}`, `append ${target} a${number}`, `get ${target}`]),
    ];
  };
  const stepLists = Array.from({ length: count }, (_, number) => {
    const seconds = (6000 + randomBelow(24000)) / 1e4;
    const actions = number % 2 === 0 ? commands(number) : [chooseFrom(faults)()];
    return actions.map((action) => `${seconds} ${action}`);
  });
  return stepLists.flat().join(";");
}

function findOverlap(elements) {
  const boxes = elements.map((element) => element.getBoundingClientRect());
  const overlaps = (a, b) =>
    Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top) > 1;
  const index = boxes.findIndex((box, i) =>
    boxes.slice(0, i).some((other) => overlaps(box, other)),
  );
  return elements[index]?.textContent;
}

// Checks that the page can be read from the back of a room, and saves a screenshot.
async function showScene(name) {
  await askDriver("screenshot", `${name}-${innerHeight}`);
  const hasOwnText = (element) =>
    [...element.childNodes].some((node) => node.nodeType === Node.TEXT_NODE && node.data.trim());
  const texts = selectAll("body *").filter((each) => each.offsetWidth > 0 && hasOwnText(each));
  const minPixels = innerHeight >= 1080 ? 22 : 14;
  const tooSmall = texts.find((each) => parseFloat(getComputedStyle(each).fontSize) < minPixels);
  assert(!tooSmall, `larger text in ${name}: ${tooSmall?.outerHTML}`);
  const covered = findOverlap(selectAll(".server-card, .server-label, .message"));
  assert(!covered, `nothing to cover ${covered} in ${name}`);
  const isCutOff = (element) =>
    element.scrollHeight > element.clientHeight + 2 || element.scrollWidth > element.clientWidth;
  const cutOff = selectAll("main, aside, #cluster-caption, .role, .progress").find(isCutOff);
  assert(!cutOff, `to see all of ${cutOff?.tagName} ${cutOff?.id} in ${name}`);
}

// Steps through an exercise. Each of `stops` returns whether the page shows what its text says.
async function followExercise(number, stops) {
  const menu = document.querySelector("#exercise select");
  menu.value = number;
  menu.dispatchEvent(new Event("change"));
  await settle();
  for (const [index, isShown] of stops.entries()) {
    if (index > 0) await clickOn("#next-stop");
    await showScene(`exercise-${number}-${index + 1}`);
    assertEqual(textOf("#stop-number"), `${index + 1} of ${stops.length}`);
    assertEqual([textOf("#guide-warning"), textOf("#cluster-warnings")], ["", ""]);
    assert(isShown(), `${isShown}`);
  }
}

const isMessageSelected = (title) =>
  document.querySelector(".message.selected:not(.compact)").title.startsWith(title);
