// Clicks each row of a failure report's event history. The report must have a diagnosis.
/* global assert, assertEqual, caption, clickOn, cluster, report, selectAll */

const { story, restOfMessage, cause } = report.data;
const shownMessage = document.getElementById("message").innerText;
assert(shownMessage.startsWith(restOfMessage.split("\n")[0]), "the test's own message first");

const buttons = selectAll("#event-list button");
assert(buttons.length > 2, "several rows");
for (const [index, { t, what }] of story.entries()) {
  await clickOn(buttons[index]);
  assertEqual(cluster.time(), t, `the time of row ${index}:`);
  assert(caption().includes(what.slice(1)), `the headline of row ${index}`);
  assertEqual(caption().startsWith("✗"), index === cause, `a cross on row ${index}:`);
}

// Each item has a link of its own, even if others start on its lane at the same time.
const keys = Array.from({ length: Math.min(20, 2 * report.rpcs.count) }, (_, key) => key);
const items = [...report.lanes.flatMap((lane) => lane.items), ...keys.map(report.messageItem)];
for (const item of items.filter((each) => each?.t >= 0)) {
  report.revealItem(item);
  report.clearSelection({ keepsLink: true });
  window.dispatchEvent(new Event("hashchange"));
  assert(report.selectedItem() === item, `a link to ${item.what}`);
}
await clickOn(buttons[1]);
