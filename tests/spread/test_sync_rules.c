/* The rules of spread/sync.h, partial.h and successors.h: when a sync is due, with whom, and what it carries. */
#include "base/num.h"
#include "spread/join.h"
#include "spread/ring.h"
#include "spread/sync.h"

#define DELAY (250 * MS)

static struct br_sync syncs;
static struct br_partial partial;
static uint8_t buffer[8192];

static void begin(uint32_t members)
{
    begin_ring(members);
    core->config.push_pull_interval = 0;
    br_sync_init(&syncs, core, core->now);
    br_partial_init(&partial, core, &successors);
}

static int end(void **state)
{
    (void)state;
    test_core_fini(&t);
    return 0;
}

/* ---- full syncs ---- */

/* Lets the next sync come, which is due in `least` to `most`. */
static uint32_t next_partner(bruit_time least, bruit_time most)
{
    bruit_time due = br_sync_deadline(&syncs);
    assert_in_range(due, core->now + least, core->now + most);
    assert_int_equal(br_sync_tick(&syncs, due - 1), 0);
    core->now = due;
    return br_sync_tick(&syncs, due);
}

static unsigned count_early_syncs(void)
{
    unsigned count = 0;
    for (int ticks = 0; br_sync_deadline(&syncs) != BRUIT_NEVER; ticks++) {
        assert_true(ticks < 1000);
        count += next_partner(DELAY, 2 * DELAY) != 0;
    }
    return count;
}

static void test_periodic_syncs_begin_after_one_to_two_intervals_and_go_to_live_members(void **state)
{
    (void)state;
    begin(40);
    assert_int_equal(br_sync_deadline(&syncs), BRUIT_NEVER);
    core->config.push_pull_interval = 30 * S;
    br_sync_init(&syncs, core, core->now);
    for (uint32_t place = 2; place < 40; place++)
        believe(place, place % 2 == 0 ? BRUIT_SUSPECT : BRUIT_DEAD);
    assert_int_equal(next_partner(30 * S, 60 * S - 1), ring[1]);
    assert_int_equal(next_partner(60 * S, 60 * S), ring[1]); /* twice as long above 32 members */
}

static void test_each_join_is_followed_by_an_early_sync_and_a_late_one_by_sixteen(void **state)
{
    (void)state;
    begin(20);
    for (unsigned joins = 1; joins <= 18; joins++) {
        for (unsigned i = 0; i < joins; i++)
            br_sync_heard_join(&syncs, false, core->now);
        assert_int_equal(count_early_syncs(), joins < 16 ? joins : 16);
    }
    br_sync_heard_join(&syncs, true, core->now);
    uint32_t partners = 0;
    for (int i = 0; i < 16; i++)
        partners |= UINT32_C(1) << place_of(next_partner(DELAY, 2 * DELAY));
    assert_true(__builtin_popcount(partners) == 16 && !(partners & 1) && count_early_syncs() == 0);

    core->config.early_sync_budget = 0;
    br_sync_heard_join(&syncs, true, core->now);
    br_sync_doubt(&syncs, ring[1], core->now);
    assert_int_equal(br_sync_deadline(&syncs), BRUIT_NEVER);
}

static void test_early_syncs_wait_once_to_twice_their_delay(void **state)
{
    (void)state;
    begin(3);
    core->config.early_sync_delay = 1;
    for (int i = 0; i < 20; i++) {
        br_sync_heard_join(&syncs, false, core->now);
        (void)next_partner(1, 2);
    }
}

static void test_a_doubt_makes_one_sync_with_that_member_which_partial_syncs_do_not_replace(void **state)
{
    (void)state;
    begin(20);
    br_sync_doubt(&syncs, 0, core->now);
    assert_int_equal(count_early_syncs(), 0);
    br_sync_doubt(&syncs, ring[8], core->now);
    br_sync_hand_over(&syncs);
    assert_int_equal(next_partner(DELAY, 2 * DELAY), ring[8]);
    br_sync_heard_join(&syncs, false, core->now);
    assert_int_not_equal(next_partner(DELAY, 2 * DELAY), ring[8]);
    br_sync_heard_join(&syncs, false, core->now);
    br_sync_hand_over(&syncs);
    assert_int_equal(count_early_syncs(), 0);

    br_sync_doubt(&syncs, ring[8], core->now);
    believe(8, BRUIT_SUSPECT);
    uint32_t other = next_partner(DELAY, 2 * DELAY);
    assert_true(other != 0 && other != ring[8]);
}

