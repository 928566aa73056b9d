/* When owned values hide, show and are deleted (module/kv/ephemeral.c), at their exact times. The peers are the
 * owners. */
#include "module/kv/puppets.h"
#include "module/kv_hidden.h"

#define GRACE (30 * S)

static void begin_without_lives(uint32_t peers)
{
    w->config.watch = BRUIT_WATCH_OFF;
    begin_with_a_disk(peers);
}

static void put_for(const char *owner, const char *key)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED, .owner = bruit_text(owner)};
    assert_int_equal(kv_put_how(w, 0, key, "x", &how, NULL), 0);
}

static void tell_owned(const char *owner, uint64_t counter)
{
    write_owned(owner, counter, (struct br_kv_owner_life){0});
    say(1);
}

static bool shows(const char *key)
{
    return kv_get(w, 0, key) != NULL;
}

static void isolate(uint32_t node, bool is_cut)
{
    for (uint32_t other = 0; other < w->count; other++)
        world_cut(w, node, other, is_cut);
}

/* Returns when n0 has seen the failure. */
static bruit_time lose(uint32_t node)
{
    isolate(node, true);
    while (world_state(w, 0, node) != BRUIT_DEAD)
        world_run(w, 10 * MS);
    return w->now;
}

static void bring_back(uint32_t node)
{
    isolate(node, false);
    assert_int_equal(world_join(w, node, 0), 0);
    while (world_state(w, 0, node) != BRUIT_ALIVE)
        world_run(w, 10 * MS);
}

static void assert_turns_at(const char *key, bruit_time time, bool shows_then)
{
    world_run_until(w, time - 15 * MS);
    assert_int_equal(shows(key), !shows_then);
    world_run_until(w, time);
    assert_int_equal(shows(key), shows_then);
}

static uint64_t disk_writes(void)
{
    return br_kv_of(engine)->disk.token;
}

static void test_each_owner_has_a_grace_of_its_own(void **state)
{
    static const uint32_t order[] = {3, 1, 2};
    bruit_time lost[3];
    (void)state;
    w->config.gossip_to_the_dead = 8 * GRACE; /* without the status module, only the view lists a failed owner */
    begin_without_lives(3);
    for (uint32_t node = 1; node <= 3; node++)
        put_for(w->nodes[node].name, w->nodes[node].name);
    options.owner_grace = br_kv_of(engine)->options.owner_grace = 100 * S + 500 * MS;
    for (size_t i = 0; i < 3; i++)
        lost[i] = lose(order[i]);
    for (size_t i = 0; i < 3; i++)
        assert_turns_at(w->nodes[order[i]].name, lost[i] + options.owner_grace, false);
}

static void test_a_value_for_a_life_that_has_left_a_grace_ago_never_shows_and_is_deleted(void **state)
{
    (void)state;
    w->config.gossip_to_the_dead = 8 * GRACE; /* a write needs its owner in the view */
    w->config.watch = BRUIT_WATCH_ON;         /* or its goodbye names no life */
    begin_with_a_disk(2);
    world_leave(w, 2, S);
    while (world_state(w, 0, 2) != BRUIT_LEFT)
        world_run(w, MS);
    world_run(w, GRACE + 10 * S);
    put_for("n2", "late");
    world_run(w, 2 * S);
    assert_false(shows("late"));
    world_run(w, 118 * S);
    assert_int_equal(stat_now().keys, 0);
}

/* `life` 0 names none. */
static void receive_owned(const char *owner, uint64_t counter, uint32_t life)
{
    deliver_owned(owner, counter, (struct br_kv_owner_life){.number = life});
}

/* n2 says goodbye now. Returns the life that it names. */
static uint32_t begin_with_a_goodbye(void)
{
    w->config.gossip_to_the_dead = 8 * GRACE;
    w->config.watch = BRUIT_WATCH_ON;
    begin_with_a_disk(2);
    world_leave(w, 2, S);
    while (world_state(w, 0, 2) != BRUIT_LEFT)
        world_run(w, MS);
    uint32_t life = br_kv_life_of_owner(br_kv_of(engine), bruit_text("n2")).number;
    assert_int_not_equal(life, 0);
    return life;
}

static void crash_and_restart(void)
{
    world_kill(w, 0);
    kv_restart(w, 0, 1);
    engine = w->nodes[0].engine;
}

static void test_a_value_for_a_life_that_has_left_gets_the_rest_of_its_grace(void **state)
{
    (void)state;
    uint32_t life = begin_with_a_goodbye();
    bruit_time goodbye = w->now;
    world_run(w, 20 * S);
    receive_owned("n2", 1, life);
    world_settle(w, 0);
    assert_turns_at(key_name(1), goodbye + GRACE, false);
    world_run(w, 5 * S);
    receive_owned("n2", 2, life);
    assert_false(shows(key_name(2)));
}

