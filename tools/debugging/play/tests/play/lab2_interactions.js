const first = lanes.findIndex((one) => one.kind === "server" && one.bands.some((band) => band.leads && band.term === Math.min(...leaders()))) - lanes.indexOf(lane("server 0"));
const lostAppends = (server) => {
  const { arrived, from, method, methods, parties } = picture.messages,
    isLost = ([key]) => !(key & 1) && arrived[key >> 1] < 0 && parties[from[key >> 1]] === `server ${server}`;
  return picture.arrows().filter((arrow) => isLost(arrow) && methods[method[arrow[0] >> 1]] === "Raft.AppendEntries").length;
};
run([
  ["a command is started", () => (pick(1), press("start", first)), () => has(`start ${first} 101`) && lane("server 0").items.some((item) => item.kind === "apply")],
  ["the leader is cut off", () => (pick(1.5), press("cut", first)), () => has(`cut ${first}`) && leaders().size === 2],
  // It sends the command to each of the others again and again: the first time is drawn.
  ["the command is started on it", () => (pick(1.7, first), type("s")), () => has(`start ${first} 102`) && lostAppends(first) === 4],
  ["all are connected again", () => (pick(2.6), press("heal")), () => has("heal")],
  ["a server crashes", () => (pick(1.2, 3), type("c")), () => has("crash 3") && lane("server 3").bands.some((band) => band.kind === "down")],
  ["it restarts", () => (pick(1.4, 3), press("restart")), () => has("restart 3")],
  [
    "a message is lost",
    () => {
      picture.go(picture.messageItem(20));
      press("Lose this message");
    },
    () => game.steps.some((step) => / lose \d \d$/.test(step)) && picture.messages.outcomes.some((outcome) => outcome.failed),
  ],
  ["a message is held back", () => (picture.go(picture.messageItem(40)), type("h")), () => game.steps.some((step) => / hold \d \d 0.3$/.test(step))],
  ["the network is split", () => ((window.prompt = (_, groups) => groups), pick(2.8), press("split…")), () => game.steps.some((step) => / split \d \d \| \d \d \d$/.test(step))],
  ["a step is removed", () => document.querySelectorAll(".step span")[0].click(), () => game.steps.length === 8],
  [
    "a step is moved",
    () => {
      const chip = document.querySelector(".step"),
        { left, top } = chip.getBoundingClientRect();
      chip.setPointerCapture = () => {};
      pointer(chip, "pointerdown", left + 5, top + 5);
      pointer(chip, "pointermove", left + 25, top + 5);
      pointer(chip, "pointerup", left + 25, top + 5);
    },
    () => game.steps.length === 8,
  ],
  ["the run goes on", () => (pick(2.5), press("Go on for 2 s more")), () => has("wait") && data.end > 6e6],
  ["back undoes, and all of the run is in view", () => history.back(), () => !has("wait") && picture.view.to >= data.end],
  [
    "steps are typed",
    () => {
      document.querySelector(".turn textarea").value = "0 servers 3\n0.05 pause 0 1; 0.05 pause 1 1; 0.05 pause 2 1; 2 crash 1; 2.5 restart 1";
      press("Run these");
    },
    () => game.steps.length === 6 && !lane("server 3") && leads().every((band) => band.t > 1.05e6),
  ],
  [
    "another server is elected",
    () => (pick(2.8), press("elect", [0, 1, 2].find((i) => leads(i).length === 0))),
    () => {
      const elected = Number(game.steps[6].match(/ elect (\d)$/)[1]),
        stands = (i) => lane(`server ${i}`).items.some((item) => item.kind === "pause" && item.t > 2.7e6);
      return leads(elected).some((band) => band.t > 2.8e6) && [0, 1, 2].every((i) => stands(i) === (i !== elected));
    },
  ],
], [2, 6, 12]);
