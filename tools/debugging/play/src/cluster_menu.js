// The menu that opens when the user clicks a server or a message in the cluster view. Each of its
// buttons adds a step.
"use strict";
(() => {
  const { appendElement, appendButton, serverActions, messageActions } = window.play;
  const cluster = document.getElementById("cluster");
  const stage = document.getElementById("cluster-stage");
  const menu = appendElement(stage, "div");
  menu.id = "cluster-menu";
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

    // A button's offset is its center. Open the menu on the side that has more room.
    const gap = button.offsetWidth / 2 + 6;
    const opensRight = button.offsetLeft < stage.clientWidth / 2;
    const left = button.offsetLeft + (opensRight ? gap : -gap - menu.offsetWidth);
    const top = Math.min(button.offsetTop - 30, stage.clientHeight - menu.offsetHeight);
    menu.style.left = `${Math.max(0, left)}px`;
    menu.style.top = `${Math.max(0, top)}px`;
    menu.querySelector("button").focus();
  }

  cluster.addEventListener("picked", openMenu);
  cluster.addEventListener("moved", () => {
    if (report.cluster.time() !== openedAt) menu.hidden = true;
  });
  window.addEventListener("pointerdown", (event) => {
    if (!event.target.closest("#cluster-menu, .message")) menu.hidden = true;
  });
  window.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || menu.hidden) return;
    menu.hidden = true;
    opener.focus();
  });
})();
