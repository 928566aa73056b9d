/*
 * Draws the members and their messages.
 *
 * The inside of a member shows the truth. Its ring shows what the others believe, by their shares. The shape of a
 * message is its purpose, and the colour is the news that it carries.
 */
import { freshCanvas } from "./dom.js";
import { Belief, BELIEF_NAMES, Cargo, MILLISECOND, Purpose } from "./engine.js";
import { SIGNS, signsOf } from "./kernel.js";
import { CALLOUT_RADIUS, layOut, stillShare, trailsOf, TURN, wayOf } from "./layout.js";

/**
 * @typedef {import("./cluster.js").Cluster} Cluster
 * @typedef {import("./cluster.js").Flight} Flight
 * @typedef {import("./layout.js").Point} Point
 *
 * With `kernelSince`, the picture shows what the subject's kernel has said from that time on.
 * @typedef {{palette: Record<string, string>, subject: number, speed: number, isStill: boolean, opened?: Flight,
 *   kernelSince?: number}} Look
 * @typedef {Look & import("./layout.js").Layout & {pen: CanvasRenderingContext2D, cluster: Cluster}} Scene
 */

const FLIGHTS_DRAWN = 700;
const CALLOUTS_MAX = 8;
/** A message stays visible for at least this real time, however fast the network is. */
const FLIGHT_MIN = 300 * MILLISECOND;
const BELIEF_COLOURS = ["alive", "suspect", "dead", "muted", "line"];

/** The picture of a crowd. A thousand circles are costly, and few of them change in a frame. */
const dots = {
  canvas: document.createElement("canvas"),
  points: /** @type {Point[]} */ ([]),
  colours: /** @type {string[]} */ ([]),
  isUp: /** @type {number[]} */ ([]),
};

/** @param {HTMLCanvasElement} canvas @param {Cluster} cluster @param {Look} look */
export function drawStage(canvas, cluster, look) {
  const { pen, width, height } = freshCanvas(canvas);
  if (width === 0 || height === 0) return; // drawImage() throws for an empty canvas, which would end the run
  const scene = { ...look, ...layOut(cluster, width, height, !look.isStill), pen, cluster };
  pen.textAlign = "center";
  pen.textBaseline = "middle";
  drawTree(scene);
  if (scene.shape === "ring" || scene.isStill) drawTrails(scene);
  if (!scene.isStill) drawFlights(scene);
  if (scene.shape === "crowd") drawCrowd(scene);
  drawOpened(scene);
  drawSigns(scene);
  if (scene.shape !== "crowd") scene.points.forEach((_, member) => drawMember(scene, member, scene.radius));
}

/** @param {Flight} flight */
function cargoColour({ cargo, purpose }) {
  if (cargo & Cargo.RUMOUR) return "rumour";
  if (cargo & Cargo.DEAD) return "dead";
  if (cargo & Cargo.SUSPECT) return "suspect";
  if (cargo & Cargo.ALIVE) return "alive";
  return purpose === Purpose.STREAM || purpose === Purpose.PING_REQUEST ? "accent" : "plain";
}

/** Returns the tip, and its direction. @param {Scene} scene @param {{from: number, to: number}} flight */
function strokeWay(scene, flight, share = 1) {
  const { start, control, end } = wayOf(scene, flight, share);
  scene.pen.beginPath();
  scene.pen.moveTo(start.x, start.y);
  scene.pen.quadraticCurveTo(control.x, control.y, end.x, end.y);
  scene.pen.stroke();
  return { end, angle: Math.atan2(end.y - control.y, end.x - control.x) };
}

/** The tree of a topic: an arrow from each parent to its child. @param {Scene} scene */
function drawTree(scene) {
  const { pen, cluster, palette, shape } = scene;
  if (cluster.engine.publisher() < 0) return;
  pen.strokeStyle = pen.fillStyle = palette.ink;
  pen.lineWidth = shape === "tree" ? 2 : 0.5;
  for (let to = 0; to < cluster.size; to++) {
    const from = cluster.engine.parent(to);
    if (from < 0) continue;
    const { end, angle } = strokeWay(scene, { from, to });
    if (shape === "tree") drawArrowhead(pen, end, angle, 10);
  }
}

