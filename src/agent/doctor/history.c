/*
 * Evaluates the evidence in the agent's journal for the last minutes (agent/features/why.c).
 *
 * Only recent records count. The limit depends on how often a fault appears while it lasts: two agents with one name
 * at every exchange of state (30 s), strangers once a minute, and an unreachable member about every 30 s.
 */
#include "agent/doctor/diagnosis.h"

#include <bruit/stats.h>

#include <inttypes.h>
#include <stdio.h>

#define CONFLICT_MS 60000
#define STRANGER_MS 130000
#define FAILURE_MS 180000
#define STALL_MS 300000

/* A stall counts as the cause of a refutation that follows within this time. */
#define STALL_EFFECT_MS 15000

/* A dial that began while the agent was down invites it for this long, which is the default of stream_timeout. */
#define RESTART_EFFECT_MS 10000

/* When the asked agent last did these things, or 0. */
struct last_times {
    uint64_t stall_ms, restart_ms;
};

/* A restarted member may refute the alive of its predecessor without being accused. */
static bool refutes_accusation(struct br_reply line)
{
    static const char alive[] = "Refuting an alive";
    struct bruit_bytes text = br_reply_text(line, "Text");
    return br_reply_is(line, "Kind", "refuting") &&
           (text.size == 0 || memmem(text.data, text.size, alive, sizeof alive - 1) == NULL);
}

/* A member that retries is refused with the same sentence each time. */
static void add_refusal(struct br_diagnosis *diagnosis, struct bruit_bytes text)
{
    const struct br_blob *told = &diagnosis->findings[BR_FAULT_STRANGERS].subjects;
    if (told->size == 0 || text.size == 0 || memmem(told->data, told->size, text.data, text.size) == NULL)
        br_diagnosis_add(diagnosis, BR_FAULT_STRANGERS, "%.*s", BR_PRINT_BYTES(text));
}

/* The finding gives the reason itself, so it takes only the address from "Refused the address IP: reason". */
static void add_public_source(struct br_diagnosis *diagnosis, struct bruit_bytes text)
{
    _Static_assert(BRUIT_ADDR_TEXT_MAX == 56, "the width below");
    char line[128], ip[BRUIT_ADDR_TEXT_MAX];
    (void)snprintf(line, sizeof line, "%.*s", BR_PRINT_BYTES(text)); /* the address is at its front */
    if (sscanf(line, "Refused the address %55s", ip) == 1)
        br_diagnosis_add(diagnosis, BR_FAULT_PUBLIC_SOURCE, "gossip (%.*s)", (int)strlen(ip) - 1, ip);
}

/* A conflict ends with the rival's address. If a live member has that now, the claim was old, as after a swap. */
static bool is_rival_replaced(const struct br_diagnosis *diagnosis, const struct br_doctor_peer *subject,
                              struct bruit_bytes conflict)
{
    for (size_t i = 0; i < diagnosis->peer_count; i++) {
        const struct br_doctor_peer *peer = &diagnosis->peers[i];
        size_t size = strlen(peer->address);
        if (peer != subject && br_doctor_peer_is(peer, "alive") && conflict.size > size &&
            conflict.data[conflict.size - size - 1] == ' ' &&
            memcmp(conflict.data + conflict.size - size, peer->address, size) == 0)
            return true;
    }
    return false;
}

