// Places the servers of the cluster view and their labels so that none covers another. A box is
// { x, y, width, height } with its center at `x` and `y`. All sizes are multiples of the view's
// font size, so that the stage scales with the window.
"use strict";

const stage = byId("cluster-stage");

// cluster.html has these sizes too.
const SERVER_DIAMETER = 6;
const SMALL_SERVER_DIAMETER = 4.8;
const SERVER_LABEL_WIDTH = 10.8;
const SERVER_LABEL_LINE_HEIGHT = 1.2;
const CLIENTS_CARD_WIDTH = 10;
const CLIENTS_CARD_HEIGHT = 3;

// The space between a server and its label, or the edge of the stage.
const SERVER_MARGIN = 0.5;

// The ring of servers is at most this much wider than it is high, unless the stage is very low.
const MAX_RING_STRETCH = 1.3;
const LOW_RING_WIDTH = 38;

// The stage is as low as its servers allow, within these limits, unless the window has more room.
const MIN_STAGE_HEIGHT = 15;
const MAX_REQUIRED_STAGE_HEIGHT = 40;

// How many of the `labelPlaces` are outside the ring, and how many there are in all.
const OUTER_LABEL_PLACES = 2;
const ALL_LABEL_PLACES = 4;

// The distance between two positions or heights that are tried.
const SEARCH_STEP = 0.5;

// The clients that sent RPCs. They share one card.
let clientLanes;

// The current layout as `arrangeStage` returns it, and the font size in pixels.
let stageLayout = null;
let stageFontPixels;

function resetStageLayout() {
  clientLanes = lanes.filter((lane) => lane.kind === "client" && lane.endpoint >= 0);
  stageLayout = null;
}

const boxAround = ({ x, y }, width, height) => ({ x, y, width, height });

const boxesOverlap = (a, b) =>
  Math.abs(a.x - b.x) < (a.width + b.width) / 2 && Math.abs(a.y - b.y) < (a.height + b.height) / 2;

const isFree = (box, occupied) => !occupied.some((other) => boxesOverlap(box, other));

const isInside = (box, { width, height }) =>
  Math.abs(box.x - width / 2) <= (width - box.width) / 2 + 0.01 &&
  Math.abs(box.y - height / 2) <= (height - box.height) / 2 + 0.01;

// Returns the distance from the top or the bottom of the stage to the nearest server's center.
const ringInset = ({ diameter }) => diameter / 2 + SERVER_MARGIN;

// Returns the boxes of the servers, on a ring that is stretched to the height of the stage.
function serverBoxes(size, ringWidth) {
  const { width, height, diameter } = size;
  const angles = serverLanes.map(({ server }) => (2 * Math.PI * server) / serverLanes.length);
  const maxSine = Math.max(0.1, ...angles.map(Math.sin));
  const maxDepth = Math.max(0.1, ...angles.map((angle) => 1 - Math.cos(angle)));
  const ringHeight = height - 2 * ringInset(size);
  return angles.map((angle) => {
    const x = width / 2 + ((Math.sin(angle) / maxSine) * ringWidth) / 2;
    const y = ringInset(size) + ((1 - Math.cos(angle)) / maxDepth) * ringHeight;
    return boxAround({ x, y }, diameter, diameter);
  });
}

// Returns the possible boxes for a server's label, each with its text alignment. The first two are
// outside the ring.
function labelPlaces({ x, y }, size) {
  const height = SERVER_LABEL_LINE_HEIGHT * (areValuesShown() ? 4 : 3);
  const dx = (size.diameter + SERVER_LABEL_WIDTH) / 2 + SERVER_MARGIN;
  const dy = (size.diameter + height) / 2 + SERVER_MARGIN;
  const place = (center, align) => ({ ...boxAround(center, SERVER_LABEL_WIDTH, height), align });
  const sides = [place({ x: x + dx, y }, "left"), place({ x: x - dx, y }, "right")];
  const ends = [place({ x, y: y - dy }, "center"), place({ x, y: y + dy }, "center")];
  if (x < size.width / 2 - 1) sides.reverse();
  if (y > size.height / 2) ends.reverse();
  return [sides[0], ...ends, sides[1]];
}

