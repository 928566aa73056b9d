/* The playground and the lessons. tests/web/lessons.test.mjs gets each answer from bruit-sim as well. */
import { Belief, MILLISECOND, SECOND } from "./engine.js";
import { experiment } from "./experiment.js";

/**
 * @typedef {import("./cluster.js").Cluster} Cluster
 *
 * The result of a step: a number with this unit, or words that say why there is none.
 * @typedef {{unit: string, read: (cluster: Cluster) => number | string}} Gauge
 *
 * @typedef {object} Step plays its scenario between two times, in seconds
 * @property {string} label
 * @property {string} note
 * @property {string} scenario
 * @property {number} [from]
 * @property {number} until
 * @property {number} [speed] one of the menu's
 * @property {Gauge} [gauge] in the place of the lesson's
 * @property {(flight: import("./cluster.js").Flight) => boolean} [opens] at its end, the first such message
 * @property {import("./experiment.js").Parameters} [parameters] name its curve
 *
 * @typedef {object} Lesson
 * @property {string} title
 * @property {string[]} text paragraphs; *stars* mark a new term, and `backticks` a setting
 * @property {Step[]} steps
 * @property {Gauge} gauge the result of each step
 * @property {{text: string, step: number, answer: number, reason: string}} question about the gauge after a step
 * @property {string} task to do by hand
 * @property {string} command goes further in a terminal
 * @property {[number, number]} [focus] the observer and the subject to show
 * @property {"curves" | "controls"} [lab] lays the curves of its runs over each other; also with the controls
 * @property {boolean} [hidesCounters] it uses heartbeat gossip before the reader knows what that is
 * @property {number} [kernelSince] shows what the subject's kernel says from this time on
 */

/** @param {string[]} statements */
const lines = (...statements) => `${statements.join("\n")}\n`;

/** The network is a hundred times slower than a real one, so that the eye can follow. @param {number} size */
const cluster = (size) => lines("seed 1", `nodes ${size}`, "latency 100ms");

/** The status module reconnects lost members, but with 1,000 members each start and rewind would take seconds. */
export const RECONNECTING_SIZE_MAX = 200;

/** The engine's own fan-out and interval, by detector. @type {Record<string, {fanout: number, interval: number}>} */
export const USUAL = { swim: { fanout: 3, interval: 200 }, heartbeat: { fanout: 2, interval: 1000 } };

/**
 * Members wait for their round, as in the lessons. The timeouts of heartbeats grow with their interval.
 * @param {{size: number, loss: number, detector: string, seed: number, fanout?: number, interval?: number}} choice
 */
export const playground = ({ size, loss, detector, seed, fanout = USUAL[detector].fanout,
  interval = USUAL[detector].interval }) =>
  lines(`seed ${seed}`, `nodes ${size}`, "latency 100ms", `loss ${loss}%`, `detector ${detector}`, "in_rounds yes",
    ...(detector === "swim" ? [`gossip_nodes ${fanout}`, `gossip_interval ${interval}ms`]
      : [`heartbeat_nodes ${fanout}`, `heartbeat_interval ${interval}ms`, `heartbeat_deviation_min ${interval}ms`,
        `heartbeat_first_interval ${2 * interval}ms`]),
    size <= RECONNECTING_SIZE_MAX ? "modules status event" : "modules event");

const NO_SYNC = lines("push_pull_interval 0", "early_sync_budget 0");

/** Gossip and nothing else. @param {number} size @param {number} fanout */
const rumour = (size, fanout) =>
  lines("seed 1", `nodes ${size}`, `gossip_nodes ${fanout}`, "gossip_interval 1s", "in_rounds yes", "latency 700ms",
    "modules event", "probe_interval 0") + NO_SYNC + lines("at 0s event n0 rumour");

/** Members that call others in every round. @param {number} size @param {number} fanout @param {string} mode */
const calls = (size, fanout, mode) =>
  lines("seed 3", `nodes ${size}`, "detector heartbeat", `heartbeat_nodes ${fanout}`, `heartbeat_mode ${mode}`,
    "in_rounds yes", "latency 200ms") + NO_SYNC;

