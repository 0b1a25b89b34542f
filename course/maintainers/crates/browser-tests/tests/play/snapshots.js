// Servers of part 2D take snapshots, restart from them, and install them.
/* global assert, assertEqual, caption, seek, selectAll, showScene, stepUntil, textOf, typeSteps */

const snapshots = () => selectAll("#cluster-logs .snapshot span").map((each) => each.textContent);

await typeSteps(`0 elect 0; 1 start 0 101; 1.2 start 0 102; 1.4 start 0 103;
  2 crash 2; 2.1 cut 2; 2.2 restart 2; 2.26 start 0 104; 2.3 join 2`);
await seek(1);
await stepUntil(() => snapshots().length > 0);
assert(caption().endsWith("Server 0 now has a snapshot up to entry 1."), "the leader's snapshot");
await stepUntil(() => /Servers .* now have a snapshot up to entry 1/.test(caption()));
await showScene("30-snapshots");

await seek(2.25);
assertEqual(snapshots(), Array(5).fill("to 3"));
assertEqual(textOf('.commit[data-server="2"]'), "3");

await stepUntil(() => caption() === "Server 0 sends its snapshot to server 2.");
await stepUntil(() => snapshots()[2] === "to 4");
assert(caption().endsWith("Server 2 now has a snapshot up to entry 4."), "the installed snapshot");