/** The messages of the last round as arrows: all that a still picture can say of them. @param {Scene} scene */
function drawTrails(scene) {
  const { pen, cluster, palette, isStill, shape } = scene;
  const trails = trailsOf(cluster);
  const strength = Math.min(shape === "tree" ? 0.25 : 0.75, 3.5 / Math.sqrt(trails.length));
  pen.lineWidth = shape === "ring" ? 1.5 : 1;
  for (const flight of trails) {
    pen.globalAlpha = strength * (isStill ? 1 : 0.7 - (0.7 * (cluster.now - flight.sent)) / cluster.round);
    pen.strokeStyle = pen.fillStyle = palette[cargoColour(flight)];
    if (isStill) drawStillFlight(scene, flight, 8);
    else strokeWay(scene, flight, Math.min(progress(scene, flight), flight.arrival === null ? 0.5 : 1));
  }
  pen.globalAlpha = 1;
}

/** @param {Scene} scene @param {Flight} flight @param {number} size of its tip */
function drawStillFlight(scene, flight, size) {
  const share = stillShare(flight, scene.cluster.now);
  const { end, angle } = strokeWay(scene, flight, share);
  if (flight.arrival === null) drawCross(scene.pen, end, size / 2);
  else if (share < 1 && scene.shape !== "crowd") drawMessage(scene, flight, end);
  else drawArrowhead(scene.pen, end, angle, size);
}

/** @param {Scene} scene */
function drawOpened(scene) {
  const { pen, palette, opened, cluster } = scene;
  if (!opened || !scene.isStill || opened.sent > cluster.now || opened.to < 0) return;
  Object.assign(pen, { strokeStyle: palette.accent, fillStyle: palette.accent, lineWidth: 3.5 });
  drawStillFlight(scene, opened, 14);
}

/** A dashed arrow to each member that the subject's kernel has answered, with its words. @param {Scene} scene */
function drawSigns(scene) {
  const { pen, palette, cluster, subject: from, kernelSince } = scene;
  if (kernelSince === undefined || scene.shape === "crowd") return;
  /** @type {Map<number, Set<string>>} */
  const words = new Map();
  for (const { to, sign } of signsOf(cluster, from, kernelSince)) {
    words.set(to, (words.get(to) ?? new Set()).add(SIGNS[sign].word));
  }
  Object.assign(pen, { strokeStyle: palette.ink, fillStyle: palette.ink, lineWidth: 1.5 });
  pen.setLineDash([2, 4]);
  const tips = [...words.keys()].map((to) => strokeWay(scene, { from, to }));
  pen.setLineDash([]);
  for (const { end, angle } of tips) drawArrowhead(pen, end, angle, 10);
  pen.font = "600 11px system-ui, sans-serif";
  for (const [to, said] of words) {
    const { x, y } = wayOf(scene, { from, to }, 0.78).end;
    [...said].forEach((word, line) => {
      const [half, middle] = [pen.measureText(word).width / 2 + 4, y + 14 * (line - (said.size - 1) / 2)];
      pen.fillStyle = palette.ink;
      pen.fillRect(x - half, middle - 7, 2 * half, 14);
      pen.fillStyle = palette.card;
      pen.fillText(word, x, middle + 0.5);
    });
  }
}

/** 0 at the sender, 1 at the receiver, in a moving picture. @param {Scene} scene @param {Flight} flight */
function progress({ cluster, speed }, { sent, arrival }) {
  return (cluster.now - sent) / Math.max(arrival === null ? cluster.round / 2 : arrival - sent, FLIGHT_MIN * speed);
}

/** @param {Scene} scene */
function drawFlights(scene) {
  const { pen, palette } = scene;
  const flights = scene.cluster.seen.flights.filter((flight) => flight.to >= 0 && progress(scene, flight) < 1);
  const stride = Math.ceil(flights.length / FLIGHTS_DRAWN);
  let colour = "";
  for (const flight of flights) {
    if ((flight.from + flight.to) % stride !== 0) continue;
    const share = progress(scene, flight);
    const isLost = flight.arrival === null && share > 0.5;
    const point = wayOf(scene, flight, isLost ? 0.5 : share).end;
    if (cargoColour(flight) !== colour) pen.fillStyle = palette[(colour = cargoColour(flight))];
    if (scene.radius < 7) {
      pen.fillRect(Math.round(point.x) - 1, Math.round(point.y) - 1, 3, 3);
      continue;
    }
    pen.strokeStyle = pen.fillStyle;
    pen.lineWidth = 2;
    if (isLost) drawCross(pen, point, 5);
    else drawMessage(scene, flight, point);
  }
}

