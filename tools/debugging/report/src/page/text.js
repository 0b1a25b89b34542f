// The text beside the chart: what is known about an item, and tables of what happened around it. A click in a table selects.
"use strict";

// For a selected instant, the text lists items within this many microseconds of it, and at most this many items.
const NEAR = 20000,
  MOST_NEAR = 60;
// A table lists at most this many RPCs, messages or clients.
const MOST_LISTED = 30;

const kinds = {
  line: "log",
  start: "start",
  apply: "apply",
  failure: "failure",
  state: "role and term",
  silent: "role and term",
  mode: "network",
  groups: "who reaches whom",
};

function headline(item) {
  if (item.kind === "message")
    return `${item.lane.name} \u2192 ${item.other.name}: ${item.key & 1 ? "reply to " : ""}${item.method}`;
  if (item.kind === "operation") return `${item.lane.name}: ${item.what} ${item.result}`;
  if (item.kind === "failure") return `${item.lane.name}: the failure`;
  if (item.kind === "mode") return `${item.lane.name}: ${item.what}`;
  if (["up", "down", "pause"].includes(item.kind)) return `${item.lane.name} ${item.what}`;
  const topic = item.kind === "line" ? ` (${item.topic})` : "";
  return `${item.lane.name}, ${kinds[item.kind]}${topic}: ${item.level ? `${item.level}: ` : ""}${item.what}`;
}

// Whether an item is a call, from its beginning to its end.
const isCall = (item) => item.kind === "operation" || item.kind === "start";

function told(item) {
  const texts = [];
  if (item.kind === "message") return toldOfRpc(item.rpc);
  if (isCall(item)) {
    texts.push(
      item.pending
        ? `Called at ${seconds(item.t)}; pending when the test ended.`
        : `Called at ${seconds(item.t)}, returned at ${seconds(item.end)}, took ${span(item.end - item.t)}.`,
    );
  } else {
    const lasts = item.until ? `; this holds until ${item.until === end ? "the end of the test" : seconds(item.until)}` : "";
    texts.push(item.end > item.t ? `From ${seconds(item.t)} to ${seconds(item.end)}.` : `At ${seconds(item.t)}${lasts}.`);
  }
  if (item.finding && item.verdict === "broken") texts.push(`✗ This breaks the history. ${item.finding.note}`);
  else if (item.verdict === "broken") texts.push(item.kind === "failure" ? "✗ The test noticed the failure here." : "✗ The failure is about this.");
  else if (item.verdict === "refused") texts.push("It cannot come next in the order either.");
  else if (item.verdict === "after") texts.push("The order ends before this operation.");
  else if (item.number) texts.push(`Number ${item.number} in the longest order that explains the results.`);
  return texts;
}

function toldOfRpc(i) {
  const { sent, arrived, answered, ended } = messages;
  const after = (t, before) => `${seconds(t)}, ${span(t - before)} later`;
  const texts = [`The request left at ${seconds(sent[i])}${arrived[i] >= 0 ? `. It reached its handler at ${after(arrived[i], sent[i])}` : ""}.`];
  if (answered[i] >= 0) texts.push(`The handler returned at ${after(answered[i], arrived[i])}.`);
  if (messages.hasReply(i)) texts.push(`The reply arrived at ${after(ended[i], answered[i])}.`);
  else if (ended[i] >= 0) texts.push(`The call failed at ${after(ended[i], sent[i])}.`);
  const { what } = messages.outcome(i);
  if (what) texts.push(what);
  const by = arrived[i] >= 0 ? messages.overtaken(i) : 0;
  if (by > 0) texts.push(`Reordered: ${by} sent after it on the same way arrived before it.`);
  return texts;
}

// What an RPC holds.
function contentsOf(i) {
  const missing = "not on this page: only the messages nearest to the failure have their contents here";
  const { args, reply } = messages.contents(i);
  const parts = [element("h3", "Arguments"), element("pre", args || missing)];
  if (messages.answered[i] >= 0) parts.push(element("h3", "Reply"), element("pre", reply || missing));
  return parts;
}

const brief = (text) => (text && text.length > 160 ? `${text.slice(0, 160)}\u2026` : text || "");

// A table of an operation's RPCs: a click selects the reply, if it came, else the request. Those that ended alike share a row.
function rpcTable(rpcs) {
  const rows = new Map();
  for (const i of rpcs) {
    const end = messages.hasReply(i) ? brief(messages.contents(i).reply) || "a reply" : messages.outcome(i).what;
    if (!rows.has(end)) rows.set(end, []);
    rows.get(end).push(i);
  }
  const shown = [...rows].slice(-MOST_LISTED);
  return table(
    `Its ${quoted(rpcs.length, "RPC")}${rows.size > shown.length ? ": the last ones" : ""}`,
    ["first left at", "to server", "reply"],
    shown.map(([end, [i, ...more]]) => [
      seconds(messages.sent[i]),
      [...new Set([i, ...more].map((one) => laneOf(messages.to[one]).number))].join(", "),
      more.length > 0 ? `${more.length + 1} times: ${end}` : end,
    ]),
    shown.map(([, [i]]) => messageItem(messages.hasReply(i) ? 2 * i + 1 : 2 * i)),
  );
}

