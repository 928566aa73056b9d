/*
 * The entries of the kind `evidence`: what this agent heard about each member, and from whom. `bruit why` prints them,
 * and the doctor judges them.
 *
 * When a member was declared dead, people ask who reported it and why. The log answers this only if it was stored at
 * level DEBUG on the right machine. So the journal keeps the trace records about the states of members: one for each
 * change, none for periodic events. It also keeps senders that were refused because of their keys or label, once a
 * minute for each reason, because some try every second.
 */
#include "agent/history/journal.h"

#include "agent/api/feature.h"
#include "agent/common/host.h"
#include "base/trace.h"
#include "engine/tls/view.h"

struct evidence {
    uint64_t refused_ms[BRUIT_DROP_COUNT]; /* when a sender that was refused for this reason was kept last */
    uint64_t port_changed_ms;              /* likewise for a changed port, which each ping reports */
};

/* clang-format off */
#define ABOUT(record, field) {br_trace_id_##record, offsetof(struct br_trace_##record, field)}
#define ABOUT_SELF(record) {br_trace_id_##record, 0}

/* Which records are kept, and where they have the name of the member that they are about. */
static const struct {
    uint16_t id, name_offset;
} kept_records[] = {
    ABOUT(member_join, name),
    ABOUT(member_leave, name),
    ABOUT(member_leave_forced, name),
    ABOUT(member_failed, name),
    ABOUT(member_reap, name),
    ABOUT(member_reap_forced, name),
    ABOUT(probe_failed, node),
    ABOUT(datagrams_lost, node),
    ABOUT(suspected, node),
    ABOUT(confirmed, node),
    ABOUT(cleared, node),
    ABOUT(suspicion_expired, node),
    ABOUT(declared, node),
    ABOUT(conflict, name),
    ABOUT(heart_silent, node),
    ABOUT(reborn, node),
    ABOUT(generation_refused, node),
    ABOUT(examining, node),
    ABOUT(evidence, node),
    ABOUT(witness, node),
    ABOUT(examined, node),
    ABOUT(cause, node),
    ABOUT(link_stalled, node),
    ABOUT(link_replaced, node),
    ABOUT(link_inviting, node),
    ABOUT_SELF(link_invited),
    ABOUT_SELF(roll_call),
    ABOUT_SELF(cut_off),
    ABOUT_SELF(cut_ended),
    ABOUT_SELF(patience),
    ABOUT_SELF(refuting),
    ABOUT_SELF(cannot_refute),
    ABOUT_SELF(generation_raised),
    ABOUT_SELF(stalled),
    ABOUT_SELF(name_conflict),
    ABOUT_SELF(name_lost),
    ABOUT_SELF(name_free),
    ABOUT_SELF(source_refused),
    ABOUT(port_changed, node),
    ABOUT_SELF(own_port_changed),
};
/* clang-format on */

/* What comes from somebody of another cluster, or without the right key: which nobody who belongs here sends. */
static const uint8_t refusals[] = {
    BRUIT_DROP_LABEL_MISSING,       BRUIT_DROP_LABEL_WRONG,   BRUIT_DROP_LABEL_UNEXPECTED, BRUIT_DROP_NOT_SEALED,
    BRUIT_DROP_SEALED_WITHOUT_KEYS, BRUIT_DROP_UNDECRYPTABLE, BRUIT_DROP_FOREIGN_TLS,
};
#define REFUSAL_EVERY_MS 60000
#define PORT_CHANGED_EVERY_MS 5000

static void add_line(struct br_agent *agent, const char *action, struct bruit_bytes member, struct bruit_bytes text)
{
    struct br_history_entry entry = {.kind = BR_HISTORY_EVIDENCE,
                                     .time_ms = br_wall_ms(),
                                     .action = br_bytes_string(action),
                                     .member = member,
                                     .detail = text};
    br_history_add(agent, &entry);
    br_api_publish_why(agent, entry.time_ms, member, action, text);
}

