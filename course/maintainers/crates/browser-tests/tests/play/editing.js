// Edits the steps as text and in the timeline, and makes mistakes.

const serverLane = (server) => report.lanes.find((lane) => lane.server === server);

async function clickAtTime(seconds, server) {
  report.drawTimeline();
  const { left, top } = document.querySelector("#timeline canvas").getBoundingClientRect();
  await clickAt({ x: left + report.timeToX(seconds * 1e6), y: top + serverLane(server).top + 10 });
}

// Mistakes are explained in the page, which keeps its run.
await pressKey("c");
assert(textOf("#notice").includes("First click a server") && steps().length === 0, "a hint");
await typeSteps("1 crash 1");
await typeSteps("1 split 0,1 | 2,3,4");
assert(isVisible("#notice") && textOf("#notice").includes("split 0,1"), "an error");
assertEqual(steps(), ["1 crash 1"]);
assert(/^\?seed=7&steps=1\+crash\+1\+with\+leader\+\d$/.test(location.search), "the old URL");
await askDriver("screenshot", "error");
// The notice covers the servers at the bottom.
await clickOn("#close-notice");

// A step is saved with the leader that the page shows, even if that has only just won.
await seek(0);
await stepUntil(() => roles().includes("leader"));
const winner = roles().indexOf("leader");
await actOnServer(winner, "Crash");
assert(location.search.includes(`crash+${winner}+with+leader+${winner};`), "the saved leader");

// A change saves the leaders of the later steps anew, but not those of the earlier ones.
await typeSteps("0 elect 0; 2 cut 0");
await typeSteps("0 elect 1; 2 cut 0");
assertEqual(textOf("#result"), "no violation");
await typeSteps("0 elect 1; 2 cut 0 with leader 0");
await typeSteps("0 elect 1; 2 cut 0; 2.5 heal");
assertEqual(textOf("#result"), "inconclusive: 1 step missed");

// A server that restarts stays on its side of a partition.
await typeSteps("0.9 split 0 1 | 2 3 4; 1 crash 1");
await seek(1.2);
await pressKey("1");
await pressKey("c");
await seek(1.3);
assertEqual(
  selectAll(".faults")
    .map((badge) => badge.textContent.slice(-1))
    .join(""),
  "BBAAA",
);

await typeSteps("0.6 split 0 1 | 2 3 4; 0.65 cut 4; 0.6502 crash 1; 0.6504 restart 1");
await seek(0.6506);
await askDriver("screenshot", "restart-in-partition");
const badges = selectAll(".faults").map((badge) => badge.textContent);
assertEqual(badges, ["group A", "group A", "group B", "group B", "isolated"]);
assertEqual(caption(), "Server 1 restarts.");

// The playback has frames in which each message is in flight.
const unseen = new Set(cluster.flightsBetween(0, 2e6).map((flight) => flight.key));
for (let time = 0; time < 2.1e6; time = cluster.advancePlayback(time, 16))
  for (const flight of cluster.flightsBetween(time, time)) unseen.delete(flight.key);
assertEqual([report.rpcs.count > 0, ...unseen], [true]);

await typeSteps("0 servers 3; 0 split 0 | 1 | 2");
assertEqual([textOf("#result"), cards().length], ["no leader", 3]);
for (const count of [1, 9]) {
  await typeSteps(`0 servers ${count}`);
  await askDriver("screenshot", `servers-${count}`);
  assert(!findOverlap(selectAll(".server-card, .server-label")), `room for ${count} servers`);
}

await typeSteps("0 elect 0; 1 block 0 1; 1 start 0 24");
await seek(1.05);
assert(document.getElementById("cut-links").getAttribute("d") !== "", "a blocked link");
assertEqual(countCopies("24"), 4);
await clickOn("#toggle-details");
await clickOn(cards()[0]);
assert(document.getElementById("details").innerText.includes("LAB_STEPS="), "the replay command");
await askDriver("screenshot", "details");

// The timeline.
await clickOn("#close-cluster");
report.drawTimeline();
const isAtItsTime = (chip) => Math.abs(chip.offsetLeft - report.timeToX(1e6)) <= 1;
assert(selectAll(".step").slice(1).every(isAtItsTime), "chips at their times");
await clickAtTime(1.5, 3);
await pressKey("c");
assert(/^1\.[45]\d* crash 3$/.test(steps()[3]) && !cluster.isOpen(), "a crash at the cursor");
await clickAtTime(2, 3);
await actOnServer(3, "Restart");
assert(steps()[4].endsWith("restart 3"), "a restart");
report.revealItem(report.messageItem(requestKey(20)));
report.drawTimeline();
await askDriver("screenshot", "timeline");
await clickOn("#drop-message");
assert(report.rpcs.outcome(20).dropped, "a dropped message");

report.showWholeTest();
report.drawTimeline();
const chip = selectAll(".step").find((each) => each.textContent.includes("restart"));
const grip = { x: chip.getBoundingClientRect().left + 6, y: centerOf(chip).y };
const goal = { x: grip.x + report.timeToX(5e5) - report.timeToX(0), y: grip.y };
await sendMouseEvent("mousePressed", grip);
await sendMouseEvent("mouseMoved", goal);
await sendMouseEvent("mouseReleased", goal);
await settle();
assert(/^2\.[45]\d* restart 3$/.test(steps()[5]), "a later restart");
report.drawTimeline();
await clickOn(selectAll(".step span").pop());
assertEqual(steps().length, 5);
await undo();
assertEqual(steps().length, 6);
await clickOn("#open-cluster");
