/*
 * Key-value state and long absences: who was away beyond the horizon is reset, so that nothing deleted comes back, and
 * what is new is kept. These tests take virtual hours.
 */
#include "base/bytes.h"
#include "codec/kv.h"
#include "module/kv/core.h"
#include "support/kv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static void set_hour(struct world *w, uint32_t i)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = 3600 * S;
    options.actors_max = 4; /* few, so that they are forgotten */
    assert_int_equal(bruit_kv_configure(w->nodes[i].engine, &options), 0);
    kv_tell_time(w, i, 0);
}

/* Members with disks and a horizon of an hour, who remember so many actors, also after a restart. */
static struct world *world_with_actors(uint64_t seed, uint32_t count, uint32_t actors_max)
{
    static struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = 3600 * S;
    options.actors_max = actors_max;
    kv_options = &options;
    struct world *w = kv_world(seed);
    w->has_disks = true;
    w->config.has_store = true;
    for (uint32_t i = 0; i < count; i++)
        kv_start(w, world_add(w));
    world_run(w, 5 * S);
    return w;
}

/* Starts `count` members with disks and a horizon of an hour. */
static struct world *hour_cluster(uint64_t seed, uint32_t count)
{
    struct world *w = kv_world(seed);
    w->has_disks = true;
    w->config.has_store = true;
    for (uint32_t i = 0; i < count; i++) {
        (void)world_add(w);
        assert_int_equal(world_start(w, i), 0);
        set_hour(w, i);
        if (i > 0)
            assert_int_equal(world_join(w, i, 0), 0);
    }
    world_run(w, 5 * S);
    return w;
}

/*
 * A member is away for longer than the horizon, in which the others delete, and forget who had written it: what comes
 * back with it is dropped, but not what it wrote while nobody could hear it.
 */
static void test_beyond_the_horizon_a_store_is_reset(void **state)
{
    (void)state;
    struct world *w = hour_cluster(9, 4);
    kv_put(w, 3, "deleted", "by n3"); /* whose actor will be forgotten */
    kv_put(w, 3, "replaced", "by n3");
    kv_put(w, 1, "kept", "by n1");
    world_run(w, 60 * S);
    world_partition(w, 3, true);
    world_run(w, 60 * S);
    kv_put(w, 3, "new", "by n3, alone");
    kv_delete(w, 0, "deleted");
    kv_put(w, 1, "replaced", "by n1");
    world_run(w, 300 * 60 * S);                /* the others go on, and meet each other */
    assert_int_equal(kv_stat(w, 0).actors, 2); /* n1's and its own: n3's has nothing left */
    world_partition(w, 3, false);
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 4; i++) {
        assert_null(kv_get(w, i, "deleted"));
        assert_true(kv_has(w, i, "replaced", "by n1"));
        assert_int_equal(kv_siblings(w, i, "replaced"), 1);
        assert_true(kv_has(w, i, "kept", "by n1"));
        assert_true(kv_has(w, i, "new", "by n3, alone"));
    }
    assert_true(kv_all_equal(w));
    assert_int_equal(kv_stat(w, 3).resets, 1);
    kv_put(w, 3, "again", "x");
    world_run(w, 2 * S);
    assert_true(kv_has(w, 0, "again", "x"));
    world_free(w);
}

/*
 * An actor is retired a horizon after its last value, and forgotten a horizon later, since a store that was away for
 * less may still hold what it wrote. A restart of everybody else in between must not forget it at once: the delete of
 * a moment ago would be undone.
 */
