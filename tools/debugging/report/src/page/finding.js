// Finds a text in items, in messages, and in the list of what happened before.
"use strict";

// What is looked for.
let word = "";
const isFound = (item) => word !== "" && (item.what.includes(word) || (item.result || "").includes(word));

// All that is found, in the order of time; messages, of which there can be very many, as their keys.
let hits = [];
// Which RPCs are found, and when they were sent.
const isFoundRpc = new Uint8Array(messages.count);
let foundTimes = [];

const timeOfHit = (hit) => (typeof hit === "number" ? messages.sent[hit >> 1] : hit.t);
const selectedHit = () => (selected ? hits.indexOf(selected.kind === "message" ? selected.key : selected) : -1);

// The messages with the text, at most one of an RPC: the request, with its method and what became of it, or the reply.
function findMessages(text, told) {
  const has = (one) => Boolean(one) && one.includes(text),
    methods = messages.methods.map(has),
    outcomes = messages.outcomes.map(({ what }) => has(what)),
    keys = [];
  for (let i = 0; i < messages.count; i++) {
    if (!isMethodShown(i) || !laneOf(messages.from[i]) || !laneOf(messages.to[i])) continue;
    const { args, reply } = messages.contents(i);
    if (told.has(i)) keys.push(told.get(i));
    else if (methods[messages.method[i]] || has(args) || outcomes[messages.outcomeNumber(i)]) keys.push(2 * i);
    else if (has(reply)) keys.push(2 * i + 1);
  }
  return keys;
}

function find(text) {
  word = text;
  const isTold = ({ what }) => text !== "" && what.includes(text),
    told = data.story.flatMap((event, number) => (isTold(event) ? [itemOf(number)] : [])).filter(Boolean),
    [ofMessages, others] = [true, false].map((yes) => told.filter((item) => (item.kind === "message") === yes));
  const items = new Set([...lanes.flatMap((lane) => lane.items.filter((item) => isFound(item) && isShown(item))), ...others]),
    keys = text === "" ? [] : findMessages(text, new Map(ofMessages.map((item) => [item.rpc, item.key])));
  isFoundRpc.fill(0);
  for (const key of keys) isFoundRpc[key >> 1] = 1;
  foundTimes = keys.map(timeOfHit);
  hits = [...items].concat(keys).sort((a, b) => timeOfHit(a) - timeOfHit(b));
  sayFound();
  redraw();
}

// The next or the previous hit, seen from the selection; behind the last one comes the first.
function nextFound(direction = 1) {
  if (hits.length === 0) return;
  const own = selectedHit(),
    later = hits.findIndex((hit) => !selected || timeOfHit(hit) >= selected.t),
    between = (later < 0 ? hits.length : later) - (direction > 0 ? 1 : 0),
    hit = hits[((own < 0 ? between : own) + direction + hits.length) % hits.length],
    item = typeof hit === "number" ? messageItem(hit) : hit;
  go(item, isTooSmall(item, 1 / 100));
  sayFound();
}

function sayFound() {
  const own = selectedHit();
  $("found").textContent = word === "" ? "" : `${own >= 0 ? `${own + 1} of ` : ""}${quoted(hits.length, "hit")}`;
  $("found").title = [
    `${foundTimes.length} in messages.`,
    messages.count > messages.described
      ? `Arguments and replies are searched where this page has them: of ${messages.described} of ${messages.count} RPCs, those nearest to the failure.`
      : "",
  ].join(" ");
  $("before").disabled = $("next").disabled = hits.length === 0;
}
