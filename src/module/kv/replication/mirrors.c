/*
 * Fetches keys from several holders at once, while a comparison with one peer finds that we lack many.
 *
 * The peer's leaves say which keys we lack, and give the state of each. A *mirror* is any other peer. It gets a share
 * of these keys as an ordinary question. We take its answer for a key only if that has exactly the peer's state. The
 * key is then equal to the peer's, as the comparison requires, so a mirror that is behind or stale does no harm. All
 * other keys go back to the comparison, which asks the peer.
 *
 * Mirrors come from the peer's zone, so they are as near as the peer, and their bytes cost no more.
 */
#include "module/kv/core.h"

/* We ask no mirrors for fewer missing keys, because one answer of the peer usually brings them all. */
#define MISSING_KEYS_MIN 256
#define SHARE_MAX 1024

bool br_kv_share_zone(const struct br_kv *kv, bruit_node a, bruit_node b)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return br_bytes_equal(bruit_member_zone(engine, a), bruit_member_zone(engine, b));
}

uint32_t br_kv_draw_from_zone(struct br_kv *kv, bruit_node member, bruit_node *drawn, uint32_t most)
{
    uint32_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        if (node == kv->sync.node || (member != 0 && !br_kv_share_zone(kv, member, node)))
            continue;
        uint64_t place = count < most ? count : bruit_host_random_below(kv->host, count + 1);
        count++;
        if (place < most)
            drawn[place] = node;
    }
    return count < most ? count : most;
}

static bool lacks_many_keys(const struct br_kv_sync *sync)
{
    return sync->digest.key_count >= sync->ours.key_count + MISSING_KEYS_MIN || sync->wanted_count >= MISSING_KEYS_MIN;
}

bool br_kv_lacks_much(const struct br_kv *kv)
{
    return lacks_many_keys(&kv->sync) || kv->sync.fetched_bytes > BR_KV_CHUNK / 2;
}

void br_kv_mirrors_choose(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bruit_node drawn[BR_KV_MIRRORS_MAX], self = br_kv_self(kv);
    if (sync->mirror_count > 0 || !lacks_many_keys(sync))
        return;
    sync->mirror_count = br_kv_draw_from_zone(kv, sync->node, drawn, BR_KV_MIRRORS_MAX);
    /*
     * If a far peer is alone in its zone, we draw from all zones. Otherwise a cluster in which each host is a zone
     * would have no mirrors.
     */
    if (sync->mirror_count == 0 && !br_kv_share_zone(kv, self, sync->node))
        sync->mirror_count = br_kv_draw_from_zone(kv, 0, drawn, BR_KV_MIRRORS_MAX);
    for (uint32_t i = 0; i < sync->mirror_count; i++)
        sync->suppliers[1 + i] = (struct br_kv_supplier){.node = drawn[i], .window = BR_KV_CHUNK};
    for (uint32_t i = 0; i <= sync->mirror_count; i++)
        br_kv_expect_large(kv, sync->suppliers[i].node, SIZE_MAX); /* the links open while we walk down the tree */
}

/* Moves up to `most` keys that a mirror may bring to the top of the stack, and returns their number. */
static uint32_t raise_share(struct br_kv_sync *sync, uint32_t most)
{
    uint32_t count = 0;
    for (uint32_t depth = 0; depth < sync->wanted_count && depth < 4 * SHARE_MAX && count < most; depth++) {
        struct br_kv_wanted *top = &sync->wanted[sync->wanted_count - 1], wanted = *(top - depth);
        if (wanted.state == 0)
            continue;
        *(top - depth) = *(top - count);
        *(top - count++) = wanted;
    }
    return count;
}

bool br_kv_mirrors_ask(struct br_kv *kv, uint32_t share)
{
    bool has_asked = false;
    for (uint32_t i = 1; i <= kv->sync.mirror_count; i++) {
        struct br_kv_supplier *mirror = &kv->sync.suppliers[i];
        /* On a short line TCP's slow start is brief, so we let a new mirror begin with the peer's window. */
        if (mirror->received == 0 && !br_kv_is_line_long(kv))
            mirror->window = kv->sync.suppliers[0].window;
        bool may_ask = br_kv_may_ask(kv, mirror) && br_host_try_line(kv->host, mirror->node, BR_LINE_IN) == 0;
        uint32_t count = may_ask ? raise_share(&kv->sync, share < SHARE_MAX ? share : SHARE_MAX) : 0;
        has_asked |= count > 0 && br_kv_ask_keys(kv, mirror, count);
    }
    return has_asked;
}

/* Merges a key if we lack it, and the mirror holds exactly the values that the peer has listed. */
static bool merge_mirrored_key(struct br_kv *kv, const struct br_kv_wanted *wanted, const struct br_kv_state *key)
{
    uint64_t version = 0;
    for (uint32_t i = 0; i < key->write_count; i++) {
        if (key->writes[i].is_delete)
            return false; /* `state` omits tombstones, so we cannot tell whether the peer has this one */
        version ^= br_kv_sibling_hash(wanted->hash, key->writes[i].dot, key->writes[i].hlc);
    }
    if (br_kv_short(version, kv->sync.salt) != wanted->state ||
        br_kv_store_has(&kv->store, br_kv_store_find(&kv->store, key->key)) || br_kv_apply_key(kv, key, false) != 0)
        return false;
    uint32_t slot = br_kv_store_find(&kv->store, key->key);
    return slot != BR_KV_NONE && br_kv_store_version(&kv->store, slot) == version;
}

/* An answer has its keys in the order of the question. */
struct mirror_answer {
    struct br_kv_question *question;
    uint32_t merged;
};

static void on_mirrored_key(struct br_kv *kv, struct br_kv_state *key, void *context)
{
    struct mirror_answer *answer = context;
    uint64_t hash = br_kv_hash(key->key);
    for (bool is_found = false; !is_found && answer->question->count > 0;) {
        const struct br_kv_wanted *wanted = &answer->question->items[--answer->question->count].key;
        is_found = wanted->hash == hash;
        if (is_found && (merge_mirrored_key(kv, wanted, key) || br_kv_sync_has_arrived(kv, wanted)))
            answer->merged++;
        else
            br_kv_sync_queue_key(kv, (struct br_kv_wanted){.hash = wanted->hash, .by_hash = true});
    }
}

void br_kv_mirrors_on_keys(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    struct mirror_answer answer = {.question = question};
    if (!br_kv_read_keys(kv, r, on_mirrored_key, &answer) || 2 * answer.merged <= question->capacity - question->count)
        br_kv_questions_dismiss(kv, question->supplier); /* this mirror brings too few of the peer's keys */
}
