// A lecture on the key/value service: operations, a lost reply and a snapshot.

const values = () => selectAll(".server-label .values").map((each) => each.textContent);
const findMessage = (text) => selectAll(".message").find((each) => each.title.endsWith(text));
const countSnapshots = () => selectAll("#cluster-logs .snapshot").length;

await clickOn("#client-controls button", "put");
await stepUntil(() => findMessage("put x a"));
await showScene("20-put");
await stepUntil(() => values().every((text) => text === "expected x=a"));

// The client repeats an append whose reply was lost, but it takes effect only once.
await clickOn("#client-controls button", "append");
await stepUntil(() => findMessage("append done"));
await showScene("21-append");
await clickOn(findMessage("append done"));
await clickOn("#action-menu button", "Drop");
await stepUntil(() => caption().includes("returns"));
await clickOn("#client-controls button", "get");
await stepUntil(() => /get.*returns/.test(caption()));
assert(caption().includes('"ab"'), "the value ab");
assertEqual(values(), Array(5).fill("expected x=ab"));
await waitUntil(() => textOf("#answers").endsWith('x="ab"'));
assertEqual(textOf("#result"), "no violation");
await showScene("22-get");

await followExercise(5, [
  () => countSnapshots() === 4 && selectAll(".maybe-snapshot").length === 0 && values()[2] === "",
  () => textOf(".message.selected").includes("InstallSnapshot"),
  () => countSnapshots() === 5 && values().every((text) => text === "expected x=abcdefg"),
]);
