/* Counts the writes that a peer has not seen, among those that a flush (flush.c) must deliver. */
#ifndef BR_MODULE_KV_REPLICATION_UNSEEN_H
#define BR_MODULE_KV_REPLICATION_UNSEEN_H

#include "module/kv/core.h"

/* What a peer has shown of its store. */
struct br_kv_peer_context {
    struct br_kv_digest digest;
    struct br_kv_context listed;
    bool is_incomplete;
    bool lacks_removal;
    uint64_t archive; /* the sum; 0: it is empty */
};

/* We see only the sum of the peer's archive. So we know what it has there only if that is our sum. */
bool br_kv_shares_archive(const struct br_kv *kv, const struct br_kv_peer_context *theirs);
/* How many of the writes of one actor, up to `last`, the peer lacks. */
uint64_t br_kv_count_unseen_of(const struct br_kv *kv, const struct br_kv_peer_context *theirs, struct br_kv_dot last);
/* The same for all that we owe. An archive that differs counts as one write, if nothing else is missing. */
uint64_t br_kv_count_unseen(const struct br_kv *kv, const struct br_kv_peer_context *theirs);

#endif
