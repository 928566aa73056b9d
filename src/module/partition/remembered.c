/*
 * Moves members between the member table and what is remembered across a restart (remembered.h). The engine never
 * hears of members that died before it started, so we add them to the table as failed.
 *
 * The disk must hold each member that counts for a majority, also one that only a peer has named. Such members have no
 * events of their own, so BRUIT_EVENT_STATUS_LISTED tells a program that keeps its own file.
 */
#include "base/check.h"
#include "base/text.h"
#include "base/time.h"
#include "module/partition/core.h"

#define ZONE_TAG br_bytes_text("zone")
#define ROLE_TAG br_bytes_text("role")
#define SERVER_ROLE br_bytes_text("consul")

/* A leave from before the member's last join is that of an earlier process. A member that was paused may still
 * gossip it. */
static bool has_left_since(const struct br_intent *intent, const struct br_remembered *remembered)
{
    return intent != NULL && intent->is_leave &&
           (remembered->status_time == 0 || intent->time > remembered->status_time);
}

/* Metadata with the tags that we remember: the zone says which part of the cluster is lost, the role whether the
 * member counts among the servers, and rc_tm when we may forget it. */
static struct bruit_bytes encode_remembered_tags(uint8_t buffer[BRUIT_META_MAX], const struct br_remembered *member)
{
    char timeout[sizeof "4294967295s"];
    struct br_serf_tag tags[3];
    size_t count = 0;
    struct br_text t;
    struct br_writer w;
    br_text_init(&t, timeout, sizeof timeout);
    br_text_u64(&t, member->timeout_s);
    br_text_char(&t, 's');
    if (member->timeout_s != 0)
        tags[count++] = (struct br_serf_tag){BR_TIMEOUT_TAG, br_bytes(timeout, br_text_end(&t))};
    if (member->is_server)
        tags[count++] = (struct br_serf_tag){ROLE_TAG, SERVER_ROLE};
    if (member->zone.size > 0)
        tags[count++] = (struct br_serf_tag){ZONE_TAG, member->zone};
    br_writer_init(&w, buffer, BRUIT_META_MAX);
    int status = br_serf_tags_encode(&w, tags, count);
    BR_ASSERT(status == 0);
    return br_writer_bytes(&w);
}

int br_status_list_failed(struct br_status *s, const struct br_remembered *remembered)
{
    BR_ASSERT(remembered->has_failed);
    const struct br_intent *intent = br_intents_find(&s->intents, remembered->name);
    if (br_roll_find(&s->roll, remembered->name) != BR_ROLL_NONE ||
        bruit_member_find(s->roll.engine, remembered->name) != 0 || has_left_since(intent, remembered) ||
        br_intents_find(&s->pruned, remembered->name) != NULL || br_host_is_revoked(s->host, remembered->name))
        return BRUIT_ECHANGED;
    if (br_roll_kept(&s->roll) >= bruit_host_config(s->host)->members_max)
        return BRUIT_EFULL;
    uint8_t meta[BRUIT_META_MAX];
    struct bruit_member member = br_host_self(s->host); /* for the versions */
    member.name = remembered->name;
    member.addr = remembered->addr;
    member.incarnation = member.life = 0;
    member.meta = encode_remembered_tags(meta, remembered);
    member.cause = (enum bruit_cause)remembered->fate.cause;
    member.evidence = remembered->fate.evidence;
    uint32_t entry = br_roll_add_forgotten(&s->roll, &member);
    if (entry == BR_ROLL_NONE)
        return BRUIT_ENOMEM;
    br_roll_set_status(&s->roll, entry, BRUIT_STATUS_FAILED);
    s->roll.entries[entry].leave_time = br_time_max(br_time_since(remembered->age, bruit_host_now(s->host)), 1);
    s->roll.entries[entry].status_time = remembered->status_time;
    br_lamport_witness(&s->clock, remembered->status_time); /* or our own force-leave would be too old */
    br_reach_note_loss(s, entry, br_time_max(remembered->age, remembered->loss_age));
    s->roll.entries[entry].is_settled = remembered->fate.is_discounted;
    if (bruit_is_flushing(s->roll.engine)) /* our first sync may come only now */
        br_status_tell_stop(s, entry);
    br_reach_review_soon(s);
    br_status_arm_timers(s);
    return 0;
}

