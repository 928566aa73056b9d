/* Merges the writes of others into the store, however they came, and informs the disk and the watchers. */
#include "base/check.h"
#include "module/kv/core.h"

/* Passes the result of a merge to the disk, the expiry and the watchers. */
static void after_merge(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_before *before,
                        const struct br_kv_merged *merged)
{
    BR_ASSERT(merged->refusal == BR_KV_ACCEPTED);
    kv->merged += merged->added > 0 || merged->removed > 0;
    if (!merged->is_news && !merged->is_more)
        return;
    br_kv_disk_after_change(kv, key, before);
    if (merged->added > 0)
        br_kv_expiry_on_key(kv, key);
    br_kv_notify_watchers(kv);
    br_kv_sync_wake(kv);
}

static void see_stamp(struct br_kv *kv, uint64_t hlc)
{
    if (br_kv_clock_see(&kv->clock, hlc, br_kv_now(kv)))
        return;
    kv->clock_ahead++;
    br_host_drop(kv->host, BRUIT_DROP_KV_CLOCK);
}

/* Our context does not cover a refused write, so a later comparison requests it again. */
static int refuse_write(struct br_kv *kv, int status, enum bruit_kv_limit limit)
{
    BR_ASSERT(status != 0);
    if (status == BRUIT_EINVAL)
        br_host_drop(kv->host, BRUIT_DROP_MALFORMED);
    else
        br_kv_health_refused(kv, limit);
    br_kv_actor_renew_if_impersonated(kv);
    return status;
}

int br_kv_apply_write(struct br_kv *kv, const struct br_kv_write *write, struct br_kv_merged *merged)
{
    struct br_kv_before before;
    *merged = (struct br_kv_merged){.key = BR_KV_NONE};
    if (!br_kv_disk_has_room(kv, write->key, write->value.size))
        return refuse_write(kv, BRUIT_EFULL, BRUIT_KV_LIMIT_DISK);
    br_kv_disk_before_change(kv, write->key, &before);
    int status = br_kv_store_merge(&kv->store, write, br_kv_now(kv), merged);
    if (status != 0)
        return refuse_write(kv, status, br_kv_limit_of(merged->refusal));
    see_stamp(kv, write->hlc);
    before.incoming[before.incoming_count++] = write->dot;
    after_merge(kv, write->key, &before, merged);
    return 0;
}

/* A fetched value came to us alone, so we announce it in turn. */
static void announce_new(struct br_kv *kv, const struct br_kv_state *state, const bool *is_new)
{
    for (uint32_t i = 0; i < state->write_count; i++)
        if (is_new[i])
            br_kv_announce_write(kv, state->writes[i].dot, state->key, state->writes[i].value.size);
}

int br_kv_apply_key(struct br_kv *kv, const struct br_kv_state *state, bool forward)
{
    BR_ASSERT(state->write_count <= BR_KV_SIBLINGS_MAX);
    struct br_kv_before before;
    struct br_kv_merged merged = {.key = BR_KV_NONE};
    bool is_new[BR_KV_SIBLINGS_MAX];
    size_t size = 0;
    for (uint32_t i = 0; i < state->write_count; i++) {
        is_new[i] = !br_kv_context_covers(&kv->store.context, state->writes[i].dot);
        size += state->writes[i].value.size;
    }
    if (!br_kv_disk_has_room(kv, state->key, size))
        return refuse_write(kv, BRUIT_EFULL, BRUIT_KV_LIMIT_DISK);
    br_kv_disk_before_change(kv, state->key, &before);
    int status = br_kv_store_merge_key(&kv->store, state, br_kv_now(kv), &merged);
    if (status != 0)
        return refuse_write(kv, status, br_kv_limit_of(merged.refusal));
    for (uint32_t i = 0; i < state->write_count; i++)
        if (is_new[i]) {
            see_stamp(kv, state->writes[i].hlc);
            before.incoming[before.incoming_count++] = state->writes[i].dot;
        }
    after_merge(kv, state->key, &before, &merged);
    if (forward)
        announce_new(kv, state, is_new);
    return 0;
}
