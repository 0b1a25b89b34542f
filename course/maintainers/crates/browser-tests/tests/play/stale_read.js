// Reads the page of a run that fails with a stale read. It needs
// course/maintainers/checks/play/failures.patch.
/* global askDriver, assert, assertEqual, isOnScreen, selectAll, textOf */

await askDriver("screenshot", "stale-read");
assert(textOf("#message").includes("Why: stale read"), "the diagnosis");
assert(/^✗ Server \d .* value: "a"/.test(textOf("#cluster-caption")), "the caption has the reply");
assert(!/stale read/i.test(textOf("#cluster-caption")), "the caption repeats no diagnosis");

assertEqual(selectAll("#step-list li").map(isOnScreen), Array(5).fill(true), "visible steps:");
assertEqual(selectAll("#event-history [aria-current]").map(isOnScreen), [true], "current event:");
const events = document.querySelector("#event-list");
assert(events.clientHeight + 1 >= Math.min(events.scrollHeight, innerHeight / 3), "enough room");
const aside = document.querySelector("aside");
assert(aside.scrollHeight <= aside.clientHeight + 1, "nothing below the fold");
