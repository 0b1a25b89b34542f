// Keeps the keyboard's focus in the page. Parts of the page are replaced or hidden all the time,
// and a browser forgets the focus when that happens to its element.
"use strict";

/* global byId, isClusterOpen */
/* exported isKeyboardInUse, linkWithArrowKeys, installFocusKeeper */

// Whether the latest input came from the keyboard, and not from a pointer.
let isKeyboardInUse = false;

/**
 * The element that last had the focus, and its ancestors from the inside out. Each `position` is
 * the element's among the `findPeers` of that ancestor.
 * @type {{ element: HTMLElement, ancestors: { ancestor: HTMLElement, position: number }[] } | null}
 */
let lastFocus = null;

// The parts of the page that are too large to count as the neighborhood of an element.
const LAYOUT_ELEMENTS = "html, body, main, aside, footer, header *";

/** @param {Element} element */
const isUsable = (element) => element.getClientRects().length > 0 && !element.matches(":disabled");

// Returns the elements inside `ancestor` that can take the focus, and have the tag of `element`.
/** @param {HTMLElement} ancestor @param {HTMLElement} element */
function findPeers(ancestor, element) {
  /** @type {NodeListOf<HTMLElement>} */
  const focusable = ancestor.querySelectorAll("button, [tabindex]");
  return Array.from(focusable).filter((other) => other.tagName === element.tagName);
}

/** @param {HTMLElement} element */
function rememberFocus(element) {
  lastFocus = { element, ancestors: [] };
  for (let ancestor = element.parentElement; ancestor; ancestor = ancestor.parentElement) {
    const position = findPeers(ancestor, element).indexOf(element);
    lastFocus.ancestors.push({ ancestor, position });
  }
}

// Returns where the focus goes if its element is gone. That is the element that replaced it, or
// else the nearest part of the page that remains, or else the view. A hidden or disabled button has
// no replacement, because pressing Enter again must not press another button.
/** @param {NonNullable<typeof lastFocus>} lost @returns {HTMLElement} */
function findNextFocus({ element, ancestors }) {
  const nearest = ancestors.find(({ ancestor }) => isUsable(ancestor));
  if (!nearest || nearest.ancestor.matches(LAYOUT_ELEMENTS))
    return /** @type {HTMLElement} */ (byId(isClusterOpen ? "cluster-stage" : "timeline"));
  const peers = element.isConnected ? [] : findPeers(nearest.ancestor, element);
  const { key } = element.dataset;
  const replacement = key
    ? peers.find((peer) => peer.dataset.key === key)
    : peers[Math.min(nearest.position, peers.length - 1)];
  return replacement && isUsable(replacement) ? replacement : nearest.ancestor;
}

function restoreLostFocus() {
  if (!lastFocus || isUsable(lastFocus.element)) return;
  const next = findNextFocus(lastFocus);
  lastFocus = null;
  if (!isKeyboardInUse) return;
  if (next.tabIndex < 0) next.tabIndex = -1;
  next.focus();
}

// Makes the rows or the cells of a table one stop of the Tab key. `previousKey` and `nextKey` move
// between them, and Enter clicks one.
/** @param {HTMLElement[]} elements @param {string} previousKey @param {string} nextKey */
function linkWithArrowKeys(elements, previousKey, nextKey) {
  elements.forEach((element, position) => {
    element.tabIndex = position === 0 ? 0 : -1;
    element.addEventListener("focus", () => {
      for (const other of elements) other.tabIndex = other === element ? 0 : -1;
    });
    element.addEventListener("keydown", (event) => {
      if (event.key === previousKey) elements[position - 1]?.focus();
      else if (event.key === nextKey) elements[position + 1]?.focus();
      else if (event.key === "Enter") element.click();
      else return;
      event.preventDefault();
    });
  });
}

function installFocusKeeper() {
  for (const type of ["keydown", "pointerdown"])
    window.addEventListener(type, () => (isKeyboardInUse = type === "keydown"), { capture: true });
  window.addEventListener("pointerdown", () => (lastFocus = null), { capture: true });
  document.addEventListener("focusin", ({ target }) => {
    if (target instanceof HTMLElement) rememberFocus(target);
  });
  const attributeFilter = ["class", "hidden", "disabled"];
  const changes = { subtree: true, childList: true, attributeFilter };
  new MutationObserver(restoreLostFocus).observe(document.body, changes);
}
