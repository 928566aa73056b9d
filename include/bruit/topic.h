/*
 * Topics: a module with which any member publishes messages to all members, without a broker. Since 0.3.
 *
 *     bruit_topic_publish(engine, bruit_text("cache"), payload, now)         on any member
 *
 *     uint64_t cursor = bruit_topic_newest(engine);                          on every reader, once
 *     while (bruit_topic_next(engine, &cursor, prefix, &message))            after each BRUIT_EVENT_TOPIC
 *         message.gap == BRUIT_GAP_NONE ? use(message.payload) : start_over();
 *
 * **The promise.** Each running member gets each message once, in its publisher's order, or reads a *gap*, which says
 * that it missed some. A *feed* is what one life of one publisher sends on one topic; order holds within a feed. The
 * last messages of a publisher that crashes may vanish with it. bruit_leave() waits until a neighbour has them.
 *
 * Every member with this module carries every topic, and keeps recent messages in memory. A subscription is a cursor
 * into them and a prefix, so the engine has no list of subscribers. A member that joins gets what its neighbours still
 * keep. Messages travel on links (<bruit/module.h>), which open with the first message. Members without this module
 * get nothing. Any member can publish under any name: topics are not for open networks. docs/concepts/topics.md
 * explains more.
 */
#ifndef BRUIT_TOPIC_H
#define BRUIT_TOPIC_H

#include <bruit/engine.h>
#include <bruit/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* For bruit_config.modules. */
BRUIT_API extern const struct bruit_module bruit_topic_module;

#define BRUIT_TOPIC_NAME_MAX 255        /* bytes of a topic's name; at least 1, of any value */
#define BRUIT_TOPIC_MESSAGE_MAX 8388608 /* bytes of a payload; it may be empty */
#define BRUIT_TOPIC_BACKLOG_MAX 4194304 /* bytes of our messages that no neighbour has taken yet */
#define BRUIT_TOPIC_CHECKS_MAX 64       /* prefixes of bruit_topic_check() */

/* There are new messages or gaps. It comes again only after a call of bruit_topic_next() or bruit_topic_newest(). */
#define BRUIT_EVENT_TOPIC (BRUIT_EVENT_MODULE + 56)
/* bruit_topic_publish() has returned BRUIT_EFULL, and there is room again. */
#define BRUIT_EVENT_TOPIC_WRITABLE (BRUIT_EVENT_MODULE + 57)
/* Messages wait for a verdict. It comes again only after a call of bruit_topic_next_unchecked(). */
#define BRUIT_EVENT_TOPIC_UNCHECKED (BRUIT_EVENT_MODULE + 58)

/* ------------------------------------------------------------------ options */

struct bruit_topic_options {
    size_t struct_size; /* set by bruit_topic_options_default() */
    /* How long a message is kept for readers, and for members that catch up: 1 s to 30 minutes; default 2 minutes. */
    bruit_time keep_time;
    /*
     * The memory of kept messages: at least 64 KiB; default 32 MiB. At most a quarter of config.memory_max is used.
     * Messages that are incomplete or wait for a verdict may take as much again. One larger message is still taken.
     */
    size_t keep_bytes;
    /*
     * The feeds whose messages this member takes: 1 to 1,048,576; default 4,096. Feeds that have ended, or have no
     * kept message, make room for new ones. The messages of a feed that finds no room become gaps.
     */
    uint32_t feeds_max;
};

BRUIT_API void bruit_topic_options_default(struct bruit_topic_options *options);

/*
 * Sets the options; lower limits apply from the next message on. Returns 0, or
 *   BRUIT_ENOENT  the engine has no topic module
 *   BRUIT_EINVAL  struct_size does not match this library, or a value is out of its range
 */
BRUIT_API int bruit_topic_configure(struct bruit_engine *engine, const struct bruit_topic_options *options);

/* ------------------------------------------------------------------ publishing */

/*
 * Publishes `payload` on `topic`, to all members and to our own readers. Both are copied. Pull the outputs afterwards.
 * Returns 0, or
 *   BRUIT_EFULL    back-pressure: BRUIT_TOPIC_BACKLOG_MAX bytes (or half of keep_bytes) wait for the fastest neighbour.
 *                  BRUIT_EVENT_TOPIC_WRITABLE follows, at the latest when no neighbour has taken anything for a second
 *   BRUIT_EBUSY    this topic needs a new feed, and options.feeds_max feeds are in use
 *   BRUIT_EINVAL   the name is empty, or longer than BRUIT_TOPIC_NAME_MAX
 *   BRUIT_ETOOBIG  the payload is longer than BRUIT_TOPIC_MESSAGE_MAX
 *   BRUIT_ECLOSED  after bruit_leave()
 *   BRUIT_ENOSYS   the heartbeat detector has no links
 *   BRUIT_ENOENT   the engine has no topic module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_topic_publish(struct bruit_engine *engine, struct bruit_bytes topic,
                                  struct bruit_bytes payload, bruit_time now);

/* For an error of bruit_topic_publish(): a static sentence that names the limit and says what to do. */
BRUIT_API const char *bruit_topic_strerror(int code);