static void test_a_restart_does_not_forget_who_is_retired(void **state)
{
    (void)state;
    struct world *w = hour_cluster(10, 3);
    kv_put(w, 2, "deleted", "by n2");
    world_run(w, 20 * 60 * S);
    world_partition(w, 2, true);
    kv_delete(w, 0, "deleted");
    world_run(w, 49 * 60 * S);           /* its writer is retired meanwhile */
    for (uint32_t i = 0; i < 300; i++) { /* and the disks of the others say so */
        kv_put(w, 0, "x", "y");
        world_run(w, 100 * MS);
    }
    world_run(w, 10 * S);
    for (uint32_t i = 0; i < 2; i++)
        world_kill(w, i);
    kv_restart(w, 0, 0);
    kv_restart(w, 1, 0);
    world_run(w, 60 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_null(kv_get(w, i, "deleted"));
        assert_true(kv_has(w, i, "x", "y"));
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

static bool loses_secret(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)w, (void)from, (void)to;
    for (size_t i = 0; i + 6 <= packet.size; i++)
        if (memcmp(packet.data + i, "secret", 6) == 0)
            return false;
    return true;
}

/*
 * What a comparison pushed to the other side may be lost. Nobody has seen it then, and a store that is away beyond the
 * horizon afterwards comes back with it.
 */
static void test_what_was_pushed_and_lost_is_not_seen(void **state)
{
    (void)state;
    struct world *w = hour_cluster(11, 4);
    for (uint32_t i = 0; i < 2; i++) { /* whom the others will forget */
        kv_put(w, i, "x", "y");
        world_run(w, 30 * S);
        kv_delete(w, i, "x");
    }
    world_run(w, 60 * S);
    w->passes = loses_secret;
    kv_put(w, 3, "k", "secret");
    world_run(w, 60 * S);
    assert_null(kv_get(w, 0, "k"));
    world_partition(w, 3, true);
    w->passes = NULL;
    world_run(w, 300 * 60 * S);
    world_partition(w, 3, false);
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, 3).resets, 1);
    for (uint32_t i = 0; i < 4; i++)
        assert_true(kv_has(w, i, "k", "secret"));
    world_free(w);
}

/* Nor is what a member wrote while it was cut off, though its disk failed then, and it goes on as another actor. */
static void test_what_was_written_before_the_disk_failed_is_not_seen(void **state)
{
    (void)state;
    struct world *w = hour_cluster(25, 4);
    for (uint32_t i = 0; i < 2; i++) { /* whom the others will forget */
        kv_put(w, i, "x", "y");
        world_run(w, 30 * S);
        kv_delete(w, i, "x");
    }
    world_run(w, 60 * S);
    world_partition(w, 3, true);
    kv_put(w, 3, "before", "1");
    world_run(w, 1 * S);
    w->nodes[3].disk_error = BRUIT_EIO;
    kv_put(w, 3, "after", "2");
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 3).is_failed);
    w->nodes[3].disk_error = 0;
    world_run(w, 300 * 60 * S);
    assert_false(kv_stat(w, 3).is_failed);
    world_partition(w, 3, false);
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, 3).resets, 1);
    for (uint32_t i = 0; i < 4; i++) {
        assert_true(kv_has(w, i, "before", "1"));
        assert_true(kv_has(w, i, "after", "2"));
    }
    world_free(w);
}

/*
 * Who is away beyond the horizon may start and write more than once before it meets anybody: how long it was away is
 * not forgotten by that, or what the others deleted, and forgot whose it was, would come back with it.
 */
static void test_two_restarts_do_not_shorten_an_absence(void **state)
{
    (void)state;
    enum { AWAY = 5 };
    struct world *w = world_with_actors(
        27, AWAY + 1, 16); /* five are enough to be forgotten, and leave room for new names */
    for (uint32_t i = 0; i < AWAY; i++) {
        kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
    }
    kv_put(w, AWAY, "deleted", "v");
    world_run(w, 60 * S);
    world_partition(w, AWAY, true);
    kv_delete(w, 0, "deleted");
    kv_delete(w, 0, "x");
    for (uint32_t i = 0; i < 2; i++) {
        world_kill(w, AWAY);
        kv_restart(w, AWAY, AWAY); /* finds nobody */
        kv_put(w, AWAY, "alone", "z");
        world_run(w, 1 * S);
    }
    world_run(w, 150 * 60 * S);
    world_partition(w, AWAY, false);
    assert_int_equal(world_join(w, AWAY, 0), 0);
    world_run(w, 60 * S);
    kv_options = NULL;
    assert_int_equal(kv_stat(w, AWAY).resets, 1);
    assert_null(kv_get(w, 0, "deleted"));
    assert_true(kv_has(w, 0, "alone", "z"));
    world_free(w);
}

/*
 * Who is cut off from all takes another name each time it starts and writes. What it wrote under any of them nobody has
 * seen: it comes back with all of it, though the others have forgotten actors, and know none of those names.
 */
