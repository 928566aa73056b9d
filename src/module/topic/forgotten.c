/*
 * What remains of forgotten feeds: a *mark* of each, and the *horizon*, which is the birth of the newest message in any
 * of them.
 *
 * A member that was away for an hour can learn of such a feed only from its mark. So each hello has the mark of
 * the horizon, and the latest other marks go ahead of it. A member that never knew one of these feeds raises a
 * notice, which gives readers BRUIT_GAP_UNKNOWN (session.c).
 */
#include "base/check.h"
#include "module/topic/parts.h"

static bool has_mark(const struct br_topic *t, uint64_t id, uint64_t head)
{
    for (uint32_t i = 0; i < t->forgotten.count; i++) {
        const struct br_topic_mark *mark = br_ring_at(&t->forgotten, i);
        if (mark->id == id && mark->head >= head)
            return true;
    }
    return false;
}

void br_topic_note_forgotten(struct br_topic *t, uint64_t id, uint64_t head, int64_t born)
{
    const struct br_topic_mark mark = {.id = id, .head = head, .born = born, .stalled = t->stalled};
    if (!t->has_horizon || born > t->horizon.born)
        t->horizon = mark;
    t->has_horizon = true;
    if (has_mark(t, id, head))
        return;
    if (br_ring_is_full(&t->forgotten)) {
        const struct br_topic_mark *oldest = br_ring_front(&t->forgotten);
        t->unmarked_until = br_topic_later(t->unmarked_until, oldest->born);
        br_ring_pop(&t->forgotten);
    }
    struct br_topic_mark *place = br_ring_push(&t->forgotten);
    if (place != NULL) /* without the mark, we may report a gap too many */
        *place = mark;
}

bool br_topic_has_known(const struct br_topic *t, uint64_t id, uint64_t head)
{
    const struct br_topic_feed *feed = br_topic_feed_find(t, id);
    return has_mark(t, id, head) || (feed != NULL && feed->head >= head);
}

void br_topic_note_missed(struct br_topic *t, uint64_t id, uint64_t head, int64_t born, int64_t marked_born)
{
    br_topic_note_forgotten(t, id, head, marked_born);
    if (has_mark(t, id, head)) /* without memory for it, two members would greet each other for ever */
        br_topic_greet_all(t);
    if (!br_topic_is_before_start(t, born))
        br_topic_raise_notice(t, born);
}

bool br_topic_is_beyond_horizon(const struct br_topic *t, int64_t born)
{
    return t->has_horizon && born <= t->horizon.born + br_topic_slack(t, t->horizon.born);
}

/* ---- telling neighbours ---- */

/* The age leaves our stalls out: see br_topic_on_stall(). */
struct br_topic_forgotten br_topic_tell_of(const struct br_topic *t, const struct br_topic_mark *mark)
{
    BR_ASSERT(mark->stalled <= t->stalled);
    int64_t age = br_topic_now(t) - mark->born - (t->stalled - mark->stalled);
    return (struct br_topic_forgotten){.age = br_topic_later(age, 0), .feed = mark->id, .head = mark->head};
}

int br_topic_send_marks(struct br_topic *t, bruit_node node)
{
    uint8_t buffer[BR_TOPIC_MARKS_MAX * BR_TOPIC_MARK_SIZE_MAX];
    uint32_t count = t->forgotten.count;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    for (uint32_t i = count > BR_TOPIC_MARKS_MAX ? count - BR_TOPIC_MARKS_MAX : 0; i < count; i++) {
        const struct br_topic_mark *mark = br_ring_at(&t->forgotten, i);
        if (mark->id != t->horizon.id || mark->head > t->horizon.head)
            br_topic_write_forgotten(&w, br_topic_tell_of(t, mark));
    }
    BR_ASSERT(!w.failed);
    if (br_writer_size(&w) == 0)
        return 0;
    return br_topic_send(t, node, &(struct br_topic_frame){.type = BR_TOPIC_MARKS, .marks = br_writer_bytes(&w)});
}

void br_topic_take_forgotten(struct br_topic *t, struct br_topic_forgotten theirs)
{
    int64_t born = br_topic_now(t) - theirs.age;
    /* We ignore a mark as old as those that have left our ring, because we may have known its feed. We allow a
     * second for transit, but nothing for drift: a false gap is better than a silent loss. */
    if (born <= t->unmarked_until + BR_TOPIC_SECOND || br_topic_has_known(t, theirs.feed, theirs.head))
        return;
    br_topic_note_missed(t, theirs.feed, theirs.head, born, born);
}

void br_topic_take_marks(struct br_topic *t, struct bruit_bytes marks)
{
    struct br_reader r;
    br_reader_init(&r, marks);
    while (br_reader_left(&r) > 0)
        br_topic_take_forgotten(t, br_topic_read_forgotten(&r));
    BR_ASSERT(!r.failed);
}
