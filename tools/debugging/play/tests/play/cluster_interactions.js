// Uses the cluster view and the exercises on a Raft cluster. See browser_driver.js.

const { cluster } = report;
const cards = () => selectAll(".server-card");
const roles = () => cards().map((card) => card.dataset.role);
const showNextStop = () => clickLabeled("#exercise button", "Next step");

// Returns the number of log entries on the screen that hold this command.
const countReplicas = (command, selector = "") =>
  selectAll(`#cluster-logs .entry${selector} b`).filter((b) => b.textContent === command).length;

function chooseExercise(number) {
  const menu = document.querySelector("#exercise select");
  menu.value = number - 1;
  menu.dispatchEvent(new Event("change"));
}

function runSteps(text) {
  document.querySelector(".control-panel textarea").value = text;
  clickButton("Run these");
}

function hasOverlappingLabels() {
  const boxes = selectAll(".server-card, .message:not(.dot)").map((element) =>
    element.getBoundingClientRect(),
  );
  const overlaps = (a, b) =>
    Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top) > 1;
  return boxes.some((box, index) => boxes.slice(0, index).some((other) => overlaps(box, other)));
}

// Returns whether the playback has frames in which every message of the run is in flight.
function playbackShowsEveryMessage() {
  const unseen = new Set(cluster.flightsBetween(0, data.end - 1e4).map((flight) => flight.key));
  for (let time = 0; time < data.end; time = cluster.advancePlayback(time, 16)) {
    for (const flight of cluster.flightsBetween(time, time)) unseen.delete(flight.key);
  }
  return rpcs.count > 0 && unseen.size === 0;
}

runInteractions([
  {
    name: "crash the leader from its menu",
    perform() {
      cluster.seek(1e6);
      cards()[roles().indexOf("leader")].click();
      clickLabeled("#action-menu button", "Crash");
    },
    verify: () =>
      cluster.isOpen() &&
      hasStepMatching(/^1 crash \d$/) &&
      roles().includes("down") &&
      textOf("#result") === "no violation" &&
      playbackShowsEveryMessage(),
  },
  {
    name: "step to a vote request and drop it",
    perform() {
      for (let i = 0; i < 10 && !textOf("#cluster-stage").includes("RequestVote"); i++)
        pressKey("ArrowRight");
      clickLabeled(".message", "RequestVote");
      clickLabeled("#action-menu button", "Drop");
    },
    verify: () => hasStepMatching(/ lose \d \d$/) && selectAll(".message.lost").length > 0,
  },
  {
    name: "see a split vote",
    perform: () => chooseExercise(1),
    verify() {
      showNextStop();
      const isLegible = selectAll(".message").length > 5 && !hasOverlappingLabels();
      showNextStop();
      const isLoneCandidate = (card) =>
        card.dataset.role === "candidate" && card.textContent.includes("1 of 5 votes");
      return isLegible && cards().every(isLoneCandidate);
    },
  },
  {
    name: "see Figure 8",
    perform: () => chooseExercise(3),
    verify() {
      const replicaCounts = [countReplicas("102")];
      for (let i = 0; i < 3; i++) {
        if (countReplicas("102", ".committed") > 0) return false;
        showNextStop();
        replicaCounts.push(countReplicas("102"));
      }
      return replicaCounts.join() === "2,2,4,0" && countReplicas("103") === 5;
    },
  },
  {
    name: "see blocked links, steps at their times, and a zoom that keeps the cursor",
    perform: () => runSteps("0 elect 0; 1 block 0 1; 1 wait; 1 start 0 24; 1 start 0 102"),
    verify() {
      cluster.seek(1.05e6);
      const isLinkCut = document.getElementById("cut-links").getAttribute("d") !== "";
      const hasEqualLabels = countReplicas("24") === 4;
      showTimeline();
      const isAtItsTime = (chip) => Math.abs(chip.offsetLeft - report.timeToX(1e6)) <= 1;
      const areStepsInPlace = selectAll(".step").slice(1).every(isAtItsTime);
      for (let i = 0; i < 6; i++) document.getElementById("zoom-in").click();
      return (
        isLinkCut &&
        hasEqualLabels &&
        areStepsInPlace &&
        laneNamed("network").items.some((item) => item.what === "blocked: 0→1") &&
        report.view.from < 1.05e6 &&
        report.view.to > 1.05e6
      );
    },
  },
  {
    name: "see that no leader was elected",
    perform: () => runSteps("0 servers 3; 0 split 0 | 1 | 2"),
    verify: () => textOf("#result") === "no leader",
  },
]);
