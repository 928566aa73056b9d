/* Connects buttons, pointer and keyboard to the App. */
import { byId, element, find, readPalette, setText } from "./dom.js";
import { readText, SECOND } from "./engine.js";
import { renderGuide } from "./guide.js";
import { layOut, memberAt, messageAt, trailsOf } from "./layout.js";
import { followDetector } from "./settings.js";

/** @typedef {import("./app.js").App} App */

/** Larger clusters take too long to start again for each movement of the slider. */
const LIVE_REWIND_SIZE_MAX = 200;
/** The note that the link is copied is no caption of the run, so it goes after this time. */
const LINK_NOTE_MS = 5000;

/** @param {App} app */
export function connectControls(app) {
  const { player, cluster } = app;
  /** @param {string} id @param {string} type @param {(event: Event) => void} change */
  const on = (id, type, change) => byId(id).addEventListener(type, (event) => app.perform(() => change(event)));
  const sliderTime = () => Math.round(find("time", HTMLInputElement).valueAsNumber * SECOND);

  on("play", "click", () => app.togglePlay());
  on("next", "click", () => app.nextRound());
  on("back", "click", () => app.goTo(player.previousRound()));
  on("rewind", "click", () => app.goTo(0));
  on("undo", "click", () => app.undo());
  on("speed", "change", () => (player.speed = Number(find("speed", HTMLSelectElement).value)));
  on("time", "input", () => (cluster.size <= LIVE_REWIND_SIZE_MAX ? app.goTo(sliderTime()) : player.pause()));
  on("time", "change", () => app.goTo(sliderTime()));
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
  on("detector", "change", followDetector);
  for (const type of ["input", "submit"]) on("quiz", type, () => {}); // the address takes the answer
  on("lab-controls", "input", () => {}); // the frame shows the value
  on("lab-controls", "change", () => app.openExperiment(app.lab.parameters));
  on("seeds", "click", () => app.lab.toggleSurvey());
  on("message-choice", "change", () => {
    const serial = Number(find("message-choice", HTMLSelectElement).value);
    app.openMessage(cluster.seen.flights.find((flight) => flight.serial === serial));
  });
  on("drop", "click", () => app.dropMessage());
  on("message-close", "click", () => {
    app.openMessage();
    byId("message-choice").focus();
  });
  on("run", "click", () => {
    app.openScenario(find("scenario", HTMLTextAreaElement).value, "Your scenario");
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
  connectGuide(readText(cluster.engine, cluster.engine.realSystems()));
  addEventListener("hashchange", () => app.perform(() => app.openAddress()));
  const repaint = () => {
    app.palette = readPalette();
    app.redraw();
  };
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", repaint);
  new ResizeObserver(repaint).observe(byId("stage"));
}

/** @param {string} markdown */
function connectGuide(markdown) {
  byId("real-text").replaceChildren(...renderGuide(markdown));
  for (const button of document.querySelectorAll(".real-link")) {
    button.addEventListener("click", () => find("real", HTMLDialogElement).showModal());
  }
  byId("real-close").addEventListener("click", () => find("real", HTMLDialogElement).close());
}

/** @param {App} app */
async function shareLink(app) {
  app.player.pause();
  let note = "The link is copied. It opens this run at this moment.";
  try {
    await navigator.clipboard.writeText(new URL(`#${app.link()}`, location.href).href);
  } catch {
    note = "The link to this moment is in the address bar. Copy it from there.";
  }
  setText("note", note);
  setTimeout(() => byId("note").textContent === note && setText("note", ""), LINK_NOTE_MS);
}

/** @param {App} app */
function connectStage(app) {
  const { player, cluster } = app;
  const stage = byId("stage");
  /** A member itself goes before a message, and a message before the room around a member. @param {MouseEvent} event */
  const pointedAt = ({ offsetX: x, offsetY: y }) => {
    const layout = layOut(cluster, stage.clientWidth, stage.clientHeight, player.state === "playing");
    const mayOpen = player.state === "paused" && memberAt(layout, { x, y }, app.focus.subject, 2) < 0;
    const flight = mayOpen ? messageAt(layout, cluster, { x, y }) : undefined;
    return { flight, member: flight ? -1 : memberAt(layout, { x, y }, app.focus.subject, 12) };
  };
  stage.addEventListener("mousemove", (event) => {
    const { flight, member } = pointedAt(event);
    stage.style.cursor = flight ? "zoom-in" : member >= 0 ? "pointer" : "";
  });
  stage.addEventListener("click", (event) => {
    const { flight, member } = pointedAt(event);
    if (member >= 0) app.perform(() => app.useTool(member));
    if (!flight) return;
    app.perform(() => app.openMessage(flight));
    requestAnimationFrame(() => byId("message-card").scrollIntoView({ block: "nearest" })); // after the page's frame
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
    m: () => {
      player.pause();
      const trails = trailsOf(cluster);
      app.openMessage(trails.find(({ serial }) => serial > app.opener.serial) ?? trails[0]);
    },
    b: () => app.goTo(player.previousRound()),
  };
  stage.addEventListener("keydown", (event) => {
    if (!Object.hasOwn(keys, event.key) || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    app.perform(keys[event.key]);
  });
}
