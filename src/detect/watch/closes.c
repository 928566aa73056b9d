/*
 * What the ends of links say about refusals in a roll call (roll_call.c): a crash closes them, a firewall breaks them.
 *
 * A close shows that one process has ended, and others may have ended with it. Once its member runs again, or turns out
 * to have run all along, the close says nothing of those who refuse. Nor does it once a majority has outlived it.
 */
#include "base/check.h"
#include "detect/watch/parts.h"

#include <string.h>

/* A closed link explains refusals for this long. In a large crash, our turn to call may come after several others'. */
#define CRASH_MEMORY (30 * BRUIT_SECOND)
/* A process that dies before it has read our hello resets the new link. Keepalive needs a second to break one. */
#define YOUNG_LINK (500 * BRUIT_MILLISECOND)
/* A firewall that a probe has shown counts for so many more. */
#define FIREWALL_PROBES 10

static struct br_close *find_close(struct br_watch *w, uint32_t slot)
{
    BR_ASSERT(slot != 0);
    for (unsigned i = 0; i < BR_CLOSES_KEPT; i++)
        if (w->roll.closes[i].slot == slot)
            return &w->roll.closes[i];
    return NULL;
}

static struct br_close *oldest_close(struct br_watch *w)
{
    struct br_close *oldest = &w->roll.closes[0];
    for (unsigned i = 1; i < BR_CLOSES_KEPT; i++)
        if (w->roll.closes[i].until < oldest->until)
            oldest = &w->roll.closes[i];
    return oldest;
}

static void add_close(struct br_watch *w, uint32_t slot)
{
    bruit_time memory = br_time_max(CRASH_MEMORY, br_time_mul(w->window, 2)); /* the call waits for the window too */
    struct br_close *place = find_close(w, slot);
    if (place == NULL)
        place = oldest_close(w);
    *place = (struct br_close){.until = br_time_add(w->core->now, memory),
                               .slot = slot,
                               .answers_owed = br_view_live_count(&w->core->view) / 2};
}

/* Probes take the members in turn, so few are counted twice. That is the safe error: refusals then count as a cut. */
void br_watch_sign_of_life(struct br_watch *w)
{
    for (unsigned i = 0; i < BR_CLOSES_KEPT; i++)
        if (w->roll.closes[i].answers_owed > 0 && --w->roll.closes[i].answers_owed == 0)
            w->roll.closes[i] = (struct br_close){0};
}

void br_closes_withdraw(struct br_watch *w, uint32_t slot)
{
    struct br_close *kept = find_close(w, slot);
    if (kept != NULL)
        *kept = (struct br_close){0};
}

/* A change of a member that has not failed yet may be the last word of the process, so only a return counts. */
void br_closes_member_changed(struct br_watch *w, uint32_t slot)
{
    struct br_close *kept = find_close(w, slot);
    if (kept == NULL)
        return;
    if (!br_view_is_live(&w->core->view, slot))
        kept->has_failed = true;
    else if (kept->has_failed)
        br_closes_withdraw(w, slot);
}

void br_closes_clear(struct br_watch *w)
{
    memset(w->roll.closes, 0, sizeof w->roll.closes);
}

bool br_closes_show_crash(const struct br_watch *w)
{
    for (unsigned i = 0; i < BR_CLOSES_KEPT; i++)
        if (w->core->now < w->roll.closes[i].until)
            return true;
    return false;
}

void br_watch_link_closed(struct br_watch *w, uint32_t slot)
{
    if (w->core->now >= w->roll.firewall_until)
        add_close(w, slot);
    br_watch_hint(w, slot, BRUIT_EVIDENCE_CLOSED, "its link was closed");
}

void br_closes_expect_firewall(struct br_watch *w, bruit_time duration)
{
    br_closes_clear(w);
    w->roll.firewall_until = br_time_max(w->roll.firewall_until, br_time_add(w->core->now, duration));
}

/* The links across it have broken long ago. If it hides half of the members, every other probe shows it. */
void br_watch_firewall_bridged(struct br_watch *w)
{
    br_closes_expect_firewall(w, br_time_mul(w->core->config.probe_interval, FIREWALL_PROBES));
}

void br_watch_link_broken(struct br_watch *w, uint32_t slot, bruit_time age)
{
    br_watch_hint(w, slot, 0, "its link has failed");
    if (age < YOUNG_LINK)
        return;
    br_closes_expect_firewall(w, 3 * w->window);
    br_exam_link_broken(w, slot);
}

void br_closes_firewall_seen(struct br_watch *w)
{
    w->roll.rejected_until = br_time_add(w->core->now, 3 * w->window);
}
