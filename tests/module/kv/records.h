/* Words for the tests that read the disk of n0, restart it alone, or disturb it. Each program includes this once. */
#ifndef BR_TEST_ENGINE_KV_RECORDS_H
#define BR_TEST_ENGINE_KV_RECORDS_H

#include "module/kv/puppets.h"

static inline const struct world_record *find_record(struct bruit_bytes key)
{
    world_run(w, 250 * MS);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        if (br_bytes_equal(br_bytes(w->nodes[0].records[i].bytes, w->nodes[0].records[i].key_size), key))
            return &w->nodes[0].records[i];
    return NULL;
}

static inline bool is_recorded(const char *key)
{
    return find_record(bruit_text(key)) != NULL;
}

static inline unsigned count_records(char letter)
{
    unsigned count = 0;
    world_run(w, 250 * MS);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        count += w->nodes[0].records[i].bytes[0] == (uint8_t)letter;
    return count;
}

static inline void restart(void)
{
    world_run(w, 250 * MS);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    engine = w->nodes[0].engine;
    world_settle(w, 0);
}

static inline bool has_seen(struct br_kv_dot dot)
{
    return br_kv_context_covers(&br_kv_of(engine)->store.context, dot);
}

/* Like begin(), but quicker: n0 compares with nobody. */
static inline void meet(uint32_t peers)
{
    if (w->count == 0)
        start_alone();
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, peers);
}

/* Like say(), but no time passes, and the link of the puppet need not be open. */
static inline void hand(uint32_t node)
{
    assert_false(out.failed);
    bruit_host_input(br_kv_of(engine)->host, w->now);
    br_kv_dispatch(br_kv_of(engine), member_of(node), br_writer_bytes(&out));
    world_settle(w, 0);
}

/* Puts the record in `out` on the disk, for the next start. */
static inline void plant_record(struct bruit_bytes key)
{
    uint64_t token;
    assert_int_equal(bruit_host_store(br_kv_of(engine)->host, key, br_writer_bytes(&out), &token), 0);
    world_settle(w, 0);
}

/* A disk of release 0.2 with one value of the actor 5, which its peers have seen. It was last compared `age` ago. */
static inline void plant_old_disk(int64_t age)
{
    w->has_disks = w->config.has_store = true;
    start_alone();
    w->nodes[0].loads_other_records = true;
    br_writer_init(&out, buffer, sizeof buffer);
    br_kv_write_key_record(&out, &(struct br_kv_key_record){.sibling_count = 1});
    br_kv_write_item(&out, &(struct br_kv_write){.dot = {5, 1}, .hlc = 1}, false);
    plant_record(bruit_text("kold"));
    br_writer_init(&out, buffer, sizeof buffer);
    uint64_t restart_at = UINT64_C(1700000000) * S + w->now + 250 * MS;
    br_kv_write_actor_record(&out, &(struct br_kv_actor_record){5, 1, (restart_at - (uint64_t)age) / MS});
    plant_record(bruit_text("a"));
}

static inline void begin_write(struct br_kv_write write, uint64_t ack)
{
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){.ack = ack});
    br_kv_write_item(&out, &write, true);
    if (ack != 0)
        write_name(1);
}

static inline void tell(struct br_kv_write write)
{
    begin_write(write, 0);
    say(1);
}

/* A push which says that the write `dot` of a key was replaced or deleted. */
static inline void begin_gone(const char *key, struct br_kv_dot dot)
{
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){bruit_text(key), &dot, 1, 0});
}

/* An answer to the open question of a comparison that n0 leads. */
static inline void begin_answer(uint32_t node, enum br_kv_kind kind, uint8_t flags)
{
    begin_session(node, kind, br_kv_of(engine)->sync.id, ANSWER | flags);
}

/* The peer differs from n0, has so many keys and this archive, and has seen the writes up to `seen`. */
static inline void begin_context(uint8_t flags, uint64_t key_count, uint64_t archive, struct br_kv_dot seen)
{
    begin_answer(1, BR_KV_CONTEXT, flags);
    br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1, .key_count = key_count});
    write_archive_sum(archive);
    br_write_u16(&out, BR_KV_VERSION << 8 | 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = seen.actor, .base = seen.counter});
}

/* The peer has the keys with these hashes, and no others. */
static inline void begin_leaves(const struct br_kv_leaf *leaves, uint32_t count)
{
    begin_answer(1, BR_KV_LEAVES, 0);
    br_write_u8(&out, BR_KV_IS_LEAF);
    br_kv_write_leaf_head(&out, &(struct br_kv_leaf_head){.key_count = count});
    for (uint32_t i = 0; i < count; i++)
        br_kv_write_leaf(&out, (struct br_kv_path){0}, &leaves[i]);
}

/* Says that the first child of the path differs, and returns that. */
static inline struct br_kv_path answer_archive_branch(struct br_kv_path path)
{
    begin_answer(1, BR_KV_ARCHIVE, 0);
    br_kv_write_path(&out, path);
    br_write_u8(&out, 0);
    br_write_u16(&out, 1);
    br_write_u64(&out, 77);
    hand(1);
    return path.depth < 16 ? br_kv_path_child(path, 0) : path;
}

/* Returns when n0 has seen the failure of the peer, or its return. */
static inline void set_reachable(uint32_t node, bool is_reachable)
{
    for (uint32_t other = 0; other < w->count; other++)
        world_cut(w, node, other, !is_reachable);
    assert_true(!is_reachable || world_join(w, node, 0) == 0);
    assert_true(world_wait_state(w, 0, node, is_reachable ? BRUIT_ALIVE : BRUIT_DEAD, 120 * S));
}

static inline void tell_empty_delete(struct br_kv_dot dot)
{
    tell((struct br_kv_write){.key = bruit_text("nothing"), .dot = dot, .hlc = 1, .is_delete = true});
}

#endif
