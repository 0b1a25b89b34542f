// Reads the values and the verdict of Lab 3.
/* global askDriver, assert, assertEqual, runCases, seek, selectAll, steps, textOf, typeSteps,
   waitUntil */

async function readAnswers() {
  await waitUntil(() => !textOf("#answers").includes("not been asked"));
  return textOf("#answers");
}

const isCutOff = (element) => element.scrollWidth > element.clientWidth;

await runCases({
  async "the page's own steps fit beside any of the user's"() {
    await seek(2);
    await typeSteps(`1 put 99 x a; ${"1 wait;".repeat(199)}`);
    assertEqual(steps().length, 200);
    assert((await readAnswers()).endsWith('x="a"'), textOf("#answers"));
  },

  async "a service that could not be asked is not cleared"() {
    const everyClient = Array.from({ length: 100 }, (_, client) => `1 join client ${client}`);
    await typeSteps(`1 put 0 x a; ${everyClient.join(";")}`);
    await readAnswers();
    assertEqual(textOf("#result"), "inconclusive: your service could not be asked");
  },

  async "all values are in sight"() {
    const puts = ["north", "south", "east", "west"].map((key) => `1 put 0 ${key} value-of-${key}`);
    await typeSteps(puts.join(";"));
    await readAnswers();
    await askDriver("screenshot", "four-keys");
    const cutOff = selectAll(".values, #answers, #cluster-logs b").find(isCutOff);
    assert(!cutOff, `to see all of ${cutOff?.textContent}`);
    const pairs = document.body.innerText.match(/(\w+)=value-of-\1/g);
    assertEqual(new Set(pairs).size, 4, "expected values:");
  },
});
