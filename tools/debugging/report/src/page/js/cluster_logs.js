// Draws the servers' logs in the cluster view. log_table.js reconstructs them.
"use strict";

// The width of an entry's column, and the total width of the columns around the entries.
const CLUSTER_ENTRY_WIDTH = 96;
const CLUSTER_LOG_MARGINS = 300;

// The key/value tests do not record which entries a server has applied.
const areAppliesRecorded = serverLanes.some((lane) =>
  lane.items.some((item) => item.kind === "start" || item.kind === "apply"),
);

function describeLastApplied({ entries, mayHaveMore, lastApplied }) {
  if (areAppliesRecorded || (entries.length === 0 && !mayHaveMore)) return lastApplied;
  return lastApplied > 0 ? `≥ ${lastApplied}` : "?";
}

function createEntryCell(log, index, firstIndex) {
  if (index > log.entries.length) {
    const isFirstMissing = index === Math.max(log.entries.length + 1, firstIndex);
    return createElement("span", log.mayHaveMore && isFirstMissing ? "unknown" : "");
  }
  const [term, command] = data.entries[log.entries[index - 1]];
  const cell = createElement("span", undefined, "entry");
  cell.append(createElement("span", `T${term ?? "?"} `), createElement("b", command));
  cell.title = `index ${index}, term ${term ?? "unknown"}: ${command}`;
  cell.classList.toggle("committed", index <= log.commitIndex);
  cell.classList.toggle("maybe-snapshot", mayBeInSnapshot(log, index));
  if (term !== null) cell.style.setProperty("--hue", termHue(term));
  return cell;
}

// Returns the cells of one log. The entries that its snapshot covers share one cell.
function createLogCells(log, indexes) {
  const remaining = indexes.filter((index) => index > log.snapshotIndex);
  const cells = remaining.map((index) => createEntryCell(log, index, indexes[0]));
  const covered = indexes.length - remaining.length;
  if (covered === 0) return cells;
  const text = covered > 1 ? `snapshot through index ${log.snapshotIndex}` : "snapshot";
  const snapshot = createElement("span", text, "entry snapshot");
  snapshot.style.gridColumn = `span ${covered}`;
  return [snapshot, ...cells];
}

// Shows as many entries as fit: those around the selected item's index, or else the last ones.
function drawClusterLogs(time) {
  const grid = byId("cluster-logs");
  const logs = logsAtTime(time);
  const room = grid.clientWidth - CLUSTER_LOG_MARGINS;
  const columns = Math.max(1, Math.floor(room / CLUSTER_ENTRY_WIDTH));
  const longestLog = Math.max(...logs.map((log) => log.entries.length + Number(log.mayHaveMore)));
  const focusIndex = (selected && relevantLogIndex(selected)) || Infinity;
  const firstIndex = Math.max(1, Math.min(longestLog - columns + 1, focusIndex - (columns >> 1)));
  const indexes = Array.from({ length: columns }, (_, column) => firstIndex + column);

  const headings = ["log index", ...indexes, "last", "commit", "applied"];
  const cells = headings.map((text) => createElement("span", text, "heading"));
  if (indexes.includes(focusIndex)) cells[1 + focusIndex - firstIndex].classList.add("focused");
  for (const lane of serverLanes) {
    const log = logs[lane.server];
    cells.push(
      createElement("span", lane.name),
      ...createLogCells(log, indexes),
      createElement("span", log.mayHaveMore ? "?" : log.entries.length),
      createElement("span", log.mayHaveMore ? `≥ ${log.commitIndex}` : log.commitIndex),
      createElement("span", describeLastApplied(log)),
    );
  }
  grid.style.setProperty("--columns", columns);
  grid.replaceChildren(...cells);

  const legend = ["Inferred from RPCs. T2: term 2", "solid frame: committed"];
  if (data.hasUnclearSnapshots) legend.push("hatched: may already be in a snapshot");
  const hasUnknownVote = (lane) => serverStateAt(lane, time).isVoteUnknown;
  const hasUnknowns = serverLanes.some(hasUnknownVote) || logs.some((log) => log.mayHaveMore);
  const warnings = hasUnknowns ? data.unclear : [];
  byId("cluster-legend").textContent = [legend.join("; "), ...warnings, ""].join(". ");
}
