/* The service module among real engines: ownership, failures, restarts, and its distance from the users of kv. */
#include "module/serf/status/core.h"
#include "module/service/core.h"
#include "sim/world/services.h"
#include "support/planted.h"
/* All that a node lists, as "member/ID:port=health ...". */
static const char *view_of(uint32_t node)
{
    static char text[1024];
    int size = 0;
    text[0] = 0;
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(engine_of(node), ALL, i)) != NULL;)
        size += snprintf(text + size, 32, "%.2s/%s:%u=%c ", i->member.data, i->service->id, i->service->port,
                         bruit_health_text(i->health)[0]);
    return text;
}

static uint32_t records_at(uint32_t node)
{
    return br_kv_of(engine_of(node))->store.reserved.live_siblings;
}

static uint64_t writes_of(uint32_t node)
{
    return br_kv_of(engine_of(node))->store.counter;
}

static int start_three(void **state)
{
    (void)state;
    start_world(3, 1, 0);
    assert_int_equal(offer(1, 1, 80, BRUIT_HEALTH_PASSING), 0);
    pass_seconds(1);
    assert_string_equal(view_of(0), "n1/1:80=p ");
    return 0;
}

static void test_failure_makes_services_critical_without_a_write(void **state)
{
    (void)state;
    assert_int_equal(bruit_sim_partition(w.sim, &(uint32_t){1}, 1, NULL), 0);
    pass_seconds(600);
    assert_string_equal(view_of(0), "n1/1:80=c ");
    assert_string_equal(view_of(1), "n1/1:80=p ");
    bruit_sim_heal(w.sim);
    pass_seconds(90);
    assert_string_equal(view_of(0), "n1/1:80=p ");
    assert_int_equal(offer(1, 1, 80, BRUIT_HEALTH_PASSING), 0);
    assert_int_equal(writes_of(0) + writes_of(1) + writes_of(2), 1);
}

static void test_a_member_that_is_cut_off_does_not_say_that_there_is_nothing(void **state)
{
    (void)state;
    assert_int_equal(bruit_sim_partition(w.sim, &(uint32_t){0}, 1, NULL), 0);
    pass_seconds(120);
    assert_int_equal(bruit_service_count(engine_of(0), "web", BRUIT_HEALTH_PASSING), BRUIT_EUNREACHABLE);
    assert_int_equal(bruit_service_next(engine_of(0), ALL, NULL)->last_health, BRUIT_HEALTH_PASSING);
    assert_int_equal(bruit_service_count(engine_of(0), "db", BRUIT_HEALTH_PASSING), 0);
    pass_seconds(900);
    assert_int_equal(bruit_service_count(engine_of(0), "web", BRUIT_HEALTH_PASSING), 0);
}

static void test_leave_takes_the_records_along(void **state)
{
    (void)state;
    assert_int_equal(bruit_sim_leave(w.sim, 1, BRUIT_SECOND), 0);
    bruit_sim_run(w.sim, 50 * BRUIT_MILLISECOND);
    assert_int_equal(records_at(0), 0);
    assert_int_equal(offer(1, 2, 81, BRUIT_HEALTH_PASSING), BRUIT_ECLOSED);
}

static void test_forced_leave_hides_records_and_a_sweep_deletes_them(void **state)
{
    (void)state;
    bruit_sim_kill(w.sim, 1);
    pass_seconds(30);
    assert_int_equal(
        bruit_force_leave(engine_of(0), bruit_text("n1"), false, &(uint32_t){0}, bruit_sim_clock(w.sim, 0)), 0);
    bruit_sim_kick(w.sim, 0);
    pass_seconds(1);
    assert_string_equal(view_of(2), "");
    pass_seconds(150); /* two sweeps */
    assert_int_equal(records_at(2), 0);
    assert_int_equal(writes_of(0) + writes_of(2), 1);
}

