/* The reserved keys; see reserved.h. */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/capacity.h"
#include "module/kv_hidden.h"

void br_kv_reserved_listen(struct br_kv *kv, br_kv_reserved_fn on_change, void *context)
{
    BR_ASSERT(on_change == NULL || kv->store.reserved.on_change == NULL);
    kv->store.reserved.on_change = on_change;
    kv->store.reserved.context = context;
}

bool br_kv_reserved_exists(const struct br_kv *kv)
{
    return kv->store.reserved.live_keys > 0;
}

struct bruit_bytes br_kv_reserved_next(const struct br_kv *kv, struct bruit_bytes after, bool or_equal)
{
    BR_ASSERT(br_kv_is_reserved(after));
    uint32_t slot = br_kv_store_walk(&kv->store, after, or_equal);
    if (slot == BR_KV_NONE || !br_kv_is_reserved(br_kv_store_name(&kv->store, slot)))
        return br_bytes(NULL, 0);
    return br_kv_store_name(&kv->store, slot);
}

bool br_kv_reserved_get(const struct br_kv *kv, struct bruit_bytes key, uint32_t rank, struct br_kv_reserved_value *out)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t slot = br_kv_store_find(s, key);
    for (uint32_t i = slot == BR_KV_NONE ? slot : br_kv_store_first(s, slot); i != BR_KV_NONE;
         i = br_kv_store_next(s, i)) {
        if (br_kv_store_sibling(s, i)->is_delete || rank-- > 0)
            continue;
        out->bytes = br_kv_store_value(s, i);
        out->seal = br_kv_store_key(s, slot)->hash ^ br_kv_store_dot(s, i).actor;
        return true;
    }
    return false;
}

uint32_t br_kv_reserved_count_values(const struct br_kv *kv, struct bruit_bytes key)
{
    uint32_t slot = br_kv_store_find(&kv->store, key);
    return slot == BR_KV_NONE ? 0 : br_kv_store_live_count(&kv->store, slot);
}

bruit_time br_kv_reserved_fresh_since(const struct br_kv *kv)
{
    return kv->sync.fresh_since;
}

bool br_kv_reserved_fits(const struct br_kv *kv, size_t size)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_usage capacity = br_kv_store_capacity(s, br_bytes_text(BR_KV_RESERVED));
    return s->live_keys < capacity.keys && br_kv_store_live_bytes(s) + size <= capacity.bytes;
}

void br_kv_count_extra(const struct bruit_engine *engine, uint64_t *keys, uint64_t *bytes)
{
    struct br_kv_usage extra = br_kv_store_extra(&br_kv_of(engine)->store);
    *keys = extra.keys;
    *bytes = extra.bytes;
}

bool br_kv_reserved_next_seal(struct br_kv *kv, struct bruit_bytes key, uint64_t *seal)
{
    if (!br_kv_actor_prepare_write(kv))
        return false;
    *seal = br_kv_hash(key) ^ kv->store.actor;
    return true;
}

int br_kv_reserved_write(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value)
{
    BR_ASSERT(br_kv_is_reserved(key));
    struct br_kv_put put = {
        .key = key, .value = value, .is_delete = value.size == 0, .replaces_all = true, .hlc = br_kv_actor_stamp(kv)};
    return br_kv_put_local(kv, &put);
}

bool br_kv_has_peer(const struct br_kv *kv)
{
    return br_kv_next_peer(kv, 0) != 0;
}
