/* Whom a store that stops asks, who may fetch from it, and what it reports (docs/spec/wire/kv.md#graceful-shutdown). */
#include "engine/engine.h"
#include "member/process.h"

#include "module/kv/puppets.h"

#define STOPS_TOO BR_KV_ANSWER

static void stop_with_writes(uint32_t peers, uint32_t writes)
{
    begin(peers);
    kv_put_many(w, 0, 0, writes, 1);
    world_run(w, 5 * S);
    forget_heard();
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 5 * MS);
}

static uint64_t remains(void)
{
    char text[200];
    return bruit_stop_remains(engine, text, sizeof text);
}

static const struct world_event *stop_done(void)
{
    return world_last_event(w, 0, BRUIT_EVENT_STOP_DONE);
}

/* Answers the peer's newest question: it has our writes up to `base`, and those of `run` unless that is empty. */
static void answer_holding(uint32_t node, uint8_t flags, uint64_t base, struct br_kv_run run)
{
    (void)count_of(node, BR_KV_DIGEST);
    begin_session(node, BR_KV_CONTEXT, heard[node][BR_KV_DIGEST].session.id, flags);
    br_kv_write_digest(&out, &(struct br_kv_digest){.context = base + run.to});
    write_archive_sum(0);
    br_write_u8(&out, BR_KV_VERSION);
    br_write_u8(&out, 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){kv_stat(w, 0).actor, base, run.to != 0, false});
    if (run.to != 0)
        br_kv_write_run(&out, base, run);
    say(node);
}

static void answer(uint32_t node, uint8_t flags, uint64_t base)
{
    answer_holding(node, flags, base, (struct br_kv_run){0});
}

static bool may_fetch(uint32_t node)
{
    begin_session(node, BR_KV_WANT, 7, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text(key_name(0))});
    say(node);
    return count_of(node, BR_KV_KEYS) > 0;
}

static void test_the_question_is_a_digest_that_asks_for_names_and_is_repeated_four_times_a_second(void **state)
{
    struct br_kv_digest digest;
    (void)state;
    stop_with_writes(1, 10);
    struct heard *h = EXPECT_ONE(1, BR_KV_DIGEST);
    br_kv_read_digest(&h->body, &digest);
    assert_true(h->session.flags & BR_KV_STOPPING && h->session.id != 0 && br_reader_left(&h->body) > 16);
    assert_true(digest.root == stat_now().root && digest.actors != br_kv_own_digest(br_kv_of(engine), 0).actors);
    world_run(w, 400 * MS);
    assert_in_range(count_of(1, BR_KV_DIGEST), 4, 5);
    world_run(w, 2 * S);
    assert_in_range(count_of(1, BR_KV_DIGEST), 7, 8);
    assert_int_equal(remains(), 10);
}

static void test_the_report_has_the_writes_that_the_best_peer_lacks(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    answer_holding(1, ANSWER, 2, (struct br_kv_run){5, 7});
    world_run(w, 50 * MS);
    assert_int_equal(remains(), 5);
    answer(2, ANSWER, 1);
    answer(2, STOPS_TOO, 10);
    world_run(w, 50 * MS);
    assert_int_equal(remains(), 5);
    answer(1, ANSWER, 10);
    world_run(w, 50 * MS);
    assert_true(stop_done() != NULL && stop_done()->error == 0);
}

static void test_a_peer_lacks_the_writes_of_an_actor_without_values_too(void **state)
{
    (void)state;
    begin(1);
    for (uint64_t counter = 1; counter <= 3; counter++) {
        tell_write(1, counter, 0);
        kv_delete(w, 0, key_name(counter));
    }
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 5 * MS);
    (void)EXPECT(1, BR_KV_DIGEST);
    answer_context(their_dot(1));
    world_run(w, 50 * MS);
    assert_int_equal(remains(), 2 + 3);
    answer(1, ANSWER, 3);
    world_run(w, 50 * MS);
    assert_int_equal(remains(), 3); /* it has not archived their actor, so it lacks our deletes */
}

