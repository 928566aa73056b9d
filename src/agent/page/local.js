/* What the page has only for the agent that serves it: the store and the certificates. */
import { cached } from "./agent.js";
import { cluster } from "./cluster.js";
import { badge, card, duration, factList, number, plural, whyUnknown } from "./parts.js";
import { token } from "./rights.js";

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

export function agentCard() {
  const { data: certificates, receivedAt = 0 } = cached("bruit/certificates");
  const { TLS, HTTPS } = certificates ?? {};
  return card("This agent", "", factList({
    Program: `bruit ${cluster.Version}`,
    Store: storeUse(),
    "Member certificate": TLS && certificateEnd(TLS, receivedAt),
    "HTTPS certificate": HTTPS && certificateEnd(HTTPS, receivedAt),
    Certificates: certificates ? !TLS && !HTTPS && "none" : token.ReadsAll && whyUnknown("bruit/certificates"),
  }));
}
