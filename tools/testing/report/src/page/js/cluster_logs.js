// Draws the servers' logs in the cluster view. log_table.js reconstructs them.
"use strict";

// The widths of the columns, in multiples of the view's font size. cluster.html has the last two.
const MIN_COMMAND_COLUMN_WIDTH = 3.4;
const MIN_OPERATION_COLUMN_WIDTH = 4.4;
const SERVER_COLUMN_WIDTH = 3.4;
const TOTAL_COLUMN_WIDTH = 4.2;

// The width of an entry's frame, its padding and the gap beside it.
const ENTRY_FRAME_WIDTH = 0.85;

// Longer labels are abbreviated. See `shortLabels`.
const COMMAND_LABEL_CHARS = 5;
const OPERATION_LABEL_CHARS = 8;

const LOG_ROLE_SYMBOLS = { leader: "★", down: "✗" };

// The key/value tests do not record which entries a server has applied.
let areAppliesRecorded;

// The changes to nextIndex and matchIndex, keyed by "TERM LEADER FOLLOWER".
const progressByLink = new Map();

// Everything that the table on the screen depends on, as JSON.
let drawnLogsKey = null;

// The label of each entry, and the width of a column in which all of them fit.
let entryLabels;
let entryColumnWidth;

function resetClusterLogs() {
  entryLabels = shortLabels(data.entryOperations ? OPERATION_LABEL_CHARS : COMMAND_LABEL_CHARS);
  entryColumnWidth = [...new Set(entryLabels)].reduce(
    (widest, label) => Math.max(widest, measureText(label, 700) + ENTRY_FRAME_WIDTH),
    data.entryOperations ? MIN_OPERATION_COLUMN_WIDTH : MIN_COMMAND_COLUMN_WIDTH,
  );
  areAppliesRecorded = serverLanes.some((lane) =>
    lane.items.some((item) => item.kind === "start" || item.kind === "apply"),
  );
  drawnLogsKey = null;
  progressByLink.clear();
  // See `ProgressChange` in log_replay/progress.rs.
  for (const [t, term, leader, follower, nextIndex, matchIndex] of data.progress ?? []) {
    const link = `${term} ${leader} ${follower}`;
    if (!progressByLink.has(link)) progressByLink.set(link, []);
    progressByLink.get(link).push({ t, nextIndex, matchIndex });
  }
}

// Returns the leader whose nextIndex and matchIndex are shown, or undefined if there is none. It is
// the selected server if that leads, and otherwise the leader of the highest term.
function chooseShownLeader(states) {
  const leaders = serverLanes.map((lane) => lane.server).filter((s) => states[s].role === "leader");
  if (leaders.includes(selectedServer)) return selectedServer;
  return leaders.sort((a, b) => states[b].term - states[a].term)[0];
}

function describeLastApplied({ entries, mayHaveMore, lastApplied }) {
  if (areAppliesRecorded || (entries.length === 0 && !mayHaveMore)) return lastApplied;
  return lastApplied > 0 ? `≥ ${lastApplied}` : "?";
}

function abbreviateOperation({ words: [verb, key, value] }) {
  if (verb === "get") return `get ${key}`;
  return `${key}${verb === "put" ? "=" : "+="}${value}`;
}

function createEntry(log, index) {
  const id = log.entries[index - 1];
  const [term] = data.entries[id];
  const label = entryLabel(id);
  const entry = createElement("span", undefined, "entry");
  entry.append(createElement("b", entryLabels[id]), createElement("span", `T${term ?? "?"}`));
  entry.title = `index ${index}, term ${term ?? "unknown"}: ${operationOfEntry(id)?.what ?? label}`;
  entry.classList.toggle("committed", index <= log.commitIndex);
  entry.classList.toggle("maybe-snapshot", mayBeInSnapshot(log, index));
  if (term !== null) entry.style.setProperty("--hue", termHue(term));
  return entry;
}

// Creates the cell for one or more indexes, with the leader's markers below it.
function createSlot(content, indexes, { nextIndex, matchIndex } = {}) {
  const slot = createElement("span", undefined, "slot");
  const isHere = (index) => indexes.includes(index);
  const markers = `${isHere(matchIndex) ? "●" : ""}${isHere(nextIndex) ? "▲" : ""}`;
  slot.append(content, createElement("span", markers, "markers"));
  slot.style.setProperty("--span", indexes.length);
  slot.dataset.index = Math.max(...indexes);
  return slot;
}

// Returns the cells of one log. The entries that its snapshot covers share one cell.
function createLogSlots(log, indexes, progress) {
  const remaining = indexes.filter((index) => index > log.snapshotIndex);
  const slots = remaining.map((index) => {
    let content = log.mayHaveMore ? "?" : "";
    if (index <= log.entries.length) content = createEntry(log, index);
    return createSlot(content, [index], progress);
  });
  const covered = indexes.length - remaining.length;
  if (covered === 0) return slots;
  const snapshot = createElement("span", undefined, "entry snapshot");
  snapshot.append(createElement("b", "snapshot"), createElement("span", `to ${log.snapshotIndex}`));
  return [createSlot(snapshot, indexes.slice(0, covered), progress), ...slots];
}