/* The peer lists only our own three deletes. */
static void answer_with_archive(uint64_t sum)
{
    (void)count_of(1, BR_KV_DIGEST);
    begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER);
    br_kv_write_digest(&out, &(struct br_kv_digest){.context = 1});
    write_archive_sum(sum);
    br_write_u8(&out, BR_KV_VERSION);
    br_write_u8(&out, 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){kv_stat(w, 0).actor, 3, false, false});
    say(1);
    world_run(w, 50 * MS);
}

static void test_a_peer_with_another_archive_lacks_the_actors_that_it_does_not_list(void **state)
{
    (void)state;
    begin(1);
    for (uint64_t counter = 1; counter <= 3; counter++) {
        tell_write(1, counter, 0);
        kv_delete(w, 0, key_name(counter));
    }
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 5 * MS);
    answer_with_archive(0);
    assert_null(stop_done());
    assert_int_equal(remains(), 3);
    answer_with_archive(77); /* it may hold any other actor */
    assert_int_equal(remains(), 3);
    br_kv_of(engine)->options.actors_kept = 0;
    br_kv_actors_archive(br_kv_of(engine));
    answer_with_archive(br_kv_of(engine)->store.context.archive.sum);
    assert_true(stop_done() != NULL && stop_done()->error == 0);
}

static void test_a_digest_instead_of_a_context_confirms_only_if_it_is_equal(void **state)
{
    (void)state;
    stop_with_writes(1, 10);
    say_digest(1, EXPECT(1, BR_KV_DIGEST)->session.id, ANSWER, (struct br_kv_digest){.context = 1});
    world_run(w, 300 * MS);
    assert_true(stop_done() == NULL && remains() == 10);
    (void)EXPECT(1, BR_KV_DIGEST);
    answer_equal(1);
    world_run(w, 50 * MS);
    assert_true(stop_done() != NULL && stop_done()->error == 0);
}

static void test_the_heir_alone_may_fetch_until_it_has_taken_nothing_for_three_seconds(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    answer(1, ANSWER, 1);
    (void)EXPECT_ONE(1, TURN);
    world_run(w, 2 * S);
    answer(1, ANSWER, 2);
    (void)EXPECT_ONE(1, TURN);
    world_run(w, 2900 * MS);
    answer(1, ANSWER, 2);
    answer(2, ANSWER, 1);
    EXPECT_NONE(2, TURN);
    assert_false(may_fetch(2));
    world_run(w, 100 * MS);
    answer(2, ANSWER, 1);
    (void)EXPECT_ONE(2, TURN);
    assert_true(!may_fetch(1) && may_fetch(2));
}

static void test_four_fetches_count_as_work_before_one_must_show_an_effect(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    for (uint64_t base = 1; base <= 2; base++) {
        answer(1, ANSWER, base);
        for (unsigned fetch = 0; fetch < 4; fetch++) {
            world_run(w, 2500 * MS);
            assert_true(!may_fetch(2) && may_fetch(1));
        }
    }
    world_run(w, 2500 * MS);
    assert_true(may_fetch(1));
    world_run(w, 500 * MS);
    assert_true(may_fetch(2));
    world_run(w, 4500 * MS);
    assert_null(stop_done());
    world_run(w, S);
    assert_int_equal(stop_done()->error, BRUIT_EUNSENT);
}

static void test_an_heir_that_stops_too_gives_way_at_once_and_is_asked_no_more(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    answer(1, ANSWER, 7);
    answer(1, STOPS_TOO, 7);
    world_run(w, 50 * MS);
    assert_int_equal(remains(), 10);
    answer(2, ANSWER, 1);
    (void)EXPECT_ONE(2, TURN);
    forget_heard();
    world_run(w, S);
    EXPECT_NONE(1, BR_KV_DIGEST);
}

static void test_each_peer_that_is_ruled_out_gives_the_search_eight_more_seconds_once(void **state)
{
    (void)state;
    stop_with_writes(3, 10);
    for (uint32_t node = 1; node <= 2; node++) {
        world_run(w, 7 * S);
        answer(node, STOPS_TOO, 0);
    }
    world_run(w, 7900 * MS);
    answer(2, STOPS_TOO, 0);
    assert_null(stop_done());
    world_run(w, 200 * MS);
    assert_true(stop_done() != NULL && stop_done()->error == BRUIT_EUNSENT);
}