static void test_reaped_member_loses_its_records_and_restores_them(void **state)
{
    struct bruit_status_options options;
    (void)state;
    bruit_status_options_default(&options);
    options.reconnect_timeout = 60 * BRUIT_SECOND;
    for (uint32_t node = 0; node < 3; node++)
        assert_int_equal(bruit_status_configure(engine_of(node), &options), 0);
    assert_int_equal(offer(2, 1, 82, BRUIT_HEALTH_PASSING), 0);
    pass_seconds(1);
    assert_int_equal(bruit_sim_partition(w.sim, &(uint32_t){1}, 1, NULL), 0);
    pass_seconds(60);
    assert_int_equal(records_at(0), 2);
    pass_seconds(3600);
    assert_string_equal(view_of(0), "n2/1:82=p ");
    assert_int_equal(records_at(0), 1);
    assert_int_equal(records_at(1), 2); /* a lone member deletes nothing */
    bruit_sim_heal(w.sim);
    assert_int_equal(bruit_sim_join(w.sim, 1, &(uint32_t){0}, 1, NULL), 0);
    pass_seconds(30);
    assert_string_equal(view_of(0), "n1/1:80=p n2/1:82=p ");
}

/* Nodes 1 and 3 restart on an island, with the records of node 0 on their disks. They never hear of node 0. */
static void test_records_of_unknown_members_stay_for_reconnect_timeout(void **state)
{
    struct bruit_status_options options;
    (void)end_world(state);
    start_world(4, 1, 0);
    assert_int_equal(offer(0, 1, 80, BRUIT_HEALTH_PASSING), 0);
    pass_seconds(1);
    assert_int_equal(bruit_sim_partition(w.sim, (uint32_t[]){1, 3}, 2, NULL), 0);
    bruit_status_options_default(&options);
    options.reconnect_timeout = 4000 * BRUIT_SECOND;
    for (uint32_t node = 1; node < 4; node += 2) {
        /* A backup has the keys, but not the remembered members. */
        bruit_sim_kill(w.sim, node);
        assert_int_equal(bruit_sim_back_up(w.sim, node), 0);
        bruit_sim_lose_disk(w.sim, node);
        assert_int_equal(bruit_sim_put_back(w.sim, node), 0);
        assert_int_equal(bruit_sim_restart(w.sim, node, true), 0);
        assert_int_equal(bruit_status_configure(engine_of(node), &options), 0);
    }
    assert_int_equal(bruit_sim_join(w.sim, 3, &(uint32_t){1}, 1, NULL), 0);
    pass_seconds(4000);
    assert_string_equal(view_of(1), "");
    assert_int_equal(records_at(1), 1);
    pass_seconds(200);
    assert_int_equal(records_at(1), 0);
}

static void test_restart_leaves_only_what_is_put_again(void **state)
{
    (void)state;
    for (int keeps_disk = 0; keeps_disk < 2; keeps_disk++) {
        assert_int_equal(offer(1, 2, 81, BRUIT_HEALTH_PASSING), 0);
        pass_seconds(1);
        restart_node(1, keeps_disk);
        assert_int_equal(offer(1, 1, 90, BRUIT_HEALTH_WARNING), 0);
        pass_seconds(3);
        assert_string_equal(view_of(2), "n1/1:90=w ");
        assert_int_equal(records_at(2), 1);
    }
}

struct return_story {
    bool restarts, loses_life, relay_drops_life;
};

