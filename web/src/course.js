/* The panel of a lesson: its text, its steps with their results, and its question. */
import { byId, count, element, find, setChildren, setText, unbroken, wholeWords } from "./dom.js";
import { SECOND } from "./engine.js";
import { LESSONS } from "./lessons.js";

/**
 * The reader's work in a lesson. `results` has the text beside each step, or "".
 * @typedef {{step: number, results: string[], answer: string, isChecked: boolean}} Progress
 */

const ANSWER_LENGTH_MAX = 20;
const MARKS = /(\*[^*]+\*|`[^`]+`|[Ll]esson \d+)/;

/** @param {string} part @param {number} index odd for what MARKS has found */
function renderMark(part, index) {
  if (index % 2 === 0) return part;
  if (/^[*`]/.test(part)) return element(part[0] === "*" ? "dfn" : "code", {}, part.slice(1, -1));
  return element("a", { href: `#lesson=${part.split(" ")[1]}` }, part);
}

export class Course {
  /** 0 is the playground. */
  number = 0;
  /** The index of the step that was started last, or -1. */
  #step = -1;
  #hasOpenedMessage = false;

  /** @param {(step: import("./lessons.js").Step) => void} playStep */
  constructor(playStep) {
    this.playStep = playStep;
    const titles = ["Playground", ...LESSONS.map((lesson, index) => `Lesson ${index + 1}: ${lesson.title}`)];
    setChildren("lessons", titles, (title, number) =>
      element("a", { href: `#lesson=${number}`, title, "aria-label": title }, number === 0 ? title : `${number}`));
    setChildren("contents", LESSONS.map((lesson) => lesson.title), (title, index) =>
      element("li", {}, element("a", { href: `#lesson=${index + 1}` }, title)));
    byId("quiz").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#checkAnswer();
    });
    byId("answer").addEventListener("input", () => setText("verdict", ""));
  }

  /** @returns {import("./lessons.js").Lesson | undefined} */
  get lesson() {
    return LESSONS[this.number - 1];
  }

  /** @param {number} number */
  open(number) {
    const lesson = LESSONS[number - 1];
    this.number = number;
    this.#step = -1;
    [...byId("lessons").children].forEach((link, index) => link.setAttribute("aria-current", `${index === number}`));
    byId("playground").hidden = number > 0;
    byId("lesson").hidden = number === 0;
    document.title = `${lesson?.title ?? "See gossip"} · bruit`;
    if (number === 0) return;
    setText("lesson-number", `Lesson ${number} of ${LESSONS.length}`);
    setText("lesson-title", lesson.title);
    setChildren("lesson-text", lesson.text, (text) =>
      element("p", {}, ...unbroken(text).split(MARKS).map(renderMark)));
    byId("steps").replaceChildren(...lesson.steps.map((step, index) => this.#renderStep(step, index)));
    setText("question", unbroken(lesson.question.text));
    setText("verdict", "");
    find("answer", HTMLInputElement).value = "";
    setText("task", unbroken(lesson.task));
    byId("command").replaceChildren(...wholeWords(lesson.command));
    setText("next-lesson", `Next: ${LESSONS[number]?.title ?? "the playground"} →`);
    byId("next-lesson").setAttribute("href", `#lesson=${(number + 1) % (LESSONS.length + 1)}`);
  }

  /** A link to "#lesson=7" names no element, so the browser would leave the view and the focus on that link. */
  showTop() {
    byId(this.lesson ? "lesson-title" : "playground-title").focus({ preventScroll: true });
    scrollTo(0, 0);
  }

  /** @returns {Progress | undefined} */
  progress() {
    if (!this.lesson) return undefined;
    return {
      step: this.#step,
      results: this.lesson.steps.map((_, index) => byId(`result-${index}`).textContent),
      answer: find("answer", HTMLInputElement).value.slice(0, ANSWER_LENGTH_MAX),
      isChecked: byId("verdict").textContent !== "",
    };
  }

  /** Call it after open(). @param {Progress} progress @param {number} time of the run */
  restore({ step, results, answer, isChecked }, time) {
    if (!this.lesson) return;
    const { steps } = this.lesson;
    steps.forEach((_, index) => setText(`result-${index}`, results[index] ?? ""));
    this.#markStep(step < steps.length ? step : -1);
    // A step that has ended must not open its message again: the reader may have closed it, or chosen another.
    this.#hasOpenedMessage = time >= Math.round((steps[step]?.until ?? 0) * SECOND);
    const input = find("answer", HTMLInputElement);
    input.value = Number.isFinite(Number(answer)) ? answer : "";
    if (isChecked && input.value !== "") this.#checkAnswer();
  }

  /** The caption of a run that is one of the lesson's own. @param {string} scenario */
  captionOf(scenario) {
    const step = this.lesson?.steps[Math.max(this.#step, 0)];
    if (step?.scenario !== scenario) return undefined;
    return this.#step < 0 ? "Choose step 1 of the lesson." : step.note;
  }

  /**
   * Notes the result of a step that has run to its end unchanged. Returns the message that the step opens, once.
   * @param {import("./cluster.js").Cluster} cluster
   */
  showResult(cluster) {
    if (this.#step < 0) return;
    const lesson = LESSONS[this.number - 1];
    const { scenario, until, opens, gauge = lesson.gauge } = lesson.steps[this.#step];
    if (cluster.scenario !== scenario || cluster.now !== Math.round(until * SECOND)) return;
    const result = gauge.read(cluster);
    setText(`result-${this.#step}`, typeof result === "string" ? result : `${count(result)} ${gauge.unit}`);
    if (this.#hasOpenedMessage || !opens) return;
    this.#hasOpenedMessage = true;
    return cluster.seen.flights.find(opens);
  }

  /** The reader has started a run of their own. */
  leaveStep() {
    this.#markStep(-1);
  }

  /** The end of the step that is under way. @param {import("./cluster.js").Cluster} cluster */
  stepEnd(cluster) {
    const step = LESSONS[this.number - 1]?.steps[this.#step];
    const end = Math.round((step?.until ?? 0) * SECOND);
    return step?.scenario === cluster.scenario && cluster.now < end ? end : undefined;
  }

  /** @param {import("./lessons.js").Step} step @param {number} index */
  #renderStep(step, index) {
    const button = element("button", {}, element("span", {}, unbroken(step.label)),
      element("b", { id: `result-${index}` }));
    button.addEventListener("click", () => {
      this.#markStep(index);
      this.playStep(step);
    });
    return element("li", {}, button);
  }

  /** @param {number} index */
  #markStep(index) {
    this.#step = index;
    this.#hasOpenedMessage = false;
    [...byId("steps").children].forEach((item, other) => item.setAttribute("aria-current", `${other === index}`));
  }

  #checkAnswer() {
    const { answer, reason, step } = LESSONS[this.number - 1].question;
    const given = find("answer", HTMLInputElement).valueAsNumber;
    const hint = `No, ${given < answer ? "more" : "fewer"}. Step ${step + 1} shows it.`;
    setText("verdict", given === answer ? `Right. ${reason}` : hint);
    byId("verdict").className = given === answer ? "right" : "";
  }
}
