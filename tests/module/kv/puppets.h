/*
 * Words for the tests of kv's rules. n0 has the kv module, and the test plays its peers n1, n2, ... with puppets.
 * Each test program includes this once.
 */
#ifndef BR_TEST_ENGINE_KV_PUPPETS_H
#define BR_TEST_ENGINE_KV_PUPPETS_H

#include "engine/engine.h"
#include "module/kv/core.h"
#include "module/kv/publish.h"
#include "module/kv/replication.h"
#include "module/kv/store/map.h"
#include "module/kv/sync.h"
#include "support/kv.h"
#include "support/puppet.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define PEERS_MAX 4
#define THEIR_ACTOR 0x7777
#define SALT 99
#define LIFE 5
#define ANSWER (BR_KV_ANSWER | BR_KV_LAST)

/* The kinds of messages, and behind them those that a kind does not tell apart. */
enum { OFFER = (int)BR_KV_KIND_END + BR_KV_OFFER, PULL, BATCH, FULL, CLOCK, ASKED_WRITE, PING, TURN, KINDS };

/* The newest message of one kind that a peer has got. */
struct heard {
    unsigned count; /* since the test last looked */
    struct br_kv_session session;
    struct bruit_bytes name; /* in the session */
    uint32_t life;
    struct br_reader body;
    uint8_t bytes[BR_KV_BULK_MAX + 65536];
};

static struct world *w;
static struct bruit_engine *engine;
static struct bruit_kv_options options;
static struct heard heard[PEERS_MAX + 1][KINDS];
static uint8_t buffer[BR_KV_BULK_MAX], filler[BRUIT_KV_VALUE_MAX];
static struct br_writer out;
static struct br_kv_past past[BR_KV_PAST_MAX];

/* ---- hearing ---- */

static inline void sort_message(uint32_t node, struct bruit_bytes message)
{
    struct br_reader r;
    struct br_kv_session session = {0};
    struct bruit_bytes name = {0};
    br_reader_init(&r, br_bytes(message.data + 1, message.size - 1));
    unsigned kind = br_kv_read_head(&r);
    if (kind >= BR_KV_WANT) {
        br_kv_read_session(&r, &session);
        name = br_read_short(&r);
    }
    uint32_t life = session.flags & BR_KV_ANSWER ? br_read_u32(&r) : 0;
    if (kind == BR_KV_EXTENSION)
        kind = BR_KV_KIND_END + br_read_u8(&r);
    else if (kind == BR_KV_WRITE && r.at[0] != 0)
        kind = ASKED_WRITE;
    else if (kind == BR_KV_BRANCHES && session.id == 0)
        kind = PING;
    else if (kind == BR_KV_DIGEST && (session.flags & (BR_KV_TURN | BR_KV_ANSWER)) == BR_KV_TURN)
        kind = TURN;
    assert_true(!r.failed && kind < KINDS && message.size <= sizeof heard[0][0].bytes);
    struct heard *h = &heard[node][kind];
    memcpy(h->bytes, message.data, message.size);
    h->count++;
    h->session = session;
    h->life = life;
    h->name = br_bytes(name.size == 0 ? NULL : h->bytes + (name.data - message.data), name.size);
    br_reader_init(&h->body, br_bytes(h->bytes + (r.at - message.data), br_reader_left(&r)));
}

/* How many messages of this kind have come since the last call. Gossip sends each several times. */
static inline unsigned count_of(uint32_t node, unsigned kind)
{
    for (struct bruit_bytes message; puppet_hear(w, node, &message);)
        sort_message(node, message);
    unsigned count = heard[node][kind].count;
    heard[node][kind].count = 0;
    return count;
}

#define EXPECT(node, kind) (assert_true(count_of(node, kind) > 0), &heard[node][kind])
#define EXPECT_ONE(node, kind) (assert_int_equal(count_of(node, kind), 1), &heard[node][kind])
#define EXPECT_NONE(node, kind) assert_int_equal(count_of(node, kind), 0)

static inline void forget_heard(void)
{
    for (uint32_t node = 1; node < w->count; node++)
        for (unsigned kind = 0; kind < KINDS; kind++)
            (void)count_of(node, kind);
}

/* Runs until a peer gets such a message, and returns that peer; 0 after `most`. */
static inline uint32_t await(unsigned kind, bruit_time most)
{
    for (bruit_time end = w->now + most;; world_run(w, most > 20 * S ? 100 * MS : 5 * MS)) {
        for (uint32_t node = 1; node < w->count; node++)
            if (count_of(node, kind) > 0)
                return node;
        if (w->now >= end)
            return 0;
    }
}

static inline bruit_time time_until(unsigned kind, bruit_time most)
{
    bruit_time start = w->now;
    assert_true(await(kind, most) != 0);
    return w->now - start;
}

