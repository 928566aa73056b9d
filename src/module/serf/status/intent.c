/*
 * Serf's member status: what members announce of themselves (docs/spec/wire/serf.md, sections 5.6, 5.7 and 6).
 *
 * A join or leave *intent* has the Lamport time at which its member made it, and only a newer one than the last changes
 * anything. Intents come as messages, which are passed on, and with push/pulls, which are not.
 *
 * A push/pull says less than a message: it has the time of an intent, but not whether it was a join, a leave or a
 * prune. If it overtakes the message, it must not make the message look old. So we accept a leave whose time we know
 * only from a sync (is_new_leave), and we keep the time of a fresh leave out of our own syncs (exported_time).
 *
 * Nor may a sync make a leave look newer than it is, or it would end a later process of its member. Serf adds one
 * to the time at each sync, and gives it that of any later join. We keep the peer's time, and do not list a member
 * as left if we know of a later join.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

enum route { BY_MESSAGE, BY_SYNC };

/* ------------------------------------------------------------------ intents */

static struct bruit_bytes encode_join(uint8_t *buffer, uint64_t time, struct bruit_bytes name)
{
    struct br_writer w;
    br_writer_init(&w, buffer, BR_STATUS_INTENT_SIZE_MAX);
    br_serf_join_encode(&w, &(struct br_serf_join){.ltime = time, .node = name});
    BR_ASSERT(!w.failed);
    return br_writer_bytes(&w);
}

struct bruit_bytes br_status_encode_leave(uint8_t *buffer, struct br_serf_leave leave)
{
    struct br_writer w;
    br_writer_init(&w, buffer, BR_STATUS_INTENT_SIZE_MAX);
    br_serf_leave_encode(&w, &leave);
    BR_ASSERT(!w.failed);
    return br_writer_bytes(&w);
}

static bool keep_intent(struct br_status *s, struct bruit_bytes name, bool is_leave, uint64_t time)
{
    bool is_newest = br_intents_put(&s->intents, name, is_leave, time, bruit_host_now(s->host));
    br_status_arm_timers(s);
    return is_newest;
}

/* A member that was pruned while it was alive has refuted the prune: the engine will not report it again. */
static void restore_pruned(struct br_status *s, struct bruit_bytes name)
{
    struct bruit_member member;
    bruit_node node = bruit_member_find(s->roll.engine, name);
    if (bruit_member_get(s->roll.engine, node, &member) == 0 && member.state <= BRUIT_SUSPECT)
        br_status_add_member(s, node);
}

/* May any member run Serf? It adds one to the time of a leave at each sync, so a leave can look like a join. */
static bool may_times_be_raised(const struct br_status *s)
{
    for (bruit_node node = 0; (node = bruit_member_next(s->roll.engine, node)) != 0;)
        if (!bruit_member_has_trait(s->roll.engine, node, BRUIT_TRAIT_MORE_TRAITS))
            return true;
    return false;
}

/* Section 5.6. True: the intent is news and should be passed on. */
static bool handle_join(struct br_status *s, uint64_t time, struct bruit_bytes name, enum route route)
{
    br_lamport_witness(&s->clock, time);
    uint32_t entry = br_roll_find(&s->roll, name);
    if (entry == BR_ROLL_NONE) {
        bool is_news = keep_intent(s, name, false, time);
        if (route == BY_MESSAGE)
            restore_pruned(s, name);
        return is_news;
    }
    struct br_roll_entry *e = &s->roll.entries[entry];
    /* A member that was paused may repeat a join intent from before the leave. That does not show that its member
     * is back. */
    if (route == BY_MESSAGE && time >= e->status_time)
        e->is_unconfirmed = false;
    if (time == e->status_time && route == BY_MESSAGE)
        e->is_time_synced = false;
    if (time <= e->status_time)
        return false;
    if (br_status_is_self(s, entry) && (route == BY_SYNC || s->leaving)) {
        /* The time is that of our previous process. Peers that know it would ignore our intent as old, so we send
         * a newer one. */
        br_status_announce(s);
        return false;
    }
    e->status_time = time;
    e->is_time_synced = route == BY_SYNC;
    e->is_superseded = true;
    if (e->status == BRUIT_STATUS_LEAVING) {
        e->is_unconfirmed = route == BY_SYNC && may_times_be_raised(s);
        br_roll_set_status(&s->roll, entry, BRUIT_STATUS_ALIVE);
        br_reach_review_soon(s);
        if (!e->is_unconfirmed) /* the prune is refuted, and must not erase a later leave */
            br_status_cancel_prune(s, entry);
    }
    if (e->status != BRUIT_STATUS_LEFT)
        br_stored_note(s, entry);
    return true;
}

