// Shows the servers' Raft logs at the selected time, in the style of Figures 6 to 8 of the paper.
// log_replay.rs reconstructs them as a list of changes.
"use strict";

// A column has room for at least this many characters.
const MIN_ENTRY_CHARS = 7;

// A longer command is abbreviated, as far as it can then still be told from the others.
const WHOLE_COMMAND_CHARS = 11;

// The width of a character in the table, in pixels.
const LOG_CHAR_WIDTH = 8.5;

// Scrolling by this many pixels moves a table of logs by one entry.
const SCROLL_PIXELS_PER_ENTRY = 50;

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

// The results of `shortLabels`, by its argument.
const shortLabelsByLength = new Map();

function forgetReplayedLogs() {
  shortLabelsByLength.clear();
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
  if (selectedMoment.t !== undefined) return selectedMoment.t;
  return isCall(selected) && !selected.pending ? selected.end : selected.t;
}

// Returns the log index that the selected item concerns, or 0 if there is none. The index from the
// item's line in the event history takes precedence.
function selectedLogIndex() {
  if (!selected) return 0;
  const isOwnLine = ({ index }, position) => index && itemForEvent(position) === selected;
  const { index } = selected.kind === "message" ? rpcs.payloads(selected.rpc) : selected;
  return selectedMoment.index || data.story.find(isOwnLine)?.index || index || 0;
}

// Returns whether a server may have replaced an entry with a snapshot of unknown extent.
const mayBeInSnapshot = (log, index) =>
  Boolean(data.hasUnclearSnapshots) && index <= log.commitIndex;

// Returns a label for each of `data.entries`. They are abbreviated to `length` characters, or to as
// many more as it takes for different commands to look different.
function shortLabels(length) {
  if (!shortLabelsByLength.has(length)) {
    const labels = data.entries.map((_, entry) => entryLabel(entry));
    const short = labels.map((label) => omitMiddle(label, length));
    const areDistinct = new Set(short).size === new Set(labels).size;
    shortLabelsByLength.set(length, areDistinct ? short : shortLabels(length + 1));
  }
  return shortLabelsByLength.get(length);
}

// Formats an entry as "term·command".
function formatEntry(entryId, command = shortLabels(WHOLE_COMMAND_CHARS)[entryId]) {
  const [term] = data.entries[entryId];
  const termText = `${term ?? "?"}`;
  return command === "" ? termText : `${termText}·${command}`;
}

// Returns a sentence that says which servers have which entry at a log index.
function summarizeLogIndex(index, logs) {
  const serversByEntry = new Map();
  logs.forEach((log, server) => {
    let entry = log.mayHaveMore ? "unknown" : "nothing";
    if (index <= log.snapshotIndex) entry = "the snapshot";
    else if (index <= log.entries.length) entry = formatEntry(log.entries[index - 1]);
    serversByEntry.set(entry, [...(serversByEntry.get(entry) ?? []), server]);
  });
  const clauses = [...serversByEntry].map(
    ([entry, servers]) =>
      `${entry} on ${servers.length === 1 ? "server" : "servers"} ${servers.join(", ")}`,
  );
  return `Index ${index}: ${clauses.join("; ")}.`;
}

// Returns the first index at which one log is known to have another term or command than another
// log, or to have ended. Returns Infinity if there is none. Empty logs do not count.
function findDivergence(logs) {
  const entryAt = ({ entries, snapshotIndex, mayHaveMore }, index) => {
    if (index <= snapshotIndex || entries.length === 0) return [null, ""];
    if (index > entries.length) return [mayHaveMore ? null : "ended", ""];
    return data.entries[entries[index - 1]];
  };
  const differ = (values) => values.some((value) => value !== values[0]);
  const longestLog = Math.max(...logs.map((log) => log.entries.length));
  for (let index = 1; index <= longestLog; index++) {
    const entries = logs.map((log) => entryAt(log, index));
    const terms = entries.map(([term]) => term).filter((term) => term !== null);
    const commands = entries.map(([, command]) => command).filter(Boolean);
    if (differ(terms) || differ(commands)) return index;
  }
  return Infinity;
}

// Returns the index at which a table shows that the logs diverge. It shows that only if the reader
// is looking for something, because logs differ all the time in a healthy run.
const findShownDivergence = (logs, focusIndex) =>
  data.failed || focusIndex === selectedLogIndex() ? findDivergence(logs) : Infinity;

