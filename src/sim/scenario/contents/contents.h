/*
 * Says in words what a message holds, with the engine's own decoders: for the page, and for the trace of `drop`.
 *
 * It must be called while the message is being sent. A digest of heartbeats names no members, and a write names its
 * writer by a random number, so only the engines of that moment can tell who is meant. Nothing here changes the run.
 */
#ifndef BR_SIM_SCENARIO_CONTENTS_CONTENTS_H
#define BR_SIM_SCENARIO_CONTENTS_CONTENTS_H

#include <bruit/sim.h>

enum br_news_kind { BR_NEWS_MEMBER, BR_NEWS_EVENT, BR_NEWS_WRITE, BR_NEWS_TOPIC };

/* What a message says about one row of a table. Its bytes live for the call. */
struct br_news {
    enum br_news_kind kind;
    uint32_t about; /* MEMBER: its node; WRITE: that of the writer, or BRUIT_SIM_NOBODY */
    enum bruit_state state;
    uint32_t incarnation;     /* with heartbeats, the generation */
    uint64_t number;          /* the heartbeat, the Lamport time, the writer's counter, or the number in a topic */
    uint64_t source;          /* WRITE: the number of the writer's store; TOPIC: that of the feed */
    bool is_delete;           /* WRITE: it removes the key, and has no value */
    bool is_question;         /* it is in a pull: the receiver merges nothing, and answers with what it knows better */
    bool is_in_digest;        /* the receiver can read it only if its table has the same checksum */
    struct bruit_bytes name;  /* EVENT: the event's name; WRITE: the key */
    struct bruit_bytes value; /* MEMBER: its metadata; WRITE: the key's value */
};

struct br_contents_sink {
    void *context;
    /* One part, such as "suspect" and "n3, incarnation 1, says n7". The text is printable ASCII. */
    void (*on_part)(void *context, const char *name, const char *text);
    void (*on_news)(void *context, const struct br_news *news); /* may be NULL */
};

void br_contents_of_datagram(const struct bruit_sim *sim, uint32_t sender, struct bruit_bytes datagram,
                             const struct br_contents_sink *sink);
/* A chunk that is only a part of a message has a size and no more. */
void br_contents_of_chunk(const struct bruit_sim *sim, uint32_t sender, struct bruit_bytes chunk,
                          const struct br_contents_sink *sink);

/* Any bytes as a short text for printf: `br_shown(bytes).text` lives until the end of its statement. */
struct br_shown {
    char text[40];
};
struct br_shown br_shown(struct bruit_bytes bytes);

/* The node whose store writes under this number, or BRUIT_SIM_NOBODY. */
uint32_t br_contents_writer(const struct bruit_sim *sim, uint64_t actor);

#endif
