// Types, clicks and scrolls in the page of Lab 2. It ends with a message selected.
/* global askDriver, assert, assertEqual, caption, centerOf, clickOn, cluster, isOnScreen, pressKey,
   report, rpcNumber, seek, selectAll, sleep, steps, stepUntil, textOf, typeInto, typeSteps,
   waitUntil */

const editor = "#step-editor textarea";
const shownState = () => [cluster.time(), cluster.isPlaying(), document.body.className, steps()];

// No shortcut fires in a field, or with a modifier.
await pressKey("d");
const untouched = shownState();
const shortcuts = "1.,f vdpa?";
await typeInto(editor, shortcuts);
assertEqual(document.querySelector(editor).value, shortcuts);
for (const field of ["#cluster-speed", "#scrubber-input"]) {
  document.querySelector(field).focus();
  for (const key of "va") await pressKey(key);
}
await clickOn("#cluster-caption");
for (const modifier of [1, 2, 4]) for (const key of "va") await pressKey(key, modifier);
for (const key of ["ArrowRight", " "]) await pressKey(key, 8);
assertEqual(shownState(), untouched);
await clickOn("#scrubber-input");
await pressKey("v");
await typeInto("#search-input", shortcuts);
assertEqual([document.activeElement.value, cluster.isOpen(), steps()], [shortcuts, false, []]);
await clickOn("#open-cluster");

// An invalid step is an error, and the run stays.
await typeInto(editor, "1.5 crash 1");
await clickOn("#run-steps");
for (const step of ["1 crash 5", "1 put 0 x a", "1 join client 0", "1 servers 3"]) {
  await typeSteps(step);
  assert(textOf("#notice").includes(`the step "${step}" is not possible: `), textOf("#notice"));
  assertEqual([steps(), report.data.failed], [["1.5 crash 1"], false]);
  assert(document.getElementById("retry").hidden, "no offer to try again");
}
await pressKey("d");

// Server 4 has only the first of 12 entries. Two replies are slower than the one beside them.
const starts = Array.from({ length: 11 }, (_, count) => `${4 + count / 10} start 0 ${102 + count}`);
const faults = "3.5 crash 4; 4 hold 1 0 0.0015; 4 hold 2 0 0.0015";
await typeSteps(["0 elect 0; 3 start 0 101", faults, ...starts].join(";"));

// Each event has its own headline, so no follower is said to accept an entry twice.
await seek(4);
const acceptances = [];
while (cluster.time() < 4.29e6) {
  await pressKey("ArrowRight");
  if (/accepts? the entry/.test(caption()))
    acceptances.push(...caption().split("accept")[0].match(/\d/g));
}
const isAcceptance = ({ key }) =>
  cluster.messageLabel(key) === "accepted" && report.rpcs.outcome(rpcNumber(key)).entries;
const replyCount = cluster.flightsBetween(4e6, cluster.time()).filter(isAcceptance).length;
assert(acceptances.length > 0 && acceptances.length <= replyCount, `${replyCount}: ${acceptances}`);

// The logs scroll, and follow a click on a message, whose arguments and reply are then in sight.
const shownIndexes = () =>
  selectAll("#cluster-logs .heading").flatMap((heading) => Number(heading.textContent) || []);
await seek(4.99);
const findRequest = () =>
  selectAll(".message").find(({ title }) => title.endsWith("1: AppendEntries (1)"));
await stepUntil(findRequest);
assert(!shownIndexes().includes(2), "the latest entries");
const wheel = { type: "mouseWheel", deltaX: -2000, deltaY: 0 };
const logs = centerOf(document.getElementById("cluster-logs"));
// A busy browser ignores the wheel until it has drawn the table, so keep turning it.
await waitUntil(async () => {
  await askDriver("Input.dispatchMouseEvent", { ...wheel, ...logs });
  await sleep(500);
  return shownIndexes()[0] === 1;
});
await clickOn(findRequest());
await askDriver("screenshot", "clicked-message");
assert(shownIndexes().includes(12), "the message's entry");
assertEqual(shownIndexes()[0], 2, "the index at which the logs diverge:");
assertEqual(selectAll("#payloads pre").map(isOnScreen), [true, true]);
