/* Weighted rendezvous hashing; see map.h. */
#include "module/owner/map.h"

#include "base/check.h"
#include "base/num.h"
#include "base/rng.h"
#include "base/siphash.h"

#include <float.h>

/*
 * Hash keys, which are the same on all members for ever and no secret: digits of e. There is one for each use, so that
 * a name, a key and a zone of the same bytes have different hashes.
 */
static const uint8_t name_key[16] = "name 2.71828182";
static const uint8_t tie_key[16] = "tie 2.718281828";
static const uint8_t zone_key[16] = "zone 2.71828182";
static const uint8_t key_key[16] = "key 2.718281828";

/* A member that may become an owner. */
struct choice {
    double time;
    const struct br_owner_entry *entry;
    uint32_t rank; /* within its zone, from 1 */
};

struct choices {
    struct choice items[BRUIT_OWNERS_MAX + 1]; /* by (rank, time) */
    size_t count;
    double limit; /* members with a later time cannot be chosen any more */
};

static void arrange(struct br_owner_map *map);
static double draw(uint64_t number, const struct br_owner_entry *entry, double limit);
static uint64_t greatest_useful_number(double limit, uint32_t weight_max);
static void consider(struct choices *chosen, const struct br_owner_entry *entry, double time, size_t wanted,
                     const uint32_t *in_rounds);

struct br_owner_entry br_owner_entry(struct bruit_bytes name, bruit_node node, uint32_t weight,
                                     struct bruit_bytes zone)
{
    BR_ASSERT(weight > 0 && weight <= BRUIT_OWNER_WEIGHT_MAX);
    return (struct br_owner_entry){
        .id = br_siphash13(name_key, name),
        .tie = br_siphash13(tie_key, name),
        .scale = 1.0 / (double)weight,
        .zone = br_siphash13(zone_key, zone),
        .node = node,
        .weight = (uint16_t)weight,
    };
}

void br_owner_map_finish(struct br_owner_map *map)
{
    map->total_weight = map->weight_max = 0;
    for (uint32_t i = 0; i < map->count; i++) {
        map->total_weight += map->entries[i].weight;
        if (map->weight_max < map->entries[i].weight)
            map->weight_max = map->entries[i].weight;
    }
    arrange(map);
}

size_t br_owner_map_find(const struct br_owner_map *map, struct bruit_bytes key, const struct br_owner_subset *subset,
                         bruit_node *owners, size_t count)
{
    struct choices chosen;
    uint64_t hash = br_siphash13(key_key, key), number_max = UINT64_MAX;
    BR_ASSERT(count > 0 && count <= BRUIT_OWNERS_MAX);
    chosen.count = 0;
    chosen.limit = DBL_MAX;
    for (uint32_t i = 0; i < map->count; i++) {
        const struct br_owner_entry *entry = &map->entries[i];
        uint64_t number = br_mix64(hash ^ entry->id);
        if (BR_LIKELY(number > number_max))
            continue;
        double time = draw(number, entry, chosen.limit);
        if (time > chosen.limit || (subset != NULL && !subset->contains(subset->context, entry->node)))
            continue;
        consider(&chosen, entry, time, count, map->in_rounds);
        number_max = greatest_useful_number(chosen.limit, map->weight_max);
    }
    for (size_t i = 0; i < chosen.count; i++)
        owners[i] = chosen.items[i].entry->node;
    return chosen.count;
}

/* ---- drawing ---- */

/*
 * The member's time for its random number, or something above `limit` if it is above.
 *
 * p is uniform in (0, 1), in the middle of one of 2^52 steps, so it and 1 - p are exact; -ln(1 - p) is exponential. It
 * is never less than p, which costs no logarithm and sorts nearly all members out. 2^-40 is far more than the
 * logarithm is off, so what is sorted out is above the limit indeed: what remains does not depend on the order.
 */
static double draw(uint64_t number, const struct br_owner_entry *entry, double limit)
{
    double p = ((double)(number >> 12) + 0.5) * 0x1p-52;
    if (p * entry->scale * (1.0 - 0x1p-40) > limit)
        return DBL_MAX;
    return -br_num_log(1.0 - p) * entry->scale;
}

/* For a greater number, draw() is above `limit` at any weight. So most members cost one comparison of integers. */
static uint64_t greatest_useful_number(double limit, uint32_t weight_max)
{
    double p_max = limit < 1.0 ? limit * (double)weight_max * (1.0 + 0x1p-30) + 0x1p-50 : 1.0;
    return p_max < 1.0 ? (uint64_t)(int64_t)(p_max * 0x1p62) << 2 : UINT64_MAX;
}

/* ---- choosing ---- */

static bool is_earlier(const struct choice *a, const struct choice *b)
{
    if (a->time != b->time)
        return a->time < b->time;
    return a->entry->tie < b->entry->tie;
}

static bool is_better_choice(const struct choice *a, const struct choice *b)
{
    return a->rank != b->rank ? a->rank < b->rank : is_earlier(a, b);
}

