/* A search for room walks the table of feeds, so one that fails is not repeated at once (src/module/topic/feed.c). */
#include "module/topic/neighbours.h"

#define PAUSE (100 * MS)
#define TABLE_FULL (2 + 1024) /* for a busy publisher, with a feeds_max of 1 */

/* Announces feeds without messages. Returns whether the last one is listed. */
static bool list_feeds(unsigned count)
{
    uint64_t before = stats().feeds;
    for (; count > 0; count--) {
        before = stats().feeds;
        feed++;
        HAVE(1, .offer = 0);
    }
    return stats().feeds != before;
}

static void wait_to_say_at(bruit_time time)
{
    assert_true(w->now + w->latency <= time);
    world_run_until(w, time - w->latency);
}

/* A shorter keep_time makes all feeds idle just after the search. A refusal in the pause does not prolong it. */
static void test_a_full_table_is_searched_again_100_ms_after_a_search_in_vain(void **state)
{
    (void)state;
    begin(1);
    limit_feeds(1, 120 * S);
    assert_true(list_feeds(TABLE_FULL));
    world_run(w, 30 * S);
    assert_false(list_feeds(1));
    bruit_time searched_at = said_at;
    limit_feeds(1, S);
    assert_false(list_feeds(1));
    wait_to_say_at(searched_at + PAUSE - 5 * MS);
    assert_false(list_feeds(1));
    wait_to_say_at(searched_at + PAUSE);
    assert_true(list_feeds(1));
    assert_true(stats().feeds < TABLE_FULL);
}

/* Feed 1 of n1 has the only room, for as long as its message is kept. n2 has the other listed feeds. */
static void begin_without_room(unsigned listed)
{
    begin(2);
    limit_feeds(1, 5 * S);
    publisher = "n2";
    (void)list_feeds(listed - 1);
    publisher = "n1";
    feed = 1;
    send_piece(1, 1, 10, 0);
    publisher = "n2";
}

static struct bruit_topic_feed find_feed(uint64_t id)
{
    struct bruit_topic_feed out;
    size_t index = 0;
    do
        assert_true(bruit_topic_feed_get(engine, index++, &out));
    while (out.id != id);
    return out;
}

static bool is_admitted(uint64_t id, uint64_t number, bruit_time time)
{
    wait_to_say_at(time);
    feed = id;
    send_piece(1, number, 10, 0);
    return !find_feed(id).is_refused;
}

/* Feed 2 is refused just before the room is free. Returns whether feed `id` gets it, `delay` after that search. */
static bool gets_room(void **state, unsigned listed, uint64_t id, bruit_time delay)
{
    begin_without_room(listed);
    while (find_feed(1).kept > 0)
        world_run(w, 10 * MS);
    bruit_time searched_at = w->now - 30 * MS;
    end(state);
    begin_without_room(listed);
    assert_false(is_admitted(2, 1, searched_at));
    assert_false(is_admitted(2, 2, searched_at + 50 * MS));
    assert_int_equal(find_feed(1).kept, 0);
    return is_admitted(id, id == 2 ? 3 : 1, searched_at + delay);
}

static void test_a_refused_feed_waits_100_ms_for_the_next_search(void **state)
{
    assert_false(gets_room(state, 1, 2, PAUSE - 1));
    end(state);
    assert_true(gets_room(state, 1, 2, PAUSE));
}

static void test_a_new_feed_waits_for_the_next_search_only_in_a_table_of_more_than_256(void **state)
{
    assert_true(gets_room(state, 256 - 2, 3, PAUSE - 1));
    end(state);
    assert_false(gets_room(state, 257 - 2, 3, PAUSE - 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_full_table_is_searched_again_100_ms_after_a_search_in_vain),
        TEST(test_a_refused_feed_waits_100_ms_for_the_next_search),
        TEST(test_a_new_feed_waits_for_the_next_search_only_in_a_table_of_more_than_256),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
