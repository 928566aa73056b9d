/* Connects buttons, pointer and keyboard to the App. */
import { byId, element, find, readPalette, setText } from "./dom.js";
import { SECOND } from "./engine.js";
import { layOut, memberAt } from "./stage.js";

/** @typedef {import("./app.js").App} App */

/** Larger clusters take too long to start again for each movement of the slider. */
const LIVE_REWIND_SIZE_MAX = 200;

/** @param {App} app */
export function connectControls(app) {
  const { player, cluster } = app;
  /** @param {string} id @param {string} type @param {(event: Event) => void} change */
  const on = (id, type, change) => byId(id).addEventListener(type, (event) => app.perform(() => change(event)));
  const sliderTime = () => Math.round(find("time", HTMLInputElement).valueAsNumber * SECOND);

  on("play", "click", () => app.togglePlay());
  on("next", "click", () => app.nextRound());
  on("back", "click", () => player.jump(player.previousRound()));
  on("rewind", "click", () => player.jump(0));
  on("undo", "click", () => app.undo());
  on("speed", "change", () => (player.speed = Number(find("speed", HTMLSelectElement).value)));
  on("time", "input", () => (cluster.size <= LIVE_REWIND_SIZE_MAX ? player.jump(sliderTime()) : player.pause()));
  on("time", "change", () => player.jump(sliderTime()));
  on("observer", "change", () => (app.focus.observer = find("observer", HTMLSelectElement).selectedIndex));
  on("subject", "change", () => (app.focus.subject = find("subject", HTMLSelectElement).selectedIndex));
  on("beliefs", "pointerdown", ({ target }) => {
    const pair = target instanceof HTMLElement && target.dataset.pair;
    if (pair) [app.focus.observer, app.focus.subject] = pair.split(" ").map(Number);
  });
  on("world", "submit", (event) => {
    event.preventDefault();
    app.openPlayground();
  });
  on("run", "click", () => {
    app.openScenario(find("scenario", HTMLTextAreaElement).value);
    app.autoplay();
    byId("theatre").scrollIntoView({ block: "nearest" });
  });
  on("download", "click", () => {
    player.pause();
    const href = `data:text/plain;charset=utf-8,${encodeURIComponent(cluster.replayFile())}`;
    element("a", { href, download: "story.scn" }).click();
  });
  on("share", "click", () => shareLink(app));
  on("dismiss", "click", () => (byId("problem").hidden = true));
  connectStage(app);
  addEventListener("hashchange", () => app.perform(() => app.openLink(location.hash.slice(1))));
  const repaint = () => app.perform(() => (app.palette = readPalette()));
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", repaint);
  new ResizeObserver(repaint).observe(byId("stage"));
}

/** @param {App} app */
async function shareLink(app) {
  app.player.pause();
  history.replaceState(null, "", app.link());
  try {
    await navigator.clipboard.writeText(location.href);
    setText("note", "The link is copied. It opens this run at this moment.");
  } catch {
    setText("note", "The link to this moment is in the address bar. Copy it from there.");
  }
}

/** @param {App} app */
function connectStage(app) {
  const { player, cluster } = app;
  const stage = byId("stage");
  /** @param {MouseEvent} event */
  const pointedAt = ({ offsetX: x, offsetY: y }) =>
    memberAt(layOut(cluster.size, stage.clientWidth, stage.clientHeight), { x, y }, app.focus.subject);
  stage.addEventListener("mousemove", (event) => (stage.style.cursor = pointedAt(event) < 0 ? "" : "pointer"));
  stage.addEventListener("click", (event) => {
    const member = pointedAt(event);
    if (member >= 0) app.perform(() => app.useTool(member));
  });

  /** @param {number} step */
  const move = (step) => () => app.select((app.focus.subject + step + cluster.size) % cluster.size);
  /** @type {Record<string, () => void>} */
  const keys = {
    ArrowRight: move(1),
    ArrowLeft: move(-1),
    Enter: () => app.useTool(app.focus.subject),
    " ": () => app.togglePlay(),
    n: () => app.nextRound(),
    b: () => player.jump(player.previousRound()),
  };
  stage.addEventListener("keydown", (event) => {
    if (!Object.hasOwn(keys, event.key) || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    app.perform(keys[event.key]);
  });
}
