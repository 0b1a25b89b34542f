// Steps through the exercises for Lab 2.

const isLoneCandidate = (label) => /^(?=(.*✗){4}).*1 of 5/.test(label.textContent);
const hasCopies = (counts, selector) =>
  Object.entries(counts).every(([command, count]) => countCopies(command, selector) === count);

await followExercise(1, [
  () => cards().every((card) => card.textContent.includes("paused")),
  () => selectAll(".message").filter((each) => each.title.endsWith("RequestVote")).length > 10,
  () => selectAll(".server-label").every(isLoneCandidate) && caption().endsWith("candidates."),
  () => roles().includes("leader") && !cards().some((card) => /term 1$/.test(card.textContent)),
]);
await followExercise(2, [
  () => hasCopies({ 101: 5, 102: 4, 103: 1, 104: 1, 105: 3 }),
  () => isMessageSelected("server 4 → server 1: rejected"),
  () =>
    isMessageSelected("server 1 → server 0: AppendEntries") &&
    hasCopies({ 103: 1 }) &&
    roles()[0] === "follower",
  () => hasCopies({ 101: 5, 102: 5, 103: 0, 104: 0, 105: 5 }),
]);
await followExercise(4, [
  () => isMessageSelected("server 0 → server 1: AppendEntries (1)"),
  () => isMessageSelected("server 1 → server 0: accepted (lost)"),
  () => isMessageSelected("server 0 → server 1: AppendEntries (1)") && hasCopies({ 101: 5 }),
  () => hasCopies({ 101: 5 }, ".committed"),
]);
await followExercise(3, [
  () => roles()[0] === "leader" && hasCopies({ 102: 2 }),
  () => roles()[4] === "leader" && hasCopies({ 102: 2, 103: 1 }),
  () => roles()[0] === "leader" && hasCopies({ 102: 4 }) && hasCopies({ 102: 0 }, ".committed"),
  () => roles()[4] === "leader" && hasCopies({ 102: 0, 103: 5 }),
  () => roles()[0] === "leader" && hasCopies({ 102: 4, 104: 4 }, ".committed"),
  () => roles()[4] === "follower" && hasCopies({ 102: 5, 103: 0 }),
]);

// The guide notices a step of the user's own, and leads back to the same stop.
for (let count = 0; count < 3; count++) await clickOn("#previous-stop");
await actOnServer(0, "Start command");
await showScene("exercise-3-left");
assertEqual([textOf("#stop-text"), isVisible("#next-stop")], ["", false]);
assert(textOf("#guide-warning").includes("changed the run"), "a warning");
await clickOn("#return-to-exercise");
assert(textOf("#stop-text").startsWith("(c)") && cluster.time() === 4.95e6, "stop (c)");
assert(hasCopies({ 102: 4, 105: 0 }), "the exercise's own run");
