/*
 * The rule by which a plain write survives the loss of any one member (K39 to K45 of docs/spec/keys.md). The agent and
 * the libraries all write with a `policy`, so none of them knows the rule. The module cannot block them. It says
 * BRUIT_KV_AGAIN, and wakes them with an event when the obstacle is gone, or when the first of them must give up.
 *
 * Timer: that event.
 */
#include "base/check.h"
#include "base/text.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"

#include <bruit/status.h>

/* A write that is not plain waits at most so long for the initial sync, and at most half of its timeout. */
#define SAFE_SYNC_PATIENCE (3 * BRUIT_SECOND)
/* A write that has used up its timeout before it was made still gets so long for its confirmation. */
#define SAFE_TIME_LEFT_MIN (500 * BRUIT_MILLISECOND)
/* Writers leave so many requests free for a write that must follow another at once, such as the flags of a value. */
#define SAFE_SPARE_REQUESTS 8
#define SAFE_WAKE_AGAIN (100 * BRUIT_MILLISECOND)

#define SAFE_REMEDY \
    ". With ack=1 a write needs no other member, and the setting kv_ack=1 (or BRUIT_KV_ACK=1) makes that the default"

static bool has_other_store(const struct br_kv *kv)
{
    return bruit_host_is_peer(kv->host, kv->copies.holder) || br_kv_next_peer(kv, 0) != 0;
}

bool br_kv_safe_is_guest(const struct br_kv *kv)
{
    return kv->options.is_in_program != 0 && kv->disk.state == BR_KV_DISK_NONE && br_host_is_no_seed(kv->host);
}

static enum br_kv_safe_standing standing_with(const struct br_kv *kv, bool has_peer)
{
    if (br_kv_catchup_is_awaited(kv))
        return BR_KV_SAFE_UNSYNCED;
    if (has_peer)
        return BR_KV_SAFE_WITH_PEER;
    if (bruit_is_cut_off(bruit_host_engine(kv->host)))
        return BR_KV_SAFE_CUT_OFF;
    return br_kv_safe_is_guest(kv) ? BR_KV_SAFE_GUEST : BR_KV_SAFE_ALONE;
}

enum br_kv_safe_standing br_kv_safe_standing(const struct br_kv *kv)
{
    return standing_with(kv, has_other_store(kv));
}

bool br_kv_safe_fails_alone(const struct br_kv *kv)
{
    return kv->options.ack != 1 && standing_with(kv, false) != BR_KV_SAFE_ALONE;
}

/* ------------------------------------------------------------------ one write */

static bool is_plain_write(const struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral)
{
    return how->ack == 0 && kv->options.ack != 1 && !is_ephemeral;
}

uint64_t br_kv_default_ack(const struct bruit_engine *engine)
{
    return br_kv_of(engine)->options.ack;
}

/* Interfaces pass a timeout of 0 as 1 ns. A program that gives it for a write without `ack` has set no limit. */
static bruit_time safe_timeout(const struct br_kv *kv, bruit_time timeout)
{
    return timeout > 1 ? timeout : kv->options.ack_timeout;
}

/* Returns whether the writer still waits. */
static bool let_writer_wait(struct br_kv *kv, const struct bruit_kv_write *how, bruit_time patience, bool *awaits)
{
    if (how->waited >= patience)
        return false;
    *awaits = true;
    kv->writers.wake_at = br_time_min(kv->writers.wake_at, br_time_add(br_kv_now(kv), patience - how->waited));
    return true;
}

