/* The state of the page, what the reader can do with it, and the drawing of a frame. controls.js calls this. */
import { drawChart } from "./chart.js";
import { Course } from "./course.js";
import { byId, count, find, readPalette, setText } from "./dom.js";
import { Refusal, SECOND, seconds } from "./engine.js";
import { describeMember, showInspector } from "./inspector.js";
import { LESSONS, playground, RECONNECTING_SIZE_MAX } from "./lessons.js";
import { decodeLink, encodeLink } from "./link.js";
import { Player } from "./player.js";
import { drawStage } from "./stage.js";

/** Nobody reads faster, and text costs more than the picture. */
const PANELS_EVERY_MS = 200;
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/** @param {unknown} error */
export function showProblem(error) {
  const crash = `The simulator has stopped (${error}). Load the page again; a smaller scenario needs less memory.`;
  setText("problem-text", error instanceof Refusal ? error.message : crash);
  byId("problem").hidden = false;
}

export class App {
  focus = { observer: 0, subject: 0 };
  palette = readPalette();
  course = new Course((step) => this.perform(() => this.#playStep(step)));
  #isFrameRequested = false;
  #frameTime = 0;
  #panelTime = 0;
  #scenarioShown = "";
  /** @type {string[]} */
  #beforeClicks = [];

  /** @param {import("./cluster.js").Cluster} cluster */
  constructor(cluster) {
    this.cluster = cluster;
    this.player = new Player(cluster);
  }

  /** Runs a change and shows its result or its problem. A paused page draws nothing. @param {() => void} change */
  perform(change) {
    try {
      change();
    } catch (error) {
      showProblem(error);
    }
    if (this.#isFrameRequested) return;
    this.#frameTime = performance.now();
    this.#requestFrame();
  }

  /** A refused link leaves the playground on the page. @param {string} fragment */
  openLink(fragment) {
    try {
      const link = decodeLink(fragment);
      if (link.lesson > LESSONS.length) {
        throw new Refusal(`There is no lesson ${link.lesson}. Choose one from 1 to ${LESSONS.length}.`);
      }
      if (!("scenario" in link)) return this.#openLesson(link.lesson);
      this.course.open(link.lesson);
      this.focus = { observer: link.observer, subject: link.subject };
      this.openScenario(link.scenario);
      this.player.jump(link.time);
      setText("note", "This is the moment that the link holds. Press Play, or go back in time.");
    } catch (error) {
      this.#openLesson(0);
      throw error;
    }
  }

  link() {
    const state = { scenario: this.cluster.scenario, time: this.player.time, lesson: this.course.number };
    return `#${encodeLink({ ...state, ...this.focus })}`;
  }

  /** @param {string} scenario @param {number} [horizon] */
  openScenario(scenario, horizon) {
    this.player.open(scenario, horizon);
    this.#beforeClicks = [];
    this.focus.observer %= this.cluster.size;
    this.select(this.focus.subject % this.cluster.size);
    byId("problem").hidden = true;
    setText("note", "");
  }

  openPlayground() {
    const form = find("world", HTMLFormElement);
    if (!form.checkValidity()) form.reset();
    const choice = new FormData(form);
    const [size, loss, seed] = ["size", "loss", "seed"].map((name) => Number(choice.get(name)));
    this.openScenario(playground({ size, loss, seed, detector: String(choice.get("detector")) }));
    setText("note", "Click a member to kill it. How long until the others know?");
    this.autoplay();
  }

  autoplay() {
    if (!reducedMotion.matches) this.player.play();
  }

  togglePlay() {
    if (this.player.state === "paused") this.player.play(this.course.stepEnd(this.cluster));
    else this.player.pause();
  }

  /** A second press finishes the round at once. */
  nextRound() {
    if (this.player.state === "paused") this.#playUntil(this.player.nextRound());
    else this.player.jump(this.player.nextRound());
  }

  /** @param {number} member */
  select(member) {
    this.focus.subject = member;
    if (this.focus.observer === member) this.focus.observer = (member + 1) % this.cluster.size;
    setText("spoken", describeMember(this.cluster, member));
  }

  /** Applies the chosen tool. A second use undoes the first. @param {number} member */
  useTool(member) {
    const tool = String(new FormData(find("tools", HTMLFormElement)).get("tool"));
    const [name, condition] = [`n${member}`, this.cluster.condition(member)];
    this.select(member);
    if (tool === "inspect") return;
    if (tool === "kill" && condition === "down") return this.#act(`restart ${name}`, `${name} starts again.`);
    if (tool === "kill") return this.#act(`kill ${name}`, `${name} has crashed. Click it again to restart it.`);
    if (tool === "cut" && this.cluster.engine.side(member)) return this.#heal(name);
    if (tool === "cut") return this.#act(`partition ${name}`, `${name} is partitioned. Click it again to heal that.`);
    if (tool === "pause" && condition === "paused") return this.#act(`resume ${name}`, `${name} runs again.`);
    if (condition !== "running") return setText("note", `${name} is ${condition}. Choose a member that runs.`);
    if (tool === "pause") return this.#act(`pause ${name}`, `${name} is paused. Click it again to wake it.`);
    // Every engine spreads its metadata, whatever modules the scenario has.
    this.#act(`meta ${name} rumour-${this.cluster.scenario.split("\n").length}`, `${name} has news to tell.`);
  }

  undo() {
    const { time, horizon } = this.player;
    const scenario = this.#beforeClicks.pop();
    if (scenario === undefined) return;
    this.player.open(scenario, horizon);
    this.player.jump(time);
    setText("note", "This is the same moment without your last click.");
  }

  /** @param {string} name of a member that is cut off */
  #heal(name) {
    this.#act("heal", "The whole network is healed.");
    if (this.cluster.size > RECONNECTING_SIZE_MAX) this.player.act(`join ${name} to all`);
  }

  /** @param {string} action @param {string} note */
  #act(action, note) {
    const { scenario } = this.cluster;
    this.player.act(action);
    this.#beforeClicks.push(scenario);
    setText("note", note);
  }

  /** @param {number} number */
  #openLesson(number) {
    const lesson = LESSONS[number - 1];
    const [observer, subject] = lesson?.focus ?? [7, 0];
    this.focus = { observer, subject };
    this.course.open(number);
    find(lesson ? "tool-inspect" : "tool-kill", HTMLInputElement).checked = true;
    this.player.speed = 0.5;
    if (!lesson) return this.openPlayground();
    this.#openStep(lesson.steps[0]);
    setText("note", "Choose step 1 of the lesson.");
  }

