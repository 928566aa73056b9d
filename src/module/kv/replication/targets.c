/*
 * To whom a flood sends. Our neighbours in the tree of our zone get all writes. In each other zone one member, our
 * *contact*, gets our own writes, and passes them on in its tree. Three rules lead round an obstacle:
 *
 *     a target is late                 we also send to *stand-ins*: its neighbours, or the spare of a contact
 *     a late neighbour has no link     we name it as *stranded*, and our other neighbours send to it
 *     a target is silent, with zones   another target, the *detour*, sends our writes to its own contacts
 */
#include "module/kv/replication/targets.h"

#include "base/check.h"

/* We choose our targets again after this time, because no event may tell us of a member's new traits. */
#define FLOOD_CHOICE_TIME BRUIT_SECOND
/*
 * We start a stand-in so many positions, a few rounds, before the late target's last receipt. That target may have
 * confirmed those writes, and never passed them on.
 */
#define FLOOD_REWIND 24
/*
 * We give a silent target with a link this much longer before we take a detour. TCP repairs a loss within this
 * time, and a detour would add to the congestion that has caused the loss.
 */
#define FLOOD_LINK_GRACE BRUIT_SECOND

static struct br_kv_target *find_flood_target(struct br_kv_target *targets, uint32_t count, bruit_node node)
{
    for (uint32_t i = 0; i < count; i++)
        if (targets[i].node == node)
            return &targets[i];
    return NULL;
}

struct br_kv_target *br_kv_target_find(const struct br_kv *kv, bruit_node node)
{
    return find_flood_target(kv->flood.targets, kv->flood.target_count, node);
}

void br_kv_target_fini(struct br_kv *kv, struct br_kv_target *target)
{
    br_alloc_free(kv->alloc, target->flights, target->flight_capacity * sizeof *target->flights);
}

struct target_choice {
    struct br_kv_target items[BR_KV_TARGETS_MAX];
    uint32_t count, count_max;
};

/*
 * Returns NULL if the member is chosen already, or cannot be. A known target keeps its state. A new one gets the whole
 * log, because the member between us may have ended before it passed that on. A stand-in gets what `late` may lack.
 */
static struct br_kv_target *choose_target(struct br_kv *kv, struct target_choice *choice, bruit_node node,
                                          const struct br_kv_target *late)
{
    BR_ASSERT(choice->count <= choice->count_max);
    BR_ASSERT(late == NULL || late->is_late);
    if (choice->count == choice->count_max || find_flood_target(choice->items, choice->count, node) != NULL ||
        !br_kv_is_in_flood(kv, node) || (kv->flood.contact_count == 0 && bruit_host_link_open(kv->host, node) != 0))
        return NULL;
    const struct br_kv_target *known = br_kv_target_find(kv, node);
    uint64_t confirmed = late != NULL ? br_kv_target_confirmed(late) : 0;
    struct br_kv_target fresh = {.node = node,
                                 .position = confirmed > FLOOD_REWIND ? confirmed - FLOOD_REWIND : 0,
                                 .batch_size = BR_KV_FLOOD_BATCH_MIN,
                                 .owed_since = BRUIT_NEVER};
    struct br_kv_target *target = &choice->items[choice->count++];
    *target = known != NULL ? *known : fresh;
    target->allowance -= target->allowance / 16; /* else one congestion would excuse a slow target for ever */
    target->spare = 0;
    target->stands_for = late != NULL ? late->node : 0;
    target->source = late != NULL ? late->source : 0;
    return target;
}

/* The neighbours of `late`, or with NULL our own. Returns false without memory. */
static bool choose_neighbours(struct br_kv *kv, struct target_choice *choice, const struct br_kv_target *late)
{
    bruit_node neighbours[BR_KV_TREE_DEGREE];
    bruit_node node = late != NULL ? late->node : br_kv_self(kv);
    bool has_memory = br_kv_tree_neighbours(kv, node, neighbours);
    for (size_t i = 0; i < BR_KV_TREE_DEGREE; i++)
        (void)choose_target(kv, choice, neighbours[i], late);
    return has_memory;
}