/* A write before the sync would not replace the cluster's value, but become its sibling. */
int br_kv_safe_await_sync(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral)
{
    BR_ASSERT(how->policy != BRUIT_KV_AT_ONCE);
    if (!br_kv_catchup_is_awaited(kv))
        return 0;
    bruit_time timeout = safe_timeout(kv, how->ack_timeout);
    if (is_plain_write(kv, how, is_ephemeral))
        return let_writer_wait(kv, how, timeout, &kv->writers.awaits_sync) ? BRUIT_KV_AGAIN : BRUIT_EBUSY;
    /* The cluster's value would show again when an ephemeral or expiring one ends that has not replaced it. */
    bool needs_sync = how->ack > 1 || (how->lifetime != BRUIT_KV_PERMANENT && how->mode == BRUIT_KV_REPLACE);
    bruit_time patience = needs_sync && how->ack_timeout != 1 ? br_time_min(timeout / 2, SAFE_SYNC_PATIENCE) : 0;
    return let_writer_wait(kv, how, patience, &kv->writers.awaits_sync) ? BRUIT_KV_AGAIN : 0;
}

/* A client that repeats a delete after a timeout finds no value, and would take that to mean that the key is gone. */
int br_kv_safe_miss_key(struct br_kv *kv, struct bruit_bytes key, const struct bruit_kv_write *how)
{
    bruit_time timeout = safe_timeout(kv, how->ack_timeout);
    if (!is_plain_write(kv, how, false) || !br_kv_copies_may_lack_delete(kv, key))
        return BRUIT_ENOENT;
    if (how->waited >= timeout)
        return BRUIT_ETIMEOUT;
    bruit_time pause = br_time_min(timeout - how->waited, SAFE_WAKE_AGAIN);
    kv->writers.wake_at = br_time_min(kv->writers.wake_at, br_time_add(br_kv_now(kv), pause));
    return BRUIT_KV_AGAIN;
}

static bool lacks_room_for_write(const struct br_kv *kv, bool needs_copy)
{
    const struct br_kv_requests *requests = &kv->requests;
    if (requests->count - requests->copy_count >= BRUIT_KV_REQUESTS_MAX - SAFE_SPARE_REQUESTS ||
        br_kv_disk_is_busy(&kv->disk))
        return true;
    return needs_copy &&
           (requests->copy_count >= BR_KV_COPY_REQUESTS_MAX - SAFE_SPARE_REQUESTS || br_kv_copies_are_behind(kv));
}

bool br_kv_would_wait(struct bruit_engine *engine, struct bruit_bytes missing_key, bool is_plain)
{
    struct br_kv *kv = br_kv_of(engine);
    return missing_key.size > 0 ? is_plain && br_kv_copies_may_lack_delete(kv, missing_key)
                                : lacks_room_for_write(kv, is_plain);
}

int br_kv_safe_admit(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral, struct br_kv_awaited *out)
{
    BR_ASSERT(how->policy != BRUIT_KV_AT_ONCE);
    bool is_plain = is_plain_write(kv, how, is_ephemeral);
    enum br_kv_safe_standing standing = is_plain ? br_kv_safe_standing(kv) : BR_KV_SAFE_ALONE;
    bruit_time timeout = safe_timeout(kv, how->ack_timeout);
    BR_ASSERT(standing != BR_KV_SAFE_UNSYNCED);
    if (standing == BR_KV_SAFE_CUT_OFF || standing == BR_KV_SAFE_GUEST)
        return BRUIT_EUNREACHABLE;
    /* A writer whose time is up may use the spare room. If that is taken too, the write fails as the engine's does. */
    if (lacks_room_for_write(kv, is_plain) &&
        let_writer_wait(kv, how, timeout, is_plain ? &kv->writers.awaits_room_for_copy : &kv->writers.awaits_room))
        return BRUIT_KV_AGAIN;
    *out = (struct br_kv_awaited){.ack = how->ack, .timeout = how->ack_timeout};
    if (standing == BR_KV_SAFE_WITH_PEER) {
        out->timeout = timeout;
        out->needs_copy = how->ack_zones == 0;
        out->ack = how->ack_zones == 1 ? 2 : 0; /* we may be the holder of one zone ourselves, but not of two */
    }
    if (out->timeout != 0 && how->waited != BRUIT_NEVER && how->policy == BRUIT_KV_SAFE)
        out->timeout =
            br_time_max(br_time_since(how->waited, out->timeout), br_time_min(out->timeout, SAFE_TIME_LEFT_MIN));
    return out->needs_copy ? br_kv_copies_reserve(kv) : 0;
}

