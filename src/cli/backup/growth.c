/* Counts as plan_bytes() in module/kv/store/plan.c does; see growth.h. */
#include "cli/backup/growth.h"

#include "agent/consul/flags.h"
#include "agent/core/place.h"
#include "codec/kv.h"
#include "text/why.h"

void br_backup_usage_add(struct br_backup_usage *usage, const struct br_backup_record *record, bool is_short)
{
    char text[BR_KV_FLAGS_TEXT_MAX];
    if (usage->keys == 0)
        *usage = (struct br_backup_usage){.bytes = record->key.size, .keys = 1};
    usage->is_service = br_kv_is_service(record->key);
    usage->is_lasting |= record->lifetime == BRUIT_KV_PERMANENT;
    usage->bytes += record->value.size + record->owner.size;
    if (record->flags == 0)
        return;
    if (usage->keys == 1) /* the flags of all its values share a second key */
        usage->bytes += BR_KV_FLAGS_PREFIX_SIZE + record->key.size;
    usage->keys = 2;
    usage->bytes += br_kv_flags_record(0, 0, record->flags, is_short, text).size;
}

static uint64_t excess(uint64_t value, uint64_t limit)
{
    return value > limit ? value - limit : 0;
}

void br_backup_growth_add(struct br_backup_growth *growth, struct br_backup_usage before, struct br_backup_usage after)
{
    growth->writes_lasting_key |= after.is_lasting;
    if (after.is_service && after.bytes > before.bytes)
        return; /* the record may fit into the sixteenth that services have on top */
    growth->added.bytes += excess(after.bytes, before.bytes);
    growth->freed.bytes += excess(before.bytes, after.bytes);
    growth->added.keys += excess(after.keys, before.keys);
    growth->freed.keys += excess(before.keys, after.keys);
}

/* Writes of other members can take a store beyond its limit. It still takes each write that adds nothing. */
static int check_limit(uint64_t held, uint64_t added, uint64_t freed, uint64_t limit, const char *unit, char *why)
{
    uint64_t needed = excess(held + added, freed);
    if (limit == 0 || added == 0 || needed <= limit)
        return 0;
    return br_why(why, BRUIT_EFULL,
                  "the backup does not fit: the store would hold at least %" PRIu64 " %s, and this agent's limit is "
                  "%" PRIu64 ". Raise kv_memory on all agents, delete keys, or restore a part with -prefix",
                  needed, unit, limit);
}

/* A key that seems new may have only hidden values, and then the store has counted it already. */
int br_backup_growth_check(const struct br_backup_growth *growth, struct br_backup_source *source)
{
    /* The agent would refuse the first such key, but only after the deletes of -prune. */
    if (growth->writes_lasting_key && source->refuses_lasting_keys)
        return br_why(source->why, BRUIT_ENOSYS, BR_PLACE_NO_DISK);
    uint64_t hidden = source->hidden_count < growth->added.keys ? source->hidden_count : growth->added.keys;
    int error = check_limit(source->byte_count, excess(growth->added.bytes, hidden * BRUIT_KV_KEY_MAX),
                            growth->freed.bytes, source->bytes_max, "bytes", source->why);
    return error != 0 ? error
                      : check_limit(source->key_count + source->service_count, growth->added.keys - hidden,
                                    growth->freed.keys, source->keys_max, "keys", source->why);
}
