/*
 * The gate: may a read be answered? Since 0.8.
 *
 * bruit_kv_get() and its like give what this member holds, also if the member knows that this may be false. Read first,
 * tell the gate what you found, and pass the answer on only if it returns 0. The agent, DNS, <bruit/thread.h>, Python
 * and Go all do so. docs/concepts/partitions.md shows the table.
 */
#ifndef BRUIT_GATE_H
#define BRUIT_GATE_H

#include <bruit/engine.h>

#ifdef __cplusplus
extern "C" {
#endif

enum bruit_read {
    BRUIT_READ_KEY = 0,   /* the values of the key `name` */
    BRUIT_READ_KEYS,      /* the keys that begin with `name` */
    BRUIT_READ_SERVICES,  /* services, instances or checks */
    BRUIT_READ_MEMBERS,   /* what follows from the list of members, such as the owners of a key */
    BRUIT_READ_AGGREGATE, /* an aggregate or a top list */
};

/* The read has found nothing, so its answer would say that there is nothing. */
#define BRUIT_READ_EMPTY 1u
/* The read has found no healthy instance, but some were healthy when this member last reached them. */
#define BRUIT_READ_OUT_OF_REACH 2u
/* The reader takes what the member last knew. This never passes the initial sync, and never denies a key or service. */
#define BRUIT_READ_STALE 4u

/*
 * `name` counts only for keys. Returns 0 if the read may be answered, or
 *   BRUIT_EBUSY         wait: the member has not got the cluster's state yet, or another process has got its name.
 *                       Ask again after BRUIT_EVENT_KV_SYNCED; for an aggregate, after a few milliseconds
 *   BRUIT_EFULL         the store has had no room for something that the answer may need
 *   BRUIT_EUNREACHABLE  the member is in the minority of a partition
 *   BRUIT_EEXPIRED, BRUIT_EREVOKED  the member is shut out: see bruit_tls_standing()
 * Cost: a few comparisons; a lookup of the key while the store is unsynced or full.
 */
BRUIT_API int bruit_gate(const struct bruit_engine *engine, enum bruit_read read, struct bruit_bytes name,
                         uint32_t flags);

#ifdef __cplusplus
}
#endif

#endif
