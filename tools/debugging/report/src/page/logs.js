// The servers' logs at the selected time, under the chart, as in Figures 6 to 8 of the Raft paper. logs.rs has replayed them.
"use strict";

// The logs up to `next`, the number of the next change: for each server its entries, which are numbers in `data.entries`; the last index
// in its snapshot; the last ones that are committed and applied; and whether there may be more, which nobody knows.
let logs, next;
function logsAt(t) {
  if (!logs || (next > 0 && data.logs[next - 1][0] > t))
    [logs, next] = [serverLanes.map(() => ({ entries: [], snapshot: 0, commit: 0, applied: 0, isOpen: 0 })), 0];
  for (; next < data.logs.length && data.logs[next][0] <= t; next++) {
    const [, server, same, entries, snapshot, commit, applied, isOpen] = data.logs[next],
      kept = logs[server].entries.slice(0, same);
    logs[server] = { entries: kept.concat(entries), snapshot, commit, applied, isOpen };
  }
  return logs;
}

// The time whose logs stand beside an item: what a call has done is known at its end.
const timeOfLogs = (item) => (isCall(item) && !item.pending ? item.end : item.t);

// The index that an item is about: the one that its line of the story tells of, or its own, or the first that an append brings.
function indexOf(item) {
  const told = data.story.find(({ index }, number) => index && itemOf(number) === item);
  return told?.index || item.index || (item.kind === "message" && messages.contents(item.rpc).index) || 0;
}

// How many characters of an entry are shown.
const NARROWEST = 7,
  WIDEST = 14;
const entryText = (entry) => {
  const [term, command] = data.entries[entry];
  return [term ?? "?", command].filter((part) => part !== "").join("·");
};

// Who has which entry at an index, in words.
function whoHas(index, all) {
  const holders = new Map();
  all.forEach(({ entries, snapshot, isOpen }, server) => {
    const beyond = isOpen ? "nobody knows what" : "nothing",
      text = index <= snapshot ? "the snapshot" : index <= entries.length ? entryText(entries[index - 1]) : beyond,
      entry = text.length > WIDEST ? `${text.slice(0, WIDEST)}…` : text;
    holders.set(entry, [...(holders.get(entry) || []), server]);
  });
  const said = [...holders].map(([entry, servers]) => `${entry} on ${servers.length === 1 ? "server" : "servers"} ${servers.join(", ")}`);
  return `Index ${index}: ${said.join("; ")}.`;
}

// The time that somebody has chosen, without an item there.
let chosenTime = null;
function showLogsAt(t) {
  chosenTime = t;
  showLogs();
}

function showLogs() {
  $("logs").hidden = serverLanes.length === 0 || data.logs.length === 0;
  if ($("logs").hidden) return;
  const t = chosenTime ?? (selected ? timeOfLogs(selected) : end),
    all = logsAt(t),
    last = Math.max(...all.map(({ entries }) => entries.length)),
    about = selected ? indexOf(selected) : 0,
    middle = about || Math.max(...all.map(({ commit }) => commit));
  const texts = all.flatMap(({ entries }) => entries.slice(Math.max(0, middle - 10), middle + 10).map(entryText)),
    chars = Math.min(WIDEST, Math.max(NARROWEST, ...texts.map((text) => text.length))),
    count = Math.max(1, Math.floor(($("logs").clientWidth - 150) / (chars * 6.7 + 9))),
    from = Math.max(1, Math.min(middle - (count >> 1), last - count + 1)),
    indexes = Array.from({ length: Math.max(0, Math.min(count, last - from + 1)) }, (_, i) => from + i);
  $("when").textContent = `Logs at ${seconds(t)}`;
  $("who").textContent = about ? whoHas(about, all) : "";
  $("unclear").textContent = all.some(({ isOpen }) => isOpen) && data.unclear.length > 0 ? `Not all is known. ${data.unclear.join(".\n")}.` : "";
  const made = element("table"),
    head = made.insertRow();
  head.append(element("th"), ...indexes.map((index) => element("th", index, index === about ? "about" : "")), element("th"));
  for (const [server, log] of all.entries()) {
    const row = made.insertRow(),
      lane = serverLanes[server];
    row.append(element("th", lane.name));
    for (const index of indexes) {
      const cell = row.insertCell(),
        entry = log.entries[index - 1],
        isIn = index <= log.snapshot;
      if (index === about && selected.lane === lane) cell.className = "about";
      if (entry === undefined) continue;
      cell.textContent = isIn ? (index === log.snapshot ? "snapshot" : "") : entryText(entry);
      cell.title = `${lane.name}, index ${index}: ${isIn ? "in the snapshot" : entryText(entry)}`;
      cell.classList.add("entry", isIn ? "snapshot" : index <= log.applied ? "applied" : index <= log.commit ? "committed" : "new");
      const [term] = data.entries[entry];
      if (term !== null) cell.style.setProperty("--hue", hueOf(term));
      cell.addEventListener("click", () => go(originOf(server, index, t)));
    }
    const more = log.entries.length - (from + indexes.length - 1);
    // One cell behind the entries says that there may be others.
    if (log.isOpen && more <= 0) {
      const open = row.cells[1 + Math.max(0, indexes.length + more)] || row.insertCell();
      open.textContent = "unknown";
      open.className = "open";
      open.colSpan = 1 - more;
      while (open.nextSibling) open.nextSibling.remove();
      continue;
    }
    row.append(element("th", more > 0 ? `to ${log.entries.length}` : ""));
  }
  made.style.setProperty("--chars", chars);
  $("logs").querySelector("table").replaceWith(made);
}

// What has put the entry at an index into a server's log.
function originOf(server, index, t) {
  const [at] = data.logs.filter(([at, own, same, entries]) => at <= t && own === server && same < index && index <= same + entries.length).pop();
  return itemAtTime(at, serverLanes[server]);
}