function element(tag, text, className) {
  const made = document.createElement(tag);
  if (text !== undefined) made.textContent = text;
  if (className) made.className = className;
  return made;
}

function table(caption, heads, rows, items, className) {
  const made = element("table", undefined, className);
  made.append(element("caption", caption));
  const head = made.createTHead().insertRow();
  heads.forEach((text) => head.append(element("th", text)));
  const body = made.createTBody();
  rows.forEach((cells, i) => {
    const row = body.insertRow();
    cells.forEach((cell) => row.append(element("td", cell)));
    if (items[i] === selected) row.className = "chosen";
    row.addEventListener("click", () => go(items[i]));
  });
  return made;
}

// What happened on all lanes while the selected item went on, and shortly before and after it; while an operation ran, nothing
// more. For a server's item: the messages of that server that are nearest to it, too.
function around(item) {
  const margin = item.kind === "operation" ? 0 : NEAR,
    [from, to] = [Math.max(0, item.t - margin), item.end + margin];
  const lines = lanes.flatMap((lane) => lane.items.slice(firstFrom(lane.items, "t", from), firstFrom(lane.items, "t", to + 1)));
  const near = lines.filter((one) => timely.has(one.kind) && isShown(one));
  if (item.lane.kind === "server" && item.kind !== "message") {
    const sent = messages.leftAt(item.lane.party, from, to).map(messageItem).filter(Boolean);
    sent.sort((a, b) => Math.abs(a.t - item.t) - Math.abs(b.t - item.t));
    near.push(...sent.slice(0, MOST_LISTED));
  }
  return near.sort((a, b) => a.t - b.t);
}

function captionOfAround(item, shown, all) {
  const lasts = item.end > item.t ? `During this, and ${span(NEAR)} around it` : `Within ${span(NEAR)}`,
    when = item.kind === "operation" ? "While it ran" : lasts;
  return when + (all > shown ? `: ${shown} of ${all}` : "");
}

const timely = new Set(["line", "start", "apply", "failure", "up", "down", "pause", "state", "silent"]);

function tell(item) {
  $("said").replaceChildren(
    element("h2", headline(item)),
    ...told(item).map((text) => element("p", text, text.startsWith("✗") ? "bad" : "")),
    ...besideTheFailure(item),
  );
  const tables = [];
  if (item.kind === "message") {
    tables.push(...contentsOf(item.rpc), causality(item));
    if (item.lane.kind === "server" && item.other.kind === "server")
      tables.push(...clientTable(Object.values(messages.contents(item.rpc)).join(" "), item.t));
  }
  if (signs.has(item.kind)) tables.push(...clientTable(item.what, item.t));
  if (item.kind === "operation") {
    if (item.answer >= 0) tables.push(answeredBy(item.answer));
    if (item.rpcs.length > 0) tables.push(rpcTable(item.rpcs));
  }
  if (item.finding && item.verdict === "broken") {
    const last = item.finding.order.slice(-8);
    tables.push(
      table(
        "The end of the order that explains the results",
        ["", "called", "operation"],
        last.map((one) => [`${one.number}.`, seconds(one.t), `${one.lane.name}: ${one.what} ${one.result}`]),
        last,
      ),
    );
  }
  const lines = around(item);
  if (lines.length > 0) {
    // Begin with the operation's call, or half a list before the selected instant.
    const begin = Math.max(0, item.kind === "operation" ? 0 : lines.indexOf(item) - MOST_NEAR / 2);
    const shown = lines.slice(begin, begin + MOST_NEAR);
    tables.push(
      table(
        captionOfAround(item, shown.length, lines.length),
        ["at", "where", "what"],
        shown.map((near) => [
          seconds(near.t),
          near.lane.name,
          near.kind === "failure" ? "✗ the failure" : near.topic ? `${near.topic}: ${near.what}` : near.what,
        ]),
        shown,
      ),
    );
  }
  $("around").replaceChildren(...tables, ...stopAt(item));
  $("detail").scrollTop = 0;
}

// The command that stops a debugger where a server's item is.
function stopAt({ lane, t }) {
  const command = data.simulation?.debug;
  if (!command || lane.kind !== "server") return [];
  return [element("h3", "Stop there in a debugger"), element("pre", `${command} AT=${(t / 1e6).toFixed(6)} SERVER=${lane.number}`)];
}

// A button that goes to another item.
function buttonTo(item, text, closer) {
  const button = element("button", text, "answer");
  button.addEventListener("click", () => go(item, closer));
  return button;
}

// From what the failure comes from to where the test noticed it, and back.
function besideTheFailure(item) {
  const cause = causeOfFailure();
  if (!cause || cause === focus || (item !== cause && item !== focus)) return [];
  const { t, what } = data.story[data.cause];
  if (item === focus) return [buttonTo(cause, `It comes from this, at ${seconds(t)}: ${what}`, true)];
  return [
    element("p", `✗ The failure comes from this: ${what}.`, "bad"),
    buttonTo(focus, `The test noticed it ${span(focus.end - t)} later`, true),
  ];
}

// A button that selects the reply that ended an operation.
function answeredBy(i) {
  const reply = brief(messages.contents(i).reply) || "see the reply";
  return buttonTo(messageItem(2 * i + 1), `Answered by ${laneOf(messages.to[i]).name}: ${reply}`);
}