void br_status_announce(struct br_status *s)
{
    uint8_t buffer[BR_STATUS_INTENT_SIZE_MAX];
    struct bruit_bytes name = br_host_self(s->host).name;
    uint64_t time = s->clock.time;
    uint32_t entry = br_roll_find(&s->roll, name);
    br_lamport_increment(&s->clock);
    if (entry != BR_ROLL_NONE)
        s->roll.entries[entry].status_time = time;
    struct br_serf_leave leave = {.ltime = time, .node = name, .life = br_host_self(s->host).life};
    struct bruit_bytes message = s->leaving ? br_status_encode_leave(buffer, leave) : encode_join(buffer, time, name);
    bruit_handle handle = bruit_host_broadcast(s->host, message, 0); /* best effort, as all gossip */
    if (s->goodbye != 0 && handle != 0)
        s->goodbye = handle;
}

void br_status_set_leaving(struct br_status *s, uint32_t entry)
{
    BR_ASSERT(s->roll.entries[entry].status == BRUIT_STATUS_ALIVE);
    br_roll_set_status(&s->roll, entry, BRUIT_STATUS_LEAVING);
    br_reach_review_soon(s);
    s->roll.entries[entry].leave_time = bruit_host_now(s->host);
    br_stale_leave_review_later(s);
    br_stored_note(s, entry);
}

/* Does to the entry what a new leave intent would: section 5.7, step 6. */
static void apply_leave_intent(struct br_status *s, uint32_t entry, bool prune_too)
{
    enum bruit_status status = (enum bruit_status)s->roll.entries[entry].status;
    BR_ASSERT(status != BRUIT_STATUS_NONE);
    s->roll.entries[entry].is_superseded = false;
    if (status == BRUIT_STATUS_ALIVE)
        br_status_set_leaving(s, entry);
    if (status == BRUIT_STATUS_FAILED) {
        br_roll_set_status(&s->roll, entry, BRUIT_STATUS_LEFT);
        br_status_report_leave(s, entry, true);
        br_host_tell_dismissal(s->host, br_roll_name(&s->roll, entry));
    }
    if (prune_too)
        br_status_prune(s, entry);
}

void br_status_dismiss_revoked(void *self)
{
    struct br_status *s = self;
    for (uint32_t i = 0; i < s->roll.used && s->roll.count[BRUIT_STATUS_FAILED] > 0; i++)
        if (s->roll.entries[i].used && s->roll.entries[i].status == BRUIT_STATUS_FAILED &&
            br_host_is_revoked(s->host, br_roll_name(&s->roll, i)))
            apply_leave_intent(s, i, false);
}

static bool is_new_leave(const struct br_roll_entry *e, uint64_t time, bool prune_too, enum route route)
{
    if (time > e->status_time)
        return true;
    /* An equal time counts: a peer that has missed the leave intent lists the member as left with the time of its
     * join. */
    if (route == BY_SYNC)
        return time == e->status_time && (e->status != BRUIT_STATUS_LEFT || e->is_superseded);
    /* We accept a prune of a left member at any time. Each sync with Serf adds one to that member's time, which
     * would make the prune look old. */
    return (prune_too && e->status == BRUIT_STATUS_LEFT) || (e->is_time_synced && time == e->status_time);
}

/*
 * Section 5.7. True: the intent is news and should be passed on. If somebody says that we leave, and we do not, we
 * answer with a join intent, and our status stays as it is.
 */
