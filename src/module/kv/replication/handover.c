/*
 * The store's part of an orderly stop (docs/internals/wire/kv.md, "Stopping").
 *
 * We ask peers for their context, with the first question of a comparison. The stop is done when a peer that stays has
 * all writes that we had at its start. If the peer lacks some, it becomes the *heir*: we give it the turn to compare
 * with us, and ask again. So the writes travel as they always do, and a peer of release 0.3 can be the heir.
 *
 * We owe the writes of other actors too, because a member that stopped before us may have relied on us. A member that
 * has not written lately, and on which nobody has relied, owes nothing and asks nobody.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"

/* Six rounds of comparisons, after which a write is everywhere that it can get to. */
#define HANDOVER_ALERT_TIME (60 * BRUIT_SECOND)
/* Gossip usually brings the last writes within the first pauses. The pause doubles up to the second value. */
#define HANDOVER_PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define HANDOVER_PAUSE_MAX (250 * BRUIT_MILLISECOND)
#define HANDOVER_ASKED_AT_ONCE 4
/* An heir that has neither fetched nor merged anything for so long gives way to the next peer that answers. */
#define HANDOVER_HEIR_PATIENCE (3 * BRUIT_SECOND)
/* How soon an heir passes on what it has fetched. Values that come by a comparison are not gossiped. */
#define HANDOVER_SPREAD_DELAY (500 * BRUIT_MILLISECOND)
/* Above a peer's base we look at so many dots one by one. Any further ones count as missing. */
#define HANDOVER_DOTS_MAX 4096

void br_kv_handover_fini(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    br_alloc_free(kv->alloc, h->owed, h->owed_count * sizeof *h->owed);
    br_alloc_free(kv->alloc, h->stops_too, h->stops_too_capacity);
}

/* ---- before a stop ---- */

void br_kv_handover_on_write(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    h->written = (struct br_kv_dot){.actor = kv->store.actor, .counter = kv->store.counter};
    h->unconfirmed++;
    h->alert_until = br_time_add(br_kv_now(kv), HANDOVER_ALERT_TIME);
}

void br_kv_handover_on_context(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_handover *h = &kv->handover;
    uint64_t held = theirs != NULL ? br_kv_context_base(theirs, h->written.actor) : h->asked_counter;
    uint64_t lacking = held < h->written.counter ? h->written.counter - held : 0;
    if (held > 0 && lacking < h->unconfirmed)
        h->unconfirmed = lacking;
}

void br_kv_handover_on_question(struct br_kv *kv)
{
    kv->handover.relied_until = br_time_add(br_kv_now(kv), HANDOVER_ALERT_TIME);
    br_kv_sync_soon(kv, 0, HANDOVER_SPREAD_DELAY);
}

/* ---- what we owe ---- */

void br_kv_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_kv *kv = self;
    struct br_kv_handover *h = &kv->handover;
    const struct br_kv_context *context = &kv->store.context;
    /* After a restart, the disk still has what no peer has seen. After a leave, nobody reads it again. */
    bool has_unspread_disk = kind == BRUIT_STOP_LEAVE && kv->is_loaded && kv->sync.equal_at == 0;
    kv->is_leaving = h->is_on = true;
    h->may_be_last_holder = has_unspread_disk || br_kv_now(kv) < h->relied_until;
    h->is_done = context->actor_count == 0 ||
                 (h->unconfirmed == 0 && br_kv_now(kv) >= h->alert_until && !h->may_be_last_holder);
    h->missing = h->missing_anywhere = UINT64_MAX;
    h->first_id = h->next_id = kv->sync.id ^ UINT32_C(0x80000000); /* far from those of comparisons */
    h->pause = HANDOVER_PAUSE_MIN;
    h->owed = h->is_done ? NULL : br_alloc_array(kv->alloc, context->actor_count, sizeof *h->owed);
    h->owed_count = h->owed == NULL ? 0 : context->actor_count;
    for (uint32_t i = 0; i < h->owed_count; i++) {
        const struct br_kv_actor *actor = &context->actors[context->order[i]];
        h->owed[i] = (struct br_kv_dot){.actor = actor->id, .counter = br_kv_actor_last(actor)};
    }
}