static void test_a_stall_begins_the_grace_anew_and_shows_no_hidden_value(void **state)
{
    (void)state;
    begin_without_lives(3);
    put_for("n2", "hidden");
    put_for("n3", "in grace");
    world_run_until(w, lose(2) + GRACE);
    world_run_until(w, lose(3) + 20 * S);
    world_pause(w, 0);
    world_run(w, 3 * S);
    world_resume(w, 0);
    bruit_time end = w->now + GRACE;
    world_run(w, 5 * S);
    assert_false(shows("hidden"));
    assert_turns_at("in grace", end, false);
}

static void test_only_a_stall_of_a_second_begins_the_grace_anew(void **state)
{
    (void)state;
    begin_without_lives(3);
    for (uint32_t node = 2; node <= 3; node++) {
        const char *name = w->nodes[node].name;
        put_for(name, name);
        bruit_time lost = lose(node);
        world_run(w, 10 * S);
        bruit_time due = bruit_deadline(engine), gap = node == 2 ? S - 1 : S;
        world_pause(w, 0);
        world_run_until(w, due + gap);
        world_resume(w, 0);
        assert_turns_at(name, (gap == S ? w->now : lost) + GRACE, false);
    }
}

static void test_a_full_store_says_in_its_pong_that_it_is_unsynced(void **state)
{
    (void)state;
    begin_without_lives(1);
    assert_int_equal(bruit_kv_set_limits(engine, 1, 1 << 20), 0);
    for (uint64_t counter = 1; counter <= 10; counter++)
        tell_owned("n1", counter);
    begin_session(1, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&out, 0);
    say(1);
    struct heard *h = EXPECT_ONE(1, BR_KV_LEAVES);
    assert_true(stat_now().is_incomplete && (h->session.flags & BR_KV_UNSYNCED));
    assert_int_equal(br_read_u32(&h->body), 2); /* the members that it lists */
}

static void test_the_program_hears_of_an_absence_only_when_it_hides_a_value(void **state)
{
    struct bruit_kv_change change = {0};
    (void)state;
    begin_without_lives(2);
    put_for("n2", "job");
    bruit_time lost = lose(2);
    while (bruit_kv_next_change(engine, change.cursor, bruit_text(""), &change))
        continue;
    size_t events = world_events(w, 0, BRUIT_EVENT_KV_CHANGED, NULL, 0);
    for (size_t is_hidden = 0; is_hidden <= 1; is_hidden++) {
        world_run_until(w, lost + GRACE - S + is_hidden * 2 * S);
        assert_int_equal(shows("job"), !is_hidden);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_KV_CHANGED, NULL, 0), events + is_hidden);
    }
}

static void test_one_tick_hides_256_values(void **state)
{
    (void)state;
    begin_without_lives(2);
    for (uint64_t i = 0; i < 300; i++)
        put_for("n2", key_name(i));
    world_run_until(w, lose(2) + GRACE - 15 * MS);
    while (shows(key_name(0))) {
        w->now += MS;
        assert_int_equal(bruit_tick(engine, w->now), 0);
    }
    assert_true(!shows(key_name(255)) && shows(key_name(256)));
    world_run(w, MS);
    assert_false(shows(key_name(299)));
}

static void test_a_value_is_hidden_soon_after_a_shortage_of_memory(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    begin(2);
    for (uint64_t i = 0; i < 40; i++)
        put_for("n2", key_name(i));
    world_run_until(w, lose(2) + GRACE - 15 * MS);
    w->nodes[0].memory.fail_one_in = 1;
    world_run(w, 50 * MS);
    assert_true(shows(key_name(39))); /* there is no room to note the change */
    w->nodes[0].memory.fail_one_in = 0;
    world_run(w, S);
    assert_false(shows(key_name(39)));
}

static uint32_t held_count(void)
{
    return br_kv_of(engine)->store.owned_count;
}

/* n0 is first in turn for about half of the keys. */
static void test_values_of_a_life_that_has_left_are_deleted_one_to_two_graces_after_they_hide(void **state)
{
    (void)state;
    uint32_t life = begin_with_a_goodbye();
    world_run(w, GRACE + 10 * S);
    bruit_time came = w->now;
    for (uint64_t counter = 1; counter <= 16; counter++)
        receive_owned("n2", counter, life);
    receive_owned("n2", 17, life ^ 1);
    world_settle(w, 0);
    world_run_until(w, came + GRACE - 1);
    assert_int_equal(held_count(), 17);
    world_run(w, 1);
    assert_in_range(held_count(), 5, 13);
    world_run(w, GRACE);
    assert_int_equal(held_count(), 1);
}

/* Alone, we know of the goodbye from the disk. It says nothing about the life of a value that comes later. */
static void test_a_goodbye_on_the_disk_deletes_only_the_values_of_its_life(void **state)
{
    (void)state;
    receive_owned("n2", 1, begin_with_a_goodbye());
    world_settle(w, 0);
    world_run(w, 5 * S);
    world_kill(w, 1);
    crash_and_restart();
    world_run(w, S);
    receive_owned("n2", 2, 0);
    world_run(w, 5 * GRACE);
    assert_true(held_count() == 1 && br_kv_is_deletable(engine, bruit_text(key_name(2))));
}