static void test_what_was_written_under_any_name_is_not_seen(void **state)
{
    (void)state;
    enum { AWAY = 5 };
    struct world *w = world_with_actors(
        28, AWAY + 1, 32); /* nine are enough to be forgotten, and leave room for new names */
    for (uint32_t i = 0; i < AWAY; i++) {
        kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
        world_kill(w, i);
        kv_restart(w, i, i == 0);
        kv_put(w, i, "x", "z");
        world_run(w, 1 * S);
    }
    world_run(w, 60 * S);
    world_partition(w, AWAY, true);
    static const char *const keys[] = {"first", "second", "third"};
    for (uint32_t i = 0; i < 3; i++) {
        kv_put(w, AWAY, keys[i], "alone");
        world_run(w, 1 * S);
        world_kill(w, AWAY);
        kv_restart(w, AWAY, AWAY); /* finds nobody */
    }
    world_run(w, 150 * 60 * S);
    world_partition(w, AWAY, false);
    assert_int_equal(world_join(w, AWAY, 0), 0);
    world_run(w, 60 * S);
    kv_options = NULL;
    assert_int_equal(kv_stat(w, AWAY).resets, 1);
    for (uint32_t i = 0; i <= AWAY; i++)
        for (uint32_t j = 0; j < 3; j++)
            assert_true(kv_has(w, i, keys[j], "alone"));
    world_free(w);
}

/*
 * The other way round: what was seen and deleted by others stays deleted, even when everybody has forgotten its writer
 * and the writer crashed a moment after it was seen.
 */
static void test_what_was_seen_is_not_new_after_a_crash(void **state)
{
    (void)state;
    struct world *w = hour_cluster(12, 4);
    world_run(w, 60 * S);
    kv_put(w, 3, "k", "v");
    world_run(w, 30 * S);
    assert_true(kv_has(w, 0, "k", "v"));
    world_kill(w, 3);
    kv_delete(w, 0, "k");
    world_run(w, 300 * 60 * S);
    assert_int_equal(world_start(w, 3), 0);
    set_hour(w, 3);
    struct world_node *node = &w->nodes[3];
    for (size_t j = 0; j < node->record_count; j++) {
        struct world_record *r = &node->records[j];
        struct bruit_bytes key = {r->bytes, r->key_size}, value = {r->bytes + r->key_size, r->value_size};
        assert_int_equal(bruit_kv_load(node->engine, key, value), 0);
    }
    assert_true(kv_has(w, 3, "k", "v"));
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 4; i++)
        assert_null(kv_get(w, i, "k"));
    world_free(w);
}

/* More than two horizons of an hour. */
#define LONG (150 * 60 * S)

/* So few actors that they are forgotten: five members, and one more that is cut off. */
enum { ALONE = 5 };

static struct world *forgetful_world(uint64_t seed, bruit_time away)
{
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = 3600 * S;
    options.actors_kept = 0;
    struct world *w = kv_cluster_with(seed, ALONE + 1, &options, true);
    for (uint32_t i = 0; i < ALONE; i++) {
        kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
    }
    world_run(w, 60 * S);
    world_partition(w, ALONE, true);
    kv_delete(w, 0, "x");
    world_run(w, away);
    return w;
}

static bool contains(struct bruit_bytes packet, const char *text, size_t size)
{
    for (size_t i = 0; i + size <= packet.size; i++)
        if (memcmp(packet.data + i, text, size) == 0)
            return true;
    return false;
}

/* Questions of this kind do not arrive. */
static enum br_kv_kind barred;
static bool has_begun;

/* Only who is back hears the secret, and it compares with nobody but n0. */
static bool tells_one(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)w;
    if (contains(packet, "secret", 6))
        return from == 1 && to == ALONE;
    if (contains(packet, "\xb1\x01\x06", 3))
        return barred != BR_KV_DIGEST && from + to == ALONE;
    bool is_question = contains(packet, "\xb1\x01\x08", 3) && from == ALONE;
    has_begun = has_begun || is_question;
    return barred != BR_KV_BRANCHES || !is_question;
}

/*
 * Who is back after longer than the horizon hears of a new write by a new actor, and compares with somebody who has not
 * heard of it yet: that one has not forgotten the actor. The write stays, with its writer most of all.
 */
static void hear_while_barred(uint64_t seed, enum br_kv_kind kind)
{
    struct world *w = forgetful_world(seed, LONG);
    world_kill(w, 1);
    kv_restart(w, 1, 0); /* it will write under a new name */
    world_run(w, 5 * S);
    barred = kind;
    has_begun = false;
    w->passes = tells_one;
    world_partition(w, ALONE, false);
    assert_int_equal(world_join(w, ALONE, 0), 0);
    world_run(w, 1 * S);
    for (uint32_t i = 0; i < 3000 && kind == BR_KV_BRANCHES && !has_begun; i++)
        world_run(w, 100 * MS);
    kv_put(w, 1, "k", "old secret");
    kv_put(w, 1, "k", "secret"); /* with it goes what it replaced, and that leaves no tombstone */
    world_run(w, 1 * S);
    assert_true(kv_has(w, ALONE, "k", "secret"));
    assert_null(kv_get(w, 0, "k"));
    barred = BR_KV_EXTENSION;
    for (uint32_t i = 0; i < 30 && (i == 0 || kv_stat(w, ALONE).resets == 0); i++)
        world_run(w, 60 * S); /* it picks its peers at random */
    assert_int_equal(kv_stat(w, ALONE).resets, 1);
    w->passes = NULL;
    world_run(w, 60 * S);
    for (uint32_t i = 0; i <= ALONE; i++)
        assert_true(kv_has(w, i, "k", "secret"));
    kv_options = NULL;
    world_free(w);
}

