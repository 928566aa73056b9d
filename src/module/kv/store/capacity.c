/* See capacity.h. */
#include "module/kv/store/capacity.h"

#include "base/check.h"

static uint64_t extra_of(uint64_t limit, uint64_t services)
{
    return services < limit / 16 ? services : limit / 16;
}

static uint64_t ceiling_of(uint64_t limit)
{
    return limit < UINT64_MAX / 2 ? limit + limit / 4 : limit;
}

/* Keys can be above the limit, for example after an operator has lowered it. Services then keep their sixteenth. */
static uint64_t capacity_of(uint64_t limit, uint64_t total, uint64_t services, bool is_service)
{
    BR_ASSERT(services <= total);
    uint64_t excess = total - services > limit ? total - services - limit : 0;
    uint64_t above = is_service ? excess + limit / 16 : extra_of(limit, services);
    return above < ceiling_of(limit) - limit ? limit + above : ceiling_of(limit);
}

struct br_kv_usage br_kv_store_extra(const struct br_kv_store *s)
{
    return (struct br_kv_usage){.keys = extra_of(s->limits.keys_max, s->services.keys),
                                .bytes = extra_of(s->limits.bytes_max, s->services.bytes)};
}

struct br_kv_usage br_kv_store_capacity(const struct br_kv_store *s, struct bruit_bytes key)
{
    bool is_service = br_kv_is_service(key);
    return (struct br_kv_usage){
        .keys = capacity_of(s->limits.keys_max, s->live_keys, s->services.keys, is_service),
        .bytes = capacity_of(s->limits.bytes_max, br_kv_store_live_bytes(s), s->services.bytes, is_service)};
}

struct br_kv_usage br_kv_store_ceiling(const struct br_kv_store *s)
{
    return (struct br_kv_usage){.keys = ceiling_of(s->limits.keys_max), .bytes = ceiling_of(s->limits.bytes_max)};
}
