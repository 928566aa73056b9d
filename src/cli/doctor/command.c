/*
 * bruit doctor: finds faults in the cluster, as far as one agent can see them; see checks.h.
 *
 * Each check prints a line when it is done. The findings come at the end, the most serious first, with their meaning
 * and what to do. A healthy cluster of any kind must have no findings. So results that may be accidental are checked
 * again, and faults that are over do not count.
 */
#include "cli/doctor/checks.h"

#include "text/weight.h"

#include <stdlib.h>

/* Scripts can tell findings from an agent that does not answer. */
#define EXIT_FINDINGS 2

/* A graceful leave takes less time than this. */
#define LEAVE_SECONDS_MAX 6

static const struct br_flag flags[] = {
    {"new-ca", BR_FLAG_TEXT, offsetof(struct br_new_ca, path), "path", NULL,
     "The certificate of the CA to which you change. Prints where each member stands, and the next commands."},
};

/* Members that are still listed keep what the checks have learnt about them. */
bool br_doctor_refresh_members(struct br_doctor *doctor)
{
    struct br_members members = {.count = 0};
    struct br_doctor_peer *peers = NULL, *self = NULL;
    if (br_members_fetch(doctor->session, &members) == 0)
        peers = calloc(members.count + 1, sizeof *peers);
    for (size_t i = 0; peers != NULL && i < members.count; i++) {
        const struct br_doctor_peer *known = br_diagnosis_find_peer(doctor->diagnosis, members.items[i].name);
        if (known != NULL)
            peers[i] = *known;
        if (known != NULL && known == doctor->diagnosis->self)
            self = &peers[i];
        peers[i].name = members.items[i].name;
        peers[i].status = members.items[i].status;
        memcpy(peers[i].address, members.items[i].address, sizeof peers[i].address);
    }
    doctor->session->decoder.is_invalid |= peers != NULL && doctor->diagnosis->self != NULL && self == NULL;
    br_members_release(&doctor->members);
    doctor->members = members;
    br_diagnosis_set_peers(doctor->diagnosis, peers, peers == NULL ? 0 : members.count);
    doctor->diagnosis->self = self;
    return peers != NULL && br_members_check_reply(doctor->session) == 0;
}

static void read_uplink(struct br_doctor *doctor, struct br_reply uplink)
{
    char levels[4];
    (void)snprintf(doctor->uplink, sizeof doctor->uplink, "%.*s", BR_PRINT_BYTES(br_reply_text(uplink, "name")));
    (void)snprintf(levels, sizeof levels, "%.*s", BR_PRINT_BYTES(br_reply_text(uplink, "levels")));
    doctor->tree_levels = (unsigned)strtoul(levels, NULL, 10);
}

/* Finds out which member the asked agent is, and which checks it supports. */
static bool check_agent(struct br_doctor *doctor)
{
    struct br_reply stats;
    if (!br_doctor_refresh_members(doctor) || br_session_request(doctor->session, "stats", NULL, &stats) != 0)
        return false;
    struct bruit_bytes version = br_reply_text(br_reply_field(stats, "runtime"), "version");
    doctor->is_bruit = version.size > 6 && memcmp(version.data, "bruit ", 6) == 0;
    doctor->is_encrypted = br_reply_is(br_reply_field(stats, "serf"), "encrypted", "true") &&
                           !br_reply_is(br_reply_field(stats, "tls"), "gossip_key", "false");
    doctor->diagnosis->self =
        br_diagnosis_find_peer(doctor->diagnosis, br_reply_text(br_reply_field(stats, "agent"), "name"));
    if (doctor->diagnosis->self == NULL) {
        stats.decoder->is_invalid = true;
        return false;
    }
    read_uplink(doctor, br_reply_field(stats, "uplink"));
    br_diagnose_join(doctor->diagnosis, stats);
    br_diagnose_network(doctor->diagnosis, stats);
    br_diagnose_setup(doctor->diagnosis, stats);
    br_diagnose_topics(doctor->diagnosis, stats);
    br_diagnose_tls(doctor->diagnosis, stats);
    const struct br_doctor_peer *self = doctor->diagnosis->self;
    return br_doctor_report_check(doctor, "agent", BR_CHECK_OK, "%.*s at %s, %s", BR_PRINT_BYTES(self->name),
                                  self->address, doctor->is_bruit ? "a bruit agent" : "a Serf agent: fewer checks");
}

