// Adds the controls of `make play` to the report of a run. The URL holds the run's seed and steps,
// so each control works by navigating to the URL of a modified run.
//
// Times are microseconds, except in the text of a step, where they are seconds.
"use strict";
(() => {
  const MICROS_PER_SECOND = 1e6;

  // A button's label reflects the server's state this long after the cursor, so that a step at the
  // cursor's own time has taken effect.
  const STEP_EFFECT_DELAY_MICROS = 2000;

  // After a step is added, the cursor moves forward by at most this much.
  const MAX_CURSOR_ADVANCE_MICROS = 300000;
  const CLUSTER_CURSOR_ADVANCE_MICROS = 200;

  // A run opens this long after its first election, when the followers know about the leader.
  const OPENING_DELAY_MICROS = 20000;

  // In the cluster view, a step's time has this many decimals.
  const CLUSTER_STEP_DECIMALS = 4;

  // How long the cluster view's menu pauses a server.
  const PAUSE_SECONDS = 1;

  // The step bar has several rows, so that steps that are close together remain readable.
  const STEP_BAR_ROWS = 3;
  const STEP_ROW_HEIGHT = 20;

  // The height of the button next to a server's name.
  const LANE_BUTTON_HEIGHT = 18;

  const { report } = window;
  const { NAME_COLUMN_WIDTH, cluster, data, lanes, view, timeToX, xToTime } = report;
  // The seed, the steps and the other settings from `controls_html` in session.rs.
  const run = JSON.parse(document.getElementById("play").textContent);
  const timeline = document.getElementById("timeline");
  const serverLanes = lanes.filter((lane) => lane.kind === "server");
  const networkLane = lanes.find((lane) => lane.kind === "network");

  // The next step is added at `cursorTime`. Keyboard shortcuts apply to `cursorServer`.
  let cursorTime = 0;
  let cursorServer = 0;

  // The last selected item that the cursor has dealt with. It follows each new selection once.
  let handledSelection = null;

  function appendElement(parent, tag, text = "", className = "") {
    const element = document.createElement(tag);
    element.textContent = text;
    element.className = className;
    return parent.appendChild(element);
  }

  function appendButton(parent, label, handleClick) {
    const button = appendElement(parent, "button", label);
    button.addEventListener("click", handleClick);
    return button;
  }

  // Navigation.

  // Formats a time for a step, with enough decimals to resolve one pixel at the current zoom level.
  function formatStepTime(time) {
    const plotWidth = Math.max(1, timeline.clientWidth - NAME_COLUMN_WIDTH);
    const secondsPerPixel = (view.to - view.from) / MICROS_PER_SECOND / plotWidth;
    const decimals = cluster.isOpen()
      ? CLUSTER_STEP_DECIMALS
      : Math.min(6, Math.max(2, Math.ceil(-Math.log10(secondsPerPixel))));
    // The cluster view rounds up, so that a step comes after the event that is on the screen.
    const unit = MICROS_PER_SECOND / 10 ** decimals;
    const rounded = cluster.isOpen() ? Math.ceil(Math.round(time) / unit) * unit : time;
    // Converting to a number and back removes trailing zeros.
    return String(Number((Math.max(0, rounded) / MICROS_PER_SECOND).toFixed(decimals)));
  }

  // Encodes a run in the same way as `to_url_query` in session.rs, so that each run has one URL.
  function toUrlQuery(seed, steps) {
    const encodedSteps = steps
      .join(";")
      .replace(/[^\w.;: -]/gu, encodeURIComponent)
      .replace(/ /g, "+");
    return `?seed=${seed}&steps=${encodedSteps}`;
  }

  // Saves the cursor and the view, for when the page with this URL query is next loaded.
  function saveViewState(query, time) {
    const showsWholeRun = view.from <= 0 && view.to >= data.end;
    const state = {
      time,
      server: cursorServer,
      isClusterOpen: cluster.isOpen(),
      range: showsWholeRun ? null : [view.from, view.to],
    };
    sessionStorage.setItem(query, JSON.stringify(state));
  }

  // Returns a time shortly after the first leader was elected, or 0 if there was none.
  function openingTime() {
    const leaderBands = serverLanes.flatMap((lane) => lane.bands.filter((band) => band.leads));
    if (leaderBands.length === 0) return 0;
    return Math.min(...leaderBands.map((band) => band.t)) + OPENING_DELAY_MICROS;
  }

  function restoreViewState() {
    const state = JSON.parse(sessionStorage.getItem(location.search));
    handledSelection = report.selectedItem();
    cursorServer = state?.server ?? 0;
    if (state && !data.failed) {
      // Override the view that the URL's fragment chose, which may be the start of a clicked band.
      if (state.range) report.showTimeRange(...state.range);
      else report.showWholeTest();
    }
    cursorTime = state?.time ?? handledSelection?.t ?? openingTime();
    if (serverLanes.length === 0) return;
    // The report of a failed run has already opened the cluster view at the failure's cause.
    if (state?.isClusterOpen === false) {
      if (cluster.isOpen()) cluster.close();
    } else if (!data.failed) {
      cluster.open(cursorTime);
    }
  }

  // Opens the run with these steps. The browser's back button returns to the current run and
  // cursor.
  function openRun(steps, { seed = run.seed, nextCursorTime = cursorTime } = {}) {
    const query = toUrlQuery(seed, steps);
    saveViewState(location.search, cursorTime);
    saveViewState(query, nextCursorTime);
    location.assign(query);
  }

  // Opens the run with one more step, and moves the cursor a little past it, to where its effect
  // shows. The cluster view stays close to the step, so that the user can play the consequences.
  function addStep(action, seconds = formatStepTime(cursorTime)) {
    const advance = cluster.isOpen()
      ? CLUSTER_CURSOR_ADVANCE_MICROS
      : Math.min(MAX_CURSOR_ADVANCE_MICROS, (view.to - view.from) / 10);
    openRun([...run.steps, `${seconds} ${action}`], {
      nextCursorTime: seconds * MICROS_PER_SECOND + advance,
    });
  }

  // Actions on servers and on the network.

  function isDownAtCursor(server) {
    const time = cursorTime + STEP_EFFECT_DELAY_MICROS;
    return serverLanes[server].bands.some(
      (band) => band.kind === "down" && band.t <= time && time < band.until,
    );
  }

  function isIsolatedAtCursor(server) {
    const time = cursorTime + STEP_EFFECT_DELAY_MICROS;
    const partition = networkLane.items
      .filter((item) => item.kind === "groups" && item.t <= time)
      .pop();
    return !isDownAtCursor(server) && partition?.letters?.[server] === "alone";
  }

  // Returns a command that no step has started yet. The first one is 101.
  function unusedCommand() {
    const commands = run.steps.map((step) => Number(step.match(/start \d+ (\d+)/)?.[1] ?? 0));
    return 1 + Math.max(100, ...commands);
  }

  // The actions on a server, by keyboard shortcut. Each function returns the verb of the step that
  // the action adds at the cursor.
  const serverVerbs = {
    c: (server) => (isDownAtCursor(server) ? "restart" : "crash"),
    x: (server) => (isIsolatedAtCursor(server) ? "join" : "cut"),
    s: () => "start",
    e: () => "elect",
  };
  if (run.commands !== "start") delete serverVerbs.s;

  function addServerStep(key, server) {
    const verb = serverVerbs[key](server);
    addStep(verb === "start" ? `start ${server} ${unusedCommand()}` : `${verb} ${server}`);
  }

  // Returns the entries of a server's menu, as { label, perform }.
  function serverActions(server) {
    const labels = {
      crash: "Crash",
      restart: "Restart",
      cut: "Isolate",
      join: "Reconnect",
      start: `Start command ${unusedCommand()}`,
      elect: "Make it the leader",
    };
    const toAction = (key) => ({
      label: labels[serverVerbs[key](server)],
      perform: () => addServerStep(key, server),
    });
    if (isDownAtCursor(server)) return [toAction("c")];
    const pause = () => addStep(`pause ${server} ${PAUSE_SECONDS}`);
    return [
      ...Object.keys(serverVerbs).map(toAction),
      { label: `Pause for ${PAUSE_SECONDS} s`, perform: pause },
    ];
  }

  // Asks for a partition. The suggestion puts the leader in a minority.
  function promptForSplit() {
    const servers = serverLanes.map((lane) => lane.server);
    const isLeaderAtCursor = (lane) =>
      lane.bands.some((band) => band.leads && band.t <= cursorTime && cursorTime < band.until);
    const leader = Math.max(0, serverLanes.findIndex(isLeaderAtCursor));
    const minority = servers.length >= 5 ? [leader, (leader + 1) % servers.length] : [leader];
    const majority = servers.filter((server) => !minority.includes(server));
    const groups = prompt(
      "Enter the groups of servers, separated by |",
      `${minority.join(" ")} | ${majority.join(" ")}`,
    );
    if (groups) addStep(`split ${groups}`);
  }

  // Creates the button next to a server's name in the timeline, which opens the server's menu.
  function createLaneButton({ name, server }) {
    const button = appendButton(timeline, "…", () =>
      timeline.dispatchEvent(new CustomEvent("picked", { detail: { server, button } })),
    );
    button.className = "lane-button";
    button.setAttribute("aria-label", `Add a step for ${name}`);
    return button;
  }

  // Actions on messages.

  // Adds a step for the selected message. Does nothing if the selected item is not a message.
  function addMessageStep(verb, ...extraWords) {
    const item = report.selectedItem();
    if (item?.kind !== "message") return;
    const endpoints = [item.lane, item.receiverLane].map((lane) =>
      lane.kind === "server" ? lane.server : "client",
    );
    addStep([verb, ...endpoints, ...extraWords].join(" "), String(item.t / MICROS_PER_SECOND));
  }

  const loseSelectedMessage = () => addMessageStep("lose");
  const holdSelectedMessage = () => addMessageStep("hold", panel.holdSecondsInput.value);

  const messageActions = () => [
    { label: "Drop", perform: loseSelectedMessage },
    { label: `Delay by ${panel.holdSecondsInput.value} s`, perform: holdSelectedMessage },
  ];

  // The step bar above the timeline, which shows each step as a draggable chip.

  function createStepBar() {
    const element = document.createElement("div");
    element.id = "step-bar";
    element.addEventListener("click", moveCursorToPointer);
    timeline.before(element);
    const cursorLabel = appendElement(element, "b");
    appendElement(element, "i", "your steps");
    const chips = run.steps.map((step, index) => createStepChip(element, step, index));
    return { cursorLabel, chips };
  }

  function createStepChip(bar, step, index) {
    const [seconds, ...actionWords] = step.split(" ");
    const time = seconds * MICROS_PER_SECOND;
    const action = actionWords.join(" ");
    const otherSteps = run.steps.filter((_, other) => other !== index);
    const chip = appendElement(bar, "div", action, "step");
    chip.title = `${step}: click to select its time, or drag it to another time`;
    const removeButton = appendElement(chip, "span", "✕");
    removeButton.title = "Remove this step";

    let dragStartX = null;
    chip.addEventListener("pointerdown", (event) => {
      if (event.target === removeButton) return;
      dragStartX = event.clientX;
      chip.setPointerCapture(event.pointerId);
    });
    chip.addEventListener("pointermove", (event) => {
      if (dragStartX !== null) chip.style.transform = `translateX(${event.clientX - dragStartX}px)`;
    });
    chip.addEventListener("pointerup", (event) => {
      const dx = dragStartX === null ? 0 : event.clientX - dragStartX;
      dragStartX = null;
      if (Math.abs(dx) <= 3) return;
      const newTime = xToTime(timeToX(time) + dx);
      openRun([...otherSteps, `${formatStepTime(newTime)} ${action}`]);
    });
    chip.addEventListener("click", (event) => {
      event.stopPropagation();
      if (event.target === removeButton) {
        openRun(otherSteps);
      } else {
        moveCursorTo(time);
      }
    });
    return { chip, time };
  }

  // Puts each chip at its time, in the first row that has room. If none has, the chip shrinks to a
  // tick below the rows.
  function positionStepChips() {
    const rowEnds = new Array(STEP_BAR_ROWS).fill(0);
    for (const { chip, time } of stepBar.chips) {
      const x = timeToX(time);
      const freeRow = rowEnds.findIndex((end) => end <= x);
      const hasRoom = freeRow >= 0;
      chip.hidden = x < NAME_COLUMN_WIDTH - 1;
      chip.classList.toggle("tick", !hasRoom);
      chip.style.left = `${x}px`;
      chip.style.top = `${2 + STEP_ROW_HEIGHT * (hasRoom ? freeRow : STEP_BAR_ROWS)}px`;
      if (hasRoom && !chip.hidden) rowEnds[freeRow] = x + chip.offsetWidth;
    }
  }

  // The control panel at the top of the details pane.

  function createControlPanel() {
    const element = document.createElement("div");
    element.className = "control-panel";
    document.getElementById("details").prepend(element);
    const hint = appendElement(element, "p");

    const messageControls = appendElement(element, "p");
    appendButton(messageControls, "Drop this message", loseSelectedMessage);
    messageControls.append(" ");
    appendButton(messageControls, "Delay it", holdSelectedMessage);
    messageControls.append(" by ");
    const holdSecondsInput = appendElement(messageControls, "input");
    holdSecondsInput.value = "0.3";
    messageControls.append(" s");

    if (run.commands === "operate") appendClientControls(element);
    appendRunControls(element);
    const stepRows = appendStepList(element);
    const feedbackRows = appendStepFeedback(element);
    appendStepEditor(element);
    return { hint, messageControls, holdSecondsInput, stepRows, feedbackRows };
  }

  function appendClientControls(parent) {
    const row = appendElement(parent, "p", "client ");
    const appendField = (name, initialValue) => {
      const field = appendElement(row, "input");
      field.setAttribute("aria-label", name);
      field.title = name;
      field.value = initialValue;
      row.append(" ");
      return field;
    };
    const client = appendField("client", "0");
    const key = appendField("key", "x");
    // Suggest a different letter for each step, so that the writes can be told apart.
    const value = appendField(
      "value",
      String.fromCharCode("a".charCodeAt(0) + (run.steps.length % 26)),
    );
    for (const verb of ["put", "append", "get"]) {
      appendButton(row, verb, () => {
        const action = `${verb} ${client.value} ${key.value}`;
        addStep(verb === "get" ? action : `${action} ${value.value}`);
      });
      row.append(" ");
    }
  }

  function appendRunControls(parent) {
    const networkRow = appendElement(parent, "p");
    appendButton(networkRow, "Partition…", promptForSplit);
    networkRow.append(" ");
    appendButton(networkRow, "Heal the network", () => addStep("heal"));
    const row = appendElement(parent, "p");
    appendButton(row, "Run 2 s longer", () => {
      // A run continues for 2 s after its last step.
      const otherSteps = run.steps.filter((step) => !step.endsWith(" wait"));
      openRun([...otherSteps, `${(data.end / MICROS_PER_SECOND).toFixed(1)} wait`]);
    });
    row.append(" ");
    appendButton(row, "Another seed", () =>
      openRun(run.steps, { seed: 1 + Math.floor(Math.random() * 1e6) }),
    );
  }

  // Lists the steps with buttons to jump to or remove them. Returns a { row, time } for each step.
  function appendStepList(parent) {
    const list = appendElement(parent, "ul");
    list.id = "step-list";
    return run.steps.map((step, index) => {
      const time = step.split(" ")[0] * MICROS_PER_SECOND;
      const row = appendElement(list, "li");
      appendButton(row, step.replace(" ", " s: "), () => moveCursorTo(time));
      const remove = () => openRun(run.steps.filter((_, other) => other !== index));
      appendButton(row, "✕", remove).setAttribute("aria-label", `Remove the step ${step}`);
      return { row, time };
    });
  }

  // Lists the log lines that report how steps turned out, such as a rejected command. Returns a
  // { row, time } for each line.
  function appendStepFeedback(parent) {
    const items = lanes.flatMap((lane) => lane.items).filter((item) => item.topic === "play");
    return items.map(({ t, lane, what }) => {
      const seconds = (t / MICROS_PER_SECOND).toFixed(4);
      return { row: appendElement(parent, "p", `${seconds} s, ${lane.name}: ${what}`), time: t };
    });
  }

  function appendStepEditor(parent) {
    const editor = appendElement(parent, "details");
    appendElement(editor, "summary", "All steps as text, and the command that replays this run");
    const textArea = appendElement(editor, "textarea", run.steps.join("\n"));
    textArea.setAttribute("aria-label", "All steps");
    textArea.rows = Math.min(12, run.steps.length + 2);
    appendButton(editor, "Run these", () => {
      const steps = textArea.value.split(/[;\n]/).map((step) => step.trim());
      openRun(steps.filter(Boolean));
    });
    appendElement(editor, "pre", data.simulation.replay);
  }

  // Keeping the controls up to date.

  // The time for which the report's log table was last updated.
  let logTableTime = null;

  function moveCursorTo(time) {
    cursorTime = time;
    if (cluster.isOpen()) cluster.seek(time);
    else updateControls();
  }

  // Aligns the controls with the timeline and the cursor. Runs after every redraw.
  function updateControls() {
    const selected = report.selectedItem();
    if (selected && selected !== handledSelection) {
      handledSelection = selected;
      cursorTime = selected.t;
      if (selected.lane.kind === "server") cursorServer = selected.lane.server;
    }
    if (cluster.isOpen()) cursorTime = cluster.time();
    for (const { row, time } of panel.stepRows) row.classList.toggle("future", time > cursorTime);
    for (const { row, time } of panel.feedbackRows) row.hidden = time > cursorTime;
    if (logTableTime !== cursorTime) {
      logTableTime = cursorTime;
      report.pinLogTime(cursorTime);
      scrollStepList();
    }
    positionLaneButtons();
    positionStepChips();
    cursorLine.style.left = `${timeToX(cursorTime) - 1}px`;
    cursorLine.hidden = timeToX(cursorTime) < NAME_COLUMN_WIDTH;
    const seconds = formatStepTime(cursorTime);
    stepBar.cursorLabel.textContent = `▸ ${seconds} s`;
    panel.messageControls.hidden = selected?.kind !== "message";
    const target = cluster.isOpen() ? "a server" : "the button next to a server's name";
    panel.hint.textContent =
      `To add a step at ${seconds} s, click ${target} or a message. ` +
      "To undo, use the browser's back button.";
  }

  // Scrolls the list of steps so that it ends two steps after the cursor.
  function scrollStepList() {
    const pastSteps = panel.stepRows.filter(({ time }) => time <= cursorTime).length;
    const { row } = panel.stepRows.slice(0, pastSteps + 2).pop() ?? {};
    if (!row) return;
    const list = row.parentElement;
    list.scrollTop = row.offsetTop + row.offsetHeight - list.clientHeight;
  }

  // Puts a button next to each server's name, and hides those that would cover something else.
  function positionLaneButtons() {
    const { top, bottom } = report.uncoveredRange();
    for (const lane of serverLanes) {
      const button = laneButtons[lane.server];
      button.style.top = `${lane.top + 1}px`;
      button.hidden = lane.top < top - 1 || lane.top + LANE_BUTTON_HEIGHT > bottom;
    }
  }

  // Moves the cursor to the clicked time, even if the click also selected an item.
  function moveCursorToPointer(event) {
    const bounds = timeline.getBoundingClientRect();
    const x = event.clientX - bounds.left;
    const y = event.clientY - bounds.top;
    if (x < NAME_COLUMN_WIDTH) return;
    handledSelection = report.selectedItem();
    cursorTime = xToTime(x);
    const lane = serverLanes.find(({ top, height }) => y >= top && y < top + height);
    if (lane) cursorServer = lane.server;
    updateControls();
  }

  function handleKeyDown(event) {
    if (
      event.ctrlKey ||
      event.metaKey ||
      event.altKey ||
      event.target.matches("input, select, textarea")
    )
      return;
    if (serverVerbs[event.key]) addServerStep(event.key, cursorServer);
    if (event.key === "l") loseSelectedMessage();
    if (event.key === "h") holdSelectedMessage();
  }

  function installEventListeners() {
    const canvas = timeline.querySelector("canvas");
    let pressX = null;
    canvas.addEventListener("pointerdown", (event) => {
      pressX = event.clientX;
    });
    canvas.addEventListener("pointerup", (event) => {
      const isClick = Math.abs(event.clientX - pressX) <= 4;
      if (isClick) moveCursorToPointer(event);
    });
    window.addEventListener("keydown", handleKeyDown);
    timeline.addEventListener("drawn", updateControls);
    document.getElementById("cluster").addEventListener("moved", updateControls);
  }

  // Only a lab test can pass. Any other run can show only that nothing went wrong this time.
  function showVerdict() {
    if (data.failed || run.isLabTest) return;
    const hasHadLeader = serverLanes.some((lane) => lane.bands.some((band) => band.leads));
    document.getElementById("result").textContent = hasHadLeader ? "no violation" : "no leader";
    document.body.classList.toggle("passed", hasHadLeader);
    // The message is the test's last line of output, which says "Passed".
    document.getElementById("message").textContent = hasHadLeader
      ? ""
      : "No server became the leader in this run.";
    document.getElementById("expand-message").hidden = true;
  }

  const laneButtons = serverLanes.map(createLaneButton);
  const stepBar = createStepBar();
  const panel = createControlPanel();
  const cursorLine = appendElement(timeline, "div");
  cursorLine.id = "time-cursor";

  showVerdict();
  installEventListeners();
  restoreViewState();
  // The controls changed the layout, so have the report fit its log table again.
  window.dispatchEvent(new Event("resize"));
  updateControls();

  // The interface for action_menu.js and exercises.js.
  window.play = { run, appendElement, appendButton, openRun, serverActions, messageActions };
})();
