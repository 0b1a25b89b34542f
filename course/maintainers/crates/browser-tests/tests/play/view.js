// Changes a run of three Raft servers in ways that must leave the rest as it is.
/* global askDriver, assert, assertEqual, cards, centerOf, cluster, play, report, runCases, seek,
   selectAll, sendMouseEvent, settle, steps, textOf, typeSteps */

async function chooseExercise(number) {
  const menu = document.querySelector("#exercise select");
  menu.value = number;
  menu.dispatchEvent(new Event("change"));
  await settle();
}

await runCases({
  async "leaving an exercise returns to the earlier run"() {
    await seek(0.7);
    for (const number of [1, 2, 0]) await chooseExercise(number);
    assertEqual([play.run().seed, cards().length, cluster.time()], ["7", 3, 0.7e6]);
  },

  async "different commands look different"() {
    const commands = ["10001", "10002", "7000000001000000007", "7000000002000000007"];
    await typeSteps(`0 servers 3; 0 elect 0; ${commands.map((c) => `1 start 0 ${c};`).join("")}`);
    const assertDistinct = (selector, count) => {
      const cells = selectAll(selector).filter((cell) => cell.scrollWidth <= cell.clientWidth);
      assertEqual(new Set(cells.map((cell) => cell.textContent)).size, count, `in ${selector}:`);
    };
    await seek(1.5);
    cluster.close();
    await askDriver("screenshot", "long-commands-timeline");
    assertDistinct("#logs td.entry", 4);
    await typeSteps("0 servers 3; 0 elect 0; 1 start 0 10001; 1 start 0 10002");
    cluster.open(1.5e6);
    await askDriver("screenshot", "long-commands");
    assertDistinct("#cluster-logs b", 2);
  },

  async "red marks the first difference between the logs"() {
    const starts = "1 start 0 101; 1.1 crash 2; 1.2 start 0 102; 1.3 start 0 103";
    await typeSteps(`0 servers 3; 0 elect 0; ${starts}`);
    cluster.open();
    const { items } = report.lanes.find((lane) => lane.server === 0);
    report.revealItem(items.find(({ kind, index }) => kind === "start" && index === 3));
    const red = getComputedStyle(document.getElementById("cut-links")).stroke;
    const redHeadings = (table) =>
      selectAll(`${table} .heading`)
        .filter((heading) => getComputedStyle(heading).color === red)
        .map((heading) => heading.textContent);
    await askDriver("screenshot", "difference");
    assertEqual(redHeadings("#cluster-logs"), ["2"]);
    cluster.close();
    assertEqual(redHeadings("#logs"), ["2"]);
  },

  async "dragging a step leaves the cursor alone"() {
    await typeSteps("0 servers 3; 1 crash 1");
    cluster.open(2e6);
    cluster.close();
    report.showWholeTest();
    report.drawTimeline();
    const cursor = textOf("#step-bar b");
    const chip = selectAll(".step").pop();
    const grip = { x: chip.getBoundingClientRect().left + 6, y: centerOf(chip).y };
    const goal = { x: grip.x + 40, y: grip.y };
    await sendMouseEvent("mousePressed", grip);
    await sendMouseEvent("mouseMoved", goal);
    await sendMouseEvent("mouseReleased", goal);
    await settle();
    assert(steps()[1] !== "1 crash 1", "a later crash");
    assertEqual(textOf("#step-bar b"), cursor);
  },
});