/* Turns one recorded line into a finding or a note on its member. Lines come oldest first. */
static void evaluate_line(struct br_diagnosis *diagnosis, struct br_reply line, uint64_t now_ms,
                          struct last_times *last)
{
    struct br_doctor_peer *peer = br_diagnosis_find_peer(diagnosis, br_reply_text(line, "About"));
    struct bruit_bytes text = br_reply_text(line, "Text");
    uint64_t time_ms = br_reply_uint(line, "Time"), age = now_ms - time_ms;
    if (peer == NULL || time_ms > now_ms)
        return;
    bool is_conflict = br_reply_is(line, "Kind", "conflict") || br_reply_is(line, "Kind", "name_conflict");
    bool is_refusal = br_reply_is(line, "Kind", "packet_dropped") || br_reply_is(line, "Kind", "stream_dropped");
    const char *no_key = bruit_drop_text(BRUIT_DROP_UNDECRYPTABLE);
    bool is_unreadable = is_refusal && text.size > 0 && memmem(text.data, text.size, no_key, strlen(no_key)) != NULL;
    diagnosis->has_unreadable_input |= is_unreadable && age < STRANGER_MS;
    /* A member that restarts at a new address conflicts with its former self until the name is its own. Two agents
     * that both run conflict again at the next exchange of state. */
    if (br_reply_is(line, "Kind", "member_join") || br_reply_is(line, "Kind", "name_free"))
        peer->has_conflict = false;
    bool is_invited = br_reply_is(line, "Kind", "link_invited") && time_ms - last->restart_ms >= RESTART_EFFECT_MS;
    bool is_failure = br_reply_is(line, "Kind", "member_failed") && age < FAILURE_MS;
    /* A member at `accept` calls with TLS too, and may fail later. One that is two steps away calls again. */
    if (is_failure)
        diagnosis->tls_caller[0] = 0;
    if (is_failure && peer->has_returned)
        peer->has_flapped = true;
    else if (is_failure)
        peer->has_failed = true;
    else if (br_reply_is(line, "Kind", "member_join") && peer->has_failed)
        peer->has_returned = true;
    else if ((br_reply_is(line, "Kind", "port_changed") || br_reply_is(line, "Kind", "own_port_changed")) &&
             age < FAILURE_MS)
        peer->changed_ports++;
    else if (is_conflict && age < CONFLICT_MS)
        peer->has_conflict |= !is_rival_replaced(diagnosis, peer, text);
    else if (is_refusal && age < STRANGER_MS)
        add_refusal(diagnosis, text);
    else if (br_reply_is(line, "Kind", "source_refused") && age < STRANGER_MS)
        add_public_source(diagnosis, text);
    else if (br_reply_is(line, "Kind", "foreign_stream") && age < STRANGER_MS)
        (void)snprintf(diagnosis->tls_caller, sizeof diagnosis->tls_caller, "%.*s", BR_PRINT_BYTES(text));
    else if (br_reply_is(line, "Kind", "link_stalled") && age < FAILURE_MS && br_doctor_peer_is(peer, "alive"))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_LINK_STALLED, peer);
    else if ((br_reply_is(line, "Kind", "link_inviting") || is_invited) && age < FAILURE_MS)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_DIALS_OUT, peer);
    else if (br_reply_is(line, "Kind", "stalled") && age < STALL_MS)
        last->stall_ms = time_ms;
    else if (br_reply_is(line, "Kind", "refuting") && !refutes_accusation(line))
        last->restart_ms = time_ms;
    else if (refutes_accusation(line) && time_ms - last->stall_ms < STALL_EFFECT_MS)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_STARVED, peer);
}

static void note_causes(struct br_diagnosis *diagnosis, struct br_replies failures)
{
    for (size_t i = 0; i < failures.count; i++) {
        struct br_reply failure = failures.items[i];
        struct br_doctor_peer *peer = br_diagnosis_find_peer(diagnosis, br_reply_text(failure, "Name"));
        struct bruit_bytes cause = br_reply_text(failure, "Cause"), evidence = br_reply_text(failure, "Evidence");
        if (peer != NULL && cause.size > 0 && !br_reply_is(failure, "Cause", "silent"))
            (void)snprintf(peer->cause, sizeof peer->cause, "; %.*s: %.*s", BR_PRINT_BYTES(cause),
                           BR_PRINT_BYTES(evidence));
    }
}

static void diagnose_watching(struct br_diagnosis *diagnosis, struct br_reply why)
{
    struct br_replies unwatched = br_reply_optional_list(why, "Unwatched");
    struct br_reply reach = br_reply_field(why, "Reach");
    for (size_t i = 0; i < unwatched.count; i++) {
        struct br_doctor_peer *peer = br_diagnosis_find_peer(diagnosis, br_reply_text(unwatched.items[i], "Name"));
        if (peer != NULL)
            br_diagnosis_add_peer(diagnosis, BR_FAULT_NO_LINK, peer);
    }
    diagnosis->is_only_member = br_reply_bool(why, "OnlyMember");
    if (br_reply_uint(reach, "Total") > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_MINORITY, "%" PRIu64 " of %" PRIu64 " members are within reach",
                         br_reply_uint(reach, "Reached"), br_reply_uint(reach, "Total"));
}

static void diagnose_tree(struct br_diagnosis *diagnosis, struct br_reply why)
{
    struct br_replies indirect = br_reply_optional_list(why, "Indirect");
    struct br_replies obstacles = br_reply_optional_list(why, "PreventTree");
    struct br_doctor_peer *peer;
    for (size_t i = 0; i < indirect.count; i++)
        if ((peer = br_diagnosis_find_peer(diagnosis, br_reply_text(indirect.items[i], NULL))) != NULL)
            peer->is_indirect = true;
    for (size_t i = 0; i < obstacles.count; i++)
        if ((peer = br_diagnosis_find_peer(diagnosis, br_reply_text(obstacles.items[i], NULL))) != NULL)
            br_diagnosis_add_peer(diagnosis, BR_FAULT_NO_TREE, peer);
}

void br_diagnose_history(struct br_diagnosis *diagnosis, struct br_reply why)
{
    struct br_replies lines = br_reply_list(why, "Lines");
    uint64_t now_ms = br_reply_uint(why, "Now");
    struct last_times last = {0};
    for (size_t i = 0; i < lines.count; i++)
        evaluate_line(diagnosis, lines.items[i], now_ms, &last);
    for (size_t i = 0; i < diagnosis->peer_count; i++)
        if (diagnosis->peers[i].has_conflict)
            br_diagnosis_add_peer(diagnosis, BR_FAULT_NAMES, &diagnosis->peers[i]);
    note_causes(diagnosis, br_reply_optional_list(why, "Failures"));
    diagnose_watching(diagnosis, why);
    diagnose_tree(diagnosis, why);
}
