/*
 * Forks. A running machine that is copied or rolled back goes on under its actor, and gives dots a second time. A store
 * that has seen one write of such a dot would take the other for deleted.
 *
 * An actor is *forked* for us as soon as one of these shows:
 *
 *     a peer has a value under a dot that we hold, or have lately held, with another key or timestamp
 *     gossip brings a write whose timestamp is later than that of a write with a higher counter
 *     a peer has seen writes under our own actor that we have not made, by their counter or their timestamp
 *     a peer that we compare with has a value of its own actor whose timestamp contradicts what we had heard of it
 *     a peer knows that it is forked
 *
 * The knowledge is a dot that no actor reaches, the *mark*. As a part of the context it survives a restart, and every
 * comparison carries it before the keys. A marked actor is never archived.
 *
 * From then on, a dot of this actor identifies nothing. So before anything removes one of its values by that dot, the
 * value is *renamed*: it becomes the first write of an actor whose ID is a hash of its dot, key and timestamp. So is a
 * value of a peer whose dot we cover. All members compute the same name, so the value is not duplicated, and only a
 * write that has seen it under that name replaces it. The price is that a value of a forked actor returns if its delete
 * has not reached everybody.
 *
 * A fork cannot always be found: that would take memory for every write that was ever replaced.
 */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/merge.h"

#define MARK BR_KV_COUNTER_MAX

static struct br_kv_actor *listed_actor(const struct br_kv *kv, uint64_t id)
{
    uint32_t at = br_kv_context_find(&kv->store.context, id);
    return at == BR_KV_ACTOR_NONE ? NULL : &kv->store.context.actors[at];
}

bool br_kv_actor_is_forked(const struct br_kv_actor *actor)
{
    return br_kv_actor_last(actor) == MARK;
}

/* A quick test. The mark of a fork is a run of dots above a gap, and a context without gaps has no other runs. */
static bool may_have_forks(const struct br_kv *kv)
{
    return kv->store.context.run_count > 0;
}

bool br_kv_is_forked(const struct br_kv *kv, uint64_t id)
{
    const struct br_kv_actor *actor = may_have_forks(kv) ? listed_actor(kv, id) : NULL;
    return actor != NULL && br_kv_actor_is_forked(actor);
}

int br_kv_fork_mark(struct br_kv *kv, uint64_t id)
{
    struct br_kv_dot mark = {id, MARK};
    if (br_kv_is_forked(kv, id))
        return 0;
    kv->store.is_impersonated |= id == kv->store.actor;
    if (br_kv_context_reserve(&kv->store.context, &mark, 1) != BR_KV_ACCEPTED)
        return BRUIT_EFULL;
    (void)br_kv_context_add(&kv->store.context, mark);
    br_kv_disk_save_context(&kv->disk);
    kv->forks++;
    BR_TRACE(kv->tracer, kv_forked, .actor = id);
    bruit_host_drop(kv->host, BRUIT_DROP_KV_IMPERSONATED);
    br_kv_sync_soon(kv, 0, BRUIT_SECOND);
    return 0;
}

/* Marks only actors that we list. The marks of other actors arrive silently when the contexts are joined, so a new
 * member does not log forks that happened before it came. */
int br_kv_fork_on_context(struct br_kv *kv, const struct br_kv_context *theirs)
{
    const struct br_kv_store *s = &kv->store;
    int status = br_kv_context_last(theirs, s->actor) > s->counter ? br_kv_fork_mark(kv, s->actor) : 0;
    for (uint32_t i = 0; i < theirs->actor_count && theirs->run_count > 0 && status == 0; i++) {
        const struct br_kv_actor *actor = &theirs->actors[theirs->order[i]];
        if (br_kv_actor_is_forked(actor) && listed_actor(kv, actor->id) != NULL)
            status = br_kv_fork_mark(kv, actor->id);
    }
    return status;
}

/* ------------------------------------------------------------------ renaming */

static struct br_kv_dot new_name(struct bruit_bytes key, struct br_kv_dot dot, uint64_t hlc)
{
    return (struct br_kv_dot){.actor = br_kv_sibling_hash(br_kv_hash(key), dot, hlc) | 1, .counter = 1};
}

