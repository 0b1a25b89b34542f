// Clients by their numbers: which client a text means that has the number by which a client calls itself.
"use strict";

const clientsByNumber = new Map(data.clientIds.map(([number, name]) => [number, lanes.find((lane) => lane.name === name)]));

// The clients whose numbers are in a text, each as [number, lane].
function clientsIn(text) {
  const found = new Map();
  for (const match of text.matchAll(/(^|[^\w.])(0x[0-9a-f]+|\d+)(?![\w.])/gi)) {
    const number = BigInt(match[2]).toString(),
      lane = clientsByNumber.get(number);
    // A short number can be anything, unless it stands behind the word.
    const isSaid = number.length >= 4 || /(client|clerk)[\w ]{0,8}[:=(\s]{0,3}$/i.test(text.slice(0, match.index + match[1].length));
    if (lane && isSaid) found.set(number, lane);
  }
  return [...found];
}

// A table of the clients whose numbers are in a text. A click selects what the client did at a time.
function clientTable(text, t) {
  const clients = clientsIn(text).slice(0, MOST_LISTED);
  if (clients.length === 0) return [];
  const items = clients.map(([, lane]) => nearest(lane, t)),
    rows = clients.map(([number, lane], i) => [number, lane.name, items[i] ? `${items[i].what} ${items[i].result || ""}` : ""]);
  return [table("Clients in this text", ["number", "client", "what it did then"], rows, items, "clients")];
}
