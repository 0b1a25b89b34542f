// Compares everything that the page shows about the servers with the state that they log
// themselves, over random runs. It needs course/maintainers/checks/play/true-state.patch.

const RUNS_PER_ROUND = 4;
const SAMPLES_PER_RUN = 120;

// A server logs its state when it has finished a step, which may be just after it has sent an RPC.
const MAX_LEAD_MICROS = 40;

// The page learns most changes from an RPC or an applied entry at once, but some only from the next
// call of `get_state()`.
const MAX_LAG_MICROS = 100;
const MAX_POLLED_LAG_MICROS = 11000;

// Returns the values that a server logged after a label, as { t, value }.
function loggedValues(server, label) {
  const { items } = report.lanes.find((lane) => lane.server === server);
  return items
    .filter((item) => item.kind === "line" && item.what.startsWith(label))
    .map(({ t, what }) => ({ t, value: JSON.parse(what.slice(label.length)) }));
}

// Returns the values that were current at some moment from `lag` before `time` to just after it.
function valuesAround(logged, time, lag) {
  const isCurrent = ({ t }, index) =>
    t <= time + MAX_LEAD_MICROS && (logged[index + 1]?.t ?? Infinity) >= time - lag;
  return logged.filter(isCurrent).map(({ value }) => value);
}

// Returns what the page shows about a server.
function readServer(server) {
  const partText = (parent, name) => parent.querySelector(`.${name}`).textContent;
  const label = selectAll(".server-label")[server];
  const slots = selectAll(`.slot[data-server="${server}"]`);
  const markedSlot = (mark) => slots.find((slot) => partText(slot, "markers").includes(mark));
  const listedValues = textOf("#cluster-values").split("\n").map((line) => line.split(": "));
  const valuesInList = new Map(listedValues).get(partText(label, "values"));
  return {
    role: roles()[server],
    term: Number(partText(cards()[server], "term").slice("term ".length)),
    vote: partText(label, "vote"),
    progress: partText(label, "progress"),
    values: valuesInList ?? partText(label, "values"),
    commit: Number(textOf(`.commit[data-server="${server}"]`).replace("≥", "")),
    slots,
    matchSlot: markedSlot("●"),
    nextSlot: markedSlot("▲"),
  };
}

// Returns whether a slot of the log table shows what a server has there.
function isSlotTrue(slot, state) {
  const index = Number(slot.dataset.index);
  const entry = slot.querySelector(".entry");
  if (!entry) return slot.firstChild.textContent === "?" || index > state.last;
  if (entry.matches(".snapshot")) return entry.lastChild.textContent === `to ${state.snapshot}`;
  if (index <= state.snapshot) return entry.matches(".maybe-snapshot");
  const [term, command] = state.entries[index - state.snapshot - 1] ?? [];
  const isCommandTrue = command === null || entry.firstChild.textContent === `${command}`;
  return entry.lastChild.textContent.split(" ")[0] === `T${term}` && isCommandTrue;
}

// Returns whether a marker is where an index is. It is missing if that index is not in view.
function isMarkerTrue(markedSlot, slots, index) {
  const firstIndex = Number(selectAll("#cluster-logs .heading")[1].textContent);
  const slot = index >= firstIndex ? slots.find((each) => index <= each.dataset.index) : undefined;
  return markedSlot === slot;
}

const comparisons = {};

