/* What a program with its own threads and queues needs: syncs that wait for it, packed messages, pings and names. */
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define MOMENT (50 * BRUIT_MILLISECOND)

struct program {
    struct bruit_host *host;
    struct bruit_sync sync;
    char members[64], state[16], merged[16], messages[512];
    unsigned pauses, pong;
};

static void append(char *text, size_t size, struct bruit_bytes more)
{
    (void)snprintf(text + strlen(text), size - strlen(text), "%.*s", (int)more.size, (const char *)more.data);
}

static void on_sync(void *self, const struct bruit_sync *sync)
{
    struct program *p = self;
    p->sync = *sync;
    p->pauses++;
    p->members[0] = 0;
    for (size_t i = 0; i < sync->member_count; i++)
        append(p->members, sizeof p->members, bruit_sync_member(sync, i)->name);
    assert_null(bruit_sync_member(sync, sync->member_count));
}

static struct bruit_bytes export_state(void *self)
{
    return bruit_text(((struct program *)self)->state);
}

static void merge_state(void *self, struct bruit_bytes state, bool join)
{
    struct program *p = self;
    (void)join;
    append(p->merged, sizeof p->merged, state);
}

static bool on_unclaimed(void *self, struct bruit_bytes message, const struct bruit_addr *from)
{
    struct program *p = self;
    (void)from;
    append(p->messages, sizeof p->messages, message);
    return true;
}

static void on_pong(void *self, uint16_t number)
{
    ((struct program *)self)->pong = number;
}

static int init(void *self, struct bruit_host *host)
{
    ((struct program *)self)->host = host;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_sync = on_sync,
                                                        .export_state = export_state,
                                                        .merge_state = merge_state,
                                                        .on_unclaimed = on_unclaimed,
                                                        .on_pong = on_pong});
}

static const struct bruit_module idle = {.struct_size = sizeof idle, .name = "idle"};
static const struct bruit_module module = {
    .struct_size = sizeof module, .name = "program", .state_size = sizeof(struct program), .init = init};
static struct world *w;
static struct program *programs[2];

/* n0 and n1 have the module, and are alone. n2 and n3 lack it, and are a cluster. */
static void begin(enum bruit_detector detector, bool compression)
{
    static const struct bruit_module *const modules[] = {&idle, &module};
    w = world_new(3);
    w->shreds = true;
    w->config.detector = detector;
    w->config.compression = compression;
    w->config.early_sync_budget = 0;
    w->config.push_pull_interval = 0;
    w->config.modules = modules;
    for (uint32_t i = 0; i < 4; i++) {
        w->nodes[world_add(w)].config.module_count = i < 2 ? 2 : 0;
        assert_int_equal(world_start(w, i), 0);
    }
    for (uint32_t i = 0; i < 2; i++)
        programs[i] = bruit_engine_module(w->nodes[i].engine, &module);
    assert_int_equal(world_join(w, 3, 2), 0);
    world_run(w, MOMENT);
}

static int resume(uint32_t node, const char *refusal)
{
    world_run(w, MOMENT);
    int status = bruit_sync_resume(w->nodes[node].engine, programs[node]->sync.stream, refusal, w->now);
    world_settle(w, node);
    world_run(w, MOMENT);
    return status;
}

static const struct world_event *join_of(uint32_t node)
{
    return world_last_event(w, node, BRUIT_EVENT_JOIN_DONE);
}

static void test_a_join_waits_three_times_and_carries_the_states_that_were_made_meanwhile(void **state)
{
    (void)state;
    for (unsigned way = 0; way < 4; way++) {
        begin(way & 1 ? BRUIT_DETECTOR_HEARTBEAT : BRUIT_DETECTOR_SWIM, way & 2);
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, BRUIT_SECOND);
        assert_true(programs[1]->sync.join && programs[1]->sync.wants_state);
        assert_int_equal(programs[0]->pauses, 0);
        programs[1]->state[0] = '1';
        assert_int_equal(resume(1, NULL), 0);
        assert_int_equal(resume(1, NULL), BRUIT_ENOENT);

        assert_true(programs[0]->sync.join && programs[0]->sync.wants_state);
        assert_string_equal(programs[0]->members, "n1");
        assert_int_equal(world_state(w, 0, 1), WORLD_UNKNOWN);
        programs[0]->state[0] = '0';
        assert_int_equal(resume(0, NULL), 0);
        assert_string_equal(programs[0]->merged, "1");

        assert_false(programs[1]->sync.wants_state);
        assert_string_equal(programs[1]->merged, "");
        assert_null(join_of(1));
        assert_int_equal(resume(1, NULL), 0);
        assert_string_equal(programs[1]->merged, "0");
        assert_int_equal(join_of(1)->contacted, 1);
        world_free(w);
    }
}

static void test_a_program_refuses_a_join_after_it_has_seen_all_members(void **state)
{
    (void)state;
    begin(BRUIT_DETECTOR_SWIM, true);
    w->loss = 1000;
    assert_int_equal(world_join(w, 0, 2), 0);
    assert_int_equal(resume(0, NULL), 0);
    assert_string_equal(programs[0]->members, "n2n3");
    assert_int_equal(resume(0, "too many"), 0);
    assert_int_equal(join_of(0)->error, BRUIT_EREFUSED);
    assert_string_equal(join_of(0)->text, "too many");

    assert_int_equal(world_join(w, 3, 0), 0);
    assert_int_equal(resume(0, "too many"), 0);
    assert_int_equal(bruit_member_count(w->nodes[0].engine), 1);

    assert_int_equal(world_join(w, 1, 2), 0);
    assert_int_equal(resume(1, "not now"), 0);
    assert_string_equal(join_of(1)->text, "not now");
    assert_int_equal(world_state(w, 2, 1), WORLD_UNKNOWN);
    world_free(w);
}

