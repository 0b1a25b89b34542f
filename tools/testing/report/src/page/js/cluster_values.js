// Works out each server's keys and values from the client operations in its log. A server's own map
// is not recorded, so these are only the expected values: those that its committed entries give if
// each operation takes effect once.
"use strict";

// The result of `valuesThrough` for each log index that was looked up.
const valuesByIndex = new Map();

// The key/value operations, sorted by the time of their calls.
let keyValueOperations;

function indexClusterValues() {
  valuesByIndex.clear();
  keyValueOperations = [...itemsById.operation.values()].filter((operation) => operation.words);
  keyValueOperations.sort((a, b) => a.t - b.t);
}

// Returns the operation for which `start` added an entry, or undefined if that is unknown.
function operationOfEntry(entry) {
  const operation = itemsById.operation.get(data.entryOperations?.[entry]);
  return operation?.words ? operation : undefined;
}

// Returns a short text for an entry's command, which is empty if that is unknown. The strings in a
// service's command do not tell what it does, so only its operation can label it.
function entryLabel(entry) {
  if (!data.entryOperations) return data.entries[entry][1];
  const operation = operationOfEntry(entry);
  return operation ? abbreviateOperation(operation) : "";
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

const fitsInLabel = (text) => measureText(text) <= SERVER_LABEL_WIDTH;

// Returns the values for a server's label. If they do not fit, it refers to `listLongValues`.
function describeValuesBriefly(server, time) {
  const text = describeValues(server, time);
  return fitsInLabel(text) ? text : `values at ${logsAtTime(time)[server].commitIndex}`;
}

// Returns a line such as "values at 7: expected x=ab y=c" for each label that is too short.
function listLongValues(states, time) {
  const lines = new Set();
  for (const { server } of serverLanes) {
    const text = states[server].role === "down" ? "" : describeValues(server, time);
    if (!fitsInLabel(text)) lines.add(`${describeValuesBriefly(server, time)}: ${text}`);
  }
  return [...lines].join("\n");
}

// Returns the values that the entries committed by `time` give, or undefined if they are unknown.
function expectedValues(time) {
  if (!playbackStops) prepareClusterView();
  const logs = logsAtTime(time);
  return valuesThrough(Math.max(...logs.map((log) => log.commitIndex)), logs);
}