/* BRUIT_EVENT_STATUS_LISTED also tells the program that the members from its disk are listed, so it must wait for
 * rejoin.c. */
bruit_time br_status_listing_deadline(const struct br_status *s)
{
    struct br_remembered unlisted;
    return s->has_unannounced && !br_rejoin_describe_unlisted(s, 0, &unlisted) ? 0 : BRUIT_NEVER;
}

void br_status_announce_listing(struct br_status *s)
{
    s->has_unannounced = false;
    if (br_host_conclude(s->host, &(struct bruit_event){.type = BRUIT_EVENT_STATUS_LISTED}) != 0)
        BR_TRACE(s->tracer, event_lost, .name = br_host_self(s->host).name);
}

int bruit_status_remember(struct bruit_engine *engine, struct bruit_bytes name, const struct bruit_addr *addr,
                          bruit_time age, bruit_time now)
{
    struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return br_module_missing(engine, &bruit_status_module);
    bruit_host_input(s->host, now);
    if (name.size == 0 || name.size > BRUIT_NAME_MAX || (addr->size != 4 && addr->size != 16))
        return BRUIT_EINVAL;
    s->is_newcomer = false;
    return br_status_list_failed(s,
                                 &(struct br_remembered){.name = name, .addr = *addr, .has_failed = true, .age = age});
}

bool br_status_describe_remembered(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_status_member member;
    struct bruit_bytes zone, role;
    if (!e->used || e->status == BRUIT_STATUS_LEFT || br_status_is_self(s, entry))
        return false;
    br_roll_describe(&s->roll, entry, &member);
    *out = (struct br_remembered){.name = member.name, .addr = member.addr};
    if (br_serf_tags_find(member.meta, ZONE_TAG, &zone) && zone.size <= BR_REMEMBERED_ZONE_MAX)
        out->zone = zone;
    out->is_server = br_serf_tags_find(member.meta, ROLE_TAG, &role) && br_bytes_equal(role, SERVER_ROLE);
    out->timeout_s = br_timeout_tag_seconds(s, entry);
    /* A leaving member may still refute, so the next process tries to join it. But it no longer counts. */
    out->fate.is_discounted = e->has_announced || e->status == BRUIT_STATUS_LEAVING;
    /* The time of a leaving member is that of its leave. The next process would pass it on as the time of a join. */
    out->status_time = e->status == BRUIT_STATUS_LEAVING ? 0 : e->status_time;
    out->loss_age = out->fate.is_discounted ? 0 : br_reach_loss_age(s, entry);
    if (e->status != BRUIT_STATUS_FAILED) {
        /* An age of 0 means no loss, so a loss that begins now gets 1 ns. */
        out->loss_age += e->counts_until != 0 && !out->fate.is_discounted;
        return true;
    }
    out->has_failed = true;
    out->age = br_time_since(member.leave_time, bruit_host_now(s->host));
    out->fate = (struct br_fate){.cause = (uint8_t)member.cause,
                                 .evidence = (uint8_t)member.evidence,
                                 .is_discounted = !bruit_status_is_out_of_reach(s->roll.engine, member.name)};
    if (out->fate.is_discounted || out->loss_age <= out->age)
        out->loss_age = 0;
    /* If we were a minority when the member failed, the indirect probers were on our side. The next process cannot
     * know that, and would take their confirmation for a majority's. So we do not store it. */
    if (s->reach.is_minority && member.leave_time >= s->reach.since && !out->fate.is_discounted)
        out->fate.evidence &= (uint8_t)~BRUIT_EVIDENCE_WITNESSED;
    return true;
}

bool br_remembered_find(const struct bruit_engine *engine, struct bruit_bytes name, struct br_remembered *out)
{
    const struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return false;
    uint32_t entry = br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && br_status_describe_remembered(s, entry, out);
}

/* After the member table come the members that rejoin.c has yet to add to it. A quick second restart must not lose
 * them. */
bool br_remembered_next(const struct bruit_engine *engine, size_t *position, struct br_remembered *out)
{
    const struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return false;
    while (*position < s->roll.used)
        if (br_status_describe_remembered(s, (uint32_t)(*position)++, out))
            return true;
    while (br_rejoin_describe_unlisted(s, (*position)++ - s->roll.used, out))
        if (br_roll_find(&s->roll, out->name) == BR_ROLL_NONE && br_intents_find(&s->pruned, out->name) == NULL)
            return true;
    return false;
}
