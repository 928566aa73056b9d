/*
 * The open questions of a comparison, and how many a line can take (docs/internals/decisions/0135-far-copies.md).
 *
 * Questions go to the peer and to its mirrors (mirrors.c), the *suppliers*. Each supplier has a *window*: the
 * bytes that it has lately delivered in two round trips plus BR_KV_QUICK. We ask until the expected answers fill the
 * window. So a long line stays busy, and the queue of a thin line stays short.
 */
#ifndef BR_MODULE_KV_QUESTIONS_H
#define BR_MODULE_KV_QUESTIONS_H

#include "base/buf.h"
#include "module/kv/store/map.h"

#include <bruit/module.h>

struct br_kv;

/* A link carries 1 MiB in a round trip. The rest keeps the supplier's queue from running empty. */
#define BR_KV_WINDOW_MAX (1048576 + BRUIT_LINK_QUEUE_MAX)

/* Keys of one hash that differ between the two stores. */
struct br_kv_wanted {
    uint64_t hash;
    uint64_t state; /* the peer's short hash of a key that we lack; 0: do not ask a mirror */
    bool by_hash;   /* the peer may have keys of this hash whose names we do not know */
};

struct br_kv_supplier {
    bruit_node node;   /* 0: a dismissed mirror */
    uint32_t open;     /* questions */
    size_t expected;   /* bytes of their answers */
    size_t window;     /* at least BR_KV_CHUNK */
    uint64_t received; /* bytes of all its answers */
};

struct br_kv_question {
    struct br_kv_question *next; /* a later one */
    struct br_kv_supplier *supplier;
    struct br_buf *message; /* held, to be repeated */
    enum br_kv_kind kind;
    uint32_t id;
    uint32_t attempts;
    uint32_t holds_left; /* how often we still delay a repetition, although the line has fallen quiet */
    bruit_time asked_at, repeat_at;
    size_t expected;          /* bytes of the answer */
    uint64_t received_before; /* the supplier's `received` at `asked_at` */
    uint32_t count, capacity;
    union {
        struct br_kv_path path;
        struct br_kv_wanted key;
    } items[]; /* a stack of what is unanswered; the message begins with the top */
};

/* These ask one question, and move its paths or keys out of the comparison's stacks. False: there is no memory. */
bool br_kv_ask_digest(struct br_kv *kv);
bool br_kv_ask_archive(struct br_kv *kv);
bool br_kv_ask_branches(struct br_kv *kv);
/* Drops the keys that have arrived meanwhile, and asks nothing if that leaves none of the next `count_max`. */
bool br_kv_ask_keys(struct br_kv *kv, struct br_kv_supplier *supplier, uint32_t count_max);

/* Is the peer so far away that one question at a time would leave the line idle? */
bool br_kv_is_line_long(const struct br_kv *kv);
bool br_kv_may_ask(const struct br_kv *kv, const struct br_kv_supplier *supplier);

/* An answer of `size` bytes has come. Returns its question, which is no longer open, or NULL. */
struct br_kv_question *br_kv_question_take(struct br_kv *kv, bruit_node from, uint64_t id, size_t size);
/* Puts the unanswered keys back on the comparison's stack. */
void br_kv_question_return_keys(struct br_kv *kv, struct br_kv_question *question);
void br_kv_question_free(struct br_kv *kv, struct br_kv_question *question);

/* Asks this mirror no more, and takes its keys back. */
void br_kv_questions_dismiss(struct br_kv *kv, struct br_kv_supplier *mirror);
void br_kv_questions_release(struct br_kv *kv);
bruit_time br_kv_questions_deadline(const struct br_kv *kv);
/* Repeats questions to the peer, and dismisses late mirrors. False: the peer has ignored all attempts. */
bool br_kv_questions_tick(struct br_kv *kv);

#endif
