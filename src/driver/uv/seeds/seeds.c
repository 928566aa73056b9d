/* The kept seeds; see seeds.h. */
#include "driver/uv/seeds.h"

#include "base/check.h"
#include "driver/uv/driver.h"

#include <bruit/kv.h>

#include <stdlib.h>
#include <string.h>

/* ------------------------------------------------------------------ a round */

static void cancel_lookups(struct br_uv_seeds *seeds)
{
    br_uv_lookups_free(seeds->lookups);
    seeds->lookups = NULL;
}

void br_uv_seeds_note_lookups(struct bruit_uv *uv, const struct br_uv_lookups *lookups, bool have_ended)
{
    bool has_no_address = have_ended;
    for (size_t i = 0; i < lookups->count; i++) {
        const struct br_uv_lookup *lookup = &lookups->items[i];
        has_no_address = has_no_address && lookup->count == 0 && !lookup->is_unanswered && !lookup->is_skipped;
        if (!lookup->needs_thread)
            continue;
        enum bruit_lookup outcome = !have_ended             ? BRUIT_LOOKUP_BEGUN
                                    : lookup->is_unanswered ? BRUIT_LOOKUP_UNANSWERED
                                                            : BRUIT_LOOKUP_ANSWERED;
        bruit_seeds_note_lookup(uv->engine, br_uv_seed_shown(lookup->text), outcome, bruit_uv_now(uv));
    }
    if (has_no_address)
        bruit_seeds_note_lookup(uv->engine, (struct bruit_bytes){0}, BRUIT_LOOKUP_NO_ADDRESS, bruit_uv_now(uv));
}

void br_uv_seeds_note_ranges(struct bruit_uv *uv, const struct br_uv_lookups *lookups)
{
    for (size_t i = 0; i < lookups->count; i++)
        if (lookups->items[i].last_port != 0) /* without room, the engine takes each port for a seed */
            (void)bruit_seeds_add_range(uv->engine, lookups->items[i].first_port, lookups->items[i].last_port);
}

static void report_failures(struct bruit_uv *uv)
{
    struct br_uv_seeds *seeds = &uv->seeds;
    BR_ASSERT(seeds->lookups->count == seeds->count);
    for (size_t i = 0; i < seeds->count; i++) {
        const struct br_uv_lookup *lookup = &seeds->lookups->items[i];
        if (lookup->is_skipped)
            continue;
        if (lookup->error != 0 && !seeds->items[i].is_failing)
            bruit_seeds_lookup_failed(uv->engine, br_uv_seed_shown(lookup->text), bruit_text(lookup->reason));
        seeds->items[i].is_failing = lookup->error != 0;
    }
}

static bruit_time pause_of_command(const struct bruit_uv *uv, const struct br_uv_seed *seed)
{
    return seed->run_count == 0 || bruit_kv_is_held_back(uv->engine, NULL, 0)
               ? 0
               : bruit_seeds_lookup_pause(uv->engine, seed->run_count == 1);
}

/* A failed run leaves the addresses as they are, or a throttled API would cost us the seeds for a whole pause. */
static void remember_run(struct bruit_uv *uv, struct br_uv_seed *seed, const struct br_uv_lookup *lookup)
{
    seed->run_count++;
    seed->ran_at = bruit_uv_now(uv);
    if (lookup->is_unanswered && lookup->count == 0 && pause_of_command(uv, seed) > 0)
        return;
    free(seed->remembered);
    seed->remembered = calloc(lookup->count + 1, sizeof *lookup->addrs);
    seed->remembered_count = seed->remembered == NULL ? 0 : lookup->count;
    for (size_t i = 0; i < seed->remembered_count; i++)
        seed->remembered[i] = lookup->addrs[i];
}

/* Newer seeds come first, since there may be more addresses than the engine takes. */
static size_t collect_addresses(const struct br_uv_seeds *seeds, struct bruit_seed *out, size_t room)
{
    size_t count = 0;
    for (size_t i = seeds->count; i-- > 0;) {
        const struct br_uv_lookup *lookup = &seeds->lookups->items[i];
        for (size_t k = 0; k < lookup->count && count < room; k++)
            out[count++] = (struct bruit_seed){lookup->addrs[k], lookup->is_literal};
        for (size_t k = 0; lookup->count == 0 && k < seeds->items[i].remembered_count && count < room; k++)
            out[count++] = (struct bruit_seed){seeds->items[i].remembered[k], .is_literal = true};
    }
    return count;
}

