/* The frames of topics; see wire.h. A reader ignores unknown flags, and bytes behind a hello, a what or a have. */
#include "module/topic/wire.h"

#include "base/check.h"

#define TOPIC_NAMED 0x80
#define TOPIC_POSITION_MAX (BR_TOPIC_NUMBER_MAX * BR_TOPIC_POSITION_STEP)

enum { HELLO_FIRST = 1, HELLO_WANTS = 2, HELLO_FULL = 4, HELLO_FORGOTTEN = 8, HELLO_NOTICE = 16 };
/* Every hello has HELLO_HANDS_OVER. Without it, a member of 0.7 would take us for its heir before we say so. */
enum { HELLO_HEIR = 32, HELLO_STOPPING = 64, HELLO_HANDS_OVER = 128 };
enum { HAVE_MODE = 3 }; /* the mode + 1, or 0 without an ask */
enum { HAVE_DECLINES = 4, HAVE_COST = 8, HAVE_STALLED = 16, HAVE_REFUSED = 32, HAVE_MISSED = 64, HAVE_LAST = 128 };

/* Fails above `max`. */
static uint64_t read_leb128(struct br_reader *r, uint64_t max)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = br_read_u8(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (value > max || (shift == 63 && byte > 1))
            break;
        if (byte < 0x80)
            return value;
    }
    br_reader_fail(r);
    return 0;
}

static int64_t read_topic_age(struct br_reader *r)
{
    return (int64_t)(read_leb128(r, BR_TOPIC_AGE_MAX / BRUIT_MILLISECOND) * BRUIT_MILLISECOND);
}

/* Rounds down, so that a message never seems older than it is. */
static void write_topic_age(struct br_writer *w, int64_t age)
{
    BR_ASSERT(age >= 0);
    br_write_leb128(w, (uint64_t)(age < BR_TOPIC_AGE_MAX ? age : BR_TOPIC_AGE_MAX) / BRUIT_MILLISECOND);
}

struct br_topic_forgotten br_topic_read_forgotten(struct br_reader *r)
{
    struct br_topic_forgotten mark = {.age = read_topic_age(r)};
    mark.feed = br_read_u64(r);
    mark.head = read_leb128(r, BR_TOPIC_NUMBER_MAX);
    return mark;
}

void br_topic_write_forgotten(struct br_writer *w, struct br_topic_forgotten mark)
{
    write_topic_age(w, mark.age);
    br_write_u64(w, mark.feed);
    br_write_leb128(w, mark.head);
}

/* Marks beyond the limit are skipped, so that a later release may send more. */
static struct bruit_bytes read_topic_marks(struct br_reader *r)
{
    struct br_reader from = *r;
    for (unsigned i = 0; i < BR_TOPIC_MARKS_MAX && br_reader_left(r) > 0; i++)
        (void)br_topic_read_forgotten(r);
    return br_read_bytes(&from, br_reader_left(&from) - br_reader_left(r));
}

static void read_topic_hello(struct br_reader *r, struct br_topic_hello *out)
{
    uint8_t flags = br_read_u8(r);
    *out = (struct br_topic_hello){.is_first = flags & HELLO_FIRST,
                                   .wants = flags & HELLO_WANTS,
                                   .is_full = flags & HELLO_FULL,
                                   .is_stopping = flags & HELLO_STOPPING,
                                   .is_heir = flags & HELLO_HEIR,
                                   .has_forgotten = flags & HELLO_FORGOTTEN,
                                   .has_notice = flags & HELLO_NOTICE};
    if (out->has_forgotten)
        out->forgotten = br_topic_read_forgotten(r);
    if (out->has_notice)
        out->notice_age = read_topic_age(r);
    if (br_reader_left(r) > 0) /* no flag announces this field, because all eight are taken */
        out->alarm_seconds = br_read_u8(r);
}

static void write_topic_hello(struct br_writer *w, const struct br_topic_hello *hello, bool is_in_digest)
{
    br_write_u8(w, (uint8_t)(hello->is_first * HELLO_FIRST | hello->wants * HELLO_WANTS | hello->is_full * HELLO_FULL |
                             hello->has_forgotten * HELLO_FORGOTTEN | hello->has_notice * HELLO_NOTICE |
                             !is_in_digest * HELLO_HANDS_OVER | hello->is_stopping * HELLO_STOPPING |
                             hello->is_heir * HELLO_HEIR));
    if (hello->has_forgotten)
        br_topic_write_forgotten(w, hello->forgotten);
    if (hello->has_notice)
        write_topic_age(w, hello->notice_age);
    if (hello->alarm_seconds > 0)
        br_write_u8(w, hello->alarm_seconds);
}

static void read_topic_have(struct br_reader *r, struct br_topic_have *out)
{
    uint8_t flags = br_read_u8(r);
    *out = (struct br_topic_have){.declines = flags & HAVE_DECLINES,
                                  .is_refused = flags & HAVE_REFUSED,
                                  .has_missed = flags & HAVE_MISSED,
                                  .is_last = flags & HAVE_LAST,
                                  .asks = flags & HAVE_MODE};
    out->offer = read_leb128(r, TOPIC_POSITION_MAX);
    out->kept = read_leb128(r, br_topic_messages_at(out->offer));
    out->age = read_topic_age(r);
    out->lost_age = read_topic_age(r);
    if (out->asks) {
        out->mode = (enum br_topic_mode)((flags & HAVE_MODE) - 1);
        out->from = read_leb128(r, TOPIC_POSITION_MAX);
    }
    if (flags & HAVE_STALLED)
        out->stalled = read_topic_age(r);
    if (flags & HAVE_COST)
        out->cost = (uint32_t)read_leb128(r, UINT32_MAX);
    if (out->stalled > out->age)
        br_reader_fail(r);
}