static inline struct br_kv_write read_write(struct br_reader *r, const char *key)
{
    struct br_kv_write write;
    br_kv_read_item(r, key == NULL ? br_bytes(NULL, 0) : bruit_text(key), &write, past);
    assert_false(r->failed);
    return write;
}

static inline struct br_kv_write told_write(struct heard *h, uint64_t *ack)
{
    struct br_kv_tell tell;
    br_kv_read_tell(&h->body, &tell);
    if (ack != NULL)
        *ack = tell.ack;
    return read_write(&h->body, NULL);
}

/* ---- saying ---- */

static inline void begin_message(enum br_kv_kind kind)
{
    br_writer_init(&out, buffer, sizeof buffer);
    br_kv_write_head(&out, BR_KV_MESSAGE, kind);
}

static inline void write_name(uint32_t node)
{
    br_write_short(&out, bruit_text(w->nodes[node].name));
}

static inline void begin_session(uint32_t node, enum br_kv_kind kind, uint64_t id, uint8_t flags)
{
    begin_message(kind);
    br_kv_write_session(&out, &(struct br_kv_session){.id = id, .flags = flags});
    write_name(node);
    if (flags & BR_KV_ANSWER)
        br_write_u32(&out, LIFE);
}

static inline void begin_extension(uint32_t node, unsigned kind)
{
    begin_session(node, BR_KV_EXTENSION, 0, BR_KV_PUSH);
    br_write_u8(&out, (uint8_t)(kind - BR_KV_KIND_END));
}

static inline void say(uint32_t node)
{
    assert_false(out.failed);
    puppet_say(w, node, br_writer_bytes(&out));
}

static inline struct br_kv_dot their_dot(uint64_t counter)
{
    return (struct br_kv_dot){THEIR_ACTOR, counter};
}

static inline const char *key_name(uint64_t number)
{
    static char name[32];
    (void)snprintf(name, sizeof name, "key-%07u", (unsigned)number);
    return name;
}

/* The write `counter` of their actor, on a key of that number. */
static inline void write_theirs(uint64_t counter, size_t size, bool has_key)
{
    struct br_kv_write write = {
        .key = bruit_text(key_name(counter)), .dot = their_dot(counter), .hlc = counter, .value = {filler, size}};
    br_kv_write_item(&out, &write, has_key);
}

static inline void tell_write(uint32_t node, uint64_t counter, uint64_t ack)
{
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){.ack = ack});
    write_theirs(counter, 3, true);
    if (ack != 0)
        write_name(node);
    say(node);
}

static inline void write_their_key(uint64_t counter, size_t size)
{
    br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = bruit_text(key_name(counter)), .sibling_count = 1});
    write_theirs(counter, size, false);
}

/* A peer that does not know the time, and has an empty archive. */
static inline void write_digest_with_trailer(struct br_kv_digest digest)
{
    br_kv_write_digest(&out, &digest);
    br_kv_write_number(&out, 0);
    br_write_u64(&out, 0);
}

static inline void write_archive_sum(uint64_t sum)
{
    br_write_u8(&out, BR_KV_WITH_ARCHIVE);
    br_write_u64(&out, sum);
}

static inline void say_digest(uint32_t node, uint64_t id, uint8_t flags, struct br_kv_digest digest)
{
    begin_session(node, BR_KV_DIGEST, id, flags);
    write_digest_with_trailer(digest);
    say(node);
}

/* Answers the newest digest that the peer has got. */
static inline void answer_equal(uint32_t node)
{
    struct br_kv_digest digest;
    br_kv_read_digest(&heard[node][BR_KV_DIGEST].body, &digest);
    say_digest(node, heard[node][BR_KV_DIGEST].session.id, ANSWER, digest);
}

static inline uint64_t malformed(void)
{
    return kv_drops(w, 0, BRUIT_DROP_MALFORMED);
}

static inline struct bruit_kv_stat stat_now(void)
{
    assert_int_equal(bruit_tick(engine, w->now), 0);
    return kv_stat(w, 0);
}

static inline bruit_node member_of(uint32_t node)
{
    return bruit_member_find(engine, bruit_text(w->nodes[node].name));
}

/* Makes `out` an owned write of their actor. A `life` of zeros is not named. */
static inline void write_owned(const char *owner, uint64_t counter, struct br_kv_owner_life life)
{
    struct br_kv_past named = br_kv_owner_life_attribute(life, their_dot(counter));
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){0});
    br_kv_write_item(&out,
                     &(struct br_kv_write){.key = bruit_text(key_name(counter)),
                                           .dot = their_dot(counter),
                                           .hlc = counter,
                                           .life = BR_KV_OWNED,
                                           .owner = bruit_text(owner),
                                           .past = &named,
                                           .past_count = life.number != 0 || life.is_writer},
                     true);
}