static uint64_t count_unseen_of(const struct br_kv *kv, const struct br_kv_context *theirs,
                                struct br_kv_dot last)
{
    const struct br_kv_context *ours = &kv->store.context;
    uint32_t slot = br_kv_context_find(ours, last.actor);
    /* A peer does not list the actors that it has archived, which are those without values. */
    if (br_kv_context_find(theirs, last.actor) == BR_KV_ACTOR_NONE && last.actor != kv->store.actor &&
        (slot == BR_KV_ACTOR_NONE || ours->actors[slot].sibling_count == 0))
        return 0;
    uint64_t base = br_kv_context_base(theirs, last.actor), missing = 0;
    if (last.counter > base && last.counter - base > HANDOVER_DOTS_MAX) {
        missing = last.counter - base - HANDOVER_DOTS_MAX;
        base += missing;
    }
    for (struct br_kv_dot dot = last; dot.counter > base; dot.counter--)
        missing += br_kv_context_covers(ours, dot) && !br_kv_context_covers(theirs, dot);
    return missing;
}

static uint64_t count_unseen(const struct br_kv *kv, const struct br_kv_context *theirs)
{
    const struct br_kv_handover *h = &kv->handover;
    uint64_t missing = h->owed == NULL ? count_unseen_of(kv, theirs, h->written) : 0; /* without memory */
    for (uint32_t i = 0; i < h->owed_count; i++)
        missing += count_unseen_of(kv, theirs, h->owed[i]);
    return missing;
}

/* ---- asking ---- */

static bool may_inherit(void *self, bruit_node node)
{
    const struct br_kv *kv = self;
    const struct br_kv_handover *h = &kv->handover;
    return bruit_host_is_staying(kv->host, node) && !(node < h->stops_too_capacity && h->stops_too[node]);
}

static void send_digest(struct br_kv *kv, bruit_node to, uint32_t id, uint8_t flags, bool wants_names)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX];
    struct br_writer w;
    struct br_kv_digest ours = br_kv_own_digest(kv, 0);
    /* Our list of actors may change before the answer comes, which could then not be read without their names. */
    ours.actors ^= wants_names;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_session(kv, &w, BR_KV_DIGEST, id, flags);
    br_kv_write_digest(&w, &ours);
    br_kv_write_trailer(kv, &w);
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* lost: the next round repeats it */
}

static void ask_for_context(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    h->next_id += h->next_id == 0;
    send_digest(kv, peer, h->next_id++, BR_KV_STOPPING | br_kv_upgrade_flags(kv), true);
}

static bool is_heir_at_work(const struct br_kv *kv)
{
    const struct br_kv_handover *h = &kv->handover;
    return h->heir != 0 && br_time_since(h->heir_moved_at, br_kv_now(kv)) < HANDOVER_HEIR_PATIENCE;
}

static void ask_round(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    bruit_node peers[HANDOVER_ASKED_AT_ONCE];
    if (h->heir != 0)
        ask_for_context(kv, h->heir);
    size_t count =
        bruit_host_pick(kv->host, peers, is_heir_at_work(kv) ? 1 : HANDOVER_ASKED_AT_ONCE, may_inherit);
    for (size_t i = 0; i < count; i++)
        if (peers[i] != h->heir)
            ask_for_context(kv, peers[i]);
    h->ask_at = br_time_add(br_kv_now(kv), h->pause);
    h->pause = br_time_min(2 * h->pause, HANDOVER_PAUSE_MAX);
}