function compareServer(server, truth, time) {
  const shown = readServer(server);
  if (shown.role === "down" || shown.role === "starting") return;
  const check = (name, logged, lag, isTrue) => {
    const candidates = valuesAround(logged, time, lag);
    if (candidates.length === 0) return;
    comparisons[name] = (comparisons[name] ?? 0) + 1;
    const texts = [{ ...shown, slots: shown.slots.map((slot) => slot.textContent) }, candidates];
    assert(
      candidates.some(isTrue),
      `the true ${name} of server ${server}: ${JSON.stringify(texts)}`,
    );
  };
  const { states, contacts, values } = truth[server];
  check("role, term and vote", states, MAX_POLLED_LAG_MICROS, ({ role, term, vote }) => {
    const isRoleTrue = shown.role === role || (shown.role === "not leader" && role !== "leader");
    const voteText = vote < 0 ? "no vote seen" : `voted for ${vote}`;
    return isRoleTrue && shown.term === term && shown.vote === voteText;
  });
  check("log", states, MAX_LAG_MICROS, (state) =>
    shown.slots.every((slot) => isSlotTrue(slot, state)),
  );
  check("commit index", states, MAX_LAG_MICROS, ({ commit }) => {
    const isFrameTrue = (slot) =>
      !slot.querySelector(".entry:not(.snapshot)") ||
      Boolean(slot.querySelector(".committed")) === slot.dataset.index <= commit;
    return shown.commit === commit && shown.slots.every(isFrameTrue);
  });
  if (shown.role === "candidate") {
    // A candidate never logs its third vote, because that one makes it the leader.
    const wins = states.some(({ value }) => value.role === "leader" && value.term === shown.term);
    const shows = (votes) => shown.progress.endsWith(` ${votes} of 5`);
    check(
      "vote count",
      states,
      MAX_POLLED_LAG_MICROS,
      ({ votes }) => shows(votes) || (wins && votes === 2 && shows(3)),
    );
  }
  const age = shown.progress.match(/heard (\d+) ms/)?.[1];
  if (age) check("ring", contacts, MAX_LAG_MICROS, (t) => Math.abs((time - t) / 1000 - age) < 1.1);
  if (shown.values) {
    const sorted = shown.values.split(" ").slice(1).sort().join(" ");
    check("values", values, MAX_LAG_MICROS, (text) => text === sorted);
  }

  const leader = textOf("#cluster-legend").match(/of leader (\d)/)?.[1];
  if (leader === undefined || Number(leader) === server) return;
  const leaderStates = truth[leader].states.filter(({ value }) => value.role === "leader");
  check("matchIndex", leaderStates, MAX_LAG_MICROS, ({ progress }) =>
    isMarkerTrue(shown.matchSlot, shown.slots, progress[server][1]),
  );
  // No RPC shows a nextIndex that is inside the leader's snapshot.
  if (shown.nextSlot) {
    check("nextIndex", leaderStates, MAX_LAG_MICROS, ({ progress, snapshot }) => {
      const [next] = progress[server];
      return next <= snapshot || isMarkerTrue(shown.nextSlot, shown.slots, next);
    });
  }
}

// Returns the side of each server, or "alone", and which ones are down, according to the steps.
function networkAt(time) {
  let sides = Array(5).fill(0);
  const down = new Set();
  for (const step of steps().filter((each) => each.split(" ")[0] * 1e6 <= time)) {
    const [, verb, server] = step.split(" ");
    const groups = step.slice(step.indexOf(verb)).split("|");
    if (verb === "crash") down.add(Number(server));
    if (verb === "restart") down.delete(Number(server));
    if (verb === "cut") sides[server] = "alone";
    if (verb === "heal") sides = Array(5).fill(0);
    if (verb === "split") sides = sides.map((_, i) => groups.findIndex((g) => g.includes(i)));
  }
  return { down, areLinked: (a, b) => sides[a] === sides[b] && sides[a] !== "alone" };
}

// Compares the drawn partition and the sentence above it with the steps and the logged states.
function compareNarration(truth, time) {
  // The page merges changes of the network that are this close together.
  if (steps().some((step) => Math.abs(step.split(" ")[0] * 1e6 - time) < 1500)) return;
  const { down, areLinked } = networkAt(time);
  const running = [0, 1, 2, 3, 4].filter((server) => !down.has(server));
  const pairs = running.flatMap((a) => running.filter((b) => a < b).map((b) => [a, b]));
  const groupOf = (server) => cluster.serverState(server, time).group;
  // An `elect` step blocks links too.
  for (const [a, b] of steps()[0].includes("elect") ? [] : pairs) {
    const isShownLinked = groupOf(a) === groupOf(b) && groupOf(a) !== "alone";
    assertEqual(isShownLinked, areLinked(a, b), `the link between ${a} and ${b} to be`);
  }
  for (const sentence of caption().split(/\.(?: |$)/)) compareSentence(sentence, truth, time);
}