const NEWS = lines("at 0s meta n0 rumour");
const LATE = cluster(16) + lines("modules status event", "begin stopped", "at 0s start n0..n14", "at 5s kill n2",
  "at 18s event n0 rumour", "at 22s start n15 join n7");
const HEARTBEATS = cluster(8) + lines("detector heartbeat");
const PROBES_ONLY = cluster(12) + lines("gossip_nodes 0") + NO_SYNC;
const COLOURS = cluster(6) + lines("modules status kv", "at 0.5s put n0 colour red", "at 3s partition n3..n5",
  "at 4s put n0 colour green", "at 4s put n3 colour blue", "at 7s heal", "at 31s put n1 colour teal");

/** @param {string} watch @param {string} fault */
const watched = (watch, fault) => lines("seed 1", "nodes 8", "latency 5ms", `watch ${watch}`, `at 1s ${fault}`);

/** n0 publishes once a second. @param {string[]} faults */
const feed = (...faults) =>
  lines("seed 1", "nodes 20", "latency 20ms", "jitter 0", "modules status topic",
    "at 0s publish n0 news 200 every 1s for 10m", ...faults);

/** @param {string} time */
const seat = (time) =>
  cluster(20) + lines("modules status kv", "at 1s put n0 seat sold if absent",
    `at ${time} put all seat sold if absent`);

/** @param {number} fanout */
const tried = (fanout, loss = 0) => {
  const parameters = { fanout, loss, size: 100, interval: 1000 };
  return { parameters, scenario: experiment(parameters), speed: 2 };
};

/** They start one after the other, so that their counters are small and differ. @param {string[]} faults */
const tables = (...faults) =>
  lines("seed 1", "nodes 5", "latency 300ms", "detector heartbeat", "heartbeat_nodes 1", "in_rounds yes") + NO_SYNC +
  lines("begin stopped", "at 0s start n3 alone", "at 3s start n0 join n3", "at 7s start n2 join n3",
    "at 10s start n4 join n3", "at 14s start n1 join n3", ...faults);
const RESTART =
  tables("at 30s delay 6s from n3 to n2 datagrams for 100ms", "at 31s kill n3", "at 33s restart n3 join n0");

/** @param {number} from @param {number} to @param {number} after seconds @returns {Step["opens"]} */
const message = (from, to, after) => (flight) =>
  flight.from === from && flight.to === to && flight.sent >= after * SECOND;

/** @param {number} member @param {number} about @returns {Gauge} */
const counter = (member, about) => ({
  unit: member === about ? `is n${member}'s own counter` : `is n${member}'s counter for n${about}`,
  read: ({ engine }) => engine.counter(member, about),
});

/** @type {Gauge} */
const ROUNDS_UNTIL_ALL = {
  unit: "rounds",
  read: ({ seen: { rumour: { heard, since } }, size, round }) =>
    heard.size < size ? "not all know" : Math.ceil((Math.max(...heard.values()) - since) / round),
};

/** @type {Gauge} */
const MESSAGES = { unit: "messages", read: ({ seen }) => seen.messages };

/** @param {Cluster} cluster @param {string} kind */
const firstClue = ({ seen }, kind) => seen.evidence.clues.find((clue) => clue.kind === kind);

/** The result of a run in which no member is declared dead. @param {Cluster} cluster */
function acquittal(cluster) {
  const accusations = ["probe_failed", "suspected", "declared", "heart_silent"];
  if (!accusations.some((kind) => firstClue(cluster, kind))) return "nobody accused";
  return firstClue(cluster, "cleared") ? "refuted in time" : "not decided";
}