static int rename_write(struct br_kv *kv, const struct br_kv_write *write)
{
    BR_ASSERT(!write->is_delete);
    struct br_kv_past past[BR_KV_PAST_MAX] = {{.dot = write->dot}};
    uint8_t key[BR_KV_KEY_MAX]; /* the store may move its copy */
    struct br_kv_write renamed = *write;
    struct br_kv_merged merged;
    memcpy(key, write->key.data, write->key.size);
    renamed.key = br_bytes(key, write->key.size);
    renamed.dot = new_name(write->key, write->dot, write->hlc);
    renamed.past = past;
    renamed.past_count = 1;
    if (br_kv_read_writer(write) != 0) /* the check of the old attribute does not match the new actor */
        past[renamed.past_count++] = br_kv_writer_attribute(br_kv_read_writer(write), &renamed);
    /* We drop the dots of the forked actor from the write's past: in our store they may name other writes. */
    for (uint32_t i = 0; i < write->past_count && renamed.past_count < BR_KV_PAST_MAX; i++)
        if (write->past[i].dot.actor != write->dot.actor)
            past[renamed.past_count++] = write->past[i];
    int status = br_kv_commit_write(kv, &renamed, &merged);
    if (status == 0 && merged.added > 0)
        br_kv_announce_write(kv, renamed.dot, renamed.key, renamed.value.size);
    return status;
}

static int rename_sibling(struct br_kv *kv, uint32_t sibling)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    br_kv_store_export(&kv->store, sibling, br_kv_now(kv), &write, past);
    return rename_write(kv, &write);
}

/* Writes the dots of the values of forked actors at a key to `dots`, and returns their number. */
static uint32_t find_forked_values(const struct br_kv *kv, struct bruit_bytes key, struct br_kv_dot *dots)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t slot = may_have_forks(kv) ? br_kv_store_find(s, key) : BR_KV_NONE, count = 0;
    for (uint32_t at = slot == BR_KV_NONE ? slot : br_kv_store_first(s, slot); at != BR_KV_NONE;
         at = br_kv_store_next(s, at)) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, at);
        if (!sibling->is_delete && br_kv_actor_is_forked(&s->context.actors[sibling->actor]))
            dots[count++] = br_kv_store_dot(s, at);
    }
    return count;
}

/* The live sibling of that dot at that key, or BR_KV_NONE. */
static uint32_t find_held_value(const struct br_kv_store *s, struct bruit_bytes key, struct br_kv_dot dot)
{
    uint32_t slot = br_kv_store_find(s, key);
    uint32_t at = slot == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, slot, dot);
    return at == BR_KV_NONE || br_kv_store_sibling(s, at)->is_delete ? BR_KV_NONE : at;
}

static bool is_dot_listed(const struct br_kv_dot *dots, uint32_t count, struct br_kv_dot dot)
{
    for (uint32_t i = 0; i < count; i++)
        if (br_kv_dot_equal(dots[i], dot))
            return true;
    return false;
}

/* Could a merge of `state` remove our value with this dot and timestamp? */
static bool threatens_value(const struct br_kv_state *state, struct br_kv_dot dot, uint64_t hlc)
{
    for (uint32_t at = 0; at < state->write_count; at++) {
        const struct br_kv_write *write = &state->writes[at];
        if (br_kv_dot_equal(write->dot, dot) && (write->is_delete || write->hlc != hlc))
            return true;
        for (uint32_t i = 0; i < write->past_count; i++)
            if (br_kv_past_names(&write->past[i], dot))
                return true;
    }
    return is_dot_listed(state->gone, state->gone_count, dot);
}

static int rename_threatened(struct br_kv *kv, const struct br_kv_state *state)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    int status = 0;
    for (uint32_t i = find_forked_values(kv, state->key, dots); i-- > 0 && status == 0;) {
        uint32_t at = find_held_value(&kv->store, state->key, dots[i]);
        if (at != BR_KV_NONE && threatens_value(state, dots[i], br_kv_store_sibling(&kv->store, at)->hlc))
            status = rename_sibling(kv, at);
    }
    return status;
}

