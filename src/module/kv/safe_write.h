/* The rule for the writes of programs that can wait: whether such a write may be made now, and who must hold it. */
#ifndef BR_MODULE_KV_SAFE_WRITE_H
#define BR_MODULE_KV_SAFE_WRITE_H

#include <bruit/kv.h>

struct br_kv;

/* The writers that have been told BRUIT_KV_AGAIN, and have not had BRUIT_EVENT_KV_AGAIN since. */
struct br_kv_writers {
    bruit_time wake_at; /* the first of them gives up then; BRUIT_NEVER: there are none */
    bool awaits_sync, awaits_room;
};

/* The rows of K39, of which the first that fits decides. */
enum br_kv_safe_standing {
    BR_KV_SAFE_UNSYNCED,
    BR_KV_SAFE_WITH_PEER,
    BR_KV_SAFE_CUT_OFF,
    BR_KV_SAFE_GUEST,
    BR_KV_SAFE_ALONE,
};
enum br_kv_safe_standing br_kv_safe_standing(const struct br_kv *kv);
/* Would a plain write fail if all other live stores had gone? Never with options.ack 1. */
bool br_kv_safe_fails_alone(const struct br_kv *kv);

/* What a write waits for once it is made. */
struct br_kv_awaited {
    uint32_t ack;
    bruit_time timeout; /* as `ack_timeout` */
    bool needs_copy;    /* by copies.c, in place of `ack` */
};

/*
 * These are the two steps of the rule, for a write with a policy. Between them the caller looks at the key. Both return
 * 0, BRUIT_KV_AGAIN or the error of the write.
 */
int br_kv_safe_await_sync(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral);
int br_kv_safe_admit(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral, struct br_kv_awaited *out);

bruit_time br_kv_safe_deadline(const struct br_kv *kv);
void br_kv_safe_tick(struct br_kv *kv);

#endif
