// Follows "After 2B" in docs/play.md, which includes the steps of "After 2A". It adds each step at
// the very event that the text names. See browser_driver.js.

const leaderOfTerm = (term) => leaderBands().find((band) => band.term === term).lane.server;

function stepUntil(isReached) {
  for (let i = 0; i < 50 && !isReached(); i++) pressKey("ArrowRight");
}

runInteractions([
  {
    name: "start a command on the leader",
    perform: () => actOnServer(leaderOfTerm(1), "Start command 101"),
    verify: () => countReplicas("101") === 1,
  },
  {
    name: "isolate the leader once the command is committed",
    perform() {
      stepUntil(() => countReplicas("101", ".committed") > 0);
      actOnServer(leaderOfTerm(1), "Isolate");
    },
    verify: () => cards()[leaderOfTerm(1)].textContent.includes("isolated"),
  },
  {
    name: "start a command on the isolated leader",
    perform: () => actOnServer(leaderOfTerm(1), "Start command 102"),
    verify: () => countReplicas("102") === 1,
  },
  {
    name: "start a command on the new leader as soon as it has won",
    perform() {
      stepUntil(() => roles()[leaderOfTerm(2)] === "leader");
      actOnServer(leaderOfTerm(2), "Start command 103");
    },
    verify: () => countReplicas("103") === 1 && roles()[leaderOfTerm(1)] === "leader",
  },
  {
    name: "heal the network and see which command is lost",
    perform: () => clickButton("Heal"),
    verify() {
      const isExplained = () => document.getElementById("details").innerText.includes("is lost");
      const isExplainedEarly = isExplained();
      cluster.seek(data.end);
      // The recording ends with the run, so the followers have heard from the leader recently.
      const hasLiveLeader = !/\d s ago/.test(textOf("#cluster-stage"));
      const isReplaced = countReplicas("102") === 0 && countReplicas("103", ".committed") === 5;
      return !isExplainedEarly && isExplained() && isReplaced && hasLiveLeader;
    },
  },
]);
