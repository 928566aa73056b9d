/* The scene of the tests here: n0 has the status module, and the members a, b, ... exist only in what is said. */
#ifndef BR_TEST_ENGINE_STATUS_OTHERS_H
#define BR_TEST_ENGINE_STATUS_OTHERS_H

#include "engine/sync_keys.h"
#include "member/cause.h"

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define WALL (UINT64_C(1700000000) * S)
#define ELSEWHERE 100 /* the number of an address that say_alive() gives to nobody */

static struct world *w;
static struct bruit_engine *engine;
static struct peer *peer;
static struct bruit_status_options options;

static inline int set_up(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module};
    (void)state;
    w = world_new(6);
    w->config.modules = modules;
    w->config.module_count = 2;
    w->has_disks = w->config.has_store = true;
    w->config.probe_interval = w->config.push_pull_interval = w->config.early_sync_budget = 0;
    bruit_status_options_default(&options);
    options.reconnect_interval = 0;
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    peer_free(peer);
    world_free(w);
    return 0;
}

static inline void start(void)
{
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    assert_int_equal(bruit_status_configure(engine, &options), 0);
    assert_int_equal(bruit_status_keep(engine, WALL + w->now, w->now), 0);
}

static inline void deliver(void)
{
    assert_int_equal(peer_send(peer), 0);
    world_run(w, MS);
}

static inline void say_alive_at(const char *name, uint8_t number, uint32_t incarnation)
{
    struct br_alive alive = peer_other(peer, name, number, incarnation);
    peer_add_alive(peer, &alive);
    deliver();
}

static inline void say_alive(const char *names, uint32_t incarnation)
{
    for (; *names != 0; names++)
        say_alive_at((char[]){*names, 0}, (uint8_t)(*names - 'a' + 1), incarnation);
}

static inline void say_failed(const char *names, uint32_t incarnation)
{
    struct bruit_member member;
    for (const char *name = names; *name != 0; name++)
        peer_dead(peer, (char[]){*name, 0}, incarnation, "accuser");
    deliver();
    /* With watching, a verdict of silence takes effect at the end of a short suspicion. */
    for (; *names != 0 && w->config.watch != BRUIT_WATCH_OFF; names++)
        while (bruit_member_get(engine, bruit_member_find(engine, bruit_text((char[]){*names, 0})), &member) == 0 &&
               member.state == BRUIT_SUSPECT)
            world_run(w, 10 * MS);
}

static inline void say_crashed(const char *name)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out,
                   &(struct br_dead){1, bruit_text(name), bruit_text("x"), br_cause_make(BRUIT_CAUSE_CRASHED, 0), 0});
    peer_raw(peer, br_writer_bytes(&out));
    deliver();
}

static inline void begin(const char *names)
{
    (void)world_add(w);
    start();
    peer = peer_new(w, 0, "p", 1);
    say_alive(names, 1);
}

/* Lets time pass, in which these members answer their probes. */
static inline void run_with(const char *names, bruit_time duration)
{
    struct bruit_status_member member;
    struct br_ping ping;
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 250 * MS)) {
        peer_hear_at(peer, NULL);
        for (const char *name = names; *name != 0; name++)
            if (peer_heard_ping(peer, (char[]){*name, 0}, &ping)) {
                assert_int_equal(bruit_status_find(engine, br_bytes(name, 1), &member), 0);
                peer->from = member.addr;
                peer_ack(peer, ping.seq);
                assert_int_equal(peer_send(peer), 0);
            }
    }
}

static inline void force_leave(const char *name, bool prune)
{
    uint32_t request;
    assert_int_equal(bruit_force_leave(engine, bruit_text(name), prune, &request, w->now), 0);
    world_settle(w, 0);
    world_run(w, MS);
}

static inline enum bruit_status status_of(const char *name)
{
    struct bruit_status_member member;
    return bruit_status_find(engine, bruit_text(name), &member) == 0 ? member.status : BRUIT_STATUS_NONE;
}

static inline uint32_t total(void)
{
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    return reach.total;
}

static inline bool is_in_doubt(const char *name)
{
    return bruit_status_is_in_doubt(engine, bruit_text(name));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