/* n0 has failed n1, and hears of its return only from n2, which drops the life as Serf does. */
static void return_without_life(void **state, struct return_story story)
{
    struct bruit_sim_rule rule;
    struct bruit_member member = {.state = BRUIT_DEAD};
    (void)end_world(state);
    w.watches[0] = w.watches[1] = true;
    w.is_serf[2] = !story.relay_drops_life;
    (void)start_three(state);
    engine_of(2)->core.life = 0;
    assert_int_equal(bruit_sim_partition(w.sim, &(uint32_t){1}, 1, NULL), 0);
    pass_seconds(20);
    assert_string_equal(view_of(0), "n1/1:80=c ");
    bruit_sim_heal(w.sim);
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){.nodes = &(uint32_t){1}, .count = 1};
    rule.to = (struct bruit_sim_set){.nodes = &(uint32_t){0}, .count = 1};
    rule.block = rule.both_ways = true;
    assert_int_equal(bruit_sim_rule_add(w.sim, &rule, &(uint32_t){0}), 0);
    if (story.restarts)
        assert_int_equal(bruit_sim_restart(w.sim, 1, true), 0);
    if (story.loses_life)
        engine_of(1)->core.life = 0;
    assert_int_equal(bruit_sim_join(w.sim, 1, &(uint32_t){2}, 1, NULL), 0);
    for (unsigned i = 0; i < 2000 && member.state != BRUIT_ALIVE; i++) {
        bruit_sim_run(w.sim, BRUIT_MILLISECOND);
        (void)bruit_member_get(engine_of(0), bruit_member_find(engine_of(0), bruit_text("n1")), &member);
    }
    assert_true(member.state == BRUIT_ALIVE && member.life == 0);
    assert_string_equal(view_of(0), "n1/1:80=c ");
    bruit_sim_heal(w.sim);
}

static void test_records_stay_critical_until_the_life_of_a_returning_member_is_known(void **state)
{
    for (int kind = 0; kind < 3; kind++) {
        return_without_life(state, (struct return_story){.restarts = kind > 0, .loses_life = kind == 2});
        assert_int_equal(offer(1, 1, 80, BRUIT_HEALTH_PASSING), 0);
        pass_seconds(5);
        assert_string_equal(view_of(0), "n1/1:80=p ");
    }
}

/* n1 crashes and stays away until its service is critical. It returns with a clock that is right, behind or ahead. */
static void test_a_new_life_counts_when_it_has_published_whatever_its_clock(void **state)
{
    for (int hours = -2; hours <= 2; hours += 2) {
        (void)end_world(state);
        w.watches[0] = w.watches[1] = w.watches[2] = true;
        (void)start_three(state);
        for (int round = 0; round < 2; round++) {
            bruit_sim_kill(w.sim, 1);
            pass_seconds(20);
            assert_string_equal(view_of(0), "n1/1:80=c ");
            assert_int_equal(bruit_sim_restart(w.sim, 1, false), 0);
            bruit_time now = bruit_sim_clock(w.sim, 1);
            uint64_t wall = (uint64_t)(1767225600 + (round == 0 ? hours : 0) * 3600) * BRUIT_SECOND;
            bruit_kv_wall_time(engine_of(1), wall + bruit_sim_now(w.sim), now);
            assert_int_equal(bruit_service_hold(engine_of(1), 10 * BRUIT_SECOND, now), 0);
            assert_int_equal(bruit_sim_join(w.sim, 1, &(uint32_t){0}, 1, NULL), 0);
            pass_seconds(2);
            assert_string_equal(view_of(0), "n1/1:80=c ");
            assert_int_equal(offer(1, 1, 80, BRUIT_HEALTH_PASSING), 0);
            pass_seconds(2);
            assert_string_equal(view_of(0), "n1/1:80=p ");
        }
    }
}

static void test_a_later_alive_tells_the_life_of_a_returning_member(void **state)
{
    return_without_life(state, (struct return_story){.relay_drops_life = true});
    assert_int_equal(bruit_set_meta(engine_of(1), bruit_text("new"), bruit_sim_clock(w.sim, 1)), 0);
    bruit_sim_kick(w.sim, 1);
    bruit_sim_run(w.sim, 50 * BRUIT_MILLISECOND);
    struct bruit_member member;
    assert_int_equal(bruit_member_get(engine_of(0), bruit_member_find(engine_of(0), bruit_text("n1")), &member), 0);
    assert_int_not_equal(member.life, 0);
    pass_seconds(3); /* for its records */
    assert_string_equal(view_of(0), "n1/1:80=p ");
}