/** @type {Lesson[]} */
export const LESSONS = [
  {
    title: "Tell k peers a round",
    text: [
      "n0 has news. There is no leader and no server to tell. A *round* is the time in which each member gossips " +
        "once: if it knows the rumour, it tells k others, most of them random. This is *rumour mongering*, and k is " +
        "the *fan-out*.",
      "Nobody keeps a list of who has heard. Many hear it twice, and that waste is why a lost message does no harm.",
    ],
    steps: [
      { label: "One peer a round", scenario: rumour(20, 1), until: 9, speed: 0.5,
        note: "1, 2, 4 … it doubles at first. Then most messages reach members that know already." },
      { label: "Two peers a round", scenario: rumour(20, 2), until: 5, speed: 0.5,
        note: "Now the number can triple in a round." },
      { label: "Two peers, and 30 % get lost", scenario: rumour(20, 2) + lines("loss 30%"), until: 8, speed: 0.5,
        note: "A cross marks a lost message. Nobody notices the loss, and still all hear." },
    ],
    gauge: ROUNDS_UNTIL_ALL,
    question: { text: "With k = 2 and no loss, after how many rounds do all 20 know?", step: 1, answer: 4,
      reason: "Without waste it would take 3 rounds: 3 × 3 × 3 = 27." },
    task: "Press Rewind, then Next round. Click an arrow to open that message, and drop it. What does that cost?",
    command: "bruit sim spread --fanout 1,2,4 --loss 0,30%",
    lab: "curves",
  },
  {
    title: "Push, pull, or both",
    text: [
      "Here each of 30 members calls one other in every round. With *push*, the caller tells what it knows. With " +
        "*pull*, it asks what the other knows. With *push-pull*, both tell.",
      "Compare the curves of the three steps: where is each kind slow?",
    ],
    steps: [
      { label: "Push", scenario: calls(30, 1, "push") + NEWS, until: 11,
        note: "The end is slow. The last members must wait until somebody happens to call them." },
      { label: "Pull", scenario: calls(30, 1, "pull") + NEWS, until: 11,
        note: "The start is slow: somebody must happen to call n0. At the end, almost any call helps." },
      { label: "Push-pull", scenario: calls(30, 1, "push-pull") + NEWS, until: 11,
        note: "Push makes the start fast, and pull the end." },
    ],
    gauge: ROUNDS_UNTIL_ALL,
    question: { text: "How many rounds does push-pull need?", step: 2, answer: 5,
      reason: "Theory says about log₃ N + log₂ ln N, which is 4.9 for 30 members." },
    task: "One run is partly luck. Open Scenario, change the seed and run it again.",
    command: "bruit sim spread --push --pull --push-pull",
    hidesCounters: true,
    lab: "curves",
  },
  {
    title: "Why it takes log N rounds",
    text: [
      "Everybody who has heard helps to tell, as in an epidemic. With k = 2, the number of those who know more " +
        "than doubles in each of the first rounds.",
      "So ten times the members do not need ten times the rounds. They need a few more, and always about the same " +
        "few. That is what *O(log N)* means.",
    ],
    steps: [
      { label: "10 members", scenario: rumour(10, 2), until: 5, note: "Now guess the rounds for 100." },
      { label: "100 members", scenario: rumour(100, 2), until: 8, note: "How many rounds did that add?" },
      { label: "1,000 members", scenario: rumour(1000, 2), until: 11,
        note: "For five rounds little seems to happen. Then it is suddenly everywhere." },
    ],
    gauge: ROUNDS_UNTIL_ALL,
    question: { text: "How many rounds do 1,000 members need?", step: 2, answer: 10,
      reason: "Each tenfold adds about 3 rounds, so a million members would need about 20." },
    task: "Drag the time slider back to the round in which half of them know.",
    command: "bruit sim spread --fanout 2 --nodes 10,100,1k,1M",
    lab: "curves",
  },
  {
    title: "What it costs: N × k",
    text: [
      "If each of N members calls k others, a round costs *N × k messages*. One member sends only k of them, " +
        "however large the cluster is.",
      "News needs about log N rounds. So about *N × k × log N* messages are sent until all know. A server would " +
        "need only N, but it would send them all by itself, and it could fail.",
    ],
    steps: [
      { label: "One round, N = 20, k = 2", scenario: calls(20, 2, "push"), until: 1, speed: 0.2,
        note: "Two messages leave each member, even without news." },
      { label: "One round, N = 100, k = 3", scenario: calls(100, 3, "push"), until: 1, speed: 0.2,
        note: "If everybody called everybody, a round would cost 9,900." },
      { label: "The same, until all know", scenario: calls(100, 3, "push") + NEWS, until: 5, speed: 0.5,
        note: "100 × 3 × log₂ 100 is 1,993. The count includes messages that fetch the news." },
    ],
    gauge: MESSAGES,
    question: { text: "How many messages does one round cost with N = 100 and k = 3?", step: 1, answer: 300,
      reason: "N × k = 100 × 3." },
    task: "After step 1, kill five members and press Next round. What does the round cost now?",
    command: "bruit sim spread --fanout 3 --nodes 100,1k,10k",
    hidesCounters: true,
  },
  {
    title: "A late joiner catches up",
    text: [
      "Members repeat a rumour a few times and then stop. A member that comes later has missed it.",
      "A newcomer needs the address of any one member, its *seed node*. The two exchange all that they know. " +
        "Members also do this from time to time, to repair what rumours missed. That is *anti-entropy*.",
    ],
    steps: [
      { label: "A rumour comes and goes", scenario: LATE, from: 17, until: 21,
        note: "n2 crashed a while ago, and n15 has not started yet." },
      { label: "n15 joins through n7", scenario: LATE, from: 22, until: 23, speed: 0.1, opens: message(7, 15, 22),
        note: "The squares are the exchange. n15 learns the members and the old rumour. Then gossip announces n15." },
    ],
    gauge: { unit: "known to n15", read: ({ seen, size }) =>
      seen.beliefs.subarray(15 * size, 15 * size + 15).filter((belief) => belief === Belief.ALIVE).length },
    question: { text: "One second after its start, how many others does n15 believe alive?", step: 1, answer: 14,
      reason: "All of n0 to n14 but the dead n2, and n15 was given only one address." },
    task: "Choose Kill and click n2, which starts it again. Play, and watch its row of beliefs fill.",
    command: "bruit sim spread --heartbeat --nodes 100",
    focus: [15, 7],
  },
  {
    title: "Heartbeats and phi",
    text: [
      "A crashed member cannot say that it has crashed. So each member counts up a *heartbeat*, and gossip spreads " +
        "the counters (lesson 13). A counter that stands still is a bad sign.",
      "*Phi* (φ) says how unusual a silence is. At φ = 1, one in 10 silences of a live member is that long; at " +
        "φ = 2, one in 100. Once a round, each member checks whether φ has passed 8, and then declares the " +
        "other dead. The picture shows everybody's φ for n3.",
      "Two settings are behind the timeout. `heartbeat_threshold` is that φ = 8, which is 5.6 standard deviations " +
        "above the mean gap between heartbeats. And `heartbeat_deviation_min` takes the deviation to be at least " +
        "1 s. So the timeout here is the mean gap plus 5.6 s.",
    ],
    steps: [
      { label: "Pause n3 for 5 seconds", scenario: HEARTBEATS + lines("at 30s pause n3 for 5s"), from: 29, until: 38,
        note: "φ rises, and falls when the next heartbeat arrives." },
      { label: "Kill n3", scenario: HEARTBEATS + lines("at 30s kill n3"), from: 29, until: 40,
        note: "Each member decides alone, so they disagree for a moment." },
      { label: "Pause n3, with a threshold of φ = 1", from: 29, until: 38,
        scenario: HEARTBEATS + lines("heartbeat_threshold 1000", "at 30s pause n3 for 5s"),
        note: "A low threshold is faster, but it takes a slow member for a dead one." },
      { label: "Kill n3, with deviation_min = 0.1 s", from: 29, until: 40,
        scenario: HEARTBEATS + lines("heartbeat_deviation_min 100ms", "at 30s kill n3"),
        note: "Now the deviation that n7 has measured counts, and n7 gives up sooner." },
    ],
    gauge: { unit: "s of silence", read: (cluster) => {
      const verdict = cluster.seen.evidence.explain(7, 3).find(({ kind }) => kind === "heart_silent");
      return verdict ? Math.round(verdict.number / SECOND) : acquittal(cluster);
    } },
    question: { text: "After how many seconds of silence does n7 give up on n3? Round it.", step: 1, answer: 8,
      reason: "n7 has measured a mean gap of 1.8 s, and the two settings add 5.6 s. It notices at its next round." },
    task: "Partition n5 from the others, and play for ten seconds. Whom does n5 believe dead?",
    command: "bruit sim detect --only heartbeat --trials 10 --phi 4000",
    focus: [7, 3],
  },
  {
    title: "SWIM: probe, suspect, refute",
    text: [
      "SWIM needs no heartbeats. Once a second, each member sends a *probe*: it pings one other and waits for " +
        "the ack. If none comes, it asks three others to try. That is the *indirect probe*.",
      "If they fail too, it gossips a *suspicion*. A suspect that hears this sends a *refutation* with a higher " +
        "*incarnation* number. Only a suspect that stays silent is declared dead.",
    ],
    steps: [
      { label: "Break only the link n7 – n3", scenario: cluster(8) + lines("at 0s cut between n7 and n3"), until: 2,
        speed: 0.2, opens: message(7, 3, 0),
        note: "The ping of n7 is lost, but the helpers reach n3. Nobody is suspected." },
      { label: "Pause n3 for 4 seconds", scenario: cluster(8) + lines("at 0s pause n3 for 4s"), until: 6, speed: 0.5,
        opens: message(3, 7, 4), note: "All suspect n3. It wakes up, hears of it and refutes." },
      { label: "Kill n3", scenario: cluster(8) + lines("at 0s kill n3"), until: 7, speed: 0.5,
        note: "The same start, but no refutation comes. Read the evidence under “Why does …”." },
    ],
    gauge: { unit: "s as suspect", read: (cluster) => {
      const [suspicion, verdict] = [firstClue(cluster, "probe_failed"), firstClue(cluster, "suspicion_expired")];
      return suspicion && verdict ? Math.round((verdict.time - suspicion.time) / SECOND) : acquittal(cluster);
    } },
    question: { text: "How many seconds pass from the first suspicion until n3 is declared dead?", step: 2,
      answer: 4, reason: "That is the time to refute. It would be 24 seconds if nobody confirmed the suspicion." },
    task: "Ask why n0 thinks that n3 is dead. Did n0 ever ping n3 itself?",
    command: "bruit sim detect",
    focus: [7, 3],
  },
  {
    title: "Piggybacking: news for free",
    text: [
      "Pings and acks fly all the time, and their packets are almost empty. SWIM puts news into the free space. " +
        "This is *piggybacking*.",
      "In the first two steps, members may send nothing but probes. So they gossip once a second, and that is a " +
        "round. In step 3 they may gossip five times a second.",
    ],
    steps: [
      { label: "Five seconds without news", scenario: PROBES_ONLY, until: 5,
        note: "Each of 12 members causes a ping and an ack in every second." },
      { label: "Five seconds with a rumour", scenario: PROBES_ONLY + NEWS, until: 5,
        speed: 0.5, note: "The same pings and acks. The violet ones carry the rumour." },
      { label: "Allow extra gossip messages", until: 5, speed: 0.5, scenario: cluster(12) + NEWS,
        note: "bruit normally does both. It pays some messages, and the news arrives sooner." },
    ],
    gauge: MESSAGES,
    question: { text: "Run step 1. How many messages will step 2 need?", step: 1, answer: 119,
      reason: "Not one more. The packets only grow by some bytes." },
    task: "After step 1, kill a member and play. The suspicion rides on probes too.",
    command: "bruit sim watch --nodes 30",
  },
  {
    title: "Version vectors and siblings",
    text: [
      "Each member has a copy of the key “colour” and may write it, even while a *partition* splits the network.",
      "Which write is newer? Clocks cannot be trusted. A *version vector* counts the writes that a member has seen " +
        "from each writer. A write replaces only what its writer had seen. Writes that did not see each other are " +
        "all kept, as *siblings*. Such a store is a *CRDT*: its copies merge in any order.",
    ],
    steps: [
      { label: "n0 writes red", scenario: COLOURS, until: 2, speed: 0.5, note: "All have the vector {n0: 1}." },
      { label: "Partition; both sides write", scenario: COLOURS, from: 2, until: 6,
        note: "n0 has {n0: 2}, and n3 has {n0: 1, n3: 1}. Neither vector covers the other." },
      { label: "Heal the network", scenario: COLOURS, from: 6, until: 30, speed: 2, opens: message(3, 0, 7.9),
        note: "Anti-entropy compares the copies now and then, until all agree: eventual consistency." },
      { label: "n1 writes teal", scenario: COLOURS, from: 30, until: 33, opens: message(1, 5, 31),
        note: "n1 has seen both siblings, so its write replaces both." },
    ],
    gauge: { unit: "kept at n0", read: (cluster) => cluster.values(0).values.length },
    question: { text: "Red, green and blue were written. How many remain after the healing?", step: 2, answer: 2,
      reason: "Both later writers had seen red, so it is gone. Green and blue are siblings." },
    task: "Pause during step 3. Can you tell from a member's vector which colours it has?",
    command: "bruit sim state --nodes 10 --keys 20 --seeds 4",
  },
  {
    title: "When not to use gossip",
    text: [
      "Twenty ticket offices share the last seat. Each looks at its own copy, and sells the seat only if it is " +
        "free. n0 sells it first. Nothing crashes, and no message is lost.",
      "Gossip promises that all agree in the end, not that they agree now. For locks, money and unique names, use " +
        "*consensus* (Raft, Paxos) or one database. Gossip also believes every member, so it is not for members " +
        "that may lie.",
    ],
    steps: [
      { label: "The others try 2 s later", scenario: seat("3s"), until: 4,
        note: "The news was faster than the customers. A test like this one passes." },
      { label: "The others try 0.25 s later", scenario: seat("1.25s"), from: 0.8, until: 3, speed: 0.2,
        note: "Each office that has not heard yet sells the seat again. In the end all agree on the damage." },
    ],
    gauge: { unit: "sold", read: (cluster) => cluster.values(0).values.length },
    question: { text: "How many times is the one seat sold in step 2?", step: 1, answer: 7,
      reason: "Faster gossip makes the window smaller, but never closes it." },
    task: "Run step 1, drag the time back to 0, partition one office and play. Does waiting still help?",
    command: "bruit sim state --reach",
  },
  {
    title: "Ask the kernel",
    text: [
      "Silence can mean anything, so SWIM must wait. But when a process crashes, its machine still runs, and the " +
        "kernel answers at once: it closes old connections, and refuses new ones.",
      "So each member keeps idle connections with four others: this is *link monitoring*. When a connection ends, " +
        "the member probes its peer, and asks *indirect probers* to confirm the failure. One sign alone can lie.",
    ],
    steps: [
      { label: "Kill n3, with probes alone", scenario: watched("off", "kill n3"), from: 0.9, until: 9,
        note: "The kernel refuses some pings over TCP, but SWIM counts only acks. The suspicion must run out." },
      { label: "Kill n3, with link monitoring", scenario: watched("on", "kill n3"), from: 0.99, until: 1.1,
        speed: 0.02,
        note: "Closed, refused, and an indirect prober is refused too. Nobody has to wait for silence." },
      { label: "Freeze the whole machine", scenario: watched("on", "freeze n3"), from: 0.9, until: 5, speed: 0.5,
        note: "Now the kernel is silent too. The probers wait for two seconds of it." },
      { label: "Kill only a proxy in front of n3", scenario: watched("on", "proxy n3 dies"), from: 0.99, until: 1.3,
        speed: 0.1, note: "Closed and refused, as in a crash. But n3 answers a ping, and nobody accuses it." },
    ],
    gauge: { unit: "ms until all know", read: (cluster) => cluster.opinions(3)[Belief.DEAD] < cluster.size - 1
      ? acquittal(cluster) : Math.round((cluster.seen.changed[3] - SECOND) / MILLISECOND) },
    question: { text: "A message takes 5 ms. After how many milliseconds do all know in step 2?", step: 1, answer: 31,
      reason: "One trip for the close, two for the refusal, two for the confirmation, and one to tell all." },
    task: "After step 2, ask why n0 thinks that n3 is dead. Then pause n4: what does its kernel say?",
    command: "bruit sim detect --only bruit,watch --dead-host",
    focus: [0, 3],
    kernelSince: SECOND,
  },
  {
    title: "Grow a tree, and break it",
    text: [
      "Gossip sends each rumour many times, which is too dear for a stream of messages. On a *topic*, each member " +
        "keeps connections to at most eight neighbours. The one that brings the first message becomes its *parent*, " +
        "and later messages follow this tree.",
      "Messages have numbers (#). The other neighbours only announce theirs now and then. A member that stays " +
        "behind takes one of them as its parent, and fetches what it lacks.",
    ],
    steps: [
      { label: "The first message", scenario: feed(), until: 0.95, speed: 0.1,
        note: "It opens the connections, and travels on all of them. The fastest ways become the tree." },
      { label: "The second message", scenario: feed(), from: 0.98, until: 1.5, speed: 0.05,
        note: "One copy for each member. The squares that follow are announcements of some 20 bytes." },
      { label: "Stop a parent", scenario: feed("at 1.9s pause n13"), from: 1.88, until: 2.9, speed: 0.1,
        note: "Its children hear of #3 from others, wait a quarter of a second, and change their parent." },
      { label: "Partition five members, and heal", scenario: feed("at 1.5s partition n15..n19 for 2s"), from: 1.4,
        until: 4.95, speed: 0.5,
        gauge: { unit: "ms for #3", read: ({ seen }) => Math.round(seen.longestWait / MILLISECOND) },
        note: "They stay at #2, and wait about 2 s for #3. Then they catch up in order. Nothing is lost." },
    ],
    gauge: { unit: "ms until all have it", read: (cluster) => {
      const { heard, since } = cluster.seen.rumour;
      const isServed = (/** @type {number} */ member) => heard.has(member) || cluster.condition(member) !== "running";
      if (!Array.from(cluster.seen.isUp.keys()).every(isServed)) return "not all have it";
      return Math.round((Math.max(...heard.values()) - since) / MILLISECOND);
    } },
    question: { text: "A link takes 20 ms. After how many milliseconds do all 20 have the second message?", step: 1,
      answer: 60, reason: "The tree has three levels. With 10,000 members it has about six." },
    task: "After step 2, choose Partition, click members that have children, and play. Can you make one miss a number?",
    command: "bruit sim topic --nodes 1000 --stop",
  },
  {
    title: "Two heartbeat tables merge",
    text: [
      "Each member keeps a *table* with a heartbeat counter for every member. In each round it adds 1 to its own " +
        "counter, and to no other. Then it sends its table to a random member. These five have started at different " +
        "times, so their counters differ.",
      "The receiver *merges* the two tables member by member, and keeps the higher counter. Only its owner raises a " +
        "counter, so the higher one is the later news, whoever brings it.",
      "The first message is the *syn*. The receiver answers with an *ack*: the counters in which it was ahead. If " +
        "the ack shows that the receiver still lacks something, a third message brings that, the *ack2*.",
      "No clocks are compared. Messages may come late, twice or in any order, and the table is the same in the end.",
      "In the picture, φ says how unusual the silence of n3 is to each member. Above 8 it means dead (lesson 6).",
    ],
    steps: [
      { label: "Everybody counts up", scenario: tables(), from: 29.9, until: 30.15, speed: 0.1, gauge: counter(3, 3),
        note: "Each member has raised its own counter, which is framed in the tables. The others have older ones." },
      { label: "n3 merges the table of n4", scenario: tables(), from: 30.15, until: 30.35, speed: 0.1,
        opens: message(4, 3, 30), note: "n4 was ahead for two members, and n3 takes these. For two, n3 was ahead." },
      { label: "n3 answers", scenario: tables(), from: 30.35, until: 30.65, speed: 0.1, gauge: counter(4, 1),
        opens: message(3, 4, 30.3), note: "The answer has just those two counters. n4 merges them by the same rule." },
      { label: "n3 crashes", scenario: tables("at 31s kill n3"), from: 30.9, until: 43, speed: 2,
        gauge: { unit: "say dead", read: (cluster) => cluster.opinions(3)[Belief.DEAD] },
        note: "All counters rise but that of n3. Nobody announces its death: each member finds out alone." },
    ],
    gauge: counter(3, 1),
    question: { text: "n3 has the counter 17 for n1. A new message from n4 says 16. What does n3 have afterwards?",
      step: 1, answer: 17, reason: "The higher counter wins, and not the message that came last." },
    task: "After step 2, drop the open message, and press Next round a few times. When does n3 catch up on n0?",
    command: "bruit sim detect --only heartbeat --trials 10",
    focus: [4, 3],
  },
  {
    title: "A restart needs a generation",
    text: [
      "n3 crashes with the counter 32. It restarts, and counts from 1 again. But the higher counter wins (lesson " +
        "13). So the others would ignore n3 until it passed 32, and declare it dead meanwhile.",
      "Nor may they simply believe a low counter: it may be a late message, and would keep a dead member alive.",
      "So each member counts its starts on its disk. This is its *generation*. A merge compares the generations " +
        "first, and the counters only within one generation.",
    ],
    steps: [
      { label: "n3 crashes", scenario: RESTART, from: 29.9, until: 32.9,
        note: "Its last counter is 32, in generation 1. One message of n3 to n2 is held up in the network." },
      { label: "n3 restarts", scenario: RESTART, from: 32.9, until: 33.95, speed: 0.5, opens: message(3, 0, 33.5),
        note: "n3 tells n0: “generation 2, counter 2”. That beats “generation 1, counter 32”." },
      { label: "The old message arrives", scenario: RESTART, from: 33.95, until: 36.35, speed: 0.5,
        gauge: counter(2, 3), opens: message(3, 2, 30),
        note: "n3 sent it before its crash. By its counter it looks like news, but its generation gives it away." },
    ],
    gauge: counter(0, 3),
    question: { text: "n2 has generation 2, counter 4 for n3. A message says generation 1, counter 32. Which counter " +
      "does n2 keep?", step: 2, answer: 4, reason: "The older generation loses, whatever its counter is." },
    task: "Choose Kill, click n1 twice, and play. Watch its generation spread through the tables.",
    command: "bruit sim detect --only heartbeat --trials 10",
    focus: [2, 3],
  },
  {
    title: "What the fan-out buys and costs",
    text: [
      "Gossip has two parameters: the *fan-out* k, and the *interval*, which is the length of a round.",
      "Doubling k costs twice the messages in a round, for each member and for the network. It buys a reserve " +
        "against loss, and fewer rounds, but not half as many. With k = 2, those who know triple in a round. To do " +
        "two such rounds in one, they must grow ninefold, and that needs k = 8.",
      "Halving the interval doubles the load too. It halves the time only while a message needs less than a round. " +
        "Here a message always needs 0.7 s: an interval of 1 s takes half the time of 2 s, but 0.1 s is hardly " +
        "faster than 0.2 s.",
      "Textbooks choose all k peers at random, as do the *mean field* formula and the command below. From k = 2 on, " +
        "bruit sends one of the k messages to a fixed neighbour, so that nobody is missed. That slows the start. " +
        "With k = 2 and rounds of 0.1 s, bruit needs 29 to 35 rounds, and the mean field 28. With rounds of 1 s " +
        "both need about 7, but fewer members send early: bruit averages 558 messages, and the command 615.",
    ],
    steps: [
      { label: "k = 1", ...tried(1), until: 12, note: "At most 100 messages a round, but the last members wait long." },
      { label: "k = 2", ...tried(2), until: 7,
        note: "Twice the load in a round saves five rounds. “In all” stays about equal only because the count ends " +
          "sooner, when all know. The members send on." },
      { label: "k = 4", ...tried(4), until: 5, note: "Twice the load again, and it saves only two more." },
      { label: "k = 4, and half get lost", ...tried(4, 50), until: 7,
        note: "With half of them lost, k = 4 is still as fast as k = 2 without loss." },
    ],
    gauge: ROUNDS_UNTIL_ALL,
    question: { text: "With k = 2, 100 members need 7 rounds. How many do they need with k = 4?", step: 2, answer: 5,
      reason: "Twice the messages in a round save less than a third of the time." },
    task: "Move the sliders. Run 100 seeds with k = 2, and with k = 4. Does doubling buy more when half get lost?",
    command: "bruit sim spread --fanout 1,2,4,8 --nodes 100",
    lab: "controls",
  },
];
