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

// Removes the service from a method name, so that "Raft.RequestVote" becomes "RequestVote".
const withoutServiceName = (method) => method.split(".").pop();

function createElement(tag, text, className) {
  const element = document.createElement(tag);
  if (text !== undefined) element.textContent = text;
  if (className) element.className = className;
  return element;
}
