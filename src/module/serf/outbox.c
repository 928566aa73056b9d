/* The outbox of user events: see outbox.h. */
#include "module/serf/outbox.h"

#include "base/check.h"
#include "base/time.h"

#include <bruit/error.h>

struct held_event {
    struct br_buf *text; /* the name, then the payload */
    uint32_t name_size;
    bool coalesce;
};

struct sent_event {
    bruit_handle handle; /* 0: finished, but an older one is not */
    uint64_t ltime;
    bruit_time deadline;
    size_t size;
};

void br_outbox_init(struct br_outbox *outbox, struct br_alloc *alloc, size_t held_bytes_max)
{
    *outbox = (struct br_outbox){.alloc = alloc, .held_bytes_max = held_bytes_max};
    br_ring_init(&outbox->held, alloc, sizeof(struct held_event), BR_OUTBOX_HELD_MAX);
    br_ring_init(&outbox->window, alloc, sizeof(struct sent_event), BR_OUTBOX_WINDOW);
}

void br_outbox_fini(struct br_outbox *outbox)
{
    while (br_outbox_held(outbox) > 0)
        br_outbox_pop(outbox);
    br_ring_fini(&outbox->held);
    br_ring_fini(&outbox->window);
}

/* ---- held events ---- */

int br_outbox_hold(struct br_outbox *outbox, const struct br_serf_event *event)
{
    size_t size = event->name.size + event->payload.size;
    if (br_ring_is_full(&outbox->held) || outbox->held_bytes + size > outbox->held_bytes_max)
        return BRUIT_EBUSY;
    struct br_buf *text = br_ring_reserve(&outbox->held, 1) == 0 ? br_buf_space(outbox->alloc, size) : NULL;
    if (text == NULL)
        return BRUIT_ENOMEM;
    struct br_writer w;
    br_writer_init(&w, text->data, size);
    br_write_bytes(&w, event->name);
    br_write_bytes(&w, event->payload);
    *(struct held_event *)br_ring_push(&outbox->held) =
        (struct held_event){text, (uint32_t)event->name.size, event->coalesce};
    outbox->held_bytes += size;
    return 0;
}

bool br_outbox_first(const struct br_outbox *outbox, struct br_serf_event *event)
{
    const struct held_event *held = br_ring_front(&outbox->held);
    if (held == NULL)
        return false;
    *event = (struct br_serf_event){
        .name = br_bytes(held->text->data, held->name_size),
        .payload = br_bytes(held->text->data + held->name_size, held->text->size - held->name_size),
        .coalesce = held->coalesce};
    return true;
}

void br_outbox_pop(struct br_outbox *outbox)
{
    struct held_event *held = br_ring_front(&outbox->held);
    BR_ASSERT(held != NULL);
    outbox->held_bytes -= held->text->size;
    br_buf_drop(outbox->alloc, held->text);
    br_ring_pop(&outbox->held);
    br_ring_trim(&outbox->held, BR_OUTBOX_WINDOW);
}

/* ---- the window ---- */

bool br_outbox_is_open(const struct br_outbox *outbox, uint64_t ltime)
{
    const struct sent_event *oldest = br_ring_front(&outbox->window);
    return oldest == NULL ||
           (ltime - oldest->ltime < BR_OUTBOX_WINDOW && outbox->window_bytes < BR_OUTBOX_WINDOW_BYTES);
}

void br_outbox_sent(struct br_outbox *outbox, bruit_handle handle, uint64_t ltime, size_t size, bruit_time now)
{
    BR_ASSERT(handle != 0);
    struct sent_event *sent = br_ring_push(&outbox->window);
    if (sent == NULL)
        return;
    *sent = (struct sent_event){handle, ltime, br_time_add(now, BR_OUTBOX_PATIENCE), size};
    outbox->window_bytes += size;
}

void br_outbox_expire(struct br_outbox *outbox, bruit_time now)
{
    const struct sent_event *oldest;
    while ((oldest = br_ring_front(&outbox->window)) != NULL && (oldest->handle == 0 || oldest->deadline <= now)) {
        outbox->window_bytes -= oldest->size;
        br_ring_pop(&outbox->window);
    }
}

void br_outbox_done(struct br_outbox *outbox, bruit_handle handle)
{
    for (uint32_t i = 0; i < br_ring_count(&outbox->window); i++) {
        struct sent_event *sent = br_ring_at(&outbox->window, i);
        if (sent->handle == handle)
            sent->handle = 0;
    }
    br_outbox_expire(outbox, 0);
}

uint32_t br_outbox_count_below(const struct br_outbox *outbox, uint64_t ltime)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < br_ring_count(&outbox->window); i++)
        count += ((const struct sent_event *)br_ring_at(&outbox->window, i))->ltime < ltime;
    return count;
}

bruit_time br_outbox_deadline(const struct br_outbox *outbox)
{
    const struct sent_event *oldest = br_ring_front(&outbox->window);
    return oldest == NULL ? BRUIT_NEVER : oldest->deadline;
}
