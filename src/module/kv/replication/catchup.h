/* What the three files of catching up share: catchup.c, sources.c and disk_marks.c. replication.h has what others
 * call. */
#ifndef BR_MODULE_KV_REPLICATION_CATCHUP_H
#define BR_MODULE_KV_REPLICATION_CATCHUP_H

#include "module/kv/core.h"

/* A store gives up waiting for its initial sync, and serves, after this time without progress. */
#define BR_KV_GIVE_UP (30 * BRUIT_SECOND)
/* Between two rounds of pings. */
#define BR_KV_ROUND (200 * BRUIT_MILLISECOND)

/* ---- catchup.c ---- */

/* Does nothing if the store is catching up, or has done so. */
void br_kv_catchup_begin(struct br_kv *kv);
bool br_kv_knows_others(const struct br_kv *kv);
bool br_kv_takes_census(const struct br_kv *kv);
bool br_kv_has_source(const struct br_kv *kv);

/* ---- disk_marks.c ---- */

void br_kv_unmark_if_complete(struct br_kv *kv);
bool br_kv_should_be_marked_last(const struct br_kv *kv);
void br_kv_review_last_mark(struct br_kv *kv);

#endif