/* ------------------------------------------------------------------ reading */

/* Why messages are missing. */
enum bruit_gap {
    BRUIT_GAP_NONE = 0,    /* this is a message */
    BRUIT_GAP_EXPIRED = 1, /* no neighbour kept them any more: this member was cut off, stopped or too slow */
    BRUIT_GAP_REFUSED = 2, /* options.feeds_max left no room for their feed */
    BRUIT_GAP_IGNORED = 3, /* the verdict of this member, or of one on the way, was against the message */
    /* These two may concern any topic. Their `topic` and `publisher` are empty, and their numbers are 0. */
    BRUIT_GAP_OVERRUN = 4, /* the cursor is older than the kept messages, or is from another engine */
    BRUIT_GAP_UNKNOWN =
        5, /* members had no room to remember a feed, or have forgotten it while we were apart */
};

/* "expired", "refused", "ignored", "overrun" or "unknown"; otherwise "". A static string. */
BRUIT_API const char *bruit_gap_text(enum bruit_gap gap);

/* A message or a gap. The bytes are valid until the next input. */
struct bruit_topic_message {
    /* Reading from this cursor gives what follows. Below 2^53. From bruit_topic_next_unchecked(): the ticket. */
    uint64_t cursor;
    struct bruit_bytes topic;
    struct bruit_bytes publisher; /* the name of the member */
    struct bruit_bytes payload;   /* empty for a gap */
    uint64_t feed;                /* a random number, the same on all members */
    uint64_t number;              /* in the feed, from 1; for a gap the first one that is missing */
    uint64_t lost;                /* for a gap: how many messages are missing; 0 if that is unknown */
    bruit_time age;               /* from publishing to the last input, without the time on the wire */
    enum bruit_gap gap;
};

/* The cursor behind the newest message, from which a reader gets only what comes later; 0 without the module. */
BRUIT_API uint64_t bruit_topic_newest(struct bruit_engine *engine);

/*
 * Fills `out` with the first message or gap behind *cursor whose topic begins with `prefix`, and moves the cursor
 * there. Returns false if there is none, and moves the cursor to the newest message. The cursor 0 begins with the
 * oldest message that is kept. Cursors of a restarted member begin elsewhere, so an old one gives BRUIT_GAP_OVERRUN.
 * Cost: one comparison for each message that it passes.
 */
BRUIT_API bool bruit_topic_next(struct bruit_engine *engine, uint64_t *cursor, struct bruit_bytes prefix,
                                struct bruit_topic_message *out);

/* ------------------------------------------------------------------ verdicts */

/*
 * From now on, messages of other members whose topic begins with `prefix` wait for bruit_topic_judge() before readers
 * and neighbours get them. `is_checked` false ends that, and accepts those that wait. Returns 0, or
 *   BRUIT_EINVAL  the prefix is longer than BRUIT_TOPIC_NAME_MAX
 *   BRUIT_EFULL   BRUIT_TOPIC_CHECKS_MAX prefixes are checked
 *   BRUIT_ENOENT  the engine has no topic module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_topic_check(struct bruit_engine *engine, struct bruit_bytes prefix, bool is_checked,
                                bruit_time now);

/* Fills `out` with the next message that needs a verdict, each once; false if there is none. */
BRUIT_API bool bruit_topic_next_unchecked(struct bruit_engine *engine, struct bruit_topic_message *out);

enum bruit_topic_verdict {
    BRUIT_TOPIC_ACCEPT = 0, /* readers and neighbours get the message */
    BRUIT_TOPIC_IGNORE = 1, /* they get BRUIT_GAP_IGNORED in its place */
    /*
     * The message may be forged, so we fetch its number from another neighbour. If the publisher itself has sent these
     * bytes, or a second neighbour does, this is BRUIT_TOPIC_IGNORE.
     */
    BRUIT_TOPIC_REJECT = 2,
};

/*
 * Gives the verdict on a message; `ticket` is its `cursor` from bruit_topic_next_unchecked(). Verdicts may come late
 * and in any order; a feed's order is kept. A message without a verdict is ignored after keep_time. Returns 0,
 * BRUIT_EINVAL for an unknown verdict, or BRUIT_ENOENT if the message no longer waits, which needs no handling.
 */
BRUIT_API int bruit_topic_judge(struct bruit_engine *engine, uint64_t ticket,
                                enum bruit_topic_verdict verdict, bruit_time now);

/* ------------------------------------------------------------------ what it does */

/* A feed is listed until an hour after its last message. Rates are means over the last five seconds. */
struct bruit_topic_feed {
    uint64_t id;
    struct bruit_bytes topic; /* `topic` and `publisher` are valid until the next input */
    struct bruit_bytes publisher;
    uint64_t head;     /* the number of the newest message that we have got or missed */
    uint64_t kept;     /* messages that neighbours can still fetch from us */
    uint64_t behind;   /* further messages that a neighbour has announced */
    bruit_time lag;    /* for how long we have been behind; 0 if we are not */
    bruit_time idle;   /* since its newest message was published */
    double rate;       /* messages a second */
    double byte_rate;  /* bytes of payloads a second */
    bruit_node parent; /* the neighbour that sends us the messages; 0: none at present */
    uint32_t children; /* neighbours to which we send them */
    bool is_own;       /* this engine publishes it */
    bool is_ended;     /* its publisher has failed, left or restarted */
    bool is_refused;   /* its last messages found no room: options.feeds_max */
};

