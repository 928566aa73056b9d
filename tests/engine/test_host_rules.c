/* What the engine does for a module and for the program's hooks: limits, levels of the log, vetoes and conflicts. */
#include "engine/recorder.h"

#include <stdlib.h>

static int level_heard;

static void hear_level(void *context, const struct bruit_trace_record *record)
{
    (void)context;
    level_heard = (int)record->level;
}

static void test_a_line_of_a_module_keeps_its_level(void **state)
{
    static const int levels[] = {BRUIT_TRACE_ERROR, BRUIT_TRACE_WARN, BRUIT_TRACE_INFO, BRUIT_TRACE_DEBUG};
    (void)state;
    begin();
    engine->core.tracer.fn = hear_level;
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        bruit_host_trace(host, levels[i], "text");
        assert_int_equal(level_heard, levels[i]);
    }
}

static void test_what_is_too_large_is_refused_before_it_is_copied(void **state)
{
    struct bruit_addr to = address_of(1);
    uint8_t *bytes = calloc(1, (size_t)BRUIT_STORE_QUEUE_MAX + 1);
    uint64_t token;
    (void)state;
    w->config.has_store = true;
    begin();
    uint64_t allocations = w->nodes[0].memory.count;
    assert_int_equal(bruit_host_deliver(host, &to, br_bytes(bytes, BRUIT_LINK_MESSAGE_MAX + 1), 1), BRUIT_ETOOBIG);
    assert_int_equal(br_carry_send(engine, &to, br_bytes(bytes, BRUIT_STREAM_MESSAGE_MAX + 1)), BRUIT_ETOOBIG);
    assert_int_equal(bruit_host_store(host, bruit_text("k"), br_bytes(bytes, BRUIT_STORE_QUEUE_MAX + 1), &token),
                     BRUIT_EFULL);
    assert_int_equal(w->nodes[0].memory.count, allocations);
    free(bytes);
}

static void test_a_datagram_that_is_too_long_takes_a_stream(void **state)
{
    static const uint8_t bytes[2000] = {0xf0};
    struct bruit_addr to = address_of(1);
    (void)state;
    begin();
    for (size_t more = 0; more <= 1; more++) {
        assert_int_equal(br_carry_datagram(engine, &to, br_bytes(bytes, br_carry_room(engine) + more)), 0);
        world_settle(w, 0);
        assert_true(w->datagrams == 1 && w->connections == more);
    }
}

static void test_each_failed_allocation_of_a_send_or_a_write_is_reported(void **state)
{
    struct bruit_addr to = address_of(1);
    uint64_t token;
    (void)state;
    w->config.has_store = true;
    begin();
    for (int is_write = 0; is_write <= 1; is_write++) {
        int status = BRUIT_ENOMEM;
        for (uint64_t nth = 1; status != 0; nth++) {
            w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth / 2 + 1;
            status = is_write ? bruit_host_store(host, bruit_text("k"), bruit_text("v"), &token)
                              : br_carry_send(engine, &to, bruit_text("\xf0"));
            assert_int_equal(status, w->nodes[0].memory.count >= w->nodes[0].memory.fail_at ? BRUIT_ENOMEM : 0);
        }
    }
    w->nodes[0].memory.fail_at = 0;
    world_settle(w, 0);
    assert_true(w->datagrams == 1 && token == 1);
}

static void test_the_queue_takes_exactly_its_number_of_events_and_then_only_conclusions(void **state)
{
    const struct bruit_event event = {.type = BRUIT_EVENT_MODULE + 200};
    (void)state;
    begin();
    for (unsigned i = 0; i < BR_EVENTS_MAX; i++)
        assert_int_equal(br_event_push(engine, &event), 0);
    assert_int_equal(br_event_push(engine, &event), BRUIT_EFULL);
    assert_int_equal(br_event_conclude(engine, &event), 0);
}

static void test_an_end_that_finds_no_memory_is_told_once_with_its_error(void **state)
{
    struct bruit_event event;
    (void)state;
    begin();
    br_ring_trim(&engine->events, 0);
    w->nodes[0].memory.fail_one_in = 1;
    br_event_end(engine, &(struct bruit_event){.type = BRUIT_EVENT_GENERATION});
    br_event_end(engine, &(struct bruit_event){.type = BRUIT_EVENT_LEAVE_DONE, .error = BRUIT_ETIMEOUT});
    assert_true(engine->untold.has_left);
    assert_true(bruit_next_event(engine, &event) && event.type == BRUIT_EVENT_GENERATION);
    assert_true(bruit_next_event(engine, &event) && event.type == BRUIT_EVENT_LEAVE_DONE);
    assert_true(event.error == BRUIT_ETIMEOUT && !bruit_next_event(engine, &event));
}