static void test_what_is_new_is_not_forgotten(void **state)
{
    (void)state;
    hear_while_barred(29, BR_KV_DIGEST);
}

/* The same in the midst of a comparison, whose other side told its context before. */
static void test_what_comes_meanwhile_is_not_forgotten(void **state)
{
    (void)state;
    hear_while_barred(31, BR_KV_BRANCHES);
}

/*
 * A member that was never told of forgotten actors knows no more of them than those who forgot: what was deleted does
 * not come back through it.
 */
static void return_to_the_newest(uint64_t seed, bruit_time away)
{
    struct world *w = forgetful_world(seed, away);
    uint32_t newest = world_add(w);
    kv_start(w, newest);
    world_run(w, 60 * S);
    assert_true(kv_has(w, ALONE, "x", "y"));
    for (uint32_t i = 0; i < ALONE; i++)
        world_kill(w, i);
    world_partition(w, ALONE, false);
    assert_int_equal(world_join(w, ALONE, newest), 0);
    world_run(w, 120 * S);
    assert_null(kv_get(w, newest, "x"));
    assert_null(kv_get(w, ALONE, "x"));
    kv_options = NULL;
    world_free(w);
}

static void test_who_came_later_knows_that_something_is_forgotten(void **state)
{
    (void)state;
    return_to_the_newest(33, LONG);
    return_to_the_newest(34, 90 * 60 * S); /* retired, and not forgotten yet */
}

/* A clock was a year ahead when its member was last equal with another one, and is right when it comes back. */
static void test_a_clock_put_right_hides_no_absence(void **state)
{
    (void)state;
    struct world *w = world_with_actors(42, ALONE + 1, 16);
    kv_tell_time(w, ALONE, UINT64_C(365) * 24 * 3600 * S);
    for (uint32_t i = 0; i < ALONE; i++) {
        kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
    }
    world_run(w, 300 * S);
    world_kill(w, ALONE);
    kv_delete(w, 0, "x");
    world_run(w, LONG);
    kv_restart(w, ALONE, 0);
    assert_true(kv_has(w, ALONE, "x", "y"));
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, ALONE).resets, 1);
    for (uint32_t i = 0; i <= ALONE; i++)
        assert_null(kv_get(w, i, "x"));
    kv_options = NULL;
    world_free(w);
}

/*
 * A clock is a year ahead after a restart: its member seems to have been away. It compares itself with one that has not
 * heard of it yet, and drops what it wrote itself. That is no delete: the others still have it, and it comes back.
 */
static void test_a_wrong_clock_deletes_nothing(void **state)
{
    (void)state;
    struct world *w = forgetful_world(43, LONG);
    uint32_t writer = world_add(w);
    world_cut(w, 0, writer, true);
    kv_start(w, writer);
    assert_int_equal(world_join(w, writer, 1), 0);
    world_run(w, 10 * S);
    for (uint32_t i = 1; i < ALONE; i++)
        world_cut(w, 0, i, true);
    kv_put(w, writer, "k", "v");
    world_run(w, 60 * S);
    assert_null(kv_get(w, 0, "k"));
    world_kill(w, writer);
    for (uint32_t i = 0; i < ALONE; i++)
        world_cut(w, i, writer, i != 0);
    kv_restart(w, writer, writer);
    kv_tell_time(w, writer, UINT64_C(365) * 24 * 3600 * S);
    assert_int_equal(world_join(w, writer, 0), 0);
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, writer).resets, 1);
    assert_null(kv_get(w, writer, "k"));
    for (uint32_t i = 1; i < ALONE; i++) {
        world_cut(w, i, writer, false);
        world_cut(w, i, 0, false);
    }
    assert_int_equal(world_join(w, writer, 1), 0);
    world_run(w, 120 * S);
    for (uint32_t i = 0; i < ALONE; i++)
        assert_true(kv_has(w, i, "k", "v"));
    assert_true(kv_has(w, writer, "k", "v"));
    kv_options = NULL;
    world_free(w);
}