static int offer_tied(void)
{
    struct bruit_service service = {sizeof service, "2", "api", .port = 81, .flags = BRUIT_SERVICE_TIED};
    int error = bruit_service_put(engine_of(1), &service, bruit_sim_clock(w.sim, 1));
    bruit_sim_kick(w.sim, 1);
    return error;
}

/* n1 has a plain service and a tied one. With `has_old_relay`, n2 drops lives as Serf does. */
static void start_with_tied(void **state, bool has_old_relay)
{
    (void)end_world(state);
    w.watches[0] = w.watches[1] = true;
    w.watches[2] = !has_old_relay;
    (void)start_three(state);
    if (has_old_relay)
        engine_of(2)->core.life = 0;
    assert_int_equal(offer_tied(), 0);
    pass_seconds(1);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=p ");
}

static void test_a_tied_service_gets_no_grace_and_waits_for_its_new_process(void **state)
{
    start_with_tied(state, false);
    bruit_sim_kill(w.sim, 1);
    bruit_sim_run(w.sim, 50 * BRUIT_MILLISECOND);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=c ");
    const struct bruit_instance *ended = bruit_service_find(engine_of(2), bruit_text("n1"), "2");
    assert_int_equal(ended->last_health, BRUIT_HEALTH_CRITICAL);
    assert_int_equal(ended->service->check_count, 1);
    assert_string_equal(ended->service->checks[0].id, "_process:2");

    assert_int_equal(bruit_sim_restart(w.sim, 1, true), 0);
    assert_int_equal(bruit_service_hold(engine_of(1), 60 * BRUIT_SECOND, bruit_sim_clock(w.sim, 1)), 0);
    assert_int_equal(bruit_sim_join(w.sim, 1, &(uint32_t){0}, 1, NULL), 0);
    pass_seconds(10);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=c ");
    assert_string_equal(view_of(1), "n1/1:80=p n1/2:81=c ");
    assert_int_equal(offer_tied(), 0);
    pass_seconds(1);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=p ");
}

/* n0 hears of the return only from n2, and so cannot tell at first whether the process is a new one. */
static void test_a_tied_service_stays_critical_while_the_new_life_is_unknown(void **state)
{
    struct bruit_sim_rule rule;
    struct bruit_member member = {.state = BRUIT_DEAD};
    start_with_tied(state, true);
    bruit_sim_kill(w.sim, 1);
    pass_seconds(1);
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){.nodes = &(uint32_t){1}, .count = 1};
    rule.to = (struct bruit_sim_set){.nodes = &(uint32_t){0}, .count = 1};
    rule.block = rule.both_ways = true;
    assert_int_equal(bruit_sim_rule_add(w.sim, &rule, &(uint32_t){0}), 0);
    assert_int_equal(bruit_sim_restart(w.sim, 1, true), 0);
    assert_int_equal(bruit_service_hold(engine_of(1), 60 * BRUIT_SECOND, bruit_sim_clock(w.sim, 1)), 0);
    assert_int_equal(bruit_sim_join(w.sim, 1, &(uint32_t){2}, 1, NULL), 0);
    for (unsigned i = 0; i < 2000 && member.state != BRUIT_ALIVE; i++) {
        bruit_sim_run(w.sim, BRUIT_MILLISECOND);
        (void)bruit_member_get(engine_of(0), bruit_member_find(engine_of(0), bruit_text("n1")), &member);
    }
    assert_true(member.state == BRUIT_ALIVE && member.life == 0);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=c ");
    bruit_sim_heal(w.sim);
    assert_int_equal(offer_tied(), 0);
    pass_seconds(5);
    assert_string_equal(view_of(0), "n1/1:80=p n1/2:81=p ");
}

