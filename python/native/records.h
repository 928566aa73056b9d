/* Members and events in MessagePack, as python/src/bruit/_events.py reads them. */
#ifndef BR_PYTHON_RECORDS_H
#define BR_PYTHON_RECORDS_H

#include "text/pack.h"

#include <bruit/bruit.h>

/* Begins the array [kind, ...]; the caller adds `count` items. */
void br_py_pack_head(struct br_blob *out, const char *kind, size_t count);

/* Unlike br_pack_bin(), this never writes nil. */
void br_py_pack_bytes(struct br_blob *out, struct bruit_bytes bytes);

/* "ip:port" */
void br_py_pack_addr(struct br_blob *out, const struct bruit_addr *addr);

/* Whether the engine is in a plain memberlist cluster, and so lacks Serf's table of members. */
bool br_py_is_plain(const struct bruit_engine *engine);

/* Fills `out` from Serf's table, or else from the engine's. Returns 0, or BRUIT_ENOENT. */
int br_py_find_member(const struct bruit_engine *engine, bruit_node node, struct bruit_status_member *out);

/* Begins `out` with the head of an array whose size is not known yet, and sets that size. */
#define BR_PY_ARRAY_HEAD 5
void br_py_begin_array(struct br_blob *out);
void br_py_end_array(struct br_blob *out, uint32_t count);

/* The fields of a Peer. */
void br_py_pack_member(struct br_blob *out, const struct bruit_engine *engine,
                       const struct bruit_status_member *member);

/* Writes nothing for an event that Python does not use. */
void br_py_pack_event(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event);

#endif