function compareSentence(sentence, truth, time) {
  const { down, areLinked } = networkAt(time);
  const running = [0, 1, 2, 3, 4].filter((server) => !down.has(server));
  const subjects = sentence.match(/^Servers? ([\d, and]+) /)?.[1].match(/\d/g).map(Number) ?? [];
  const number = Number(sentence.match(/\d+$/)?.[0]);
  const hasState = (isTrue) => (server) =>
    valuesAround(truth[server].states, time, MAX_POLLED_LAG_MICROS).some(isTrue);
  const claims = [
    [/crash/, (server) => down.has(server)],
    [/restart/, (server) => !down.has(server)],
    [/the leader of term/, hasState(({ role, term }) => role === "leader" && term === number)],
    [/(is a|are) candidate/, hasState(({ role }) => role === "candidate")],
    [/commits/, hasState(({ commit }) => commit >= number)],
    [/a snapshot up to/, hasState(({ snapshot }) => snapshot === number)],
    [/cut off/, (server) => running.every((to) => to === server || !areLinked(server, to))],
  ];
  for (const [, isTrue] of claims.filter(([pattern]) => pattern.test(sentence))) {
    comparisons.narration = (comparisons.narration ?? 0) + 1;
    assert(subjects.every(isTrue), "a true caption");
  }
}

// Checks that each cell of the logs ends where the heading of its index does.
function checkLogColumns() {
  const rightEdge = (element) => Math.round(element.getBoundingClientRect().right);
  const headings = selectAll("#cluster-logs .heading");
  for (const slot of selectAll("#cluster-logs .slot")) {
    const heading = headings.find((each) => each.textContent === slot.dataset.index);
    assertEqual(rightEdge(slot), rightEdge(heading), `index ${slot.dataset.index} to end at`);
  }
}

// In the first run, only one of four replies reaches the leader in time.
const slowReplies = "0 elect 0; 1 start 0 101; 1 hold 2 0 0.3; 1 hold 3 0 0.3; 1 hold 4 0 0.3";
for (let count = 0; count < RUNS_PER_ROUND * ROUNDS; count++) {
  await seek(0);
  const isRaft = play.run().commands === "start";
  await typeSteps(count === 0 && isRaft ? slowReplies : randomSteps(30));
  const truth = cards().map((_, server) => ({
    states: loggedValues(server, "STATE "),
    contacts: loggedValues(server, "HEARD ").map(({ t }) => ({ t, value: t })),
    values: loggedValues(server, "VALUES "),
  }));
  // Most samples are close to a change, where a mistake is most likely.
  const changes = truth.flatMap(({ states }) => states.map(({ t }) => t)).filter((t) => t < 3.4e6);
  for (let sample = 0; sample < SAMPLES_PER_RUN; sample++) {
    const time = sample % 4 ? chooseFrom(changes) - 600 + randomBelow(1500) : randomBelow(3.4e6);
    cluster.seek(time);
    cards().forEach((_, server) => compareServer(server, truth, cluster.time()));
    compareNarration(truth, cluster.time());
    checkLogColumns();
  }
  for (const step of steps()) {
    cluster.seek(step.split(" ")[0] * 1e6 + 1600);
    compareNarration(truth, cluster.time());
  }
}
const required = ["log", "ring", "vote count", "nextIndex", "narration"];
if (play.run().commands === "operate") required.push("values");
assert(
  required.every((name) => comparisons[name] > 0),
  `comparisons of ${required}`,
);
await askDriver("print", `true: ${JSON.stringify(comparisons)}`);
