// Searches for text in the items, the messages and the event history.
"use strict";

let searchText = "";

// All matches, sorted by time. A message is stored as its key rather than as an item, because there
// can be very many of them.
let searchMatches = [];

// For each RPC, whether it matches.
let isMatchingRpc = new Uint8Array();

// The sorted send times of the matching RPCs.
let matchingRpcTimes = [];

// Returns whether an item's own text contains the search text.
function matchesSearch(item) {
  return (
    searchText !== "" &&
    (item.what.includes(searchText) || (item.result || "").includes(searchText))
  );
}

const isMessageKey = (match) => typeof match === "number";

const matchTime = (match) => (isMessageKey(match) ? rpcs.sent[rpcNumber(match)] : match.t);

// Returns the position of the selected item among the matches, or -1.
function selectedMatchIndex() {
  if (!selected) return -1;
  return searchMatches.indexOf(selected.kind === "message" ? selected.key : selected);
}

function runSearch(text) {
  searchText = text;
  // A matching line in the event history makes its item a match.
  const eventItems = data.story
    .map((event, index) => text !== "" && event.what.includes(text) && itemForEvent(index))
    .filter(Boolean);
  const items = new Set([
    ...lanes.flatMap((lane) =>
      lane.items.filter((item) => matchesSearch(item) && passesLogFilter(item)),
    ),
    ...eventItems.filter((item) => item.kind !== "message"),
  ]);
  const eventMessages = eventItems.filter((item) => item.kind === "message");
  const keys = text === "" ? [] : findMatchingMessages(text, eventMessages);

  isMatchingRpc = new Uint8Array(rpcs.count);
  for (const key of keys) isMatchingRpc[rpcNumber(key)] = 1;
  matchingRpcTimes = keys.map(matchTime);
  searchMatches = [...items].concat(keys).sort((a, b) => matchTime(a) - matchTime(b));
  showSearchStatus();
  requestRedraw();
}

// Returns the keys of the matching messages, at most one per RPC. A request matches by its method,
// arguments or outcome, and a reply by its payload. The items in `knownMatches` always match.
function findMatchingMessages(text, knownMatches) {
  const containsText = (candidate) => Boolean(candidate?.includes(text));
  const methodMatches = rpcs.methods.map(containsText);
  const outcomeMatches = rpcs.outcomes.map((outcome) => containsText(outcome.what));
  const knownKeysByRpc = new Map(knownMatches.map((item) => [item.rpc, item.key]));
  const keys = [];
  for (let rpc = 0; rpc < rpcs.count; rpc++) {
    if (!isMethodShown(rpc) || !endpointLanes[rpcs.from[rpc]] || !endpointLanes[rpcs.to[rpc]])
      continue;
    const { args, reply } = rpcs.payloads(rpc);
    const requestMatches =
      methodMatches[rpcs.method[rpc]] ||
      containsText(args) ||
      outcomeMatches[rpcs.outcomeIndex[rpc]];
    if (knownKeysByRpc.has(rpc)) keys.push(knownKeysByRpc.get(rpc));
    else if (requestMatches) keys.push(requestKey(rpc));
    else if (containsText(reply)) keys.push(replyKey(rpc));
  }
  return keys;
}

// Moves from the selected item to the previous (-1) or next (1) match, wrapping around at the ends.
function revealAdjacentMatch(direction) {
  const count = searchMatches.length;
  if (count === 0) return;
  const currentIndex = selectedMatchIndex();
  let index = currentIndex + direction;
  if (currentIndex < 0) {
    const firstLater = selected ? lowerBound(searchMatches, selected.t, matchTime) : 0;
    index = direction > 0 ? firstLater : firstLater - 1;
  }
  const match = searchMatches[(index + count) % count];
  const item = isMessageKey(match) ? messageItem(match) : match;
  revealItem(item, { zoomIn: isTooSmallToSee(item, 1 / 100) });
  showSearchStatus();
}

function showSearchStatus() {
  const status = byId("search-status");
  const index = selectedMatchIndex();
  const position = index >= 0 ? `${index + 1} of ` : "";
  status.textContent = searchText === "" ? "" : position + pluralize(searchMatches.length, "hit");
  status.title = `${matchingRpcTimes.length} in messages.`;
  if (rpcs.count > rpcs.payloadList.length) {
    status.title +=
      ` Arguments and replies were searched only for the ${rpcs.payloadList.length} of` +
      ` ${rpcs.count} RPCs that are closest to the failure.`;
  }
  byId("previous-match").disabled = searchMatches.length === 0;
  byId("next-match").disabled = searchMatches.length === 0;
}
