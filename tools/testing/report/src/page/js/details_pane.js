// Fills the details pane with a description of the selected item, and with tables of related items.
"use strict";

// The table of nearby events covers this much time before and after the selected item.
const NEARBY_WINDOW_MICROS = 20000;

// The maximum number of rows in the table of nearby events.
const MAX_NEARBY_EVENTS = 60;

// The maximum number of RPCs, messages or clients in a table.
const MAX_TABLE_ROWS = 30;

// The number of operations that are listed from the end of the linearization order.
const ORDER_TAIL_LENGTH = 8;

// A reply in a table or on a button is shortened to this many characters.
const MAX_REPLY_PREVIEW_LENGTH = 160;

// How a heading refers to each kind of item.
const KIND_LABELS = {
  line: "log",
  start: "start",
  apply: "apply",
  state: "role and term",
  silent: "role and term",
  groups: "partitions",
};

// The kinds of items that the table of nearby events lists, in addition to messages.
const NEARBY_EVENT_KINDS = new Set([
  "line",
  "start",
  "apply",
  "failure",
  "up",
  "down",
  "pause",
  "state",
  "silent",
]);

function showDetails(item) {
  const paragraphs = describeItem(item).map((text) =>
    createElement("p", text, text.startsWith("✗") ? "error" : ""),
  );
  byId("details-summary").replaceChildren(
    createElement("h2", itemHeading(item)),
    ...paragraphs,
    ...failureLinks(item),
  );

  byId("payloads").replaceChildren(...(item.kind === "message" ? payloadSections(item.rpc) : []));
  const sections = [];
  if (item.kind === "message") {
    sections.push(causalityTable(item));
    if (item.lane.kind === "server" && item.receiverLane.kind === "server") {
      sections.push(
        ...mentionedClientsTable(Object.values(rpcs.payloads(item.rpc)).join(" "), item.t),
      );
    }
  }
  if (isLabeledMarker(item)) sections.push(...mentionedClientsTable(item.what, item.t));
  if (item.kind === "operation") {
    if (item.answer !== undefined) sections.push(finalReplyButton(item.answer));
    if (item.rpcs.length > 0) sections.push(operationRpcsTable(item.rpcs));
  }
  if (item.counterexample && item.verdict === "blamed")
    sections.push(orderTailTable(item.counterexample));
  sections.push(...nearbyEventsTable(item), ...debuggerCommandSection(item));
  byId("details-sections").replaceChildren(...sections);
  byId("details").scrollTop = 0;
}

// Returns a one-line summary of an item.
function itemHeading(item) {
  const laneName = item.lane.name;
  switch (item.kind) {
    case "message": {
      const prefix = isReply(item.key) ? "reply to " : "";
      return `${laneName} → ${item.receiverLane.name}: ${prefix}${item.method}`;
    }
    case "operation":
      return `${laneName}: ${item.what} ${item.result}`;
    case "failure":
      return `${laneName}: the failure`;
    case "mode":
      return `${laneName}: ${item.what}`;
    case "up":
    case "down":
    case "pause":
      return `${laneName} ${item.what}`;
    default: {
      const topic = item.kind === "line" ? ` (${item.topic})` : "";
      const level = item.level ? `${item.level}: ` : "";
      return `${laneName}, ${KIND_LABELS[item.kind]}${topic}: ${level}${item.what}`;
    }
  }
}

// Returns the paragraphs that describe an item. The first one says when it happened.
function describeItem(item) {
  if (item.kind === "message") return describeRpc(item.rpc);
  return [describeTiming(item), describeVerdict(item)].filter(Boolean);
}

function describeTiming(item) {
  const start = formatTime(item.t);
  const end = formatTime(item.end);
  if (item.pending) return `Called at ${start}; pending when the test ended.`;
  if (isCall(item))
    return `Called at ${start}, returned at ${end}, took ${formatDuration(item.end - item.t)}.`;
  if (item.end > item.t) return `From ${start} to ${end}.`;
  if (!item.until) return `At ${start}.`;
  if (item.until === testEnd) return `From ${start} until the end of the test.`;
  return `From ${start} until ${formatTime(item.until)}.`;
}

// Explains an item's role in the failure, or returns undefined if it has none.
function describeVerdict(item) {
  switch (item.verdict) {
    case "blamed":
      if (item.counterexample)
        return `✗ This operation cannot be linearized. ${item.counterexample.note}`;
      return item.kind === "failure"
        ? "✗ The test noticed the failure here."
        : "✗ The test failed on this.";
    case "unreached":
      return "The valid order ends before this operation.";
    case "linearized":
      return `Number ${item.orderPosition} in an order that explains the earlier results.`;
    default:
      return undefined;
  }
}

