/*
 * Events for the program.
 *
 * News of members is collected in the view, so that a member has one event however much happens to it. All other events
 * are queued here. What a fetched event points to is valid until the next input.
 */
#include "engine/engine.h"

#include "base/check.h"

/* Room for more events is given back: a join brings one for each member, but only once. */
#define EVENTS_KEPT 128

/* One exchange can bring more members than BR_EVENTS_MAX, and programs rely on being told of each. */
static uint32_t places_for(const struct bruit_engine *engine, const struct bruit_event *event)
{
    return BR_EVENTS_MAX + (event->type == BRUIT_EVENT_STATUS ? engine->core.view.count : 0);
}

int br_event_push(struct bruit_engine *engine, const struct bruit_event *event)
{
    if (br_ring_count(&engine->events) >= places_for(engine, event))
        return BRUIT_EFULL;
    return br_event_conclude(engine, event);
}

int br_event_conclude(struct bruit_engine *engine, const struct bruit_event *event)
{
    int status = br_ring_reserve(&engine->events, 1);
    if (status != 0)
        return status;
    struct br_buf *data = NULL;
    if (event->data.size > 0 && (data = br_buf_new(&engine->core.alloc, event->data)) == NULL)
        return BRUIT_ENOMEM;
    struct br_queued_event *queued = br_ring_push(&engine->events);
    queued->event = *event;
    queued->data = data;
    queued->event.data = br_buf_bytes(data);
    return 0;
}

void br_event_end(struct bruit_engine *engine, const struct bruit_event *event)
{
    struct br_untold *untold = &engine->untold;
    if (br_event_conclude(engine, event) == 0)
        return;
    switch (event->type) {
    case BRUIT_EVENT_META_DONE: untold->metas++; break;
    case BRUIT_EVENT_GENERATION: untold->has_generation = true; break;
    case BRUIT_EVENT_JOIN_DONE: br_join_find(&engine->join, event->request)->is_untold = true; break;
    case BRUIT_EVENT_LEAVE_DONE:
        untold->has_left = true;
        untold->leave_error = event->error;
        break;
    case BRUIT_EVENT_FLUSH_DONE:
        untold->flush = event->request;
        untold->flush_error = event->error;
        break;
    }
}

static void release_event(struct bruit_engine *engine, const struct br_queued_event *spent)
{
    br_buf_drop(&engine->core.alloc, spent->data);
    if (spent->event.type != BRUIT_EVENT_JOIN_DONE)
        return;
    struct br_join_request *request = br_join_find(&engine->join, spent->event.request);
    if (request != NULL)
        br_join_end(&engine->join, request);
}

/*
 * At the start of an input, frees the events that were fetched before the last input. Those fetched since are kept for
 * now: the input may be given bytes of them, for example a query's own payload as its answer, or the name of a
 * forgotten member as a key.
 */
void br_event_release(struct bruit_engine *engine)
{
    BR_ASSERT_SLOW(engine->spent_before <= br_ring_count(&engine->spent));
    BR_ASSERT_SLOW(engine->forgotten_before <= br_ring_count(&engine->forgotten));
    for (; engine->spent_before > 0; engine->spent_before--) {
        release_event(engine, br_ring_front(&engine->spent));
        br_ring_pop(&engine->spent);
        br_ring_trim(&engine->spent, EVENTS_KEPT);
        br_ring_trim(&engine->events, EVENTS_KEPT);
    }
    engine->spent_before = br_ring_count(&engine->spent);
    for (; engine->forgotten_before > 0; engine->forgotten_before--) {
        br_view_release(&engine->core.view, *(uint32_t *)br_ring_front(&engine->forgotten));
        br_ring_pop(&engine->forgotten);
    }
    engine->forgotten_before = br_ring_count(&engine->forgotten);
}

static bool next_news(struct bruit_engine *engine, struct bruit_event *out)
{
    uint32_t slot;
    uint32_t changes;
    /* Reserve first: the slot of a forgotten member must be noted, or it would never be released. */
    if (br_ring_reserve(&engine->forgotten, 1) != 0 ||
        !br_view_take_news(&engine->core.view, &slot, &changes))
        return false;
    BR_ASSERT_SLOW(changes != 0);
    *out = (struct bruit_event){.type = BRUIT_EVENT_MEMBER, .node = slot, .changes = changes};
    if (changes & BRUIT_CHANGE_FORGOTTEN)
        *(uint32_t *)br_ring_push(&engine->forgotten) = slot;
    return true;
}

/* The event moves to `spent`, which keeps what it points to. Without memory for that it has to wait. */
static bool next_queued(struct bruit_engine *engine, struct bruit_event *out)
{
    const struct br_queued_event *queued = br_ring_front(&engine->events);
    if (queued == NULL || br_ring_reserve(&engine->spent, 1) != 0)
        return false;
    struct br_queued_event *spent = br_ring_push(&engine->spent);
    *spent = *queued;
    *out = spent->event;
    br_ring_pop(&engine->events);
    return true;
}

/* Behind the queue, in which there was no place for it. Only the results of a join are lent, and must be remembered. */
static bool next_untold(struct bruit_engine *engine, struct bruit_event *out)
{
    struct br_untold *untold = &engine->untold;
    struct br_join_request *joined;
    if (untold->has_generation) {
        untold->has_generation = false;
        *out = (struct bruit_event){.type = BRUIT_EVENT_GENERATION, .node = engine->core.self};
    } else if (untold->metas > 0) {
        untold->metas--;
        *out = (struct bruit_event){.type = BRUIT_EVENT_META_DONE};
    } else if ((joined = br_join_untold(&engine->join)) != NULL && br_ring_reserve(&engine->spent, 1) == 0) {
        joined->is_untold = false;
        *out = br_join_event(joined);
        ((struct br_queued_event *)br_ring_push(&engine->spent))->event = *out;
    } else if (untold->flush != 0) {
        *out = (struct bruit_event){
            .type = BRUIT_EVENT_FLUSH_DONE, .request = untold->flush, .error = untold->flush_error};
        untold->flush = 0;
    } else if (untold->has_left) {
        untold->has_left = false;
        *out = (struct bruit_event){.type = BRUIT_EVENT_LEAVE_DONE, .error = untold->leave_error};
    } else {
        return false;
    }
    return true;
}

bool bruit_next_event(struct bruit_engine *engine, struct bruit_event *out)
{
    engine->misuse.duties |= BR_DUTY_EVENTS;
    engine->misuse.has_lost_event = false;
    return next_news(engine, out) || next_queued(engine, out) || next_untold(engine, out);
}
