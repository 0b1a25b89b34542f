// The actions on servers, messages, clients and the network. Each one adds a step at the cursor.
"use strict";

// A step's effect shows this long after its time, so the cursor moves on by as much.
const STEP_EFFECT_MICROS = 200;

// In the timeline, the cursor moves on by a tenth of the view instead, up to this much.
const MAX_CURSOR_ADVANCE_MICROS = 300000;

const PAUSE_SECONDS = 1;
const DELAY_SECONDS = 0.3;

// Formats a time for a step. The cluster view rounds up to 100 µs, so that a step comes after the
// event on the screen. The timeline uses enough decimals to resolve one pixel.
function formatStepTime(time) {
  if (cluster.isOpen()) return String(Math.ceil(Math.round(time) / 100) / 1e4);
  const secondsPerPixel = (report.xToTime(1) - report.xToTime(0)) / MICROS_PER_SECOND;
  const decimals = Math.min(6, Math.max(2, Math.ceil(-Math.log10(secondsPerPixel))));
  // Converting to a number and back removes trailing zeros.
  return String(Number((Math.max(0, time) / MICROS_PER_SECOND).toFixed(decimals)));
}

function addSteps(...actions) {
  const seconds = formatStepTime(cursorTime());
  const advance = cluster.isOpen()
    ? STEP_EFFECT_MICROS
    : Math.min(MAX_CURSOR_ADVANCE_MICROS, (report.view.to - report.view.from) / 10);
  const steps = [...requested.steps, ...actions.map((action) => `${seconds} ${action}`)];
  return changeRun({ steps }, seconds * MICROS_PER_SECOND + advance);
}

// Actions on servers.

// Returns a command that no step has started yet. The first one is 101.
function unusedCommand() {
  const commandOf = (step) => Number(step.match(/start \d+ (\d+)/)?.[1] ?? 0);
  return 1 + Math.max(100, ...requested.steps.map(commandOf));
}

// Returns the actions that are possible on a server at the cursor, as { key, label, perform }.
function serverActions(server) {
  const { role, group } = cluster.serverState(server, cursorTime());
  if (role === "down")
    return [{ key: "c", label: "Restart", perform: () => addSteps(`restart ${server}`) }];
  const action = (key, label, step) => ({ key, label, perform: () => addSteps(step) });
  const command = unusedCommand();
  return [
    run.commands === "start" &&
      action("s", `Start command ${command}`, `start ${server} ${command}`),
    action("c", "Crash", `crash ${server}`),
    group === "alone"
      ? action("x", "Reconnect", `join ${server}`)
      : action("x", "Isolate", `cut ${server}`),
    action("e", "Make it the leader", `elect ${server}`),
    action("", `Pause for ${PAUSE_SECONDS} s`, `pause ${server} ${PAUSE_SECONDS}`),
  ].filter(Boolean);
}

// Actions on messages.

// Returns the words with which a step finds a message. See `MessageTarget` in steps.rs.
function messageTarget({ key, rpc }) {
  const { requestNames, firstId, ids } = report.data.messages;
  if (requestNames.length === 0) return `rpc ${ids[rpc] ?? firstId + rpc}`;
  const { from, to, endpoints } = report.rpcs;
  const serverNames = serverLanes().map((lane) => lane.name);
  // All clients count as one sender.
  const senderOf = (number) => serverNames.indexOf(endpoints[from[number]]);
  const isNamesake = (name, other) =>
    name === requestNames[rpc] && to[other] === to[rpc] && senderOf(other) === senderOf(rpc);
  const number = requestNames.slice(0, rpc + 1).filter(isNamesake).length;
  return `${isReply(key) ? "reply" : "request"} ${requestNames[rpc]} ${number}`;
}

// Returns the parts of a step that names a message: its time, its endpoints and its target.
function nameMessage(message) {
  const endpoints = [message.lane, message.receiverLane].map((end) => end.server ?? "client");
  return {
    seconds: message.t / MICROS_PER_SECOND,
    route: endpoints.join(" "),
    target: messageTarget(message),
  };
}

// Returns the actions that are possible on a message, as { key, label, perform }. There are none if
// it is lost anyway.
function messageActions(message) {
  const { rpcs } = report;
  if (rpcs.deliveryTime(message.key) === NEVER && rpcs.outcome(message.rpc).failed) return [];
  const { seconds, route, target } = nameMessage(message);
  const action = (key, label, step) => ({
    key,
    label,
    perform: () => changeRun({ steps: [...requested.steps, `${seconds} ${step} ${target}`] }),
  });
  return [
    action("l", "Drop", `lose ${route}`),
    action("h", `Delay by ${DELAY_SECONDS} s`, `hold ${route} ${DELAY_SECONDS}`),
  ];
}

function selectedMessageActions() {
  const item = report.selectedItem();
  if (item?.kind !== "message") return [];
  // In the cluster view, a message stays selected after it has arrived.
  if (cluster.isOpen() && !document.querySelector(".message.selected")) return [];
  return messageActions(item);
}

// Actions of clients.

function installClientControls() {
  byId("client-controls").hidden = run.commands !== "operate";
  for (const verb of ["put", "append", "get"]) {
    appendButton(byId("client-controls"), verb, async () => {
      const [client, key, value] = ["client", "key", "value"].map((id) => byId(id).value.trim());
      if (verb === "get") return addSteps(`get ${client} ${key}`);
      // Suggest the next letter, so that the writes can be told apart.
      if (/^[a-y]$/.test(value)) byId("value").value = String.fromCharCode(value.charCodeAt(0) + 1);
      return addSteps(`${verb} ${client} ${key} ${value}`);
    });
  }
}

// Actions on the network.

// The servers that the user has chosen for one side of a partition, or null if the user is not
// making one.
let partitionSide = null;

function setPartitionSide(servers) {
  partitionSide = servers;
  cluster.holdClock("partition", servers !== null);
  byId("partition").textContent = servers ? "Split" : "Partition";
  byId("partition").setAttribute("aria-pressed", servers !== null);
  document.querySelectorAll(".server-card").forEach((card, server) => {
    card.classList.toggle("chosen", Boolean(servers?.includes(server)));
  });
  cluster.selectServer(null);
  cluster.setPrompt(
    servers && "Click the servers for one side of the partition. Then click Split.",
  );
}

function toggleInPartitionSide(server) {
  const others = partitionSide.filter((other) => other !== server);
  setPartitionSide(others.length < partitionSide.length ? others : [...others, server]);
}

// Starts making a partition, or completes it.
function advancePartition() {
  if (!cluster.isOpen()) cluster.open();
  const chosen = partitionSide;
  setPartitionSide(chosen ? null : []);
  if (!chosen || chosen.length === 0) return;
  const others = serverLanes().filter(({ server }) => !chosen.includes(server));
  if (others.length === 0) showNotice("A partition needs a server on each side.");
  else
    addSteps(`split ${chosen.sort().join(" ")} | ${others.map((lane) => lane.server).join(" ")}`);
}

const healNetwork = () => addSteps("heal");
