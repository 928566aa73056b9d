/*
 * bruit doctor: checks which members answer, and over which path.
 *
 * A member may be alive only because others reach it when this agent cannot (SWIM asks them). So each member is asked
 * for an answer (Serf's `_serf_ping`) over one path after another, as long as some do not answer:
 *
 *     DIRECT    one datagram from this agent to the member and one back; a Serf agent cannot do this
 *     INBOUND   the query by gossip, and one datagram back
 *     OUTBOUND  one datagram to the member, and the answer through relays
 *     TCP       a state exchange, as the agent has with all members from time to time
 *
 * Single losses, and answers delayed by a busy machine, are no faults. So members that do not answer are asked twice
 * at the beginning and once more at the end.
 *
 * In a network that is no full mesh, a member that answers over no path is no fault while the uplink tree vouches
 * for it.
 */
#include "cli/doctor/checks.h"

#include "cli/query.h"
#include "text/quote.h"

#include <bruit/member.h>

enum path { DIRECT = 1, INBOUND = 2, OUTBOUND = 4, TCP = 8 };

/* A query has 1,024 bytes. If more members are silent, it goes to all instead of naming them. */
#define FILTER_NAMES_MAX 4

/* Several relays, because some of them may have the same fault. */
#define RELAYS_MAX 5

/* The agent queues 1,024 direct datagrams. In a larger cluster the other members would seem silent. */
#define DIRECT_MEMBERS_MAX 1000

/* TCP is tried with a sample of members only, because each failure may take the whole timeout. */
#define TCP_TRIES_MAX 16
#define TCP_FAILURES_MAX 2
#define TCP_TIMEOUT (2 * BRUIT_SECOND)

/* If so many members answer and only one does not, its firewall is more likely than a site. A chain has fewer. */
#define MESH_ANSWERS_MIN 3

/* Whether this is another alive member that has answered over none of `paths`. With 0, any other alive member. */
static bool is_silent(const struct br_doctor *doctor, const struct br_doctor_peer *peer, unsigned paths)
{
    return peer != doctor->diagnosis->self && br_doctor_peer_is(peer, "alive") && (peer->paths & paths) == 0;
}

static size_t count_silent(const struct br_doctor *doctor, unsigned paths)
{
    size_t count = 0;
    for (size_t i = 0; i < doctor->members.count; i++)
        count += is_silent(doctor, &doctor->diagnosis->peers[i], paths);
    return count;
}

/* ------------------------------------------------------------------ datagrams */

/* Sends `query` as a ping over the path, and marks the members that acknowledge it. */
static bool ping_over(struct br_doctor *doctor, enum path path, struct br_cli_query query)
{
    struct br_cli_answer answer;
    BR_ASSERT(path != TCP);
    query.name = BR_QUERY_PING;
    query.wants_acks = true;
    query.until = "acked";
    query.is_direct = path != INBOUND;
    if (br_cli_query_send(doctor->session, &query) != 0)
        return false;
    while (br_cli_query_next(doctor->session, &answer)) {
        struct br_doctor_peer *peer = br_diagnosis_find_peer(doctor->diagnosis, answer.from);
        if (peer != NULL && answer.is_ack)
            peer->paths |= (uint8_t)path;
    }
    return doctor->session->state == BR_SESSION_OPEN;
}

/* Pings the members from which no datagram has arrived yet, to find the direction that is blocked. */
static bool ping_silent_members(struct br_doctor *doctor, enum path path)
{
    char names[FILTER_NAMES_MAX][BRUIT_NAME_MAX + 1];
    const char *filter[FILTER_NAMES_MAX];
    struct br_cli_query query = {.nodes = {.items = filter}, .timeout = BRUIT_SECOND};
    size_t others = count_silent(doctor, 0);
    bool names_fit = count_silent(doctor, DIRECT | INBOUND) <= FILTER_NAMES_MAX;
    if (path == OUTBOUND) /* a member uses no relays at all if it has fewer than the query asks for */
        query.relay_factor = (uint8_t)(others < RELAYS_MAX ? others : RELAYS_MAX);
    for (size_t i = 0; i < doctor->members.count && names_fit; i++) {
        if (!is_silent(doctor, &doctor->diagnosis->peers[i], DIRECT | INBOUND))
            continue;
        BR_ASSERT(query.nodes.count < FILTER_NAMES_MAX);
        char *name = names[query.nodes.count];
        (void)snprintf(name, sizeof names[0], "%.*s", BR_PRINT_BYTES(doctor->members.items[i].name));
        filter[query.nodes.count++] = name;
    }
    return ping_over(doctor, path, query);
}

/* Pings all members up to twice. If some stay silent it reads the list again, because they may just have left. */
static bool ping_all_members(struct br_doctor *doctor, enum path path)
{
    for (bruit_time attempt = 1; attempt <= 2; attempt++) {
        if (!ping_over(doctor, path, (struct br_cli_query){.timeout = attempt * 500 * BRUIT_MILLISECOND}))
            return false;
        if (count_silent(doctor, path) == 0)
            return true;
    }
    return br_doctor_refresh_members(doctor);
}

