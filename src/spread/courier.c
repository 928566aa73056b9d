/* The courier: see courier.h. */
#include "spread/courier.h"

#include "base/array.h"
#include "base/check.h"
#include "base/siphash.h"
#include "codec/addr.h"
#include "member/pick.h"
#include "member/traits.h"

/* With two, a broadcast reaches n members in about log n steps instead of n / 2. */
#define SHORTCUTS 2

void br_courier_init(struct br_courier *courier, struct br_core *core)
{
    *courier = (struct br_courier){.core = core, .free = BR_TABLE_NONE, .resend_at = BRUIT_NEVER};
    br_rng_init(&courier->rng, core->config.seed, "courier");
    br_ring_init(&courier->lanes, &core->alloc, sizeof(uint32_t), BR_COURIER_DELIVERIES_MAX);
    br_table_init(&courier->ends, &core->alloc);
}

static void free_places(struct br_courier *courier)
{
    BR_ASSERT(courier->count == 0);
    br_alloc_free(&courier->core->alloc, courier->places, courier->capacity * sizeof *courier->places);
    courier->places = NULL;
    courier->capacity = 0;
    courier->free = BR_TABLE_NONE;
    br_ring_trim(&courier->lanes, 0);
    br_table_fini(&courier->ends);
}

void br_courier_fini(struct br_courier *courier)
{
    while (courier->count > 0)
        (void)br_courier_pop(courier); /* the engine ends, so no module gets the result */
    free_places(courier);
}

static uint64_t hash_of_lane(const struct br_courier *courier, const struct bruit_addr *to)
{
    uint8_t key[16];
    br_store_u64(key, courier->core->config.seed);
    br_store_u64(key + 8, to->port);
    return br_siphash13(key, br_addr_ip(to));
}

struct lane_query {
    const struct br_delivery *places;
    const struct bruit_addr *to;
};

static bool is_in_lane(const void *context, uint32_t place)
{
    const struct lane_query *query = context;
    return br_addr_equal(&query->places[place].to, query->to);
}

static void append_to_lane(struct br_courier *courier, struct br_delivery delivery)
{
    BR_ASSERT(courier->count < courier->capacity);
    uint64_t hash = hash_of_lane(courier, &delivery.to);
    struct lane_query query = {courier->places, &delivery.to};
    uint32_t last = br_table_find(&courier->ends, hash, is_in_lane, &query);
    uint32_t place = courier->free == BR_TABLE_NONE ? courier->count : courier->free;
    if (place == courier->free)
        courier->free = courier->places[place].next;
    delivery.next = BR_TABLE_NONE;
    courier->places[place] = delivery;
    courier->count++;
    if (last == BR_TABLE_NONE) {
        *(uint32_t *)br_ring_push(&courier->lanes) = place;
        br_table_insert(&courier->ends, hash, place);
    } else {
        courier->places[last].next = place;
        (void)br_table_replace(&courier->ends, hash, last, place); /* found above */
    }
}

/* Makes room for `count` deliveries of a copy of the message. */
static int reserve_deliveries(struct br_courier *courier, struct bruit_bytes message, uint32_t count,
                              struct br_buf **copy)
{
    if (courier->bytes + message.size > BR_COURIER_BYTES_MAX || courier->count + count > BR_COURIER_DELIVERIES_MAX)
        return BRUIT_EFULL;
    struct br_delivery *places = br_array_reserve(&courier->core->alloc, courier->places, &courier->capacity,
                                                  courier->count + count, sizeof *places);
    if (places == NULL)
        return BRUIT_ENOMEM;
    courier->places = places;
    if (br_ring_reserve(&courier->lanes, count) != 0 || br_table_reserve(&courier->ends, count) != 0)
        return BRUIT_ENOMEM;
    *copy = br_buf_new(&courier->core->alloc, message);
    if (*copy == NULL)
        return BRUIT_ENOMEM;
    courier->bytes += message.size;
    return 0;
}

int br_courier_send(struct br_courier *courier, const struct bruit_addr *to, struct bruit_bytes message,
                    bruit_time until)
{
    struct br_buf *copy;
    int status = reserve_deliveries(courier, message, 1, &copy);
    if (status == 0)
        append_to_lane(courier, (struct br_delivery){.message = copy, .until = until, .to = *to});
    return status;
}

/* ---- broadcasts ---- */

struct audience {
    const struct br_core *core;
    const struct br_path *only_silent;
    uint8_t capability;
    uint64_t reach; /* the distance on the ring up to which everybody is told */
};

static bool is_member(const struct audience *audience, uint32_t slot)
{
    const struct br_view *view = &audience->core->view;
    return slot != audience->core->self && br_view_is_live(view, slot) &&
           (audience->capability == 0 || (view->capabilities[slot] & audience->capability) != 0);
}

