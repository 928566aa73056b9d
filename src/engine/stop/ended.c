/*
 * Members whose end we saw before our stop: they crashed, or announced a restart and then failed.
 *
 * That proves nothing about now, because a supervisor may have started them again behind a cut. So they count as
 * unreached until their address refuses a connection during the stop. We dial them only if the report depends on it. A
 * member that answers joins us again, and can be the heir.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "module/host.h"

/* A host refuses within a round trip. One that is silent for so long is taken to be out of reach. */
#define ENDED_PATIENCE BRUIT_SECOND
/* The last member of a large cluster must not run out of descriptors. */
#define ENDED_DIALS_MAX 32

struct br_ended_member {
    struct br_identity identity;
    bruit_time since;
    bool is_dialled;
};

void br_ended_fini(struct bruit_engine *engine)
{
    struct br_ended *ended = &engine->stop.ended;
    br_alloc_free(&engine->core.alloc, ended->items, ended->capacity * sizeof *ended->items);
}

void br_ended_add(struct bruit_engine *engine, struct br_identity member, bruit_time since)
{
    BR_ASSERT(bruit_is_stopping(engine));
    struct br_ended *ended = &engine->stop.ended;
    struct br_ended_member *items =
        br_array_reserve(&engine->core.alloc, ended->items, &ended->capacity, ended->count + 1, sizeof *items);
    if (items == NULL) {
        engine->stop.unreached_at = br_time_min(engine->stop.unreached_at, since);
        return;
    }
    ended->items = items;
    items[ended->count++] = (struct br_ended_member){.identity = member, .since = since};
}

void br_host_note_ended(struct bruit_host *host, struct bruit_bytes name, const struct bruit_addr *addr,
                        bruit_time since)
{
    br_ended_add(host->engine, br_identity_of(name, addr), since);
}

bruit_time br_ended_since(const struct bruit_engine *engine)
{
    const struct br_ended *ended = &engine->stop.ended;
    bruit_time since = BRUIT_NEVER;
    for (uint32_t i = 0; i < ended->count; i++)
        since = br_time_min(since, ended->items[i].since);
    return since;
}

bool br_ended_dial(struct bruit_engine *engine)
{
    struct br_ended *ended = &engine->stop.ended;
    for (uint32_t i = 0; i < ended->count && i < ENDED_DIALS_MAX; i++) {
        struct br_ended_member *member = &ended->items[i];
        struct br_look look = {.expected = member->identity, .reason = BR_LOOK_RECONNECT};
        if (member->is_dialled || br_stream_look(engine, &member->identity.addr, &look) != 0)
            continue;
        member->is_dialled = true;
        ended->wait_until = br_time_add(engine->core.now, ENDED_PATIENCE);
    }
    return ended->count > 0 && engine->core.now < ended->wait_until;
}

void br_ended_note_refusal(struct bruit_engine *engine, const struct br_identity *member)
{
    struct br_ended *ended = &engine->stop.ended;
    for (uint32_t i = 0; i < ended->count; i++) {
        const struct br_identity *known = &ended->items[i].identity;
        if (known->name == member->name && br_addr_equal(&known->addr, &member->addr)) {
            ended->items[i] = ended->items[--ended->count];
            return;
        }
    }
}