/*
 * A member that has just started has nothing to tell, and does not know what others forgot. Who was away for too long
 * gives it nothing, or what was deleted would come back through it; unless there is nobody else.
 */
static void test_the_newest_takes_nothing_that_is_too_old(void **state)
{
    (void)state;
    struct world *w = forgetful_world(41, LONG);
    uint32_t newest = world_add(w);
    for (uint32_t i = 0; i < ALONE; i++)
        world_cut(w, i, newest, true);
    kv_start(w, newest);
    assert_int_equal(world_join(w, newest, ALONE), 0);
    world_run(w, 10 * S);
    assert_true(kv_has(w, ALONE, "x", "y"));
    assert_null(kv_get(w, newest, "x"));
    world_cut(w, ALONE, newest, true);
    for (uint32_t i = 0; i < ALONE; i++)
        world_cut(w, i, newest, false);
    assert_int_equal(world_join(w, newest, 0), 0);
    world_run(w, 150 * S);
    for (uint32_t i = 0; i < ALONE; i++)
        assert_null(kv_get(w, i, "x"));
    world_kill(w, newest);
    kv_start(w, newest);
    for (uint32_t i = 0; i < ALONE; i++)
        world_kill(w, i);
    world_cut(w, ALONE, newest, false);
    assert_int_equal(world_join(w, newest, ALONE), 0);
    world_run(w, 150 * S);
    assert_true(kv_has(w, newest, "x", "y"));
    kv_options = NULL;
    world_free(w);
}

/* It has heard of a value, and is gone before it has compared itself with anybody. Its absence counts all the same. */
static void test_who_never_compared_was_away_too(void **state)
{
    (void)state;
    struct world *w = world_with_actors(44, ALONE, 16);
    for (uint32_t i = 1; i < ALONE; i++)
        kv_put(w, i, "x", "old");
    world_run(w, 60 * S);
    uint32_t newest = world_add(w);
    kv_start(w, newest);
    world_run(w, S / 4);
    kv_put(w, 0, "x", "y");
    world_run(w, S / 10);
    assert_true(kv_has(w, newest, "x", "y"));
    world_kill(w, newest);
    kv_delete(w, 0, "x");
    world_run(w, LONG);
    kv_restart(w, newest, 0);
    assert_true(kv_has(w, newest, "x", "y"));
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, newest).resets, 1);
    for (uint32_t i = 0; i <= newest; i++)
        assert_null(kv_get(w, i, "x"));
    kv_options = NULL;
    world_free(w);
}

/* The first member of a cluster has nothing that anybody else could have deleted: whoever joins it gets all at once. */
static void test_who_was_always_alone_is_not_too_old(void **state)
{
    (void)state;
    struct world *w = world_with_actors(45, 1, 16);
    kv_put(w, 0, "x", "y");
    world_run(w, LONG);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    uint32_t second = world_add(w);
    kv_start(w, second);
    world_run(w, 5 * S);
    assert_true(kv_has(w, second, "x", "y"));
    kv_options = NULL;
    world_free(w);
}

/* Two members that have just started are equal at once, and know no more by that. */
static void test_nor_do_two_who_have_only_met_each_other(void **state)
{
    (void)state;
    struct world *w = forgetful_world(43, LONG);
    uint32_t first = world_add(w), second = world_add(w);
    for (uint32_t i = 0; i <= ALONE; i++) {
        world_cut(w, i, first, true);
        world_cut(w, i, second, true);
    }
    kv_start(w, first);
    kv_start(w, second);
    assert_int_equal(world_join(w, second, first), 0);
    world_run(w, 5 * S);
    assert_int_equal(kv_stat(w, first).sync, BRUIT_KV_EQUAL);
    assert_int_equal(kv_stat(w, second).sync, BRUIT_KV_EQUAL);
    world_cut(w, ALONE, first, false);
    assert_int_equal(world_join(w, first, ALONE), 0);
    world_run(w, 10 * S);
    assert_true(kv_has(w, ALONE, "x", "y"));
    assert_null(kv_get(w, first, "x"));
    assert_null(kv_get(w, second, "x"));
    world_run(w, 150 * S); /* there is nobody else */
    assert_true(kv_has(w, first, "x", "y"));
    assert_true(kv_has(w, second, "x", "y"));
    kv_options = NULL;
    world_free(w);
}