/* That write arrives at this very moment, and no tick follows yet. */
static inline void deliver_owned(const char *owner, uint64_t counter, struct br_kv_owner_life life)
{
    write_owned(owner, counter, life);
    bruit_host_input(br_kv_of(engine)->host, w->now);
    br_kv_dispatch(br_kv_of(engine), member_of(1), br_writer_bytes(&out));
}

/* As if the cluster listed our name at another address. No sync asks, so only the test ends that. */
static inline void hold_name(bool is_held)
{
    engine->name_wait.since = is_held ? w->now : BRUIT_NEVER;
    engine->name_wait.retry_at = is_held ? w->now + 1000 * S : BRUIT_NEVER;
}

/* ---- beginnings ---- */

static inline int set_up(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_kv_module};
    (void)state;
    w = kv_world(3);
    w->trace_level = BRUIT_TRACE_DEBUG;
    w->config.modules = modules;
    w->config.module_count = 1;
    bruit_kv_options_default(&options);
    options.sync_interval = 0;
    for (uint32_t node = 1; node <= PEERS_MAX; node++)
        for (unsigned kind = 0; kind < KINDS; kind++)
            heard[node][kind].count = 0;
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static inline void give_turn(void)
{
    forget_heard();
    say_digest(1, 0, BR_KV_TURN, (struct br_kv_digest){.root = 1, .context = 1});
    assert_int_equal(await(BR_KV_DIGEST, S), 1);
}

static inline void start_alone(void)
{
    kv_options = &options;
    kv_start(w, world_add(w));
    engine = w->nodes[0].engine;
}

/* n0 has caught up with peers that are as empty as it is. */
static inline void begin(uint32_t peers)
{
    if (w->count == 0)
        start_alone();
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, peers);
    for (int round = 0; round < 100; round++) {
        for (uint32_t node = 1; node <= peers; node++) {
            if (count_of(node, PING) > 0) {
                begin_session(node, BR_KV_LEAVES, 0, ANSWER);
                br_write_u32(&out, 1); /* the members that it lists */
                say(node);
            }
            if (count_of(node, BR_KV_DIGEST) > 0)
                answer_equal(node);
        }
        world_run(w, 200 * MS);
    }
    if (peers > 0) {
        give_turn();
        answer_equal(1);
    }
    forget_heard();
}

static inline void begin_with_a_disk(uint32_t peers)
{
    w->has_disks = w->config.has_store = true;
    w->disk_delay = 100 * MS;
    begin(peers);
}

/* ---- a comparison that n0 leads ---- */

/* The peer has seen the writes up to `seen`. */
static inline void answer_context(struct br_kv_dot seen)
{
    begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER);
    br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1, .key_count = 1});
    write_archive_sum(0);
    br_write_u8(&out, BR_KV_VERSION);
    br_write_u8(&out, 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = seen.actor, .base = seen.counter});
    say(1);
}

/* Begins the answer that the peer has the key `number` alone, or with 0 none. */
static inline void write_leaf(uint8_t tag, uint64_t number)
{
    struct br_kv_leaf leaf = {.hash = br_kv_hash(bruit_text(key_name(number))), .state = 1};
    begin_session(1, BR_KV_LEAVES, heard[1][BR_KV_BRANCHES].session.id, ANSWER);
    br_write_u8(&out, tag);
    br_kv_write_leaf_head(&out, &(struct br_kv_leaf_head){.key_count = number != 0});
    if (number != 0)
        br_kv_write_leaf(&out, (struct br_kv_path){0}, &leaf);
}

/* Leads a comparison up to the answer with the leaves. The peer has seen three writes of its actor. */
static inline void compare_until_leaves(uint8_t tag, uint64_t number)
{
    give_turn();
    answer_context(their_dot(3));
    (void)EXPECT_ONE(1, BR_KV_BRANCHES);
    write_leaf(tag, number);
}

static inline void begin_keys(uint8_t flags)
{
    begin_session(1, BR_KV_KEYS, EXPECT_ONE(1, BR_KV_WANT)->session.id, flags);
}

/* A store that has joined the peer's context takes the first write for one that was deleted. */
static inline bool has_joined_contexts(void)
{
    tell_write(1, 1, 0);
    return kv_get(w, 0, key_name(1)) == NULL;
}

static inline void expect_failure(const char *why, uint64_t syncs)
{
    assert_true(world_expect_trace(w, 0, why));
    assert_true(stat_now().sync == BRUIT_KV_BEHIND && stat_now().syncs == syncs);
    assert_int_equal(await(BR_KV_WANT, 3 * S) + await(BR_KV_BRANCHES, 0), 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

#endif