static void test_a_restart_removes_only_the_tied_services(void **state)
{
    for (int is_stop = 0; is_stop < 2; is_stop++) {
        start_with_tied(state, false);
        assert_int_equal(is_stop ? bruit_sim_stop(w.sim, 1, BRUIT_STOP_RESTART) : bruit_sim_announce_restart(w.sim, 1),
                         0);
        assert_int_equal(offer_tied(), BRUIT_ECLOSED);
        bruit_sim_run(w.sim, 50 * BRUIT_MILLISECOND);
        assert_string_equal(view_of(0), "n1/1:80=p ");
    }
}

static void test_member_that_returns_without_the_module_loses_its_records(void **state)
{
    for (int uses_heartbeats = 0; uses_heartbeats < 2; uses_heartbeats++) {
        (void)end_world(state);
        w.uses_heartbeats = uses_heartbeats;
        (void)start_three(state);
        assert_int_equal(offer(2, 1, 82, BRUIT_HEALTH_PASSING), 0);
        w.lacks_module[1] = true;
        restart_node(1, true);
        pass_seconds(uses_heartbeats ? 120 : 5);
        assert_string_equal(view_of(0), "n2/1:82=p ");
    }
}

static struct {
    bool is_on;
    uint8_t bytes[1500];
    size_t size;
} detour;

static bool catch_packet(void *context, struct bruit_sim *sim, const struct bruit_sim_packet *packet)
{
    (void)context, (void)sim;
    if (!detour.is_on || packet->from != 1 || packet->to != 0)
        return true;
    detour.size = packet->bytes.size;
    memcpy(detour.bytes, packet->bytes.data, detour.size);
    return false;
}

/* Node 0 heard of node 1 through Serf, without capabilities, and gets its packets from a second address. */
static void test_member_with_two_addresses_keeps_its_records(void **state)
{
    const struct bruit_addr second = {.ip = {10, 9, 9, 9}, .size = 4, .port = 7946};
    (void)end_world(state);
    w.on_packet = catch_packet;
    (void)start_three(state);
    detour.is_on = true;
    for (bruit_time end = bruit_sim_now(w.sim) + 10 * BRUIT_SECOND; bruit_sim_step(w.sim, end); detour.size = 0) {
        br_claim_own_capabilities(engine_of(0), bruit_sim_find(w.sim, 0, 1), 0);
        if (detour.size > 0)
            (void)bruit_recv_datagram(engine_of(0), &second, br_bytes(detour.bytes, detour.size),
                                      bruit_sim_clock(w.sim, 0));
        bruit_sim_kick(w.sim, 0);
    }
    assert_int_equal(writes_of(0), 0);
}

/* Node 2 writes under the name of node 1, as a faulty client could. */
static void forge_record(const char *id, bool is_sealed)
{
    struct br_kv *kv = br_kv_of(engine_of(2));
    uint8_t value[64] = {BR_SERVICE_VERSION};
    struct br_service_key key;
    br_service_key_make(&key, bruit_text("n1"), id);
    size_t size =
        br_service_encode(&(struct bruit_service){.id = id, .name = "web", .port = 666}, value + BR_SERVICE_HEAD_SIZE);
    br_store_u64(value + 1,
                 br_kv_hash(br_service_key_bytes(&key)) ^ br_kv_of(engine_of(is_sealed ? 2 : 1))->store.actor);
    struct br_kv_put put = {.key = br_service_key_bytes(&key),
                            .value = br_bytes(value, BR_SERVICE_HEAD_SIZE + size),
                            .hlc = 1,
                            .replaces_all = true};
    bruit_host_input(kv->host, bruit_sim_clock(w.sim, 2));
    assert_int_equal(br_kv_put_local(kv, &put), 0);
    bruit_sim_kick(w.sim, 2);
}

static void test_copied_records_are_void_and_the_owner_overrules_all(void **state)
{
    (void)state;
    for (int is_sealed = 0; is_sealed < 2; is_sealed++) {
        forge_record("1", is_sealed);
        forge_record("2", is_sealed);
        assert_string_equal(view_of(2), is_sealed ? "n1/1:666=p n1/2:666=p " : "");
        pass_seconds(2);
        assert_string_equal(view_of(0), "n1/1:80=p ");
        assert_int_equal(records_at(0), 1);
    }
}