static void test_if_all_stop_a_member_without_a_disk_succeeds_and_logs_its_keys(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    answer(1, STOPS_TOO, 7);
    answer(2, STOPS_TOO, 4);
    world_run(w, 2 * S);
    assert_true(stop_done() != NULL && stop_done()->error == 0);
    assert_int_equal(world_traced(w, 0, "keys, which it has only in memory: 10"), 1);
}

static void test_writes_that_a_comparison_has_confirmed_are_not_reported(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 10, 1);
    give_turn();
    answer_equal(1);
    kv_put_many(w, 0, 10, 5, 1);
    give_turn();
    answer_context((struct br_kv_dot){stat_now().actor, 12});
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    assert_int_equal(remains(), 3);
}

static void test_a_member_that_stops_says_so_in_its_answer_and_another_passes_the_writes_on(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin(1);
    say_digest(1, 7, BR_KV_STOPPING, (struct br_kv_digest){0});
    assert_true(EXPECT_ONE(1, BR_KV_DIGEST)->session.flags & BR_KV_LAST);
    assert_in_range(time_until(BR_KV_DIGEST, 2 * S), 490 * MS, 1010 * MS);
    kv_put(w, 0, "key", "value");
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 60 * S, 3 * S, w->now), 0);
    say_digest(1, 8, BR_KV_STOPPING, (struct br_kv_digest){0});
    assert_false(EXPECT_ONE(1, BR_KV_CONTEXT)->session.flags & BR_KV_LAST);
}

static void stop_now(enum bruit_stop_kind kind)
{
    forget_heard();
    assert_int_equal(bruit_stop(engine, kind, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 5 * MS);
}

static void test_while_an_heir_works_one_other_peer_is_asked_in_a_round(void **state)
{
    (void)state;
    stop_with_writes(4, 10);
    for (uint32_t node = 1; node <= 4; node++)
        (void)EXPECT_ONE(node, BR_KV_DIGEST);
    world_run(w, S);
    answer(1, ANSWER, 1);
    forget_heard();
    world_run(w, 2 * S);
    assert_in_range(count_of(1, BR_KV_DIGEST), 7, 8);
    assert_in_range(count_of(2, BR_KV_DIGEST) + count_of(3, BR_KV_DIGEST) + count_of(4, BR_KV_DIGEST), 1, 8);
}

static void test_only_answers_to_the_questions_of_the_stop_confirm_writes(void **state)
{
    (void)state;
    stop_with_writes(1, 10);
    uint64_t id = EXPECT_ONE(1, BR_KV_DIGEST)->session.id;
    struct br_kv_digest ours = br_kv_own_digest(br_kv_of(engine), 0);
    say_digest(1, id + 1, ANSWER, ours);
    say_digest(1, id - 1, ANSWER, ours);
    world_run(w, 50 * MS);
    assert_true(stop_done() == NULL && remains() == 10);
    say_digest(1, id, ANSWER, ours);
    answer(1, ANSWER, 1); /* late, and no longer of interest */
    world_run(w, 50 * MS);
    assert_true(stop_done() != NULL && stop_done()->error == 0 && malformed() == 0);
}

static void test_an_heir_whose_context_changes_is_waited_for(void **state)
{
    (void)state;
    stop_with_writes(1, 10);
    for (uint64_t others = 0; others < 8; others++) {
        answer_holding(1, ANSWER, 1, (struct br_kv_run){20, 20 + others});
        world_run(w, 2 * S);
    }
    assert_null(stop_done());
    for (unsigned round = 0; round < 6 && stop_done() == NULL; round++) {
        answer_holding(1, ANSWER, 1, (struct br_kv_run){20, 27});
        world_run(w, 2 * S);
    }
    assert_true(stop_done() != NULL && stop_done()->error == BRUIT_EUNSENT);
}

static void test_an_heir_with_another_archive_is_compared_with_once(void **state)
{
    (void)state;
    stop_with_writes(1, 10);
    answer_with_archive(0);
    assert_int_equal(br_kv_of(engine)->sync.state, BR_KV_SYNC_IDLE);
    answer_with_archive(77);
    assert_int_equal(br_kv_of(engine)->sync.state, BR_KV_SYNC_DIGEST);
}

static void test_a_restart_with_a_failed_disk_fails_until_a_peer_has_the_writes(void **state)
{
    char text[200];
    (void)state;
    begin_with_a_disk(1);
    kv_put_many(w, 0, 0, 10, 1);
    world_run(w, 5 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    stop_now(BRUIT_STOP_RESTART);
    answer(1, ANSWER, 7);
    world_run(w, 10 * S);
    assert_true(stop_done() != NULL && stop_done()->error == BRUIT_EUNSENT);
    assert_int_equal(bruit_stop_remains(engine, text, sizeof text), 3);
    assert_non_null(strstr(text, "failed or was removed"));
}

static void test_a_peer_that_stops_with_our_context_confirms_our_writes(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 10, 1);
    say_digest(1, 7, BR_KV_STOPPING, br_kv_own_digest(br_kv_of(engine), 0));
    kv_put_many(w, 0, 10, 5, 1);
    say_digest(1, 8, BR_KV_STOPPING, (struct br_kv_digest){.context = 1});
    stop_now(BRUIT_STOP_RESTART);
    assert_int_equal(remains(), 5);
}

/* A member without a store takes over no write, so no hand-over can fail. */
static void test_the_only_store_logs_its_keys_when_it_leaves_members_without_one(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    kv_put(w, 0, "key", "value");
    w->config.module_count = 0;
    assert_true(world_start(w, world_add(w)) == 0 && world_join(w, 1, 0) == 0);
    world_run(w, 10 * S);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_LEAVE, 60 * S, 3 * S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 20 * S);
    assert_true(stop_done() != NULL && stop_done()->error != BRUIT_EUNSENT);
    assert_int_equal(world_traced(w, 0, "keys, which its disk keeps: 1"), 1);
}