/* Who was away compares itself with nobody. */
static bool returns_unseen(const struct world *w, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)w;
    if (from == ALONE - 1 && contains(packet, "\xb1\x01\x02", 3))
        return false; /* the old value's writer knows that it is gone, and a fetch from there would say so */
    return !contains(packet, "\xb1\x01\x06", 3) || (from != ALONE && to != ALONE);
}

/*
 * A large value is fetched from whoever announces it, also from a member that was away for too long and still has an
 * old value of the same key. That one stays where it is.
 */
static void test_with_a_large_value_comes_nothing_old(void **state)
{
    (void)state;
    struct world *w = forgetful_world(46, LONG);
    char large[3001] = {0};
    memset(large, 'z', sizeof large - 1);
    w->passes = returns_unseen;
    for (uint32_t i = 0; i < ALONE; i++)
        if (i != 1)
            world_cut(w, i, 1, true);
    world_partition(w, ALONE, false);
    assert_int_equal(world_join(w, ALONE, 0), 0);
    assert_int_equal(world_join(w, ALONE, 1), 0);
    world_run(w, 2 * S);
    kv_put(w, 0, "x", large);
    world_run(w, 2 * S);
    assert_int_equal(kv_siblings(w, ALONE, "x"), 2);
    assert_int_equal(kv_siblings(w, 1, "x"), 1); /* which only that one can have told it */
    w->passes = NULL;
    for (uint32_t i = 0; i < ALONE; i++)
        if (i != 1)
            world_cut(w, i, 1, false);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i <= ALONE; i++)
        assert_int_equal(kv_siblings(w, i, "x"), 1);
    kv_options = NULL;
    world_free(w);
}

/* What a value had replaced is forgotten, and whose it was: nobody waits for it when that value is deleted. */
static void test_a_deleted_key_leaves_nothing_after_the_horizon(void **state)
{
    (void)state;
    struct world *w = forgetful_world(30, LONG);
    for (uint32_t i = 1; i <= ALONE; i++) {
        kv_put(w, i % ALONE, "k", "v");
        world_run(w, 1 * S);
    }
    world_run(w, 150 * 60 * S);
    kv_delete(w, 0, "k");
    world_run(w, 300 * S);
    for (uint32_t i = 0; i < ALONE; i++)
        assert_int_equal(kv_stat(w, i).tombstones, 0);
    kv_options = NULL;
    world_free(w);
}

/*
 * Nor does who never heard of the writers whose values it had replaced: the value comes from a member that has just
 * started, and tells with it all that others may not know.
 */
static void test_a_deleted_key_leaves_nothing_with_the_newest(void **state)
{
    (void)state;
    struct world *w = world_with_actors(37, 5, 16);
    for (uint32_t i = 0; i < 5; i++) {
        kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
    }
    kv_put(w, 1, "k", "old");
    world_run(w, 1 * S);
    kv_put(w, 0, "k", "new");
    world_run(w, 90 * 60 * S);           /* n1 is retired meanwhile */
    for (uint32_t i = 0; i < 300; i++) { /* and the disk of n0 says so */
        kv_put(w, 0, "x", "y");
        world_run(w, 10 * MS);
    }
    world_run(w, 15 * S);
    world_partition(w, 1, true);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    uint32_t newest = world_add(w);
    for (uint32_t i = 1; i < newest; i++)
        world_cut(w, i, newest, true);
    kv_start(w, newest);
    world_run(w, 10 * S);
    assert_true(kv_has(w, newest, "k", "new"));
    kv_delete(w, 0, "k");
    world_run(w, 300 * S);
    assert_null(kv_get(w, newest, "k"));
    assert_int_equal(kv_stat(w, newest).tombstones, 0);
    kv_options = NULL;
    world_free(w);
}

/* n0 is cut off while a write is replaced. It learns of that one by a comparison alone, and writes its context. */
static void make_context_record(struct world *w)
{
    bool is_alone = w->cut[0][ALONE] != 0;
    world_partition(w, 1, true);
    kv_put(w, 2, "missed", "1");
    kv_put(w, 2, "missed", "2");
    world_run(w, 60 * S);
    world_partition(w, 1, false);
    world_cut(w, 0, ALONE, is_alone);
    assert_int_equal(world_join(w, 0, 2), 0);
    world_run(w, 60 * S);
}

/*
 * The disk of n0 had a record of the first write of n1, from before its last context. That must not make n1 known again
 * once it is forgotten: who is away beyond the horizon with the second one would believe that it was never deleted.
 */
