// Uses each kind of control on a Raft cluster. See browser_driver.js.

const leaderTerms = new Set(leaderBands().map((band) => band.term));
const firstLeader = leaderBands().find((band) => band.term === Math.min(...leaderTerms))?.lane
  .server;

// Counts the arrows for undelivered AppendEntries requests from a server.
function countLostAppendArrows(server) {
  const isLostAppend = ({ key }) =>
    !isReply(key) &&
    rpcs.deliveryTime(key) === NEVER &&
    rpcs.endpoints[rpcs.sender(key)] === `server ${server}` &&
    rpcs.methodName(rpcNumber(key)) === "Raft.AppendEntries";
  return report.drawnArrows().filter(isLostAppend).length;
}

showTimeline();
runInteractions([
  {
    name: "start a command",
    delaySeconds: 2,
    perform() {
      clickAtTime(1);
      actOnServer(firstLeader, "Start");
    },
    verify: () =>
      hasStep(`start ${firstLeader} 101`) &&
      serverLane(0).items.some((item) => item.kind === "apply"),
  },
  {
    name: "disconnect the leader",
    delaySeconds: 6,
    perform() {
      clickAtTime(1.5);
      actOnServer(firstLeader, "Isolate");
    },
    verify: () => hasStep(`cut ${firstLeader}`) && leaderTerms.size === 2,
  },
  {
    name: "start a command on the disconnected leader",
    delaySeconds: 12,
    perform() {
      clickAtTime(1.7, firstLeader);
      pressKey("s");
    },
    // The leader keeps retrying, but only its first request to each of the four peers is drawn.
    verify: () => hasStep(`start ${firstLeader} 102`) && countLostAppendArrows(firstLeader) === 4,
  },
  {
    name: "heal the network",
    perform() {
      clickAtTime(2.6);
      clickButton("Heal");
    },
    verify: () => hasStep("heal"),
  },
  {
    name: "crash a server",
    perform() {
      clickAtTime(1.2, 3);
      pressKey("c");
    },
    verify: () => hasStep("crash 3") && serverLane(3).bands.some((band) => band.kind === "down"),
  },
  {
    name: "restart the server",
    perform() {
      clickAtTime(1.4, 3);
      actOnServer(3, "Restart");
    },
    verify: () => hasStep("restart 3"),
  },
  {
    name: "lose a message",
    perform() {
      report.revealItem(report.messageItem(requestKey(10)));
      clickButton("Drop this message");
    },
    verify: () =>
      hasStepMatching(/ lose \d \d$/) && rpcs.outcomes.some((outcome) => outcome.failed),
  },
  {
    name: "delay a message",
    perform() {
      report.revealItem(report.messageItem(requestKey(20)));
      pressKey("h");
    },
    verify: () => hasStepMatching(/ hold \d \d 0.3$/),
  },
  {
    name: "partition the network",
    perform() {
      window.prompt = (_, suggestion) => suggestion;
      clickAtTime(2.8);
      clickButton("Partition");
    },
    verify: () => hasStepMatching(/ split \d \d \| \d \d \d$/),
  },
  {
    name: "remove a step",
    perform: () => document.querySelector(".step span").click(),
    verify: () => steps.length === 8,
  },
  {
    name: "drag a step",
    perform() {
      const chip = document.querySelector(".step");
      const { left, top } = chip.getBoundingClientRect();
      dispatchPointerEvent(chip, "pointerdown", left + 5, top + 5);
      dispatchPointerEvent(chip, "pointermove", left + 25, top + 5);
      dispatchPointerEvent(chip, "pointerup", left + 25, top + 5);
    },
    verify: () => steps.length === 8,
  },
  {
    name: "extend the run",
    perform() {
      clickAtTime(2.5);
      clickButton("Run 2 s longer");
    },
    verify: () => hasStep("wait") && data.end > 6e6,
  },
  {
    name: "undo with the back button and see the whole run",
    perform: () => history.back(),
    verify: () => !hasStep("wait") && report.view.to >= data.end,
  },
  {
    name: "type steps",
    perform() {
      document.querySelector(".control-panel textarea").value =
        "0 servers 3\n0.05 pause 0 1; 0.05 pause 1 1; 0.05 pause 2 1; 2 crash 1; 2.5 restart 1";
      clickButton("Run these");
    },
    verify: () =>
      steps.length === 6 && !serverLane(3) && leaderBands().every((band) => band.t > 1.05e6),
  },
  {
    name: "elect another server",
    perform() {
      const follower = [0, 1, 2].find((server) => leaderBands(server).length === 0);
      clickAtTime(2.8);
      actOnServer(follower, "Make it the leader");
    },
    verify() {
      const elected = Number(steps[6].match(/ elect (\d)$/)[1]);
      const wasPaused = (server) =>
        serverLane(server).items.some((item) => item.kind === "pause" && item.t > 2.7e6);
      const onlyOthersWerePaused = [0, 1, 2].every(
        (server) => wasPaused(server) === (server !== elected),
      );
      return leaderBands(elected).some((band) => band.t > 2.8e6) && onlyOthersWerePaused;
    },
  },
]);