/** @param {Scene} scene @param {Flight} flight @param {Point} point */
function drawMessage({ pen, shape }, { purpose }, { x, y }) {
  const size = shape === "ring" ? 5 : 3;
  pen.beginPath();
  if (purpose === Purpose.STREAM) {
    pen.rect(x - size - 1, y - size - 1, 2 * size + 2, 2 * size + 2);
  } else if (purpose === Purpose.GOSSIP || purpose === Purpose.HEARTBEAT) {
    for (const [dx, dy] of [[0, -1.3], [1.3, 0], [0, 1.3], [-1.3, 0]]) pen.lineTo(x + dx * size, y + dy * size);
  } else if (purpose === Purpose.PING_REQUEST) {
    for (const [dx, dy] of [[0, -1.4], [1.3, 1], [-1.3, 1]]) pen.lineTo(x + dx * size, y + dy * size);
  } else {
    pen.arc(x, y, size - 0.5, 0, TURN);
  }
  if (purpose === Purpose.ACK || purpose === Purpose.NACK) pen.stroke();
  else pen.fill();
}

/** @param {CanvasRenderingContext2D} pen @param {Point} point @param {number} size */
function drawCross(pen, { x, y }, size) {
  pen.beginPath();
  for (const side of [-size, size]) {
    pen.moveTo(x - size, y - side);
    pen.lineTo(x + size, y + side);
  }
  pen.stroke();
}

/** @param {CanvasRenderingContext2D} pen @param {Point} tip @param {number} angle */
function drawArrowhead(pen, { x, y }, angle, size = 8) {
  pen.beginPath();
  pen.moveTo(x, y);
  for (const side of [-0.4, 0.4]) pen.lineTo(x - size * Math.cos(angle + side), y - size * Math.sin(angle + side));
  pen.fill();
}

/** The gravest belief that anybody holds of a member. @param {Cluster} cluster @param {number} member */
function gravestBelief(cluster, member) {
  const opinions = cluster.opinions(member);
  return [Belief.DEAD, Belief.LEFT, Belief.SUSPECT].find((belief) => opinions[belief] > 0) ?? Belief.ALIVE;
}

/** Members as dots. The chosen one and a few with a fault are drawn in full. @param {Scene} scene */
function drawCrowd(scene) {
  const { pen, cluster, middle } = scene;
  updateDots(scene);
  pen.drawImage(dots.canvas, 0, 0, 2 * middle.x, 2 * middle.y);
  const callouts = [scene.subject];
  for (let member = 0; member < cluster.size && callouts.length < CALLOUTS_MAX; member++) {
    const hasFault = cluster.condition(member) !== "running" || cluster.engine.side(member) !== 0;
    if (hasFault && member !== scene.subject) callouts.unshift(member);
  }
  // A fault of many members has no single place to point at.
  const shown = callouts.length < CALLOUTS_MAX ? callouts : [scene.subject];
  for (const member of shown) drawMember(scene, member, CALLOUT_RADIUS);
}

/** The belief of the majority, or else whether the member has heard. @param {Cluster} cluster @param {number} member */
function dotColour(cluster, member) {
  const { heard } = cluster.seen.rumour;
  const belief = cluster.commonestBelief(member);
  if (belief !== Belief.ALIVE) return BELIEF_COLOURS[belief];
  if (heard.size === 0) return "crowd"; // pale, so that messages and faults stand out
  return heard.has(member) ? "rumour" : "line";
}

/** @param {Scene} scene */
function updateDots({ pen: stagePen, cluster, palette, points, radius }) {
  const pen = /** @type {CanvasRenderingContext2D} */ (dots.canvas.getContext("2d"));
  const { width, height } = stagePen.canvas;
  if (dots.points !== points || dots.canvas.width !== width) {
    Object.assign(dots, { points, colours: [], isUp: [] });
    Object.assign(dots.canvas, { width, height });
    pen.setTransform(stagePen.getTransform());
  }
  points.forEach(({ x, y }, member) => {
    const colour = palette[dotColour(cluster, member)];
    if (dots.colours[member] === colour && dots.isUp[member] === cluster.seen.isUp[member]) return;
    dots.colours[member] = pen.fillStyle = pen.strokeStyle = colour;
    dots.isUp[member] = cluster.seen.isUp[member];
    pen.clearRect(x - radius - 1, y - radius - 1, 2 * radius + 2, 2 * radius + 2);
    if (!dots.isUp[member]) return drawCross(pen, { x, y }, radius * 0.8);
    pen.beginPath();
    pen.arc(x, y, radius, 0, TURN);
    pen.fill();
  });
}

