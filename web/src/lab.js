/* The card of curves: the last few rumours side by side, the controls of the parameters, and the run of 100 seeds. */
import { byId, count, element, find, setChildren, setText, unbroken } from "./dom.js";
import { curveOf, describeParameters, meanField, SEEDS, Survey } from "./experiment.js";
import { checksum } from "./link.js";
import { drawPlot } from "./plot.js";

/**
 * @typedef {import("./cluster.js").Cluster} Cluster
 * @typedef {import("./experiment.js").Parameters} Parameters
 * @typedef {{title: string, key: string, curve: import("./experiment.js").Curve}} Result `key` names its scenario
 * @typedef {Result & {colour: string, letter: string}} Run
 *
 * @typedef {object} Results what the reader has measured. A link holds these numbers, since 100 seeds can take minutes
 * @property {Result[]} runs the last rumours that all have heard, the oldest first
 * @property {number} runCount of all such rumours; the letters and colours follow it
 * @property {import("./experiment.js").Summary[]} surveys the oldest first
 * @property {import("./experiment.js").Band | null} band of the last survey, if it is drawn
 */

const COLOURS = ["rumour", "accent", "alive", "suspect-ink", "dead"];
const SURVEYS_KEPT = 4;
/** What each slider offers. @type {Record<keyof Parameters, {values: number[], text: (value: number) => string}>} */
const SLIDERS = {
  fanout: { values: [1, 2, 3, 4, 5, 6, 7, 8], text: count },
  interval: { values: [100, 200, 500, 1000, 2000], text: (value) => `${value / 1000} s` },
  loss: { values: [0, 10, 20, 30, 40, 50, 60, 70], text: (value) => `${value} %` },
  size: { values: [10, 20, 50, 100, 200, 500, 1000], text: count },
};
const NAMES = /** @type {(keyof Parameters)[]} */ (Object.keys(SLIDERS));

/** @param {string} name */
const slider = (name) => find(`lab-${name}`, HTMLInputElement);

export class Lab {
  /** @type {"none" | "curves" | "controls"} */
  #mode = "none";
  /** @type {Results} */
  results = { runs: [], runCount: 0, surveys: [], band: null };
  /** The one that is running. @type {Survey | undefined} */
  #survey;

  /** @param {Cluster} cluster for the seeds alone */
  constructor(cluster) {
    this.cluster = cluster;
    for (const name of NAMES) slider(name).max = `${SLIDERS[name].values.length - 1}`;
  }

  /** Starts without curves. @param {"none" | "curves" | "controls"} mode */
  open(mode) {
    this.#mode = mode;
    this.results = { runs: [], runCount: 0, surveys: [], band: null };
    this.parameters = { fanout: 2, interval: 1000, loss: 0, size: 100 };
  }

  /** @returns {Parameters} */
  get parameters() {
    const [fanout, interval, loss, size] = NAMES.map((name) => SLIDERS[name].values[slider(name).valueAsNumber]);
    return { fanout, interval, loss, size };
  }

  /** A slider that lacks the value stays. The band of other parameters would mislead, so it goes. */
  set parameters(parameters) {
    for (const name of NAMES) {
      const index = SLIDERS[name].values.indexOf(parameters[name]);
      if (index >= 0) slider(name).valueAsNumber = index;
    }
    this.#survey = undefined;
    this.results.band = null;
  }

  /** Call it after the run is open, because opening a run clears the band of seeds. @param {Results} results */
  restore({ runs, runCount, surveys, band }) {
    this.results = { runs, runCount: Math.max(runCount, runs.length), surveys, band: surveys.length > 0 ? band : null };
  }

