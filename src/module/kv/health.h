/* Knows whether this store is behind or refuses writes, and which peer refuses writes or has a wrong clock. */
#ifndef BR_MODULE_KV_HEALTH_H
#define BR_MODULE_KV_HEALTH_H

#include "module/kv/store/item.h"

#include <bruit/kv.h>

struct br_kv;

/* The actors whose refused writes we remember; nothing special about 8. With more actors, we assume that any
 * member that has failed since may hold a refused key. */
#define BR_KV_REFUSED_MAX 8

struct br_kv_health {
    enum bruit_kv_limit limit;                   /* why we have refused a write that we may still lack */
    bool lacks_room;                             /* br_kv_lacks_room() when we last told module/service */
    bruit_time refused_since;                    /* with a limit: the first refusal */
    bruit_time refused_at;                       /* and the last */
    struct br_kv_dot refused[BR_KV_REFUSED_MAX]; /* the newest refused write of some actors; {0, 0}: free */
    bool has_refused_more;                       /* we have also refused data that `refused` does not list */
    bruit_time service_refused_at;               /* a record of a service had no room, and may still have none; or 0 */
    bruit_node complete_peer;  /* a peer that had all keys at its last answer, and has reported no limit since; or 0 */
    bruit_time search_until;   /* without one: until then one may still answer our pings */
    bruit_node compared_up_to; /* since the last refusal, we have compared with all peers up to this node */
    bruit_time notice_at;      /* with a limit: when we tell the others again */
    bruit_time log_at;         /* no log line about our limit before this */
    uint64_t warned_tenths;    /* how full the store was at the last warning; 0 once it has room again */

    bruit_node full_node; /* the last peer that said that it refuses writes */
    enum bruit_kv_limit full_limit;
    bruit_time full_at;

    struct br_kv_dot expected; /* a peer has this write, and we lacked it or an earlier one of its actor */
    bruit_time expected_until;
    uint64_t expected_keys; /* a peer has so many keys, and we had fewer */
    bruit_node keys_node;
    bruit_time keys_until;

    bruit_node clock_node; /* the last peer whose wall clock was far from ours */
    uint64_t clock_ms;     /* its wall time at `clock_at` */
    bruit_time clock_at;
    bruit_time clock_check_at;
};

enum bruit_kv_limit br_kv_limit_of(enum br_kv_refusal refusal);
/* We have refused `count` writes of a peer, or other data if that is 0. Counts and logs that, and tells the others. */
void br_kv_health_refused(struct br_kv *kv, enum bruit_kv_limit limit, const struct br_kv_write *writes,
                          uint32_t count);
/* The store has had no room for a write of this key. */
void br_kv_health_on_refused_key(struct br_kv *kv, struct bruit_bytes key);
/* A peer has said whether its store is complete, or is gone. */
void br_kv_health_on_peer(struct br_kv *kv, bruit_node node, bool is_complete);
/* The current comparison has asked for all that differs. */
void br_kv_health_on_walked(struct br_kv *kv);
/* Logs that the store is filling up, if that is news. */
void br_kv_health_warn_of_filling(struct br_kv *kv);
/* Tells module/service if br_kv_lacks_room() has changed. */
void br_kv_health_review_room(struct br_kv *kv);
/* A peer lacks a large value, and cannot hold it. It counts as a member that refuses writes. */
void br_kv_health_withheld(struct br_kv *kv, bruit_node peer);
/* A comparison with `node` is complete, and its context is merged. */
void br_kv_health_synced(struct br_kv *kv, bruit_node node, bool is_peer_complete);
void br_kv_health_on_member(struct br_kv *kv, bruit_node node, uint32_t changes);
/* Have we refused keys that only a failed member may hold? */
bool br_kv_health_has_lost_keys(const struct br_kv *kv);

/* What peers announce: a write, their number of keys, and BR_KV_FULL. */
void br_kv_health_on_dot(struct br_kv *kv, struct br_kv_dot dot);
void br_kv_health_on_keys(struct br_kv *kv, bruit_node from, uint64_t count);
void br_kv_health_on_full(struct br_kv *kv, bruit_node from, struct br_reader *r);

bruit_time br_kv_health_deadline(const struct br_kv *kv);
void br_kv_health_tick(struct br_kv *kv);

/* A peer that refuses writes at present, or 0. */
bruit_node br_kv_health_full_peer(const struct br_kv *kv);
/* Fills the fields of `out` about sync, limits and clocks. */
void br_kv_health_report(const struct br_kv *kv, struct bruit_kv_stat *out);

/* ---- clock_skew.c ---- */

/* A peer has sent its wall time (0: unknown), or the message BR_KV_CLOCK. */
void br_kv_health_on_clock(struct br_kv *kv, bruit_node from, uint64_t wall_ms);
void br_kv_health_on_clock_message(struct br_kv *kv, bruit_node from, struct br_reader *r);
/* Seconds by which the clock of `clock_node` is ahead of ours; 0 if it is near enough, or that peer is gone. */
int64_t br_kv_peer_clock_error(const struct br_kv *kv);
/* Call this at `clock_check_at`. */
void br_kv_check_clock_again(struct br_kv *kv);

#endif
