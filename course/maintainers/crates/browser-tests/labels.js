// Adds the yellow labels to the screenshot docs/reading-failures.png. Pass this file to
// `course/maintainers/survey draw`.
"use strict";

const SCREENSHOT_LABELS = [
  { selector: "header", top: 76, right: 60, text: "why the test failed" },
  { selector: "#timeline", top: 330, right: 330, text: "timeline: leaders, terms and RPCs" },
  { selector: "#logs", top: 58, right: 330, text: "the logs if each server followed Figure 2" },
];

report.cluster.close();
for (const { selector, top, right, text } of SCREENSHOT_LABELS) {
  const section = document.querySelector(selector);
  section.style.position = "relative";
  const label = section.appendChild(document.createElement("b"));
  label.textContent = text;
  label.style = `position: absolute; top: ${top}px; right: ${right}px; padding: 2px 10px;
    border-radius: 10px; background: #ffd84d; color: #000; font: 600 13px system-ui`;
}
