// The controls of `make play`, on the page of a run. Each click opens the page of another run: its address holds the seed and the steps.
"use strict";
(() => {
  const $ = (id) => document.getElementById(id),
    game = JSON.parse($("play").textContent),
    { data, lanes, view, x, time, look, whole, selected, showLogsAt, free } = window.picture,
    chart = $("chart"),
    NAMES = 126,
    servers = lanes.filter((lane) => lane.kind === "server");
  const make = (tag, text, className, parent) => {
    const made = document.createElement(tag);
    made.textContent = text;
    made.className = className;
    if (parent) parent.append(made);
    return made;
  };

  // Where the next step goes: the selected instant, in microseconds, and the server of the lane that was clicked last.
  let now = 1.5e6,
    server = 0,
    last = null;

  // A time as a step has it: as exact as a pixel is.
  const exact = (t) => {
    const pixel = (view.to - view.from) / 1e6 / Math.max(1, chart.clientWidth - NAMES);
    return String(Number((Math.max(0, t) / 1e6).toFixed(Math.min(6, Math.max(2, Math.ceil(-Math.log10(pixel)))))));
  };

  // Opens the run with these steps at the instant `next`. The browser's back button comes back to this run and this instant.
  function open(steps, seed = game.seed, next = now) {
    const isWhole = view.from <= 0 && view.to >= data.end,
      keep = (run, now) => sessionStorage.setItem(run, JSON.stringify({ now, server, view: isWhole ? null : [view.from, view.to] })),
      // As game.rs writes it, so that a run has one address: only what an address would take for something else is encoded.
      run = `?seed=${seed}&steps=${steps.join(";").replace(/[^\w.;: -]/gu, encodeURIComponent).replace(/ /g, "+")}`;
    keep(location.search, now);
    keep(run, next);
    location.assign(run);
  }
  // The next turn is a little later: what the step did can be seen there.
  const add = (act, at = exact(now)) =>
    open([...game.steps, `${at} ${act}`], game.seed, at * 1e6 + Math.min(3e5, (view.to - view.from) / 10));

  // Whether a server is up, and whether it is cut off, right after the selected instant.
  const AT_ONCE = 2000;
  const isNow = (band) => band.t <= now + AT_ONCE && now + AT_ONCE < band.until;
  const isUp = (i) => !servers[i].bands.some((band) => band.kind === "down" && isNow(band));
  function isCut(i) {
    const network = lanes.find((lane) => lane.kind === "network"),
      groups = network.items.filter((item) => item.kind === "groups" && item.t <= now + AT_ONCE).pop();
    return isUp(i) && groups?.letters?.[i] === "alone";
  }

  // The command that nobody has started yet.
  const newCommand = () => 1 + Math.max(100, ...game.steps.map((step) => Number((step.match(/start \d+ (\d+)/) || [])[1] || 0)));
  const acts = {
    c: ["crash", "restart", isUp, (i) => add(`${isUp(i) ? "crash" : "restart"} ${i}`)],
    x: ["cut", "join", (i) => !isCut(i), (i) => add(`${isCut(i) ? "join" : "cut"} ${i}`)],
    s: ["start", "start", () => true, (i) => add(`start ${i} ${newCommand()}`)],
    e: ["elect", "elect", () => true, (i) => add(`elect ${i}`)],
  };
  if (game.commands !== "start") delete acts.s;

  // The selected message, as a step names it.
  const ends = ({ lane, other }) => [lane, other].map((one) => (one.kind === "server" ? one.number : "client")).join(" ");
  const onMessage = (act, more = "") => {
    const item = selected();
    if (item && item.kind === "message") add(`${act} ${ends(item)}${more}`, String(item.t / 1e6));
  };

  // What stands at the lanes' names.
  const rows = servers.map((lane) => {
    const row = make("div", "", "acts", chart);
    for (const [key, [, , , act]] of Object.entries(acts)) {
      const button = make("button", "", "", row);
      button.dataset.key = key;
      button.title = `${lane.name} at the selected instant (key ${key})`;
      button.addEventListener("click", () => act(lane.number));
    }
    return row;
  });
  const net = make("div", "", "acts", chart);
  const split = make("button", "split…", "", net);
  make("button", "heal", "", net).addEventListener("click", () => add("heal"));
  split.addEventListener("click", () => {
    // The leader with one other server on one side, and the others on the other.
    const all = servers.map((lane) => lane.number),
      leads = (lane) => lane.bands.some((band) => band.leads && band.t <= now && now < band.until),
      leader = Math.max(0, servers.findIndex(leads)),
      few = [leader, (leader + 1) % all.length].slice(0, Math.max(1, Math.floor((all.length - 1) / 2))),
      groups = prompt("Who reaches whom?", `${few.join(" ")} | ${all.filter((i) => !few.includes(i)).join(" ")}`);
    if (groups) add(`split ${groups}`);
  });

  // The steps on the time line: drag one to move it.
  const line = make("div", "", "");
  line.id = "steps";
  chart.before(line);
  const clock = make("b", "", "", line);
  make("i", "your steps", "", line);
  const chips = game.steps.map((step, i) => {
    const [at, ...words] = step.split(" "),
      chip = make("div", words.join(" "), "step", line),
      others = game.steps.filter((_, other) => other !== i);
    chip.title = `${step}: click it to select its instant, or drag it to another time`;
    make("span", "✕", "", chip).title = "remove this step";
    let from = null;
    chip.addEventListener("pointerdown", (event) => {
      if (event.target !== chip) return;
      from = event.clientX;
      chip.setPointerCapture(event.pointerId);
    });
    chip.addEventListener("pointermove", (event) => {
      if (from !== null) chip.style.transform = `translateX(${event.clientX - from}px)`;
    });
    chip.addEventListener("pointerup", (event) => {
      const moved = from === null ? 0 : event.clientX - from;
      from = null;
      if (Math.abs(moved) > 3) open([...others, `${exact(time(x(at * 1e6) + moved))} ${words.join(" ")}`]);
    });
    chip.addEventListener("click", (event) => {
      event.stopPropagation();
      if (event.target !== chip) return open(others);
      now = at * 1e6;
      place();
    });
    return [chip, at * 1e6];
  });

  // The box above what is said about the selection.
  const turn = make("div", "", "turn");
  $("detail").prepend(turn);
  const hint = make("p", "", "", turn);
  const forMessage = make("p", "", "", turn);
  make("button", "Lose this message", "", forMessage).addEventListener("click", () => onMessage("lose"));
  forMessage.append(" ");
  make("button", "Hold it back", "", forMessage).addEventListener("click", () => onMessage("hold", ` ${seconds.value}`));
  forMessage.append(" for ");
  const seconds = make("input", "", "", forMessage);
  seconds.value = "0.3";
  seconds.size = 3;
  forMessage.append(" s");
  if (game.commands === "operate") {
    const client = make("p", "client ", "", turn),
      [who, key, value] = [["client", "0"], ["key", "x"], ["value", String.fromCharCode(97 + (game.steps.length % 26))]].map(([name, text]) => {
        const field = make("input", "", "", client);
        field.setAttribute("aria-label", name);
        field.title = name;
        field.value = text;
        field.size = 2;
        client.append(" ");
        return field;
      });
    for (const act of ["put", "append", "get"]) {
      make("button", act, "", client).addEventListener("click", () =>
        add(`${act} ${who.value} ${key.value}${act === "get" ? "" : ` ${value.value}`}`),
      );
      client.append(" ");
    }
  }
  const later = make("p", "", "", turn);
  make("button", "Go on for 2 s more", "", later).addEventListener("click", () =>
    open([...game.steps.filter((step) => !step.endsWith(" wait")), `${(data.end / 1e6).toFixed(1)} wait`]),
  );
  later.append(" ");
  make("button", "Another seed", "", later).addEventListener("click", () => open(game.steps, 1 + Math.floor(Math.random() * 1e6)));
  // What the servers said to the steps: refused, lost.
  for (const { t, lane, topic, what } of lanes.flatMap(({ items }) => items)) {
    if (topic === "play") make("p", `${(t / 1e6).toFixed(4)} s, ${lane.name}: ${what}`, "", turn);
  }
  const all = make("details", "", "", turn);
  make("summary", "All steps as text, and the command that replays this run", "", all);
  const text = make("textarea", game.steps.join("\n"), "", all);
  text.setAttribute("aria-label", "All steps");
  text.rows = Math.min(12, game.steps.length + 2);
  make("button", "Run these", "", all).addEventListener("click", () => open(text.value.split(/[;\n]/).map((one) => one.trim()).filter(Boolean)));
  make("pre", data.simulation.replay, "", all);

  // Puts everything where its time and its lane are in the picture.
  let shown = null;
  function place() {
    if (shown !== now) {
      shown = now;
      showLogsAt(now);
    }
    if (selected() && selected() !== last) {
      last = selected();
      now = last.t;
      if (last.lane.kind === "server") server = last.lane.number;
    }
    // A button covers nothing, and stands only at a lane whose name can be seen.
    const [top, bottom] = free(),
      isFree = (lane) => lane.y >= top - 1 && lane.y + 37 <= bottom;
    servers.forEach((lane, i) => {
      rows[i].style.top = `${lane.y + 20}px`;
      rows[i].hidden = !isFree(lane);
      Object.values(acts).forEach(([yes, no, isSo], n) => (rows[i].children[n].textContent = isSo(i) ? yes : no));
    });
    const network = lanes.find((lane) => lane.kind === "network");
    net.hidden = !network || !isFree(network);
    if (network) net.style.top = `${network.y + 19}px`;
    clock.textContent = `▸ ${exact(now)} s`;
    mark.style.left = `${x(now) - 1}px`;
    mark.hidden = x(now) < NAMES;
    // Three rows, so that steps that are near each other can be read.
    const taken = [0, 0, 0];
    for (const [chip, t] of chips) {
      const fits = taken.findIndex((right) => right <= x(t)),
        row = fits < 0 ? taken.indexOf(Math.min(...taken)) : fits,
        left = Math.max(x(t), x(t) < NAMES ? 0 : taken[row]);
      chip.hidden = left < NAMES - 1;
      chip.style.left = `${left}px`;
      chip.style.top = `${2 + 17 * row}px`;
      if (!chip.hidden) taken[row] = left + chip.offsetWidth;
    }
    const item = selected();
    forMessage.hidden = !item || item.kind !== "message";
    hint.textContent = `Your turn at ${exact(now)} s: press a button at a server's name, or click another instant in the chart first. A click on a message offers to lose it. The browser's back button undoes.`;
  }
  const mark = make("div", "", "", chart);
  mark.id = "now";

  // A click anywhere selects the instant under it, whatever else it selects.
  let down = null;
  const pick = (event) => {
    const px = event.clientX - chart.getBoundingClientRect().left;
    if (px < NAMES) return;
    last = selected();
    now = time(px);
    const y = event.clientY - chart.getBoundingClientRect().top,
      lane = servers.find((one) => y >= one.y && y < one.y + one.height);
    if (lane) server = lane.number;
    place();
  };
  const canvas = chart.querySelector("canvas");
  canvas.addEventListener("pointerdown", (event) => (down = event.clientX));
  canvas.addEventListener("pointerup", (event) => {
    if (Math.abs(event.clientX - down) <= 4) pick(event);
  });
  line.addEventListener("click", pick);
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input, select, textarea")) return;
    if (acts[event.key]) acts[event.key][3](server);
    if (event.key === "l") onMessage("lose");
    if (event.key === "h") onMessage("hold", ` ${seconds.value}`);
  });
  chart.addEventListener("drawn", place);

  const kept = JSON.parse(sessionStorage.getItem(location.search));
  if (kept) {
    ({ now, server } = kept);
    last = selected();
    // Not where the address leads: that may be the beginning of a band that was clicked.
    if (!data.failed) kept.view ? look(...kept.view) : whole();
  }
  dispatchEvent(new Event("resize"));
  place();
})();
