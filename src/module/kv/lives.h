/* Which of the values that are owned under our name belong to this life. */
#ifndef BR_MODULE_KV_LIVES_H
#define BR_MODULE_KV_LIVES_H

#include "codec/kv.h"

struct br_kv;

/* An announced restart mostly adds one life. Beyond this number we keep the values of any life until a crash. */
#define BR_KV_LIVES_MAX 32

struct br_kv_lives {
    uint32_t first;       /* the life with which this process has started; 0: it does not watch */
    uint32_t predecessor; /* the life of the process that wrote the record "r"; 0: unknown */
    uint32_t earlier[BR_KV_LIVES_MAX]; /* other lives whose values that process has kept */
    uint32_t earlier_count;
    uint32_t saved_word;      /* what we have written into "r"; 0: nothing */
    bruit_time doubted_since; /* a rival could have won our name since then; or BRUIT_NEVER */
    bruit_time sure_at;       /* the name is known to be ours from then on */
    bruit_time reviewed_at;   /* when these two were last brought up to date */
    bruit_time hides_until;   /* an ended value of ours waits for its removal, unless this has passed */
    bool is_continued;    /* this process keeps all values of the one that wrote the disk */
    bool is_unused;       /* the disk still has the record "r" of that one */
    bool has_announced;   /* this process has announced a restart */
    bool continues_unsynced; /* no process of this row of restarts has been synced */
    bool is_restarting;   /* the next one is to keep ours */
    bool lacks_own_writes; /* the disk has failed in this row of restarts, so only peers may have some writes */
    bool has_unmarked;    /* the disk's queue has had no room to mark an ended value */
    bool has_compared;    /* a comparison has gone through all keys */
    bool has_first_sync_ended;
};

void br_kv_lives_init(struct br_kv *kv);
/* Loads the record "r". Returns 0, or BRUIT_EFORMAT. */
int br_kv_lives_load(struct br_kv *kv, struct bruit_bytes value);
/* Loads the record of the earlier lives, whose dots have their numbers as counters. Returns 0, or BRUIT_EFORMAT. */
int br_kv_lives_load_earlier(struct br_kv *kv, const struct br_kv_dot *dots, uint32_t count);
/* All records are loaded. */
void br_kv_lives_start(struct br_kv *kv);
/* This process is synced, or is about to write a value that it owns. So its end ends those it has continued. */
void br_kv_lives_on_serving(struct br_kv *kv);
void br_kv_lives_on_stall(struct br_kv *kv, bruit_time gap);
/* A leave ends our values, so it uses up any announcement: that of a predecessor, and our own. */
void br_kv_lives_on_leave(struct br_kv *kv);
/* Call this at each tick, and after each comparison; `has_compared`: that has gone through all keys. */
void br_kv_lives_review_first_sync(struct br_kv *kv, bool has_compared);
/* We have lost touch with a peer, or were stalled in company. That ends the first sync of a store that awaits none. */
void br_kv_lives_on_separation(struct br_kv *kv);
/* May this process take over the life `number`, which the cluster says has announced a restart? */
bool br_kv_lives_may_take_over(const void *self, uint32_t number);
/*
 * Marks our ended values on the disk, as far as its queue has room: each mark writes a whole record. Call it again
 * while `has_unmarked` is set. Returns whether we own a value that has not ended.
 */
bool br_kv_lives_mark_ended(struct br_kv *kv);
/* We announce a restart. */
void br_kv_lives_on_restart(struct br_kv *kv);
/* Writes the record "r" if we have announced a restart, and otherwise deletes it once it is used. */
void br_kv_lives_save(struct br_kv *kv);

/* 0 if we may delete the values of earlier lives now, and otherwise after how long to ask again. */
bruit_time br_kv_lives_wait_to_delete(struct br_kv *kv);

/* The life that a value names. */
struct br_kv_owner_life br_kv_named_life(const struct br_kv *kv, uint32_t sibling);
/* The life that our write for the member `owner` names. */
struct br_kv_owner_life br_kv_life_of_owner(const struct br_kv *kv, struct bruit_bytes owner);
/* A peer's write has been merged. `is_fresh`: it came as a new write, and not by a comparison. */
void br_kv_lives_on_write(struct br_kv *kv, const struct br_kv_write *write, bool is_fresh);

#endif
