/* A failure stops counting once a sample of the members has answered, or after cut_off_timeout. No probes run here. */
#include "module/partition/others.h"
#include "module/partition/remembered.h"

#include <stdio.h>

#define MANY 100

static void begin_among_many(void)
{
    char name[8];
    begin("");
    for (uint8_t i = 1; i <= MANY; i++) {
        (void)snprintf(name, sizeof name, "m%u", i);
        say_alive_at(name, i, 1);
    }
    world_run(w, S);
    peer_hear_at(peer, NULL);
    peer_dead(peer, "m1", 1, "accuser");
    deliver();
}

/* The first `answers` of those that were pinged since the last call answer. Returns how many were pinged. */
static unsigned answer_pings(unsigned answers)
{
    struct br_ping ping;
    char name[8];
    unsigned pinged = 0;
    peer_hear_at(peer, NULL);
    for (unsigned i = 1; i <= MANY; i++) {
        (void)snprintf(name, sizeof name, "m%u", i);
        if (peer_heard_ping(peer, name, &ping) && pinged++ < answers) {
            peer_ack(peer, ping.seq);
            assert_int_equal(peer_send(peer), 0);
        }
    }
    return pinged;
}

static void test_24_answers_of_a_sample_of_32_settle_a_failure(void **state)
{
    (void)state;
    begin_among_many();
    assert_int_equal(total(), MANY + 1);
    assert_int_equal(answer_pings(24), 32);
    assert_int_equal(total(), MANY);
    world_run(w, 10 * S);
    assert_int_equal(answer_pings(0), 0);
}

static void test_23_answers_need_a_second_sample(void **state)
{
    (void)state;
    begin_among_many();
    assert_int_equal(answer_pings(23), 32);
    assert_int_equal(total(), MANY + 1);
    world_run(w, w->config.probe_timeout);
    assert_int_equal(answer_pings(21), 32);
    assert_int_equal(total(), MANY);
}

static void test_samples_that_nobody_answers_become_rare(void **state)
{
    (void)state;
    begin_among_many();
    world_run(w, 70 * S);
    peer_hear_at(peer, NULL);
    world_run(w, 50 * S);
    assert_int_equal(answer_pings(0), 0);
    assert_int_equal(total(), MANY + 1);
}

static void test_the_lost_are_written_off_after_the_timeout_and_stay_in_doubt(void **state)
{
    (void)state;
    options.cut_off_timeout = 20 * S;
    options.reconnect_timeout = 30 * S;
    begin("abcde");
    say_failed("abc", 1);
    world_run(w, 20 * S - 10 * MS);
    assert_true(bruit_is_cut_off(engine) && total() == 6);
    world_run(w, 20 * MS);
    assert_true(!bruit_is_cut_off(engine) && total() == 3);
    run_with("de", 60 * S);
    assert_true(status_of("a") == BRUIT_STATUS_FAILED && is_in_doubt("a"));
}

static void test_the_survivors_write_off_a_further_loss_at_once_and_keep_it_listed(void **state)
{
    struct br_remembered member;
    (void)state;
    options.cut_off_timeout = 20 * S;
    options.reconnect_timeout = 30 * S;
    begin("abcde");
    say_failed("abc", 1);
    world_run(w, 25 * S);
    say_failed("d", 1);
    run_with("e", 250 * MS);
    assert_int_equal(total(), 2);
    assert_true(br_remembered_find(engine, bruit_text("d"), &member) && member.loss_age >= 20 * S);
    run_with("e", 60 * S);
    assert_true(status_of("d") == BRUIT_STATUS_FAILED && is_in_doubt("d"));
}

static void test_a_record_keeps_the_time_of_the_loss_behind_the_fixed_fields(void **state)
{
    uint8_t bytes[BR_REMEMBERED_VALUE_MAX];
    struct br_remembered member = {.addr = {.size = 16, .port = 1}, .loss_age = 9 * S}, read;
    struct br_writer out;
    (void)state;
    begin("");
    br_writer_init(&out, bytes, sizeof bytes);
    br_remembered_write_value(&out, &member, 100000);
    assert_true(br_remembered_read(&read, bruit_text("ma"), br_writer_bytes(&out), 101000));
    assert_true(!read.has_failed && read.status_time == 0 && read.loss_age == 10 * S);
    assert_true(br_remembered_read(&read, bruit_text("ma"), br_bytes(bytes, br_writer_size(&out) - 8), 101000));
    assert_int_equal(read.loss_age, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_24_answers_of_a_sample_of_32_settle_a_failure),
        TEST(test_23_answers_need_a_second_sample),
        TEST(test_samples_that_nobody_answers_become_rare),
        TEST(test_the_lost_are_written_off_after_the_timeout_and_stay_in_doubt),
        TEST(test_the_survivors_write_off_a_further_loss_at_once_and_keep_it_listed),
        TEST(test_a_record_keeps_the_time_of_the_loss_behind_the_fixed_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
