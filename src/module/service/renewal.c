/*
 * Tells the records of a member's present process from those of an earlier one: by the life that they name, or else by
 * their stamps. Nothing here changes an absence; presence.c does that.
 */
#include "base/bytes.h"
#include "module/service/presence.h"

bool br_service_has_records(const struct br_services *services, struct bruit_bytes name)
{
    struct br_service_key key;
    key.size = 0;
    return name.size > 0 && br_service_key_next(services, name, &key);
}

bool br_service_awaits_first_records(const struct br_services *services)
{
    return !bruit_kv_is_synced(bruit_host_engine(services->host)) ||
           (br_kv_reserved_fresh_since(services->kv) == 0 && services->met_at != BRUIT_NEVER &&
            br_time_since(services->met_at, bruit_host_now(services->host)) < BR_SERVICE_STALE_MAX);
}

uint64_t br_service_newest_stamp(const struct br_services *services, struct bruit_bytes name)
{
    struct br_service_key key = {.size = 0};
    uint64_t newest = 0;
    while (br_service_key_next(services, name, &key)) {
        uint64_t stamp = br_kv_reserved_stamp(services->kv, br_service_key_bytes(&key));
        newest = stamp > newest ? stamp : newest;
    }
    return newest;
}

bool br_service_has_old_records(const struct br_services *services, const struct br_absence *absence)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_bytes name = br_buf_bytes(absence->name);
    struct br_service_key key = {.size = 0};
    if (br_service_awaits_first_records(services))
        return true;
    while (br_service_key_next(services, name, &key)) {
        uint32_t named = br_service_decode_life(br_service_record(services, br_service_key_bytes(&key)));
        enum bruit_succession succession =
            bruit_member_succession(engine, bruit_member_find(engine, name), named);
        if (named == 0 ? br_kv_reserved_stamp(services->kv, br_service_key_bytes(&key)) <= absence->ended.horizon
                       : succession == BRUIT_PROCESS_REPLACED || succession == BRUIT_PROCESS_UNKNOWN)
            return true;
    }
    return false;
}

bool br_service_may_be_new_life(const struct br_services *services, const struct br_absence *absence,
                                const struct bruit_member *member)
{
    BR_ASSERT(br_bytes_equal(br_buf_bytes(absence->name), member->name));
    enum bruit_succession succession =
        bruit_member_succession(bruit_host_engine(services->host), member->node, absence->ended.life);
    return succession == BRUIT_PROCESS_UNKNOWN || succession == BRUIT_PROCESS_REPLACED;
}

bool br_service_needs_renewal(const struct br_services *services, const struct br_absence *absence,
                              const struct bruit_member *member)
{
    return br_service_may_be_new_life(services, absence, member) && br_service_has_old_records(services, absence);
}

uint32_t br_service_recorded_life(const struct br_services *services, const struct bruit_member *member)
{
    BR_ASSERT(member->name.size > 0); /* an empty name would walk the records of all members */
    struct br_service_key key;
    uint32_t life = 0;
    key.size = 0;
    while (br_service_key_next(services, member->name, &key)) {
        uint32_t named = br_service_decode_life(br_service_record(services, br_service_key_bytes(&key)));
        if (bruit_member_succession(bruit_host_engine(services->host), member->node, named) == BRUIT_PROCESS_REPLACED)
            return named;
        life = named != 0 ? named : life;
    }
    return life;
}
