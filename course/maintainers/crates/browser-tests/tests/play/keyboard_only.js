// Uses the page of Lab 2 without a mouse.
/* global askDriver, assert, assertEqual, cluster, isVisible, play, pressKey, report, runCases,
   seek, selectAll, steps, stepUntil, typeSteps, waitUntil */

const SHIFT = 8;
const hasFocus = (selector) => document.activeElement.matches(selector);

function assertFocus(selector) {
  const { activeElement } = document;
  const isShown = hasFocus(selector) && activeElement.offsetWidth > 0;
  assert(isShown, `the focus on ${selector}, not on ${activeElement.cloneNode().outerHTML}`);
}

async function tabTo(selector, modifiers = 0) {
  for (let count = 0; !hasFocus(selector); count++) {
    assert(count < 60, `Tab to reach ${selector}`);
    await pressKey("Tab", modifiers);
  }
}

async function press(selector, modifiers = 0) {
  await tabTo(selector, modifiers);
  await pressKey("Enter");
}

async function startFrom(text) {
  await pressKey("Escape");
  if (cluster.isPlaying()) document.getElementById("cluster-play").click();
  if (document.body.matches(".details-open")) await pressKey("d");
  cluster.open();
  await typeSteps(text);
  await seek(1.2);
  // The next Tab goes to the first control of the page.
  Object.assign(document.querySelector("h1"), { tabIndex: -1 }).focus();
}

await runCases({
  async "a menu closes when the user turns to something else"() {
    await startFrom("0 elect 0");
    await press(".server-card");
    await pressKey("ArrowDown");
    await askDriver("screenshot", "menu-by-keyboard");
    assertFocus("#action-menu button:nth-of-type(2)");
    await press("#cluster-play");
    assert(!isVisible("#action-menu"), "a closed menu");
    await waitUntil(() => cluster.time() > 1.2e6);
    await pressKey("Enter");
    for (const key of ["Escape", "d"]) {
      await press(".server-card", SHIFT);
      await pressKey(key);
      assert(!isVisible("#action-menu"), `${key} to close the menu`);
      assertFocus(".server-card");
    }
  },

  async "the focus stays in the list of steps"() {
    await startFrom("1 cut 1; 1.1 heal");
    await press("#step-list [aria-label^=Remove]");
    assertEqual(steps(), ["1.1 heal"]);
    assertFocus("#step-list [aria-label^=Remove]");
    await pressKey("Enter");
    assertFocus("#steps-panel, #step-list");
  },

  async "the focus stays on a dropped message"() {
    await startFrom("0 elect 0");
    await stepUntil(() => selectAll(".message").length > 0);
    await press(".message");
    const { key } = document.querySelector(".message.selected").dataset;
    await pressKey("Enter");
    assertFocus(`.message.lost[data-key="${key}"]`);
    await pressKey("ArrowRight");
    assertFocus("#cluster-stage, .message");
  },

  async "the focus follows a change of view"() {
    await startFrom("");
    await press("#close-cluster");
    assertFocus("#timeline");
    await press("#open-cluster", SHIFT);
    assertFocus("#cluster-stage");
  },

  async "the tables can be reached"() {
    await startFrom("0 elect 0; 1 start 0 101; 1.1 start 0 102");
    await pressKey("v");
    await tabTo("#logs td");
    await pressKey("ArrowRight");
    await pressKey("Enter");
    assertEqual(report.selectedItem().index, 2, "the selected entry:");
    assertFocus("#logs td");
    await tabTo("#details tbody tr");
    await pressKey("ArrowDown");
    await askDriver("screenshot", "table-by-keyboard");
    const selected = report.selectedItem();
    await pressKey("Enter");
    assert(report.selectedItem() !== selected, "another item");
    assertFocus("#details tbody tr");
  },

  async "the arrow keys go on choosing from a list"() {
    await startFrom("");
    await tabTo("#exercise select");
    for (const exercise of [1, 2]) {
      await pressKey("ArrowDown");
      assertEqual(play.run().exercise, exercise);
      assertFocus("#exercise select");
    }
    await tabTo("#cluster-speed");
    await pressKey("ArrowDown");
    assertFocus("#cluster-speed");
  },

  async "a button that disappears leaves the focus nearby"() {
    await startFrom("");
    await typeSteps("1 jump");
    await press("#close-notice");
    assertFocus("#cluster-stage");
  },
});
