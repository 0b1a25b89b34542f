// Small functions for formatting values and for creating DOM elements.
"use strict";

const MICROS_PER_SECOND = 1e6;

const byId = (id) => document.getElementById(id);

// Returns text such as "1 RPC" or "2 RPCs".
const pluralize = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

// Converts microseconds to a number of seconds with this many decimal places.
const toSecondsText = (micros, decimals) => (micros / MICROS_PER_SECOND).toFixed(decimals);

const formatTime = (micros) => `${toSecondsText(micros, 6)} s`;

function formatDuration(micros) {
  if (micros >= MICROS_PER_SECOND) return `${toSecondsText(micros, 3)} s`;
  if (micros >= 1000) return `${(micros / 1000).toFixed(2)} ms`;
  return `${micros} µs`;
}

const truncate = (text, maxLength) =>
  text.length > maxLength ? `${text.slice(0, maxLength)}…` : text;

// Shortens a text to `maxLength` characters, as in "12…89".
function omitMiddle(text, maxLength) {
  if (text.length <= maxLength) return text;
  const headLength = maxLength >> 1;
  return `${text.slice(0, headLength)}…${text.slice(text.length - maxLength + headLength + 1)}`;
}

const measuringContext = document.createElement("canvas").getContext("2d");

// Returns the width of a text in the page's font, in multiples of the font size.
function measureText(text, weight = 400) {
  measuringContext.font = `${weight} 16px system-ui, sans-serif`;
  return measuringContext.measureText(text).width / 16;
}

const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

// Returns text such as "1, 2 and 4".
function listWithAnd(words) {
  if (words.length < 2) return words.join("");
  return `${words.slice(0, -1).join(", ")} and ${words[words.length - 1]}`;
}

// Removes the service from a method name, so that "Raft.RequestVote" becomes "RequestVote".
const withoutServiceName = (method) => method.split(".").pop();

function createElement(tag, text, className) {
  const element = document.createElement(tag);
  if (text !== undefined) element.textContent = text;
  if (className) element.className = className;
  return element;
}

// Leaves an element alone if it already has this text, so that a click survives a redraw.
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}
