/* Links between modules, with public headers only: order, back-pressure, keys, and who is told what. */
#include "support/world.h"

#include <bruit/module.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define LARGE 3000000u

struct talk {
    struct bruit_host *host;
    bruit_node from;
    uint32_t ups, downs, writables, messages, broadcasts_done;
    size_t bytes;
    int error;
};

static uint8_t buffer[LARGE + 1];

/* Each message is filled with its number. */
static void on_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    struct talk *talk = self;
    for (size_t i = 0; i < message.size; i += 997)
        assert_int_equal(message.data[i], (uint8_t)talk->messages);
    talk->from = from;
    talk->messages++;
    talk->bytes += message.size;
}

static void on_link_up(void *self, bruit_node node)
{
    (void)node;
    ((struct talk *)self)->ups++;
}

static void on_link_down(void *self, bruit_node node, int error)
{
    (void)node;
    ((struct talk *)self)->downs++;
    ((struct talk *)self)->error = error;
}

static void on_link_writable(void *self, bruit_node node)
{
    (void)node;
    ((struct talk *)self)->writables++;
}

static void on_broadcast_done(void *self, bruit_handle handle, int status)
{
    (void)handle;
    (void)status;
    ((struct talk *)self)->broadcasts_done++;
}

static int init(void *self, struct bruit_host *host)
{
    ((struct talk *)self)->host = host;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .link_message_max = LARGE,
                                                        .on_link_message = on_link_message,
                                                        .on_link_up = on_link_up,
                                                        .on_link_down = on_link_down,
                                                        .on_link_writable = on_link_writable});
}

#define MODULE(name_, bit)                          \
    {                                               \
        .struct_size = sizeof(struct bruit_module), \
        .name = (name_),                            \
        .capability = (bit),                        \
        .state_size = sizeof(struct talk),          \
        .init = init,                               \
        .on_broadcast_done = on_broadcast_done,     \
    }
static const struct bruit_module talk_module = MODULE("talk", 0);
static const struct bruit_module other_module = MODULE("other", 32);
static const struct bruit_module *const modules[] = {&other_module, &talk_module};
static const struct bruit_bytes keys[] = {{(const uint8_t *)"0123456789abcdef", 16},
                                          {(const uint8_t *)"fedcba9876543210", 16}};

/* n0 has both modules, n1 "talk", n2 "other", and n3 none. */
static struct world *cluster(size_t key_count)
{
    static const size_t first[] = {0, 1, 0, 0}, count[] = {2, 1, 1, 0};
    struct world *w = world_new(5);
    w->config.keys = keys;
    w->config.key_count = key_count;
    for (uint32_t i = 0; i < 4; i++) {
        world_add(w);
        w->nodes[i].config.modules = modules + first[i];
        w->nodes[i].config.module_count = count[i];
        assert_int_equal(world_start(w, i), 0);
        assert_true(i == 0 || world_join(w, i, 0) == 0);
    }
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 5 * S);
    return w;
}

static struct talk *talk_of(const struct world *w, uint32_t node)
{
    return bruit_engine_module(w->nodes[node].engine, &talk_module);
}

static bruit_node member(const struct world *w, uint32_t node, uint32_t about)
{
    return bruit_member_find(w->nodes[node].engine, world_bytes(w->nodes[about].name));
}

static int open_link(struct world *w, uint32_t node, uint32_t to)
{
    bruit_host_input(talk_of(w, node)->host, w->now);
    int status = bruit_host_link_open(talk_of(w, node)->host, member(w, node, to));
    world_settle(w, node);
    return status;
}

static int send_to_n1(struct world *w, uint32_t number, size_t size)
{
    memset(buffer, (int)(number & 255), size);
    bruit_host_input(talk_of(w, 0)->host, w->now);
    int status = bruit_host_link_send(talk_of(w, 0)->host, member(w, 0, 1), (struct bruit_bytes){buffer, size});
    world_settle(w, 0);
    return status;
}

static void test_messages_arrive_whole_and_in_order_while_the_key_changes(void **state)
{
    static const size_t sizes[] = {1, 0, 16384, 16385, LARGE, 70000};
    struct world *w = cluster(2);
    size_t total = 0;
    (void)state;
    assert_int_equal(send_to_n1(w, 0, 1), BRUIT_ENOENT);
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(bruit_key_use(w->nodes[0].engine, keys[i % 2]), 0);
        assert_int_equal(send_to_n1(w, i, sizes[i]), 0);
        total += sizes[i];
        world_run(w, S);
    }
    assert_int_equal(send_to_n1(w, 6, LARGE + 1), BRUIT_ETOOBIG);
    assert_int_equal(talk_of(w, 1)->messages, 6);
    assert_int_equal(talk_of(w, 1)->bytes, total);
    assert_int_equal(talk_of(w, 1)->from, member(w, 1, 0));
    assert_int_equal(talk_of(w, 0)->downs + talk_of(w, 1)->downs, 0);
    world_free(w);
}