static void test_a_restart_does_not_recall_who_is_forgotten(void **state)
{
    (void)state;
    struct world *w = world_with_actors(38, ALONE + 1, 16);
    for (uint32_t i = 0; i <= ALONE; i++) {
        if (i != 1)
            kv_put(w, i, "x", "y");
        world_run(w, 1 * S);
    }
    kv_put(w, 1, "k", "first");
    world_run(w, 60 * S);
    kv_put(w, 1, "k", "second");
    world_run(w, 60 * S);
    make_context_record(w);
    world_partition(w, ALONE, true);
    kv_delete(w, 0, "k");
    world_run(w, 60 * S);
    make_context_record(w);
    kv_put(w, 0, "x", "z");
    world_kill(w, 1);
    world_run(w, LONG);
    make_context_record(w);
    world_kill(w, 0);
    kv_restart(w, 0, 2);
    world_run(w, 60 * S);
    world_partition(w, ALONE, false);
    assert_int_equal(world_join(w, ALONE, 0), 0);
    world_run(w, 60 * S);
    assert_null(kv_get(w, 0, "k"));
    assert_null(kv_get(w, ALONE, "k"));
    kv_options = NULL;
    world_free(w);
}

/*
 * A disk that fails with the first write of its member makes nobody believe that actors were forgotten. So who comes
 * back after longer than the horizon still has what it promised to hold, though all others have lost it.
 */
static void test_a_failed_disk_makes_nobody_forget(void **state)
{
    (void)state;
    struct world *w = world_with_actors(35, 4, 4096);
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    uint32_t request;
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "first", "v");
    world_run(w, 1 * S);
    w->nodes[0].disk_error = 0;
    world_run(w, 60 * S);
    world_partition(w, 2, true);
    assert_int_equal(kv_put_how(w, 2, "k", "v", &how, &request), 0);
    world_run(w, 5 * S);
    assert_int_equal(kv_done(2, request)->held, 2);
    world_kill(w, 2);
    world_run(w, LONG);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, 3).resets, 0);
    assert_true(kv_has(w, 0, "k", "v"));
    assert_true(kv_has(w, 3, "k", "v"));
    kv_options = NULL;
    world_free(w);
}

/* As many actors as there may be, and one more that a failed disk made necessary: a restart finds all of them. */
static void test_who_has_all_actors_can_restart(void **state)
{
    (void)state;
    enum { COUNT = 8 };
    struct world *w = world_with_actors(36, COUNT, COUNT);
    char key[8];
    for (uint32_t i = 0; i < COUNT; i++) {
        snprintf(key, sizeof key, "k%u", i);
        kv_put(w, i, key, "v");
        world_run(w, 1 * S);
    }
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "again", "v");
    world_run(w, 1 * S);
    w->nodes[0].disk_error = 0;
    world_run(w, 60 * S);
    assert_int_equal(kv_stat(w, 0).actors, COUNT + 1);
    assert_int_equal(kv_stat(w, 1).actors, COUNT);
    for (uint32_t i = 0; i < 2; i++) {
        world_kill(w, i);
        kv_restart(w, i, 2);
        assert_int_equal(kv_stat(w, i).keys, COUNT + (i == 0));
    }
    kv_options = NULL;
    world_free(w);
}

/* Member 0 is current, but its clock makes it seem stale. The first member that it meets really is. */
static void test_a_clock_that_was_set_takes_nothing_from_a_stale_store(void **state)
{
    (void)state;
    struct world *w = forgetful_world(44, LONG);
    kv_put(w, 1, "shared", "v"); /* an empty store is never stale */
    world_run(w, 1 * S);
    make_context_record(w);
    world_kill(w, 0);
    for (uint32_t i = 1; i <= ALONE; i++)
        world_cut(w, 0, i, i != ALONE);
    kv_restart(w, 0, ALONE);
    kv_tell_time(w, 0, UINT64_C(365) * 24 * 3600 * S);
    world_run(w, 5 * S);
    assert_int_equal(kv_stat(w, 0).peers, 1);
    assert_null(kv_get(w, 0, "x"));
    world_run(w, 60 * S); /* there is nobody else */
    assert_true(kv_has(w, 0, "x", "y"));
    kv_options = NULL;
    world_free(w);
}

