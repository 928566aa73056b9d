/* What the page has only for the agent that serves it: the store, the certificates, and the switch for maintenance. */
import { cached, write } from "./agent.js";
import { checksPath, cluster } from "./cluster.js";
import { line, openDialog } from "./dialog.js";
import { badge, button, card, duration, factList, note, number, plural, whyUnknown } from "./parts.js";
import { mayWrite, token } from "./rights.js";

const NEARLY_FULL_PERCENT = 80; /* from here on the log warns too */
const moment = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "short" });

/** @param {number} bytes */
const mebibytes = (bytes) => number(+(bytes / 2 ** 20).toFixed(2));

export function storeUse() {
  const store = cached("bruit/store").data;
  if (!store) return token.ReadsAll && whyUnknown("bruit/store");
  const fault = store.store === "failed" ? ". Its disk has failed" : store.limit ? ". It refuses writes" : "";
  return badge(fault ? "critical" : store.percent_used >= NEARLY_FULL_PERCENT ? "warning" : "passing",
    `${store.percent_used} % full: ${mebibytes(store.bytes)} of ${mebibytes(store.bytes_max)} MiB, ` +
    `${number(store.keys)} of ${plural(store.keys_max, "key")}${fault}`);
}

/** @param {{SecondsLeft: number, Due: boolean}} certificate @param {number} askedAt */
function certificateEnd({ SecondsLeft, Due }, askedAt) {
  if (SecondsLeft === 0) return badge("critical", "has expired: renew it");
  return badge(Due ? "warning" : "passing",
    `ends in ${duration(SecondsLeft)}, on ${moment.format(askedAt + 1000 * SecondsLeft)}${Due ? ": renew it" : ""}`);
}

/** @returns {import("./cluster.js").Check[] | undefined} */
const ownChecks = () => cached(checksPath(cluster.Self)).data;

/** The check that stands for a maintenance. @param {string} [id] of an instance; without it, of the node */
const maintenanceOf = (id) => ownChecks()
  ?.find(({ CheckID }) => CheckID === (id ? `_service_maintenance:${id}` : "_node_maintenance"));

/** For one of this agent's instances, or without one for its node. @param {{ID: string, Name: string}} [instance] */
export function maintenanceButton(instance) {
  if (!(instance ? mayWrite("service", instance.Name) : token.WritesAll) || !ownChecks()) return false;
  const begins = !maintenanceOf(instance?.ID), verb = begins ? "Start maintenance" : "End maintenance";
  const path = instance ? `agent/service/maintenance/${encodeURIComponent(instance.ID)}` : "agent/maintenance";
  const subject = instance ? "This instance" : "Each instance on this member";
  const effect = begins ? "counts as critical, so DNS and load balancers leave it out. Its process keeps running."
    : "gets traffic again if its checks pass.";
  return button(verb, () => openDialog({
    title: `${verb} of ${instance ? `${instance.ID} on ` : ""}${cluster.Self}?`,
    verb,
    line: begins ? { label: "Reason", value: "" } : undefined,
    draw: () => ({ content: note(`${subject} ${effect}`) }),
    submit: () => write("PUT", `${path}?enable=${begins}&reason=${encodeURIComponent(line.value)}`),
  }), path);
}

export function agentCard() {
  const { data: certificates, receivedAt = 0 } = cached("bruit/certificates"), maintenance = maintenanceOf();
  const { TLS, HTTPS } = certificates ?? {};
  return card("This agent", maintenanceButton(), factList({
    Maintenance: maintenance ? badge("warning", maintenance.Notes || maintenance.Output)
      : whyUnknown(checksPath(cluster.Self)),
    Program: `bruit ${cluster.Version}`,
    Store: storeUse(),
    "Member certificate": TLS && certificateEnd(TLS, receivedAt),
    "HTTPS certificate": HTTPS && certificateEnd(HTTPS, receivedAt),
    Certificates: certificates ? !TLS && !HTTPS && "none" : token.ReadsAll && whyUnknown("bruit/certificates"),
  }));
}
