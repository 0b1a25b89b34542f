// A lecture on Raft: elect, replicate, drop, partition, heal, crash and undo. It includes the steps
// of "After 2A" and "After 2B" in docs/play.md.

const leaders = () => roles().flatMap((role, server) => (role === "leader" ? [server] : []));
const messagesWith = (text) => selectAll(".message").filter((each) => each.title.includes(text));
const markersOf = (server) =>
  selectAll(`.slot[data-server="${server}"] .markers`).map((each) => each.textContent);
const ringOf = (server) => Number(cards()[server].style.getPropertyValue("--silence"));

// An election.
await seek(0.25);
assert(
  cards().every((_, server) => Math.abs(ringOf(server) - 0.25) < 0.01),
  "growing rings",
);
await showScene("01-waiting");
await stepUntil(() => messagesWith("RequestVote").length === 4);
const first = roles().indexOf("candidate");
assertEqual(caption(), `Server ${first} asks for votes in term 1.`);
assert(
  messagesWith("RequestVote").every((each) => each.innerText.includes("T1")),
  "terms",
);
await showScene("02-election");
await stepUntil(() => selectAll(".message.accepted").length > 0);
await showScene("03-votes");
await stepUntil(() => leaders().length > 0);
assertEqual(caption(), `Server ${first} becomes the leader of term 1.`);
const [near, ...far] = [1, 2, 3, 4].map((offset) => (first + offset) % 5);

// A command is replicated, although one request is dropped.
await seek(cluster.time() / 1e6 + 0.03);
await actOnServer(first, "Start command 101");
await stepUntil(() => messagesWith("AppendEntries (1)").length === 4);
await showScene("04-replication");
await clickOn(messagesWith(`server ${near}: AppendEntries`)[0]);
await showScene("05-message-menu");
await clickOn("#action-menu button", "Drop");
assertEqual(caption(), `The AppendEntries from server ${first} to server ${near} is lost.`);
await showScene("06-dropped");
await stepUntil(() => countCopies("101", ".committed") > 0);
// The leader may already have sent the entry again, but it has no acknowledgment yet.
assertEqual(markersOf(near).slice(0, 2), ["▲", ""]);
assertEqual(caption(), `Server ${first} commits entry 1.`);
await showScene("07-committed");
await stepUntil(() => countCopies("101", ".committed") === 5);

// The leader ends up in a minority, and the majority elects another.
await clickOn("#partition");
await clickOn(cards()[first]);
await clickOn(cards()[near]);
await showScene("08-choosing-sides");
await clickOn("#partition");
assert(caption().startsWith("A partition separates"), "a partition");
await actOnServer(first, "Start command 102");
await stepUntil(() => leaders().length === 2);
const second = leaders().find((server) => server !== first);
assert(far.includes(second), "a leader in the majority");
await actOnServer(second, "Start command 103");
await stepUntil(() => countCopies("103", ".committed") === 3);
assertEqual([countCopies("102"), countCopies("102", ".committed")], [2, 0]);
await showScene("09-two-leaders");

// After the partition, the command that was never committed is lost.
await clickOn("#heal");
await stepUntil(() => countCopies("103", ".committed") === 5);
assertEqual(countCopies("102"), 0);
assert(document.getElementById("step-list").innerText.includes("never committed"), "the reason");
await showScene("10-healed");

// Keys act on the selected server, and a crash can be undone.
await seek(cluster.time() / 1e6 + 1);
const [leader] = leaders();
const timeOfCrash = cluster.time();
cards()[leader].focus();
await pressKey("c");
assertEqual([roles()[leader], caption()], ["down", `Server ${leader} crashes.`]);
await seek(cluster.time() / 1e6 + 0.2);
await showScene("11-crashed");
await undo();
assertEqual(roles()[leader], "leader");
assert(cluster.time() >= timeOfCrash, "to stay after the earlier steps");
await pressKey("?");
await showScene("12-keys");
await pressKey("?");

// An action neither reloads nor pauses the page, and the time runs past the end of the recording.
document.getElementById("cluster-speed").value = 16;
await clickOn("#cluster-play");
await actOnServer(leader, "Isolate");
assertEqual([cluster.isPlaying(), document.getElementById("cluster-speed").value], [true, "16"]);
const oldEnd = report.data.end;
const oldMessages = messagesBefore(oldEnd - 1e4);
cluster.moveTo(oldEnd - 1e4);
await waitUntil(() => cluster.time() > oldEnd + 1e5);
await clickOn("#cluster-play");
assertEqual(messagesBefore(oldEnd - 1e4), oldMessages, "the same past:");
assert(cards()[leader].textContent.includes("isolated"), "an isolated server");
