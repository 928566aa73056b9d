/* The courier: see courier.h. */
#include "spread/courier.h"

#include "base/check.h"
#include "member/pick.h"
#include "member/traits.h"

/* With two, a broadcast reaches n members in about log n steps instead of n / 2. */
#define SHORTCUTS 2

void br_courier_init(struct br_courier *courier, struct br_core *core)
{
    *courier = (struct br_courier){.core = core};
    br_rng_init(&courier->rng, core->config.seed, "courier");
    br_ring_init(&courier->deliveries, &core->alloc, sizeof(struct br_delivery), BR_COURIER_DELIVERIES_MAX);
}

void br_courier_fini(struct br_courier *courier)
{
    while (br_ring_count(&courier->deliveries) > 0)
        (void)br_courier_pop(courier); /* the engine ends, so no module gets the result */
    br_ring_fini(&courier->deliveries);
}

/* Makes room for `count` deliveries of a copy of the message. */
static int reserve_deliveries(struct br_courier *courier, struct bruit_bytes message, uint32_t count,
                              struct br_buf **copy)
{
    if (courier->bytes + message.size > BR_COURIER_BYTES_MAX)
        return BRUIT_EFULL;
    int status = br_ring_reserve(&courier->deliveries, count);
    if (status != 0)
        return status;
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
        *(struct br_delivery *)br_ring_push(&courier->deliveries) =
            (struct br_delivery){.message = copy, .until = until, .to = *to};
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
    struct br_delivery *delivery = br_ring_push(&courier->deliveries);
    BR_ASSERT(delivery != NULL); /* reserved */
    *delivery =
        (struct br_delivery){br_buf_hold(message), handle, BRUIT_NEVER, br_core_addr(courier->core, slot), slot};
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

bool br_courier_is_wanted(const struct br_courier *courier, const struct br_delivery *delivery)
{
    const struct br_view *view = &courier->core->view;
    if (delivery->until <= courier->core->now)
        return false;
    return delivery->slot == 0 || (br_view_is_listed(view, delivery->slot) && br_view_is_live(view, delivery->slot));
}

void br_courier_postpone(struct br_courier *courier)
{
    BR_ASSERT(br_ring_count(&courier->deliveries) > 0);
    struct br_delivery first = *(struct br_delivery *)br_ring_front(&courier->deliveries);
    br_ring_pop(&courier->deliveries);
    *(struct br_delivery *)br_ring_push(&courier->deliveries) = first;
}

uint64_t br_courier_pop(struct br_courier *courier)
{
    BR_ASSERT(br_ring_count(&courier->deliveries) > 0);
    struct br_delivery first = *(struct br_delivery *)br_ring_front(&courier->deliveries);
    bool is_last = first.message->holders == 1;
    if (is_last)
        courier->bytes -= first.message->size;
    br_buf_drop(&courier->core->alloc, first.message);
    br_ring_pop(&courier->deliveries);
    br_ring_trim(&courier->deliveries, 64);
    return is_last ? first.handle : 0;
}
