/* All faults that the doctor can find, with their meaning and what to do; see diagnosis.h. */
#include "agent/doctor/diagnosis.h"

#define LET_UDP_THROUGH \
    "Allow UDP as well as TCP, in both directions: firewall, security group, port mapping of the container."
#define GIVE_KEYS                                                                                              \
    "Give it the keys of a healthy member, where it has its own (keyring file, -encrypt, or a pod's secret), " \
    "and start it again."
#define ONE_WAY \
    "Datagrams pass in one direction only. Other members must confirm this one at every probe, and news gets lost."

const struct br_fault_text br_faults[BR_FAULT_COUNT] = {
    [BR_FAULT_TLS_EXPIRED] =
        {"tls-expired", "its certificate, or one of its chain, has expired",
         "No new connection with it succeeds, so it drops out of the cluster.",
         "Replace its files: it takes them within seconds, and returns. If they are valid, check its clock. If the CA "
         "has expired, make a new one, and run `bruit doctor -new-ca=FILE`."},
    [BR_FAULT_TLS_MODE] =
        {"tls-mode", "the tls_mode of a member on that host seems to be two steps or more from this agent's",
         "The two refuse each other. One has missed a step of the move to TLS, or has skipped one.",
         "Compare tls_mode on both hosts. Give the one that differs from the other members their mode, and reload."},
    [BR_FAULT_TLS_SHUT_OUT] =
        {"tls-shut-out", "members are out of this agent's reach, and TLS with this address fails",
         "They refuse this agent's certificate, or it refuses theirs. The network lets the connection through.",
         "Mend the cause that stands beside the address: docs/operating/troubleshooting.md lists them. "
         "`bruit revoke -list` on a healthy member shows who is revoked. If only this agent's list bans the host at "
         "that address, `bruit join` this agent to another member."},
    [BR_FAULT_TLS_FILES] =
        {"tls-files", "the new files of TLS are not in force",
         "The agent goes on with the old ones until they expire. With these it would not start, or be refused.",
         "Mend the files. The agent takes them within seconds."},
    [BR_FAULT_TLS_EXPIRING] =
        {"tls-expiring", "its certificate, or one of its chain, is near the end of its lifetime",
         "The member then drops out of the cluster.",
         "Replace its files; that needs no restart. If a tool should have renewed them, check that tool."},
    [BR_FAULT_HTTPS_EXPIRED] = {"https-expired",
                                "a certificate of its HTTPS server, or the CA of its clients, has expired",
                                "HTTPS clients refuse this agent, or it refuses them.",
                                "Replace the files: it takes them within seconds. If they are valid, check its clock."},
    [BR_FAULT_HTTPS_CRL] = {"https-crl", "a CRL among the CAs of its HTTPS clients is damaged",
                            "HTTPS admits no client of that CA, and none at all if the CRL names no known CA.",
                            "Replace the CRL, or remove it. The agent takes the files within seconds."},
    [BR_FAULT_HTTPS_EXPIRING] =
        {"https-expiring", "a certificate of its HTTPS server, or the CA of its clients, expires soon",
         "HTTPS clients then refuse this agent, or it refuses them.",
         "Replace the files; that needs no restart. If a tool should have renewed them, check that tool."},
    [BR_FAULT_STORE_FILLING] =
        {"store-filling", "its key-value store is nearly full",
         "At the limit it refuses writes. Services have only a sixteenth of the limit on top.",
         "Delete keys, or raise -kv-memory on all agents, which needs a restart. `bruit kv stat` has the limits."},
    [BR_FAULT_TLS_OUTDATED] =
        {"tls-outdated", "its certificate of that authority has expired or does within 30 days, unlike other members'",
         "It then refuses the members below that authority, unless that is an intermediate which they show.",
         "Add their certificate of that authority to its -tls-ca-file. Keep the old one beside it: certificates may "
         "name its serial number."},
    [BR_FAULT_TLS_TRIAL] =
        {"tls-trial", "it has tried handshakes with other members, and not all have succeeded",
         "Once they depend on TLS, these members cannot connect, and one may drop out.",
         "Mend the cause that the logs of both sides give after \"no connection with\". If there is none, check TCP."},
    [BR_FAULT_TLS_REFUSAL] =
        {"tls-refusal", "TLS with this address failed in the last two minutes",
         "That host is no member, or one whose certificate or settings are wrong. The log has all such addresses.",
         "If it should be a member, run `bruit doctor` there. If it is revoked, take it out of the seeds. For a "
         "stranger, nothing is to do."},
    [BR_FAULT_TLS_STEP] =
        {"tls-step", "the move to TLS is not finished, and no member is at a lower step than these",
         "Until all members require TLS, a host needs no certificate to get in, and a revocation keeps nobody out.",
         "When the check `tls` says to go on, raise tls_mode by one step on all members, and reload. If you are on "
         "the way back, lower it instead."},
    [BR_FAULT_TLS_NAME] =
        {"tls-name", "it has another tls_name than this agent",
         "A member refuses each certificate that its own tls_name does not admit, so one of the two may drop out.",
         "Give all members the same -tls-name, and certificates with that name, before you take another step."},
    [BR_FAULT_TLS_AUTHORITIES] =
        {"tls-authorities", "it trusts other authorities than this agent",
         "A change of authority is under way. A member refuses certificates of an authority that it lacks.",
         "Give all members the same -tls-ca-file. `bruit doctor -new-ca=FILE` says which members lag."},
    [BR_FAULT_TLS_OUTGOING] =
        {"tls-outgoing", "it is revoked only by an authority that no member's certificate is from",
         "The revocation ends when you drop that authority. A certificate below one that stays then admits the host.",
         "If it has such a certificate, revoke it again with the authority that stays; for a CRL, each of its hosts. "
         "If it was readmitted, repeat the -readmit instead; if it was also revoked again, revoke each of its "
         "certificates with -cert. If that authority is the new one, nothing is to do."},
    [BR_FAULT_TLS_RETURNING] =
        {"tls-returning", "its revocation is lifted only by an authority that no member's certificate is from",
         "When you drop that authority, the revocation is in force again, and the member is out.",
         "Repeat the -readmit or -undo with the authority that stays. For a CRL, -undo its ID."},
    [BR_FAULT_TOKENS_UNTRUSTED] =
        {"tokens-untrusted", "only a CA that this agent no longer trusts has signed this token",
         "The agent refuses the token's clients. A removal no longer reaches the hosts that lack it.",
         "Run `bruit token sign -signer=NEW-CA.pem OLD-CA.pem`, also if the old CA has expired. First end the tokens "
         "that you do not know with `bruit token remove`."},
    [BR_FAULT_TOKENS_OUTGOING] =
        {"tokens-outgoing", "only a CA that no member's certificate is from has signed this token",
         "The token ends when you drop that CA.",
         "If that CA is the new one, nothing is to do. Before you drop it, run `bruit token sign` with the CA that "
         "stays. `bruit doctor -new-ca=FILE` knows which."},
    [BR_FAULT_TLS_SHARED] = {"tls-shared", "it has the same private key as another member",
                             "If one of them is stolen, its key cannot be banned without the others.",
                             "Give each member a certificate of its own."},
    [BR_FAULT_TLS_UNSTORED] =
        {"tls-unstored", "it has revocations, but no data directory",
         "After a restart it admits a revoked member until another tells it. If none has one, a restart of all ends "
         "the revocations.",
         "Start it with -data-dir."},
    [BR_FAULT_TLS_FULL] =
        {"tls-full", "its table of revocations is full, or nearly",
         "At 1,024 notes or 4 MiB, nobody can be revoked or readmitted any more. An -undo frees no room.",
         "Move the cluster to a new authority: the notes of the old one then give way."},
    [BR_FAULT_TLS_TAMPERED] =
        {"tls-tampered", "a member has tampered with the generation of the datagram key",
         "The members may be unable to replace that key, so a host whose authority was dropped may keep it.",
         "Revoke that member, or any name that is not revoked yet: each new revocation starts the keys anew."},
    [BR_FAULT_OWN_KEY] =
        {"own-key", "no other member answers this agent, and it cannot decrypt what they send",
         "If the other members still see each other, this agent missed a key change. Nothing is wrong with them.",
         "Stop this agent. " GIVE_KEYS},
    [BR_FAULT_NAT] =
        {"nat", "it is behind a NAT that changes ports",
         "Its datagrams arrive from another port than it advertises, and the answers do not reach it. So it may fail "
         "again and again, or never sync. No setting of the agent mends that alone.",
         "Connect its host by a VPN such as WireGuard. Or give it a fixed outer address and port, forwarded for UDP "
         "and TCP."},
    [BR_FAULT_ADVERTISE] =
        {"advertise", "an advertised address is wrong",
         "What others send to that address does not arrive, so members join and then declare each other failed.",
         "Restart each such member with -advertise=ADDRESS or -iface=NAME, for the network that the hosts share."},
    [BR_FAULT_NO_RECURSOR] =
        {"no-recursor", "the service has a host name as its address, and this agent has no recursor",
         "DNS answers with a CNAME alone. Most programs cannot resolve the service then, also behind dnsmasq.",
         "Set recursors to a name server that knows the host, and reload. Or register the service with an IP address."},
    [BR_FAULT_SILENT_RECURSOR] =
        {"silent-recursor", "the recursor has not answered",
         "DNS asks the other recursors first. Names outside the cluster fail if no other recursor knows them.",
         "Ask it with dig from this host. Mend it or the firewall, or take it out of recursors and reload."},
    [BR_FAULT_ALONE] =
        {"alone", "this agent is alone",
         "It has tried to join a cluster and reached no other member. Events and writes stay on this agent.",
         "Check that an agent with the same key and label listens at that address, then run `bruit join ADDRESS`."},
    [BR_FAULT_DISK] =
        {"disk", "its disk refuses writes",
         "The key-value store works in memory only. Writes report an error, and a restart may lose them.",
         "Free space in the -data-dir or repair the disk; the log has the error. The agent then recovers by itself."},
    [BR_FAULT_RELOAD] =
        {"reload", "not applied by the last reload of this agent",
         "For these, the agent runs with what it had before: an old token, key or certificate may still be in use.",
         "The log has the reason, and `bruit reload` shows it again. Mend a faulty file and reload. "
         "For settings that need a restart, restart the agent."},
    [BR_FAULT_STORE_FULL] =
        {"store-full", "its key-value store is full or cannot write, and refuses writes of other members",
         "Members give different answers for the refused keys.",
         "Delete keys. For memory, you can instead raise -kv-memory on all agents. For siblings, write the key again. "
         "For disk, run `bruit doctor` on that agent: its disk is full, broken or slow. If a member has failed "
         "meanwhile, bring it back or `bruit force-leave` it."},
    [BR_FAULT_UNPUBLISHED] =
        {"unpublished", "the store does not take this service of the agent, and perhaps others",
         "No client finds the service, even while it is healthy.",
         "The store is probably full: see `bruit kv stat`. Delete keys, or raise -kv-memory on all agents. The agent "
         "then publishes the service by itself."},
    [BR_FAULT_STORE_BEHIND] =
        {"store-behind", "it began to serve without the keys of its cluster, and is fetching them now",
         "It may deny keys and services that exist. If the other members stop now, what it lacks may be lost.",
         "Wait with `bruit wait -synced` before you restart another agent."},
    [BR_FAULT_FEEDS_FULL] =
        {"feeds-full", "it has no room for some publishers of topics",
         "It refuses new topics, or its subscribers get gaps. Each publisher of each topic needs one feed.",
         "`bruit topic list -feeds` shows them. Use fewer topics, or raise -topic-feeds on all agents."},
    [BR_FAULT_TOPIC_LAG] =
        {"topic-lag", "this agent is behind on this topic",
         "Messages come late. If the neighbours drop them first, subscribers get a gap.",
         "Publish less, or check this host's CPU and bandwidth. `bruit topic list -feeds` names its neighbour."},
    [BR_FAULT_CLOCK] =
        {"clock", "the clocks differ",
         "Of two concurrent writes the older one may win, and values may expire at the wrong time after a restart.",
         "Run `date` on both hosts, and turn on time synchronisation (NTP) where it is wrong."},
    [BR_FAULT_FORK] =
        {"cloned-writer", "it has found different writes with one identity",
         "A machine was cloned or rolled back while its agent ran. The writes that members still held are kept, but "
         "keys that this writer had written may have been lost, or may return after a delete.",
         "Check those keys. Stop an agent before you copy its machine or take a snapshot with memory. This finding "
         "ends when this agent restarts."},
    [BR_FAULT_UNSYNCED] =
        {"seeds-silent", "no member with the whole state has synced it",
         "It serves since its wait was over, and may lack keys. A seed does not answer, or a member with more keys "
         "has failed.",
         "Bring that member back. If it is gone for good, remove it from the seeds and `bruit force-leave` it."},
    [BR_FAULT_HELD_BACK] =
        {"held-back", "so the agent stays unsynced and unready",
         "Its store is empty, and it cannot ask the cluster whether that has keys. No member that it has met knows "
         "more.",
         "Mend the seed, its lookup or the route. Only for the first start of a cluster, give -start-empty."},
    [BR_FAULT_OWN_ADDRESS] =
        {"own-address", "nobody is reached at this address, not even this agent itself",
         "The agent advertises an address at which it cannot be reached, so others declare it failed again and again.",
         "Start it with -advertise=ADDRESS, the address at which other hosts reach this one."},
    [BR_FAULT_CUT_OFF] = {"cut-off", "no other member answers this agent at all",
                          "The network of this host is down or blocked, or all other agents are stopped.",
                          "Check the network of this host, and run `bruit doctor` on another one. If the others are "
                          "gone for good, run `bruit force-leave NAME`."},
    [BR_FAULT_MINORITY] =
        {"minority", "this agent is cut off from most of the cluster",
         "The other members may be well. This agent answers with the instances that it reaches, or with an error.",
         "Check the network between the two sides. If the others are gone, run `bruit force-leave -failed`. An agent "
         "that was down or unreachable during `force-leave -prune` has missed it, and needs a force-leave of its own."},
    [BR_FAULT_NO_LINK] =
        {"no-link", "it is alive, but TCP connections from this agent to it fail",
         "Its crash may be known late. Syncs, large messages and direct messages fail, and topics may not "
         "reach it. If it is this agent's uplink, news of members and large writes may not get through.",
         "Allow TCP as well as UDP on the gossip port, and check a proxy in front of it. If there is a warning about "
         "TLS, that may be the cause instead."},
    [BR_FAULT_NO_UDP_HERE] =
        {"no-udp-here", "no other member answers this agent by UDP, but TCP works",
         "Datagrams from or to this host are dropped. Events and writes take TCP, which costs more; "
         "failures are known late.",
         LET_UDP_THROUGH},
    [BR_FAULT_ADDRESS] =
        {"address", "it has failed and returned, but nobody answers at this address",
         "It reaches others, but they do not reach it: NAT, a container, or the address of the wrong interface. Or it "
         "has been lost once more, or a key or certificate shuts it out.",
         "If it runs and the network is not cut, start it with -advertise=ADDRESS, the address at which other hosts "
         "reach it."},
    [BR_FAULT_NO_UDP] =
        {"no-udp", "no answer by UDP, but TCP works",
         "Datagrams are dropped on the way. The member may seem to fail and return; events and writes take TCP.",
         LET_UDP_THROUGH},
    [BR_FAULT_SILENT] = {"silent", "listed as alive, but does not answer at all",
                         "Its process is stopped or starved, its host is off, or its advertised address cannot be "
                         "reached. If only others reach it, a firewall or a route blocks this pair, which is "
                         "normal between the sites of a hub.",
                         "Check on its host that the agent runs, and that others can reach this address."},
    [BR_FAULT_NO_PATH] =
        {"no-path", "other members reach it, but this agent does not, although it reaches all the rest",
         "Its firewall or its routes probably admit only a few members. Keys, services and topics pass through those, "
         "but direct messages, queries and -ack do not, and all members find failures later.",
         "Allow UDP and TCP on the gossip port between it and all members. If it is meant to be the only remote site, "
         "nothing is to do."},
    [BR_FAULT_NO_TREE] =
        {"no-tree", "it cannot take part in the uplink tree that this network needs",
         "This agent reaches few members directly. Without the tree, only a single hub works: on other networks "
         "members are declared failed although they run.",
         "Upgrade it if it is Serf or bruit 0.7, or start it with -watch=on. If this agent should reach all members, "
         "mend its firewall instead."},
    [BR_FAULT_ONE_WAY_OUT] = {"one-way-out", "UDP from this agent to it gets lost, but UDP back arrives", ONE_WAY,
                              "Check routes and firewalls for UDP from this host to that one."},
    [BR_FAULT_ONE_WAY_IN] = {"one-way-in", "UDP from it to this agent gets lost, but others receive its UDP", ONE_WAY,
                             "Check routes and firewalls for UDP from that host to this one."},
    [BR_FAULT_MTU] =
        {"mtu", "the network drops large datagrams",
         "Its MTU is small and it drops fragments, as many overlays do. This agent now sends smaller datagrams; Serf "
         "agents lose events.",
         "Let IP fragments through, or start all agents with -packet-size set to the MTU less 60."},
    [BR_FAULT_NAMES] = {"name-conflict", "two agents have this name",
                        "The second agent is refused, or one of them has to stop.",
                        "Give each agent its own name with -node. Cloned machines often share one."},
    [BR_FAULT_STARVED] =
        {"starved", "its process stopped for a while, and others suspected it soon afterwards",
         "Unless the network failed just then, it gets too little CPU time or memory. Others may then declare it "
         "failed although it has not crashed.",
         "Check CPU limits, burst credits, swapping, and what else runs on its host."},
    [BR_FAULT_KEYS] =
        {"keys", "not every member has this key",
         "A key change was not finished. A member without the key in use cannot read what the others send.",
         "`bruit keys -list` shows the whole key. Run `bruit keys -install=KEY` if it is new, or -remove=KEY if old."},
    [BR_FAULT_VIEWS] =
        {"views", "sees another number of members alive than most",
         "News does not reach all members: parts of the cluster are cut off, or a member often fails and returns.",
         "Ask that agent too: `bruit doctor -rpc-addr=ADDRESS`."},
    [BR_FAULT_FLAPPING] =
        {"flapping", "it failed, returned and failed again in the last three minutes",
         "Its process crashes, stalls or is restarted slowly, or the network loses it for seconds.",
         "`bruit why NAME` shows who accused it, and on what evidence. Run `bruit doctor` on its host too."},
    [BR_FAULT_LINK_STALLED] =
        {"link-stalled", "the connection with it delivered nothing for seconds, in the last three minutes",
         "A firewall or NAT forgot the connection, or the member was paused. Topics and direct messages waited.",
         "If it recurs, look for reloads, failovers and short idle timeouts of firewalls between the two hosts."},
    [BR_FAULT_DIALS_OUT] =
        {"dials-out", "a connection to it did not open, so it dialled instead",
         "Topics and direct messages reach it, but not from members that cannot be dialled either.",
         "Allow incoming TCP as well as UDP on its gossip port: firewall, security group, port mapping."},
    [BR_FAULT_TOPIC_MEMORY] = {"topic-memory",
                               "it dropped messages for lack of memory while a neighbour was fetching them",
                               "That neighbour had to ask another one. If none kept them, its subscribers got a gap.",
                               "Raise -topic-memory of this agent, or look for a neighbour that reports topic-lag."},
    [BR_FAULT_STOPPED_READER] =
        {"stopped-subscriber", "a client of this agent does not read its subscription",
         "It will read a gap, or is disconnected when others need its memory. Nobody else is held up.",
         "Look for a program on this host that is stopped, or whose output is blocked."},
    [BR_FAULT_HTTP_MEMORY] = {"uploads-refused",
                              "it refused large HTTP bodies in the last three minutes, because it held 128 MiB of them",
                              "Those clients got the status 503, and nothing of theirs was published or written.",
                              "Upload fewer large messages at once, and repeat after a 503."},
    [BR_FAULT_SUSPENDED] = {"suspended", "its host woke from a suspension in the last three minutes",
                            "Others saw it fail. Its subscribers get a gap for the messages that have expired.",
                            "Nothing is to do, unless this host should not sleep."},
    [BR_FAULT_SPARE_KEYS] =
        {"spare-keys", "more than one key is installed",
         "A key change was not finished. Whoever has one of these keys can still send to the cluster.",
         "`bruit keys -list` shows them. Run `bruit keys -use=KEY` for the newest, and -remove=KEY for all others."},
    [BR_FAULT_UNSUPPORTED] =
        {"unsupported", "clients have asked this agent for these features of Consul, which bruit lacks",
         "They got the status 501. A program that needs a lock or a transaction fails, and may retry in silence. "
         "(If key-path-cleaning is listed, those were served, but a key with // or a dot segment is one of its own.)",
         "Give these programs another store: see docs/operating/from-consul.md. A restart clears this list."},
    [BR_FAULT_LOOPBACK_ONLY] =
        {"loopback-only", "the service is registered at this address, but listens only on loopback",
         "Its clients are refused, even while its checks pass. Many servers listen on 127.0.0.1 by default.",
         "Let the server listen on that address, or on 0.0.0.0. If it serves only this host, give "
         "`bruit service run` -address=127.0.0.1."},
    [BR_FAULT_PLACEHOLDER] =
        {"placeholder-token", "it looks like a placeholder",
         "A template was probably not filled in. Whoever can read or guess the template has this token.",
         "Replace it with one of `bruit keygen`, and reload. The log names all such tokens."},
    [BR_FAULT_UNAPPLIED] =
        {"unapplied", "this file, and perhaps others, changed after the agent read its configuration",
         "The agent runs with what it had before: it may take a removed token, or lack TLS and tokens altogether.",
         "Run `bruit reload`, which names the settings that need a restart. After `init` or `accept`, restart."},
    [BR_FAULT_JOURNAL] =
        {"journal-disk", "the journal of \"bruit history\" cannot use its disk",
         "It keeps only its newest entries, in memory, and a restart loses them. The agent itself goes on.",
         "Make room on the volume of the data directory, or repair it. The journal tries again every 10 s."},
    [BR_FAULT_SERVICE_DOWN] =
        {"service-down", "these services have no healthy instance",
         "DNS has no address for them, and clients that ask for healthy instances get none.",
         "Run \"bruit service show NAME\" to see the checks, and \"bruit history NAME\" to see when they changed."},
    [BR_FAULT_OLD_MARK] =
        {"old-mark", "these marks of maintenance are older than a day",
         "Their instances stay out of rotation, as does a host that comes with such a name or tag.",
         "Run \"bruit maintenance\" to see who set each and why. To end one, add -disable and its flags."},
    [BR_FAULT_NO_EFFECT] =
        {"no-effect", "these settings have no effect",
         "The agent runs as if they were not there, so it may be slower or less protected than its files suggest.",
         "Add what they need, or remove them."},
    [BR_FAULT_WEIGHT] =
        {"weight", "the tag `weight` is no whole number from 0 to 65535",
         "For sharding it counts as 1, or as 65535 if it is a larger whole number. So such a member is not drained.",
         "Run \"bruit tags -set weight=NUMBER\" on that member, and mend its configuration."},
    [BR_FAULT_UNRUN_CHECK] =
        {"unrun-check", "nobody can run these checks of external nodes",
         "Each keeps its last status, also if its target is down.",
         "The check's output says why. Let an agent reach the target, or mend the Definition. Or let a monitor "
         "register each new status, and leave the Definition out."},
    [BR_FAULT_PUBLIC_SOURCE] =
        {"public-source", "this agent has refused this public address in the last two minutes",
         "Without a secret, a listener serves only private addresses, and gossip dials no others.",
         "For a stranger, nothing is to do. For a member, give all members a gossip key or certificates. For a client "
         "of RPC or HTTP, set token_file. Otherwise trust its range with -open-to or BRUIT_OPEN_TO, and restart."},
    [BR_FAULT_OPEN_RPC] = {"open-rpc", "the RPC needs no token at this address",
                           "Every private host that reaches it may read and change all data, and stop this agent.",
                           "Set rpc_auth, or listen on 127.0.0.1: an empty host in rpc_addr means all addresses."},
    [BR_FAULT_OPEN_HTTP] =
        {"open-http", "the HTTP API needs no token at this address",
         "Every private host that reaches it may read and change services and keys, send events, and stop this agent.",
         "Set http_token_file, or listen on loopback only. If a firewall keeps strangers out, nothing is to do."},
    [BR_FAULT_STRANGERS] =
        {"strangers", "this agent refuses these messages",
         "The sender has another key or label, or lacks TLS. This finding ends about two minutes after its last "
         "message.",
         "If it belongs to another cluster or was locked out, remove this cluster from its -join or block it. If it "
         "should be a member, compare its tls_mode first, if you use certificates. Otherwise stop the excluded agent "
         "and check its -label. " GIVE_KEYS},
    [BR_FAULT_LEAVING] = {"leaving", "it has been leaving for some time, but is not gone",
                          "It announced that it leaves and then went on, or its last message was lost.",
                          "If it is gone, run `bruit force-leave NAME`. If it should stay, start it again."},
    [BR_FAULT_FAILED] =
        {"failed", "it failed and has not returned",
         "The process or host crashed or was stopped, or a key or certificate shuts it out. If several failed "
         "together, the network to them may be cut.",
         "Start it again. If it runs, run `bruit doctor` there. To remove it, or if a CRL has shut it out, run "
         "`bruit force-leave -prune NAME`."},
};