static void choose_contacts(struct br_kv *kv, struct target_choice *choice, const struct br_kv_zone_contact *contacts)
{
    BR_ASSERT(kv->flood.contact_count <= BR_KV_CONTACTS_MAX);
    choice->count_max = BR_KV_TARGETS_MAX;
    for (uint32_t i = 0; i < kv->flood.contact_count; i++) {
        struct br_kv_target *target = choose_target(kv, choice, contacts[i].node, NULL);
        if (target == NULL)
            continue;
        target->source = br_kv_self(kv);
        if (!target->is_late || choose_target(kv, choice, contacts[i].spare, target) == NULL)
            target->spare = contacts[i].spare;
    }
}

/* With zones, we give up the link to an idle target: a small zone has no room for a link from each writer. */
static void replace_targets(struct br_kv *kv, struct target_choice *choice)
{
    BR_ASSERT(kv->flood.targets != NULL);
    BR_ASSERT(choice->count <= BR_KV_TARGETS_MAX);
    struct br_kv_flood *f = &kv->flood;
    for (struct br_kv_target *old = f->targets; old < f->targets + f->target_count; old++) {
        bool is_dropped = find_flood_target(choice->items, choice->count, old->node) == NULL;
        if (is_dropped || (f->contact_count > 0 && old->owed_since == BRUIT_NEVER))
            bruit_host_link_close(kv->host, old->node);
        if (is_dropped)
            br_kv_target_fini(kv, old);
    }
    memcpy(f->targets, choice->items, choice->count * sizeof *f->targets);
    f->target_count = choice->count;
}

void br_kv_targets_choose(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    struct br_kv_zone_contact contacts[BR_KV_CONTACTS_MAX];
    /* While we leave we keep our targets, because we could open no link to a new one. */
    if (br_kv_now(kv) < f->choose_at || (kv->is_leaving && f->target_count > 0))
        return;
    struct target_choice choice = {.count_max = BR_KV_TREE_TARGETS_MAX};
    f->choose_at = br_time_add(br_kv_now(kv), FLOOD_CHOICE_TIME);
    f->is_possible = br_kv_tree_spans_all(kv);
    f->contact_count = br_kv_tree_contacts(kv, contacts);
    if (f->targets == NULL || !choose_neighbours(kv, &choice, NULL))
        return;
    for (const struct br_kv_target *t = choice.items; t < choice.items + choice.count; t++)
        if (t->is_late)
            (void)choose_neighbours(kv, &choice, t); /* without memory, the next choice does it */
    /*
     * We forget a stranded member when the neighbour that named it is no target any more. That neighbour would
     * never take the name back, and we would send to the member until the flood ends.
     */
    if (find_flood_target(choice.items, choice.count, f->stranded_by) == NULL)
        f->stranded = 0;
    (void)choose_target(kv, &choice, f->stranded, NULL);
    choose_contacts(kv, &choice, contacts);
    replace_targets(kv, &choice);
    br_kv_flood_report_stranded(kv);
    br_kv_flood_plan_round(kv);
}

/*
 * We take the last target that answers, and so prefer a contact. A neighbour shares our lines to the other zones,
 * and would probably meet the same fault.
 */
void br_kv_targets_choose_detour(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    struct br_kv_target *detour = NULL;
    uint64_t lacked = UINT64_MAX;
    for (uint32_t i = 0; i < f->target_count && f->contact_count > 0; i++) {
        struct br_kv_target *t = &f->targets[i];
        bruit_time grace = bruit_host_link_is_up(kv->host, t->node) ? FLOOD_LINK_GRACE : 0;
        if (t->batch_size != 0 && br_kv_target_is_silent(kv, t, grace) && br_kv_target_confirmed(t) < lacked &&
            !br_host_is_line_thin(kv->host, t->node, BR_LINE_OUT))
            lacked = br_kv_target_confirmed(t);
        if (!t->is_late && t->round_trip != 0 && t->stands_for == 0)
            detour = t;
    }
    bruit_node node = detour != NULL && lacked != UINT64_MAX ? detour->node : 0;
    if (node != 0 && node != f->detour)
        br_kv_target_rewind(detour, lacked);
    f->detour = node;
}