/* Pushes the stale member's key "x" to member 0, under the name of a peer of that one. */
static void push_deleted_value(struct world *w, uint8_t flags)
{
    struct br_kv *stale = br_kv_of(w->nodes[ALONE].engine);
    struct br_kv_key_delta delta = {.name = br_bytes_text("x"), .sibling_count = 1};
    struct br_writer message;
    uint8_t bytes[1024];
    delta.key = br_kv_store_find(&stale->store, delta.name);
    delta.siblings[0] = br_kv_store_first(&stale->store, delta.key);
    br_writer_init(&message, bytes, sizeof bytes);
    br_kv_begin_session(br_kv_of(w->nodes[1].engine), &message, BR_KV_KEYS, 0, flags);
    br_kv_write_key_delta(stale, &message, &delta);
    br_kv_on_message(br_kv_of(w->nodes[0].engine), br_writer_bytes(&message),
                     br_bytes(bytes + 1, br_writer_size(&message) - 1), NULL);
}

static void test_a_late_push_of_a_stale_store_is_ignored(void **state)
{
    (void)state;
    struct world *w = forgetful_world(45, LONG);
    struct br_kv_sync *sync = &br_kv_of(w->nodes[0].engine)->sync, idle = *sync;
    push_deleted_value(w, BR_KV_PUSH | BR_KV_STALE);
    assert_null(kv_get(w, 0, "x"));
    sync->state = BR_KV_SYNC_BRANCHES;
    sync->is_reset = true;
    push_deleted_value(w, BR_KV_PUSH);
    assert_null(kv_get(w, 0, "x"));
    *sync = idle;
    push_deleted_value(w, BR_KV_PUSH); /* the message is valid */
    assert_true(kv_has(w, 0, "x", "y"));
    kv_options = NULL;
    world_free(w);
}

/* The first to return knows only the early writes of a forgotten actor. The second holds a later one, deleted since. */
static void test_a_reset_spreads_no_part_of_a_forgotten_actor(void **state)
{
    (void)state;
    struct bruit_kv_options options;
    bruit_kv_options_default(&options);
    options.horizon = 3600 * S;
    options.actors_kept = 0;
    struct world *w = kv_cluster_with(46, 5, &options, true);
    kv_options = &options;
    kv_put(w, 2, "early", "v");
    world_run(w, 1 * S);
    kv_put(w, 0, "early", "replaced");
    world_run(w, 60 * S);
    world_kill(w, 3);
    kv_put(w, 2, "late", "v");
    world_run(w, 60 * S);
    world_kill(w, 4);
    world_kill(w, 2);
    kv_delete(w, 0, "late");
    world_run(w, LONG);
    for (uint32_t i = 3; i <= 4; i++) {
        kv_restart(w, i, 0);
        world_run(w, 60 * S);
        assert_int_equal(kv_stat(w, i).resets, 1);
        assert_null(kv_get(w, i, "late"));
    }
    kv_options = NULL;
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_beyond_the_horizon_a_store_is_reset),
        cmocka_unit_test(test_a_restart_does_not_forget_who_is_retired),
        cmocka_unit_test(test_what_was_pushed_and_lost_is_not_seen),
        cmocka_unit_test(test_two_restarts_do_not_shorten_an_absence),
        cmocka_unit_test(test_what_was_written_under_any_name_is_not_seen),
        cmocka_unit_test(test_what_is_new_is_not_forgotten),
        cmocka_unit_test(test_what_comes_meanwhile_is_not_forgotten),
        cmocka_unit_test(test_who_came_later_knows_that_something_is_forgotten),
        cmocka_unit_test(test_a_clock_put_right_hides_no_absence),
        cmocka_unit_test(test_a_wrong_clock_deletes_nothing),
        cmocka_unit_test(test_the_newest_takes_nothing_that_is_too_old),
        cmocka_unit_test(test_nor_do_two_who_have_only_met_each_other),
        cmocka_unit_test(test_with_a_large_value_comes_nothing_old),
        cmocka_unit_test(test_who_never_compared_was_away_too),
        cmocka_unit_test(test_who_was_always_alone_is_not_too_old),
        cmocka_unit_test(test_a_deleted_key_leaves_nothing_after_the_horizon),
        cmocka_unit_test(test_a_deleted_key_leaves_nothing_with_the_newest),
        cmocka_unit_test(test_a_restart_does_not_recall_who_is_forgotten),
        cmocka_unit_test(test_a_failed_disk_makes_nobody_forget),
        cmocka_unit_test(test_a_clock_that_was_set_takes_nothing_from_a_stale_store),
        cmocka_unit_test(test_a_late_push_of_a_stale_store_is_ignored),
        cmocka_unit_test(test_a_reset_spreads_no_part_of_a_forgotten_actor),
        cmocka_unit_test(test_who_has_all_actors_can_restart),
        cmocka_unit_test(test_what_was_written_before_the_disk_failed_is_not_seen),
        cmocka_unit_test(test_what_was_seen_is_not_new_after_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