static void test_another_detector_is_warned_of_once_in_a_while(void **state)
{
    struct bruit_addr from = address_of(1);
    (void)state;
    begin();
    engine->core.tracer.fn = hear_level;
    engine->core.tracer.level_max = BRUIT_TRACE_WARN;
    for (int round = 0; round < 3; round++) {
        pass(round == 2 ? 600 * S : S);
        level_heard = -1;
        br_engine_other_detector(engine, &from, false);
        assert_int_equal(level_heard != -1, round != 1);
    }
}

/* ---- the program's veto ---- */

static struct bruit_member candidates[4];
static size_t candidate_count;

static const char *refuse_the_third(void *context, const struct bruit_member *member, size_t index)
{
    (void)context;
    assert_true(index == candidate_count && index < 3);
    candidates[candidate_count++] = *member;
    return index == 2 ? "not this one" : NULL;
}

static void test_the_veto_of_a_merge_sees_each_member_as_the_peer_lists_it(void **state)
{
    static struct peer_answer answer;
    (void)state;
    w->nodes[0].env.check_merge = refuse_the_third;
    begin();
    const struct br_entry entries[] = {
        peer_entry(peer, "m1", 1, 5, BR_ENTRY_ALIVE), peer_entry(peer, "m2", 2, 6, BR_ENTRY_DEAD),
        peer_entry(peer, "n0", 3, 7, BR_ENTRY_SUSPECT), peer_entry(peer, "m4", 4, 8, BR_ENTRY_ALIVE)};
    peer_sync(peer, true, entries, 4, &answer);
    assert_true(candidate_count == 3 && bruit_member_count(engine) == 1);
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_VETOED], 1);
    for (size_t i = 0; i < 3; i++) {
        assert_true(candidates[i].state == entries[i].state && candidates[i].incarnation == 5 + i);
        assert_true(candidates[i].is_self == (i == 2) && candidates[i].addr.ip[3] == i + 1);
        assert_memory_equal(candidates[i].versions, peer->vsn, sizeof peer->vsn);
    }
}

static void test_serfs_rule_for_names_has_exactly_letters_digits_hyphen_and_dot(void **state)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.";
    (void)state;
    begin();
    for (unsigned c = 1; c < 256; c++) {
        struct bruit_member member = {.name = {&(uint8_t){(uint8_t)c}, 1}};
        assert_int_equal(bruit_member_check_name(NULL, &member) == NULL, strchr(allowed, (int)c) != NULL);
    }
}

/* ---- a rival for our name ---- */

static unsigned conflicts;

static void count_conflict(void *self, bruit_node node, const struct bruit_addr *claimant)
{
    (void)self;
    assert_true(node == bruit_member_self(engine) && claimant->ip[3] == 7);
    conflicts++;
}

static void test_a_rival_is_looked_at_once_and_is_a_conflict_only_if_it_answers_under_our_name(void **state)
{
    static struct peer_answer request;
    uint8_t bytes[512];
    (void)state;
    begin();
    host->hooks.on_conflict = count_conflict;
    for (unsigned lives = 0; lives <= 1; lives++) {
        struct br_entry rival = peer_entry(peer, lives ? "n0" : "another", 7, 1, BR_ENTRY_ALIVE);
        for (int claim = 0; claim < 2; claim++) {
            struct br_alive alive = peer_other(peer, "n0", 7, 50);
            peer_add_alive(peer, &alive);
            say();
        }
        assert_int_equal(w->connections, 1 + lives);
        conflicts = 0;
        (void)newest_line();
        size_t size = peer_write_state(bytes, sizeof bytes, false, &rival, 1, br_bytes(NULL, 0));
        assert_true(peer_serve(peer, br_bytes(bytes, size), &request));
        assert_int_equal(conflicts, lives);
        pass(100 * S);
    }
}

/* ---- limits of <bruit/module.h> ---- */

static void test_each_limit_takes_exactly_its_size(void **state)
{
    struct bruit_addr to = address_of(1);
    uint8_t *bytes = calloc(1, BRUIT_STORE_QUEUE_MAX);
    uint64_t token;
    (void)state;
    w->config.has_store = true;
    begin();
    for (size_t more = 2; more-- > 0;) {
        struct bruit_join_target target = {.addr = to, .name = br_bytes(bytes, BRUIT_NAME_MAX + more)};
        assert_int_equal(bruit_join(engine, &target, 1, 0, &(uint32_t){0}, w->now), more ? BRUIT_EINVAL : 0);
        assert_int_equal(bruit_host_send(plain_host, &to, br_bytes(bytes, BRUIT_STREAM_MESSAGE_MAX + more)),
                         more ? BRUIT_ETOOBIG : 0);
        struct bruit_bytes value = br_bytes(bytes, BRUIT_STORE_QUEUE_MAX - 1 + more); /* beside a key of one byte */
        assert_int_equal(bruit_host_store(host, bruit_text("k"), value, &token), more ? BRUIT_EFULL : 0);
    }
    free(bytes);
}

