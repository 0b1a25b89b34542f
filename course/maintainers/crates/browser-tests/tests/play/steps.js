// Runs steps that must have the same result without a test, with a TEST and with a SCENARIO. The
// run must have at most five servers, and elect a leader by 1.5 s.
/* global assert, assertEqual, report, runCases, steps, textOf, typeSteps */

await runCases({
  async "an error names the mistake, and the run stays"() {
    await typeSteps("1.5 heal");
    assertEqual(report.data.missedSteps, []);
    const mistakes = {
      "1 crash 5": "the servers are 0 to",
      "1 heal with leader 7": "the servers are 0 to",
      "0 servers 10": "1 to 9 servers",
      "1 pause 1 1000": '"1000" is not a number of seconds from 0 to',
      "1,5 crash 1": '"1,5" is not a number of seconds',
      "1 get 100 x": '"100" is not the number of a client',
    };
    for (const [step, reason] of Object.entries(mistakes)) {
      await typeSteps(step);
      const notice = textOf("#notice pre");
      assertEqual([steps(), report.data.failed], [["1.5 heal"], false]);
      assert(notice.startsWith(`the step "${step}" `) && notice.includes(reason), notice);
    }
  },

  async "every action can expect its leaders"() {
    await typeSteps("1.5 heal with no leader; 1.5 wait with no leader");
    assertEqual(textOf("#result"), "inconclusive: 2 steps missed");
  },
});