static void test_a_paused_receiver_holds_its_sender_back(void **state)
{
    struct world *w = cluster(0);
    uint32_t sent = 0;
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    bruit_host_link_pause(talk_of(w, 1)->host, member(w, 1, 0), true);
    for (; sent < 100 && send_to_n1(w, sent, 50000) == 0; sent++)
        world_run(w, S / 20);
    assert_in_range(sent, 21, 28); /* the credit and the queue */
    assert_int_equal(talk_of(w, 0)->writables, 0);
    bruit_host_link_pause(talk_of(w, 1)->host, member(w, 1, 0), false);
    world_settle(w, 1);
    world_run(w, S);
    assert_int_equal(talk_of(w, 0)->writables, 1);
    assert_int_equal(talk_of(w, 1)->messages, sent);
    world_free(w);
}

static void test_two_who_dial_at_once_get_one_link_until_neither_wants_it(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    assert_int_equal(open_link(w, 1, 0), 0);
    world_run(w, S);
    bruit_host_link_close(talk_of(w, 0)->host, member(w, 0, 1));
    world_settle(w, 0);
    world_run(w, 20 * S);
    assert_int_equal(talk_of(w, 0)->ups + talk_of(w, 1)->ups, 2);
    assert_true(bruit_host_link_is_up(talk_of(w, 0)->host, member(w, 0, 1)));
    bruit_host_link_close(talk_of(w, 1)->host, member(w, 1, 0));
    world_settle(w, 1);
    world_run(w, 11 * S);
    assert_false(bruit_host_link_is_up(talk_of(w, 0)->host, member(w, 0, 1)));
    assert_false(bruit_host_link_is_up(talk_of(w, 1)->host, member(w, 1, 0)));
    world_free(w);
}

static void test_members_without_the_module_or_without_links_are_named(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 3), BRUIT_ENOENT);
    assert_int_equal(open_link(w, 0, 2), 0);
    world_run(w, S);
    assert_int_equal(talk_of(w, 0)->ups, 0);
    assert_int_equal(talk_of(w, 0)->downs, 1);
    assert_int_equal(talk_of(w, 0)->error, BRUIT_ENOENT);
    world_free(w);
}

static void test_a_wanted_link_comes_back_after_a_restart(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    world_kill(w, 1);
    assert_int_equal(world_start(w, 1), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 3 * S);
    assert_int_equal(talk_of(w, 0)->ups, 2);
    assert_int_equal(talk_of(w, 1)->ups, 1);
    world_free(w);
}

static void test_a_link_that_delivers_nothing_is_replaced_within_five_seconds(void **state)
{
    struct world *w = cluster(2);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    for (uint32_t round = 1; round <= 5; round++) {
        world_run(w, S);
        world_forget_lines(w, round % 2, true, round < 3);
        assert_int_equal(send_to_n1(w, 0, 1), 0);
        world_run(w, 4 * S);
        assert_int_equal(talk_of(w, 0)->downs, round);
        assert_int_equal(talk_of(w, 0)->ups, round + 1);
        assert_int_equal(talk_of(w, 1)->ups, round + 1);
        talk_of(w, 1)->messages = 0;
    }
    world_free(w);
}

static void test_a_stalled_link_that_cannot_be_replaced_ends(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    w->nodes[0].dial_error = w->nodes[1].dial_error = BRUIT_ETIMEOUT;
    world_forget_lines(w, 0, true, true);
    assert_int_equal(send_to_n1(w, 0, 1), 0);
    world_run(w, 14 * S);
    assert_false(bruit_host_link_is_up(talk_of(w, 0)->host, member(w, 0, 1)));
    assert_int_equal(talk_of(w, 0)->error, BRUIT_ETIMEOUT);
    world_free(w);
}

static uint64_t data_link_bytes(const struct world *w, uint32_t node)
{
    struct bruit_link link;
    uint64_t bytes = 0;
    for (size_t i = 0; bruit_link_get(w->nodes[node].engine, i, &link); i++)
        bytes += link.is_watch ? 0 : link.bytes_in + link.bytes_out;
    return bytes;
}

