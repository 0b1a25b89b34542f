// Shows the servers' Raft logs at the selected time, in the style of Figures 6 to 8 of the paper.
// log_replay.rs reconstructs them as a list of changes.
"use strict";

// The range of column widths, in characters.
const MIN_ENTRY_CHARS = 7;
const MAX_ENTRY_CHARS = 14;

// The width of a character in the table, in pixels.
const LOG_CHAR_WIDTH = 8.5;

// Decodes an element of `data.logs`. See `LogChange` in log_replay.rs.
function decodeLogChange(change) {
  const [
    time,
    server,
    keptEntries,
    newEntries,
    snapshotIndex,
    commitIndex,
    lastApplied,
    mayHaveMore,
    mayHaveCommittedMore,
  ] = change;
  const isCommitUncertain = Boolean(mayHaveMore || mayHaveCommittedMore);
  const summary = { snapshotIndex, commitIndex, lastApplied, mayHaveMore, isCommitUncertain };
  return { time, server, keptEntries, newEntries, summary };
}

// Each server's log after the first `appliedChangeCount` changes. Its `entries` are indexes into
// `data.entries`. This state is kept so that moving forward in time is cheap.
let replayedLogs;
let appliedChangeCount = 0;

function forgetReplayedLogs() {
  replayedLogs = undefined;
  appliedChangeCount = 0;
}

function logsAtTime(time) {
  const isPastTime =
    appliedChangeCount > 0 && decodeLogChange(data.logs[appliedChangeCount - 1]).time > time;
  if (!replayedLogs || isPastTime) {
    replayedLogs = serverLanes.map(() => ({
      entries: [],
      snapshotIndex: 0,
      commitIndex: 0,
      lastApplied: 0,
      mayHaveMore: false,
      isCommitUncertain: false,
    }));
    appliedChangeCount = 0;
  }
  for (; appliedChangeCount < data.logs.length; appliedChangeCount++) {
    const change = decodeLogChange(data.logs[appliedChangeCount]);
    if (change.time > time) break;
    const { server, keptEntries, newEntries, summary } = change;
    const { entries } = replayedLogs[server];
    entries.splice(keptEntries);
    for (const entry of newEntries) entries.push(entry);
    replayedLogs[server] = { entries, ...summary };
  }
  return replayedLogs;
}

// A time that overrides the selected item's. `make play` sets it when the user clicks an instant.
let pinnedLogTime = null;

function pinLogTime(time) {
  pinnedLogTime = time;
  showLogTable();
}

// Returns the time for which the logs are shown. For a call, that is its end, when it has taken
// effect.
function displayedLogTime() {
  if (pinnedLogTime !== null) return pinnedLogTime;
  if (!selected) return testEnd;
  return isCall(selected) && !selected.pending ? selected.end : selected.t;
}

// Returns the log index that an item concerns, or 0 if there is none. The index from the item's
// line in the event history takes precedence.
function relevantLogIndex(item) {
  const event = data.story.find(({ index }, position) => index && itemForEvent(position) === item);
  if (event) return event.index;
  return (item.kind === "message" ? rpcs.payloads(item.rpc).index : item.index) || 0;
}

// Returns whether a server may have replaced an entry with a snapshot of unknown extent.
const mayBeInSnapshot = (log, index) =>
  Boolean(data.hasUnclearSnapshots) && index <= log.commitIndex;

// Formats an entry as "term·command".
function formatEntry(entryId) {
  const [term] = data.entries[entryId];
  const command = entryLabel(entryId);
  const termText = `${term ?? "?"}`;
  return command === "" ? termText : `${termText}·${command}`;
}

// Returns a sentence that says which servers have which entry at a log index.
function summarizeLogIndex(index, logs) {
  const serversByEntry = new Map();
  logs.forEach((log, server) => {
    let entry = log.mayHaveMore ? "unknown" : "nothing";
    if (index <= log.snapshotIndex) entry = "the snapshot";
    else if (index <= log.entries.length)
      entry = truncate(formatEntry(log.entries[index - 1]), MAX_ENTRY_CHARS);
    serversByEntry.set(entry, [...(serversByEntry.get(entry) ?? []), server]);
  });
  const clauses = [...serversByEntry].map(
    ([entry, servers]) =>
      `${entry} on ${servers.length === 1 ? "server" : "servers"} ${servers.join(", ")}`,
  );
  return `Index ${index}: ${clauses.join("; ")}.`;
}

