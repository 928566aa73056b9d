/* Our own user events that no other member is known to hold; see unseen_events.h. */
#include "module/serf/unseen_events.h"

#include "base/check.h"
#include "base/text.h"
#include "base/time.h"
#include "module/serf/event_flush.h"
#include "module/serf/recent.h"

#include <bruit/trace.h>

/* An unseen event gets a sync at this age in Lamport times, and another after each step. */
#define UNSEEN_SYNC_AGE (BR_RECALL_TIMES / 2)
#define UNSEEN_SYNC_STEP (BR_RECALL_TIMES / 8)

int br_unseen_reserve(struct br_unseen *unseen, struct br_alloc *alloc)
{
    if (unseen->sent_at == NULL)
        unseen->sent_at = br_alloc_array(alloc, BR_RECALL_TIMES, sizeof unseen->sent_at[0]);
    return unseen->sent_at == NULL ? BRUIT_ENOMEM : 0;
}

void br_unseen_fini(struct br_unseen *unseen, struct br_alloc *alloc)
{
    br_alloc_free(alloc, unseen->sent_at, BR_RECALL_TIMES * sizeof unseen->sent_at[0]);
}

static uint64_t window_start(uint64_t clock)
{
    return clock > BR_RECALL_TIMES ? clock - BR_RECALL_TIMES : 0;
}

void br_unseen_add(struct br_unseen *unseen, struct bruit_host *host, uint64_t ltime, bruit_time sent_at)
{
    BR_ASSERT(unseen->sent_at != NULL);
    br_unseen_advance(unseen, host, ltime + 1);
    BR_ASSERT(unseen->sent_at[ltime % BR_RECALL_TIMES] == 0);
    unseen->sent_at[ltime % BR_RECALL_TIMES] = br_time_max(sent_at, 1);
    unseen->count++;
}

uint32_t br_unseen_count_below(const struct br_unseen *unseen, uint64_t ltime)
{
    uint32_t count = unseen->count;
    ltime = ltime > window_start(unseen->clock) ? ltime : window_start(unseen->clock);
    for (; count > 0 && ltime < unseen->clock; ltime++)
        count -= unseen->sent_at[ltime % BR_RECALL_TIMES] != 0;
    return count;
}

void br_unseen_remove(struct br_unseen *unseen, uint64_t ltime)
{
    if (unseen->count == 0 || ltime < window_start(unseen->clock) || ltime >= unseen->clock)
        return;
    unseen->count -= unseen->sent_at[ltime % BR_RECALL_TIMES] != 0;
    unseen->sent_at[ltime % BR_RECALL_TIMES] = 0;
}

static bool has_old_unseen(const struct br_unseen *unseen)
{
    for (uint64_t ltime = window_start(unseen->clock); unseen->clock - ltime > UNSEEN_SYNC_AGE; ltime++)
        if (unseen->sent_at[ltime % BR_RECALL_TIMES] != 0)
            return true;
    return false;
}

/* The answer lists the events that have spread, and the member gets those that have not. */
static void sync_for_unseen(struct br_unseen *unseen, struct bruit_host *host)
{
    struct bruit_member member;
    bruit_node node = 0;
    unseen->checked = unseen->clock;
    if (has_old_unseen(unseen) && (node = br_flush_pick(&(struct br_flush_search){0}, host)) != 0 &&
        bruit_member_get(bruit_host_engine(host), node, &member) == 0)
        (void)bruit_host_reconnect(host, &member.addr); /* without memory: at the next step */
}

void br_unseen_advance(struct br_unseen *unseen, struct bruit_host *host, uint64_t clock)
{
    BR_ASSERT(clock >= unseen->clock);
    uint32_t before = unseen->count;
    for (uint64_t ltime = window_start(unseen->clock); unseen->count > 0 && ltime < window_start(clock); ltime++)
        br_unseen_remove(unseen, ltime);
    unseen->lost += before - unseen->count;
    unseen->lost_unlogged += before - unseen->count;
    unseen->clock = clock;
    if (unseen->count > 0 && clock - unseen->checked >= UNSEEN_SYNC_STEP)
        sync_for_unseen(unseen, host);
}

void br_unseen_on_sync(struct br_unseen *unseen, struct bruit_host *host)
{
    char line[200];
    struct br_text text;
    if (unseen->lost_unlogged == 0)
        return;
    br_text_init(&text, line, sizeof line);
    br_text_string(&text, "User events that have grown too old to spread before another member confirmed them: ");
    br_text_u64(&text, unseen->lost_unlogged);
    br_text_string(&text, ". If this member was cut off, send them again");
    (void)br_text_end(&text); /* fits */
    bruit_host_trace(host, BRUIT_TRACE_WARN, line);
    unseen->lost_unlogged = 0;
    unseen->lost_at = bruit_host_now(host);
}

void br_unseen_excuse(struct br_unseen *unseen, bruit_time spread_until, uint64_t oldest)
{
    if (unseen->lost_at <= spread_until)
        unseen->lost = unseen->lost_unlogged;
    for (uint64_t ltime = window_start(unseen->clock); unseen->count > 0 && ltime < unseen->clock; ltime++)
        if (ltime < oldest || unseen->sent_at[ltime % BR_RECALL_TIMES] <= spread_until)
            br_unseen_remove(unseen, ltime);
}