/* Pings once more if a member answered over other paths only. The TCP test may just have brought it back. */
static bool confirm_partial_answers(struct br_doctor *doctor, enum path path)
{
    for (size_t i = 0; i < doctor->members.count; i++) {
        const struct br_doctor_peer *peer = &doctor->diagnosis->peers[i];
        if (peer == doctor->diagnosis->self || peer->paths == 0 || (peer->paths & path) != 0)
            continue;
        br_clock_sleep(500 * BRUIT_MILLISECOND);
        return br_doctor_refresh_members(doctor) &&
               ping_over(doctor, path, (struct br_cli_query){.timeout = 1500 * BRUIT_MILLISECOND});
    }
    return true;
}

/* ------------------------------------------------------------------ TCP */

/* Tests TCP by letting the agent join the address. A separate session can give up before the agent does. */
static bool agent_can_join(const struct br_cli *cli, const char *address)
{
    struct br_session session;
    struct br_blob body = BR_BLOB_EMPTY;
    int error = br_login_open(&cli->login, &session, cli->rpc_addr, br_clock_now() + TCP_TIMEOUT);
    if (error == 0) {
        br_pack_map(&body, NULL, 3);
        br_pack_strings(&body, "Existing", &address, 1);
        br_pack_bool(&body, "Probe", true); /* or the next run would find a failed join; Serf ignores it */
        br_pack_bool(&body, "Replay", false);
        error = br_session_request(&session, "join", &body, NULL);
    }
    br_session_close(&session);
    return error == 0;
}

/* Tries TCP with silent members first, then with recently failed ones. Returns whether it worked with any. */
static bool try_tcp_with_sample(struct br_doctor *doctor)
{
    unsigned tries = 0, failures = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < doctor->members.count && tries < TCP_TRIES_MAX && failures < TCP_FAILURES_MAX; i++) {
            struct br_doctor_peer *peer = &doctor->diagnosis->peers[i];
            bool failed_recently = br_doctor_peer_is(peer, "failed") && (peer->has_failed || !doctor->is_bruit);
            if (pass == 0 ? !is_silent(doctor, peer, DIRECT | INBOUND | OUTBOUND) : !failed_recently)
                continue;
            peer->was_tcp_tried = true;
            tries++;
            if (agent_can_join(doctor->cli, peer->address))
                peer->paths |= TCP;
            else
                failures++;
        }
    }
    return tries > failures;
}

/* The agent fetches what it lacks from its uplink, and needs connections for that. */
static bool can_dial_uplink(struct br_doctor *doctor, enum path path)
{
    struct br_doctor_peer *uplink = br_diagnosis_find_peer(doctor->diagnosis, br_bytes_string(doctor->uplink));
    if (uplink == NULL || (uplink->paths & path) == 0)
        return true; /* its silence is reported */
    for (int attempt = 0; attempt < TCP_FAILURES_MAX; attempt++)
        if (agent_can_join(doctor->cli, uplink->address))
            return true;
    br_diagnosis_add_peer(doctor->diagnosis, BR_FAULT_NO_LINK, uplink);
    return false;
}

/* ------------------------------------------------------------------ findings */

static bool is_behind_others(const struct br_doctor *doctor, const struct br_doctor_peer *peer)
{
    return peer->is_indirect && is_silent(doctor, peer, DIRECT | INBOUND | OUTBOUND | TCP);
}

/* Returns 0 where they look like a fault: if nobody answers, or all but one do. */
static size_t count_indirect(const struct br_doctor *doctor, enum path path)
{
    size_t count = 0, others = count_silent(doctor, 0), silent = count_silent(doctor, path);
    for (size_t i = 0; i < doctor->members.count; i++)
        count += is_behind_others(doctor, &doctor->diagnosis->peers[i]);
    return silent == others || (count == 1 && others - silent >= MESH_ANSWERS_MIN) ? 0 : count;
}

/*
 * If no datagram arrives from any member, reports a fault of this agent and returns true. With only one other member,
 * the fault may as well be there.
 */
static bool diagnose_own_network(struct br_doctor *doctor)
{
    size_t others = count_silent(doctor, 0) + br_members_count(&doctor->members, "failed");
    unsigned paths = 0;
    BR_ASSERT(doctor->diagnosis->self != NULL);
    for (size_t i = 0; i < doctor->members.count; i++)
        if (&doctor->diagnosis->peers[i] != doctor->diagnosis->self)
            paths |= doctor->diagnosis->peers[i].paths;
    if (others == 0 || (paths != 0 && paths != TCP))
        return false;
    if (doctor->diagnosis->self->paths == 0 && paths == TCP)
        br_diagnosis_add_peer(doctor->diagnosis, BR_FAULT_OWN_ADDRESS, doctor->diagnosis->self);
    else if (others > 1 && (paths == TCP || !doctor->diagnosis->is_only_member))
        br_diagnosis_add_peer(doctor->diagnosis, paths == TCP ? BR_FAULT_NO_UDP_HERE : BR_FAULT_CUT_OFF,
                              doctor->diagnosis->self);
    else
        return false;
    return true;
}

