/* Draws the curves of several rumours over each other, with the band of many seeds and the mean field. */
import { drawTimeAxis } from "./axes.js";
import { freshCanvas } from "./dom.js";
import { meanField } from "./experiment.js";

/**
 * @param {HTMLCanvasElement} canvas @param {Record<string, string>} palette
 * @param {import("./lab.js").Run[]} runs
 * @param {import("./experiment.js").Band & {parameters: import("./experiment.js").Parameters}} [survey]
 */
export function drawPlot(canvas, palette, runs, survey) {
  const { pen, width, height } = freshCanvas(canvas);
  const box = { left: 42, right: width - 8, bottom: height - 18 };
  const top = 24;
  const { low, high } = survey ?? { low: [], high: [] };
  const expected = survey ? meanField(survey.parameters) : [];
  const round = (survey?.parameters.interval ?? 0) / 1000;
  const ends = runs.map(({ curve }) => Math.max(curve.shares.length, 5) * curve.round);
  const seconds = Math.max(...ends, low.length * round, expected.length * round) || 10;
  const xOf = drawTimeAxis(pen, palette, box, seconds);
  const yOf = (/** @type {number} */ share) => box.bottom - (box.bottom - top) * share;
  Object.assign(pen, { textAlign: "left", textBaseline: "middle", lineJoin: "round" });
  pen.fillText("members that have heard, by time", 0, 7);
  pen.fillRect(box.left, top, 1, box.bottom - top);
  pen.textAlign = "right";
  for (const share of [0, 0.25, 0.5, 0.75, 1]) {
    pen.fillStyle = palette.muted;
    pen.fillText(`${100 * share} %`, box.left - 4, yOf(share));
    pen.fillStyle = palette.line;
    if (share > 0) pen.fillRect(box.left + 1, Math.round(yOf(share)), box.right - box.left, 1);
  }

  /** @param {number[]} shares @param {number} step */
  const pointsOf = (shares, step) => shares.map((share, index) => ({ x: xOf(index * step), y: yOf(share) }));
  /** @param {{x: number, y: number}[]} points */
  const trace = (points) => {
    pen.beginPath();
    for (const { x, y } of points) pen.lineTo(x, y);
  };
  Object.assign(pen, { fillStyle: palette.plain, globalAlpha: 0.4 });
  trace([...pointsOf(high, round), ...pointsOf(low, round).reverse()]);
  pen.fill();
  Object.assign(pen, { globalAlpha: 1, textAlign: "center", font: "600 11px system-ui, sans-serif", lineWidth: 2 });
  for (const { curve, colour } of runs) {
    pen.strokeStyle = palette[colour];
    trace(pointsOf(curve.shares, curve.round));
    pen.stroke();
  }
  /** @type {{x: number, y: number}[]} */
  const labels = [];
  for (const { curve, colour, letter } of runs) {
    const spot = pointsOf(curve.shares, curve.round)[curve.shares.length - 1];
    while (labels.some((other) => Math.hypot(other.x - spot.x, other.y - spot.y) < 14)) spot.y += 15;
    labels.push(spot);
    const { x, y } = spot;
    pen.fillStyle = palette[colour];
    pen.beginPath();
    pen.arc(x, y, 7, 0, 2 * Math.PI);
    pen.fill();
    pen.fillStyle = palette.card;
    pen.fillText(letter, x, y + 0.5);
  }
  pen.strokeStyle = palette.ink;
  pen.setLineDash([4, 4]);
  trace(pointsOf(expected, round));
  pen.stroke();
  pen.setLineDash([]);
}