static bool handle_leave(struct br_status *s, uint64_t time, struct bruit_bytes name, bool prune_too, enum route route)
{
    br_lamport_witness(&s->clock, time);
    uint32_t entry = br_roll_find(&s->roll, name);
    if (entry == BR_ROLL_NONE)
        return keep_intent(s, name, true, time);
    struct br_roll_entry *e = &s->roll.entries[entry];
    bool is_self = br_status_is_self(s, entry);
    /* We also refute a leave with the time of our join, because peers that saw the leave first ignore that join. */
    if (is_self && !s->leaving && time >= e->status_time) {
        BR_TRACE(s->tracer, refuting_leave, .ltime = time);
        br_status_announce(s);
        return false;
    }
    if (route == BY_SYNC)
        time--; /* undoes the + 1 of merge_intents() */
    if (!is_new_leave(e, time, prune_too, route)) {
        /* If we list the member as alive although this leave is its last intent, a stale alive may have revived
         * it. */
        e->is_unconfirmed |=
            route == BY_MESSAGE && time == e->status_time && e->status == BRUIT_STATUS_ALIVE && !is_self;
        return false;
    }
    if (is_self && route == BY_SYNC && e->status == BRUIT_STATUS_LEAVING) {
        br_status_announce(s); /* the leave of our previous process has a later time than ours */
        return false;
    }
    if (route == BY_SYNC && e->status == BRUIT_STATUS_LEAVING)
        return false; /* our syncs would pass the raised time on as a join that revokes the leave */
    if (time > e->status_time)
        e->status_time = time;
    e->is_time_synced = route == BY_SYNC;
    apply_leave_intent(s, entry, prune_too);
    return true;
}

/* Do we know no intent of this member? Then its join intent revokes no leave, and may be gossiped less: a member
 * that misses it can wait for the next sync. */
static bool has_no_intent(const struct br_status *s, struct bruit_bytes name)
{
    uint32_t entry = br_roll_find(&s->roll, name);
    return entry == BR_ROLL_NONE ? br_intents_find(&s->intents, name) == NULL : s->roll.entries[entry].status_time == 0;
}

/* If a member gossips an old leave of ours, it has missed our later join, so we send it that intent. A sync would
 * bring only the time, which it does not accept as proof that we are back. */
static void answer_old_leave(struct br_status *s, const struct br_serf_leave *leave, const struct bruit_addr *from)
{
    uint8_t buffer[BR_STATUS_INTENT_SIZE_MAX];
    uint32_t entry = br_roll_find(&s->roll, leave->node);
    if (entry == BR_ROLL_NONE || !br_status_is_self(s, entry) || s->leaving)
        return;
    uint64_t joined = s->roll.entries[entry].status_time;
    if (leave->ltime < joined) /* if this is lost, our next ack proves the same */
        (void)bruit_host_send(s->host, from, encode_join(buffer, joined, leave->node));
}

void br_status_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                          const struct bruit_addr *from)
{
    struct br_status *s = self;
    struct br_serf_join join;
    struct br_serf_leave leave;
    bool is_news = false;
    bool is_first_join = false;
    if (message.data[0] == BR_SERF_JOIN && br_serf_join_decode(&join, body) == 0) {
        BR_TRACE(s->tracer, join_intent, .name = join.node, .ltime = join.ltime);
        is_first_join = has_no_intent(s, join.node);
        is_news = handle_join(s, join.ltime, join.node, BY_MESSAGE);
    } else if (message.data[0] == BR_SERF_LEAVE && br_serf_leave_decode(&leave, body) == 0) {
        BR_TRACE(s->tracer, leave_intent, .name = leave.node, .ltime = leave.ltime);
        answer_old_leave(s, &leave, from);
        is_news = handle_leave(s, leave.ltime, leave.node, leave.prune, BY_MESSAGE);
    } else {
        BR_TRACE(s->tracer, bad_intent, .from = *from);
    }
    if (is_news && is_first_join)
        br_host_broadcast_join(s->host, message);
    else if (is_news)
        (void)bruit_host_broadcast(s->host, message, 0); /* the bytes as they came; best effort */
}

