/*
 * A member that had no peer writes its services again when it meets one (module/service/own.c). So these records carry
 * the time at which a partition healed, although they may have changed at any time during it.
 */
#include "agent/history/sources/state.h"

#include "base/siphash.h"
#include "module/service/core.h"

/* The member writes its records within a second of its return. The rest allows for its clock, and for slow news. */
#define REWRITE_MS 3000
/* By then a comparison has brought the records that gossip has lost. */
#define KEEP_MS 120000

struct absence {
    uint64_t name;               /* a hash */
    uint64_t since_ms, until_ms; /* 0: the member has not returned */
    uint32_t life;               /* its run ID; 0: unknown */
};

/* Also drops the absences that are long over. */
static struct absence *find_absence(struct br_blob *all, struct bruit_bytes name, uint64_t now_ms)
{
    struct absence *items = (void *)all->data;
    uint64_t hash = br_siphash13_salted(0, name);
    for (size_t i = 0; i < all->size / sizeof *items;) {
        if (items[i].until_ms != 0 && items[i].until_ms + KEEP_MS < now_ms)
            items[i] = items[(all->size -= sizeof *items) / sizeof *items];
        else if (items[i++].name == hash)
            return &items[i - 1];
    }
    return NULL;
}

/* Without memory an entry only lacks its range. */
void br_returns_on_event(struct br_sources *sources, const struct bruit_event *event)
{
    const struct bruit_engine *engine = sources->agent->engine;
    struct br_blob *all = &sources->absences;
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) != 0 || event->changes == BRUIT_MEMBER_UPDATE)
        return;
    uint64_t now_ms = br_wall_ms();
    struct absence *known = find_absence(all, member.name, now_ms);
    if (known != NULL && event->changes == BRUIT_MEMBER_JOIN)
        known->until_ms = now_ms;
    else if (known != NULL)
        *known = ((struct absence *)(void *)all->data)[(all->size -= sizeof *known) / sizeof *known];
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    bruit_node node = bruit_member_find(engine, member.name);
    if (event->changes != BRUIT_MEMBER_FAILED || member.cause == BRUIT_CAUSE_CRASHED || services == NULL || node == 0 ||
        br_host_is_restarting(services->host, node)) /* an announced restart keeps the run ID */
        return;
    struct absence fresh = {.name = br_siphash13_salted(0, member.name),
                            .since_ms = now_ms - BR_NOTICE_MS,
                            .life = br_host_life(services->host, node)};
    br_blob_add(all, br_bytes(&fresh, sizeof fresh));
}

uint64_t br_returns_earliest_ms(struct br_sources *sources, const struct br_kv_observed *change, uint64_t now_ms)
{
    const struct bruit_engine *engine = sources->agent->engine;
    if (sources->absences.size == 0 || !br_kv_is_reserved(change->key) || change->is_delete)
        return 0;
    struct bruit_bytes id, name = br_service_key_split(change->key, &id);
    const struct absence *absence = find_absence(&sources->absences, name, now_ms);
    if (absence == NULL)
        return 0;
    uint64_t written_ms = change->stamp / BRUIT_MILLISECOND, before_ms = change->before.stamp / BRUIT_MILLISECOND;
    uint64_t returned_ms = absence->until_ms != 0 ? absence->until_ms : now_ms; /* the record may come first */
    bool has_restarted =
        bruit_member_succession(engine, bruit_member_find(engine, name), absence->life) == BRUIT_PROCESS_REPLACED;
    if (has_restarted || written_ms + REWRITE_MS < returned_ms || written_ms > returned_ms + REWRITE_MS)
        return 0;
    uint64_t earliest_ms = before_ms > absence->since_ms ? before_ms : absence->since_ms;
    return earliest_ms < now_ms ? earliest_ms : 0;
}