// Chooses as many log indexes around `centerIndex` as fit, and the width of their columns.
function chooseLogColumns(logs, centerIndex) {
  const nearbyEntries = logs.flatMap((log) =>
    log.entries.slice(Math.max(0, centerIndex - 10), centerIndex + 10),
  );
  const longestEntry = Math.max(...nearbyEntries.map((entry) => formatEntry(entry).length));
  const columnChars = Math.min(MAX_ENTRY_CHARS, Math.max(MIN_ENTRY_CHARS, longestEntry));
  const columnPixels = columnChars * LOG_CHAR_WIDTH + 9;
  const maxColumns = Math.max(1, Math.floor((byId("logs").clientWidth - 170) / columnPixels));

  const longestLog = Math.max(...logs.map((log) => log.entries.length));
  const firstIndex = Math.max(
    1,
    Math.min(centerIndex - Math.floor(maxColumns / 2), longestLog - maxColumns + 1),
  );
  const lastIndex = Math.min(longestLog, firstIndex + maxColumns - 1);
  return { firstIndex, lastIndex, columnChars };
}

function showLogTable() {
  const section = byId("logs");
  section.hidden = serverLanes.length === 0 || data.logs.length === 0;
  if (section.hidden || isClusterOpen) return;
  const time = displayedLogTime();
  const logs = logsAtTime(time);
  const focusIndex = selected ? relevantLogIndex(selected) : 0;
  const centerIndex = focusIndex || Math.max(...logs.map((log) => log.commitIndex));
  const { firstIndex, lastIndex, columnChars } = chooseLogColumns(logs, centerIndex);

  byId("logs-time").textContent = `Inferred logs at ${formatTime(time)}`;
  byId("logs-summary").textContent = focusIndex ? summarizeLogIndex(focusIndex, logs) : "";
  byId("logs-summary").title = byId("logs-summary").textContent;
  byId("logs-snapshot-legend").hidden = !data.hasUnclearSnapshots;
  const hasWarnings = logs.some((log) => log.isCommitUncertain) && data.unclear.length > 0;
  byId("logs-warnings").textContent = hasWarnings
    ? `Parts of the logs are unknown. ${data.unclear.join(".\n")}.`
    : "";

  const table = createElement("table");
  table.style.setProperty("--column-chars", columnChars);
  const headingRow = table.insertRow();
  headingRow.append(createElement("th"));
  for (let index = firstIndex; index <= lastIndex; index++) {
    headingRow.append(createElement("th", index, index === focusIndex ? "focused" : ""));
  }
  headingRow.append(createElement("th"));
  for (const lane of serverLanes) {
    fillLogRow(table.insertRow(), lane, logs[lane.server], {
      firstIndex,
      lastIndex,
      focusIndex,
      time,
    });
  }
  section.querySelector("table").replaceWith(table);
}

function fillLogRow(row, lane, log, { firstIndex, lastIndex, focusIndex, time }) {
  row.append(createElement("th", lane.name));
  for (let index = firstIndex; index <= lastIndex; index++) {
    if (log.mayHaveMore && index > log.entries.length) break;
    const cell = row.insertCell();
    if (index === focusIndex && selected.lane === lane) cell.className = "focused";
    if (index > log.entries.length) continue;
    fillEntryCell(cell, lane, log, index);
    cell.addEventListener("click", () => revealItem(findEntryOrigin(lane, index, time)));
  }
  if (log.entries.length > lastIndex) {
    row.append(createElement("th", `to ${log.entries.length}`));
  } else if (log.mayHaveMore) {
    // One cell spans the rest of the row.
    const cell = createElement("td", "unknown", "unknown");
    cell.colSpan = 1 + lastIndex - Math.max(log.entries.length, firstIndex - 1);
    row.append(cell);
  } else {
    row.append(createElement("th"));
  }
}

function fillEntryCell(cell, lane, log, index) {
  const entry = log.entries[index - 1];
  cell.classList.add("entry");
  if (index <= log.snapshotIndex) {
    cell.textContent = index === log.snapshotIndex ? "snapshot" : "";
    cell.title = `${lane.name}, index ${index}: in the snapshot`;
    cell.classList.add("snapshot");
  } else {
    cell.textContent = formatEntry(entry);
    cell.title = `${lane.name}, index ${index}: ${formatEntry(entry)}`;
    if (index <= log.lastApplied) cell.classList.add("applied");
    else if (index <= log.commitIndex) cell.classList.add("committed");
    if (mayBeInSnapshot(log, index)) cell.classList.add("maybe-snapshot");
  }
  const [term] = data.entries[entry];
  if (term !== null) cell.style.setProperty("--hue", termHue(term));
}

// Returns the item that last wrote the entry at `index` in a server's log, up to `time`.
function findEntryOrigin(lane, index, time) {
  const writesIndex = (change) =>
    change.time <= time &&
    change.server === lane.server &&
    index > change.keptEntries &&
    index <= change.keptEntries + change.newEntries.length;
  const lastWrite = data.logs.map(decodeLogChange).filter(writesIndex).pop();
  return itemAtTime(lane, lastWrite.time);
}