struct bruit_bytes br_status_make_leave(struct br_status *s, uint8_t *buffer, struct bruit_bytes name, bool prune_too)
{
    uint64_t time = s->clock.time;
    br_lamport_increment(&s->clock);
    struct br_serf_leave leave = {.ltime = time, .node = name, .prune = prune_too};
    if (s->leaving && br_bytes_equal(name, br_host_self(s->host).name)) /* a force-leave names no run ID */
        leave.life = br_host_self(s->host).life;
    struct bruit_bytes message = br_status_encode_leave(buffer, leave);
    handle_leave(s, time, name, prune_too, BY_MESSAGE);
    return message;
}

/* ------------------------------------------------------------------ push/pull */

/* A name (or the header of a list) is written through a small buffer: 5 bytes of header, name, 9 of time. */
#define PIECE_SIZE_MAX (5 + BRUIT_NAME_MAX + 9)

static int write_header(struct bruit_document *document, bool is_map, uint32_t count)
{
    uint8_t buffer[5];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    if (is_map)
        br_mp_write_map(&w, count);
    else
        br_mp_write_array(&w, count);
    return bruit_document_write(document, br_writer_bytes(&w));
}

/*
 * Members that left are kept for a day. If they are many, a sync carries those that left lately and one share of the
 * others, since all of them would be most of a small cluster's work at rest. A join carries all.
 */
#define LEFT_WHOLE_MAX 256
#define LEFT_RECENT (60 * BRUIT_SECOND)
#define LEFT_SHARES 31 /* a prime, so that syncs at a fixed interval take each share in turn */

static bool is_withheld(const struct br_status *s, uint32_t entry, bool join)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    bruit_time now = bruit_host_now(s->host);
    return !join && s->roll.count[BRUIT_STATUS_LEFT] > LEFT_WHOLE_MAX && e->status == BRUIT_STATUS_LEFT &&
           br_time_since(e->leave_time, now) > LEFT_RECENT &&
           entry % LEFT_SHARES != now / BRUIT_MILLISECOND % LEFT_SHARES;
}

static uint32_t count_withheld(const struct br_status *s, bool join)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->roll.used && s->roll.count[BRUIT_STATUS_LEFT] > LEFT_WHOLE_MAX; i++)
        count += is_withheld(s, i, join);
    return count;
}

static bool is_told_as_left(const struct br_status *s, uint32_t entry, bool join)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    return e->used && e->status == BRUIT_STATUS_LEFT && !e->is_superseded && !is_withheld(s, entry, join);
}

static int write_left_members(const struct br_status *s, struct bruit_document *document, bool join)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->roll.used && s->roll.count[BRUIT_STATUS_LEFT] > 0; i++)
        count += is_told_as_left(s, i, join);
    int status = write_header(document, false, count);
    for (uint32_t i = 0; i < s->roll.used && status == 0; i++) {
        if (!is_told_as_left(s, i, join))
            continue;
        uint8_t buffer[PIECE_SIZE_MAX];
        struct br_writer w;
        br_writer_init(&w, buffer, sizeof buffer);
        br_mp_write_str(&w, br_roll_name(&s->roll, i));
        status = bruit_document_write(document, br_writer_bytes(&w));
    }
    return status;
}

/*
 * Serf takes each time in a sync for a join, and then drops the leave intent with this time. So for a leaving
 * member we report the time 0, for as long as a leave can take. A member that is still leaving after that needs
 * the true time to refute.
 */
static uint64_t exported_time(const struct br_status *s, const struct br_roll_entry *e)
{
    if (e->status != BRUIT_STATUS_LEAVING)
        return e->status_time;
    bruit_time age = br_time_since(e->leave_time, bruit_host_now(s->host));
    return age <= br_status_leave_duration(s) ? 0 : e->status_time;
}

static int write_status_times(const struct br_status *s, struct bruit_document *document, bool join)
{
    int status = write_header(document, true, br_roll_count(&s->roll) - count_withheld(s, join));
    for (uint32_t i = 0; i < s->roll.used && status == 0; i++) {
        if (!s->roll.entries[i].used || is_withheld(s, i, join))
            continue;
        uint8_t buffer[PIECE_SIZE_MAX];
        struct br_writer w;
        br_writer_init(&w, buffer, sizeof buffer);
        br_mp_write_str(&w, br_roll_name(&s->roll, i));
        br_mp_write_uint(&w, exported_time(s, &s->roll.entries[i]));
        status = bruit_document_write(document, br_writer_bytes(&w));
    }
    return status;
}