bool br_kv_has_forked_value(const struct br_kv *kv, struct bruit_bytes key)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    return find_forked_values(kv, key, dots) > 0;
}

/* A value that cannot be renamed keeps its dot. A delete must work in a full store, even if the value may return. */
void br_kv_fork_on_put(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_dot *replaces)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    for (uint32_t i = find_forked_values(kv, put->key, dots); i-- > 0;) {
        uint32_t at = find_held_value(&kv->store, put->key, dots[i]);
        if (at == BR_KV_NONE || !(put->replaces_all || is_dot_listed(replaces, put->replaces_count, dots[i])))
            continue;
        struct br_kv_dot name = new_name(put->key, dots[i], br_kv_store_sibling(&kv->store, at)->hlc);
        if (rename_sibling(kv, at) != 0 || find_held_value(&kv->store, put->key, name) == BR_KV_NONE)
            continue;
        for (uint32_t j = 0; j < put->replaces_count; j++)
            replaces[j] = br_kv_dot_equal(replaces[j], dots[i]) ? name : replaces[j];
    }
}

/* ------------------------------------------------------------------ evidence */

/* Does a sibling of the key say that it has replaced this dot? Then no context is needed to know that. */
static bool is_named_at(const struct br_kv_store *s, uint32_t key, struct br_kv_dot dot)
{
    for (uint32_t at = key == BR_KV_NONE ? key : br_kv_store_first(s, key); at != BR_KV_NONE;
         at = br_kv_store_next(s, at)) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(s, at));
        for (uint32_t i = 0; pending != NULL && i < pending->count; i++)
            if (br_kv_past_names(&pending->past[i], dot))
                return true;
    }
    return false;
}

/* The timestamps of an actor ascend with its counter. */
static bool is_out_of_order(const struct br_kv_heard *heard, struct br_kv_dot dot, uint64_t hlc)
{
    if (dot.actor != heard->dot.actor)
        return false;
    return dot.counter == heard->dot.counter ? hlc != heard->hlc : dot.counter < heard->dot.counter && hlc > heard->hlc;
}

struct br_kv_heard br_kv_fork_heard(const struct br_kv *kv, uint64_t id)
{
    const struct br_kv_actor *actor = id == 0 ? NULL : listed_actor(kv, id);
    return actor == NULL ? (struct br_kv_heard){0} : (struct br_kv_heard){{id, actor->heard}, actor->heard_hlc};
}

/* A machine that was rolled back may have made as many writes as the peer has seen, so that the counters agree. */
int br_kv_fork_on_heard(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_heard *heard)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t slot = heard->dot.actor == s->actor ? br_kv_store_find(s, key) : BR_KV_NONE;
    for (uint32_t at = slot == BR_KV_NONE ? slot : br_kv_store_first(s, slot); at != BR_KV_NONE;
         at = br_kv_store_next(s, at))
        if (is_out_of_order(heard, br_kv_store_dot(s, at), br_kv_store_sibling(s, at)->hlc))
            return br_kv_fork_mark(kv, s->actor);
    return 0;
}

/* Do we hold a value with this dot at another key than `key`, or has the dot lately changed another key? */
static bool has_twin_elsewhere(struct br_kv_store *s, uint32_t key, struct br_kv_dot dot)
{
    return br_kv_store_find_value(s, dot) != BR_KV_NONE || br_kv_store_changed_other_key(s, key, dot);
}

static int note_renamed(struct br_kv *kv, const struct br_kv_write *write)
{
    for (uint32_t i = 0; write->dot.counter == 1 && i < write->past_count; i++)
        if (br_kv_dot_equal(write->dot, new_name(write->key, write->past[i].dot, write->hlc)) &&
            listed_actor(kv, write->past[i].dot.actor) != NULL)
            return br_kv_fork_mark(kv, write->past[i].dot.actor);
    return 0;
}

