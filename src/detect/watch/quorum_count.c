/*
 * In a large minority, the leader of the quorum check (quorum_check.c) sends its result to its side, so that the
 * others need not ping everybody. This result is the *count*.
 *
 * It lists the present by a hash of their names, because no two views need have the same members or order. The hash
 * also assigns each member to one part. So a part says who is absent by itself, and parts may come in any order.
 */
#include "base/check.h"
#include "detect/watch/quorum.h"
#include "member/pick.h"

/* A follower pings so many of the absent. If it reaches a quarter of them, it notices that in 99 checks of 100. */
#define ABSENT_CHECKED 16

static uint32_t count_hash(const struct br_watch *w, uint32_t slot)
{
    return (uint32_t)br_watch_ring_place(w->core, slot);
}

static bool is_in_count(const struct br_watch *w, uint32_t slot)
{
    return slot == w->core->self || (br_quorum_includes(w, slot) && !br_quorum_is_silent(w, slot));
}

/* ---- the caller ---- */

/*
 * We aim at half a datagram for each part. Hashes divide the members unevenly, and we could not send a part that is
 * too large.
 */
static uint32_t parts_needed(const struct br_watch *w)
{
    size_t present = 0, fitting = w->core->config.packet_size_max / sizeof(uint32_t);
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        present += is_in_count(w, slot);
    size_t parts = 1 + 2 * present / (fitting < BR_COUNT_HASHES_MAX ? fitting : BR_COUNT_HASHES_MAX);
    return parts < UINT8_MAX ? (uint32_t)parts : UINT8_MAX;
}

bool br_quorum_count_send(struct br_watch *w, uint32_t batch)
{
    struct br_quorum_check *roll = &w->roll;
    BR_ASSERT(roll->stage == BR_QUORUM_SHARE);
    uint32_t parts = parts_needed(w), sent = 0;
    for (; roll->cursor < roll->mark_capacity && sent < batch; roll->cursor++) {
        if (roll->marks[roll->cursor] < ANSWERS_BY_STREAM || !br_watch_takes_part(w, roll->cursor))
            continue;
        for (uint32_t part = 0; part < parts; part++, sent++)
            br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                              .slot = roll->cursor,
                                              .seq = part,
                                              .token = br_note_token(BR_NOTE_COUNT, parts)});
    }
    return sent > 0;
}

/* The receiver takes a member that a part omits for absent. So we send no part that does not fit, or after the
 * check has ended. */
void br_quorum_count_write(const struct br_watch *w, const struct br_note *note, struct br_writer *writer, size_t room)
{
    BR_ASSERT(note->number < note->flag);
    size_t start = br_writer_size(writer);
    br_note_encode(writer, note);
    for (uint32_t slot = 1; slot < w->roll.mark_capacity; slot++)
        if (is_in_count(w, slot) && count_hash(w, slot) % note->flag == note->number)
            br_write_u32(writer, count_hash(w, slot));
    if (w->roll.stage != BR_QUORUM_SHARE || br_writer_size(writer) - start > room)
        br_writer_fail(writer);
}

/* ---- a follower ---- */

static bool has_hash(struct bruit_bytes hashes, uint32_t hash)
{
    struct br_reader r;
    br_reader_init(&r, hashes);
    while (br_reader_left(&r) >= sizeof hash)
        if (br_read_u32(&r) == hash)
            return true;
    return false;
}

static bool fits_check(const void *context, uint32_t slot)
{
    return br_quorum_is_silent(context, slot);
}

bool br_quorum_count_take(struct br_watch *w, const struct br_note *note)
{
    struct br_quorum_check *roll = &w->roll;
    BR_ASSERT(roll->stage == BR_QUORUM_LISTEN);
    BR_ASSERT(note->number < note->flag);
    bool is_complete = true;
    for (uint32_t slot = 1; slot < roll->mark_capacity; slot++) {
        if (roll->marks[slot] != AWAITED || !br_quorum_includes(w, slot))
            continue;
        if (count_hash(w, slot) % note->flag == note->number)
            roll->marks[slot] = has_hash(note->hashes, count_hash(w, slot)) ? PRESENT : PASSED_OVER;
        else
            is_complete = false;
    }
    if (!is_complete)
        return false;
    uint32_t slots[ABSENT_CHECKED];
    uint32_t count = br_pick(&w->core->view, &w->rng, ABSENT_CHECKED, fits_check, w, slots);
    for (uint32_t i = 0; i < count; i++)
        roll->marks[slots[i]] = CALLED;
    return true;
}
