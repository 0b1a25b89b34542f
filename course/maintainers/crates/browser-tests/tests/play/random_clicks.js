// Clicks random messages in random runs, and checks that Drop and Delay affect exactly those.

const RUNS_PER_ROUND = 2;
const CLICKS_PER_RUN = 6;
const DELAY_MICROS = 300000;

// Returns what identifies a message, and what became of it.
function describe(key) {
  const { rpcs } = report;
  const { lane, receiverLane, t, rpc } = report.messageItem(key);
  const delivery = rpcs.deliveryTime(key);
  let fate = delivery - t >= DELAY_MICROS ? "delayed" : "delivered";
  if (delivery === NEVER) fate = rpcs.outcome(rpc).dropped ? "dropped" : "undelivered";
  const content = rpcs.payloads(rpc)[isReply(key) ? "reply" : "args"];
  return { from: lane.name, to: receiverLane.name, t, content, fate };
}

const isOrdinary = (key) => describe(key).fate === "delivered";
const keyOf = (button) => Number(button.dataset.key);

// Returns the ordinary messages on the screen whose centers nothing covers.
function clickableMessages() {
  const isOnTop = (button) => {
    const { x, y } = centerOf(button);
    return button.contains(document.elementFromPoint(x, y));
  };
  return selectAll(".message").filter((button) => isOrdinary(keyOf(button)) && isOnTop(button));
}

// Moves to a random moment in the flight of a later message. Heartbeats are chosen less often.
async function seekLaterMessage() {
  const now = cluster.time();
  const flights = cluster
    .flightsBetween(now, now + 1e6)
    .filter(
      ({ key, start, isRoutine }) =>
        start > now && isOrdinary(key) && (!isRoutine || randomBelow(4) === 0),
    );
  const { start, end } = chooseFrom(flights.slice(0, 30)) ?? { start: now + 5e5, end: now + 6e5 };
  await seek((start + randomBelow(end - start)) / 1e6);
}

// Returns whether a fault could cut off a message that is delayed at `time`.
function hasFaultSoonAfter(time) {
  const faults = steps().filter((step) => / (crash|restart|cut|split) /.test(step));
  const delays = faults.map((step) => parseFloat(step) * 1e6 - time);
  return delays.some((delay) => delay >= 0 && delay < 1.25 * DELAY_MICROS);
}

const isNamingStep = (step) => / (request|reply) /.test(step);
const missedNamingSteps = () => report.data.missedSteps.map(([step]) => step).filter(isNamingStep);

let clickCount = 0;
for (let count = 0; count < RUNS_PER_ROUND * ROUNDS; count++) {
  await seek(0.3);
  await typeSteps(randomSteps(16));
  // Each message that was clicked in this run, by key.
  const clicked = new Map();
  while (clicked.size < CLICKS_PER_RUN) {
    // Half of the clicks are at the same moment as the one before.
    if (randomBelow(2) === 0) await seekLaterMessage();
    while (clickableMessages().length === 0) await seekLaterMessage();
    const time = cluster.time();
    const button = chooseFrom(clickableMessages());
    const key = keyOf(button);
    const others = selectAll(".message")
      .map(keyOf)
      .filter((other) => other !== key);
    const before = { past: messagesBefore(time), others: others.map(describe) };
    const isDelay = randomBelow(2) === 1 && !hasFaultSoonAfter(time);
    const [label, fate] = isDelay ? ["Delay", "delayed"] : ["Drop", "dropped"];
    clicked.set(key, { ...describe(key), fate });

    await clickOn(button);
    await clickOn("#action-menu button", label);
    assertEqual(cluster.time(), time, "the time");
    assertEqual(messagesBefore(time), before.past, "the same past:");
    assertEqual(others.map(describe), before.others, "the other messages:");
    assertEqual([...clicked.keys()].map(describe), [...clicked.values()], "the clicked messages:");
    clickCount++;
  }
  assertEqual(missedNamingSteps(), [], "no steps without their messages:");
}

// In a run in which no message arrives, these steps say so, and the run proves nothing.
const namingSteps = steps().filter(isNamingStep);
await typeSteps(["0 split 0 | 1 | 2 | 3 | 4", ...namingSteps].join(";"));
assertEqual(textOf("#step-list").match(/missed/g).length, namingSteps.length);
assertEqual(textOf("#result"), `inconclusive: ${namingSteps.length} steps missed`);
assert(!report.rpcs.outcomes.some((outcome) => outcome.dropped), "no dropped message");
await askDriver("print", `${clickCount} clicks affected exactly their messages`);