static void test_early_syncs_keep_to_their_budget_and_to_what_gossip_has_saved(void **state)
{
    (void)state;
    const uint32_t cost = 2 * (10 * 96 + 40);
    begin(10);
    core->config.early_sync_budget = cost / 4; /* the burst of four seconds covers exactly one */
    br_sync_init(&syncs, core, core->now);
    syncs.doc_size = 40;
    br_sync_heard_join(&syncs, true, core->now);
    assert_int_equal(count_early_syncs(), 16);
    assert_in_range(core->now - START, 15 * 4 * S, 16 * (4 * S + 2 * DELAY));

    syncs.doc_size++;
    br_sync_grant(&syncs, 3 * (cost + 2));
    br_sync_heard_join(&syncs, true, core->now);
    assert_int_equal(count_early_syncs(), 3);
}

/* ---- the message ---- */

struct message {
    struct br_pushpull_header header;
    uint32_t slots[64];
};

/* Writes into exactly the size that is asked for. */
static struct message write_and_read(const struct br_part *part)
{
    struct message message = {0};
    struct br_pushpull_reader reader;
    struct br_writer writer;
    br_writer_init(&writer, buffer, br_sync_size(core, part, 0));
    br_sync_write(&writer, core, part, false, br_bytes(NULL, 0), br_bytes(NULL, 0));
    assert_false(writer.failed);
    br_pushpull_reader_init(&reader);
    size_t at = 1, consumed;
    for (uint32_t count = 0;; at += consumed) {
        struct br_entry entry;
        int step = br_pushpull_read(&reader, br_bytes(buffer + at, br_writer_size(&writer) - at), &consumed, &entry,
                                    &(struct bruit_bytes){0});
        assert_true(step >= BR_PUSHPULL_HEADER);
        if (step == BR_PUSHPULL_ENTRY)
            message.slots[count++] = br_view_find_text(&core->view, entry.alive.node);
        if (step == BR_PUSHPULL_DONE)
            break;
    }
    assert_int_equal(at, br_writer_size(&writer));
    message.header = reader.header;
    return message;
}

static void test_the_header_has_the_capabilities_and_traits_of_each_entry_if_we_have_any(void **state)
{
    (void)state;
    begin(40);
    test_core_forget(&t, ring[5]);
    for (unsigned has = 0; has < 8; has++) {
        core->capabilities = has & 1;
        core->life = has & 2 ? BR_TRAIT_LINKS : 0;
        core->more = has & 4 ? BR_MORE_BRUIT : 0;
        br_view_set_capabilities(&core->view, ring[7], 3);
        core->view.more[ring[7]] = BR_MORE_DISK;
        struct message m = write_and_read(NULL);
        assert_int_equal(m.header.nodes, 39);
        assert_int_equal(m.header.capabilities.size, has & 1 ? 39 : 0);
        assert_int_equal(m.header.lives.size, has & 2 ? 4 * 39 : 0);
        assert_int_equal(m.header.mores.size, has >= 6 ? 39 : 0);
        for (size_t i = 0; i < 39 && has == 7; i++) {
            assert_int_equal(m.header.capabilities.data[i], m.slots[i] == ring[7] ? 3 : 0);
            assert_int_equal(br_load_u32(m.header.lives.data + 4 * i), BR_TRAIT_LINKS);
            assert_int_equal(m.header.mores.data[i], br_core_life(core, m.slots[i]).more);
        }
    }
}

static void test_a_partial_sync_carries_the_addressee_and_the_buckets_whose_sums_differ(void **state)
{
    (void)state;
    uint8_t ours[8 * BR_SUM_SIZE], theirs[8 * BR_SUM_SIZE];
    uint32_t expected[8] = {0};
    begin(40);
    believe(3, BRUIT_DEAD);
    believe(4, BRUIT_SUSPECT);
    for (uint32_t place = 0; place < 40; place++)
        expected[identity(ring[place]) % 8] += place == 3 ? 0 : (uint32_t)(identity(ring[place]) >> 32) | 1;
    memset(theirs, 0xee, sizeof theirs);
    br_sums_write(&core->view, theirs, 8);
    for (size_t i = 0; i < 8; i++)
        assert_int_equal(br_load_u32(theirs + i * BR_SUM_SIZE), expected[i]);

    test_core_believe(&t, ring[9], BRUIT_ALIVE, 2);
    br_sums_write(&core->view, ours, 8);
    struct br_part part = {br_bytes(ours, sizeof ours), br_bytes(NULL, 0), ring[1]};
    struct message m = write_and_read(&part);
    assert_true(m.header.nodes == 1 && m.slots[0] == ring[1] && br_bytes_equal(m.header.sums, part.ours));

    part.theirs = br_bytes(theirs, sizeof theirs);
    m = write_and_read(&part);
    uint32_t count = 0;
    for (uint32_t slot = 1; slot <= 40; slot++)
        if (slot == ring[1] || identity(slot) % 8 == identity(ring[9]) % 8)
            assert_int_equal(m.slots[count++], slot);
    assert_int_equal(m.header.nodes, count);
}

