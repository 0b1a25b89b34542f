// Decides how the cluster view moves through time: how fast it plays, and where the buttons for the
// next and the previous event stop.
"use strict";

// At normal speed, a typical message takes this long to cross the screen.
const FLIGHT_SCREEN_MILLIS = 1000;
const ROUTINE_FLIGHT_SCREEN_MILLIS = 300;
const LOST_RETRY_SCREEN_MILLIS = 120;

// A message counts as delayed if it takes this many typical flight times.
const DELAYED_FLIGHTS = 4;

// The recorded time that passes per millisecond on the screen while no message is in flight.
const QUIET_MICROS_PER_SCREEN_MILLI = 150;

// Events that begin within this many typical flight times of each other share one stop.
const STOP_WINDOW_FLIGHTS = 0.5;

// The kinds of items that the event buttons stop at, in addition to messages.
const STOP_ITEM_KINDS = new Set(["up", "down", "state", "pause", "groups", "start", "apply"]);

const isDelayed = ({ start, end }) => end - start > DELAYED_FLIGHTS * typicalFlightMicros;

// Returns whether a delayed message is waiting halfway along its link.
const isWaiting = (flight, time) =>
  isDelayed(flight) &&
  time >= flight.start + typicalFlightMicros / 2 &&
  time < flight.end - typicalFlightMicros / 2;

// Returns how far along its link a message is, from 0 to 1. A lost message stops halfway.
function flightFraction(flight, time) {
  const { start, end, isLost } = flight;
  if (!isLost && !isDelayed(flight)) return (time - start) / (end - start);
  const firstHalf = Math.min((time - start) / typicalFlightMicros, 0.5);
  return isLost ? firstHalf : Math.max(firstHalf, 1 - (end - time) / typicalFlightMicros);
}

// Returns the recorded time after playing from `time` for `screenMillis` at normal speed.
function advancePlayback(time, screenMillis) {
  let rate = QUIET_MICROS_PER_SCREEN_MILLI;
  let nextDeparture = testEnd;
  for (const flight of flightsBetween(time, time + rate * screenMillis)) {
    if (flight.start > time) {
      nextDeparture = Math.min(nextDeparture, flight.start);
      continue;
    }
    let onScreen = FLIGHT_SCREEN_MILLIS;
    if (flight.isRoutine)
      onScreen = flight.isLost ? LOST_RETRY_SCREEN_MILLIS : ROUTINE_FLIGHT_SCREEN_MILLIS;
    let duration = Math.max(flight.end - flight.start, typicalFlightMicros);
    if (isDelayed(flight)) {
      // A delayed message slows the playback only while it moves.
      if (isWaiting(flight, time)) {
        nextDeparture = Math.min(nextDeparture, flight.end - typicalFlightMicros / 2);
        continue;
      }
      duration = typicalFlightMicros;
    }
    rate = Math.min(rate, duration / onScreen);
  }
  // Stop for a departure, unless so little time passes that no message can be skipped.
  const step = rate * screenMillis;
  const limit = step < typicalFlightMicros / 4 ? testEnd : nextDeparture;
  return Math.min(time + step, limit);
}

function describeFlight({ key, isLost }) {
  const { lane, receiverLane } = messageItem(key);
  return `${lane.name} → ${receiverLane.name}: ${messageLabel(key)}${isLost ? " (lost)" : ""}`;
}

// Returns the time at which a flight is best seen. A message is then less than halfway along, so
// that it does not meet one in the opposite direction.
function flightViewTime(flight) {
  const { start, end, isLost } = flight;
  const flightTime = isLost || isDelayed(flight) ? typicalFlightMicros : end - start;
  return start + Math.min(flightTime, testEnd - start) * 0.4;
}

// Returns an event { t, commit } for each time that a leader's commit index rose, and an event
// { t, snapshot } for each time that a server's snapshot grew.
function findLogEvents() {
  const events = [];
  const previous = serverLanes.map(() => ({ commitIndex: 0, snapshotIndex: 0 }));
  for (const change of data.logs) {
    const { time, server, summary } = decodeLogChange(change);
    const { commitIndex, snapshotIndex } = summary;
    const lane = serverLanes[server];
    const from = previous[server].commitIndex + 1;
    if (commitIndex >= from && lastItemBy(lane.bands, time)?.leads)
      events.push({ t: time, commit: { server, from, to: commitIndex } });
    if (snapshotIndex > previous[server].snapshotIndex)
      events.push({ t: time, snapshot: { lane, index: snapshotIndex } });
    previous[server] = summary;
  }
  return events;
}

// Returns the sorted list of stops, as { t, events }. Each event has a time `t`, and a `flight`,
// an `item`, a `commit` or a `snapshot`. Their texts are not built here, because there can be a
// million events.
function findPlaybackStops() {
  const events = findLogEvents();
  for (const item of lanes.flatMap((lane) => lane.items)) {
    const isOperation = item.kind === "operation";
    if (!STOP_ITEM_KINDS.has(item.kind) && !isOperation && item.topic !== "play") continue;
    events.push({ t: item.kind === "start" ? item.end : item.t, item });
    if (isOperation && !item.pending) events.push({ t: item.end, item, isReturn: true });
  }
  for (const flight of flightsBetween(0, testEnd)) {
    const { dropped } = rpcs.outcome(rpcNumber(flight.key));
    const isNotable = !flight.isRoutine || (flight.isLost ? dropped : isDelayed(flight));
    if (isNotable) events.push({ t: flightViewTime(flight), flight });
  }
  events.sort((a, b) => a.t - b.t);

  const stops = [];
  let windowEnd = -1;
  for (const [position, event] of events.entries()) {
    const { t } = event;
    // If these two shared a stop, the message would have arrived before it could be seen.
    const isEffectOfMessage = (event.snapshot || event.isReturn) && events[position - 1]?.flight;
    if (t > windowEnd || isEffectOfMessage) {
      windowEnd = t + STOP_WINDOW_FLIGHTS * typicalFlightMicros;
      stops.push({ t, events: [] });
    }
    const stop = stops[stops.length - 1];
    stop.t = Math.min(t, testEnd);
    stop.events.push(event);
  }
  return stops;
}