static void test_users_of_kv_neither_see_nor_change_records(void **state)
{
    struct bruit_engine *engine = engine_of(0);
    struct br_service_key place;
    struct bruit_kv_entry entry;
    struct bruit_kv_change change;
    struct bruit_kv_stat stat;
    bruit_time now = bruit_sim_clock(w.sim, 0);
    (void)state;
    br_service_key_make(&place, bruit_text("n1"), "1");
    struct bruit_bytes key = br_service_key_bytes(&place), last = br_bytes_text(BR_KV_RESERVED_END);
    assert_int_equal(bruit_kv_get(engine, key, 0, &entry), BRUIT_ENOENT);
    assert_int_equal(bruit_kv_put(engine, key, key, NULL, NULL, now), BRUIT_EINVAL);
    assert_int_equal(bruit_kv_delete(engine, key, NULL, NULL, now), BRUIT_EINVAL);
    assert_int_equal(bruit_kv_put(engine, last, last, NULL, NULL, now), 0);
    assert_false(bruit_kv_list(engine, br_bytes_text(BR_KV_RESERVED), ALL, &entry));
    assert_true(bruit_kv_list(engine, ALL, ALL, &entry));
    assert_true(br_bytes_equal(entry.key, last));
    assert_int_equal(bruit_kv_stat(engine, &stat), 0);
    assert_int_equal(stat.keys + stat.values, 2);
    assert_int_equal(offer(0, 1, 80, BRUIT_HEALTH_PASSING), 0);
    assert_false(bruit_kv_next_change(engine, stat.change, ALL, &change));
}

static void test_full_store_never_keeps_a_failed_service_passing(void **state)
{
    (void)state;
    assert_int_equal(
        bruit_kv_set_limits(engine_of(1), 100, (size_t)br_kv_store_live_bytes(&br_kv_of(engine_of(1))->store)), 0);
    assert_int_equal(offer(1, 2, 81, BRUIT_HEALTH_PASSING), BRUIT_EFULL);
    assert_int_equal(offer(1, 1, 80, BRUIT_HEALTH_CRITICAL), 0);
    pass_seconds(5);
    assert_string_equal(view_of(0), "");
    assert_int_equal(bruit_kv_set_limits(engine_of(1), 100, 10000), 0);
    pass_seconds(2);
    assert_string_equal(view_of(0), "n1/1:80=c ");
}

/* The member's own record is new, as for a maintenance, or grows with the output of a failed check. */
static void test_full_store_never_keeps_the_services_of_a_critical_member_passing(void **state)
{
    for (int variant = 0; variant < 3; variant++) {
        (void)end_world(state);
        (void)start_three(state);
        if (variant == 0)
            assert_int_equal(offer(1, 0, 1, BRUIT_HEALTH_PASSING), 0);
        size_t bytes = variant == 2 ? 10000 : (size_t)br_kv_store_live_bytes(&br_kv_of(engine_of(1))->store);
        assert_int_equal(bruit_kv_set_limits(engine_of(1), variant == 2 ? 1 : 100, bytes), 0);
        assert_int_equal(offer(1, 0, 1, BRUIT_HEALTH_CRITICAL), 0);
        for (int second = 0; second < 30; second++) {
            pass_seconds(1);
            assert_null(strstr(view_of(0), "=p"));
        }
        assert_true(writes_of(1) < 8);
        assert_int_equal(bruit_kv_set_limits(engine_of(1), 100, 10000), 0);
        if (variant == 2)
            assert_int_equal(offer(1, 0, 0, BRUIT_HEALTH_PASSING), 0);
        pass_seconds(2);
        assert_string_equal(view_of(0), variant == 2 ? "n1/1:80=p " : "n1/:1=c n1/1:80=c ");
    }
}