static void test_sums_are_a_power_of_two_up_to_16384(void **state)
{
    (void)state;
    begin(1);
    for (size_t size = 0; size <= 2 * BR_SUMS_MAX * BR_SUM_SIZE; size++)
        assert_int_equal(br_sums_are_valid(br_bytes(buffer, size)),
                         __builtin_popcountll(size) == 1 && size >= 4 && size <= 65536);
}

/* ---- versions ---- */

static void draw_versions(struct br_rng *rng, uint8_t *vsn)
{
    static const uint8_t ours[6] = {1, 5, 2, 2, 5, 4};
    memcpy(vsn, ours, 6);
    if (br_rng_below(rng, 2) == 0)
        vsn[br_rng_below(rng, 6)] = (uint8_t)br_rng_below(rng, 7);
}

static void test_views_merge_if_every_live_member_understands_what_any_member_speaks(void **state)
{
    (void)state;
    struct br_rng rng;
    br_rng_init(&rng, test_seed(), "versions");
    begin(1);
    for (int run = 0; run < 5000; run++) {
        uint8_t vsn[4][6] = {{1, 5, 2, 2, 5, 4}};
        bool is_alive[4] = {true}, fits = true;
        struct br_versions versions;
        br_versions_init(&versions);
        for (int i = 1; i < 4; i++) {
            draw_versions(&rng, vsn[i]);
            if (br_rng_below(&rng, 3) == 0)
                memcpy(vsn[i], vsn[i - 1], 6);
            is_alive[i] = br_rng_below(&rng, 2) == 0;
            br_versions_add(&versions, br_bytes(vsn[i], 6), is_alive[i]);
        }
        for (int listener = 0; listener < 4; listener++)
            for (int speaker = 0; speaker < 4 && is_alive[listener]; speaker++)
                for (int at = 0; at < 6; at += 3)
                    fits &= vsn[listener][at] <= vsn[speaker][at + 2] && vsn[speaker][at + 2] <= vsn[listener][at + 1];
        assert_int_equal(br_versions_fit(&versions, core), fits);
    }
}

static const char *explanation(const uint8_t *vsn, uint8_t state)
{
    static char text[200];
    struct br_writer writer;
    br_writer_init(&writer, buffer, sizeof buffer);
    br_pushpull_header_encode(&writer, &(struct br_pushpull_header){.nodes = 1});
    struct br_entry entry = {br_fragment_alive(br_core_fragment(core, ring[0]), 1), state};
    entry.alive.vsn = br_bytes(vsn, 6);
    br_entry_encode(&writer, &entry);
    memset(text, 'x', sizeof text - 1);
    br_versions_explain(core, br_bytes(buffer + 1, br_writer_size(&writer) - 1), text, sizeof text);
    return text;
}

static void test_a_refusal_names_the_member_and_both_versions(void **state)
{
    (void)state;
    const char *among_them = "all members fit with this one, but some do not understand each other";
    begin(1);
    assert_string_equal(
        explanation((const uint8_t[]){3, 6, 4, 2, 5, 4}, BR_ENTRY_ALIVE),
        "member 'm0' speaks protocol version 4 (understands 3 to 6), this member 2 (understands 1 to 5)");
    assert_string_equal(explanation((const uint8_t[]){3, 6, 4, 2, 5, 4}, BR_ENTRY_DEAD), among_them);
    assert_string_equal(explanation((const uint8_t[]){2, 2, 1, 4, 4, 5}, BR_ENTRY_ALIVE), among_them);
}

/* ---- when partial syncs are due ---- */

struct turn {
    uint32_t places[12], count, sums;
};

static struct turn next_turn(bruit_time least, bruit_time most)
{
    struct turn turn = {0};
    bruit_time due = br_partial_deadline(&partial);
    assert_in_range(due, core->now + least, core->now + most);
    core->now = due - 1;
    assert_int_equal(br_partial_tick(&partial, &turn.sums), 0);
    core->now = due;
    for (uint32_t slot; (slot = br_partial_tick(&partial, &turn.sums)) != 0; turn.count++) {
        assert_true(turn.count < 12);
        turn.places[turn.count] = place_of(slot);
    }
    assert_int_equal(br_partial_deadline(&partial), BRUIT_NEVER);
    core->now += S;
    return turn;
}

