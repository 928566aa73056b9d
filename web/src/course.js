/* The panel of a lesson: its text, its steps with their results, and its question. */
import { byId, count, element, find, setChildren, setText } from "./dom.js";
import { SECOND } from "./engine.js";
import { LESSONS } from "./lessons.js";

export class Course {
  /** 0 is the playground. */
  number = 0;
  /** The index of the step that was started last, or -1. */
  #step = -1;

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
      element("p", {}, ...text.replaceAll(" = ", "\u00a0=\u00a0").split("*")
        .map((part, index) => (index % 2 ? element("dfn", {}, part) : part))));
    byId("steps").replaceChildren(...lesson.steps.map((step, index) => this.#renderStep(step, index)));
    setText("question", lesson.question.text);
    setText("verdict", "");
    find("answer", HTMLInputElement).value = "";
    setText("task", lesson.task);
    setText("command", lesson.command);
    setText("next-lesson", `Next: ${LESSONS[number]?.title ?? "the playground"} →`);
    byId("next-lesson").setAttribute("href", `#lesson=${(number + 1) % (LESSONS.length + 1)}`);
  }

  /** Notes the result of a step that has run to its end unchanged. @param {import("./cluster.js").Cluster} cluster */
  showResult(cluster) {
    if (this.#step < 0) return;
    const { steps, gauge } = LESSONS[this.number - 1];
    const { scenario, until } = steps[this.#step];
    if (cluster.scenario !== scenario || cluster.now !== until * SECOND) return;
    const result = gauge.read(cluster);
    setText(`result-${this.#step}`, result === null ? "no result" : `${count(result)} ${gauge.unit}`);
  }

  /** The end of the step that is under way. @param {import("./cluster.js").Cluster} cluster */
  stepEnd(cluster) {
    const step = LESSONS[this.number - 1]?.steps[this.#step];
    return step?.scenario === cluster.scenario && cluster.now < step.until * SECOND ? step.until * SECOND : undefined;
  }

  /** @param {import("./lessons.js").Step} step @param {number} index */
  #renderStep(step, index) {
    const button = element("button", {}, element("span", {}, step.label), element("b", { id: `result-${index}` }));
    button.addEventListener("click", () => {
      this.#step = index;
      [...byId("steps").children].forEach((item, other) => item.setAttribute("aria-current", `${other === index}`));
      this.playStep(step);
    });
    return element("li", {}, button);
  }

  #checkAnswer() {
    const { answer, reason, step } = LESSONS[this.number - 1].question;
    const given = find("answer", HTMLInputElement).valueAsNumber;
    const hint = `No, ${given < answer ? "more" : "fewer"}. Step ${step + 1} shows it.`;
    setText("verdict", given === answer ? `Right. ${reason}` : hint);
    byId("verdict").className = given === answer ? "right" : "";
  }
}
