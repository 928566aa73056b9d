/* What the engine shows of the network: bytes and round trips to a meter, and a changed port to its member. */
#include "engine/meter.h"
#include "member/ping.h"
#include "support/scene.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void add_bytes(void *sum, const struct bruit_addr *to, size_t size)
{
    assert_int_equal(to->size, 4);
    *(uint64_t *)sum += size;
}

static void keep_number(void *kept, uint16_t number, bruit_time now)
{
    (void)now;
    *(uint16_t *)kept = number;
}

/* A peer syncs, and answers a ping of the meter. The meter hears that ack, and sees every byte that was sent. */
static void test_the_meter_sees_acks_and_all_bytes(void **state)
{
    struct scene s = scene(1);
    struct bruit_engine *engine = s.p->world->nodes[0].engine;
    struct peer_answer answer;
    struct bruit_stats stats;
    uint64_t sum = 0;
    uint16_t number = 0;
    (void)state;
    *br_engine_meter(engine) =
        (struct br_meter){.traffic = &sum, .distances = &number, .on_sent = add_bytes, .on_pong = keep_number};
    peer_alive(s.p, 1);
    say(&s);
    br_meter_ping(engine, bruit_member_find(engine, world_bytes(s.p->name)), UINT16_MAX);
    peer_sync(s.p, false, NULL, 0, &answer);
    peer_live(s.p, BRUIT_SECOND);
    bruit_stats_get(engine, &stats);
    assert_int_equal(number, UINT16_MAX);
    assert_int_equal(stats.drops[BRUIT_DROP_UNKNOWN_ACK], 0);
    assert_int_equal(sum, stats.bytes_out + stats.stream_bytes_out);
    end(&s);
}

static bool is_told_after_ping_from(struct scene *s, uint16_t port)
{
    s->p->from.port = port;
    peer_add_ping(s->p, &(struct br_ping){.source_addr = {s->p->addr.ip, 4},
                                          .source_port = s->p->addr.port,
                                          .source_node = world_bytes(s->p->name),
                                          .capabilities = 1});
    say(s);
    peer_hear_at(s->p, &s->p->from);
    return peer_heard_nack(s->p, BR_SEQ_PORT_CHANGED);
}

/* A NAT changes the port of a peer. The peer is told so at that port, but only while it is in trouble. */
static void test_a_suspect_is_told_of_its_changed_port(void **state)
{
    struct scene s = scene(2);
    (void)state;
    peer_alive(s.p, 1);
    say(&s);
    assert_false(is_told_after_ping_from(&s, 5555));
    peer_suspect(s.p, s.p->name, 1, "other");
    say(&s);
    assert_false(is_told_after_ping_from(&s, s.p->addr.port));
    assert_true(is_told_after_ping_from(&s, 5555));
    peer_nack(s.p, BR_SEQ_PORT_CHANGED);
    say(&s);
    assert_int_equal(world_traced(s.p->world, 0, "gets our pings from another port"), 1);
    end(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_meter_sees_acks_and_all_bytes),
        cmocka_unit_test(test_a_suspect_is_told_of_its_changed_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