static void test_largest_service_arrives_and_invalid_ones_are_refused(void **state)
{
    static char text[BRUIT_SERVICE_SIZE_MAX];
    struct bruit_service service = {sizeof service, "a", "b", .address = text};
    bruit_time now = bruit_sim_clock(w.sim, 0);
    (void)state;
    size_t room = sizeof text - BR_SERVICE_HEAD_SIZE - br_service_encode(&service, NULL);
    memset(text, 'x', room);
    assert_int_equal(bruit_service_put(engine_of(0), &service, now), 0);
    text[room] = 'x';
    assert_int_equal(bruit_service_put(engine_of(0), &service, now), BRUIT_ETOOBIG);
    assert_int_equal(bruit_service_put(engine_of(0), &(struct bruit_service){sizeof service, .id = "a"}, now),
                     BRUIT_EINVAL);
    assert_int_equal(bruit_service_put(engine_of(0), &(struct bruit_service){sizeof service, .tag_count = 256}, now),
                     BRUIT_ETOOBIG);
    assert_int_equal(bruit_service_remove(engine_of(0), "1", now), BRUIT_ENOENT); /* that is n1's */
    bruit_sim_kick(w.sim, 0);
    pass_seconds(1);
    assert_int_equal(strlen(bruit_service_next(engine_of(2), bruit_text("n0"), NULL)->service->address), room);
}

static void assert_all_list_the_truth(void)
{
    char truth[1024] = "";
    int size = 0;
    uint32_t count = 0;
    for (uint32_t node = 0; node < bruit_sim_count(w.sim); node++) {
        const struct wanted *own = w.wanted[node];
        for (unsigned slot = 0; slot < SLOTS; slot++) {
            count += own[slot].port != 0;
            if (own[slot].port != 0)
                size += snprintf(truth + size, 32, "n%u/%.0u:%u=%c ", node, slot, own[slot].port,
                                 "pwc"[own[slot].health > own[0].health ? own[slot].health : own[0].health]);
        }
    }
    for (uint32_t node = 0; node < bruit_sim_count(w.sim); node++) {
        assert_string_equal(view_of(node), truth);
        assert_int_equal(records_at(node), count);
    }
}

/* The ordinary start of agents with definition files: several put their services while alone, and join together. */
static void test_services_put_before_the_join_spread_with_it(void **state)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        (void)end_world(state);
        start_world(4, seed, 0);
        assert_int_equal(offer(2, 1, 80, BRUIT_HEALTH_PASSING), 0);
        pass_seconds(1);
        for (uint32_t node = 4; node < NODES_MAX; node++) {
            assert_int_equal(bruit_sim_add(w.sim, NULL, NULL), 0);
            restart_node(node, false);
            if (seed % 2 == 0)
                assert_int_equal(offer(node, 1, 80, BRUIT_HEALTH_PASSING), 0);
            bruit_sim_run(w.sim, seed / 2 * 5 * BRUIT_MILLISECOND);
        }
        bruit_sim_run(w.sim, 200 * BRUIT_MILLISECOND);
        assert_int_equal(records_at(1), seed % 2 == 0 ? 5 : 1);
        pass_seconds(4);
        assert_all_list_the_truth();
    }
}

/* Crashes, lost and failing disks, leaves, partitions and lack of memory. Afterwards all agree, and nobody writes. */
static void test_all_agree_after_random_faults(void **state)
{
    const char *runs = getenv("BRUIT_TEST_RUNS");
    for (uint64_t seed = test_seed(), end = seed + (runs == NULL ? 10 : strtoull(runs, NULL, 10)); seed < end; seed++) {
        (void)end_world(state);
        start_world(6, seed, 50000);
        for (int step = 0; step < 120; step++) {
            bruit_sim_fail_memory(w.sim, 0, step % 4 == 0 ? 100000 : 0);
            disturb_world();
        }
        bruit_sim_heal(w.sim);
        for (uint32_t node = 1; node < 6; node++) {
            if (engine_of(node) == NULL)
                restart_node(node, true);
            assert_int_equal(bruit_sim_join(w.sim, node, &(uint32_t){0}, 1, NULL), 0);
        }
        pass_seconds(120);
        uint64_t root = br_kv_store_root(&br_kv_of(engine_of(0))->store);
        assert_all_list_the_truth();
        pass_seconds(130);
        assert_int_equal(br_kv_store_root(&br_kv_of(engine_of(0))->store), root);
    }
}