/** @param {Scene} scene @param {number} member @param {number} radius */
function drawMember(scene, member, radius) {
  const { pen, cluster, palette } = scene;
  const { x, y } = scene.points[member];
  const condition = cluster.condition(member);
  const hasHeard = cluster.seen.rumour.heard.has(member);
  /** @param {number} size */
  const circle = (size, from = 0, to = 1) => {
    pen.beginPath();
    pen.arc(x, y, size, (from - 0.25) * TURN, (to - 0.25) * TURN);
  };
  if (member === scene.subject) {
    Object.assign(pen, { fillStyle: palette.accent, globalAlpha: 0.22 });
    circle(radius + 9);
    pen.fill();
    pen.globalAlpha = 1;
  }
  const inside = condition === "running" ? palette.card : palette.line;
  pen.fillStyle = hasHeard ? palette.rumour : inside;
  circle(radius);
  pen.fill();

  const opinions = cluster.opinions(member);
  const total = opinions.reduce((sum, holders) => sum + holders);
  let drawn = 0;
  pen.lineWidth = Math.max(2, radius / 6);
  opinions.forEach((holders, belief) => {
    if (holders === 0) return;
    pen.strokeStyle = palette[BELIEF_COLOURS[belief]];
    circle(radius, drawn / total, (drawn += holders) / total);
    pen.stroke();
  });
  Object.assign(pen, { strokeStyle: palette.plain, lineWidth: 2 });
  if (condition === "down") drawCross(pen, { x, y }, radius * 0.6);
  if (cluster.engine.side(member) !== 0) {
    pen.strokeStyle = palette.ink;
    pen.setLineDash([4, 4]);
    circle(radius + 6);
    pen.stroke();
    pen.setLineDash([]);
  }
  pen.fillStyle = hasHeard ? palette.card : palette.ink;
  pen.font = `600 ${Math.max(9, Math.round(radius * 0.66))}px system-ui, sans-serif`;
  pen.fillText(`n${member}`, x, y + 0.5, radius * 1.7);
  drawCaption(scene, member, radius);
}

/** Says in words what ring and colour say, and adds the member's data. @param {Scene} scene @param {number} member */
function captionOf({ cluster, subject }, member) {
  const { values } = cluster.values(member);
  if (values.length > 0) return values.length > 2 ? `${values.length}×` : values.join(" + ").slice(0, 24);
  const words = [];
  const belief = gravestBelief(cluster, member);
  const holders = cluster.opinions(member)[belief];
  const phi = member === subject || cluster.seen.rumour.since >= 0 ? -1 : cluster.engine.phi(member, subject);
  if (cluster.condition(member) !== "running") words.push(cluster.condition(member));
  if (belief !== Belief.ALIVE) words.push(`${holders} ${holders === 1 ? "says" : "say"} ${BELIEF_NAMES[belief]}`);
  if (cluster.engine.head(member) > 0) words.push(`#${cluster.engine.head(member)}`);
  if (phi >= 0 && cluster.size <= 16) words.push(`φ ${phi.toFixed(1)}`);
  return words.join(" · ");
}

/** @param {Scene} scene @param {number} member @param {number} radius */
function drawCaption(scene, member, radius) {
  const { pen, palette, middle } = scene;
  const caption = captionOf(scene, member);
  if (caption === "") return;
  pen.font = "12px system-ui, sans-serif";
  const half = pen.measureText(caption).width / 2 + 4;
  const point = scene.points[member];
  const angle = Math.atan2(point.y - middle.y, point.x - middle.x);
  /** @param {number} direction 1: outwards */
  const place = (direction) => ({
    x: point.x + direction * (Math.cos(angle) * (radius + 10) + half * Math.tanh(3 * Math.cos(angle))),
    y: point.y + direction * Math.sin(angle) * (radius + 18),
  });
  const outside = place(1);
  const fits = Math.abs(outside.x - middle.x) + half <= middle.x && Math.abs(outside.y - middle.y) + 8 <= middle.y;
  const below = { x: Math.min(Math.max(point.x, half), 2 * middle.x - half), y: point.y + radius + 11 };
  const { x, y } = scene.shape === "tree" ? below : fits ? outside : place(-1);
  pen.fillStyle = palette.card;
  pen.fillRect(x - half, y - 8, 2 * half, 16);
  pen.fillStyle = palette.ink;
  pen.fillText(caption, x, y);
}