static void test_an_order_that_does_not_exist_has_no_broadcasts(void **state)
{
    (void)state;
    begin();
    announce(1, 0);
    for (uint32_t order = 0; order < BR_BROADCAST_QUEUES; order++) /* also those of the capabilities */
        assert_int_equal(br_broadcast_add(&engine->broadcast, bruit_text("\xf0"), order, &(bruit_handle){0}), 0);
    assert_int_equal(bruit_host_queued(plain_host, 0), 1);
    assert_int_equal(bruit_host_queued(plain_host, BR_BROADCAST_ORDERS), 0);
}

static void ignore_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    (void)self, (void)from, (void)message;
}

static int try_hooks(void *self, struct bruit_host *given)
{
    struct bruit_hooks hooks = {.struct_size = offsetof(struct bruit_hooks, on_uplink)};
    (void)self;
    assert_int_equal(bruit_host_hooks(given, &hooks), BRUIT_EINVAL);
    hooks.struct_size += sizeof hooks.on_uplink; /* that of release 0.7 */
    assert_int_equal(bruit_host_hooks(given, &hooks), 0);
    hooks.on_link_message = ignore_link_message;
    assert_int_equal(bruit_host_hooks(given, &hooks), 0);
    assert_int_equal(bruit_host_hooks(given, &hooks), 0);
    hooks.on_link_message = NULL;
    assert_int_equal(bruit_host_hooks(given, &hooks), BRUIT_EINVAL);
    return 0;
}

static void test_hooks_need_the_size_of_a_release_and_may_be_set_again_but_keep_their_channel(void **state)
{
    static const struct bruit_module module = {.struct_size = sizeof module, .name = "hooked", .init = try_hooks};
    static const struct bruit_module *const modules[] = {&module};
    (void)state;
    w->config.modules = modules;
    w->config.module_count = 1;
    begin();
}

static void test_a_module_voids_only_its_own_writes(void **state)
{
    uint64_t token;
    (void)state;
    w->has_disks = w->config.has_store = true;
    begin();
    assert_int_equal(bruit_host_store(host, bruit_text("ours"), bruit_text("1"), &token), 0);
    assert_int_equal(bruit_host_store(plain_host, bruit_text("theirs"), bruit_text("2"), &token), 0);
    br_host_void_stores(host, '-');
    pass(0);
    pass(S);
    assert_int_equal(w->nodes[0].record_count, 1);
    assert_memory_equal(w->nodes[0].records[0].bytes, "theirs2", 7);
}

static int delivery_error;

static void note_delivery(void *self, uint64_t number, int error)
{
    (void)self, (void)number;
    delivery_error = error;
}

static void test_a_delivery_that_gets_an_answer_was_refused(void **state)
{
    struct bruit_addr to = address_of(1);
    (void)state;
    begin();
    host->hooks.on_delivered = note_delivery;
    for (int is_answered = 0; is_answered <= 1; is_answered++) {
        delivery_error = 1;
        assert_int_equal(bruit_host_deliver(host, &to, bruit_text("\xf0"), 1), 0);
        world_settle(w, 0);
        struct world_line *line = newest_line();
        world_line_opened(w, line);
        if (is_answered)
            world_line_write(w, line, br_bytes((const uint8_t[]){BR_ERR}, 1));
        world_line_close(w, line, 0);
        assert_int_equal(delivery_error, is_answered ? BRUIT_ERESET : 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_line_of_a_module_keeps_its_level),
        TEST(test_what_is_too_large_is_refused_before_it_is_copied),
        TEST(test_a_datagram_that_is_too_long_takes_a_stream),
        TEST(test_each_failed_allocation_of_a_send_or_a_write_is_reported),
        TEST(test_the_queue_takes_exactly_its_number_of_events_and_then_only_conclusions),
        TEST(test_an_end_that_finds_no_memory_is_told_once_with_its_error),
        TEST(test_another_detector_is_warned_of_once_in_a_while),
        TEST(test_the_veto_of_a_merge_sees_each_member_as_the_peer_lists_it),
        TEST(test_serfs_rule_for_names_has_exactly_letters_digits_hyphen_and_dot),
        TEST(test_a_rival_is_looked_at_once_and_is_a_conflict_only_if_it_answers_under_our_name),
        TEST(test_each_limit_takes_exactly_its_size),
        TEST(test_an_order_that_does_not_exist_has_no_broadcasts),
        TEST(test_hooks_need_the_size_of_a_release_and_may_be_set_again_but_keep_their_channel),
        TEST(test_a_module_voids_only_its_own_writes),
        TEST(test_a_delivery_that_gets_an_answer_was_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