static bool passes_on(const struct audience *audience, uint32_t slot)
{
    return is_member(audience, slot) && audience->core->view.state[slot] == BRUIT_ALIVE &&
           br_has_trait(audience->core, slot, BRUIT_TRAIT_COURIER);
}

static uint64_t find_reach(const struct audience *audience)
{
    const struct br_view *view = &audience->core->view;
    uint64_t first = UINT64_MAX, second = UINT64_MAX;
    for (uint32_t place = 0; place < view->count; place++) {
        uint64_t distance = br_successors_distance(audience->core, view->order[place]);
        if (distance >= second || !passes_on(audience, view->order[place]))
            continue;
        second = distance < first ? first : distance;
        first = distance < first ? distance : first;
    }
    return second;
}

static bool is_in_reach(const struct audience *audience, uint32_t slot)
{
    if (!is_member(audience, slot) || br_successors_distance(audience->core, slot) > audience->reach)
        return false;
    struct bruit_addr addr = br_core_addr(audience->core, slot);
    return audience->only_silent == NULL || br_path_is_silent(audience->only_silent, &addr);
}

static bool is_shortcut(const void *context, uint32_t slot)
{
    const struct audience *audience = context;
    return passes_on(audience, slot) && br_successors_distance(audience->core, slot) > audience->reach;
}

static void add_delivery(struct br_courier *courier, struct br_buf *message, uint64_t handle, uint32_t slot)
{
    struct bruit_addr to = br_core_addr(courier->core, slot);
    append_to_lane(courier, (struct br_delivery){br_buf_hold(message), handle, BRUIT_NEVER, to, slot, 0});
}

int br_courier_broadcast(struct br_courier *courier, struct bruit_bytes message, uint8_t capability,
                         const struct br_path *only_silent, uint64_t handle)
{
    const struct br_view *view = &courier->core->view;
    struct audience audience = {.core = courier->core, .only_silent = only_silent, .capability = capability};
    uint32_t shortcuts[SHORTCUTS];
    audience.reach = find_reach(&audience);
    uint32_t shortcut_count =
        only_silent != NULL ? 0 : br_pick(view, &courier->rng, SHORTCUTS, is_shortcut, &audience, shortcuts);
    uint32_t count = shortcut_count;
    for (uint32_t place = 0; place < view->count; place++)
        count += is_in_reach(&audience, view->order[place]);
    struct br_buf *copy;
    int status = count == 0 ? BRUIT_ENOENT : reserve_deliveries(courier, message, count, &copy);
    if (status != 0)
        return status;
    for (uint32_t i = 0; i < shortcut_count; i++)
        add_delivery(courier, copy, handle, shortcuts[i]);
    for (uint32_t place = 0; place < view->count; place++)
        if (is_in_reach(&audience, view->order[place]))
            add_delivery(courier, copy, handle, view->order[place]);
    br_buf_drop(&courier->core->alloc, copy);
    return 0;
}

/* ---- the way out ---- */

const struct br_delivery *br_courier_first(const struct br_courier *courier)
{
    return courier->count == 0 ? NULL : &courier->places[*(uint32_t *)br_ring_front(&courier->lanes)];
}

bool br_courier_is_wanted(const struct br_courier *courier, const struct br_delivery *delivery)
{
    const struct br_view *view = &courier->core->view;
    if (delivery->until <= courier->core->now)
        return false;
    return delivery->slot == 0 || (br_view_is_listed(view, delivery->slot) && br_view_is_live(view, delivery->slot));
}

static uint32_t end_turn_of_lane(struct br_courier *courier)
{
    BR_ASSERT(courier->count > 0);
    uint32_t place = *(uint32_t *)br_ring_front(&courier->lanes);
    br_ring_pop(&courier->lanes);
    return place;
}

void br_courier_postpone(struct br_courier *courier)
{
    uint32_t place = end_turn_of_lane(courier);
    *(uint32_t *)br_ring_push(&courier->lanes) = place;
}

uint64_t br_courier_pop(struct br_courier *courier)
{
    uint32_t place = end_turn_of_lane(courier);
    struct br_delivery first = courier->places[place];
    if (first.next == BR_TABLE_NONE)
        (void)br_table_remove(&courier->ends, hash_of_lane(courier, &first.to), place); /* each lane has an entry */
    else
        *(uint32_t *)br_ring_push(&courier->lanes) = first.next;
    courier->places[place].next = courier->free;
    courier->free = place;
    bool is_last = first.message->holders == 1;
    if (is_last)
        courier->bytes -= first.message->size;
    br_buf_drop(&courier->core->alloc, first.message);
    if (--courier->count == 0)
        free_places(courier);
    return is_last ? first.handle : 0;
}