static void test_a_sync_that_nobody_resumes_ends_at_its_timeout(void **state)
{
    (void)state;
    for (unsigned resumes = 0; resumes < 2; resumes++) {
        begin(BRUIT_DETECTOR_SWIM, false);
        assert_int_equal(world_join(w, 0, 2), 0);
        if (resumes > 0)
            assert_int_equal(resume(0, NULL), 0);
        world_run(w, w->config.stream_timeout + MOMENT);
        assert_int_equal(join_of(0)->error, resumes > 0 ? BRUIT_ETIMEOUT : BRUIT_ERESET); /* n2 gives up first */
        assert_int_equal(resume(0, NULL), BRUIT_ENOENT);
        world_free(w);
    }
}

static void test_a_datagram_takes_as_many_messages_as_fit(void **state)
{
    struct bruit_bytes messages[300];
    uint8_t buffer[2000];
    size_t size;
    (void)state;
    begin(BRUIT_DETECTOR_SWIM, false);
    struct bruit_host *host = programs[0]->host;
    const struct bruit_addr *to = &w->nodes[1].addr;
    for (size_t i = 0; i < 300; i++)
        messages[i] = bruit_text(i % 2 == 0 ? "a" : "b");
    assert_int_equal(bruit_host_pack(host, to, messages, 0, buffer, sizeof buffer, &size), BRUIT_EINVAL);
    assert_int_equal(bruit_host_pack(host, to, messages, 300, buffer, 1, &size), BRUIT_ETOOBIG);
    assert_int_equal(bruit_host_pack(host, to, messages, 300, buffer, sizeof buffer, &size), 255);
    assert_int_equal(bruit_host_pack(host, to, messages, 300, buffer, 14, &size), 3);
    assert_int_equal(
        bruit_recv_datagram(w->nodes[1].engine, &w->nodes[0].addr, (struct bruit_bytes){buffer, size}, w->now), 0);
    assert_string_equal(programs[1]->messages, "aba");
    world_free(w);
}

static unsigned ping(const char *name, uint16_t number)
{
    assert_int_equal(bruit_host_ping(programs[0]->host, &w->nodes[2].addr, bruit_text(name), number), 0);
    world_settle(w, 0);
    world_run(w, MOMENT);
    return programs[0]->pong;
}

static void test_only_the_named_member_answers_a_ping(void **state)
{
    char name[BRUIT_NAME_MAX + 2] = "";
    (void)state;
    begin(BRUIT_DETECTOR_SWIM, false);
    memset(name, 'x', BRUIT_NAME_MAX + 1);
    assert_int_equal(bruit_host_ping(programs[0]->host, &w->nodes[2].addr, bruit_text(name), 1), BRUIT_ETOOBIG);
    assert_int_equal(ping(name + 1, 1), 0);
    assert_int_equal(ping("n2", UINT16_MAX), UINT16_MAX);
    assert_int_equal(ping("", 3), 3);
    world_free(w);
}

static void test_a_datagram_names_its_recipient(void **state)
{
    uint8_t buffer[1500];
    struct bruit_datagram datagram;
    (void)state;
    begin(BRUIT_DETECTOR_SWIM, false);
    struct bruit_engine *engine = w->nodes[2].engine;
    bruit_time now = w->now;
    while (!bruit_next_datagram(engine, buffer, sizeof buffer, &datagram, now)) {
        now = bruit_deadline(engine);
        assert_int_equal(bruit_tick(engine, now), 0);
    }
    assert_int_equal(datagram.name.size, 2);
    assert_memory_equal(datagram.name.data, "n3", 2);
    world_free(w);
}

static void test_a_member_can_repeat_its_refutation_to_an_accuser_that_sends_from_any_port(void **state)
{
    struct br_alive alive;
    (void)state;
    for (int repeats = 0; repeats < 2; repeats++) {
        w = world_new(3);
        w->config.repeats_refutations = repeats;
        w->config.probe_interval = 0;
        world_cluster(w, 1);
        struct peer *peer = peer_new(w, 0, "peer", 1);
        peer_alive(peer, 1);
        peer->from.port++;
        for (int round = 0; round < 2; round++) {
            peer_suspect(peer, "n0", 1, "peer");
            assert_int_equal(peer_send(peer), 0);
            world_run(w, 3 * BRUIT_SECOND);
            peer_hear(peer);
            assert_int_equal(peer_heard_alive(peer, "n0", &alive), round == 0 || repeats);
        }
        peer_free(peer);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_join_waits_three_times_and_carries_the_states_that_were_made_meanwhile),
        cmocka_unit_test(test_a_program_refuses_a_join_after_it_has_seen_all_members),
        cmocka_unit_test(test_a_sync_that_nobody_resumes_ends_at_its_timeout),
        cmocka_unit_test(test_a_datagram_takes_as_many_messages_as_fit),
        cmocka_unit_test(test_only_the_named_member_answers_a_ping),
        cmocka_unit_test(test_a_member_can_repeat_its_refutation_to_an_accuser_that_sends_from_any_port),
        cmocka_unit_test(test_a_datagram_names_its_recipient),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
