/*
 * Forks. A running machine that is copied or rolled back goes on under its actor, and gives dots a second time. A store
 * that has seen one write of such a dot would take the other for deleted.
 *
 * An actor is *forked* for us as soon as one of these shows:
 *
 *     a peer has a value under a dot that we hold with another key or timestamp
 *     gossip brings a write whose timestamp is later than that of a write with a higher counter
 *     a peer has seen writes under our own actor that we have not made
 *     a peer has renamed one of its values
 *
 * From then on, a context is no proof that a value of this actor was deleted. A value that one side holds and the other
 * covers is *renamed*: it becomes the first write of an actor whose ID is a hash of its dot, key and timestamp, and
 * replaces its old dot. All members compute the same name, so the value is not duplicated. The price is that a value of
 * a forked actor may return if its delete has not reached everybody.
 */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/merge.h"

static struct br_kv_actor *listed_actor(struct br_kv *kv, uint64_t id)
{
    uint32_t at = br_kv_context_find(&kv->store.context, id);
    return at == BR_KV_ACTOR_NONE ? NULL : &kv->store.context.actors[at];
}

static bool is_forked(struct br_kv *kv, uint64_t id)
{
    const struct br_kv_actor *actor = kv->forks == 0 ? NULL : listed_actor(kv, id);
    return actor != NULL && actor->is_forked;
}

void br_kv_fork_mark(struct br_kv *kv, uint64_t id)
{
    struct br_kv_actor *actor = listed_actor(kv, id);
    if (actor != NULL && actor->is_forked)
        return;
    if (actor != NULL)
        actor->is_forked = true;
    kv->store.is_impersonated |= id == kv->store.actor;
    kv->forks++;
    BR_TRACE(kv->tracer, kv_forked, .actor = id);
    bruit_host_drop(kv->host, BRUIT_DROP_KV_IMPERSONATED);
    br_kv_sync_soon(kv, 0, BRUIT_SECOND);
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
    /* What the write replaced of its own actor may be other writes here. */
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
static bool is_out_of_order(const struct br_kv_actor *actor, const struct br_kv_write *write)
{
    return write->dot.counter == actor->heard
               ? write->hlc != actor->heard_hlc
               : write->dot.counter < actor->heard && write->hlc > actor->heard_hlc;
}

static void note_renamed(struct br_kv *kv, const struct br_kv_write *write)
{
    for (uint32_t i = 0; write->dot.counter == 1 && i < write->past_count; i++)
        if (br_kv_dot_equal(write->dot, new_name(write->key, write->past[i].dot, write->hlc)) &&
            listed_actor(kv, write->past[i].dot.actor) != NULL)
            br_kv_fork_mark(kv, write->past[i].dot.actor);
}

/*
 * Looks at a write whose dot we cover. With `searches`, it also looks for that dot at other keys, which needs an index;
 * gossip repeats too many writes for that.
 */
static int check_covered(struct br_kv *kv, const struct br_kv_write *write, bool searches)
{
    struct br_kv_store *s = &kv->store;
    uint32_t key = br_kv_store_find(s, write->key);
    uint32_t twin = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, key, write->dot);
    if (twin != BR_KV_NONE &&
        (br_kv_store_sibling(s, twin)->is_delete || br_kv_store_sibling(s, twin)->hlc == write->hlc))
        return 0;
    if (twin == BR_KV_NONE && is_named_at(s, key, write->dot))
        return 0;
    if (twin == BR_KV_NONE && (searches || is_forked(kv, write->dot.actor)))
        twin = br_kv_store_find_value(s, write->dot);
    if (twin != BR_KV_NONE)
        br_kv_fork_mark(kv, write->dot.actor);
    if (!is_forked(kv, write->dot.actor))
        return 0;
    int status = twin == BR_KV_NONE ? 0 : rename_sibling(kv, twin);
    return status != 0 ? status : rename_write(kv, write);
}

int br_kv_fork_on_write(struct br_kv *kv, const struct br_kv_write *write)
{
    const struct br_kv_actor *actor = listed_actor(kv, write->dot.actor);
    if (actor == NULL || !br_kv_context_covers(&kv->store.context, write->dot)) {
        note_renamed(kv, write);
        return 0;
    }
    if (is_out_of_order(actor, write))
        br_kv_fork_mark(kv, write->dot.actor);
    return write->is_delete ? 0 : check_covered(kv, write, false);
}

void br_kv_fork_on_news(struct br_kv *kv, const struct br_kv_write *write)
{
    struct br_kv_actor *actor = listed_actor(kv, write->dot.actor);
    BR_ASSERT(actor != NULL);
    if (write->dot.counter <= actor->heard)
        return;
    actor->heard = write->dot.counter;
    actor->heard_hlc = write->hlc;
}

int br_kv_fork_on_key(struct br_kv *kv, const struct br_kv_state *state)
{
    const struct br_kv_store *s = &kv->store;
    int status = 0;
    for (uint32_t i = 0; i < state->write_count && status == 0; i++) {
        const struct br_kv_write *write = &state->writes[i];
        if (!br_kv_context_covers(&s->context, write->dot))
            note_renamed(kv, write);
        else if (!write->is_delete)
            status = check_covered(kv, write, true);
    }
    for (uint32_t i = 0; i < state->gone_count && status == 0; i++) {
        uint32_t key = is_forked(kv, state->gone[i].actor) ? br_kv_store_find(s, state->key) : BR_KV_NONE;
        uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, key, state->gone[i]);
        if (at != BR_KV_NONE && !br_kv_store_sibling(s, at)->is_delete)
            status = rename_sibling(kv, at);
    }
    return status;
}

uint32_t br_kv_find_gone(struct br_kv *kv, uint32_t key, const struct br_kv_dot *dots, uint32_t count,
                         struct br_kv_dot *gone)
{
    uint32_t found = br_kv_store_gone(&kv->store, key, dots, count, gone), kept = 0;
    for (uint32_t i = 0; i < found; i++) {
        bool is_named = is_named_at(&kv->store, key, gone[i]);
        if (!is_named && br_kv_store_find_value(&kv->store, gone[i]) != BR_KV_NONE)
            br_kv_fork_mark(kv, gone[i].actor);
        if (is_named || !is_forked(kv, gone[i].actor))
            gone[kept++] = gone[i];
    }
    return kept;
}