void br_kv_hand_over(void *self, struct bruit_handover *out)
{
    struct br_kv *kv = self;
    struct br_kv_handover *h = &kv->handover;
    bool has_disk = kv->disk.state == BR_KV_DISK_WORKING;
    bruit_node peer = 0;
    out->what = has_disk ? "writes, which this member's disk keeps for its next start" : "writes";
    out->is_waiting = kv->requests.count > 0; /* their writers wait for an answer */
    out->progress = h->progress;
    if (h->is_done)
        return;
    while ((peer = br_kv_next_peer(kv, peer)) != 0 && !may_inherit(kv, peer))
        continue;
    if (peer != 0 && br_kv_now(kv) >= h->ask_at)
        ask_round(kv);
    out->is_waiting |= peer != 0;
    /* When all peers stop too, our disk is as good as theirs, and so is their memory. */
    bool do_all_stop = peer == 0 && br_kv_next_peer(kv, 0) != 0;
    uint64_t missing = h->missing != UINT64_MAX && !do_all_stop ? h->missing : h->missing_anywhere;
    /* Only a peer's answer tells how many writes of others it lacks. Without an answer, they count as one. */
    bool has_asked = h->next_id != h->first_id;
    bool is_in_doubt = h->may_be_last_holder && (has_asked || br_host_awaits_members(kv->host));
    if (!(do_all_stop && has_disk))
        out->count = missing != UINT64_MAX ? missing : h->unconfirmed + (is_in_doubt && h->unconfirmed == 0);
}

/* ---- answers ---- */

/* Returns false if the answer does not show the peer's context. */
static bool read_missing(struct br_kv *kv, enum br_kv_kind kind, struct br_reader *r,
                         struct br_kv_digest *digest, uint64_t *missing)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_context theirs;
    br_kv_read_digest(r, digest);
    *missing = 0;
    if (kind == BR_KV_DIGEST)
        return !r->failed && digest->context == br_kv_context_digest(&s->context);
    br_kv_skip_context_head(r);
    br_kv_context_init(&theirs, kv->alloc, s->limits.actors_max, s->limits.runs_max,
                       bruit_host_random(kv->host));
    bool is_read =
        kind == BR_KV_CONTEXT && !r->failed && br_kv_context_decode(&theirs, br_reader_rest(r), NULL) == 0;
    if (is_read)
        *missing = count_unseen(kv, &theirs);
    br_kv_context_fini(&theirs);
    return is_read;
}

static void pass_over_peer(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    uint8_t *marks = br_array_reserve(kv->alloc, h->stops_too, &h->stops_too_capacity, peer + 1, 1);
    if (marks == NULL) /* we ask it again */
        return;
    h->stops_too = marks;
    h->progress += !marks[peer];
    marks[peer] = true;
    h->ask_at = 0;
    if (h->heir == peer) {
        h->heir = 0;
        h->missing = UINT64_MAX;
    }
}

static void let_fetch(struct br_kv *kv, bruit_node peer, uint64_t context)
{
    struct br_kv_handover *h = &kv->handover;
    if (peer != h->heir && is_heir_at_work(kv))
        return;
    /* An heir may be busy with other members that stop. Then its context changes, and we wait for our turn. */
    if (peer == h->heir && context != h->heir_context)
        h->progress++;
    if (peer != h->heir || context != h->heir_context)
        h->heir_moved_at = br_kv_now(kv);
    h->heir = peer;
    h->heir_context = context;
    send_digest(kv, peer, 0, BR_KV_TURN, false);
}

bool br_kv_handover_take_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                                bruit_node from, struct br_reader *r)
{
    struct br_kv_handover *h = &kv->handover;
    struct br_kv_digest digest;
    uint64_t missing;
    if (!h->is_on || (kind != BR_KV_DIGEST && kind != BR_KV_CONTEXT) ||
        (uint32_t)session->id - h->first_id >= h->next_id - h->first_id)
        return false;
    if (h->is_done)
        return true;
    bool stays = session->flags & BR_KV_LAST && may_inherit(kv, from);
    if (!stays)
        pass_over_peer(kv, from);
    if (!read_missing(kv, kind, r, &digest, &missing))
        return true;
    h->missing_anywhere = missing < h->missing_anywhere ? missing : h->missing_anywhere;
    if (!stays)
        return true;
    h->progress += missing < h->missing;
    h->missing = missing < h->missing ? missing : h->missing;
    h->is_done = missing == 0;
    if (!h->is_done)
        let_fetch(kv, from, digest.context);
    return true;
}

bool br_kv_handover_lets_fetch(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    if (h->is_done || peer != h->heir)
        return h->is_done || !is_heir_at_work(kv);
    h->heir_moved_at = br_kv_now(kv);
    h->progress++;
    return true;
}
