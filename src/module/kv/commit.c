/* Changes a key, for a write of ours or of a peer, and informs the disk, the expiry and the watchers. */
#include "base/check.h"
#include "module/kv/core.h"

struct change {
    struct bruit_bytes key;
    size_t size; /* of the values that it brings */

    /* One of these three. */
    const struct br_kv_put *put;
    const struct br_kv_write *write;
    const struct br_kv_state *state;

    struct br_kv_write *made; /* for `put`: receives the write, */
    struct br_kv_past *past;  /* and its past */
    struct br_kv_before before;
};

bool br_kv_has_room(const struct br_kv *kv, struct bruit_bytes key, size_t size)
{
    return br_kv_disk_has_room(&kv->disk, key, size) && !br_ring_is_full(&kv->waits.ring);
}

static void note_incoming(struct change *change, struct br_kv_dot dot)
{
    change->before.incoming[change->before.incoming_count++] = dot;
}

static int change_store(struct br_kv *kv, struct change *change, struct br_kv_merged *merged)
{
    if (change->write != NULL) {
        note_incoming(change, change->write->dot);
        return br_kv_store_merge(&kv->store, change->write, br_kv_now(kv), merged);
    }
    if (change->state != NULL) {
        for (uint32_t i = 0; i < change->state->write_count; i++)
            if (!br_kv_context_covers(&kv->store.context, change->state->writes[i].dot))
                note_incoming(change, change->state->writes[i].dot);
        return br_kv_store_merge_key(&kv->store, change->state, br_kv_now(kv), merged);
    }
    note_incoming(change, (struct br_kv_dot){kv->store.actor, kv->store.counter + 1});
    int status = br_kv_store_put(&kv->store, change->put, br_kv_now(kv), change->made, change->past, merged);
    if (status == 0)
        change->key = change->made->key; /* the caller's may have belonged to the replaced value */
    return status;
}

static void tell_owned_values(struct br_kv *kv, const struct change *change, uint32_t key)
{
    for (uint32_t i = 0; i < change->before.incoming_count; i++) {
        uint32_t at = br_kv_store_find_dot(&kv->store, key, change->before.incoming[i]);
        if (at != BR_KV_NONE && br_kv_store_sibling(&kv->store, at)->life == BR_KV_OWNED)
            br_kv_ephemeral_on_value(kv, at);
    }
}

/* Returns 0, or an error, and nothing has changed. BRUIT_EFULL without a refusal means that the disk is behind. */
static int commit_change(struct br_kv *kv, struct change *change, struct br_kv_merged *merged)
{
    BR_ASSERT((change->put != NULL) + (change->write != NULL) + (change->state != NULL) == 1);
    *merged = (struct br_kv_merged){.key = BR_KV_NONE};
    if (!br_kv_has_room(kv, change->key, change->size))
        return BRUIT_EFULL;
    br_kv_expiry_make_room(kv, change->key);
    br_kv_disk_before_change(&kv->disk, change->key, &change->before);
    int status = change_store(kv, change, merged);
    if (status != 0 || (!merged->is_news && !merged->is_more))
        return status;
    br_kv_disk_after_change(&kv->disk, change->key, &change->before);
    if (br_kv_store_cover_attributes(&kv->store))
        br_kv_disk_save_context(&kv->disk);
    if (merged->added > 0 && kv->store.owned_count > 0)
        tell_owned_values(kv, change, merged->key);
    br_kv_flush_on_change(kv, change->key);
    br_kv_notify_watchers(kv);
    br_kv_sync_wake(kv);
    br_kv_loss_on_change(kv);
    return 0;
}

/* Does not zero `before`: it is large, and br_kv_disk_before_change() fills what is needed. */
static void begin_change(struct change *change, struct bruit_bytes key, size_t size)
{
    change->key = key;
    change->size = size;
    change->put = NULL;
    change->write = NULL;
    change->state = NULL;
}

/* ------------------------------------------------------------------ our writes */

static int commit_put(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_waiter waiter)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct br_kv_merged merged;
    struct change change;
    struct br_buf *item = br_kv_item_space(kv, put);
    begin_change(&change, put->key, put->value.size + BR_KV_RECORD_MORE);
    change.put = put;
    change.made = &write;
    change.past = past;
    int status = item == NULL ? BRUIT_ENOMEM : commit_change(kv, &change, &merged);
    if (status != 0) {
        br_buf_drop(kv->alloc, item);
        return status;
    }
    BR_ASSERT(write.dot.counter == kv->store.counter);
    br_kv_item_fill(item, &write);
    struct br_kv_wait wait = {.kind = BR_KV_WAIT_WRITE,
                              .item = item,
                              .dot = write.dot,
                              .request = waiter.request,
                              .is_delete = put->is_delete,
                              .hash = put->is_delete ? br_kv_hash(write.key) : 0};
    if (waiter.copy_time != 0)
        br_kv_copies_add(kv, &wait, waiter.awaits_copy ? waiter.request : 0, waiter.copy_time);
    br_kv_wait(kv, &wait);
    return 0;
}

static struct bruit_bytes copy_part(struct br_writer *w, struct bruit_bytes part)
{
    size_t start = br_writer_size(w);
    br_write_bytes(w, part);
    return br_bytes(w->start + start, part.size);
}