/* Reports the fault of a member that does not answer over `path`, as told by the paths that do work. */
static void diagnose_peer(struct br_doctor *doctor, struct br_doctor_peer *peer, enum path path, bool sample_has_tcp)
{
    bool is_failed = br_doctor_peer_is(peer, "failed");
    if (is_failed ? (peer->paths & path) != 0 : !is_silent(doctor, peer, path))
        return;
    if (doctor->indirect_count > 0 && is_behind_others(doctor, peer))
        return;
    /* This member probably has the fault of the sample, so "does not answer at all" would mislead. */
    if (!is_failed && peer->paths == 0 && !peer->was_tcp_tried && sample_has_tcp)
        return;
    bool may_run = peer->has_returned && strstr(peer->cause, bruit_cause_text(BRUIT_CAUSE_CRASHED)) == NULL;
    enum br_fault fault = peer->paths & TCP        ? BR_FAULT_NO_UDP
                          : peer->paths & INBOUND  ? BR_FAULT_ONE_WAY_OUT
                          : peer->paths & OUTBOUND ? BR_FAULT_ONE_WAY_IN
                          : may_run                ? BR_FAULT_ADDRESS
                          : is_failed              ? BR_FAULT_FAILED
                          : peer->is_indirect      ? BR_FAULT_NO_PATH
                                                   : BR_FAULT_SILENT;
    br_diagnosis_add_peer(doctor->diagnosis, fault, peer);
}

bool br_doctor_check_paths(struct br_doctor *doctor)
{
    enum path path = doctor->is_bruit && count_silent(doctor, 0) <= DIRECT_MEMBERS_MAX ? DIRECT : INBOUND;
    if (!ping_all_members(doctor, path))
        return false;
    size_t silent = count_silent(doctor, path);
    bool can_find_direction = path == DIRECT && silent > 0 && silent < count_silent(doctor, 0);
    if (can_find_direction && !(ping_silent_members(doctor, INBOUND) && ping_silent_members(doctor, OUTBOUND)))
        return false;
    bool sample_has_tcp = try_tcp_with_sample(doctor);
    if (!confirm_partial_answers(doctor, path))
        return false;
    bool has_uplink_link = can_dial_uplink(doctor, path);
    doctor->indirect_count = count_indirect(doctor, path);
    if (!diagnose_own_network(doctor))
        for (size_t i = 0; i < doctor->members.count; i++)
            diagnose_peer(doctor, &doctor->diagnosis->peers[i], path, sample_has_tcp);
    size_t others = count_silent(doctor, 0);
    silent = count_silent(doctor, path);
    doctor->has_silent = silent > 0;
    doctor->diagnosis->is_isolated = silent == others;
    if (others == 0)
        return br_doctor_report_check(doctor, "answers", BR_CHECK_SKIPPED, "no other member is alive");
    if (silent == 0) /* the agent believes for some seconds after a partition that it reaches few */
        doctor->diagnosis->findings[BR_FAULT_NO_TREE].count = 0;
    return br_doctor_report_check(
        doctor, "answers", silent == doctor->indirect_count && has_uplink_link ? BR_CHECK_OK : BR_CHECK_WRONG,
        "%zu of %zu other members answer%s%s", others - silent, others, path == DIRECT ? " a datagram from here" : "",
        has_uplink_link ? "" : ", but the uplink takes no connection");
}

void br_doctor_report_tree(struct br_doctor *doctor)
{
    struct br_blob who = BR_BLOB_EMPTY, what = BR_BLOB_EMPTY;
    size_t count = doctor->indirect_count;
    if (doctor->tree_levels == 0 || doctor->diagnosis->is_isolated)
        return;
    br_quote_plain(&who, doctor->uplink[0] != 0 ? br_bytes_string(doctor->uplink) : doctor->diagnosis->self->name);
    br_blob_printf(&what, "%s. The network is no full mesh, but ",
                   doctor->uplink[0] != 0 ? "it is this agent's uplink" : "this agent is the root, and has no uplink");
    if (doctor->tree_levels <= 2)
        br_blob_text(&what, "a hub with sites");
    else
        br_blob_printf(&what, "a tree of %u levels", doctor->tree_levels);
    if (count > 0)
        br_blob_printf(&what,
                       ". This agent reaches %zu member%s only through others. Membership, keys, services and topics "
                       "get there, but direct messages, queries and -ack do not. If there should be a direct path, "
                       "check the firewalls",
                       count, count == 1 ? "" : "s");
    br_doctor_report_note(doctor, "uplink-tree", &who, br_blob_string(&what));
    br_blob_release(&who);
    br_blob_release(&what);
}
