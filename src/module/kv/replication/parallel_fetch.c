/*
 * Fetches keys from several holders at once, while a comparison with one peer finds that we lack many.
 *
 * The peer's leaves say which keys we lack, and give the state of each. A *mirror* is any other peer. It gets a share
 * of these keys as an ordinary question. We take its answer for a key only if that has exactly the peer's state. The
 * key is then equal to the peer's, as the comparison requires, so a mirror that is behind or stale does no harm. All
 * other keys go back to the comparison, which asks the peer.
 */
#include "base/check.h"
#include "module/kv/core.h"

/* With fewer missing keys, one answer of the peer usually brings them all. */
#define MISSING_KEYS_MIN 256
#define SHARE_MAX 1024
#define MIRROR_TIMEOUT BRUIT_SECOND

struct br_kv_mirror {
    bruit_node node; /* 0: dismissed */
    uint32_t id;     /* of the open question, which exists while `count` is above 0 */
    bruit_time deadline;
    uint32_t count;
    struct br_kv_wanted share[SHARE_MAX];
};

static bool is_mirror_or_peer(const struct br_kv_sync *sync, bruit_node node)
{
    for (uint32_t i = 0; i < sync->mirror_count; i++)
        if (sync->mirrors[i]->node == node)
            return true;
    return node == sync->node;
}

void br_kv_mirrors_choose(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    BR_ASSERT(sync->mirror_count == 0);
    if (sync->digest.key_count < sync->ours.key_count + MISSING_KEYS_MIN)
        return;
    for (uint32_t draw = 0; draw < 4 * BR_KV_MIRRORS_MAX && sync->mirror_count < BR_KV_MIRRORS_MAX; draw++) {
        bruit_node node = br_kv_random_peer(kv);
        struct br_kv_mirror *mirror =
            is_mirror_or_peer(sync, node) ? NULL : br_alloc_new(kv->alloc, sizeof *mirror);
        if (mirror == NULL)
            continue;
        mirror->node = node;
        sync->mirrors[sync->mirror_count++] = mirror;
    }
}

void br_kv_mirrors_release(struct br_kv *kv)
{
    while (kv->sync.mirror_count > 0)
        br_alloc_free(kv->alloc, kv->sync.mirrors[--kv->sync.mirror_count], sizeof(struct br_kv_mirror));
}

static void return_share(struct br_kv *kv, struct br_kv_mirror *mirror)
{
    while (mirror->count > 0)
        br_kv_sync_queue_key(kv, mirror->share[--mirror->count]);
}

/* Moves up to `most` keys from the comparison to the mirror, and asks it for them. */
static void ask_mirror(struct br_kv *kv, struct br_kv_mirror *mirror, uint32_t most)
{
    BR_ASSERT(most <= SHARE_MAX);
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w = br_kv_scratch_writer(kv, BR_KV_CHUNK);
    uint32_t kept = 0;
    mirror->id = (uint32_t)bruit_host_random(kv->host) | 1; /* 0 would mean a fetch after an announcement */
    mirror->deadline = br_time_add(br_kv_now(kv), MIRROR_TIMEOUT);
    br_kv_begin_session(kv, &w, BR_KV_WANT, mirror->id, sync->bulk);
    for (uint32_t i = 0; i < sync->wanted_count; i++) {
        struct br_kv_wanted wanted = sync->wanted[i];
        if (mirror->count < most && wanted.state != 0 && !wanted.is_asked) {
            mirror->share[mirror->count++] = wanted;
            br_kv_write_want(&w, &(struct br_kv_want){.hash = wanted.hash});
        } else {
            sync->wanted[kept++] = wanted;
        }
    }
    sync->wanted_count = kept;
    if (mirror->count > 0 && !w.failed && br_kv_send(kv, mirror->node, br_writer_bytes(&w)) == 0)
        br_kv_budget_take(&kv->budget, br_writer_size(&w));
    else
        return_share(kv, mirror);
}

