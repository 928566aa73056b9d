/* Counters (<bruit/counter.h>). read.c sums their entries, and write.c writes ours. */
#ifndef BR_MODULE_KV_COUNTER_PARTS_H
#define BR_MODULE_KV_COUNTER_PARTS_H

#include "codec/counter/record.h"
#include "module/kv/core.h"

/* A sum that may leave the range of int64_t and return: it is `low` + `wraps` * 2^64. */
struct br_counter_total {
    int64_t low, wraps;
};

/* A counter that this member has read or added to: our entry, and the sum of all entries. */
struct br_counter {
    struct br_set_head head;
    struct br_list unsent;       /* linked while the store lacks an add of ours */
    struct br_counter_entry own; /* we have none while tally.adds is 0 */
    bool is_stored;              /* the store has had `own`, so its end is set */
    struct br_counter_total total;
    uint32_t entries;
    bruit_time last_end, slack;        /* of the entry that ends last; 0 without entries */
    bruit_time first_end, ended_at;    /* when an entry ends next, and when one did last */
    bruit_time summed_at, valid_until; /* of `total` and the ends */
};

/* The end of the counter as we see it, which a new entry takes; 0 without entries. */
static inline bruit_time br_counter_end(const struct br_counter *c)
{
    return c->entries > 0 && c->last_end - c->first_end <= c->slack ? c->first_end : c->last_end;
}

/* Notes the sentence for bruit_counter_why(), and returns `error`. */
int br_counter_refuse(struct br_kv *kv, int error, const char *why);
/* Finds or makes the counter, with its sum up to date. It may free others. Returns 0 or the error of a read. */
int br_counter_open(struct br_kv *kv, struct bruit_bytes name, bruit_time now, struct br_counter **out);
void br_counter_refresh(struct br_kv *kv, struct br_counter *c, bruit_time now);
void br_counter_total_add(struct br_counter_total *total, int64_t amount);
struct bruit_counter br_counter_show(const struct br_counter *c, bruit_time now);
/* Writes the reset record for the entries in the store that count. */
void br_counter_write_reset(const struct br_kv *kv, const struct br_counter *c, bruit_time now, struct br_writer *w);
/* Puts our entry into the next batch, or takes it out. */
void br_counter_set_unsent(struct br_kv *kv, struct br_counter *c, bool is_unsent);

#endif