/* The rank of a member within its zone: 1 for the earliest. */
static uint32_t rank_of(const struct choices *chosen, const struct choice *new)
{
    uint32_t rank = 1;
    for (size_t i = 0; i < chosen->count; i++)
        rank += chosen->items[i].entry->zone == new->entry->zone &&is_earlier(&chosen->items[i], new);
    return rank;
}

/* The later members of its zone get the next rank. */
static void push_back(struct choices *chosen, const struct choice *new)
{
    for (size_t i = 0; i < chosen->count; i++)
        chosen->items[i].rank +=
            chosen->items[i].entry->zone == new->entry->zone &&is_earlier(new, &chosen->items[i]);
}

/* An insertion sort: there are few, and nearly in order. */
static void sort(struct choices *chosen)
{
    for (size_t i = 1; i < chosen->count; i++) {
        struct choice moved = chosen->items[i];
        size_t at = i;
        for (; at > 0 && is_better_choice(&moved, &chosen->items[at - 1]); at--)
            chosen->items[at] = chosen->items[at - 1];
        chosen->items[at] = moved;
    }
}

/*
 * Sets the time after which no further member can be chosen, so that most of them need not be looked at.
 *
 * In round r each zone gives its r-th earliest member. Suppose that all rounds before the last one are complete, and
 * take a member that is later than everybody chosen in the last two rounds. Its zone has given somebody in the round
 * before the last, or it would have no members left. So this member belongs into the last round or beyond, and in the
 * last round all that are chosen are earlier. As long as an earlier round is incomplete there is no limit. A subset
 * may keep a round incomplete for good, which only costs time.
 */
static void set_limit(struct choices *chosen, const uint32_t *in_rounds)
{
    uint32_t last = chosen->items[chosen->count - 1].rank;
    size_t before = 0;
    double latest = 0;
    for (size_t i = 0; i < chosen->count; i++) {
        before += chosen->items[i].rank < last;
        if (chosen->items[i].rank + 1 >= last && chosen->items[i].time > latest)
            latest = chosen->items[i].time;
    }
    chosen->limit = before == in_rounds[last - 1] ? latest : DBL_MAX;
}

/*
 * Takes one more member into account. It is enough to know who is chosen so far: a member that was pushed out once can
 * never come back.
 */
static void consider(struct choices *chosen, const struct br_owner_entry *entry, double time, size_t wanted,
                     const uint32_t *in_rounds)
{
    struct choice new = {.time = time, .entry = entry};
    new.rank = rank_of(chosen, &new);
    if (chosen->count == wanted && is_better_choice(&chosen->items[wanted - 1], &new))
        return;
    push_back(chosen, &new);
    chosen->items[chosen->count++] = new;
    sort(chosen);
    if (chosen->count < wanted)
        return;
    chosen->count = wanted;
    set_limit(chosen, in_rounds);
}

/* ---- order ---- */

typedef bool (*precedes_fn)(const struct br_owner_entry *a, const struct br_owner_entry *b);

static bool precedes_by_zone(const struct br_owner_entry *a, const struct br_owner_entry *b)
{
    return a->zone < b->zone;
}

static bool precedes_by_round(const struct br_owner_entry *a, const struct br_owner_entry *b)
{
    return a->round < b->round;
}

static void sift_entry_down(struct br_owner_entry *entries, uint32_t at, uint32_t count, precedes_fn precedes)
{
    struct br_owner_entry moved = entries[at];
    for (uint32_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && precedes(&entries[child], &entries[child + 1]))
            child++;
        if (!precedes(&moved, &entries[child]))
            break;
        entries[at] = entries[child];
    }
    entries[at] = moved;
}

static void heap_sort(struct br_owner_entry *entries, uint32_t count, precedes_fn precedes)
{
    for (uint32_t i = count / 2; i-- > 0;)
        sift_entry_down(entries, i, count, precedes);
    for (uint32_t left = count; left-- > 1;) {
        struct br_owner_entry last = entries[left];
        entries[left] = entries[0];
        entries[0] = last;
        sift_entry_down(entries, 0, left, precedes);
    }
}

/* Sets `round` of all entries, which are sorted by zone. Returns the number of zones. */
static uint32_t number_entries(struct br_owner_entry *entries, uint32_t count)
{
    uint32_t zones = 0, round = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool is_first = i == 0 || entries[i].zone != entries[i - 1].zone;
        round = is_first ? 0 : round + (round < BRUIT_OWNERS_MAX);
        entries[i].round = (uint16_t)round;
        zones += is_first;
    }
    return zones;
}

/*
 * Sorts the entries: one member of each zone first, then a second of each, and so on. Then rounds are complete as early
 * as possible, and set_limit() finds a limit soon. Sorted by zone, choosing three owners among 10,000 members took six
 * times as long.
 */
static void arrange(struct br_owner_map *map)
{
    heap_sort(map->entries, map->count, precedes_by_zone);
    if (number_entries(map->entries, map->count) > 1) /* else they are in order */
        heap_sort(map->entries, map->count, precedes_by_round);
    uint32_t at = 0;
    for (uint32_t round = 0; round <= BRUIT_OWNERS_MAX; round++) {
        while (at < map->count && map->entries[at].round < round)
            at++;
        map->in_rounds[round] = at;
    }
}