static void write_topic_have(struct br_writer *w, const struct br_topic_have *have)
{
    BR_ASSERT(have->kept <= br_topic_messages_at(have->offer));
    br_write_u8(w,
                (uint8_t)((have->asks ? (int)have->mode + 1 : 0) | have->declines * HAVE_DECLINES |
                          have->is_refused * HAVE_REFUSED | have->has_missed * HAVE_MISSED | have->is_last * HAVE_LAST |
                          (have->stalled > 0) * HAVE_STALLED | (have->cost > 0) * HAVE_COST));
    br_write_leb128(w, have->offer);
    br_write_leb128(w, have->kept);
    write_topic_age(w, have->age);
    write_topic_age(w, have->lost_age);
    if (have->asks)
        br_write_leb128(w, have->from);
    if (have->stalled > 0)
        write_topic_age(w, have->stalled);
    if (have->cost > 0)
        br_write_leb128(w, have->cost);
}

/* On the wire, the size is 1 more; 0 stands for an ignored message. */
static void read_topic_piece(struct br_reader *r, struct br_topic_piece *out)
{
    *out = (struct br_topic_piece){.number = read_leb128(r, BR_TOPIC_NUMBER_MAX)};
    out->age = read_topic_age(r);
    uint32_t size = (uint32_t)read_leb128(r, BRUIT_TOPIC_MESSAGE_MAX + 1);
    out->is_ignored = size == 0;
    out->size = size == 0 ? 0 : size - 1;
    if (out->size > BR_TOPIC_PIECE_SIZE)
        out->index = (uint32_t)read_leb128(r, br_topic_piece_count(out->size) - 1);
    out->bytes = br_read_bytes(r, br_topic_piece_size(out->size, out->index));
    if (out->number == 0 || br_reader_left(r) > 0)
        br_reader_fail(r);
}

static void write_topic_piece(struct br_writer *w, const struct br_topic_piece *piece)
{
    BR_ASSERT(piece->bytes.size == br_topic_piece_size(piece->size, piece->index));
    br_write_leb128(w, piece->number);
    write_topic_age(w, piece->age);
    br_write_leb128(w, piece->is_ignored ? 0 : piece->size + 1);
    if (piece->size > BR_TOPIC_PIECE_SIZE)
        br_write_leb128(w, piece->index);
    br_write_bytes(w, piece->bytes);
}

bool br_topic_frame_decode(struct br_topic_frame *out, struct bruit_bytes message)
{
    struct br_reader r;
    br_reader_init(&r, message);
    uint8_t first = br_read_u8(&r), type = first & (TOPIC_NAMED - 1);
    *out = (struct br_topic_frame){.type = type < BR_TOPIC_OTHER ? type : BR_TOPIC_OTHER};
    if (out->type == BR_TOPIC_DIGEST) {
        out->sum = br_read_u64(&r);
        out->step = br_read_u8(&r);
    }
    if (out->type == BR_TOPIC_HELLO || out->type == BR_TOPIC_DIGEST)
        read_topic_hello(&r, &out->hello);
    if (out->type == BR_TOPIC_MARKS)
        out->marks = read_topic_marks(&r);
    if (out->type == BR_TOPIC_HELLO || out->type >= BR_TOPIC_MARKS)
        return !r.failed;
    out->feed = br_read_u64(&r);
    out->has_names = first & TOPIC_NAMED && out->type != BR_TOPIC_WHAT;
    if (out->has_names) {
        out->life = br_read_u64(&r);
        out->publisher = br_read_name(&r);
        out->topic = br_read_name(&r);
    }
    if (out->type == BR_TOPIC_HAVE)
        read_topic_have(&r, &out->have);
    if (out->type == BR_TOPIC_PIECE)
        read_topic_piece(&r, &out->piece);
    return !r.failed;
}

void br_topic_frame_encode(struct br_writer *w, const struct br_topic_frame *frame)
{
    BR_ASSERT(frame->type < BR_TOPIC_OTHER);
    br_write_u8(w, (uint8_t)(frame->type | (frame->has_names ? TOPIC_NAMED : 0)));
    if (frame->type == BR_TOPIC_DIGEST) {
        br_write_u64(w, frame->sum);
        br_write_u8(w, frame->step);
    }
    if (frame->type == BR_TOPIC_HELLO || frame->type == BR_TOPIC_DIGEST)
        write_topic_hello(w, &frame->hello, frame->type == BR_TOPIC_DIGEST);
    else if (frame->type == BR_TOPIC_MARKS)
        br_write_bytes(w, frame->marks);
    else
        br_write_u64(w, frame->feed);
    if (frame->has_names) {
        br_write_u64(w, frame->life);
        br_write_name(w, frame->publisher);
        br_write_name(w, frame->topic);
    }
    if (frame->type == BR_TOPIC_HAVE)
        write_topic_have(w, &frame->have);
    if (frame->type == BR_TOPIC_PIECE)
        write_topic_piece(w, &frame->piece);
    BR_ASSERT(!w->failed);
}