/* Whether a packet or stream was dropped for one of the refusals, for the first time in a minute. */
static bool is_news_of_refusal(struct evidence *evidence, const struct bruit_trace_record *record)
{
    char reason[128];
    if (record->id != br_trace_id_packet_dropped && record->id != br_trace_id_stream_dropped &&
        record->id != br_trace_id_foreign_stream)
        return false;
    (void)bruit_trace_field_text(record, "reason", reason, sizeof reason);
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++) {
        uint64_t *last = &evidence->refused_ms[refusals[i]], now = br_wall_ms();
        if (strcmp(reason, bruit_drop_text(refusals[i])) != 0)
            continue;
        if (now - *last < REFUSAL_EVERY_MS)
            return false;
        *last = now;
        return true;
    }
    return false;
}

static bool is_repeated_port(struct evidence *evidence, const struct bruit_trace_record *record)
{
    if (record->id != br_trace_id_port_changed && record->id != br_trace_id_own_port_changed)
        return false;
    if (br_wall_ms() - evidence->port_changed_ms < PORT_CHANGED_EVERY_MS)
        return true;
    evidence->port_changed_ms = br_wall_ms();
    return false;
}

/* The engine spreads a revocation as the member's own leave, which it never was. note_revocation() has the truth. */
static bool is_leave_of_revoked(const struct br_agent *agent, const struct bruit_trace_record *record)
{
    const struct br_trace_declared *declared = record->fields;
    return record->id == br_trace_id_declared && agent->engine != NULL && strcmp(declared->what, "gone") == 0 &&
           br_tls_has_revoked(agent->engine, declared->node);
}

/* A member that is back within its grace changes no status, so members.c never hears of its restart. */
static void add_restart(struct br_agent *agent, const struct br_trace_restart_announced *restart)
{
    br_history_add(agent, &(struct br_history_entry){.kind = BR_HISTORY_MEMBER,
                                                     .action = br_bytes_text("changed"),
                                                     .member = restart->node,
                                                     .was = br_bytes_text("alive"),
                                                     .detail = br_bytes_text(BR_HISTORY_RESTART)});
}

static void hear_record(void *context, const struct bruit_trace_record *record, struct bruit_bytes text)
{
    struct br_agent *agent = context;
    struct evidence *evidence = br_feature_state(agent, &br_feature_history_evidence);
    struct bruit_bytes self = br_bytes_string(agent->options.name);
    if (record->id == br_trace_id_member_failed) /* the doctor counts only calls with TLS that come after it */
        evidence->refused_ms[BRUIT_DROP_FOREIGN_TLS] = 0;
    if (record->id == br_trace_id_restart_announced)
        add_restart(agent, record->fields);
    if (is_news_of_refusal(evidence, record))
        add_line(agent, bruit_trace_name(record), self, text);
    for (size_t i = 0; i < sizeof kept_records / sizeof kept_records[0]; i++) {
        if (kept_records[i].id != record->id || is_repeated_port(evidence, record) ||
            is_leave_of_revoked(agent, record))
            continue;
        size_t offset = kept_records[i].name_offset;
        const void *name = (const char *)record->fields + offset;
        add_line(agent, bruit_trace_name(record), offset == 0 ? self : *(const struct bruit_bytes *)name, text);
    }
}

static void note_revocation(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    char text[BR_LOG_SHOWN_MAX + 64];
    if (bruit_status_event(event, &member) != 0 || event->changes != BRUIT_MEMBER_LEAVE ||
        !br_tls_has_revoked(agent->engine, member.name))
        return;
    (void)snprintf(text, sizeof text, "%s has been revoked, so this agent lists it as left", BR_ESCAPED(member.name));
    add_line(agent, "revoked", member.name, br_bytes_string(text));
}

static int listen_to_trace(struct br_agent *agent, struct br_engine_setup *setup)
{
    (void)setup;
    agent->log.on_trace = hear_record;
    agent->log.on_trace_context = agent;
    return 0;
}

const struct br_feature br_feature_history_evidence = {
    .state_size = sizeof(struct evidence),
    .prepare = listen_to_trace,
    .engine_event = note_revocation,
};
