/* A member's failure in an operator's words: what happened, what it affects, and where to look. */
import { knowsServices } from "./cluster.js";
import { h } from "./dom.js";
import { link, note, prose, time } from "./parts.js";

/** By the agent's word for the cause. @type {Record<string, string[]>} */
const CAUSES = {
  crashed: ["Its agent crashed or was killed, while its host was up.",
    "Read the agent's log on that host, and start the agent again."],
  unreachable: ["Its host is down, or the network to it is.",
    "Check that the host runs, and then the routes and firewalls on the way."],
  stalled: ["Its agent stopped answering, while its host was up.",
    "Look for a paused process, a lack of memory or CPU, or a key or certificate that shuts it out."],
  restarted: ["Another process has its name now, usually after a restart.",
    "It should be back in a moment. If it fails again, look for two agents with one name."],
  silent: ["It no longer answers. Its agent, its host or the network may be down.",
    "Check that the host and its agent run. `bruit doctor` tests the network."],
};

/** @param {import("./cluster.js").Member} member */
export function failureReport({ Name, Since, Cause = "", Services }) {
  const [what, advice] = CAUSES[Cause] ?? CAUSES.silent, names = [...new Set(Services.map((each) => each.Name))];
  return h("div", "finding",
    h("p", "", h("strong", "", link("members", Name)), " failed at ", time(Since), ". ", what),
    names.length > 0 && note("This affects ", names.map((name, i) => [i > 0 && ", ", link("services", name)]),
      knowsServices() ? "." : ", and perhaps more."),
    h("p", "", prose(advice)));
}