void br_kv_mirrors_ask(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    uint32_t share = sync->wanted_count / (sync->mirror_count + 1);
    uint32_t most = sync->bulk != 0 ? SHARE_MAX : BR_KV_WANTS_MAX;
    for (uint32_t i = 0; i < sync->mirror_count && share > 0; i++)
        if (sync->mirrors[i]->node != 0 && sync->mirrors[i]->count == 0)
            ask_mirror(kv, sync->mirrors[i], share < most ? share : most);
}

/* Merges a key if we lack it, and the mirror holds exactly the values that the peer has listed. */
static bool merge_mirrored_key(struct br_kv *kv, const struct br_kv_wanted *wanted,
                               const struct br_kv_state *key)
{
    uint64_t version = 0;
    for (uint32_t i = 0; i < key->write_count; i++) {
        if (key->writes[i].is_delete)
            return false; /* the state does not cover tombstones */
        version ^= br_kv_sibling_hash(wanted->hash, key->writes[i].dot, key->writes[i].hlc);
    }
    if (br_kv_short(version, kv->sync.salt) != wanted->state ||
        br_kv_store_has(&kv->store, br_kv_store_find(&kv->store, key->key)) ||
        br_kv_apply_key(kv, key, false) != 0)
        return false;
    uint32_t slot = br_kv_store_find(&kv->store, key->key);
    return slot != BR_KV_NONE && br_kv_store_version(&kv->store, slot) == version;
}

/* An answer has its keys in the order of the question. */
struct mirror_answer {
    struct br_kv_mirror *mirror;
    uint32_t next; /* the keys of the share before this one are merged, or back in the comparison */
    uint32_t merged;
};

static void on_mirrored_key(struct br_kv *kv, struct br_kv_state *key, void *context)
{
    struct mirror_answer *answer = context;
    uint64_t hash = br_kv_hash(key->key);
    for (bool is_found = false; !is_found && answer->next < answer->mirror->count;) {
        const struct br_kv_wanted *wanted = &answer->mirror->share[answer->next++];
        is_found = wanted->hash == hash;
        if (is_found && merge_mirrored_key(kv, wanted, key))
            answer->merged++;
        else
            br_kv_sync_queue_key(kv, (struct br_kv_wanted){.hash = wanted->hash, .by_hash = true});
    }
}

bool br_kv_mirrors_on_keys(struct br_kv *kv, bruit_node from, uint64_t id, struct br_reader *r)
{
    for (uint32_t i = 0; i < kv->sync.mirror_count; i++) {
        struct br_kv_mirror *mirror = kv->sync.mirrors[i];
        struct mirror_answer answer = {.mirror = mirror};
        if (mirror->node != from || mirror->id != id || mirror->count == 0)
            continue;
        br_kv_expect_large(kv, from, br_reader_left(r));
        if (!br_kv_read_keys(kv, r, on_mirrored_key, &answer) || 2 * answer.merged <= answer.next)
            mirror->node = 0; /* it costs more than it brings */
        mirror->count -= answer.next;
        memmove(mirror->share, mirror->share + answer.next, mirror->count * sizeof *mirror->share);
        return_share(kv, mirror);
        return true;
    }
    return false;
}

bruit_time br_kv_mirrors_deadline(const struct br_kv *kv)
{
    bruit_time deadline = BRUIT_NEVER;
    for (uint32_t i = 0; i < kv->sync.mirror_count; i++)
        if (kv->sync.mirrors[i]->count > 0)
            deadline = br_time_min(deadline, kv->sync.mirrors[i]->deadline);
    return deadline;
}

void br_kv_mirrors_expire(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->sync.mirror_count; i++) {
        struct br_kv_mirror *mirror = kv->sync.mirrors[i];
        if (mirror->count > 0 && mirror->deadline <= br_kv_now(kv)) {
            mirror->node = 0;
            return_share(kv, mirror);
        }
    }
}
