/* The state of the page, what the reader can do with it, and the drawing of a frame. controls.js calls this. */
import { Address } from "./address.js";
import { drawChart } from "./chart.js";
import { withLine } from "./cluster.js";
import { Course } from "./course.js";
import { byId, find, readPalette, setText } from "./dom.js";
import { MILLISECOND, Refusal, SECOND } from "./engine.js";
import { describeParameters, experiment, parametersOf } from "./experiment.js";
import { describeMember, showInspector } from "./inspector.js";
import { showKernel } from "./kernel.js";
import { Lab } from "./lab.js";
import { LESSONS, playground, RECONNECTING_SIZE_MAX } from "./lessons.js";
import { decodeLink, encodeLink } from "./link.js";
import { showMessage } from "./message.js";
import { Opener } from "./opened.js";
import { Player } from "./player.js";
import { readSettings, showSettings } from "./settings.js";
import { drawStage } from "./stage.js";
import { showStatus } from "./status.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */

/** Nobody reads faster, and text costs more than the picture. */
const PANELS_EVERY_MS = 200;
/** Of a frame, for the replay that opens a message, and for the seeds. */
const BACKGROUND_MS = 50;
/** While a run plays. At rest, and after each input, the address is written at once. */
const ADDRESS_EVERY_MS = 1000;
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
  #address = new Address();
  /** False from a refused link or a crash until the next input: the address then holds something else. */
  #isRunInAddress = true;
  #addressTime = 0;
  #isFrameRequested = false;
  #frameTime = 0;
  #panelTime = 0;
  /** Of the run on the stage, for its curve. */
  #title = "";
  /** An experiment plays round by round, and so stops at the end of the one in which all know. -1: there is none. */
  #roundEnd = -1;
  /** The length of the scenario before each click. @type {number[]} */
  #beforeClicks = [];

  /** @param {Cluster} cluster on the stage @param {Cluster} forMessages @param {Cluster} forSeeds */
  constructor(cluster, forMessages, forSeeds) {
    this.cluster = cluster;
    this.player = new Player(cluster);
    this.opener = new Opener(forMessages);
    this.lab = new Lab(forSeeds);
  }

  /** Runs a change and shows its result or its problem. A paused page draws nothing. @param {() => void} change */
  perform(change) {
    this.#isRunInAddress = true;
    try {
      change();
    } catch (error) {
      this.#fail(error);
    }
    this.#writeAddress();
    this.redraw();
  }

  redraw() {
    if (this.#isFrameRequested) return;
    this.#frameTime = performance.now();
    this.#requestFrame();
  }

  /** A refused link leaves the playground on the page, and stays in the address, where the reader can mend it. */
  openAddress() {
    try {
      const link = decodeLink(this.#address.read());
      if (link.lesson > LESSONS.length) {
        throw new Refusal(`There is no lesson ${link.lesson}. Choose one from 1 to ${LESSONS.length}.`);
      }
      if ("scenario" in link) return this.#restore(link);
      const isFirst = this.cluster.scenario === "";
      this.#openLesson(link.lesson);
      if (!isFirst) this.course.showTop();
    } catch (error) {
      this.#isRunInAddress = false;
      this.#openLesson(0);
      throw error;
    }
  }

  /** The part after "#" that brings back what the page shows now. */
  link() {
    const { time, speed, horizon } = this.player;
    const { flight, serial } = this.opener;
    const message = flight && flight.sent > time ? 0 : serial;
    return encodeLink({ scenario: this.cluster.scenario, time, lesson: this.course.number, ...this.focus, message,
      title: this.#title, speed, horizon, clicks: this.#beforeClicks, ...this.course.progress(), ...this.lab.results });
  }

  /** Chooses Inspect, so that a first click leaves the run alone. @param {import("./link.js").LinkState} link */
  #restore(link) {
    this.#openCourse(link.lesson);
    this.focus = { observer: link.observer, subject: link.subject };
    this.openScenario(link.scenario, link.title, link.horizon || undefined);
    this.focus.observer = link.observer % this.cluster.size; // select() allows no member to observe itself
    this.#beforeClicks = link.clicks;
    this.course.restore(link, link.time);
    this.lab.restore(link);
    find("tool-inspect", HTMLInputElement).checked = true;
    this.player.speed = link.speed;
    this.player.jump(link.time);
    if (link.message) this.opener.open(link.message, link.time);
    setText("note", this.course.captionOf(link.scenario) ??
      "This is the moment that the address holds. Press Play, or go back in time.");
  }

  #writeAddress() {
    this.#addressTime = performance.now();
    if (this.#isRunInAddress) this.#address.write(this.link());
  }

  /** @param {unknown} error */
  #fail(error) {
    showProblem(error);
    if (error instanceof Refusal) return;
    // The message asks for a reload, which would otherwise play the same run into the same crash.
    this.#isRunInAddress = false;
    this.#address.write(`lesson=${this.course.number}`);
  }

  /** @param {string} scenario @param {string} title @param {number} [horizon] */
  openScenario(scenario, title, horizon) {
    this.player.open(scenario, horizon);
    this.opener.close();
    this.lab.parameters = parametersOf(scenario);
    if (!this.course.lesson) showSettings(this.cluster);
    this.#title = title;
    this.#roundEnd = -1;
    this.#beforeClicks = [];
    this.focus.observer %= this.cluster.size;
    this.select(this.focus.subject % this.cluster.size);
    byId("problem").hidden = true;
    setText("note", "");
  }

  openPlayground() {
    const settings = readSettings();
    this.openScenario(playground(settings), describeParameters(settings));
    setText("note", "Click a member to kill it. How long until the others know?");
    this.autoplay();
  }

  /** Spreads one rumour. @param {import("./experiment.js").Parameters} parameters */
  openExperiment(parameters) {
    this.course.leaveStep();
    this.openScenario(experiment(parameters), describeParameters(parameters), 10 * parameters.interval * MILLISECOND);
    this.#roundEnd = 0;
    this.player.speed = reducedMotion.matches ? 20 : 5;
  }

  /** @param {import("./cluster.js").Flight} [flight] none: closes the open one */
  openMessage(flight) {
    if (flight) this.opener.open(flight.serial, flight.sent);
    else this.opener.close();
  }

  dropMessage() {
    const { state, dropLine, flight } = this.opener;
    const { scenario } = this.cluster;
    if (state !== "open" || dropLine === "" || flight?.arrival === null) return;
    this.player.rewrite(withLine(scenario, dropLine));
    this.#beforeClicks.push(scenario.length);
    setText("note", "This is the same moment without that message. Play on: does its loss matter?");
  }

  autoplay() {
    if (!reducedMotion.matches) this.player.play();
  }

  togglePlay() {
    if (this.player.state === "paused") this.player.play(this.course.stepEnd(this.cluster));
    else this.player.pause();
  }

  /** Going back ends what spoke of the later time: the caption, and a message not yet sent. @param {number} time */
  goTo(time) {
    if (time < this.player.time) {
      setText("note", "");
      if (time < (this.opener.flight?.sent ?? Infinity)) this.opener.close();
    }
    this.player.jump(time);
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
    const length = this.#beforeClicks.pop();
    if (length === undefined) return;
    this.player.rewrite(this.cluster.scenario.slice(0, length));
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
    this.#beforeClicks.push(scenario.length);
    setText("note", note);
  }

  /** @param {number} number */
  #openCourse(number) {
    this.course.open(number);
    this.lab.open(number === 0 ? "curves" : this.course.lesson?.lab ?? "none");
  }

  /** @param {number} number */
  #openLesson(number) {
    const lesson = LESSONS[number - 1];
    const [observer, subject] = lesson?.focus ?? [7, 0];
    this.focus = { observer, subject };
    this.#openCourse(number);
    find(lesson ? "tool-inspect" : "tool-kill", HTMLInputElement).checked = true;
    this.player.speed = 0.5;
    if (!lesson) return this.openPlayground();
    this.#openStep(lesson.steps[0]);
    setText("note", this.course.captionOf(this.cluster.scenario) ?? "");
  }

  /** @param {import("./lessons.js").Step} step */
  #openStep(step) {
    this.openScenario(step.scenario, step.parameters ? describeParameters(step.parameters) : step.label,
      step.until * SECOND);
    this.player.speed = step.speed ?? 1;
    this.player.jump(Math.max(1, Math.round((step.from ?? 0) * SECOND))); // after the actions at time 0
  }

  /** @param {import("./lessons.js").Step} step */
  #playStep(step) {
    this.#openStep(step);
    this.#playUntil(Math.round(step.until * SECOND));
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
        this.opener.close();
        this.#fail(error);
      }
    });
  }

  /** @param {number} time */
  #drawFrame(time) {
    const { player, cluster, palette, opener, focus } = this;
    player.tick(time - this.#frameTime);
    this.#frameTime = time;
    if (player.state === "paused") {
      const goesOn = cluster.now === this.#roundEnd && cluster.seen.rumour.heard.size < cluster.seen.upCount;
      this.#roundEnd = goesOn ? player.nextRound() : -1;
      if (goesOn) player.play(this.#roundEnd);
    }
    const isStill = player.state !== "playing" || reducedMotion.matches;
    const arePanelsDue = player.state !== "playing" || time - this.#panelTime >= PANELS_EVERY_MS;
    const ofStep = arePanelsDue ? this.course.showResult(cluster) : undefined;
    if (ofStep) this.openMessage(ofStep);
    opener.work(cluster.scenario, BACKGROUND_MS);
    const isBusy = this.lab.work(BACKGROUND_MS) || opener.state === "replaying";
    const kernelSince = this.course.lesson?.kernelSince;
    if (arePanelsDue) {
      this.#panelTime = time;
      showStatus(player, this.#beforeClicks.length > 0);
      showInspector(cluster, focus, this.course.lesson?.hidesCounters);
      // While the run plays, opinions change faster than a screen reader speaks.
      const spoken = describeMember(cluster, focus.subject, player.state === "paused");
      if (player.state !== "seeking") setText("spoken", spoken);
      showMessage(opener, player, focus.subject);
      showKernel(cluster, focus.subject, kernelSince);
      const isChanged = this.course.lesson && this.#beforeClicks.length > 0;
      this.lab.show(cluster, isChanged ? `${this.#title}, changed` : this.#title, palette);
      drawChart(find("chart", HTMLCanvasElement), player, palette);
    }
    if (arePanelsDue || !isStill) {
      const { speed } = player;
      const look = { palette, subject: focus.subject, speed, isStill, opened: opener.flight, kernelSince };
      drawStage(find("stage", HTMLCanvasElement), cluster, look);
    }
    const isAtRest = player.state === "paused" && !isBusy;
    if (isAtRest || time - this.#addressTime >= ADDRESS_EVERY_MS) this.#writeAddress();
    if (!isAtRest) this.#requestFrame();
  }
}
