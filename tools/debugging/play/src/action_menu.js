// The menu that opens when the user clicks a server or a message in the cluster view, or the
// button next to a server's name in the timeline. Each of the menu's buttons adds a step.
"use strict";
(() => {
  const { appendElement, appendButton, serverActions, messageActions } = window.play;
  const cluster = document.getElementById("cluster");
  const menu = appendElement(document.body, "div");
  menu.id = "action-menu";
  menu.hidden = true;

  // The button that opened the menu, and the cluster view's time at that moment.
  let opener = null;
  let openedAt = null;

  function openMenu({ detail: { server, message, button } }) {
    const actions = message ? messageActions() : serverActions(server);
    menu.replaceChildren();
    appendElement(menu, "b", message ? button.title : `server ${server}`);
    for (const { label, perform } of actions) appendButton(menu, label, perform);
    menu.hidden = false;
    opener = button;
    openedAt = report.cluster.time();

    // Open the menu on the side that has more room.
    const bounds = button.getBoundingClientRect();
    const opensRight = bounds.left < document.querySelector("main").clientWidth / 2;
    const left = opensRight ? bounds.right + 6 : bounds.left - 6 - menu.offsetWidth;
    const top = Math.min(bounds.top, window.innerHeight - menu.offsetHeight);
    menu.style.left = `${Math.max(0, left)}px`;
    menu.style.top = `${Math.max(0, top)}px`;
    menu.querySelector("button").focus();
  }

  cluster.addEventListener("picked", openMenu);
  document.getElementById("timeline").addEventListener("picked", openMenu);
  cluster.addEventListener("moved", () => {
    if (report.cluster.time() !== openedAt) menu.hidden = true;
  });
  window.addEventListener("pointerdown", (event) => {
    if (!event.target.closest("#action-menu, .message")) menu.hidden = true;
  });
  window.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || menu.hidden) return;
    menu.hidden = true;
    opener.focus();
  });
})();
