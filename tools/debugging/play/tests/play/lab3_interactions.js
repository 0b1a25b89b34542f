const isClients = (party) => picture.messages.parties[party].startsWith("client");
run([
  ["a client puts", () => (pick(1), press("put")), () => has("put 0 x a") && lane("client 0").items.some((item) => item.what.startsWith("put"))],
  ["it appends", () => (pick(1.2), press("append")), () => has("append 0 x b")],
  ["it gets", () => (pick(1.4), press("get")), () => has("get 0 x") && lane("client 0").items.some((item) => item.result && item.result.includes("ab"))],
  [
    "its reply is lost, and it asks again",
    () => (picture.go(picture.messageItem(1 + 2 * picture.messages.from.findIndex(isClients))), press("Lose this message")),
    () => game.steps.some((step) => / lose \d client$/.test(step)) && picture.messages.from.filter(isClients).length > 3,
  ],
]);