function describeRpc(rpc) {
  const sent = rpcs.sent[rpc];
  const arrived = rpcs.arrived[rpc];
  const answered = rpcs.answered[rpc];
  const ended = rpcs.ended[rpc];
  const timeAfter = (time, previous) =>
    `${formatTime(time)}, ${formatDuration(time - previous)} later`;

  const paragraphs = [`The request was sent at ${formatTime(sent)}.`];
  if (arrived !== NEVER) paragraphs[0] += ` It reached its handler at ${timeAfter(arrived, sent)}.`;
  if (answered !== NEVER)
    paragraphs.push(`The handler returned at ${timeAfter(answered, arrived)}.`);
  if (rpcs.hasReply(rpc)) paragraphs.push(`The reply arrived at ${timeAfter(ended, answered)}.`);
  else if (ended !== NEVER) paragraphs.push(`The call failed at ${timeAfter(ended, sent)}.`);
  const outcome = rpcs.outcome(rpc).what;
  if (outcome) paragraphs.push(outcome);
  const overtaking = rpcs.countOvertakingRequests(rpc);
  if (overtaking > 0) {
    paragraphs.push(
      `Reordered: ${pluralize(overtaking, "later request")} on this link arrived first.`,
    );
  }
  return paragraphs;
}

// Returns the elements that show an RPC's arguments and reply.
function payloadSections(rpc) {
  const omitted = "omitted: the report includes payloads only for the RPCs closest to the failure";
  const { args, reply } = rpcs.payloads(rpc);
  const elements = [createElement("h3", "Arguments"), createElement("pre", args || omitted)];
  if (rpcs.answered[rpc] !== NEVER)
    elements.push(createElement("h3", "Reply"), createElement("pre", reply || omitted));
  // A long text scrolls, and the keyboard scrolls only what has the focus.
  for (const element of elements) if (element.matches("pre")) element.tabIndex = 0;
  return elements;
}

// Creates a table from rows of the form { cells, item, t }. A click on a row selects its item, at
// the time `t` if the row shows one.
function createItemTable(caption, headings, rows, className) {
  const table = createElement("table", undefined, className);
  table.append(createElement("caption", caption));
  const headingRow = table.createTHead().insertRow();
  for (const heading of headings) headingRow.append(createElement("th", heading));
  const body = table.createTBody();
  for (const { cells, item, t } of rows) {
    const row = body.insertRow();
    for (const cell of cells) row.append(createElement("td", cell));
    if (item === selected) row.className = "selected";
    row.addEventListener("click", () => revealItem(item, { moment: { t } }));
  }
  linkWithArrowKeys([...body.rows], "ArrowUp", "ArrowDown");
  return table;
}

// Creates a button that selects an item. `options` are those of `revealItem`.
function createLinkButton(item, text, options) {
  const button = createElement("button", text, "item-link");
  button.addEventListener("click", () => revealItem(item, options));
  return button;
}

const replyPreview = (rpc) => truncate(rpcs.payloads(rpc).reply ?? "", MAX_REPLY_PREVIEW_LENGTH);

// Creates a button that selects the reply that completed an operation.
function finalReplyButton(rpc) {
  const server = endpointLanes[rpcs.to[rpc]].name;
  const text = `Answered by ${server}: ${replyPreview(rpc) || "see the reply"}`;
  return createLinkButton(messageItem(replyKey(rpc)), text);
}

// Creates the table of an operation's RPCs. RPCs with the same result share a row, which selects
// the first one's reply or, if that was not delivered, its request.
function operationRpcsTable(operationRpcs) {
  const rpcsByResult = new Map();
  for (const rpc of operationRpcs) {
    const result = rpcs.hasReply(rpc) ? replyPreview(rpc) || "a reply" : rpcs.outcome(rpc).what;
    if (!rpcsByResult.has(result)) rpcsByResult.set(result, []);
    rpcsByResult.get(result).push(rpc);
  }
  const rows = [...rpcsByResult].slice(-MAX_TABLE_ROWS).map(([result, group]) => {
    const [first] = group;
    const servers = new Set(group.map((rpc) => endpointLanes[rpcs.to[rpc]].server));
    return {
      cells: [
        formatTime(rpcs.sent[first]),
        [...servers].join(", "),
        group.length > 1 ? `${group.length} times: ${result}` : result,
      ],
      item: messageItem(rpcs.hasReply(first) ? replyKey(first) : requestKey(first)),
      t: rpcs.sent[first],
    };
  });
  const suffix = rpcsByResult.size > rows.length ? " (only the last ones are listed)" : "";
  const caption = `Its ${pluralize(operationRpcs.length, "RPC")}${suffix}`;
  return createItemTable(caption, ["first sent at", "to server", "reply"], rows);
}

