// Decides how the cluster view moves through time: how fast it plays, and where the buttons for the
// next and the previous event stop.
"use strict";

// At normal speed, a typical message takes this long to cross the screen.
const FLIGHT_SCREEN_MILLIS = 1000;
const ROUTINE_FLIGHT_SCREEN_MILLIS = 250;

// The recorded time that passes per millisecond on the screen while no message is in flight.
const QUIET_MICROS_PER_SCREEN_MILLI = 1000;

// Events that begin within this many typical flight times of each other share one stop.
const STOP_WINDOW_FLIGHTS = 0.5;

// The kinds of items that the event buttons stop at, in addition to messages.
const STOP_ITEM_KINDS = new Set(["up", "down", "state", "pause", "groups", "start", "apply"]);

// Returns the recorded time after playing from `time` for `screenMillis` at normal speed.
function advancePlayback(time, screenMillis) {
  let rate = QUIET_MICROS_PER_SCREEN_MILLI;
  let nextDeparture = testEnd;
  for (const flight of flightsBetween(time, time + rate * screenMillis)) {
    if (flight.start > time) {
      nextDeparture = Math.min(nextDeparture, flight.start);
      continue;
    }
    // A delayed message does not hold up the playback for longer than a typical one.
    const duration = Math.max(flight.end - flight.start, typicalFlightMicros);
    const onScreen = flight.isRoutine ? ROUTINE_FLIGHT_SCREEN_MILLIS : FLIGHT_SCREEN_MILLIS;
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
function flightViewTime({ start, end, isLost }) {
  const flightTime = isLost ? typicalFlightMicros : Math.min(end - start, testEnd - start);
  return start + flightTime * 0.4;
}

function describeStopItem({ kind, lane, what }) {
  if (kind === "state") return `${lane.name} is ${what}`;
  return ["up", "down", "pause"].includes(kind) ? `${lane.name} ${what}` : `${lane.name}: ${what}`;
}

function describePlaybackEvent({ item, flight, isReturn }) {
  if (flight) return describeFlight(flight);
  return `${describeStopItem(item)}${isReturn ? ` returned ${item.result}` : ""}`;
}

// Returns the sorted list of stops, as { t, events }. Each event has a time `t`, and either a
// `flight` or an `item`. Their texts are not built here, because there can be a million events.
function findPlaybackStops() {
  const events = [];
  for (const item of lanes.flatMap((lane) => lane.items)) {
    const isOperation = item.kind === "operation";
    if (!STOP_ITEM_KINDS.has(item.kind) && !isOperation) continue;
    events.push({ t: item.kind === "start" ? item.end : item.t, item });
    if (isOperation && !item.pending) events.push({ t: item.end, item, isReturn: true });
  }
  for (const flight of flightsBetween(0, testEnd)) {
    if (!flight.isRoutine) events.push({ t: flightViewTime(flight), flight });
  }
  events.sort((a, b) => a.t - b.t);

  const stops = [];
  let windowEnd = -1;
  for (const event of events) {
    const { t } = event;
    if (t > windowEnd) {
      windowEnd = t + STOP_WINDOW_FLIGHTS * typicalFlightMicros;
      stops.push({ t, events: [] });
    }
    const stop = stops[stops.length - 1];
    stop.t = Math.min(t, testEnd);
    stop.events.push(event);
  }
  return stops;
}

// Describes the most recent events up to `time`.
function describeLatestEvents(stops, time) {
  const stop = stops[lowerBound(stops, time + 1e-3, ({ events }) => events[0].t) - 1];
  if (!stop) return "";
  const events = stop.events.filter(({ t }) => t < time + 1e-3);
  const seconds = toSecondsText(events[events.length - 1].t, 4);
  return `${seconds} s: ${events.map(describePlaybackEvent).join("; ")}`;
}
