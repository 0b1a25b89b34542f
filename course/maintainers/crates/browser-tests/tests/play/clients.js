// Runs operations that must have the same result with and without a TEST.
/* global allItems, assert, assertEqual, clickOn, runCases, seek, typeSteps */

const isOwnOperation = ({ kind, words }) => kind === "operation" && words[1] === "x";
const ownOperations = () => allItems().filter(isOwnOperation);

await runCases({
  async "a client runs its operations in order"() {
    await seek(1);
    for (const verb of ["put", "append", "get"]) await clickOn("#client-controls button", verb);
    const [put, append, get] = ownOperations();
    assert(put.end <= append.t && append.end <= get.t, "no overlap");
    assertEqual(get.result, '→ "ab"');
  },

  async "a step cuts off the client that runs the operations"() {
    await typeSteps("1 cut client 3 from 0 1 2 3 4; 1 put 3 x a; 1.5 join client 3");
    assert(ownOperations()[0].end > 1.5e6, "a put that waits");
  },
});