/*
 * Looks at a write whose dot we cover. For the state of a key, it also looks for that dot at other keys, which needs an
 * index; gossip repeats too many writes for that. A single write is compared with the newest of its actor instead. That
 * would be wrong for values on old disks, whose writer kept its actor over a restart that set its clock back. So a
 * state is compared only for the actor that our peer has named as its own. That is the test of br_kv_fork_on_heard()
 * from the other side, so it does not matter which of the two begins.
 */
static int check_covered(struct br_kv *kv, const struct br_kv_write *write, bool is_single)
{
    struct br_kv_heard heard = is_single ? br_kv_fork_heard(kv, write->dot.actor) : kv->sync.heard_of_peer;
    bool is_stray = is_out_of_order(&heard, write->dot, write->hlc);
    if (is_stray && br_kv_fork_mark(kv, write->dot.actor) != 0)
        return BRUIT_EFULL;
    struct br_kv_store *s = &kv->store;
    uint32_t key = br_kv_store_find(s, write->key);
    uint32_t held = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, key, write->dot);
    /* If the write is out of order, a sibling that names its dot proves nothing: it may have replaced the other
     * write with that dot. */
    if (held != BR_KV_NONE ? br_kv_store_sibling(s, held)->hlc == write->hlc
                           : !is_stray && is_named_at(s, key, write->dot))
        return 0;
    bool has_twin = held != BR_KV_NONE || (!is_single && !write->is_delete && has_twin_elsewhere(s, key, write->dot));
    int status = has_twin ? br_kv_fork_mark(kv, write->dot.actor) : 0;
    if (status != 0 || write->is_delete || !br_kv_is_forked(kv, write->dot.actor))
        return status;
    /* The renamed write will replace its old dot. Our value has the same dot, so we rename it first, or it would
     * be lost. */
    if (held != BR_KV_NONE && !br_kv_store_sibling(s, held)->is_delete)
        status = rename_sibling(kv, held);
    if (status == 0)
        status = rename_threatened(kv, &(struct br_kv_state){.key = write->key, .writes = write, .write_count = 1});
    return status != 0 ? status : rename_write(kv, write);
}

int br_kv_fork_on_write(struct br_kv *kv, const struct br_kv_write *write)
{
    bool is_covered =
        listed_actor(kv, write->dot.actor) != NULL && br_kv_context_covers(&kv->store.context, write->dot);
    int status = is_covered ? check_covered(kv, write, true) : note_renamed(kv, write);
    if (status != 0)
        return status;
    return rename_threatened(kv, &(struct br_kv_state){.key = write->key, .writes = write, .write_count = 1});
}

void br_kv_fork_on_news(struct br_kv *kv, const struct br_kv_write *write)
{
    struct br_kv_actor *actor = listed_actor(kv, write->dot.actor);
    if (actor == NULL || write->dot.counter <= actor->heard)
        return;
    actor->heard = write->dot.counter;
    actor->heard_hlc = write->hlc;
}

int br_kv_fork_on_key(struct br_kv *kv, const struct br_kv_state *state)
{
    int status = 0;
    for (uint32_t i = 0; i < state->write_count && status == 0; i++) {
        const struct br_kv_write *write = &state->writes[i];
        status = br_kv_context_covers(&kv->store.context, write->dot) ? check_covered(kv, write, false)
                                                                      : note_renamed(kv, write);
    }
    return status != 0 ? status : rename_threatened(kv, state);
}

uint32_t br_kv_find_gone(struct br_kv *kv, uint32_t key, const struct br_kv_dot *dots, uint32_t count,
                         struct br_kv_dot *gone)
{
    uint32_t found = br_kv_store_gone(&kv->store, key, dots, count, gone), kept = 0;
    for (uint32_t i = 0; i < found; i++) {
        bool is_named = is_named_at(&kv->store, key, gone[i]);
        if (!is_named && has_twin_elsewhere(&kv->store, key, gone[i]))
            (void)br_kv_fork_mark(kv, gone[i].actor); /* refused: the next comparison repeats it */
        else if (is_named || !br_kv_is_forked(kv, gone[i].actor))
            gone[kept++] = gone[i];
    }
    return kept;
}
