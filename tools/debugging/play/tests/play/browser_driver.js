// Clicks through the pages of `make play`: play.rs adds this, and a list of clicks, to each page that the browser loads. A click is
// [what, what it does, what holds on the page to which it leads]. `pauses`: for how many seconds a person looks at the first pages before the
// click. The browser uses a connection for it that it has opened before.
"use strict";
// The page may load nothing, but lead elsewhere.
const tell = (lines) => location.assign(`/results/${encodeURIComponent(`${lines.join("\n")}\nend`)}`);
// A click that throws leads to no page: without this, the test would only run out of time.
addEventListener("error", (event) => tell([...JSON.parse(sessionStorage.results || "[]"), `FAILED ${location.search} ${event.message}`]));
const $ = (id) => document.getElementById(id),
  game = JSON.parse($("play").textContent),
  { data, lanes } = picture,
  lane = (name) => lanes.find((one) => one.name === name),
  has = (step) => game.steps.some((one) => one.endsWith(` ${step}`)),
  // A button at a lane, or in the box beside the chart.
  press = (text, number = 0) => [...document.querySelectorAll(".acts button, .turn button")].filter((one) => one.textContent === text)[number].click(),
  type = (key) => document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true })),
  pointer = (target, type, x, y) => target.dispatchEvent(new PointerEvent(type, { clientX: x, clientY: y, pointerId: 1, bubbles: true })),
  // Clicks on an instant, in seconds, on the lane of a server.
  pick = (seconds, server = 0) => {
    const canvas = $("chart").querySelector("canvas"),
      box = canvas.getBoundingClientRect(),
      [px, py] = [box.left + picture.x(seconds * 1e6), box.top + lane(`server ${server}`).y + 10];
    canvas.setPointerCapture = () => {};
    for (const event of ["pointerdown", "pointerup"]) pointer(canvas, event, px, py);
  },
  // When somebody led, or a server did.
  leads = (server) => lanes.filter((one) => server === undefined || one.name === `server ${server}`).flatMap((one) => one.bands.filter((band) => band.leads)),
  leaders = () => new Set(leads().map((band) => band.term));

function run(clicks, pauses = []) {
  // Once the page is loaded: what leads away earlier takes its place in the browser's history. Also when the browser shows a page again that it
  // has kept.
  addEventListener("pageshow", () => setTimeout(() => go(clicks, pauses), 50));
}

function go(clicks, pauses) {
  const done = JSON.parse(sessionStorage.results || "[]"),
    check = (what, test) => {
      let yes = false;
      try {
        yes = test();
      } catch (e) {
        what += ` (${e})`;
      }
      done.push(`${yes ? "ok" : `FAILED ${location.search}`} ${what}`);
    };
  if (done.length > 0) check(clicks[done.length - 1][0], clicks[done.length - 1][2]);
  else done.push("ok the first page");
  sessionStorage.results = JSON.stringify(done);
  const next = clicks[done.length - 1];
  if (next && !done.some((line) => line.startsWith("FAILED"))) return setTimeout(next[1], 1000 * (pauses[done.length - 1] || 0));
  tell(done);
}
