/* The scene of the engine's rule tests: n0 has a module that notes what it is told, and a peer plays the others. */
#ifndef BR_TEST_ENGINE_RECORDER_H
#define BR_TEST_ENGINE_RECORDER_H

#include "engine/engine.h"
#include "module/host.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define CAPABILITY 128
#define LIFE(number) ((number) << 8 | BR_TRAIT_LINKS)

static struct world *w;
static struct bruit_engine *engine;
static struct peer *peer;
static struct bruit_host *host;       /* of the module with a capability */
static struct bruit_host *plain_host; /* of one without */

static struct told {
    uint32_t changes;
    unsigned processes, non_peers, conflicts, messages;
} told_so_far;

/* What the module was told since the last call. */
static inline struct told told(void)
{
    struct told all = told_so_far;
    told_so_far = (struct told){0};
    return all;
}

static inline void note_member(void *self, bruit_node node, uint32_t changes)
{
    (void)self;
    (void)node;
    told_so_far.changes |= changes;
}

static inline void note_process(void *self, bruit_node node)
{
    (void)self;
    (void)node;
    told_so_far.processes++;
}

static inline void note_non_peer(void *self, bruit_node node)
{
    (void)self;
    (void)node;
    told_so_far.non_peers++;
}

static inline int init_recorder(void *self, struct bruit_host *given)
{
    (void)self;
    host = given;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_process = note_process,
                                                        .on_non_peer = note_non_peer});
}

/* No timer runs unless the test sets its interval before begin(). */
static inline int set_up(void **state)
{
    static const struct bruit_module recorder = {.struct_size = sizeof recorder,
                                                 .name = "recorder",
                                                 .state_size = 1,
                                                 .capability = CAPABILITY,
                                                 .init = init_recorder,
                                                 .on_member = note_member};
    static const struct bruit_module *const modules[] = {&recorder, &bruit_direct_module};
    (void)state;
    w = world_new(5);
    w->config.modules = modules;
    w->config.module_count = 2;
    w->config.probe_interval = w->config.push_pull_interval = 0;
    return 0;
}

static inline void begin(void)
{
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    plain_host = &engine->hosts[1];
    peer = peer_new(w, 0, "p", 1);
    (void)told();
}

static inline int tear_down(void **state)
{
    (void)state;
    peer_free(peer);
    world_free(w);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static inline void say(void)
{
    assert_int_equal(peer_send(peer), 0);
}

static inline void pass(bruit_time duration)
{
    world_run(w, duration);
    assert_int_equal(bruit_tick(engine, w->now), 0);
    world_settle(w, 0);
}

/* The other members are m1 at 10.8.0.1, and so on. */
static inline const char *name_of(unsigned number)
{
    static char names[256][sizeof "m4294967295"];
    snprintf(names[number], sizeof names[number], "m%u", number);
    return names[number];
}

static inline struct bruit_addr address_of(unsigned number)
{
    return (struct bruit_addr){.size = 4, .ip = {10, 8, 0, (uint8_t)number}, .port = 7946};
}

static inline uint32_t slot_of(unsigned number)
{
    return bruit_member_find(engine, bruit_text(name_of(number)));
}

static inline void announce_as(unsigned number, uint32_t incarnation, uint32_t life, uint8_t capabilities)
{
    struct br_alive alive = peer_other(peer, name_of(number), (uint8_t)number, incarnation);
    alive.life = life;
    alive.capabilities = capabilities;
    peer_add_alive(peer, &alive);
    say();
}

static inline void announce(unsigned number, uint32_t life)
{
    announce_as(number, 1, life, 0);
}

/* Sends an ack from the member's own address. */
static inline void ack_as(unsigned number, struct br_ack ack)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_ack_encode(&out, &ack);
    peer->from = address_of(number);
    peer_raw(peer, br_writer_bytes(&out));
    say();
}

/* The newest open connection, which the peer then serves. */
static inline struct world_line *newest_line(void)
{
    size_t newest = w->line_count;
    do
        assert_true(newest-- > 0);
    while (!w->lines[newest].is_open[0]);
    peer->addr = w->lines[newest].to;
    return &w->lines[newest];
}

#endif
