// Works out which client operation each log entry holds, and from that each server's keys and
// values. A server's own map is not recorded, so these are only the expected values: those that its
// committed entries give if each operation takes effect once.
"use strict";

// The time at which each entry first appeared in a log, by entry ID.
const entryCreationTimes = new Map();

// The result of `findOperation` for each entry ID that was looked up.
const operationsByEntry = new Map();

// The result of `valuesThrough` for each log index that was looked up.
const valuesByIndex = new Map();

// The key/value operations, sorted by the time of their calls.
let keyValueOperations;

function indexClusterValues() {
  for (const cache of [entryCreationTimes, operationsByEntry, valuesByIndex]) cache.clear();
  keyValueOperations = [...itemsById.operation.values()].filter((operation) => operation.words);
  keyValueOperations.sort((a, b) => a.t - b.t);
  if (keyValueOperations.length === 0) return;
  for (const change of data.logs) {
    const { time, newEntries } = decodeLogChange(change);
    for (const entry of newEntries)
      if (!entryCreationTimes.has(entry)) entryCreationTimes.set(entry, time);
  }
}

// Returns whether the strings found in a command include an operation's key and then its value, or
// its value and then its key.
function mentionsOperation(command, { words: [, key, value] }) {
  const withoutKey = ` ${command} `.replace(` ${key} `, " ");
  const hasKey = withoutKey.length < command.length + 2;
  return hasKey && (!value || withoutKey.includes(` ${value} `));
}

// Returns the operation that an entry holds, or undefined if there is not exactly one that fits.
// Gets of one key are interchangeable.
function findOperation(entry) {
  const [, command] = data.entries[entry];
  const time = entryCreationTimes.get(entry);
  if (command === "") return undefined;
  const isWrite = ({ words }) => words.length > 2;
  const pending = clientLanes
    .flatMap((lane) => lane.rows.map((row) => lastItemBy(row, time)))
    .filter((operation) => operation?.words && time <= operation.end);
  const fitting = pending.filter((operation) => mentionsOperation(command, operation));
  if (fitting.some(isWrite)) {
    const writes = fitting.filter(isWrite);
    return writes.length === 1 ? writes[0] : undefined;
  }
  // A delayed request can add an entry for an operation that has already returned.
  const earlier = keyValueOperations.filter(
    (operation) =>
      operation.t <= time && isWrite(operation) && mentionsOperation(command, operation),
  );
  if (earlier.length > 0) return earlier.length === 1 ? earlier[0] : undefined;
  return fitting.every(({ words }) => words[1] === fitting[0].words[1]) ? fitting[0] : undefined;
}

function operationOfEntry(entry) {
  if (!operationsByEntry.has(entry)) operationsByEntry.set(entry, findOperation(entry));
  return operationsByEntry.get(entry);
}

// Returns the keys and values after the committed entries up to `lastIndex`, with the latest write
// last. Returns undefined if one of these entries is unknown.
function valuesThrough(lastIndex, logs) {
  const values = new Map();
  const applied = new Set();
  for (let index = 1; index <= lastIndex; index++) {
    // A server that installed a snapshot never saw the entries in it, but another server did.
    const operation = logs
      .filter((log) => index <= Math.min(log.commitIndex, log.entries.length))
      .map((log) => operationOfEntry(log.entries[index - 1]))
      .find(Boolean);
    if (!operation) return undefined;
    const [verb, key, value] = operation.words;
    if (verb === "get" || applied.has(operation)) continue;
    applied.add(operation);
    const prefix = verb === "append" ? (values.get(key) ?? "") : "";
    values.delete(key);
    values.set(key, prefix + value);
  }
  return values;
}

// A server that fails a test may well have other values than its log gives.
const areValuesShown = () => keyValueOperations.length > 0 && !data.failed;

// Returns a text such as "expected x=ab y=c", which starts with the latest write.
function describeValues(server, time) {
  if (!areValuesShown()) return "";
  const logs = logsAtTime(time);
  const { commitIndex, isCommitUncertain } = logs[server];
  if (isCommitUncertain) return "values unknown";
  if (!valuesByIndex.has(commitIndex))
    valuesByIndex.set(commitIndex, valuesThrough(commitIndex, logs));
  const values = valuesByIndex.get(commitIndex);
  if (!values) return "values unknown";
  const pairs = [...values].map(([key, value]) => `${key}=${value}`);
  return pairs.length > 0 ? `expected ${pairs.reverse().join(" ")}` : "";
}

// Returns the values that the entries committed by `time` give, or undefined if they are unknown.
function expectedValues(time) {
  if (!playbackStops) prepareClusterView();
  const logs = logsAtTime(time);
  return valuesThrough(Math.max(...logs.map((log) => log.commitIndex)), logs);
}