int br_status_export_section(void *self, struct bruit_document *document, const char *key, bool join)
{
    const struct br_status *s = self;
    if (strcmp(key, "LTime") == 0)
        return br_lamport_export(&s->clock, document);
    if (strcmp(key, "LeftMembers") == 0)
        return write_left_members(s, document, join);
    if (strcmp(key, "StatusLTimes") == 0)
        return write_status_times(s, document, join);
    return br_failed_lists_write(s, document, key, join);
}

struct br_mp_list br_status_list_of(const struct bruit_document *document, const char *key, bool is_map)
{
    struct br_reader r;
    br_reader_init(&r, bruit_document_find(document, key));
    if (br_reader_left(&r) == 0)
        return (struct br_mp_list){0};
    return is_map ? br_mp_read_pairs(&r) : br_mp_read_list(&r);
}

/*
 * The peer lists this member as left. The peer's state of all members was merged just before. So if the member is still
 * alive here, we know a newer incarnation, and it has come back since. Serf applies the old leave all the same. Then
 * the member may stay "leaving" for ever, since the times of left members grow by one with each exchange until the
 * member's own join intent is older. A leave about ourselves is always handled, so that we refute it.
 */
static void merge_leave(struct br_status *s, uint64_t time, struct bruit_bytes name)
{
    uint32_t entry = br_roll_find(&s->roll, name);
    bool has_returned =
        entry != BR_ROLL_NONE && s->roll.entries[entry].status == BRUIT_STATUS_ALIVE && !br_status_is_self(s, entry);
    if (has_returned)
        br_lamport_witness(&s->clock, time);
    else
        (void)handle_leave(s, time, name, false, BY_SYNC);
}

/*
 * Section 6, steps 3 and 4: every name with a time gets a synthetic intent, a leave with the next time if it
 * is on the left list; left names without a time count as 0. Results are not passed on.
 */
static void merge_intents(struct br_status *s, struct br_mp_list times)
{
    struct bruit_bytes name;
    uint64_t time;
    while (br_serf_next_status(&times, &name, &time)) {
        if (br_namelist_take(&s->left, name))
            merge_leave(s, time == UINT64_MAX ? time : time + 1, name);
        else
            (void)handle_join(s, time, name, BY_SYNC);
    }
    while (br_namelist_take_any(&s->left, &name))
        merge_leave(s, 1, name);
}

/* Puts the list of left members into a set, so that a long list of a hostile peer takes one look-up for each name. */
static int load_left(struct br_status *s, struct br_mp_list left)
{
    int status = br_namelist_reset(&s->left, left.count);
    struct bruit_bytes name;
    while (status == 0 && br_serf_next_name(&left, &name))
        br_namelist_put(&s->left, name);
    return status;
}

/*
 * Announces our join when another member has joined us. Serf announces only the joins that it begins. We would
 * then have no status time, and members would accept any old leave or prune of our name. An engine that carries
 * only Serf's modules does as Serf does.
 */
static void announce_first_company(struct br_status *s)
{
    uint32_t self = br_roll_of_node(&s->roll, bruit_member_self(s->roll.engine));
    if (self != BR_ROLL_NONE && s->roll.entries[self].status_time == 0 && !s->leaving &&
        br_host_has_capabilities(s->host))
        br_status_announce(s);
}

void br_status_merge_sections(void *self, const struct bruit_document *document, bool join, bool active)
{
    struct br_status *s = self;
    (void)br_lamport_merge(&s->clock, document, "LTime");
    if (join && !active)
        announce_first_company(s);
    if (load_left(s, br_status_list_of(document, "LeftMembers", false)) == 0)
        merge_intents(s, br_status_list_of(document, "StatusLTimes", true));
    br_namelist_end(&s->left);
    br_failed_lists_merge(s, document);
    br_rejoin_note_sync(s);
}
