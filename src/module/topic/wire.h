/*
 * The frames of topics (docs/spec/wire/topics.md). Each is one message on a link. `n` is an unsigned LEB128
 * number, and ages are milliseconds.
 *
 *     hello    0  flags:u8  [mark]  [notice_age:n]  [alarm_seconds:u8]
 *     what     1  feed:u64
 *     have     2  feed:u64  [names]  flags:u8  offer:n  kept:n  age:n  lost_age:n  [from:n]  [stalled:n]  [cost:n]
 *     piece    3  feed:u64  [names]  number:n  age:n  size:n  [index:n]  bytes
 *     marks    4  mark...
 *     digest   5  sum:u64  step:u8  and the fields of a hello
 *     mark     age:n  feed:u64  head:n
 *     names    life:u64  size:u8  publisher  size:u8  topic        if the type has the bit 0x80
 *
 * The final counts of a stop also travel in datagrams, whose frames are haves. So does a digest, ahead of haves:
 *
 *     counts   0xb3  size:u8  sender  (size:u16  frame)...
 *
 * A *position* in a feed is 1,024 times its whole messages, plus the pieces of the next one.
 */
#ifndef BR_MODULE_TOPIC_WIRE_H
#define BR_MODULE_TOPIC_WIRE_H

#include "base/bytes.h"

#include <bruit/topic.h>

#define BR_TOPIC_COUNTS 0xb3

/* With its head, a piece fits one frame of a link, and four fit one record. */
#define BR_TOPIC_PIECE_SIZE 16320
#define BR_TOPIC_HEAD_MAX (BRUIT_NAME_MAX + BRUIT_TOPIC_NAME_MAX + 64) /* of a piece */
#define BR_TOPIC_FRAME_MAX (BR_TOPIC_HEAD_MAX + BR_TOPIC_PIECE_SIZE)
#define BR_TOPIC_NUMBER_MAX (UINT64_C(1) << 53)
#define BR_TOPIC_AGE_MAX ((INT64_C(1) << 41) * 1000000) /* 69 years, so that sums of ages do not overflow */
#define BR_TOPIC_MARKS_MAX 32                           /* in one frame */
#define BR_TOPIC_MARK_SIZE_MAX 24

enum br_topic_frame_type {
    BR_TOPIC_HELLO,
    BR_TOPIC_WHAT,
    BR_TOPIC_HAVE,
    BR_TOPIC_PIECE,
    BR_TOPIC_MARKS,
    BR_TOPIC_DIGEST,
    BR_TOPIC_OTHER,
};

/* What a member asks of a neighbour, for one feed. */
enum br_topic_mode {
    BR_TOPIC_NEXT,  /* announce at once when you are ahead of me, then be quiet. A session begins so */
    BR_TOPIC_QUIET, /* announce now and then */
    BR_TOPIC_PUSH,  /* send all: you are my parent */
};

/* The mark of a feed that the sender has forgotten. */
struct br_topic_forgotten {
    int64_t age; /* of its newest message */
    uint64_t feed;
    uint64_t head;
};

struct br_topic_hello {
    bool is_first;    /* the sender has just begun this session */
    bool wants;       /* the sender has chosen the receiver as a neighbour */
    bool is_full;     /* the sender has no room for the session */
    bool is_stopping; /* the sender has begun a graceful shutdown */
    bool is_heir;     /* the sender has heard that the receiver stops, and stays */
    bool has_forgotten;
    bool has_notice;
    uint8_t alarm_seconds;               /* the alarm lasts so long; see rings.c */
    struct br_topic_forgotten forgotten; /* of all such feeds, the one with the newest message */
    int64_t notice_age;                  /* messages of unknown feeds that are this old, or older, may be missing */
};

/* The three datagrams of a comparison. */
enum br_topic_step { BR_TOPIC_ASK, BR_TOPIC_ANSWER, BR_TOPIC_REPLY };

struct br_topic_have {
    uint64_t offer;   /* the position up to which the sender can send */
    uint64_t kept;    /* whole messages before that position that the sender keeps */
    int64_t age;      /* of the newest message */
    int64_t stalled;  /* the part of `age` that members were paused; it may really be a jump of a clock */
    int64_t lost_age; /* the age of the newest message that is not kept */
    uint32_t cost;    /* of the route by which the sender gets the feed; see route.h */
    bool declines;    /* the sender takes no further child at present */
    bool is_refused;  /* the newest one that is not kept was refused, by the sender or on the way to it */
    bool has_missed;  /* the sender has a gap in the place of the newest message */
    bool is_last;     /* the sender stops, and perhaps nobody else has all that it offers */
    bool asks;        /* `mode` and `from` are set */
    enum br_topic_mode mode;
    uint64_t from; /* the position that the sender has */
};

struct br_topic_piece {
    uint64_t number;
    int64_t age;
    uint32_t size;   /* of the message */
    uint32_t index;  /* of this piece */
    bool is_ignored; /* validation has removed the message */
    struct bruit_bytes bytes;
};

struct br_topic_frame {
    enum br_topic_frame_type type;
    uint64_t sum; /* of a digest: over the sender's feeds and their heads */
    uint8_t step; /* of a digest: enum br_topic_step */
    uint64_t feed;
    bool has_names;
    uint64_t life;
    struct bruit_bytes publisher;
    struct bruit_bytes topic;
    union {
        struct br_topic_hello hello; /* also of a digest */
        struct br_topic_have have;
        struct br_topic_piece piece;
        struct bruit_bytes marks; /* whole ones, for br_topic_read_forgotten() */
    };
};

/* Returns false for a malformed frame. A frame of a later release becomes BR_TOPIC_OTHER. */
bool br_topic_frame_decode(struct br_topic_frame *out, struct bruit_bytes message);
/* `w` has room for the frame, which takes at most BR_TOPIC_FRAME_MAX bytes. */
void br_topic_frame_encode(struct br_writer *w, const struct br_topic_frame *frame);
struct br_topic_forgotten br_topic_read_forgotten(struct br_reader *r);
void br_topic_write_forgotten(struct br_writer *w, struct br_topic_forgotten mark);

#define BR_TOPIC_POSITION_STEP 1024

static inline uint64_t br_topic_position(uint64_t messages, uint32_t pieces)
{
    return messages * BR_TOPIC_POSITION_STEP + pieces;
}

static inline uint64_t br_topic_messages_at(uint64_t position)
{
    return position / BR_TOPIC_POSITION_STEP;
}

/* An empty message has one piece. */
static inline uint32_t br_topic_piece_count(uint32_t size)
{
    return size == 0 ? 1 : (size - 1) / BR_TOPIC_PIECE_SIZE + 1;
}

static inline uint32_t br_topic_piece_size(uint32_t size, uint32_t index)
{
    uint32_t rest = size - index * BR_TOPIC_PIECE_SIZE;
    return rest < BR_TOPIC_PIECE_SIZE ? rest : BR_TOPIC_PIECE_SIZE;
}

/* The position behind a piece. */
static inline uint64_t br_topic_piece_end(const struct br_topic_piece *piece)
{
    return piece->index + 1 == br_topic_piece_count(piece->size)
               ? br_topic_position(piece->number, 0)
               : br_topic_position(piece->number - 1, piece->index + 1);
}

#endif
