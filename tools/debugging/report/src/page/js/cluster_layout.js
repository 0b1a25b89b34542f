// Places the cards of the cluster view so that none covers another. All sizes are in CSS pixels,
// and a box is { x, y, width, height } with its center at `x` and `y`.
"use strict";

const stage = byId("cluster-stage");

// The sizes of the cards. cluster.html has the same values.
const CARD_WIDTH = 200;
const CARD_HEIGHT = 74;
const CLIENTS_CARD_HEIGHT = 46;

// The badge with a server's faults extends this far above its card.
const BADGE_HEIGHT = 12;

// The stage is as low as its cards allow, within these limits, unless the window has more room.
const MIN_STAGE_HEIGHT = 240;
const MAX_REQUIRED_STAGE_HEIGHT = 500;

// The distance between two positions or heights that are tried.
const SEARCH_STEP = 8;

// The clients that sent RPCs. They share one card.
const clientLanes = lanes.filter(
  (lane) => lane.kind === "client" && rpcs.endpoints.includes(lane.name),
);

// The current layout, as `arrangeCards` returns it.
let cardLayout = null;

const boxAround = ({ x, y }, width, height) => ({ x, y, width, height });

const boxesOverlap = (a, b) =>
  Math.abs(a.x - b.x) < (a.width + b.width) / 2 && Math.abs(a.y - b.y) < (a.height + b.height) / 2;

const isFree = (box, occupied) => !occupied.some((other) => boxesOverlap(box, other));

// Returns the box of a server's card together with its badge.
const serverBox = ({ x, y }) =>
  boxAround({ x, y: y - BADGE_HEIGHT / 2 }, CARD_WIDTH, CARD_HEIGHT + BADGE_HEIGHT);

// Returns the centers of the servers' cards, on a ring that is stretched to fill the stage.
function ringCenters(width, height) {
  const angles = serverLanes.map(({ server }) => (2 * Math.PI * server) / serverLanes.length);
  const maxSine = Math.max(0.1, ...angles.map(Math.sin));
  const maxDepth = Math.max(0.1, ...angles.map((angle) => 1 - Math.cos(angle)));
  const top = CARD_HEIGHT / 2 + BADGE_HEIGHT;
  const bottom = height - CARD_HEIGHT / 2 - 4;
  return angles.map((angle) => ({
    x: width / 2 + ((Math.sin(angle) / maxSine) * (width - CARD_WIDTH - 8)) / 2,
    y: top + ((1 - Math.cos(angle)) / maxDepth) * (bottom - top),
  }));
}

// Arranges the cards on a stage of this size. The clients get the first free corner on the left.
function arrangeCards(width, height) {
  const servers = ringCenters(width, height);
  const boxes = servers.map(serverBox);
  const corners = [CLIENTS_CARD_HEIGHT / 2, height - CLIENTS_CARD_HEIGHT / 2].map((y) =>
    boxAround({ x: CARD_WIDTH / 2, y }, CARD_WIDTH, CLIENTS_CARD_HEIGHT),
  );
  const clients = corners.find((corner) => isFree(corner, boxes)) ?? corners[0];
  if (clientLanes.length > 0) boxes.push(clients);
  const fits = boxes.every((box, index) => isFree(box, boxes.slice(0, index)));
  return { width, height, servers, clients, boxes, fits };
}

// Makes the stage high enough for its cards, and arranges them. Does nothing if its size is the
// same as before.
function layOutStage() {
  const width = stage.clientWidth;
  if (cardLayout?.width === width && cardLayout.height === stage.clientHeight) return;
  let height = MIN_STAGE_HEIGHT;
  while (height < MAX_REQUIRED_STAGE_HEIGHT && !arrangeCards(width, height).fits)
    height += SEARCH_STEP;
  stage.style.minHeight = `${height}px`;
  cardLayout = arrangeCards(stage.clientWidth, stage.clientHeight);
}

const cardCenter = (lane) =>
  lane.kind === "server" ? cardLayout.servers[lane.server] : cardLayout.clients;

const cardBoxes = () => [...cardLayout.boxes];

// Returns `box` or, if it would cover an occupied box, a copy that is moved by at most `reach`.
// Returns undefined if there is no such place on the stage.
function findFreePlace(box, occupied, reach) {
  const isOnStage = ({ x, y }) =>
    Math.abs(x - cardLayout.width / 2) <= (cardLayout.width - box.width) / 2 &&
    Math.abs(y - cardLayout.height / 2) <= (cardLayout.height - box.height) / 2;
  for (let shift = 0; shift <= reach; shift += SEARCH_STEP) {
    const place = [
      { ...box, y: box.y + shift },
      { ...box, y: box.y - shift },
      { ...box, x: box.x + shift },
      { ...box, x: box.x - shift },
    ].find((moved) => isOnStage(moved) && isFree(moved, occupied));
    if (place) return place;
  }
  return undefined;
}