/* ---- these tests can fail: docs/spec/promises.md ---- */

enum bug {
    NO_BUG,
    GIVES_NO_GRACE, /* the services of a crashed agent are critical at once */
    IGNORES_TIES,   /* a tied service has the grace too */
    KEEPS_TIED,     /* a restart removes no service */
    REPAIRS_LATE,   /* an owner leaves foreign records for a minute */
};

PLANT(void, br_service_follow_member, struct br_services *services, bruit_node node, uint32_t changes)
{
    if (planted_bug == GIVES_NO_GRACE)
        services->grace = 0;
    __real_br_service_follow_member(services, node, changes);
}

PLANT(void, br_service_judge_tie, struct br_services *services, struct bruit_bytes name)
{
    if (planted_bug != IGNORES_TIES)
        __real_br_service_judge_tie(services, name);
}

PLANT(void, br_service_end_own_process, struct br_services *services)
{
    if (planted_bug != KEEPS_TIED)
        __real_br_service_end_own_process(services);
}

PLANT(void, br_service_repair_soon, struct br_services *services)
{
    __real_br_service_repair_soon(services);
    if (planted_bug == REPAIRS_LATE)
        services->repair_at = bruit_host_now(services->host) + 60 * BRUIT_SECOND;
}

static void test_planted_bugs_are_found(void **state)
{
    planted_state = *state;
    expect_test_finds(GIVES_NO_GRACE, test_a_tied_service_gets_no_grace_and_waits_for_its_new_process, "n1/1:80=c");
    expect_test_finds(IGNORES_TIES, test_a_tied_service_gets_no_grace_and_waits_for_its_new_process, "n1/2:81=p");
    expect_test_finds(KEEPS_TIED, test_a_restart_removes_only_the_tied_services, "0 != ");
    expect_test_finds(REPAIRS_LATE, test_copied_records_are_void_and_the_owner_overrules_all, "n1/1:80=p");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_three, end_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_failure_makes_services_critical_without_a_write),
        TEST(test_a_member_that_is_cut_off_does_not_say_that_there_is_nothing),
        TEST(test_leave_takes_the_records_along),
        TEST(test_forced_leave_hides_records_and_a_sweep_deletes_them),
        TEST(test_reaped_member_loses_its_records_and_restores_them),
        TEST(test_records_of_unknown_members_stay_for_reconnect_timeout),
        TEST(test_restart_leaves_only_what_is_put_again),
        TEST(test_records_stay_critical_until_the_life_of_a_returning_member_is_known),
        TEST(test_a_new_life_counts_when_it_has_published_whatever_its_clock),
        TEST(test_a_later_alive_tells_the_life_of_a_returning_member),
        TEST(test_a_tied_service_gets_no_grace_and_waits_for_its_new_process),
        TEST(test_a_tied_service_stays_critical_while_the_new_life_is_unknown),
        TEST(test_a_restart_removes_only_the_tied_services),
        TEST(test_member_that_returns_without_the_module_loses_its_records),
        TEST(test_member_with_two_addresses_keeps_its_records),
        TEST(test_copied_records_are_void_and_the_owner_overrules_all),
        TEST(test_users_of_kv_neither_see_nor_change_records),
        TEST(test_full_store_never_keeps_a_failed_service_passing),
        TEST(test_full_store_never_keeps_the_services_of_a_critical_member_passing),
        TEST(test_largest_service_arrives_and_invalid_ones_are_refused),
        TEST(test_services_put_before_the_join_spread_with_it),
        TEST(test_all_agree_after_random_faults),
        TEST(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