/* Works on a copy of `put`, which may point into the values that actor_forks.c frees when it renames them. */
static int commit_put_over_fork(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_waiter waiter)
{
    BR_ASSERT(put->replaces_count <= BR_KV_SIBLINGS_MAX);
    struct br_kv_dot replaces[BR_KV_SIBLINGS_MAX];
    struct br_kv_put copy = *put;
    struct br_writer w;
    struct br_buf *bytes = br_buf_space(kv->alloc, put->key.size + put->value.size + put->owner.size);
    if (bytes == NULL)
        return BRUIT_ENOMEM;
    br_writer_init(&w, bytes->data, bytes->size);
    copy.key = copy_part(&w, put->key);
    copy.value = copy_part(&w, put->value);
    copy.owner = copy_part(&w, put->owner);
    for (uint32_t i = 0; i < put->replaces_count; i++)
        replaces[i] = put->replaces[i];
    copy.replaces = replaces;
    br_kv_fork_on_put(kv, &copy, replaces);
    int status = commit_put(kv, &copy, waiter);
    br_buf_drop(kv->alloc, bytes);
    return status;
}

int br_kv_put_local(struct br_kv *kv, const struct br_kv_put *put)
{
    return br_kv_put_awaited(kv, put, (struct br_kv_waiter){0});
}

int br_kv_put_awaited(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_waiter waiter)
{
    /* A member that leaves still removes its services, and writes its last batch of counters. */
    BR_ASSERT(!kv->is_leaving || br_kv_is_reserved(put->key) || br_kv_is_counter(put->key));
    br_kv_start(kv);
    br_kv_catchup_mark_disk(kv);
    if (put->owner_life.is_writer)
        br_kv_ephemeral_on_serving(kv);
    if (!br_kv_actor_prepare_write(kv))
        return BRUIT_EFULL;
    return br_kv_has_forked_value(kv, put->key) ? commit_put_over_fork(kv, put, waiter) : commit_put(kv, put, waiter);
}

/* ------------------------------------------------------------------ the writes of others */

static void see_stamp(struct br_kv *kv, uint64_t hlc)
{
    if (br_kv_clock_see(&kv->clock, hlc, br_kv_now(kv)))
        return;
    kv->clock_ahead++;
    bruit_host_drop(kv->host, BRUIT_DROP_KV_CLOCK);
}

/* Our context does not cover a refused write, so a later comparison requests it again. */
static int commit_remote(struct br_kv *kv, struct change *change, struct br_kv_merged *merged)
{
    br_kv_catchup_mark_disk(kv); /* gossip may come before the first tick */
    kv->store.counters.uses_ring = br_kv_catchup_is_active(kv);
    int status = commit_change(kv, change, merged);
    kv->store.counters.uses_ring = false;
    if (status == 0) {
        kv->merged += merged->added > 0 || merged->removed > 0;
        if (merged->added > 0 && kv->health.limit != BRUIT_KV_LIMIT_NONE)
            br_kv_store_set_outdated(&kv->store, br_kv_store_find(&kv->store, change->key), false);
        return 0;
    }
    if (status == BRUIT_EINVAL)
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
    else
        br_kv_health_refused(kv,
                             merged->refusal == BR_KV_ACCEPTED ? BRUIT_KV_LIMIT_DISK : br_kv_limit_of(merged->refusal),
                             change->write != NULL ? change->write : change->state->writes,
                             change->write != NULL ? 1 : change->state->write_count);
    if (status != BRUIT_EINVAL && br_kv_lacks_room(kv))
        br_kv_health_on_refused_key(kv, change->key);
    br_kv_actor_renew_if_impersonated(kv);
    return status;
}

int br_kv_commit_write(struct br_kv *kv, const struct br_kv_write *write, struct br_kv_merged *merged)
{
    struct change change;
    begin_change(&change, write->key, write->value.size);
    change.write = write;
    int status = commit_remote(kv, &change, merged);
    if (status == 0)
        see_stamp(kv, write->hlc);
    return status;
}

int br_kv_apply_write(struct br_kv *kv, const struct br_kv_write *write, struct br_kv_merged *merged)
{
    *merged = (struct br_kv_merged){.key = BR_KV_NONE};
    int status = br_kv_fork_on_write(kv, write);
    if (status == 0)
        status = br_kv_commit_write(kv, write, merged);
    if (status == 0 && merged->is_news) {
        br_kv_fork_on_news(kv, write);
        br_kv_ephemeral_on_write(kv, write, true);
    }
    return status;
}

int br_kv_apply_key(struct br_kv *kv, const struct br_kv_state *state, bool forward)
{
    BR_ASSERT(state->write_count <= BR_KV_SIBLINGS_MAX);
    struct br_kv_merged merged;
    struct change change;
    int status = br_kv_fork_on_key(kv, state);
    begin_change(&change, state->key, 0);
    change.state = state;
    for (uint32_t i = 0; i < state->write_count; i++)
        change.size += state->writes[i].value.size;
    if (status == 0)
        status = commit_remote(kv, &change, &merged);
    for (uint32_t i = 0, next = 0; status == 0 && i < state->write_count; i++) {
        const struct br_kv_write *write = &state->writes[i];
        if (next == change.before.incoming_count || !br_kv_dot_equal(change.before.incoming[next], write->dot))
            continue;
        next++;
        see_stamp(kv, write->hlc);
        br_kv_fork_on_news(kv, write);
        br_kv_ephemeral_on_write(kv, write, forward);
        if (forward) /* we fetched the value, so the others have yet to hear of it */
            br_kv_announce_write(kv, write->dot, state->key, write->value.size);
    }
    return status;
}