  toggleSurvey() {
    this.#survey = this.#survey ? undefined : new Survey(this.cluster, this.parameters);
    if (this.#survey) this.results.band = null;
  }

  /** Returns whether more is to do. @param {number} budgetMs */
  work(budgetMs) {
    const survey = this.#survey;
    if (!survey) return false;
    survey.work(budgetMs);
    if (survey.curves.length > 0) {
      const title = describeParameters(survey.parameters);
      const others = this.results.surveys.filter(({ parameters }) => describeParameters(parameters) !== title);
      this.results.surveys = [...others, survey.summary()].slice(-SURVEYS_KEPT);
      this.results.band = survey.band();
    }
    if (!survey.isRunning) this.#survey = undefined;
    return survey.isRunning;
  }

  /** @param {Cluster} cluster on the stage @param {string} title of its run @param {Record<string, string>} palette */
  show(cluster, title, palette) {
    const hasRumour = this.#mode !== "none" && cluster.seen.rumour.since >= 0 && cluster.engine.publisher() < 0;
    const onStage = { title, key: checksum(cluster.scenario), curve: curveOf(cluster) };
    const runs = labelled(hasRumour ? this.#resultsWith(onStage) : this.results);
    byId("lab").hidden = runs.length === 0 && this.#mode !== "controls";
    if (byId("lab").hidden) return;
    byId("lab-controls").hidden = byId("lab-seeds").hidden = this.#mode !== "controls";
    byId("lab-link").hidden = this.#mode === "controls";
    const { band, surveys } = this.results;
    drawPlot(find("plot", HTMLCanvasElement), palette, runs,
      band ? { ...band, parameters: surveys[surveys.length - 1].parameters } : undefined);
    setChildren("runs", runs.map(rowOf), ({ colour, letter, cells: [name, ...numbers] }) =>
      element("tr", {}, element("th", { scope: "row" }, element("b", { style: `color: var(--${colour})` }, letter),
        ` ${unbroken(name)}`), ...numbers.map((text) => element("td", {}, text))));
    for (const name of NAMES) {
      const text = SLIDERS[name].text(this.parameters[name]);
      setText(`lab-${name}-value`, text);
      slider(name).setAttribute("aria-valuetext", text);
    }
    setText("lab-load", count(this.parameters.size * this.parameters.fanout));
    this.#showSurveys();
  }

  /** Keeps the result once all have heard. Going back in time, or a click that changes nothing, adds no curve.
   * @param {Result} result */
  #resultsWith(result) {
    const { runs, runCount } = this.results;
    const isKept = runs.some(({ key, title, curve }) =>
      key === result.key || (title === result.title && shapeOf(curve) === shapeOf(result.curve)));
    if (isKept) return this.results;
    const results = { ...this.results, runs: [...runs, result].slice(-COLOURS.length), runCount: runCount + 1 };
    if (result.curve.isWhole) this.results = results;
    return results;
  }

  #showSurveys() {
    const { band, surveys } = this.results;
    const done = band ? surveys[surveys.length - 1].seeds : 0;
    const hasBegun = this.#survey !== undefined || done > 0;
    setText("seeds", this.#survey ? "Stop" : `Run ${SEEDS} seeds`);
    Object.assign(find("seeds-progress", HTMLProgressElement), { max: SEEDS, value: done, hidden: !hasBegun });
    setText("seeds-done", hasBegun ? `${done} of ${SEEDS}` : "One run is partly luck.");
    byId("seeds-legend").hidden = !hasBegun;
    byId("seeds-ring").hidden = !band || surveys[surveys.length - 1].parameters.fanout === 1;
    const rows = surveys.map(({ parameters, seeds, least, most, rounds, busiest, messages }) => {
      const range = least === most ? `Each took ${most}` : `They took ${least} to ${most}`;
      return [`${describeParameters(parameters)}: mean of ${seeds} seeds. ${range} ` +
        `rounds; the mean field says ${meanField(parameters).length - 1}.`, rounds.toFixed(1),
      `${((rounds * parameters.interval) / 1000).toFixed(1)} s`, count(Math.round(busiest)),
      count(Math.round(messages))];
    });
    setChildren("surveys", rows, ([name, ...numbers]) =>
      element("tr", {}, element("th", { scope: "row" }, unbroken(name)),
        ...numbers.map((text) => element("td", {}, text))));
  }
}

/** A link rounds the shares, so this compares them no finer. @param {import("./experiment.js").Curve} curve */
const shapeOf = ({ shares, messages }) => `${messages} ${shares.map((share) => share.toFixed(4))}`;

/** @param {Results} results @returns {Run[]} */
function labelled({ runs, runCount }) {
  return runs.map((run, index) => {
    const number = runCount - runs.length + index;
    return { ...run, letter: String.fromCharCode(65 + (number % 26)), colour: COLOURS[number % COLOURS.length] };
  });
}

/** @param {Run} run */
function rowOf({ title, colour, letter, curve: { shares, round, busiest, messages, isWhole } }) {
  const rounds = shares.length - 1;
  const numbers = [count(rounds), `${Number((rounds * round).toFixed(2))} s`, count(busiest), count(messages)];
  return { colour, letter, cells: [title, ...(isWhole ? numbers : ["…", "…", "…", "…"])] };
}
