/* Hides the values of owners that are away, and shows them again when the owner is back. owners.c has the rule. */
#ifndef BR_MODULE_KV_OWNERS_H
#define BR_MODULE_KV_OWNERS_H

#include "base/buf.h"

struct br_kv;

struct br_kv_owners {
    struct br_kv_absent_owner *absent; /* owned; sorted by name */
    uint32_t count;
    uint32_t capacity;
    bruit_time review_at; /* of the absent owners */
    bruit_time walk_at;   /* the next walk over all owned values, which applies the phases of their owners */
    bruit_time awake_since;    /* our start, or the end of our last stall: no grace counts before it */
    bruit_time cut_changed_at; /* when a cut may last have begun or ended */
    uint32_t cursor;      /* the next sibling slot of the present walk; BR_KV_NONE: there is none */
};

void br_kv_owners_init(struct br_kv *kv);
void br_kv_owners_fini(struct br_kv *kv);
void br_kv_owners_verify(const struct br_kv *kv);

/* Sets the absence (codec/kv.h) of an owned value, also on the disk. False: the disk or the memory has no room now. */
bool br_kv_set_absence(struct br_kv *kv, uint32_t sibling, uint32_t absence);
/* Since when this value of another owner may be deleted for all members, or BRUIT_NEVER. */
bruit_time br_kv_owners_given_up_since(struct br_kv *kv, uint32_t sibling);
/* Has a force-leave at this member condemned the value? Its delete may have found no room then. */
bool br_kv_owners_is_forced_out(const struct br_kv *kv, uint32_t sibling);

void br_kv_owners_on_member(struct br_kv *kv, bruit_node node, uint32_t changes);
/* Two hooks of the module. */
void br_kv_owners_on_force_leave(void *self, struct bruit_bytes name);
void br_kv_owners_on_process(void *self, bruit_node node);
/* `is_settled`: the member serves, and has removed what its earlier lives have owned. */
void br_kv_owners_on_pong(struct br_kv *kv, bruit_node from, bool is_settled);
/* A comparison has ended complete. */
void br_kv_owners_on_compared(struct br_kv *kv);
void br_kv_owners_on_stall(struct br_kv *kv, bruit_time gap);
/* The store has got this value of another owner, by a write of ours or of a peer. */
void br_kv_owners_on_value(struct br_kv *kv, uint32_t sibling);
/* All records are loaded. */
void br_kv_owners_start(struct br_kv *kv);
/* We announce a restart. */
void br_kv_owners_on_restart(struct br_kv *kv);

bruit_time br_kv_owners_deadline(const struct br_kv *kv);
void br_kv_owners_tick(struct br_kv *kv);

#endif
