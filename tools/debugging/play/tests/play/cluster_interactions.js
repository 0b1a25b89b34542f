// Uses the cluster view on a Raft cluster. See browser_driver.js.

function runSteps(text) {
  document.querySelector(".control-panel textarea").value = text;
  clickButton("Run these");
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
      !laneNamed("network").items.some((item) => item.what.includes("blocked")) &&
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