/* n1 restarts during our stop, and n2 is silent. What the old process of n1 has said must not bar the new one. */
static void test_the_successor_of_a_peer_that_stopped_too_can_take_our_writes(void **state)
{
    (void)state;
    stop_with_writes(2, 10);
    answer(1, STOPS_TOO, 0);
    uint32_t slot = member_of(1), life = engine->core.view.life[slot];
    br_process_expect_restart(&engine->core, slot);
    br_kv_flush_on_process(br_kv_of(engine), slot);
    br_view_set_life(&engine->core.view, slot, life);
    br_kv_flush_on_process(br_kv_of(engine), slot);
    world_run(w, 300 * MS);
    assert_null(stop_done());
    answer(1, ANSWER, 10);
    world_run(w, 50 * MS);
    assert_true(stop_done() != NULL && stop_done()->error == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_question_is_a_digest_that_asks_for_names_and_is_repeated_four_times_a_second),
        TEST(test_the_report_has_the_writes_that_the_best_peer_lacks),
        TEST(test_a_peer_lacks_the_writes_of_an_actor_without_values_too),
        TEST(test_a_peer_with_another_archive_lacks_the_actors_that_it_does_not_list),
        TEST(test_a_digest_instead_of_a_context_confirms_only_if_it_is_equal),
        TEST(test_the_heir_alone_may_fetch_until_it_has_taken_nothing_for_three_seconds),
        TEST(test_four_fetches_count_as_work_before_one_must_show_an_effect),
        TEST(test_an_heir_that_stops_too_gives_way_at_once_and_is_asked_no_more),
        TEST(test_each_peer_that_is_ruled_out_gives_the_search_eight_more_seconds_once),
        TEST(test_if_all_stop_a_member_without_a_disk_succeeds_and_logs_its_keys),
        TEST(test_writes_that_a_comparison_has_confirmed_are_not_reported),
        TEST(test_a_member_that_stops_says_so_in_its_answer_and_another_passes_the_writes_on),
        TEST(test_while_an_heir_works_one_other_peer_is_asked_in_a_round),
        TEST(test_only_answers_to_the_questions_of_the_stop_confirm_writes),
        TEST(test_an_heir_whose_context_changes_is_waited_for),
        TEST(test_an_heir_with_another_archive_is_compared_with_once),
        TEST(test_a_restart_with_a_failed_disk_fails_until_a_peer_has_the_writes),
        TEST(test_a_peer_that_stops_with_our_context_confirms_our_writes),
        TEST(test_the_only_store_logs_its_keys_when_it_leaves_members_without_one),
        TEST(test_the_successor_of_a_peer_that_stopped_too_can_take_our_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
