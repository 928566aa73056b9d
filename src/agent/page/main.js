/* Starts the page, and draws it again after each change of the cluster or of the address. */
import { agent, cached, sweepCache } from "./agent.js";
import { cluster, followCluster, readiness } from "./cluster.js";
import { discardDialog, drawDialog } from "./dialog.js";
import { element, h, show } from "./dom.js";
import { sweepJournals } from "./journal.js";
import { decodeName } from "./names.js";
import { verdict } from "./overview.js";
import { address, badge, button, time } from "./parts.js";
import { viewOf } from "./views.js";

/** @import {Content} from "./dom.js" */

const SECTIONS = {
  "": "Overview", members: "Members", services: "Services", timeline: "Timeline", topics: "Topics", keys: "Keys",
};
const MARKS = new Map([["failed", "✕ "], ["suspect", "▲ "], ["warning", "▲ "]]); /* for the title */
const FRAME_MS = 40; /* a flood of changes is drawn this often */

const main = element("main"), login = element("#login");
const [search, token] = document.querySelectorAll("input");
let isScheduled = false, drawnAt = 0;
let focused = ""; /* a selector of the link or button that has the focus, or that had it before the dialog */

function route() {
  const [, section = "", ...name] = location.hash.split("?")[0].split("/");
  return { section, name: decodeName(name.join("/")) };
}

/** Only a new document surely has nothing that a token has read. The address goes too: it may name a key. */
function forgetEverything() {
  discardDialog();
  history.replaceState(null, "", location.pathname);
  location.reload();
}

function signOut() {
  sessionStorage.removeItem("token");
  forgetEverything();
}

/** Why no view can be trusted: a word for the header, and a sentence. @returns {[string, Content] | undefined} */
function doubt() {
  const { CutOff, Why } = readiness(), { error } = cached("bruit/ready");
  const since = agent.currentAt > 0 && [" This is the state at ", time(agent.currentAt), "."];
  if (agent.state === "offline") return ["offline", [agent.problem, since, " Retrying…"]];
  if (agent.state !== "live") return [agent.state, !!sessionStorage.getItem("token") && agent.problem];
  if (CutOff)
    return ["in a minority", "This agent reaches no majority, so what it shows may be old. Ask another agent."];
  if (Why !== undefined) return ["not ready", `This agent is not ready, so what it shows may be incomplete: ${Why}`];
  return error ? ["in doubt", `Cannot tell whether this agent is ready. ${error}`] : undefined;
}

function drawFrame() {
  const [word, problem] = doubt() ?? ["live", ""];
  const isLocked = agent.state === "locked", current = route().section.replace("folder", "keys");
  show(element("nav"), Object.entries(SECTIONS).map(([section, title]) =>
    h("a", { href: address(section), "aria-current": section === current ? "page" : undefined }, title)));
  show(element("#connection"), badge(word === "live" ? "alive" : "warning", word));
  show(element("#account"), !!sessionStorage.getItem("token") && button("Sign out", signOut));
  show(element("#problem"), problem);
  show(element("footer"), cluster.Self && `bruit ${cluster.Version} on ${cluster.Self} in ${cluster.Datacenter}`);
  main.classList.toggle("stale", agent.state !== "live");
  if (login.hidden !== isLocked) return;
  login.hidden = !isLocked;
  if (isLocked) token.focus();
}

function selectorOfFocus() {
  const [kind] = ["name", "href"].filter((name) => document.activeElement?.hasAttribute(name));
  return kind ? `[${kind}="${CSS.escape(document.activeElement?.getAttribute(kind) ?? "")}"]` : "";
}

function drawPage() {
  const { section, name } = route(), hasData = cluster.Self !== "" && agent.state !== "locked";
  if (!element("dialog[open]")) focused = selectorOfFocus();
  isScheduled = false;
  drawnAt = performance.now();
  drawDialog();
  drawFrame();
  show(main, hasData && viewOf(section, name));
  const mark = MARKS.get(verdict()[0]);
  show(element("title"), hasData && [mark, cluster.Self, " · "], "bruit");
  sweepCache();
  sweepJournals();
  /* Rows move when states change. The focus follows its link or button, or Enter would act on another row. */
  if (focused && !element("dialog[open]") && selectorOfFocus() !== focused)
    (element(`main ${focused}`) ?? main).focus({ preventScroll: true });
}

/** A timer also runs in a hidden tab, whose title then stays true. */
agent.onChange = () => {
  if (!isScheduled) setTimeout(drawPage, drawnAt + FRAME_MS - performance.now());
  isScheduled = true;
};

agent.draw = drawPage;
agent.onTokenLost = forgetEverything;

addEventListener("resize", () => agent.onChange());

/* Back may restore a frozen document, which has missed a change of the token. */
addEventListener("pageshow", (event) => event.persisted && location.reload());

function showAddress() {
  search.value = route().section === "search" ? route().name : "";
  drawPage();
}

/** A setting other than the page of a folder leaves the view what it is. @param {string} url */
const viewAt = (url) => new URL(url).hash.replace(/\?(?!page=).*/, "");

addEventListener("hashchange", ({ oldURL, newURL }) => {
  showAddress();
  if (viewAt(oldURL) === viewAt(newURL)) return;
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
});

addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || element("input:focus, dialog[open]")) return;
  event.preventDefault();
  search.focus();
  search.select();
});

search.addEventListener("input", () => {
  const query = search.value.trim();
  history[route().section === "search" ? "replaceState" : "pushState"](null, "", address(query && "search", query));
  drawPage();
});

element("#search").addEventListener("submit", (event) => {
  event.preventDefault();
  main.querySelector("a")?.focus();
});

login.addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem("token", token.value.trim());
  token.value = agent.problem = "";
  followCluster();
  drawPage();
});

showAddress();
followCluster();
