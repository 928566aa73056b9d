/*
 * The record "r" on the disk, which lets ephemeral keys outlast an announced restart; see ephemeral.h.
 *
 * An announced restart writes the record, and a process that finds it has that run ID from its first moment. Every
 * other process draws a new one. The record also says whether the initial sync has yet to end.
 */
#include "module/kv/core.h"

/*
 * Before an announced restart we write the disk record "r" for our next process. Its low 24 bits are the run ID whose
 * ephemeral keys that process keeps; 0 means those of any run ID. The high bits are flags.
 */
#define RECORD_LIFE 0xffffffu
#define RECORD_UNSYNCED (UINT32_C(1) << 29) /* `awaits_first_sync` */
#define RECORD_NO_LIFE (UINT32_C(1) << 30)  /* the process had no run ID: link monitoring was off */

/* A disk of release 0.3 has a time in this record. That counts as no run ID, and begins a migration. */
int br_kv_ephemeral_load(struct br_kv *kv, struct bruit_bytes value)
{
    if (value.size != 9 || value.data[0] != BR_KV_VERSION)
        return BRUIT_EFORMAT;
    uint64_t content = br_load_u64(value.data + 1);
    uint32_t word = content <= UINT32_MAX ? (uint32_t)content : 0;
    kv->owned.record = BR_KV_RESTART_FOUND;
    kv->owned.is_continued = true;
    kv->owned.awaits_first_sync = (word & RECORD_UNSYNCED) != 0;
    br_host_continue_life(kv->host, word & RECORD_LIFE);
    if ((word & (RECORD_LIFE | RECORD_NO_LIFE)) == 0 || (word & RECORD_LIFE) != br_kv_run_id(kv))
        br_kv_ephemeral_set_migrating(kv, true);
    return 0;
}

/*
 * While some of our values still carry earlier run IDs, we save no run ID. That tells the next process to keep them
 * all, and to go on rewriting them.
 */
void br_kv_ephemeral_save(struct br_kv *kv)
{
    const struct br_kv_ephemeral *o = &kv->owned;
    uint8_t bytes[9] = {BR_KV_VERSION};
    uint32_t life = o->migrates_until != 0 ? 0 : br_kv_run_id(kv) != 0 ? br_kv_run_id(kv) : RECORD_NO_LIFE;
    bool is_unsynced = o->awaits_first_sync && (br_kv_catchup_is_awaited(kv) || br_kv_catchup_has_given_up(kv));
    br_store_u64(bytes + 1, life | (is_unsynced ? RECORD_UNSYNCED : 0));
    if (o->record == BR_KV_RESTART_WRITTEN)
        br_kv_disk_save_restart(&kv->disk, br_bytes(bytes, sizeof bytes));
    else if (o->record == BR_KV_RESTART_DELETED)
        br_kv_disk_save_restart(&kv->disk, br_bytes(NULL, 0));
}

void br_kv_ephemeral_on_restart(struct br_kv *kv)
{
    kv->owned.record = BR_KV_RESTART_WRITTEN;
    br_kv_ephemeral_save(kv);
}

void br_kv_ephemeral_on_leave(struct br_kv *kv)
{
    if (kv->owned.record == BR_KV_RESTART_NONE)
        return;
    kv->owned.record = BR_KV_RESTART_DELETED;
    br_kv_ephemeral_save(kv);
}

/* The initial sync counts as over for a store that has given up, although it may go on for a day. The store serves
 * meanwhile, so values that others write in our name are meant for this process. */
void br_kv_ephemeral_review_first_sync(struct br_kv *kv)
{
    if (!kv->owned.awaits_first_sync || !kv->owned.has_compared ||
        (br_kv_catchup_is_active(kv) && !br_kv_catchup_has_given_up(kv)))
        return;
    kv->owned.awaits_first_sync = false;
    if (kv->owned.record == BR_KV_RESTART_WRITTEN)
        br_kv_ephemeral_save(kv);
}

void br_kv_ephemeral_on_compared(struct br_kv *kv)
{
    kv->owned.has_compared = true;
    br_kv_ephemeral_review_first_sync(kv);
}

/* Ends the initial sync of a store that is not catching up. Otherwise the comparison after a partition would count
 * as that sync, and we would end the values that others have written for us meanwhile. */
void br_kv_ephemeral_on_separation(struct br_kv *kv)
{
    if (!br_kv_catchup_is_active(kv))
        br_kv_ephemeral_on_compared(kv);
}