static void test_the_marks_of_a_peer_delete_nothing(void **state)
{
    (void)state;
    begin_without_lives(1);
    for (uint64_t counter = 1; counter <= 2; counter++) {
        struct br_kv_past marks = br_kv_absence_attribute(BR_KV_HIDDEN | BR_KV_LEFT | BR_KV_ENDED, their_dot(counter));
        begin_message(BR_KV_WRITE);
        br_kv_write_tell(&out, &(struct br_kv_tell){0});
        br_kv_write_item(&out,
                         &(struct br_kv_write){.key = bruit_text(key_name(counter)),
                                               .dot = their_dot(counter),
                                               .hlc = counter,
                                               .life = BR_KV_OWNED,
                                               .owner = bruit_text(counter == 1 ? "stranger" : "n0"),
                                               .past = &marks,
                                               .past_count = 1},
                         true);
        say(1);
    }
    world_run(w, 10 * GRACE);
    assert_true(held_count() == 2 && !shows(key_name(1)) && shows(key_name(2)));
}

static void test_a_value_for_an_owner_that_has_been_gone_for_a_grace_is_hidden_at_once(void **state)
{
    (void)state;
    begin_without_lives(2);
    world_run_until(w, lose(2) + GRACE + 5 * S);
    tell_owned("n2", 1);
    assert_true(held_count() == 1 && !shows(key_name(1)));
    bring_back(2);
    world_run(w, 100 * MS);
    assert_true(shows(key_name(1)));
}

static void test_a_hidden_value_costs_one_write_of_the_disk_and_no_timer_until_its_delete(void **state)
{
    (void)state;
    begin_without_lives(2);
    put_for("n2", "job");
    world_run_until(w, lose(2) + GRACE + S);
    uint64_t writes = disk_writes();
    world_run(w, 10 * GRACE);
    assert_int_equal(disk_writes(), writes);
    assert_true(br_kv_ephemeral_deadline(br_kv_of(engine)) == BRUIT_NEVER);
}

/* The puppets lack the trait, like members with heartbeats. */
static void test_as_with_heartbeats_we_delete_an_earlier_life_once_our_name_is_ours(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.push_pull_interval = 0;
    begin(1);
    hold_name(true);
    receive_owned("n0", 1, br_kv_life_of_owner(br_kv_of(engine), bruit_text("n0")).number ^ 1);
    world_settle(w, 0);
    world_run(w, 10 * GRACE);
    assert_true(held_count() == 1 && !shows(key_name(1)));
    hold_name(false);
    world_run(w, S);
    assert_true(held_count() == 0);
}

/* Invariant 5. No peer reaches us while our name is held, and after the migration we would delete what it brings. */
static void test_a_migration_gets_a_whole_grace_after_our_name_was_held(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.push_pull_interval = 0;
    begin(1);
    uint32_t earlier_life = br_kv_life_of_owner(br_kv_of(engine), bruit_text("n0")).number ^ 1;
    br_kv_ephemeral_set_migrating(br_kv_of(engine), true);
    receive_owned("n0", 1, earlier_life);
    world_settle(w, 0);
    world_run(w, 5 * S);
    hold_name(true);
    world_run(w, GRACE);
    hold_name(false);
    world_run(w, GRACE - S);
    receive_owned("n0", 2, earlier_life);
    world_settle(w, 0);
    world_run(w, 2 * GRACE);
    assert_int_equal(held_count(), 2);
    assert_true(shows(key_name(1)) && shows(key_name(2)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_owner_has_a_grace_of_its_own),
        TEST(test_a_stall_begins_the_grace_anew_and_shows_no_hidden_value),
        TEST(test_only_a_stall_of_a_second_begins_the_grace_anew),
        TEST(test_a_full_store_says_in_its_pong_that_it_is_unsynced),
        TEST(test_the_program_hears_of_an_absence_only_when_it_hides_a_value),
        TEST(test_one_tick_hides_256_values),
        TEST(test_a_value_is_hidden_soon_after_a_shortage_of_memory),
        TEST(test_a_value_for_a_life_that_has_left_a_grace_ago_never_shows_and_is_deleted),
        TEST(test_a_value_for_a_life_that_has_left_gets_the_rest_of_its_grace),
        TEST(test_values_of_a_life_that_has_left_are_deleted_one_to_two_graces_after_they_hide),
        TEST(test_a_goodbye_on_the_disk_deletes_only_the_values_of_its_life),
        TEST(test_the_marks_of_a_peer_delete_nothing),
        TEST(test_a_value_for_an_owner_that_has_been_gone_for_a_grace_is_hidden_at_once),
        TEST(test_a_hidden_value_costs_one_write_of_the_disk_and_no_timer_until_its_delete),
        TEST(test_as_with_heartbeats_we_delete_an_earlier_life_once_our_name_is_ours),
        TEST(test_a_migration_gets_a_whole_grace_after_our_name_was_held),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