static void check_weights(struct br_doctor *doctor)
{
    struct br_decoder decoder = {.is_invalid = false};
    struct br_reply reply = {.decoder = &decoder, .encoded = br_blob_bytes(&doctor->members.reply)};
    struct br_replies list = br_reply_list(reply, "Members");
    for (size_t i = 0; i < list.count; i++) {
        struct br_reply tags = br_reply_field(list.items[i], "Tags");
        if (br_reply_is(list.items[i], "Status", "alive") && br_reply_type(tags, BR_WEIGHT_TAG) != BR_MP_INVALID)
            br_diagnose_weight(doctor->diagnosis, br_reply_text(list.items[i], "Name"),
                               br_reply_text(tags, BR_WEIGHT_TAG));
    }
    br_decoder_release(&decoder);
}

/* Counts the members by status. A leaving member is a finding only if it does not finish in time. */
static bool check_members(struct br_doctor *doctor)
{
    const struct br_members *members = &doctor->members;
    for (int second = 0; second < LEAVE_SECONDS_MAX && br_members_count(members, "leaving") > 0; second++) {
        br_clock_sleep(BRUIT_SECOND);
        if (!br_doctor_refresh_members(doctor))
            return false;
    }
    for (size_t i = 0; i < members->count; i++)
        if (br_member_is(&members->items[i], "leaving"))
            br_diagnosis_add_peer(doctor->diagnosis, BR_FAULT_LEAVING, &doctor->diagnosis->peers[i]);
    check_weights(doctor);
    size_t failed = br_members_count(members, "failed"), leaving = br_members_count(members, "leaving");
    bool is_ok = failed + leaving + doctor->diagnosis->findings[BR_FAULT_ALONE].count == 0;
    return br_doctor_report_check(doctor, "members", is_ok ? BR_CHECK_OK : BR_CHECK_WRONG,
                                  "%zu alive, %zu leaving, %zu left, %zu failed", br_members_count(members, "alive"),
                                  leaving, br_members_count(members, "left"), failed);
}

/* Runs all checks and writes the findings. Returns the exit code. */
static int run_checks(struct br_doctor *doctor)
{
    BR_ASSERT(doctor->session->state == BR_SESSION_OPEN);
    /* A Serf agent may deliver an acknowledgement after the end of its ping. */
    doctor->session->on_record = br_session_ignore_record;
    br_json_array(&doctor->cli->json, "checks");
    if (!check_agent(doctor) || !check_members(doctor) || !br_doctor_check_history(doctor) ||
        !br_doctor_check_paths(doctor) || !br_doctor_check_keys(doctor) || !br_doctor_check_tls(doctor) ||
        !br_doctor_check_views(doctor) || !br_doctor_check_store(doctor) ||
        br_session_check_replies(doctor->session) != 0)
        return br_cli_session_error(doctor->cli);
    if (doctor->new_ca.path != NULL && !doctor->new_ca.is_checked)
        (void)br_doctor_report_check(doctor, "trust", BR_CHECK_SKIPPED, "this agent tells of no certificate");
    br_doctor_report_findings(doctor);
    if (doctor->new_ca.is_checked)
        br_doctor_report_new_ca(doctor);
    return br_diagnosis_count(doctor->diagnosis) == 0 ? 0 : EXIT_FINDINGS;
}

static int diagnose_cluster(struct br_cli *cli)
{
    struct br_diagnosis diagnosis = {.peers = NULL};
    struct br_doctor doctor = {.cli = cli, .session = &cli->session, .diagnosis = &diagnosis};
    doctor.new_ca = *(const struct br_new_ca *)cli->options;
    bool is_ready = (doctor.new_ca.path == NULL || br_doctor_read_new_ca(&doctor)) && br_cli_connect(cli);
    int code = is_ready ? run_checks(&doctor) : 1;
    br_reports_release(&doctor.reports);
    free(doctor.is_away);
    br_members_release(&doctor.members);
    br_diagnosis_release(&diagnosis);
    return code;
}

const struct br_command br_command_doctor = {
    .name = "doctor",
    .synopsis = "Finds faults in the cluster and says how to fix them",
    .usage = "Usage: bruit doctor [options]\n\n"
             "  Finds faults in the cluster: members that do not answer, or in one direction\n"
             "  only, blocked UDP, addresses that nobody can reach, name conflicts, different\n"
             "  keys, starved processes, failed joins, full disks, wrong clocks. It says what\n"
             "  each finding means and how to fix it. It also shows the zones.\n\n"
             "  It sees the cluster through one agent, so also ask the agent of a member that\n"
             "  has a problem. With a Serf agent it finds less. Exit code 0: no findings; 2:\n"
             "  findings; 1: the agent could not be asked.\n",
    .example = "bruit doctor",
    .traits = BR_COMMAND_RPC | BR_COMMAND_ADVISES,
    .flags = flags,
    .flag_count = 1,
    .options_size = sizeof(struct br_new_ca),
    .arity = {.too_many = "Too many command line arguments: it takes none."},
    .failure = "Error asking the agent",
    .run = diagnose_cluster,
};