/* Without memory this round is lost, and the next one comes. */
static void end_lookups(struct bruit_uv *uv)
{
    struct br_uv_seeds *seeds = &uv->seeds;
    size_t room = 0;
    for (size_t i = 0; i < seeds->count; i++) {
        const struct br_uv_lookup *lookup = &seeds->lookups->items[i];
        if (br_uv_seed_is_command(lookup->text) && !lookup->is_skipped)
            remember_run(uv, &seeds->items[i], lookup);
        room += lookup->count + seeds->items[i].remembered_count;
    }
    room = room < BRUIT_SEEDS_MAX ? room : BRUIT_SEEDS_MAX;
    struct bruit_seed *found = calloc(room + 1, sizeof *found);
    br_uv_seeds_note_lookups(uv, seeds->lookups, true);
    br_uv_seeds_note_ranges(uv, seeds->lookups);
    report_failures(uv);
    if (found != NULL)
        (void)bruit_seeds_set(uv->engine, found, collect_addresses(seeds, found, room), seeds->flags, bruit_uv_now(uv));
    free(found);
    cancel_lookups(seeds);
    br_uv_post_wake(uv);
}

static void on_looked_up(void *uv)
{
    end_lookups(uv);
}

bool br_uv_seeds_look_up(struct bruit_uv *uv)
{
    struct br_uv_seeds *seeds = &uv->seeds;
    const char *names[BR_JOIN_NAMES_MAX];
    if (seeds->count == 0 || seeds->lookups != NULL)
        return seeds->count > 0;
    for (size_t i = 0; i < seeds->count; i++)
        names[i] = seeds->items[i].text;
    seeds->lookups = br_uv_lookups_new(names, seeds->count, uv->seed_port);
    if (seeds->lookups == NULL)
        return true;
    seeds->lookups->default_last_port = uv->seed_last_port;
    for (size_t i = 0; i < seeds->count; i++) {
        const struct br_uv_seed *seed = &seeds->items[i];
        seeds->lookups->items[i].is_trusted = seed->is_trusted;
        seeds->lookups->items[i].is_skipped = bruit_uv_now(uv) - seed->ran_at < pause_of_command(uv, seed);
    }
    if (!br_uv_lookups_start(seeds->lookups, uv->loop, on_looked_up, uv))
        end_lookups(uv);
    return true;
}

/* ------------------------------------------------------------------ the list */

static void remove_seed(struct br_uv_seeds *seeds, size_t index)
{
    free(seeds->items[index].text);
    free(seeds->items[index].remembered);
    seeds->count--;
    memmove(&seeds->items[index], &seeds->items[index + 1], (seeds->count - index) * sizeof *seeds->items);
}

/* Makes items[count], which the caller has filled, the newest seed. */
static void admit_seed(struct br_uv_seeds *seeds)
{
    const struct br_uv_seed *added = &seeds->items[seeds->count++];
    size_t same = 0;
    while (strcmp(seeds->items[same].text, added->text) != 0 || seeds->items[same].is_trusted != added->is_trusted)
        same++;
    if (same < seeds->count - 1)
        remove_seed(seeds, same);
    else if (seeds->count > BR_JOIN_NAMES_MAX)
        remove_seed(seeds, 0);
}

/* Copies the names behind the items, where they do not count yet. False without memory. */
static bool stage_names(struct br_uv_seeds *seeds, const char *const *names, size_t count, bool is_trusted)
{
    struct br_uv_seed *items = realloc(seeds->items, (seeds->count + count) * sizeof *items);
    if (items == NULL)
        return false;
    seeds->items = items;
    struct br_uv_seed *staged = items + seeds->count;
    for (size_t i = 0; i < count; i++) {
        staged[i] = (struct br_uv_seed){.text = strdup(names[i]), .is_trusted = is_trusted};
        if (staged[i].text != NULL)
            continue;
        while (i > 0)
            free(staged[--i].text);
        return false;
    }
    return true;
}

int bruit_uv_keep_seeds(struct bruit_uv *uv, const char *const *names, size_t count, uint32_t flags)
{
    struct br_uv_seeds *seeds = &uv->seeds;
    if (uv->closing)
        return BRUIT_ECLOSED;
    if (!br_uv_names_fit(names, count))
        return BRUIT_EINVAL;
    br_uv_last_join_add(uv, names, count, flags);
    if (!seeds->is_on)
        return 0;
    if (!stage_names(seeds, names, count, (flags & BRUIT_UV_TRUSTED) != 0))
        return BRUIT_ENOMEM;
    for (size_t i = seeds->count, end = i + count; i < end; i++) {
        seeds->items[seeds->count] = seeds->items[i];
        admit_seed(seeds);
    }
    seeds->flags = flags & ~BRUIT_UV_TRUSTED;
    cancel_lookups(seeds);
    (void)br_uv_seeds_look_up(uv);
    return 0;
}

void br_uv_seeds_close(struct bruit_uv *uv)
{
    struct br_uv_seeds *seeds = &uv->seeds;
    cancel_lookups(seeds);
    while (seeds->count > 0)
        remove_seed(seeds, seeds->count - 1);
    free(seeds->items);
    *seeds = (struct br_uv_seeds){.count = 0};
}