// Creates the table of the last operations that the checker could linearize.
function orderTailTable(counterexample) {
  const rows = counterexample.order.slice(-ORDER_TAIL_LENGTH).map((item) => ({
    cells: [`${item.orderPosition}.`, formatTime(item.t), itemHeading(item)],
    item,
    t: item.t,
  }));
  return createItemTable(
    "The end of the order that explains the results",
    ["", "called", "operation"],
    rows,
  );
}

// Returns the events on all lanes that happened during an item, sorted by time. For anything but an
// operation, the events shortly before and after it are included. For an item on a server's lane,
// so are that server's closest messages.
function findNearbyEvents(item) {
  const margin = item.kind === "operation" ? 0 : NEARBY_WINDOW_MICROS;
  const from = Math.max(0, item.t - margin);
  const to = item.end + margin;
  const events = lanes
    .flatMap(({ items }) =>
      items.slice(firstStartingFrom(items, from), firstStartingFrom(items, to + 1)),
    )
    .filter((event) => NEARBY_EVENT_KINDS.has(event.kind) && passesLogFilter(event));
  if (item.lane.kind === "server" && item.kind !== "message") {
    const messages = rpcs
      .messagesSentBetween(item.lane.endpoint, from, to)
      .map(messageItem)
      .filter(Boolean);
    messages.sort((a, b) => Math.abs(a.t - item.t) - Math.abs(b.t - item.t));
    events.push(...messages.slice(0, MAX_TABLE_ROWS));
  }
  return events.sort((a, b) => a.t - b.t);
}

// Returns a list that holds the table of nearby events, or an empty list if there are none.
function nearbyEventsTable(item) {
  const events = findNearbyEvents(item);
  if (events.length === 0) return [];
  // Center the rows on the item. An operation is not in the list, so its rows start at its call.
  const start = Math.max(0, events.indexOf(item) - MAX_NEARBY_EVENTS / 2);
  const rows = events.slice(start, start + MAX_NEARBY_EVENTS).map((event) => {
    let text = event.what;
    if (event.kind === "failure") text = "✗ the failure";
    else if (event.topic) text = `${event.topic}: ${event.what}`;
    return { cells: [formatTime(event.t), event.lane.name, text], item: event, t: event.t };
  });

  const margin = formatDuration(NEARBY_WINDOW_MICROS);
  let caption = `Within ${margin}`;
  if (item.kind === "operation") caption = "While it ran";
  else if (item.end > item.t) caption = `During this, and ${margin} around it`;
  if (events.length > rows.length) caption += `: ${rows.length} of ${events.length}`;
  return [createItemTable(caption, ["time", "lane", "event"], rows)];
}

// Returns the elements that show the command to stop a debugger at a server's item, if there is
// one.
function debuggerCommandSection({ lane, t }) {
  const command = data.simulation?.debug;
  if (!command || lane.kind !== "server") return [];
  return [
    createElement("h3", "To stop here in a debugger, run"),
    createElement("pre", `${command} AT=${toSecondsText(t, 6)} SERVER=${lane.server}`),
  ];
}

// Returns the elements that link the event that the diagnosis points to with the point where the
// test failed, and back. The list is empty for any other item. The recording does not prove that
// one led to the other, so the texts do not say so.
function failureLinks(item) {
  const cause = failureCauseItem();
  const event = data.story[data.cause];
  if (!event || !cause || (item !== cause && item !== failureItem)) return [];
  if (item !== cause) {
    const label = data.rule ? "A rule was broken" : "The hang may have begun";
    const text = `${label} at ${formatTime(event.t)}: ${event.what}`;
    return [createLinkButton(cause, text, { zoomIn: true })];
  }
  const finding = data.rule
    ? `✗ A rule was broken here: ${event.what}.\nThe rule: ${data.rule}.`
    : `✗ The hang may have begun here: ${event.what}.`;
  if (item === failureItem) return [createElement("p", finding, "error")];
  const delay = failureItem.end - event.t;
  const link =
    delay >= 0
      ? `The test failed ${formatDuration(delay)} later`
      : `The test failed on something that happened ${formatDuration(-delay)} earlier`;
  return [
    createElement("p", finding, "error"),
    createLinkButton(failureItem, link, { zoomIn: true }),
  ];
}
