// Recognizes client IDs in log lines and payloads, and links them to the clients' lanes. A client
// ID is the number, usually random, that a clerk puts in its requests.
"use strict";

// Matches a decimal or hexadecimal number that is not part of a longer word or of a fraction.
const STANDALONE_NUMBER = /(^|[^\w.])(0x[0-9a-f]+|\d+)(?![\w.])/gi;

// Matches text that ends with a label such as "client_id: ".
const CLIENT_ID_LABEL = /(client|clerk)[\w ]{0,8}[:=(\s]{0,3}$/i;

// A shorter number could be anything, so it counts as a client ID only if it has a label.
const MIN_UNLABELED_ID_DIGITS = 4;

// Returns the clients whose IDs appear in a text, each as [id, lane].
function findMentionedClients(text) {
  const lanesByClientId = new Map(data.clientIds.map(([id, name]) => [id, laneNamed(name)]));
  const clients = new Map();
  for (const match of text.matchAll(STANDALONE_NUMBER)) {
    const [, separator, number] = match;
    const id = BigInt(number).toString();
    const lane = lanesByClientId.get(id);
    if (!lane) continue;
    const precedingText = text.slice(0, match.index + separator.length);
    if (id.length >= MIN_UNLABELED_ID_DIGITS || CLIENT_ID_LABEL.test(precedingText))
      clients.set(id, lane);
  }
  return [...clients];
}

// Returns a list that holds the table of the clients that a text mentions, or an empty list if it
// mentions none. Each row selects the client's operation closest to `time`.
function mentionedClientsTable(text, time) {
  const clients = findMentionedClients(text).slice(0, MAX_TABLE_ROWS);
  if (clients.length === 0) return [];
  const rows = clients.map(([id, lane]) => {
    const item = nearestItem(lane, time);
    const activity = item ? `${item.what} ${item.result || ""}` : "";
    return { cells: [id, lane.name, activity], item };
  });
  return [
    createItemTable(
      "Clients in this text",
      ["ID", "client", "operation at the time"],
      rows,
      "clients",
    ),
  ];
}