  /** @param {import("./lessons.js").Step} step */
  #openStep(step) {
    this.openScenario(step.scenario, step.until * SECOND);
    this.player.speed = step.speed ?? 1;
    this.player.jump(Math.max(1, (step.from ?? 0) * SECOND)); // after the actions at time 0
  }

  /** @param {import("./lessons.js").Step} step */
  #playStep(step) {
    this.#openStep(step);
    this.#playUntil(step.until * SECOND);
    setText("note", step.note);
    byId("theatre").scrollIntoView({ block: "nearest" });
  }

  /** @param {number} time */
  #playUntil(time) {
    if (reducedMotion.matches) this.player.jump(time);
    else this.player.play(time);
  }

  #requestFrame() {
    this.#isFrameRequested = true;
    requestAnimationFrame(() => {
      this.#isFrameRequested = false;
      try {
        this.#drawFrame(performance.now());
      } catch (error) {
        this.player.pause();
        showProblem(error);
      }
    });
  }

  /** @param {number} time */
  #drawFrame(time) {
    const { player, cluster, palette } = this;
    player.tick(time - this.#frameTime);
    this.#frameTime = time;
    const isStill = player.state !== "playing" || reducedMotion.matches;
    const arePanelsDue = player.state !== "playing" || time - this.#panelTime >= PANELS_EVERY_MS;
    if (arePanelsDue) {
      this.#panelTime = time;
      this.#showStatus();
      this.course.showResult(cluster);
      showInspector(cluster, this.focus);
      drawChart(find("chart", HTMLCanvasElement), player, palette);
    }
    if (arePanelsDue || !isStill) {
      const look = { palette, subject: this.focus.subject, speed: player.speed, isStill };
      drawStage(find("stage", HTMLCanvasElement), cluster, look);
    }
    if (player.state !== "paused") this.#requestFrame();
  }

  #showStatus() {
    const { player, cluster } = this;
    const { rumour, rounds, messages } = cluster.seen;
    setText("clock", seconds(cluster.now));
    setText("round", count(Math.ceil(Math.max(cluster.now - 1, 0) / cluster.round)));
    setText("up", `${count(cluster.upCount())} of ${count(cluster.size)}`);
    setText("heard", rumour.since < 0 ? "–" : count(rumour.heard.size));
    setText("last-round", count(rounds.at(-1)?.messages ?? 0));
    setText("messages", count(messages));
    setText("play", { paused: "Play", playing: "Pause", seeking: "Stop" }[player.state]);
    find("undo", HTMLButtonElement).disabled = this.#beforeClicks.length === 0;
    const speed = find("speed", HTMLSelectElement);
    if (Number(speed.value) !== player.speed) speed.value = `${player.speed}`;
    const slider = find("time", HTMLInputElement);
    slider.max = `${player.horizon / SECOND}`;
    if (!slider.matches(":active")) slider.value = `${player.time / SECOND}`;
    setText("hash", player.state === "paused" && cluster.now > 0 ? cluster.hash() : "shown in a pause");
    if (this.#scenarioShown !== cluster.scenario) find("scenario", HTMLTextAreaElement).value = cluster.scenario;
    this.#scenarioShown = cluster.scenario;
  }
}
