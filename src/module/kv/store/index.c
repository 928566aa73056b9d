/*
 * The index of a value: a number that rises with each write of its key, and that all members compute alike.
 *
 * It usually follows from the write alone: the step of its timestamp plus its counter. That may be too low, because
 * the replaced value came from a busier writer or a faster clock. The writer then chooses a higher index, which travels
 * as an attribute of the write (codec/kv.h). A higher timestamp would not do: those of an actor must ascend, so one
 * wrong clock would pull all later writes along.
 */
#include "module/kv/store/index.h"

#include "base/check.h"

/* All members must compute the same index, also those of 0.7, so this cannot change. */
#define INDEX_GAP 2

static uint64_t plain_index(uint64_t hlc, uint64_t counter)
{
    return (br_index_of_time(hlc) + counter) % (BR_INDEX_MAX - 1) + 1;
}

static uint64_t written_index(const struct br_kv_store *s, uint32_t sibling)
{
    const struct br_kv_sibling *at = br_kv_store_sibling(s, sibling);
    const struct br_kv_pending *pending = br_kv_sibling_pending(at);
    uint64_t chosen =
        pending == NULL ? 0 : br_kv_read_index(pending->past, pending->count, br_kv_store_dot(s, sibling));
    return chosen != 0 ? chosen : plain_index(at->hlc, at->counter);
}

/*
 * A sibling must exceed the weaker ones, which a reader may have seen as the winner before. It does so by the time
 * between them, so that it still rises when a write takes the place of several siblings in between.
 */
static uint64_t index_without(const struct br_kv_store *s, uint32_t sibling, uint32_t absent)
{
    BR_ASSERT(!br_kv_store_sibling(s, sibling)->is_delete);
    uint32_t values[BR_KV_SIBLINGS_MAX], count = 0;
    uint64_t index = 0, hlc = 0;
    for (uint32_t at = sibling; at != BR_KV_NONE; at = br_kv_store_next(s, at))
        if (at != absent && !br_kv_store_sibling(s, at)->is_delete)
            values[count++] = at;
    while (count-- > 0) {
        uint64_t own = written_index(s, values[count]), own_hlc = br_kv_store_sibling(s, values[count])->hlc;
        uint64_t raised = index + INDEX_GAP + (own_hlc - hlc) / BR_INDEX_STEP;
        index = index == 0 || own >= index + INDEX_GAP || raised >= BR_INDEX_MAX ? own : raised;
        hlc = own_hlc;
    }
    return index;
}

uint64_t br_kv_store_index(const struct br_kv_store *s, uint32_t sibling)
{
    return index_without(s, sibling, BR_KV_NONE);
}

uint64_t br_kv_store_upheld_index(const struct br_kv_store *s, uint32_t sibling)
{
    BR_ASSERT(!br_kv_store_sibling(s, sibling)->is_delete);
    uint32_t key = br_kv_store_sibling(s, sibling)->key;
    for (uint32_t at = br_kv_store_first(s, key); at != sibling; at = br_kv_store_next(s, at))
        if (!br_kv_store_sibling(s, at)->is_delete && index_without(s, at, sibling) < br_kv_store_index(s, at))
            return br_kv_store_index(s, at);
    return 0;
}

uint64_t br_kv_store_choose_index(const struct br_kv_store *s, uint32_t key, const struct br_kv_write *write)
{
    BR_ASSERT(write->dot.actor == s->actor);
    uint64_t least = 0;
    bool has_met_winner = false;
    for (uint32_t at = key == BR_KV_NONE ? key : br_kv_store_first(s, key); at != BR_KV_NONE;
         at = br_kv_store_next(s, at)) {
        bool is_delete = br_kv_store_sibling(s, at)->is_delete;
        if (!is_delete && has_met_winner)
            continue;
        has_met_winner |= !is_delete;
        /* Flags take a write of their own, so our very last write has none. */
        bool is_our_last = br_kv_dot_equal(br_kv_store_dot(s, at), (struct br_kv_dot){s->actor, s->counter});
        uint64_t above = (is_delete ? written_index(s, at) : br_kv_store_index(s, at)) + (is_our_last ? 1 : INDEX_GAP);
        least = above > least ? above : least;
    }
    return least > plain_index(write->hlc, write->dot.counter) && least < BR_INDEX_MAX ? least : 0;
}