static void test_the_pause_and_the_number_of_sums_depend_on_how_the_join_came(void **state)
{
    (void)state;
    static const struct {
        uint32_t members;
        enum br_join_kind kind;
        bool late;
        bruit_time pause, rounds;
        uint32_t sums, partners;
    } cases[] = {
        {64, BR_JOIN_CALM, false, DELAY, 0, 1, 1},           {65, BR_JOIN_CALM, false, DELAY, 0, 2, 1},
        {64, BR_JOIN_CALM, true, DELAY, 0, 16, 2},           {65, BR_JOIN_DROPPED, false, DELAY, 0, 32, 2},
        {99, BR_JOIN_STORM, false, DELAY / 4, 0, 32, 1},     {99, BR_JOIN_CAUGHT_UP, false, DELAY / 4, 0, 32, 1},
        {100, BR_JOIN_STORM, false, DELAY, 400 * MS, 32, 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (i > 0)
            end(NULL);
        begin(cases[i].members);
        br_partial_heard_join(&partial, cases[i].kind, cases[i].late);
        struct turn turn = next_turn(cases[i].pause + cases[i].rounds, 2 * cases[i].pause + cases[i].rounds);
        assert_true(turn.sums == cases[i].sums && turn.count == cases[i].partners);
        assert_int_equal(turn.places[turn.count - 1], 1);

        br_partial_heard_join(&partial, BR_JOIN_CALM, false); /* nothing of that remains */
        turn = next_turn(DELAY, 2 * DELAY);
        assert_true(turn.sums <= 2 && turn.count == 1);
    }
}

static void test_joins_that_go_on_put_the_sync_off_for_ten_seconds_unless_64_came_late(void **state)
{
    (void)state;
    begin(40);
    for (unsigned late = 64; late >= 63; late--) {
        bruit_time first = core->now;
        for (unsigned i = 0; i < late; i++)
            br_partial_heard_join(&partial, BR_JOIN_CALM, true);
        while (br_partial_deadline(&partial) > core->now + 100 * MS) {
            core->now += 100 * MS;
            br_partial_heard_join(&partial, BR_JOIN_CALM, false);
            assert_true(core->now < first + 11 * S);
        }
        assert_in_range(br_partial_deadline(&partial) - first - (late == 64 ? 0 : 10 * S), DELAY, 2 * DELAY);
        (void)next_turn(0, 100 * MS);
    }
}

static void test_sums_keep_to_the_budget_of_early_syncs(void **state)
{
    (void)state;
    begin(40);
    core->config.early_sync_budget = 2;
    br_partial_heard_join(&partial, BR_JOIN_CALM, false);
    (void)next_turn(DELAY, 2 * DELAY);
    br_partial_heard_join(&partial, BR_JOIN_CALM, false);
    (void)next_turn(3 * S, 3 * S); /* 4 s after the last, for 8 bytes */
}

static void test_serf_successors_are_served_up_to_the_first_that_passes_news_on(void **state)
{
    (void)state;
    begin(40);
    for (uint32_t older = 1; older <= 9; older++) {
        make_serf(older);
        br_partial_heard_join(&partial, BR_JOIN_CALM, false);
        struct turn turn = next_turn(DELAY, 2 * DELAY);
        assert_int_equal(turn.count, older < 8 ? older + 1 : 8);
        for (uint32_t i = 0; i < turn.count; i++)
            assert_int_equal(turn.places[i], i + 1);
    }
    for (uint32_t place = 10; place < 39; place++)
        believe(place, BRUIT_SUSPECT);
    br_partial_heard_join(&partial, BR_JOIN_DROPPED, false);
    assert_int_equal(next_turn(DELAY, 2 * DELAY).places[0], 39); /* the random partner */
}

/* ---- successors ---- */

static void expect_nearest(const uint32_t *nearest, uint8_t capabilities)
{
    unsigned count = 0;
    for (uint32_t place = 1; ring[place] != 0 && count < BR_SUCCESSORS_MAX; place++)
        if (br_view_is_live(&core->view, ring[place]) &&
            (capabilities == 0 || core->view.capabilities[ring[place]] & capabilities))
            assert_int_equal(nearest[count++], ring[place]);
    while (count < BR_SUCCESSORS_MAX)
        assert_int_equal(nearest[count++], 0);
}

static void test_the_successors_follow_every_change_of_the_view(void **state)
{
    (void)state;
    struct br_rng rng;
    br_rng_init(&rng, test_seed(), "successors");
    begin(20);
    for (uint32_t place = 1; place < 20; place++)
        br_view_set_capabilities(&core->view, ring[place], place % 4);
    for (uint32_t step = 2; step < 2000; step++) {
        uint32_t slot = ring[1 + br_rng_below(&rng, 19)];
        uint64_t before = core->view.checksum;
        test_core_believe(&t, slot, (enum bruit_state)br_rng_below(&rng, 4), step);
        if (br_rng_below(&rng, 4) > 0)
            br_successors_follow(&successors, slot, before);
        if (br_rng_below(&rng, 2) == 0)
            expect_nearest(br_successors_find(&successors), 0);
        uint8_t capabilities = (uint8_t)(1 + br_rng_below(&rng, 2));
        expect_nearest(br_successors_find_peers(&successors, capabilities), capabilities);
    }
    assert_int_equal(br_successors_distance(core, ring[1]), identity(ring[1]) - identity(ring[0]));
}

static void test_a_successor_that_may_not_pass_news_on_leaves_its_own_to_us(void **state)
{
    (void)state;
    begin(4);
    for (uint32_t place = 1; place <= 3; place++) {
        assert_int_equal(br_successors_count(core, br_successors_find(&successors), 1), place);
        believe(place, BRUIT_SUSPECT);
    }
    assert_int_equal(br_successors_count(core, br_successors_find(&successors), 1), 3);
}

/* ---- joins ---- */

static void test_sixteen_joins_run_at_once_and_only_those_lend_their_flags(void **state)
{
    (void)state;
    struct br_join join;
    struct bruit_join_target target = {.name = br_bytes_text("seed")};
    int error;
    begin(1);
    br_join_init(&join, &core->alloc);
    join.last = UINT32_MAX;
    for (uint32_t number = 1; number <= BR_JOINS_MAX; number++)
        assert_int_equal(br_join_begin(&join, &target, 1, number == 1 ? 1 : 2, &error), number);
    assert_int_equal(br_join_begin(&join, &target, 1, 0, &error), 0);
    assert_int_equal(error, BRUIT_EFULL);
    assert_int_equal(br_join_flags(&join), 3);

    t.memory.fail_at = t.memory.count + 1; /* costs the words, not the result */
    const struct br_join_request *done = br_join_result(&join, 1, 0, BRUIT_EREFUSED, br_bytes_text("no"));
    assert_true(done->results[0].error == BRUIT_EREFUSED && done->results[0].text.size == 0);
    assert_int_equal(br_join_flags(&join), 2);
    t.memory.fail_at = t.memory.count + 1;
    assert_int_equal(br_join_begin(&join, &target, 1, 0, &error), 0);
    assert_int_equal(error, BRUIT_ENOMEM);
    br_join_fini(&join);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_periodic_syncs_begin_after_one_to_two_intervals_and_go_to_live_members),
        TEST(test_each_join_is_followed_by_an_early_sync_and_a_late_one_by_sixteen),
        TEST(test_early_syncs_wait_once_to_twice_their_delay),
        TEST(test_a_doubt_makes_one_sync_with_that_member_which_partial_syncs_do_not_replace),
        TEST(test_early_syncs_keep_to_their_budget_and_to_what_gossip_has_saved),
        TEST(test_the_header_has_the_capabilities_and_traits_of_each_entry_if_we_have_any),
        TEST(test_a_partial_sync_carries_the_addressee_and_the_buckets_whose_sums_differ),
        TEST(test_sums_are_a_power_of_two_up_to_16384),
        TEST(test_views_merge_if_every_live_member_understands_what_any_member_speaks),
        TEST(test_a_refusal_names_the_member_and_both_versions),
        TEST(test_the_pause_and_the_number_of_sums_depend_on_how_the_join_came),
        TEST(test_joins_that_go_on_put_the_sync_off_for_ten_seconds_unless_64_came_late),
        TEST(test_sums_keep_to_the_budget_of_early_syncs),
        TEST(test_serf_successors_are_served_up_to_the_first_that_passes_news_on),
        TEST(test_the_successors_follow_every_change_of_the_view),
        TEST(test_a_successor_that_may_not_pass_news_on_leaves_its_own_to_us),
        TEST(test_sixteen_joins_run_at_once_and_only_those_lend_their_flags),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
