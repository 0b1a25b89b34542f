// Fills in what stands around the chart, and starts the page: the other files only declare what they have.
"use strict";

// A method's name without its service, if no other method has the same.
function shortName(method) {
  const last = (name) => name.split(".").pop();
  return messages.methods.filter((name) => last(name) === last(method)).length === 1 ? last(method) : method;
}

function fillIn() {
  document.body.classList.add(data.failed ? "failed" : "passed");
  document.querySelector("h1").textContent = data.description || data.name;
  $("verdict").textContent = data.failed ? `✗ FAILED after ${(end / 1e6).toFixed(1)} s` : "✓ passed";
  $("message").textContent = message;
  const lines = message.split("\n").length;
  $("more").hidden = lines <= 4;
  $("more").textContent = `all ${lines} lines`;
  $("failure").hidden = !data.failed;
  $("remarks").hidden = data.remarks.length === 0;
  $("remarks").textContent = data.remarks.join("\n");
  const topics = [...new Set(lanes.flatMap(({ items }) => items.flatMap((item) => item.topic || [])))].sort(),
    options = (names, text) => names.map((name) => new Option(text(name), name));
  $("topic").append(new Option("all lines", ""), new Option("no lines", "none"), ...options(topics, String));
  $("method").parentElement.hidden = messages.count === 0;
  const hasHeartbeats = messages.outcomes.some(({ heartbeat }) => heartbeat);
  if (hasHeartbeats) $("method").append(new Option("no heartbeats", BUSY));
  $("method").append(new Option("all", ""), new Option("none", "none"), ...options(messages.methods, shortName));
  if (data.sought) {
    $("find").value = data.sought;
    find(data.sought);
  }
}

prepareLanes();
readColours();
fillIn();
chooseMethod($("method").value);
tellStory();
listen();
resize();
whole();
if (!goToPlace()) {
  if (data.failed) goToFailure();
  else $("said").replaceChildren(element("p", "Nothing is selected. Click an operation, or use the arrow keys in the chart."));
}
showLogs();
draw();
document.body.dataset.openedAfter = String(Math.round(performance.now()));
// For tests of this page.
window.picture = { data, lanes, view, x, time, showLogsAt, draw, zoom, look, whole, go, itemAt, messages, messageItem, clientsIn, causeOf, arrows: () => frame.arrows, free: () => frame.free, selected: () => selected };