// Arranges the servers, their labels and the clients. `size` has the `width` and the `height` of
// the stage, and the `diameter` of a server. The ring is as wide as it can be with all labels
// outside it, because the messages travel inside it. Labels go inside only if they must.
function arrangeStage(size) {
  const widest = Math.min(
    size.width - SERVER_LABEL_WIDTH,
    Math.max(LOW_RING_WIDTH, MAX_RING_STRETCH * (size.height - 2 * ringInset(size))),
  );
  for (const placeCount of [OUTER_LABEL_PLACES, ALL_LABEL_PLACES]) {
    for (let ringWidth = widest; ringWidth > widest / 2; ringWidth -= SEARCH_STEP) {
      const arrangement = arrangeAroundRing(size, ringWidth, placeCount);
      if (arrangement.fits) return arrangement;
    }
  }
  return arrangeAroundRing(size, widest, ALL_LABEL_PLACES);
}

// Tries the first `placeCount` places for each label.
function arrangeAroundRing(size, ringWidth, placeCount) {
  const servers = serverBoxes(size, ringWidth);
  const boxes = [...servers];
  const takeFirstFree = (places) => {
    const box = places.find((place) => isInside(place, size) && isFree(place, boxes)) ?? places[0];
    boxes.push(box);
    return box;
  };
  const corners = [CLIENTS_CARD_HEIGHT / 2, size.height - CLIENTS_CARD_HEIGHT / 2].map((y) =>
    boxAround({ x: CLIENTS_CARD_WIDTH / 2, y }, CLIENTS_CARD_WIDTH, CLIENTS_CARD_HEIGHT),
  );
  const clients = clientLanes.length > 0 ? takeFirstFree(corners) : corners[0];
  const labels = servers.map((server) =>
    takeFirstFree(labelPlaces(server, size).slice(0, placeCount)),
  );
  const fits = boxes.every(
    (box, index) => isInside(box, size) && isFree(box, boxes.slice(0, index)),
  );
  const hasInnerLabels = placeCount > OUTER_LABEL_PLACES;
  return { ...size, servers, labels, clients, boxes, fits, hasInnerLabels };
}

// Makes the stage high enough for its servers, and arranges them. They are small if large ones
// would crowd the stage. Returns false without doing anything if its size is unchanged.
function layOutStage() {
  const fontPixels = parseFloat(getComputedStyle(stage).fontSize);
  const measure = () => ({
    width: stage.clientWidth / fontPixels,
    height: stage.clientHeight / fontPixels,
  });
  const size = measure();
  if (stageLayout?.width === size.width && stageLayout.height === size.height) return false;
  const arrangeSmall = (height) =>
    arrangeStage({ width: size.width, height, diameter: SMALL_SERVER_DIAMETER });
  let height = MIN_STAGE_HEIGHT;
  while (height < MAX_REQUIRED_STAGE_HEIGHT && !arrangeSmall(height).fits) height += SEARCH_STEP;
  stage.style.minHeight = `${height}em`;
  stageFontPixels = fontPixels;
  const available = measure();
  stageLayout = arrangeStage({ ...available, diameter: SERVER_DIAMETER });
  if (!stageLayout.fits || stageLayout.hasInnerLabels) stageLayout = arrangeSmall(available.height);
  // The labels may fit at one height, but not at a greater one.
  if (!stageLayout.fits) stageLayout = { ...arrangeSmall(height), ...available };
  stage.classList.toggle("crowded", stageLayout.diameter === SMALL_SERVER_DIAMETER);
  return true;
}

const cardCenter = (lane) =>
  lane.kind === "server" ? stageLayout.servers[lane.server] : stageLayout.clients;

function moveCenterTo(element, { x, y }) {
  element.style.left = `${x}em`;
  element.style.top = `${y}em`;
}

// Returns the point at this fraction of the way from the edge of one card to the edge of another,
// and `offset` to the right of that line.
function pointBetween(fromLane, toLane, fraction, offset = 0) {
  const from = cardCenter(fromLane);
  const to = cardCenter(toLane);
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const length = Math.hypot(dx, dy) || 1;
  const insideCard = Math.min((stageLayout.diameter / 2 + SERVER_MARGIN) / length, 0.5);
  const along = insideCard + fraction * (1 - 2 * insideCard);
  return {
    x: from.x + dx * along - (dy / length) * offset,
    y: from.y + dy * along + (dx / length) * offset,
  };
}

// Returns `box` or, if it would cover an occupied box, a copy that is moved by at most `reach`.
// Returns undefined if there is no such place on the stage.
function findFreePlace(box, occupied, reach) {
  for (let shift = 0; shift <= reach; shift += SEARCH_STEP) {
    const place = [
      { ...box, y: box.y + shift },
      { ...box, y: box.y - shift },
      { ...box, x: box.x + shift },
      { ...box, x: box.x - shift },
    ].find((moved) => isInside(moved, stageLayout) && isFree(moved, occupied));
    if (place) return place;
  }
  return undefined;
}