// Returns as many indexes as fit: those around `focusIndex`, or else the last ones and a free one.
function chooseClusterLogIndexes(logs, focusIndex, totalCount) {
  const tables = byId("cluster-tables");
  const width = tables.clientWidth / parseFloat(getComputedStyle(tables).fontSize) - 2;
  const room = width - SERVER_COLUMN_WIDTH - totalCount * TOTAL_COLUMN_WIDTH;
  const columns = Math.max(1, Math.floor(room / entryColumnWidth));
  const lastIndex = Math.max(...logs.map((log) => log.entries.length)) + 1;
  const range = { columns, lastIndex, centerIndex: focusIndex };
  return chooseLogIndexes(byId("cluster-logs-scroller"), logs, range);
}

function createLogRow({ server }, log, state, { indexes, totals, progress }) {
  const values = {
    last: log.mayHaveMore ? "?" : log.entries.length,
    commit: log.isCommitUncertain ? `≥ ${log.commitIndex}` : log.commitIndex,
    applied: describeLastApplied(log),
  };
  const cells = [
    createElement("span", `${LOG_ROLE_SYMBOLS[state.role] ?? ""}${server}`, "name"),
    ...createLogSlots(log, indexes, progress),
    ...totals.map((name) => createElement("span", state.role === "down" ? "" : values[name], name)),
  ];
  for (const cell of cells) {
    cell.dataset.server = server;
    cell.classList.toggle("down", state.role === "down");
  }
  return cells;
}

function describeLogLegend(hasRows, leader) {
  const lines = ["Derived from RPCs: votes, roles except leader, and logs."];
  if (hasRows) lines.push("T2: term 2. Solid frame: known to be committed.");
  if (hasRows && data.hasUnclearSnapshots) lines.push("Hatched: may already be in a snapshot.");
  if (hasRows && leader !== undefined)
    lines.push(`● matchIndex and ▲ nextIndex of leader ${leader}.`);
  if (areAllRpcsRecognized) lines.push("Ring: time without a leader, up to 1 s.");
  return lines.join("\n");
}

function drawClusterLogs(states, time) {
  const logs = logsAtTime(time);
  const leader = chooseShownLeader(states);
  const progress = serverLanes.map(({ server }) =>
    lastItemBy(progressByLink.get(`${states[leader]?.term} ${leader} ${server}`) ?? [], time),
  );
  // In a run that has not failed, the table returns to the latest entries when the time moves on.
  const focusIndex = ((data.failed || isClockAtSelection()) && selectedLogIndex()) || Infinity;
  const isDetailed = document.body.classList.contains("details-open");
  const totals = isDetailed ? ["last", "commit", "applied"] : ["commit"];
  const indexes = chooseClusterLogIndexes(logs, focusIndex, totals.length);
  const hasUnknowns =
    states.some((state) => state.isVoteUnknown) || logs.some((log) => log.isCommitUncertain);
  const roles = states.map((state) => state.role);
  const inputs = [appliedChangeCount, leader, progress, indexes, totals, focusIndex, roles];
  const key = JSON.stringify([inputs, hasUnknowns]);
  if (key === drawnLogsKey) return;
  drawnLogsKey = key;

  const isHidden = ({ server }) =>
    data.failed && logs[server].entries.length === 0 && !logs[server].mayHaveMore;
  const shownLanes = serverLanes.filter((lane) => !isHidden(lane));
  const cells = ["log", ...totals].map((text) => createElement("span", text, "heading"));
  cells.splice(1, 0, ...createIndexHeadings("span", logs, indexes, focusIndex));
  for (const lane of shownLanes) {
    const columns = { indexes, totals, progress: progress[lane.server] };
    cells.push(...createLogRow(lane, logs[lane.server], states[lane.server], columns));
  }
  const grid = byId("cluster-logs");
  grid.hidden = shownLanes.length === 0;
  grid.style.setProperty("--columns", indexes.length);
  grid.style.setProperty("--totals", totals.length);
  grid.replaceChildren(...cells);

  const hiddenLanes = serverLanes.filter(isHidden);
  const emptyLogs = `${capitalize(withVerb(hiddenLanes, "has", "have"))} no entries.`;
  setText(byId("cluster-empty-logs"), hiddenLanes.length > 0 ? emptyLogs : "");
  setText(byId("cluster-values"), listLongValues(states, time));
  setText(byId("cluster-legend"), describeLogLegend(!grid.hidden, leader));
  const warnings = hasUnknowns
    ? ["? and ≥: the RPCs do not show the value", ...data.unclear]
    : [];
  setText(byId("cluster-warnings"), warnings.map((warning) => `${warning}.`).join(" "));
}
