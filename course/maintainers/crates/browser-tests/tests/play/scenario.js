// Adds a step after the faults of a scenario of 2000 ms, when the run takes no more steps.
/* global assert, assertEqual, report, textOf, typeSteps */

await typeSteps("2.001 crash 1");
assert(report.data.end > 2.001e6, "a run that goes on");
assertEqual(textOf("#result"), "inconclusive: 1 step missed");
