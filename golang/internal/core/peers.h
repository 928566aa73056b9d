/* Lists members for peers.go in one call, because each call of C costs Go as much as reading a member does. */
#ifndef BR_GO_PEERS_H
#define BR_GO_PEERS_H

#include "codec/serf.h"
#include "text/blob.h"

#include <bruit/bruit.h>
#include <stdlib.h>

struct go_peer {
    struct bruit_status_member member;
    uint32_t life, first_tag, tag_count;
    bool has_tags;
};

/* All texts point into the engine. */
struct go_peers {
    struct br_blob peers; /* struct go_peer */
    struct br_blob tags;  /* struct br_serf_tag */
    struct br_blob order; /* pointers to the peers */
};

/* Each of these replaces the contents of `list`. `is_plain` says that the engine is in a memberlist cluster. */
void br_go_read_all_peers(struct go_peers *list, struct bruit_engine *engine, bool is_only_live, bool is_plain);
void br_go_read_one_peer(struct go_peers *list, struct bruit_engine *engine, bruit_node node, bool is_plain);
void br_go_read_event_peer(struct go_peers *list, struct bruit_engine *engine, const struct bruit_event *event);

/* `texts` has the key and the value of each tag, and `sizes` their sizes. Returns as bruit_owner_find_among(). */
int br_go_read_owner_peers(struct go_peers *list, struct bruit_engine *engine, const char *key, size_t key_size,
                           size_t count, const uint8_t *texts, const size_t *sizes, size_t tag_count);

#endif
