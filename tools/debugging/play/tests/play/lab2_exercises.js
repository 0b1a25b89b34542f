// Steps through the exercises for Lab 2. See browser_driver.js.

const isLoneCandidate = (card) =>
  card.dataset.role === "candidate" &&
  card.textContent.includes("1 of 5 votes") &&
  card.textContent.match(/✗/g).length === 4;

const hasReplicas = (counts) =>
  Object.entries(counts).every(([command, count]) => countReplicas(command) === count);

runInteractions([
  exerciseInteraction(1, [
    () => cards().every((card) => card.textContent.includes("paused")),
    () => selectAll(".message").filter((m) => m.title.endsWith("RequestVote")).length > 10,
    () => cards().every(isLoneCandidate),
    () => roles().includes("leader") && !textOf("#cluster-stage").includes("term 1 "),
  ]),
  exerciseInteraction(2, [
    () => hasReplicas({ 101: 5, 102: 4, 103: 1, 104: 1, 105: 3 }),
    () => isMessageSelected("server 4 → server 1: rejected"),
    () => isMessageSelected("server 1 → server 0: AppendEntries") && hasReplicas({ 103: 1 }),
    () => hasReplicas({ 101: 5, 102: 5, 103: 0, 104: 0, 105: 5 }),
  ]),
  exerciseInteraction(3, [
    () => roles()[0] === "leader" && hasReplicas({ 102: 2 }),
    () => roles()[4] === "leader" && hasReplicas({ 102: 2, 103: 1 }),
    () => roles()[0] === "leader" && hasReplicas({ 102: 4 }) && !countReplicas("102", ".committed"),
    () => roles()[4] === "leader" && hasReplicas({ 102: 0, 103: 5 }),
  ]),
  exerciseInteraction(4, [
    () => isMessageSelected("server 0 → server 1: AppendEntries (1)"),
    () => isMessageSelected("server 1 → server 0: accepted (lost)"),
    () => isMessageSelected("server 0 → server 1: AppendEntries (1)") && hasReplicas({ 101: 5 }),
    () => countReplicas("101", ".committed") === 5,
  ]),
]);
