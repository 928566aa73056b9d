/*
 * Whom a stop must reckon with, although no module can name them. A stop is alone only if it knows of nobody who may
 * still run.
 *
 * The view forgets a failed member after gossip_to_the_dead. The status module remembers it for longer, and tells the
 * stop (module/serf/status/stop.c). Without that module this file does, until the member returns or leaves.
 *
 * The target of a join that got no answer may run too, as a silent seed may. Any company ends that doubt, because the
 * program may have tried addresses that are no longer in use.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "engine/engine.h"
#include "module/host.h"

/* Each change of a member searches the list. Further members count as out of reach for good. */
#define ABSENT_KEPT_MAX 64

struct br_absent_member {
    struct br_identity identity;
    bruit_time since;
    bool has_announced; /* a restart */
    bool has_failed;
    bool has_crashed;
};

void br_absent_fini(struct bruit_engine *engine)
{
    struct br_absent *absent = &engine->absent;
    br_alloc_free(&engine->core.alloc, absent->items, absent->capacity * sizeof *absent->items);
}

void br_absent_note_join(struct bruit_engine *engine, int error)
{
    bool is_silent = error == BRUIT_ETIMEOUT || error == BRUIT_EUNREACHABLE;
    engine->absent.has_silent_target |= is_silent && !br_is_anybody_else_live(&engine->core);
}

static bool does_module_remember(const struct bruit_engine *engine)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].recall != NULL)
            return true;
    return false;
}

/* Returns NULL if there is no room. */
static struct br_absent_member *add_absent(struct bruit_engine *engine)
{
    struct br_absent *absent = &engine->absent;
    struct br_absent_member *items = absent->count == ABSENT_KEPT_MAX
                                         ? NULL
                                         : br_array_reserve(&engine->core.alloc, absent->items, &absent->capacity,
                                                            absent->count + 1, sizeof *items);
    if (items == NULL) {
        if (absent->dropped_at == 0)
            absent->dropped_at = br_time_max(engine->core.now, 1);
        return NULL;
    }
    absent->items = items;
    items[absent->count] = (struct br_absent_member){.since = engine->core.now};
    return &items[absent->count++];
}

void br_absent_review(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    struct br_absent *absent = &engine->absent;
    struct bruit_member member;
    if (slot == core->self)
        return;
    absent->has_silent_target = absent->has_silent_target && !br_view_is_live(&core->view, slot);
    uint8_t state = core->view.state[slot];
    bool has_announced = state != BRUIT_LEFT && br_process_is_restarting(core, slot);
    bool is_absent = has_announced || state == BRUIT_DEAD;
    if ((!is_absent && absent->count == 0) || does_module_remember(engine) ||
        bruit_member_get(engine, slot, &member) != 0)
        return;
    struct br_identity identity = br_identity_of(member.name, &member.addr);
    struct br_absent_member *known = NULL;
    for (uint32_t i = 0; i < absent->count && known == NULL; i++)
        if (absent->items[i].identity.name == identity.name)
            known = &absent->items[i];
    if (!is_absent && known != NULL)
        *known = absent->items[--absent->count];
    if (!is_absent || (known == NULL && (known = add_absent(engine)) == NULL))
        return;
    *known = (struct br_absent_member){.identity = identity,
                                       .since = known->since,
                                       .has_announced = has_announced,
                                       .has_failed = state == BRUIT_DEAD,
                                       .has_crashed = member.cause == BRUIT_CAUSE_CRASHED};
}

void br_absent_tell_stop(struct bruit_engine *engine)
{
    BR_ASSERT(bruit_is_stopping(engine));
    const struct br_absent *absent = &engine->absent;
    struct bruit_host host = {.engine = engine};
    if (absent->dropped_at != 0)
        br_host_note_unreached(&host, absent->dropped_at);
    for (uint32_t i = 0; i < absent->count; i++) {
        const struct br_absent_member *member = &absent->items[i];
        if (member->has_announced)
            br_host_note_away(&host, member->since);
        if (member->has_failed && (member->has_crashed || member->has_announced))
            br_ended_add(engine, member->identity, member->since);
        else if (member->has_failed)
            br_host_note_unreached(&host, member->since);
    }
}
