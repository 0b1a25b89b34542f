// The menu that opens when the user clicks a server or a message in the cluster view, or the
// button next to a server's name in the timeline. The time stands still while it is open, so that
// the action applies to what the user sees.
"use strict";

// The button that opened the menu, and the cluster view's time at that moment.
let menuOpener = null;
let menuOpenedAt = null;

function openMenu({ detail: { server, message, button } }) {
  if (partitionSide) {
    if (!message) toggleInPartitionSide(server);
    return;
  }
  const menu = byId("action-menu");
  const actions = message ? messageActions(message) : serverActions(server);
  menu.replaceChildren();
  appendElement(menu, "b", message ? button.title : `server ${server}`);
  for (const { key, label, perform } of actions) {
    const item = appendButton(menu, label, () => {
      closeMenu();
      perform();
    });
    if (key) appendElement(item, "kbd", key);
  }
  menu.hidden = false;
  menuOpener = button;
  menuOpenedAt = cluster.time();
  cluster.holdClock("menu", true);

  // Open the menu on the side that has more room. A message's menu leaves its link in view.
  const bounds = button.getBoundingClientRect();
  const opensRight = bounds.left < document.querySelector("main").clientWidth / 2;
  const besideIt = opensRight ? bounds.right + 10 : bounds.left - 10 - menu.offsetWidth;
  const left = message ? bounds.left : besideIt;
  let top = message ? bounds.bottom + 10 : bounds.top;
  if (top + menu.offsetHeight > window.innerHeight)
    top = (message ? bounds.top - 10 : window.innerHeight) - menu.offsetHeight;
  menu.style.left = `${Math.max(0, left)}px`;
  menu.style.top = `${Math.max(0, top)}px`;
  if (report.isKeyboardInUse()) menu.querySelector("button")?.focus();
}

function closeMenu() {
  if (byId("action-menu").contains(document.activeElement)) menuOpener.focus();
  byId("action-menu").hidden = true;
  cluster.holdClock("menu", false);
}

// The arrow keys and Tab move through the menu, and Enter and the space bar choose from it. Any
// other key closes the menu and has its usual effect, and so does Tab at the menu's ends.
function handleMenuKeyDown(event) {
  if (byId("action-menu").hidden || ["Shift", "Control", "Alt", "Meta"].includes(event.key)) return;
  const items = [...byId("action-menu").querySelectorAll("button")];
  const position = items.indexOf(document.activeElement);
  const next = {
    ArrowDown: items[(position + 1) % items.length],
    ArrowUp: items[position - 1] ?? items[items.length - 1],
    Tab: items[position + (event.shiftKey ? -1 : 1)],
  }[event.key];
  if (next) {
    next.focus();
    event.preventDefault();
    event.stopPropagation();
  } else if (position < 0 || !["Enter", " "].includes(event.key)) {
    closeMenu();
  }
}

function installActionMenu() {
  window.addEventListener("keydown", handleMenuKeyDown, { capture: true });
  byId("cluster").addEventListener("picked", openMenu);
  byId("timeline").addEventListener("picked", openMenu);
  byId("cluster").addEventListener("moved", () => {
    if (cluster.time() !== menuOpenedAt) closeMenu();
  });
  window.addEventListener("pointerdown", (event) => {
    if (!event.target.closest("#action-menu, .message")) closeMenu();
  });
}