/* Fills `out` with the feed at `index` (0, 1, ...), in no particular order; false after the last. */
BRUIT_API bool bruit_topic_feed_get(const struct bruit_engine *engine, size_t index,
                                    struct bruit_topic_feed *out);

/* The feeds of one topic together. The counts begin when this member hears of the topic. */
struct bruit_topic_info {
    struct bruit_bytes name; /* valid until the next input */
    uint32_t feeds;
    uint32_t publishers; /* feeds that have not ended */
    uint64_t messages;
    uint64_t bytes;
    uint64_t lost; /* messages in gaps */
    uint64_t kept;
    uint64_t behind;
    bruit_time lag;  /* the longest of its feeds */
    bruit_time idle; /* the shortest */
    double rate;
    double byte_rate;
    bool is_checked;
};

/* Fills `out` with the topic at `index` (0, 1, ...), in no particular order; false after the last. */
BRUIT_API bool bruit_topic_get(const struct bruit_engine *engine, size_t index, struct bruit_topic_info *out);

struct bruit_topic_stats {
    /* Since the start: */
    uint64_t published; /* our messages */
    uint64_t published_bytes;
    uint64_t received; /* messages of others that readers got */
    uint64_t received_bytes;
    uint64_t gaps;           /* without BRUIT_GAP_OVERRUN */
    uint64_t lost;           /* messages in gaps of known size */
    uint64_t overruns;       /* times that a reader got BRUIT_GAP_OVERRUN */
    uint64_t held_back;      /* times that bruit_topic_publish() returned BRUIT_EFULL */
    uint64_t feeds_refused;  /* times that a feed found no room */
    uint64_t ignored;        /* verdicts */
    uint64_t rejected;       /* verdicts */
    uint64_t bytes_out;      /* of all frames, without what links add */
    uint64_t bytes_in;       /* the same */
    uint64_t duplicates;     /* pieces that came and were of no use */
    uint64_t parent_changes; /* times that we left a parent because it was slow or silent */
    /* At present: */
    uint64_t kept; /* messages and gaps */
    uint64_t kept_bytes;
    uint64_t backlog_bytes; /* see BRUIT_TOPIC_BACKLOG_MAX */
    uint32_t unchecked;     /* messages that wait for a verdict */
    uint32_t topics;
    uint32_t feeds;          /* all that are listed */
    uint32_t feeds_in_use;   /* those that count towards options.feeds_max */
    uint32_t feeds_max;      /* the option */
    uint32_t neighbours;     /* members with which we exchange messages */
    uint32_t neighbours_due; /* further ones that we want, and cannot reach or are still dialling */
};

/* Fills `out`. Returns 0, or BRUIT_ENOENT. */
BRUIT_API int bruit_topic_stats_get(const struct bruit_engine *engine, struct bruit_topic_stats *out);

/* ------------------------------------------------------------------ sizes of structs: <bruit/version.h> */

BRUIT_API void bruit_topic_options_default_sized(struct bruit_topic_options *options, size_t size);
BRUIT_API bool bruit_topic_next_sized(struct bruit_engine *engine, uint64_t *cursor,
                                      struct bruit_bytes prefix, struct bruit_topic_message *out,
                                      size_t size);
BRUIT_API bool bruit_topic_next_unchecked_sized(struct bruit_engine *engine, struct bruit_topic_message *out,
                                                size_t size);
BRUIT_API bool bruit_topic_feed_get_sized(const struct bruit_engine *engine, size_t index,
                                          struct bruit_topic_feed *out, size_t size);
BRUIT_API bool bruit_topic_get_sized(const struct bruit_engine *engine, size_t index,
                                     struct bruit_topic_info *out, size_t size);
BRUIT_API int bruit_topic_stats_get_sized(const struct bruit_engine *engine, struct bruit_topic_stats *out,
                                          size_t size);
#ifndef BRUIT_NATIVE
#define bruit_topic_options_default(...) \
    bruit_topic_options_default_sized(__VA_ARGS__, sizeof(struct bruit_topic_options))
#define bruit_topic_next(...) bruit_topic_next_sized(__VA_ARGS__, sizeof(struct bruit_topic_message))
#define bruit_topic_next_unchecked(...) \
    bruit_topic_next_unchecked_sized(__VA_ARGS__, sizeof(struct bruit_topic_message))
#define bruit_topic_feed_get(...) bruit_topic_feed_get_sized(__VA_ARGS__, sizeof(struct bruit_topic_feed))
#define bruit_topic_get(...) bruit_topic_get_sized(__VA_ARGS__, sizeof(struct bruit_topic_info))
#define bruit_topic_stats_get(...) bruit_topic_stats_get_sized(__VA_ARGS__, sizeof(struct bruit_topic_stats))
#endif

#ifdef __cplusplus
}
#endif

#endif