// Returns the indexes for a table of logs that has room for `columns` of those up to `lastIndex`.
// They are around `centerIndex`, until the user scrolls. If the logs diverge further left, the
// first column shows that index.
function chooseLogIndexes(scroller, logs, { columns, lastIndex, centerIndex }) {
  const hiddenCount = Math.max(0, lastIndex - columns);
  scroller.style.setProperty("--hidden-width", `${hiddenCount * SCROLL_PIXELS_PER_ENTRY}px`);
  const skipped = Math.max(0, Math.min(hiddenCount, centerIndex - 1 - (columns >> 1)));
  if (scroller.followed?.skipped !== skipped || scroller.followed.moment !== selectedMoment) {
    scroller.followed = { skipped, moment: selectedMoment };
    scroller.scrollLeft = skipped * SCROLL_PIXELS_PER_ENTRY;
  }
  const firstIndex = 1 + Math.round(scroller.scrollLeft / SCROLL_PIXELS_PER_ENTRY);
  const indexes = Array.from({ length: columns }, (_, column) => firstIndex + column);
  if (columns > 1) indexes[0] = Math.min(firstIndex, findShownDivergence(logs, centerIndex));
  return indexes;
}

// Returns the heading of each of these indexes.
function createIndexHeadings(tag, logs, indexes, focusIndex) {
  const divergence = findShownDivergence(logs, focusIndex || Infinity);
  return indexes.map((index, column) => {
    const heading = createElement(tag, index, "heading");
    heading.classList.toggle("focused", index === focusIndex);
    heading.classList.toggle("diverged", index === divergence);
    if (index === divergence) heading.title = "The logs first differ at this index";
    heading.classList.toggle("before-gap", indexes[column + 1] > index + 1);
    return heading;
  });
}

// Chooses as many log indexes around `centerIndex` as fit, and the width of their columns.
function chooseLogColumns(logs, centerIndex) {
  const columnChars = data.entries.reduce(
    (longest, _, entry) => Math.max(longest, formatEntry(entry).length),
    MIN_ENTRY_CHARS,
  );
  const columnPixels = columnChars * LOG_CHAR_WIDTH + 9;
  const maxColumns = Math.max(1, Math.floor((byId("logs").clientWidth - 170) / columnPixels));
  const lastIndex = Math.max(...logs.map((log) => log.entries.length));
  const range = { columns: Math.min(maxColumns, lastIndex), lastIndex, centerIndex };
  return { indexes: chooseLogIndexes(byId("logs-scroller"), logs, range), columnChars };
}

function showLogTable() {
  const section = byId("logs");
  section.hidden = serverLanes.length === 0 || data.logs.length === 0;
  if (section.hidden || isClusterOpen) return;
  const time = displayedLogTime();
  const logs = logsAtTime(time);
  const focusIndex = selectedLogIndex();
  const centerIndex = focusIndex || Math.max(...logs.map((log) => log.commitIndex));
  const { indexes, columnChars } = chooseLogColumns(logs, centerIndex);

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
  headingRow.append(...createIndexHeadings("th", logs, indexes, focusIndex), createElement("th"));
  for (const lane of serverLanes)
    fillLogRow(table.insertRow(), lane, logs[lane.server], { indexes, focusIndex, time });
  linkWithArrowKeys([...table.querySelectorAll(".entry")], "ArrowLeft", "ArrowRight");
  section.querySelector("table").replaceWith(table);
}

function fillLogRow(row, lane, log, { indexes, focusIndex, time }) {
  row.append(createElement("th", lane.name));
  for (const index of indexes) {
    if (log.mayHaveMore && index > log.entries.length) break;
    const cell = row.insertCell();
    if (index === focusIndex && selected.lane === lane) cell.className = "focused";
    if (index > log.entries.length) continue;
    fillEntryCell(cell, lane, log, index);
    cell.addEventListener("click", () => revealItem(findEntryOrigin(lane, index, time)));
  }
  if (log.entries.length > Math.max(...indexes, 0)) {
    row.append(createElement("th", `to ${log.entries.length}`));
  } else if (log.mayHaveMore) {
    // One cell spans the rest of the row.
    const cell = createElement("td", "unknown", "unknown");
    cell.colSpan = 1 + indexes.filter((index) => index > log.entries.length).length;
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
    cell.title = `${lane.name}, index ${index}: ${formatEntry(entry, entryLabel(entry))}`;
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
