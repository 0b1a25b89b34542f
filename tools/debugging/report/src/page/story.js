// The list of what happened before, which is called the story; and the way to the failure and to what it comes from.
"use strict";

// The item of the event that the failure comes from, if the test noticed it later.
let causeItem;
function causeOfFailure() {
  if (causeItem === undefined) causeItem = (typeof data.cause === "number" && itemOf(data.cause)) || null;
  return causeItem;
}

// Goes to what the failure comes from, or else to where the test noticed it.
function goToFailure() {
  const cause = causeOfFailure();
  if (cause) {
    go(cause, true);
    // What happened just before and after it is in view too.
    lookAround(extent(cause), [focus.t, ...data.story.map(({ t }) => t)].filter((t) => Math.abs(t - cause.t) < 6e4));
    return;
  }
  go(focus, true);
  if (focus.pending) {
    // What made an operation hang was at its beginning.
    look(focus.t - 2e4, Math.max(focus.t + 4e5, ...data.story.map(({ t }) => t + 1e5)));
    return;
  }
  // What led to it is in view too, unless that would make the failure itself too small to read. If nobody knows what it is about,
  // what happened before is worth a wider look.
  const [first, last] = extent(focus),
    most = focus.kind === "failure" ? 2e6 : Math.max(2 * (last - first), 2e4);
  const explained = focus.finding ? focus.finding.order.slice(-1).flatMap((item) => extent(item)) : [];
  const led = [...data.story.map(({ t }) => t), ...explained].filter((t) => t <= last && last - t <= most);
  if (focus.kind === "failure" && led.length === 0) led.push(Math.max(0, last - most));
  lookAround([first, last], led);
}

// Shows some times, with a margin: a wide one around `main`, a small one around the others. Around an instant, some milliseconds.
function lookAround(main, others) {
  const [first, last] = [Math.min(...main), Math.max(...main)],
    [from, to] = [Math.min(first, ...others), Math.max(last, ...others)];
  const margin = Math.max(0.15 * (to - from), last > first ? 500 : 5000),
    wide = (last - first) / 2;
  look(Math.min(first - wide, from - margin), Math.max(last + wide, to + margin));
}

// The item that shows an event of the story, by the event's number.
const itemsOfStory = [];
const itemOf = (number) => (itemsOfStory[number] ||= itemOfEvent(data.story[number]));

// Marks the line of the story that was clicked, or else the first that tells of the selected item.
function markEvent(clicked) {
  const number = clicked ?? data.story.findIndex((_, one) => selected && itemOf(one) === selected);
  document.querySelectorAll("#story button").forEach((button, i) => {
    button.ariaCurrent = i === number ? "true" : null;
    if (i === clicked) button.scrollIntoView({ block: "nearest" });
  });
}

// Changes that follow each other within this many microseconds are one change.
const AT_ONCE = 1000;

// The item that shows an event of the story: the one of its kind, on its server's lane or on the network's, that is nearest to its time.
function itemOfEvent({ t, place: { kind, of } }) {
  if (itemsById[kind]) return itemsById[kind].get(of);
  if (kind === "rpc") return messageItem(of);
  const lane = of === undefined ? network : serverLanes[of];
  if (kind === "message") return messageItem(messages.messageAt(lane.party, t)) || nearest(lane, t);
  // What a test notes of a server is its start or its crash, if there is one.
  const isIt = (item) => (kind === "server" ? /^(up|down)$/.test(item.kind) && Math.abs(item.t - t) <= AT_ONCE : item.kind === kind);
  return nearest(lane, t, isIt) || nearest(lane, t);
}

function goToEvent(number) {
  const item = itemOf(number);
  const isAll = item && extent(item).every((t) => t >= view.from && t <= view.to);
  go(item, item && (!isAll || isWhole() || isTooSmall(item, 1 / 12)));
  markEvent(number);
}

// Goes to the event after the marked one, or to the one before it (`direction` -1). If none is marked: seen from the selection.
function step(direction) {
  const marked = [...document.querySelectorAll("#story button")].findIndex((button) => button.ariaCurrent),
    later = data.story.findIndex(({ t }) => !selected || t > selected.t),
    between = (later < 0 ? data.story.length : later) - (direction > 0 ? 1 : 0);
  const number = (marked < 0 ? between : marked) + direction;
  if (data.story[number]) goToEvent(number);
}

function tellStory() {
  const list = $("story").querySelector("ol"),
    texts = timesOfStory();
  $("story").hidden = data.story.length === 0;
  $("omitted").hidden = data.storyLeftOut === 0;
  $("omitted").textContent = `What happened before (${quoted(data.storyLeftOut, "earlier event")} left out):`;
  // A short story has the whole width for each event.
  list.style.setProperty("--rows", data.story.length > 7 ? Math.ceil(data.story.length / 2) : data.story.length);
  data.story.forEach(({ what }, number) => {
    const entry = element("li"),
      button = element("button", `${texts[number]} s  ${what}`);
    if (number === data.cause) button.className = "bad";
    button.addEventListener("click", () => goToEvent(number));
    entry.append(button);
    list.append(entry);
  });
}

// The times of the story's events, with as many digits as in the terminal; in microseconds where different times would look alike.
function timesOfStory() {
  const short = (t) => (t / 1e6).toFixed(4),
    times = [...new Set(data.story.map(({ t }) => t))];
  const isAmbiguous = (t) => times.some((other) => other !== t && short(other) === short(t));
  return data.story.map(({ t }) => (isAmbiguous(t) ? (t / 1e6).toFixed(6) : short(t)));
}