static void test_a_link_at_rest_carries_nothing(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    assert_int_equal(send_to_n1(w, 0, 1), 0);
    world_run(w, 2 * S);
    uint64_t bytes = data_link_bytes(w, 0);
    world_run(w, 100 * S);
    assert_int_equal(data_link_bytes(w, 0), bytes);
    assert_int_equal(talk_of(w, 0)->downs, 0);
    world_free(w);
}

static void send_unhurried(struct world *w, uint32_t node)
{
    struct bruit_host *host = talk_of(w, node)->host;
    uint8_t number = (uint8_t)talk_of(w, 1 - node)->messages;
    bruit_host_input(host, w->now);
    assert_int_equal(bruit_host_link_send_unhurried(host, member(w, node, 1 - node), (struct bruit_bytes){&number, 1}),
                     0);
    world_settle(w, node);
}

static void test_an_unhurried_message_leaves_at_once_and_its_receipt_waits_for_other_data(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    world_run(w, S);
    for (uint32_t round = 0; round < 6; round++) {
        send_unhurried(w, round % 2);
        world_run(w, S / 10);
        assert_int_equal(talk_of(w, 1 - round % 2)->messages, round / 2 + 1);
        uint64_t bytes = data_link_bytes(w, 0);
        world_run(w, 2 * S);
        assert_int_equal(data_link_bytes(w, 0), bytes);
    }
    world_run(w, 60 * S);
    assert_int_equal(talk_of(w, 0)->ups, 1);
    world_free(w);
}

static void test_an_unhurried_message_finds_a_dead_link_too_and_delays_no_other_finding(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    assert_int_equal(open_link(w, 0, 1), 0);
    for (uint32_t round = 1; round <= 2; round++) {
        world_run(w, S);
        world_forget_lines(w, 0, true, true);
        send_unhurried(w, 0);
        if (round == 2)
            assert_int_equal(send_to_n1(w, 0, 1), 0);
        world_run(w, round == 2 ? 4 * S : 5 * S);
        assert_int_equal(talk_of(w, 0)->ups, round + 1);
    }
    world_free(w);
}

static void test_a_second_holder_of_a_name_gets_no_link(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    world_add(w);
    memcpy(w->nodes[4].name, w->nodes[1].name, sizeof w->nodes[4].name);
    w->nodes[4].config.modules = w->nodes[1].config.modules;
    w->nodes[4].config.module_count = 1;
    assert_int_equal(world_start(w, 4), 0);
    assert_int_equal(world_join(w, 4, 0), 0);
    world_run(w, S / 10);
    assert_int_equal(open_link(w, 4, 0), 0);
    world_run(w, S);
    assert_int_equal(talk_of(w, 0)->ups + talk_of(w, 4)->ups, 0);
    world_free(w);
}

static void test_a_broadcast_of_order_3_is_finished(void **state)
{
    struct world *w = cluster(0);
    (void)state;
    bruit_host_input(talk_of(w, 1)->host, w->now);
    assert_int_not_equal(bruit_host_broadcast(talk_of(w, 1)->host, world_bytes("\xb7"), 3), 0);
    world_settle(w, 1);
    world_run(w, 5 * S);
    assert_int_equal(talk_of(w, 1)->broadcasts_done, 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_arrive_whole_and_in_order_while_the_key_changes),
        cmocka_unit_test(test_a_paused_receiver_holds_its_sender_back),
        cmocka_unit_test(test_two_who_dial_at_once_get_one_link_until_neither_wants_it),
        cmocka_unit_test(test_members_without_the_module_or_without_links_are_named),
        cmocka_unit_test(test_a_wanted_link_comes_back_after_a_restart),
        cmocka_unit_test(test_a_link_that_delivers_nothing_is_replaced_within_five_seconds),
        cmocka_unit_test(test_a_stalled_link_that_cannot_be_replaced_ends),
        cmocka_unit_test(test_a_link_at_rest_carries_nothing),
        cmocka_unit_test(test_an_unhurried_message_leaves_at_once_and_its_receipt_waits_for_other_data),
        cmocka_unit_test(test_an_unhurried_message_finds_a_dead_link_too_and_delays_no_other_finding),
        cmocka_unit_test(test_a_second_holder_of_a_name_gets_no_link),
        cmocka_unit_test(test_a_broadcast_of_order_3_is_finished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
