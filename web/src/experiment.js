/* One rumour under chosen parameters: its scenario, its curve, the mean field, and many seeds. This file knows no DOM. */
import { SECOND } from "./engine.js";

/**
 * @typedef {import("./cluster.js").Cluster} Cluster
 *
 * `interval` is in milliseconds, and `loss` in per cent.
 * @typedef {{fanout: number, interval: number, loss: number, size: number}} Parameters
 *
 * `shares[r]` of the members know the rumour after r rounds of `round` seconds. It ends when all know.
 * `messages` were sent until then, `busiest` of them in one round.
 * @typedef {{shares: number[], round: number, messages: number, busiest: number, isWhole: boolean}} Curve
 *
 * Of many seeds: the `least` and the `most` rounds that one took, and the means of the other three.
 * @typedef {{parameters: Parameters, seeds: number, least: number, most: number, rounds: number, busiest: number,
 *   messages: number}} Summary
 * @typedef {{low: number[], high: number[]}} Band
 */

export const SEEDS = 100;
/** Within the ranges of the controls, no run comes near it. */
export const ROUNDS_MAX = 200;
/** With the fan-outs of lesson 15, this seed needs as many rounds as most seeds do. */
const USUAL_SEED = 14;
/** In milliseconds, whatever the interval is. index.html and lesson 15 name it. */
const LATENCY = 700;

/** Nobody stops telling, as the mean field assumes. @param {Parameters} parameters */
export const experiment = ({ fanout, interval, loss, size }, seed = USUAL_SEED) =>
  [`seed ${seed}`, `nodes ${size}`, `gossip_nodes ${fanout}`, `gossip_interval ${interval}ms`, `loss ${loss}%`,
    `latency ${LATENCY}ms`, "in_rounds yes", "retransmit_mult 1000", "modules event", "probe_interval 0",
    "push_pull_interval 0", "early_sync_budget 0", "at 0s event n0 rumour", ""].join("\n");

/** The reverse of experiment(); NaN for what the scenario does not say. @param {string} scenario */
export function parametersOf(scenario) {
  const [fanout, interval, loss, size] =
    [/^gossip_nodes (\d+)$/m, /^gossip_interval (\d+)ms$/m, /^loss (\d+)%$/m, /^nodes (\d+)$/m]
      .map((line) => Number(scenario.match(line)?.[1]));
  return { fanout, interval, loss, size };
}

/** @param {Parameters} parameters */
export const describeParameters = ({ fanout, interval, loss, size }) =>
  [`k = ${fanout}`, `N = ${size}`, interval !== 1000 && `every ${interval / 1000} s`, loss > 0 && `${loss} % lost`]
    .filter(Boolean).join(", ");

/** Of the latest rumour, so far. @param {Cluster} cluster @returns {Curve} */
export function curveOf({ seen: { rumour, rounds }, round, size }) {
  const curve = { shares: [1 / size], round: round / SECOND, messages: 0, busiest: 0, isWhole: false };
  const first = Math.floor(rumour.since / round);
  for (const { heard, up, messages } of rounds.slice(first, first + ROUNDS_MAX)) {
    curve.shares.push(heard / size);
    curve.messages += messages;
    curve.busiest = Math.max(curve.busiest, messages);
    curve.isWhole = heard >= up;
    if (curve.isWhole) break;
  }
  return curve;
}

/**
 * A member gets k (1 - loss) x messages a round on average, and so none with the probability e^-that. x is the share
 * that knew when these were sent. The curve ends when less than half a member is left. The column "mean field" of
 * `bruit sim spread` has the same number of rounds; its column "formula" is a closed form from the literature.
 * @param {Parameters} parameters
 */
export function meanField({ fanout, interval, loss, size }) {
  const roundsLate = Math.floor(LATENCY / interval);
  const shares = [1 / size];
  for (let share = shares[0]; (1 - share) * size >= 0.5;) {
    const senders = shares.at(-1 - roundsLate) ?? 0;
    share += (1 - share) * (1 - Math.exp(-fanout * (1 - loss / 100) * senders));
    shares.push(share);
  }
  return shares;
}

/** The same parameters with the seeds 1 to 100. */
export class Survey {
  /** @type {Curve[]} */
  curves = [];
  isRunning = true;
  #isLoaded = false;

  /** @param {Cluster} cluster for this purpose alone @param {Parameters} parameters */
  constructor(cluster, parameters) {
    this.cluster = cluster;
    this.parameters = parameters;
  }

  /** Works for about this real time. @param {number} budgetMs */
  work(budgetMs) {
    const { cluster } = this;
    const deadline = performance.now() + budgetMs;
    while (this.isRunning && performance.now() < deadline) {
      if (!this.#isLoaded) cluster.load(experiment(this.parameters, this.curves.length + 1));
      this.#isLoaded = true;
      if (!cluster.seek((cluster.seen.rounds.length + 1) * cluster.round, deadline - performance.now())) return;
      const curve = curveOf(cluster);
      if (!curve.isWhole && cluster.seen.rounds.length < ROUNDS_MAX) continue;
      this.isRunning = this.curves.push(curve) < SEEDS;
      this.#isLoaded = false;
    }
  }

  /** After each round, the least and the greatest share of any seed. @returns {Band} */
  band() {
    const length = Math.max(0, ...this.curves.map(({ shares }) => shares.length));
    const after = Array.from({ length }, (_, round) => this.curves.map(({ shares }) => shares[round] ?? 1));
    return { low: after.map((shares) => Math.min(...shares)), high: after.map((shares) => Math.max(...shares)) };
  }

  /** It needs at least one curve. @returns {Summary} */
  summary() {
    const rounds = this.curves.map(({ shares }) => shares.length - 1);
    const mean = (/** @type {number[]} */ numbers) => numbers.reduce((sum, number) => sum + number) / numbers.length;
    return {
      parameters: this.parameters,
      seeds: this.curves.length,
      least: Math.min(...rounds),
      most: Math.max(...rounds),
      rounds: mean(rounds),
      busiest: mean(this.curves.map(({ busiest }) => busiest)),
      messages: mean(this.curves.map(({ messages }) => messages)),
    };
  }
}