int bruit_kv_end_series(struct bruit_engine *engine, bruit_time began_at, bruit_time timeout, uint32_t *request,
                        bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    BR_ASSERT(request != NULL);
    if (kv == NULL)
        return br_module_missing(engine, &bruit_kv_module);
    bruit_host_input(kv->host, now);
    timeout = safe_timeout(kv, timeout);
    int status = br_kv_copies_reserve(kv);
    if (status != 0)
        return status;
    *request = br_kv_request_new_for_copy(kv, timeout);
    if (*request == 0)
        return BRUIT_EFULL;
    br_kv_copies_add_end(kv, began_at, *request, timeout);
    return 0;
}

/* ------------------------------------------------------------------ waking the writers */

bruit_time br_kv_safe_deadline(const struct br_kv *kv)
{
    const struct br_kv_writers *w = &kv->writers;
    bool may_go_on = (w->awaits_sync && (kv->is_leaving || !br_kv_catchup_is_awaited(kv))) ||
                     (w->awaits_room && (kv->is_leaving || !lacks_room_for_write(kv, false))) ||
                     (w->awaits_room_for_copy && (kv->is_leaving || !lacks_room_for_write(kv, true)));
    return may_go_on ? 0 : w->wake_at;
}

void br_kv_safe_tick(struct br_kv *kv)
{
    if (br_kv_safe_deadline(kv) > br_kv_now(kv))
        return;
    bool is_told = br_host_conclude(kv->host, &(struct bruit_event){.type = BRUIT_EVENT_KV_AGAIN}) == 0;
    kv->writers =
        (struct br_kv_writers){.wake_at = is_told ? BRUIT_NEVER : br_time_add(br_kv_now(kv), SAFE_WAKE_AGAIN)};
}

/* ------------------------------------------------------------------ sentences */

static void write_why_unsynced(const struct bruit_engine *engine, struct br_text *t)
{
    char obstacle[BRUIT_KV_WHY_MAX];
    br_text_string(t, "nothing was written, because this member has not got the state of the cluster yet: ");
    bool is_held_back = bruit_kv_is_held_back(engine, obstacle, sizeof obstacle);
    br_text_string(t, is_held_back ? obstacle : "check that its seeds run, and try again");
}

static void write_why_alone(const struct br_kv *kv, struct br_text *t)
{
    br_text_string(t, "nothing was written, because no other member could hold it: ");
    if (br_kv_safe_standing(kv) == BR_KV_SAFE_GUEST)
        br_text_string(t, "this member has no data directory, and reaches no store. Check that its seeds run");
    else
        br_text_string(t,
                       "this member is cut off. Check the network, or force-leave the members that are gone for good");
}

static void write_why_unconfirmed(const struct br_kv *kv, struct br_text *t)
{
    br_text_string(t,
                   "no other member has confirmed the write in time. It may still take effect: it is written here, ");
    br_text_string(t, br_kv_health_full_peer(kv) != 0 ? "but the store of another member is full: raise its kv_memory"
                                                      : "and goes on spreading");
}

bool bruit_kv_safe_text(const struct bruit_engine *engine, int error, char *text, size_t size)
{
    const struct br_kv *kv = br_kv_of(engine);
    struct br_text t;
    if (kv == NULL || (error != BRUIT_EBUSY && error != BRUIT_EUNREACHABLE && error != BRUIT_ETIMEOUT))
        return false;
    br_text_init(&t, text, size);
    if (error == BRUIT_EBUSY)
        write_why_unsynced(engine, &t);
    else if (error == BRUIT_EUNREACHABLE)
        write_why_alone(kv, &t);
    else
        write_why_unconfirmed(kv, &t);
    br_text_string(&t, SAFE_REMEDY);
    (void)br_text_end(&t); /* cut is fine: it is for people */
    return true;
}
