// Uses the client controls on a key/value cluster. See browser_driver.js.

const isClient = (endpoint) => rpcs.endpoints[endpoint].startsWith("client");

showTimeline();
runInteractions([
  {
    name: "put a value",
    perform() {
      clickAtTime(1);
      clickButton("put");
    },
    verify: () =>
      hasStep("put 0 x a") &&
      laneNamed("client 0").items.some((item) => item.what.startsWith("put")),
  },
  {
    name: "append to the value",
    perform() {
      clickAtTime(1.2);
      clickButton("append");
    },
    verify: () => hasStep("append 0 x b"),
  },
  {
    name: "get the value",
    perform() {
      clickAtTime(1.4);
      clickButton("get");
    },
    verify: () =>
      hasStep("get 0 x") && laneNamed("client 0").items.some((item) => item.result?.includes("ab")),
  },
  {
    name: "lose a reply so that the client retries",
    perform() {
      const firstClientRpc = rpcs.from.findIndex(isClient);
      report.revealItem(report.messageItem(replyKey(firstClientRpc)));
      clickButton("Drop this message");
    },
    verify: () => hasStepMatching(/ lose \d client$/) && rpcs.from.filter(isClient).length > 3,
  },
]);
