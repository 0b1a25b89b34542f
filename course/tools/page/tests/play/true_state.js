// Compares everything that the page shows about the servers with the state that they log
// themselves, over random runs. It needs course/checks/play/true-state.patch.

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
  return {
    role: roles()[server],
    term: Number(partText(cards()[server], "term").slice("term ".length)),
    vote: partText(label, "vote"),
    progress: partText(label, "progress"),
    values: partText(label, "values"),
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
    check("vote count", states, MAX_POLLED_LAG_MICROS, ({ votes }) =>
      shown.progress.endsWith(` ${votes} of 5`),
    );
  }
  const age = shown.progress.match(/heard (\d+) ms/)?.[1];
  if (age) check("ring", contacts, MAX_LAG_MICROS, (t) => Math.abs((time - t) / 1000 - age) < 1.1);
  if (shown.values) {
    const sorted = shown.values.split(" ").sort().join(" ");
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
  }
}
const required = ["log", "ring", "vote count", "nextIndex"];
if (play.run().commands === "operate") required.push("values");
assert(
  required.every((name) => comparisons[name] > 0),
  `comparisons of ${required}`,
);
await askDriver("print", `true: ${JSON.stringify(comparisons)}`);
