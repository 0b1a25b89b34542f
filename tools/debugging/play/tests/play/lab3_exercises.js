// Steps through the exercise for Lab 3B. See browser_driver.js.

const countSnapshots = () => selectAll("#cluster-logs .snapshot").length;

runInteractions([
  exerciseInteraction(5, [
    () => countSnapshots() === 4 && selectAll(".maybe-snapshot").length === 0,
    () => isMessageSelected("server") && textOf(".message.selected").includes("InstallSnapshot"),
    () => countSnapshots() === 5,
  ]),
]);
