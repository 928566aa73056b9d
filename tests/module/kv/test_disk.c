/*
 * Key-value state on disks: what is acknowledged outlives kill -9 at any moment, and nothing is shown to others before.
 *
 * The disk of the world is the host's: writes are durable some time after they were made, in order; a process that dies
 * takes with it what was under way.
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

static struct world *disk_cluster(uint64_t seed, uint32_t count)
{
    struct world *w = kv_world(seed);
    w->has_disks = true;
    w->config.has_store = true;
    world_cluster(w, count);
    assert_true(world_wait_all_alive(w, 5 * S));
    for (uint32_t i = 0; i < count; i++)
        kv_tell_time(w, i, 0);
    world_run(w, 5 * S);
    return w;
}

/* A disk that takes two seconds: until then the writer shows it, but nobody else has heard of it, nor is it done. */
static void test_nothing_is_told_before_it_is_durable(void **state)
{
    (void)state;
    struct world *w = disk_cluster(1, 4);
    uint32_t request;
    kv_put(w, 0, "k", "old");
    world_run(w, 15 * S);
    w->disk_delay = 30 * S; /* comparisons come and go meanwhile */
    assert_int_equal(kv_put_how(w, 0, "k", "new", NULL, &request), 0);
    kv_put(w, 0, "other", "x");
    world_run(w, 29900 * MS);
    struct bruit_kv_entry entry;
    assert_int_equal(bruit_kv_get(w->nodes[0].engine, world_bytes("k"), 0, &entry), 0);
    assert_false(entry.is_durable);
    assert_null(kv_done(0, request));
    for (uint32_t i = 1; i < 4; i++) {
        assert_true(kv_has(w, i, "k", "old"));
        assert_null(kv_get(w, i, "other"));
    }
    world_run(w, 1100 * MS);
    assert_non_null(kv_done(0, request));
    assert_int_equal(kv_done(0, request)->error, 0);
    for (uint32_t i = 1; i < 4; i++) {
        assert_true(kv_has(w, i, "k", "new"));
        assert_int_equal(kv_siblings(w, i, "k"), 1);
    }
    world_free(w);
}

/* Killed before it was durable: the write never happened, for anybody; what was there before still is. */
static void test_a_write_that_was_not_durable_never_happened(void **state)
{
    (void)state;
    struct world *w = disk_cluster(2, 3);
    kv_put(w, 0, "k", "old");
    world_run(w, 15 * S);
    w->disk_delay = 20 * S;
    kv_put(w, 0, "k", "new");
    kv_delete(w, 0, "k");
    kv_put(w, 0, "lost", "x");
    world_run(w, 15 * S);
    world_kill(w, 0);
    w->disk_delay = 5 * MS;
    kv_restart(w, 0, 1);
    kv_put(w, 0, "after", "y"); /* with a counter that was given before */
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "old"));
        assert_int_equal(kv_siblings(w, i, "k"), 1);
        assert_null(kv_get(w, i, "lost"));
        assert_true(kv_has(w, i, "after", "y"));
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* What was deleted and replaced elsewhere while a member was down is not brought back by its disk. */
static void test_a_restart_keeps_and_forgets(void **state)
{
    (void)state;
    struct world *w = disk_cluster(3, 4);
    kv_put(w, 3, "kept", "1");
    kv_put(w, 3, "deleted", "1");
    kv_put(w, 2, "replaced", "1");
    kv_put(w, 3, "gone before", "1");
    world_run(w, 5 * S);
    kv_delete(w, 3, "gone before");
    world_run(w, 60 * S); /* its tombstone is gone, too */
    uint64_t actor = kv_stat(w, 3).actor;
    world_kill(w, 3);
    kv_delete(w, 0, "deleted");
    kv_put(w, 0, "replaced", "2");
    world_run(w, 600 * S);
    kv_restart(w, 3, 0);
    assert_true(kv_has(w, 3, "kept", "1"));
    assert_true(kv_has(w, 3, "deleted", "1")); /* it does not know yet */
    assert_null(kv_get(w, 3, "gone before"));
    assert_int_not_equal(kv_stat(w, 3).actor, actor);
    world_run(w, 30 * S);
    for (uint32_t i = 0; i < 4; i++) {
        assert_true(kv_has(w, i, "kept", "1"));
        assert_null(kv_get(w, i, "deleted"));
        assert_null(kv_get(w, i, "gone before"));
        assert_true(kv_has(w, i, "replaced", "2"));
        assert_int_equal(kv_siblings(w, i, "replaced"), 1);
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* All go down at once, and come back: the context on disk knows what was deleted, whoever is first. */
static void test_all_restart(void **state)
{
    (void)state;
    struct world *w = disk_cluster(4, 3);
    for (uint32_t i = 0; i < 600; i++) { /* enough for whole contexts to be written between */
        char key[16];
        snprintf(key, sizeof key, "k%u", i % 40);
        if (i % 7 == 6 && kv_get(w, i % 3, key) != NULL)
            kv_delete(w, i % 3, key);
        else
            kv_put(w, i % 3, key, "v");
        world_run(w, 50 * MS);
    }
    world_run(w, 60 * S);
    assert_true(kv_all_equal(w));
    uint64_t root = kv_stat(w, 0).root, keys = kv_stat(w, 0).keys;
    for (uint32_t i = 0; i < 3; i++)
        world_kill(w, i);
    kv_restart(w, 0, 0);
    kv_restart(w, 1, 0);
    kv_restart(w, 2, 0);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_stat(w, i).root == root);
        assert_int_equal(kv_stat(w, i).keys, keys);
    }
    kv_put(w, 1, "k1", "once more");
    world_run(w, 30 * S);
    assert_true(kv_all_equal(w));
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(kv_siblings(w, i, "k1"), 1);
    world_free(w);
}

/* How long somebody waits for others is what was said, though the disk took a part of it. */
static void test_a_timeout_is_kept_with_a_disk(void **state)
{
    (void)state;
    struct world *w = disk_cluster(32, 2);
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 3, .ack_timeout = 10 * MS};
    uint32_t first, second;
    w->disk_delay = 50 * MS;
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, &first), 0);
    how.ack_timeout = 200 * MS;
    assert_int_equal(kv_put_how(w, 0, "l", "v", &how, &second), 0);
    world_run(w, 199 * MS);
    assert_non_null(kv_done(0, first));
    assert_null(kv_done(0, second));
    world_run(w, 2 * MS);
    assert_non_null(kv_done(0, second));
    assert_int_equal(kv_done(0, second)->error, BRUIT_ETIMEOUT);
    assert_int_equal(kv_done(0, second)->held, 2);
    world_free(w);
}

/* The longest key there may be is one on disk, too, with all that its record adds to it. */
static void test_the_longest_key_is_durable(void **state)
{
    (void)state;
    struct world *w = disk_cluster(31, 3);
    char key[BRUIT_KV_KEY_MAX + 1] = {0};
    uint32_t request;
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 3};
    memset(key, 'k', BRUIT_KV_KEY_MAX);
    assert_int_equal(kv_put_how(w, 0, key, "v", &how, &request), 0);
    world_run(w, 1 * S);
    assert_non_null(kv_done(0, request));
    assert_int_equal(kv_done(0, request)->error, 0);
    for (uint32_t i = 0; i < 3; i++) {
        assert_false(kv_stat(w, i).is_failed);
        world_kill(w, i);
    }
    kv_restart(w, 1, 1);
    assert_true(kv_has(w, 1, key, "v"));
    world_free(w);
}

/* A peer says that it holds a write only once it is on its disk. */
static void test_peers_acknowledge_what_is_durable(void **state)
{
    (void)state;
    struct world *w = disk_cluster(5, 3);
    w->disk_delay = 700 * MS;
    uint32_t request;
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 3};
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, &request), 0);
    world_run(w, 1350 * MS); /* ours is durable, theirs is not */
    assert_true(kv_has(w, 1, "k", "v"));
    assert_null(kv_done(0, request));
    world_run(w, 200 * MS);
    assert_non_null(kv_done(0, request));
    assert_int_equal(kv_done(0, request)->held, 3);
    world_free(w);
}

/* As many may wait as there are numbers; one more is refused, and all are told in the end, each by its own. */
static void test_many_wait_at_once(void **state)
{
    (void)state;
    struct world *w = disk_cluster(11, 2);
    static uint32_t requests[BRUIT_KV_REQUESTS_MAX];
    uint32_t one_more;
    w->disk_delay = 2 * S;
    for (uint32_t i = 0; i < BRUIT_KV_REQUESTS_MAX; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(kv_put_how(w, 0, key, "v", NULL, &requests[i]), 0);
    }
    assert_int_equal(kv_put_how(w, 0, "more", "v", NULL, &one_more), BRUIT_EFULL);
    assert_null(kv_get(w, 0, "more"));
    kv_put(w, 0, "more", "nobody waits for it");
    assert_int_equal(kv_stat(w, 0).requests, BRUIT_KV_REQUESTS_MAX);
    world_run(w, 3 * S);
    for (uint32_t i = 0; i < BRUIT_KV_REQUESTS_MAX; i++) {
        assert_non_null(kv_done(0, requests[i]));
        assert_int_equal(kv_done(0, requests[i])->error, 0);
    }
    assert_int_equal(kv_stat(w, 0).requests, 0);
    assert_int_equal(kv_put_how(w, 0, "more", "v", NULL, &one_more), 0);
    world_run(w, 60 * S);
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* The disk fails: who waits is told, the state goes on in memory and spreads, and a restart does no harm. */
static void test_a_failed_disk_is_told(void **state)
{
    (void)state;
    struct world *w = disk_cluster(6, 3);
    uint32_t request, second;
    kv_put(w, 0, "k", "old");
    world_run(w, 15 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    assert_int_equal(kv_put_how(w, 0, "k", "new", NULL, &request), 0);
    assert_int_equal(kv_put_how(w, 0, "k", "newer", NULL, &second), 0);
    world_run(w, 1 * S);
    assert_int_equal(kv_done(0, request)->error, BRUIT_EIO);
    assert_int_equal(kv_done(0, second)->error, BRUIT_EIO);
    assert_true(kv_stat(w, 0).is_failed);
    assert_false(kv_stat(w, 0).is_incomplete);
    assert_int_equal(kv_stat(w, 1).full_limit, BRUIT_KV_LIMIT_DISK); /* the others hear of it */
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "newer"));
        assert_int_equal(kv_siblings(w, i, "k"), 1);
    }
    kv_put(w, 0, "memory", "x");
    assert_int_equal(kv_put_how(w, 0, "memory", "y", NULL, &request), 0);
    world_run(w, 30 * S);
    assert_int_equal(kv_done(0, request)->error, BRUIT_EIO); /* it spreads, but it is on no disk of ours */
    assert_true(kv_has(w, 2, "memory", "y"));
    struct bruit_kv_entry entry;
    assert_int_equal(bruit_kv_get(w->nodes[0].engine, world_bytes("memory"), 0, &entry), 0);
    assert_false(entry.is_durable);
    world_kill(w, 0);
    w->nodes[0].disk_error = 0;
    world_run(w, 30 * S);
    kv_restart(w, 0, 1);
    for (uint32_t i = 0; i < 3; i++) { /* counters that were given before, once more */
        char key[8];
        snprintf(key, sizeof key, "a%u", i);
        kv_put(w, 0, key, "again");
    }
    world_run(w, 30 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "newer"));
        assert_true(kv_has(w, i, "memory", "y"));
        assert_true(kv_has(w, i, "a0", "again"));
        assert_true(kv_has(w, i, "a1", "again"));
        assert_true(kv_has(w, i, "a2", "again"));
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/*
 * The disk fails for a minute and works again: what was written, replaced and deleted meanwhile is on it soon after,
 * what is new is acknowledged, and a restart without anybody else finds all of that and nothing else.
 */
static void test_who_has_its_disk_back_uses_it(void **state)
{
    (void)state;
    struct world *w = disk_cluster(16, 3);
    uint32_t request;
    kv_put(w, 0, "stays", "old");
    kv_put(w, 0, "changes", "old");
    kv_put(w, 0, "goes", "old");
    world_run(w, 15 * S);
    w->nodes[0].disk_error = BRUIT_EFULL;
    kv_put(w, 0, "changes", "new");
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    kv_delete(w, 0, "goes");
    kv_put(w, 0, "comes", "new");
    kv_put(w, 1, "from n1", "new");
    kv_put(w, 0, "fleeting", "x");
    kv_delete(w, 0, "fleeting");
    world_run(w, 60 * S); /* tombstones are gone */
    assert_true(kv_stat(w, 0).is_failed);
    w->nodes[0].disk_error = 0;
    world_run(w, 15 * S);
    assert_false(kv_stat(w, 0).is_failed);
    assert_int_equal(kv_put_how(w, 0, "later", "new", NULL, &request), 0);
    world_run(w, 1 * S);
    assert_int_equal(kv_done(0, request)->error, 0);
    for (uint32_t i = 0; i < 3; i++)
        world_kill(w, i);
    kv_restart(w, 0, 0);
    world_run(w, 1 * S);
    assert_int_equal(kv_stat(w, 0).keys, 5);
    assert_true(kv_has(w, 0, "stays", "old"));
    assert_true(kv_has(w, 0, "changes", "new"));
    assert_true(kv_has(w, 0, "comes", "new"));
    assert_true(kv_has(w, 0, "from n1", "new"));
    assert_true(kv_has(w, 0, "later", "new"));
    kv_restart(w, 1, 0);
    kv_restart(w, 2, 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_null(kv_get(w, i, "goes"));
        assert_int_equal(kv_siblings(w, i, "changes"), 1);
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/*
 * A crash while the disk gets everything anew, after each of the operations: what was acknowledged before the failure
 * is there, what was replaced does not stand beside what replaced it, and all are equal again.
 */
static void test_a_crash_on_the_way_back_loses_nothing(void **state)
{
    (void)state;
    bool is_more = true;
    size_t count = 0;
    for (; is_more; count++) {
        struct world *w = disk_cluster(18, 2);
        kv_put(w, 0, "stays", "old");
        kv_put(w, 0, "changes", "old");
        kv_put(w, 0, "goes", "old");
        world_run(w, 15 * S);
        w->nodes[0].disk_error = BRUIT_EIO;
        kv_put(w, 0, "changes", "new");
        world_run(w, 1 * S);
        kv_delete(w, 0, "goes");
        kv_put(w, 0, "comes", "new");
        world_run(w, 45 * S);
        w->nodes[0].disk_error = 0;
        w->disk_delay = 100 * MS;
        while (w->nodes[0].write_count < 2) /* one is the question whether it works */
            world_run(w, 1 * MS);
        is_more = world_tear(w, 0, count);
        world_partition(w, 1, true);
        kv_restart(w, 0, 0);
        assert_true(kv_has(w, 0, "stays", "old"));
        assert_int_equal(kv_siblings(w, 0, "changes"), 1);
        kv_put(w, 0, "after", "x");
        world_run(w, 1 * S);
        world_partition(w, 1, false);
        assert_int_equal(world_join(w, 0, 1), 0);
        world_run(w, 30 * S);
        for (uint32_t i = 0; i < 2; i++) {
            assert_int_equal(kv_stat(w, i).keys, 4);
            assert_true(kv_has(w, i, "changes", "new"));
            assert_int_equal(kv_siblings(w, i, "changes"), 1);
            assert_null(kv_get(w, i, "goes"));
        }
        assert_true(kv_all_equal(w));
        world_free(w);
    }
    assert_true(count > 6);
}

/*
 * Somebody hears late that a key is gone, after its tombstone has served, and its disk fails before it has noted that:
 * when the disk works again, the key goes from it, too.
 */
static void test_what_goes_while_the_disk_fails_is_gone(void **state)
{
    (void)state;
    struct world *w = disk_cluster(19, 2);
    kv_put(w, 0, "goes", "old");
    kv_put(w, 0, "stays", "old");
    world_run(w, 15 * S);
    world_partition(w, 1, true);
    kv_delete(w, 1, "goes");
    world_run(w, 60 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    world_partition(w, 1, false);
    assert_int_equal(world_join(w, 0, 1), 0);
    for (int i = 0; i < 300 && kv_get(w, 0, "goes") != NULL; i++)
        world_run(w, 100 * MS);
    assert_null(kv_get(w, 0, "goes"));
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    w->nodes[0].disk_error = 0;
    world_run(w, 15 * S);
    assert_false(kv_stat(w, 0).is_failed);
    world_kill(w, 0);
    world_kill(w, 1);
    kv_restart(w, 0, 0);
    assert_null(kv_get(w, 0, "goes"));
    assert_true(kv_has(w, 0, "stays", "old"));
    world_free(w);
}

/* The write with which a disk fails is a delete: of that nothing is left to remember, but the disk has the key. */
static void test_what_went_as_the_disk_failed_is_gone(void **state)
{
    (void)state;
    struct world *w = disk_cluster(20, 2);
    kv_put(w, 0, "goes", "old");
    kv_put(w, 0, "stays", "old");
    world_run(w, 15 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_delete(w, 0, "goes");
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    w->nodes[0].disk_error = 0;
    world_run(w, 15 * S);
    assert_false(kv_stat(w, 0).is_failed);
    world_kill(w, 0);
    world_kill(w, 1);
    kv_restart(w, 0, 0);
    assert_null(kv_get(w, 0, "goes"));
    assert_true(kv_has(w, 0, "stays", "old"));
    world_free(w);
}

/* More than may wait for the disk at once: it comes in parts, and what changes meanwhile is not forgotten. */
static void test_a_large_store_returns_in_parts(void **state)
{
    (void)state;
    enum { COUNT = 400, SIZE = 60000 };
    static uint8_t value[SIZE];
    struct world *w = disk_cluster(17, 2);
    char key[16];
    w->nodes[0].disk_error = BRUIT_EIO;
    for (uint32_t i = 0; i < COUNT; i++) {
        snprintf(key, sizeof key, "large-%u", i);
        assert_int_equal(
            bruit_kv_put(w->nodes[0].engine, world_bytes(key), br_bytes(value, SIZE), NULL, NULL, w->now), 0);
        world_run(w, 10 * MS);
    }
    w->disk_delay = 300 * MS;
    w->nodes[0].disk_error = 0;
    for (int i = 0; i < 200 && kv_stat(w, 0).is_failed; i++) {
        kv_put(w, 0, "large-7", "back"); /* comes and goes, whatever part the disk is at */
        kv_put(w, 0, "counts", "up");
        kv_delete(w, 0, "large-7");
        world_run(w, 100 * MS);
    }
    assert_false(kv_stat(w, 0).is_failed);
    world_run(w, 5 * S);
    world_kill(w, 0);
    world_kill(w, 1);
    kv_restart(w, 0, 0);
    assert_int_equal(kv_stat(w, 0).keys, COUNT); /* with "counts" and without "large-7" */
    assert_true(kv_has(w, 0, "counts", "up"));
    assert_null(kv_get(w, 0, "large-7"));
    world_free(w);
}

/* The disk fails for two writes, which spread from memory. A write after a restart must not be taken for them. */
static void test_what_a_failed_disk_lost_is_named_by_nobody(void **state)
{
    (void)state;
    struct world *w = disk_cluster(13, 3);
    kv_put(w, 0, "k", "old");
    world_run(w, 15 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "k", "new");
    kv_put(w, 0, "k", "newer");
    world_run(w, 30 * S);
    assert_true(kv_has(w, 2, "k", "newer"));
    world_kill(w, 0);
    w->nodes[0].disk_error = 0;
    world_run(w, 30 * S);
    kv_restart(w, 0, 0);
    kv_put(w, 0, "k", "after"); /* it knows of "old" alone */
    world_run(w, 1 * S);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "after"));
        assert_int_equal(kv_siblings(w, i, "k"), 2); /* "newer" had not seen it, nor the other way round */
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* The same where the others learn by comparing, and the member then meets somebody who has missed the lost write. */
static void test_nor_when_stores_are_compared(void **state)
{
    (void)state;
    uint32_t request;
    struct world *w = disk_cluster(20, 3);
    kv_put(w, 0, "other", "old");
    world_run(w, 30 * S);
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, true);
    world_cut(w, 1, 2, true);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "k", "lost");
    world_run(w, 2 * S);
    world_cut(w, 0, 1, false);
    world_run(w, 60 * S);
    assert_true(kv_has(w, 1, "k", "lost"));
    world_kill(w, 0);
    w->nodes[0].disk_error = 0;
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, false);
    kv_restart(w, 0, 2);
    world_run(w, 60 * S);
    assert_null(kv_get(w, 0, "k"));
    assert_int_equal(kv_put_how(w, 0, "k", "after", NULL, &request), 0);
    world_run(w, 1 * S);
    assert_int_equal(kv_done(0, request)->error, 0);
    world_cut(w, 0, 1, false);
    world_cut(w, 1, 2, false);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "after"));
        assert_int_equal(kv_siblings(w, i, "k"), 2);
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* Nor when a program had read the lost one, and says after the failure that it replaces what it read. */
static void test_nor_by_a_program_that_had_read_it(void **state)
{
    (void)state;
    struct bruit_kv_entry entry;
    uint8_t seen[16];
    struct world *w = disk_cluster(26, 3);
    kv_put(w, 0, "other", "old");
    world_run(w, 30 * S);
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, true);
    world_cut(w, 1, 2, true);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put(w, 0, "k", "lost");
    assert_int_equal(bruit_kv_get(w->nodes[0].engine, world_bytes("k"), 0, &entry), 0);
    assert_int_equal(entry.seen.size, sizeof seen);
    memcpy(seen, entry.seen.data, sizeof seen);
    world_run(w, 2 * S);
    assert_true(kv_stat(w, 0).is_failed);
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .mode = BRUIT_KV_SEEN, .seen = br_bytes(seen, sizeof seen)};
    assert_int_equal(kv_put_how(w, 0, "k", "changed", &how, NULL), 0);
    world_cut(w, 0, 1, false);
    world_run(w, 60 * S);
    assert_true(kv_has(w, 1, "k", "changed"));
    world_kill(w, 0);
    w->nodes[0].disk_error = 0;
    world_cut(w, 0, 1, true);
    world_cut(w, 0, 2, false);
    kv_restart(w, 0, 2);
    world_run(w, 60 * S);
    kv_put(w, 0, "k", "after");
    world_run(w, 1 * S);
    world_cut(w, 0, 1, false);
    world_cut(w, 1, 2, false);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++)
        assert_true(kv_has(w, i, "k", "after"));
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* All were off while a value expired, and start at once: some remove it, and not everybody. */
static void test_not_all_remove_what_expired_while_all_were_off(void **state)
{
    (void)state;
    enum { NODES = 24, KEYS = 20 };
    struct world *w = disk_cluster(24, NODES);
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_EXPIRES, .ttl = 30 * S};
    uint64_t removals = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "session-%u", i);
        assert_int_equal(kv_put_how(w, 0, key, "x", &how, NULL), 0);
    }
    world_run(w, 15 * S);
    for (uint32_t i = 0; i < NODES; i++)
        world_kill(w, i);
    world_run(w, 60 * S);
    for (uint32_t i = 1; i < NODES; i++) /* all but its writer */
        kv_restart(w, i, 1);
    world_run(w, 120 * S);
    for (uint32_t i = 1; i < NODES; i++) {
        assert_int_equal(kv_stat(w, i).keys, 0);
        removals += kv_stat(w, i).counter;
    }
    assert_in_range(removals, KEYS, 2 * KEYS);
    world_free(w);
}

/* What a backup has: all that is on the disk now. */
struct backup {
    struct world_record *records;
    size_t count;
};

static struct backup make_backup(const struct world_node *node)
{
    struct backup backup = {.records = calloc(4096, sizeof *backup.records), .count = node->record_count};
    for (size_t i = 0; i < node->record_count; i++) {
        struct world_record *record = &backup.records[i];
        *record = node->records[i];
        record->bytes = malloc(record->key_size + record->value_size);
        memcpy(record->bytes, node->records[i].bytes, record->key_size + record->value_size);
    }
    return backup;
}

/* The member is killed, and starts with what it had on its disk then. */
static void put_back(struct world *w, uint32_t i, struct backup backup)
{
    struct world_node *node = &w->nodes[i];
    world_kill(w, i);
    for (size_t j = 0; j < node->record_count; j++)
        free(node->records[j].bytes);
    free(node->records);
    node->records = backup.records;
    node->record_count = backup.count;
    kv_restart(w, i, i == 0 ? 1 : 0);
}

/* A backup is put back: it gets what it lacks, and its next write is not taken for an earlier one. */
static void test_a_disk_of_the_past_gets_a_new_name(void **state)
{
    (void)state;
    struct world *w = disk_cluster(7, 3);
    kv_put(w, 0, "a", "1");
    world_run(w, 15 * S);
    struct backup backup = make_backup(&w->nodes[0]);
    kv_put(w, 0, "b", "2");
    kv_put(w, 0, "c", "3");
    world_run(w, 15 * S);
    put_back(w, 0, backup);
    world_run(w, 15 * S);
    assert_true(kv_has(w, 0, "b", "2"));
    kv_put(w, 0, "d", "4");
    world_run(w, 15 * S);
    for (uint32_t i = 0; i < 3; i++)
        assert_true(kv_has(w, i, "d", "4"));
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* The same, and it writes before it has heard from anybody: neither that is lost nor what the backup did not know. */
static void test_a_backup_that_is_put_back_may_write_at_once(void **state)
{
    (void)state;
    struct world *w = disk_cluster(21, 3);
    kv_put(w, 0, "a", "1");
    world_run(w, 15 * S);
    struct backup backup = make_backup(&w->nodes[0]);
    kv_put(w, 0, "b", "2");
    kv_put(w, 0, "c", "3");
    world_run(w, 15 * S);
    put_back(w, 0, backup);
    kv_put(w, 0, "d", "4");
    kv_put(w, 0, "e", "5");
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "a", "1"));
        assert_true(kv_has(w, i, "b", "2"));
        assert_true(kv_has(w, i, "c", "3"));
        assert_true(kv_has(w, i, "d", "4"));
        assert_true(kv_has(w, i, "e", "5"));
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* A program has read elsewhere what the backup does not know, and replaces it here. */
static void test_what_a_backup_lacks_can_be_replaced(void **state)
{
    (void)state;
    struct bruit_kv_entry entry;
    uint8_t seen[16];
    struct world *w = disk_cluster(32, 3);
    kv_put(w, 0, "a", "1");
    world_run(w, 15 * S);
    struct backup backup = make_backup(&w->nodes[0]);
    kv_put(w, 0, "k", "old");
    world_run(w, 15 * S);
    assert_int_equal(bruit_kv_get(w->nodes[1].engine, world_bytes("k"), 0, &entry), 0);
    assert_int_equal(entry.seen.size, sizeof seen);
    memcpy(seen, entry.seen.data, sizeof seen);
    put_back(w, 0, backup);
    kv_put(w, 0, "a", "2");
    assert_null(kv_get(w, 0, "k"));
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .mode = BRUIT_KV_SEEN, .seen = br_bytes(seen, sizeof seen)};
    assert_int_equal(kv_put_how(w, 0, "k", "new", &how, NULL), 0);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "k", "new"));
        assert_int_equal(kv_siblings(w, i, "k"), 1);
    }
    world_free(w);
}

/* A host is cloned with its disk. Both copies compare for long, and then write without hearing of each other. */
static void test_copies_of_a_disk_lose_no_write(void **state)
{
    (void)state;
    struct world *w = disk_cluster(22, 3);
    kv_put(w, 1, "first", "1");
    world_run(w, 15 * S);
    put_back(w, 2, make_backup(&w->nodes[1]));
    put_back(w, 1, make_backup(&w->nodes[1]));
    world_run(w, 90 * S);
    kv_put(w, 1, "from-1", "1");
    kv_put(w, 2, "from-2", "2");
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(kv_stat(w, i).keys, 3);
        assert_int_equal(kv_stat(w, i).forks, 0);
    }
    world_free(w);
}

/* One that crashes all the time may write as soon as it is back, and does not use up the places of writers. */
static void test_actors_do_not_run_out(void **state)
{
    (void)state;
    struct bruit_kv_options few;
    bruit_kv_options_default(&few);
    few.actors_max = 16;
    struct world *w = kv_cluster_with(23, 3, &few, true);
    for (uint32_t i = 0; i < 60; i++) {
        char value[16];
        snprintf(value, sizeof value, "life %u", i);
        world_kill(w, 0);
        kv_restart(w, 0, 1);
        kv_put(w, 0, "k", value);
        world_run(w, 2 * S);
        assert_true(kv_has(w, 2, "k", value));
    }
    kv_options = NULL;
    world_run(w, 30 * S);
    assert_int_equal(kv_stat(w, 1).actors + kv_stat(w, 1).archived, 60);
    assert_int_equal(kv_siblings(w, 1, "k"), 1);
    world_free(w);
}

/* Somebody else writes in the name of a member, as from a copy of its disk. */
static void impersonate(struct world *w, uint32_t node)
{
    struct bruit_kv_stat stat = kv_stat(w, node);
    struct br_kv_write write = {.key = world_bytes("theirs"), .value = world_bytes("x"), .hlc = 1};
    uint8_t message[200];
    struct br_writer wr;
    write.dot = (struct br_kv_dot){.actor = stat.actor, .counter = stat.counter + 1000};
    br_writer_init(&wr, message, sizeof message);
    br_kv_write_head(&wr, 0xB1, BR_KV_WRITE);
    br_kv_write_tell(&wr, &(struct br_kv_tell){0});
    br_kv_write_item(&wr, &write, true);
    assert_false(wr.failed);
    bruit_kv_module.on_message(bruit_engine_module(w->nodes[node].engine, &bruit_kv_module),
                               br_writer_bytes(&wr), br_bytes(message + 1, br_writer_size(&wr) - 1),
                               &w->nodes[1].addr);
    world_settle(w, node);
}

/* It learns of that while it writes all the time, on a disk that always lags: it gets its new name all the same. */
static void test_a_new_name_under_load(void **state)
{
    (void)state;
    struct world *w = disk_cluster(16, 3);
    w->disk_delay = 100 * MS;
    kv_put(w, 0, "first", "v");
    uint64_t actor = kv_stat(w, 0).actor;
    char key[16];
    uint32_t refused = 0;
    for (uint32_t i = 0; i < 600; i++) {
        snprintf(key, sizeof key, "k%u", i);
        if (i == 300)
            impersonate(w, 0);
        for (int status; (status = kv_put_how(w, 0, key, "v", NULL, NULL)) != 0; refused++) {
            assert_int_equal(status, BRUIT_EFULL); /* a moment without a name */
            world_run(w, 50 * MS);
        }
        world_run(w, 50 * MS);
    }
    assert_in_range(refused, 1, 10);
    assert_true(kv_stat(w, 0).actor != actor);
    world_run(w, 15 * S);
    for (uint32_t i = 0; i < 600; i++) {
        snprintf(key, sizeof key, "k%u", i);
        assert_true(kv_has(w, 0, key, "v"));
        assert_true(kv_has(w, 2, key, "v"));
    }
    assert_true(kv_all_equal(w));
    world_free(w);
}

/* A member restarts with a clock a year ahead: what would expire in an hour is still there for everybody. */
static void test_a_wrong_clock_at_a_restart_expires_nothing(void **state)
{
    (void)state;
    struct world *w = disk_cluster(18, 3);
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_EXPIRES, .ttl = 3600 * S};
    assert_int_equal(kv_put_how(w, 1, "k", "v", &how, NULL), 0);
    world_run(w, 15 * S);
    world_kill(w, 0);
    struct world_node *node = &w->nodes[0];
    assert_int_equal(world_start(w, 0), 0);
    kv_tell_time(w, 0, UINT64_C(365) * 24 * 3600 * S);
    for (size_t j = 0; j < node->record_count; j++) {
        struct world_record *r = &node->records[j];
        struct bruit_bytes key = {r->bytes, r->key_size}, value = {r->bytes + r->key_size, r->value_size};
        assert_int_equal(bruit_kv_load(node->engine, key, value), 0);
    }
    kv_start(w, world_add(w)); /* a newcomer gets the value from it, and must not delete it either */
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, 2 * S);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 60 * S);
    assert_true(kv_has(w, 1, "k", "v"));
    assert_null(kv_get(w, 3, "k"));
    assert_null(kv_get(w, 0, "k")); /* as far as it knows */
    world_run(w, 3600 * S);
    assert_null(kv_get(w, 1, "k"));
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(kv_stat(w, i).values, 0); /* and it is gone, not hidden */
    world_free(w);
}

/* Records that are damaged are refused one by one, and nothing of them is taken. */
static void test_damaged_records_are_refused(void **state)
{
    (void)state;
    struct world *w = disk_cluster(8, 1);
    kv_put(w, 0, "k", "value");
    kv_put(w, 0, "k", "other");
    world_run(w, 5 * S);
    world_kill(w, 0);
    struct world_node *node = &w->nodes[0];
    assert_true(node->record_count >= 2); /* k, d */
    for (size_t i = 0; i < node->record_count; i++) {
        struct world_record *r = &node->records[i];
        for (size_t size = 0; size < r->value_size; size++) {
            assert_int_equal(world_start(w, 0), 0);
            int status = bruit_kv_load(node->engine, (struct bruit_bytes){r->bytes, r->key_size},
                                       (struct bruit_bytes){r->bytes + r->key_size, size});
            if (r->bytes[0] != 'd') /* a list: it may end after any dot */
                assert_int_equal(status, BRUIT_EFORMAT);
            assert_int_equal(kv_stat(w, 0).keys, 0);
            world_kill(w, 0);
        }
    }
    assert_int_equal(world_start(w, 0), 0);
    assert_int_equal(bruit_kv_load(node->engine, world_bytes("x"), world_bytes("y")), BRUIT_EFORMAT);
    assert_int_equal(bruit_kv_load(node->engine, world_bytes("k"), world_bytes("y")), BRUIT_EFORMAT);
    kv_put(w, 0, "k", "v");
    assert_int_equal(bruit_kv_load(node->engine, world_bytes("a"), world_bytes("y")), BRUIT_EBUSY);
    world_free(w);
}

/*
 * Whoever leaves out the record of a key and loads the rest deletes that key, and not only here: the context says that
 * its write was seen, and no record shows it. <bruit/kv.h> warns of it; with no record at all nothing is lost.
 */
static void test_a_key_that_is_left_out_counts_as_deleted(void **state)
{
    (void)state;
    for (int skips_all = 0; skips_all < 2; skips_all++) {
        struct world *w = disk_cluster(27, 3);
        kv_put(w, 1, "k", "value");
        world_run(w, 5 * S);
        for (uint32_t i = 0; i < 300; i++) /* so many that the context is written */
            kv_put(w, 0, "other", "value");
        world_run(w, 60 * S);
        world_kill(w, 0);
        struct world_node *node = &w->nodes[0];
        node->loads_other_records = true;
        assert_int_equal(world_start(w, 0), 0);
        kv_tell_time(w, 0, 0);
        for (size_t i = 0; i < node->record_count && !skips_all; i++) {
            struct world_record *r = &node->records[i];
            struct bruit_bytes key = {r->bytes, r->key_size}, value = {r->bytes + r->key_size, r->value_size};
            if (!br_bytes_equal(key, world_bytes("kk")))
                assert_int_equal(bruit_kv_load(node->engine, key, value), 0);
        }
        assert_int_equal(world_join(w, 0, 1), 0);
        world_run(w, 60 * S);
        assert_true(kv_all_equal(w));
        for (uint32_t i = 0; i < 3; i++)
            assert_int_equal(kv_has(w, i, "k", "value"), skips_all);
        world_free(w);
    }
}

/* A member that starts alone with what its disk kept does not know its owners yet, and leaves them their values. */
static void test_owners_are_waited_for_after_a_restart(void **state)
{
    (void)state;
    struct world *w = disk_cluster(10, 3);
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    assert_int_equal(kv_put_how(w, 1, "service", "n1:80", &how, NULL), 0);
    world_run(w, 5 * S);
    world_kill(w, 0);
    kv_restart(w, 0, 0); /* joins nobody */
    world_run(w, 600 * S);
    assert_true(kv_has(w, 0, "service", "n1:80"));
    assert_int_equal(world_join(w, 0, 2), 0);
    world_run(w, 600 * S);
    for (uint32_t i = 0; i < 3; i++)
        assert_true(kv_has(w, i, "service", "n1:80"));
    world_kill(w, 1);
    world_run(w, 200 * S);
    assert_null(kv_get(w, 0, "service"));
    assert_null(kv_get(w, 2, "service"));
    world_free(w);
}

/* A crash a moment after very many deletes: what the disk has of them is cleared away bit by bit, not in one go. */
static void test_many_tombstones_on_disk_are_no_burst(void **state)
{
    (void)state;
    enum { COUNT = 45000, SIZE = 400 };
    struct world *w = disk_cluster(14, 2);
    world_kill(w, 0);
    w->nodes[0].loads_other_records = true;
    assert_int_equal(world_start(w, 0), 0);
    uint8_t key[1 + SIZE] = {'k'}, value[64];
    memset(key + 1, 'x', SIZE);
    for (uint32_t i = 0; i < COUNT; i++) {
        struct br_writer wr;
        br_store_u32(key + 1, i);
        br_writer_init(&wr, value, sizeof value);
        br_kv_write_key_record(&wr, &(struct br_kv_key_record){.sibling_count = 1});
        br_kv_write_item(&wr, &(struct br_kv_write){.dot = {7, i + 1}, .is_delete = true}, false);
        assert_int_equal(bruit_kv_load(w->nodes[0].engine, br_bytes(key, sizeof key), br_writer_bytes(&wr)),
                         0);
    }
    uint32_t request;
    assert_int_equal(kv_put_how(w, 0, "k", "v", NULL, &request), 0);
    world_run(w, 1 * S);
    assert_false(kv_stat(w, 0).is_failed);
    assert_int_equal(kv_done(0, request)->error, 0);
    world_free(w);
}

/*
 * A member comes back and finds nobody for minutes: it does not know the owners of what its disk has, which says
 * nothing about them. What lives with a member that was there all the time is still there afterwards.
 */
static void test_who_knows_nobody_buries_nobody(void **state)
{
    (void)state;
    struct world *w = disk_cluster(15, 3);
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    assert_int_equal(kv_put_how(w, 1, "service", "n1", &how, NULL), 0);
    assert_int_equal(kv_put_how(w, 0, "other", "n0", &how, NULL), 0);
    world_run(w, 15 * S);
    world_kill(w, 2);
    world_partition(w, 2, true);
    world_run(w, 5 * S);
    kv_restart(w, 2, 2); /* finds nobody */
    world_run(w, 300 * S);
    assert_null(kv_get(w, 2, "service")); /* hidden, not deleted */
    world_kill(w, 0); /* this one dies meanwhile */
    world_run(w, 30 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 1), 0);
    world_run(w, 120 * S);
    for (uint32_t i = 1; i < 3; i++) {
        assert_true(kv_has(w, i, "service", "n1"));
        assert_null(kv_get(w, i, "other"));
    }
    world_free(w);
}

/*
 * A program has read a value that the disk then refused. The disk works for a moment and fails again, before it knows
 * the new name of its member. So a restart gives the dot of that value to another write, which nobody has replaced.
 */
static void test_a_disk_that_fails_twice_loses_no_write(void **state)
{
    (void)state;
    struct world *w = disk_cluster(40, 3);
    struct world_node *node = &w->nodes[0];
    struct bruit_kv_entry entry;
    uint8_t seen[16];
    kv_put(w, 0, "other", "1");
    world_run(w, 15 * S);
    node->disk_error = BRUIT_EIO;
    kv_put(w, 0, "k", "refused");
    assert_int_equal(bruit_kv_get(node->engine, world_bytes("k"), 0, &entry), 0);
    memcpy(seen, entry.seen.data, sizeof seen);
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    node->disk_error = 0;
    while (node->write_count == 0) /* the question whether it works */
        world_run(w, 1 * MS);
    node->disk_error = BRUIT_EIO;
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .mode = BRUIT_KV_SEEN, .seen = br_bytes(seen, sizeof seen)};
    assert_int_equal(kv_put_how(w, 0, "k", "second", &how, NULL), 0);
    world_run(w, 5 * S);
    kv_delete(w, 1, "k"); /* so that nothing tells of it after the restart */
    world_run(w, 5 * S);
    world_kill(w, 0);
    node->disk_error = 0;
    kv_restart(w, 0, 1);
    world_run(w, 60 * S);
    kv_put(w, 0, "k", "third");
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++)
        assert_true(kv_has(w, i, "k", "third"));
    world_free(w);
}

/* The same when the disk fails as its records go out of date: once it works again, none of them is left. */
static void test_a_disk_that_is_back_has_nothing_old(void **state)
{
    (void)state;
    struct world *w = disk_cluster(39, 2);
    for (uint32_t i = 0; i < 100; i++)
        kv_put(w, 0, "x", "y");
    world_run(w, 1 * S);
    w->nodes[0].disk_error = BRUIT_EIO;
    for (uint32_t i = 0; i < 200; i++) /* so many that the context is written, and does not arrive */
        kv_put(w, 0, "x", "y");
    world_run(w, 1 * S);
    assert_true(kv_stat(w, 0).is_failed);
    w->nodes[0].disk_error = 0;
    world_run(w, 30 * S);
    assert_false(kv_stat(w, 0).is_failed);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        assert_int_not_equal(w->nodes[0].records[i].bytes[0], 'd');
    world_free(w);
}

/* A host that takes one write at a time fails once, and would succeed with the next. */
static void test_nothing_follows_a_failed_write_to_the_disk(void **state)
{
    (void)state;
    struct world *w = disk_cluster(33, 1);
    struct bruit_engine *engine = w->nodes[0].engine;
    struct bruit_store_op op;
    for (const char *key = "abc"; *key != 0; key++)
        assert_int_equal(bruit_kv_put(engine, world_bytes(key), world_bytes("v"), NULL, NULL, w->now), 0);
    assert_true(bruit_next_store_op(engine, &op));
    assert_int_equal(bruit_stored(engine, op.token, BRUIT_EIO, w->now), 0);
    world_settle(w, 0);
    world_run(w, S);
    assert_int_equal(w->nodes[0].record_count, 0);
    world_run(w, 15 * S);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    assert_int_equal(kv_stat(w, 0).keys, 3);
    world_free(w);
}

/* Some of six members have disks. An acknowledged write is on as many of them as it asked for, or on all. */
static void test_members_without_a_disk_do_not_stand_in_for_disks(void **state)
{
    (void)state;
    for (uint32_t disks = 0; disks <= 4; disks++) {
        struct world *w = kv_world(disks + 1);
        kv_options = NULL;
        w->has_disks = true;
        w->disk_delay = 300 * MS;
        for (uint32_t i = 0; i < 6; i++) {
            w->config.has_store = i < disks;
            kv_start(w, world_add(w));
        }
        assert_true(world_wait_all_alive(w, 10 * S));
        world_run(w, 10 * S);
        for (uint32_t round = 0; round < 12; round++) {
            struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2 + round / 6};
            uint32_t request, writer = round % 6, stored = 0;
            size_t before[6];
            for (uint32_t i = 0; i < disks; i++)
                before[i] = w->nodes[i].record_count;
            assert_int_equal(kv_put_how(w, writer, (char[]){(char)('a' + round), 0}, "v", &how, &request), 0);
            while (kv_done(writer, request) == NULL)
                world_run(w, MS);
            assert_int_equal(kv_done(writer, request)->error, 0);
            for (uint32_t i = 0; i < disks; i++)
                stored += w->nodes[i].record_count > before[i];
            assert_true(stored >= (how.ack < disks ? how.ack : disks));
            world_run(w, 3 * S);
        }
        world_free(w);
    }
}

/*
 * The disk driver drops the context of files that may not belong together. Here they do not, and the record of a key is
 * missing. That key stays, and so does a delete that the member made shortly before, while it was cut off.
 */
static void test_a_store_without_its_context_deletes_only_what_it_has_deleted(void **state)
{
    (void)state;
    struct world *w = disk_cluster(41, 3);
    kv_put(w, 1, "missing", "v");
    kv_put(w, 1, "deleted", "v");
    for (uint32_t i = 0; i < 600; i++) {
        kv_put(w, 1, "busy", "v");
        world_run(w, 10 * MS);
    }
    world_run(w, 60 * S);
    world_partition(w, 1, true);
    kv_delete(w, 0, "deleted");
    world_run(w, S);
    world_kill(w, 0);
    uint32_t dropped = 0;
    for (size_t i = w->nodes[0].record_count; i-- > 0;) {
        struct world_record *record = &w->nodes[0].records[i];
        struct bruit_bytes key = br_bytes(record->bytes, record->key_size);
        if (!br_bytes_equal(key, world_bytes("c")) && !br_bytes_equal(key, world_bytes("kmissing")))
            continue;
        free(record->bytes);
        *record = w->nodes[0].records[--w->nodes[0].record_count];
        dropped++;
    }
    assert_int_equal(dropped, 2);
    world_partition(w, 1, false);
    kv_restart(w, 0, 1);
    world_run(w, 60 * S);
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(kv_has(w, i, "missing", "v"));
        assert_null(kv_get(w, i, "deleted"));
        assert_int_equal(kv_siblings(w, i, "busy"), 1);
    }
    world_free(w);
}

static int write_to_two(struct world *w, uint32_t writer, bruit_time timeout)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2, .ack_timeout = timeout};
    uint32_t request;
    assert_int_equal(kv_put_how(w, writer, "k", "v", &how, &request), 0);
    world_run(w, timeout + 100 * MS);
    return kv_done(writer, request)->error;
}

/* The first `disks` of five members have a disk. */
static struct world *start_with_disks(uint32_t disks)
{
    struct world *w = kv_world(1);
    kv_options = NULL;
    w->has_disks = true;
    w->config.watch = BRUIT_WATCH_ON; /* else nobody hears of a restart */
    for (uint32_t i = 0; i < 5; i++) {
        w->config.has_store = i < disks;
        kv_start(w, world_add(w));
    }
    assert_true(world_wait_all_alive(w, 10 * S));
    world_run(w, 10 * S);
    return w;
}

static void test_no_write_waits_for_the_disk_of_a_member_that_has_failed_left_or_restarts(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 6; variant++) {
        uint32_t gone = variant / 3;
        struct world *w = start_with_disks(gone + 1);
        if (variant % 3 > 0) {
            enum bruit_stop_kind kind = variant % 3 == 1 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART;
            assert_int_equal(bruit_stop(w->nodes[gone].engine, kind, 5 * S, 5 * S, w->now), 0);
            world_settle(w, gone);
        }
        world_run(w, 2 * S);
        world_kill(w, gone);
        world_run(w, variant % 3 == 0 ? 20 * S : 0);
        assert_int_equal(write_to_two(w, 3, S), 0);
        world_run(w, 300 * S);
        assert_int_equal(write_to_two(w, 3, S), 0);
        kv_restart(w, gone, 4);
        world_run(w, 10 * S);
        w->nodes[gone].disk_error = BRUIT_EIO; /* it counts again */
        assert_int_equal(write_to_two(w, 3, S), BRUIT_ETIMEOUT);
        world_free(w);
    }
}

static void test_a_write_goes_on_without_a_disk_whose_member_fails_meanwhile(void **state)
{
    (void)state;
    for (uint32_t disks = 1; disks <= 2; disks++) {
        struct world *w = start_with_disks(disks);
        world_pause(w, 0);
        assert_int_equal(write_to_two(w, 3, S), BRUIT_ETIMEOUT); /* a live member with a disk is waited for */
        assert_int_equal(write_to_two(w, 3, 30 * S), 0);
        world_free(w);
    }
}

/* n0 confirms and crashes. Its copy must not stand in for that on the live disk of n1, which fails to store it. */
static void test_a_holder_that_has_failed_does_not_count_for_a_live_disk(void **state)
{
    (void)state;
    struct world *w = start_with_disks(2);
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2, .ack_timeout = 30 * S};
    uint32_t request;
    w->nodes[1].disk_error = BRUIT_EIO;
    assert_int_equal(kv_put_how(w, 3, "k", "v", &how, &request), 0);
    world_run(w, S);
    world_kill(w, 0);
    world_run(w, 31 * S);
    assert_int_equal(kv_done(3, request)->error, BRUIT_ETIMEOUT);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_store_without_its_context_deletes_only_what_it_has_deleted),
        cmocka_unit_test(test_no_write_waits_for_the_disk_of_a_member_that_has_failed_left_or_restarts),
        cmocka_unit_test(test_a_write_goes_on_without_a_disk_whose_member_fails_meanwhile),
        cmocka_unit_test(test_a_holder_that_has_failed_does_not_count_for_a_live_disk),
        cmocka_unit_test(test_members_without_a_disk_do_not_stand_in_for_disks),
        cmocka_unit_test(test_nothing_is_told_before_it_is_durable),
        cmocka_unit_test(test_a_write_that_was_not_durable_never_happened),
        cmocka_unit_test(test_a_restart_keeps_and_forgets),
        cmocka_unit_test(test_all_restart),
        cmocka_unit_test(test_a_timeout_is_kept_with_a_disk),
        cmocka_unit_test(test_the_longest_key_is_durable),
        cmocka_unit_test(test_peers_acknowledge_what_is_durable),
        cmocka_unit_test(test_many_wait_at_once),
        cmocka_unit_test(test_a_failed_disk_is_told),
        cmocka_unit_test(test_who_has_its_disk_back_uses_it),
        cmocka_unit_test(test_a_crash_on_the_way_back_loses_nothing),
        cmocka_unit_test(test_what_goes_while_the_disk_fails_is_gone),
        cmocka_unit_test(test_what_went_as_the_disk_failed_is_gone),
        cmocka_unit_test(test_a_large_store_returns_in_parts),
        cmocka_unit_test(test_what_a_failed_disk_lost_is_named_by_nobody),
        cmocka_unit_test(test_nor_when_stores_are_compared),
        cmocka_unit_test(test_nor_by_a_program_that_had_read_it),
        cmocka_unit_test(test_not_all_remove_what_expired_while_all_were_off),
        cmocka_unit_test(test_a_disk_of_the_past_gets_a_new_name),
        cmocka_unit_test(test_a_backup_that_is_put_back_may_write_at_once),
        cmocka_unit_test(test_what_a_backup_lacks_can_be_replaced),
        cmocka_unit_test(test_copies_of_a_disk_lose_no_write),
        cmocka_unit_test(test_actors_do_not_run_out),
        cmocka_unit_test(test_a_new_name_under_load),
        cmocka_unit_test(test_a_wrong_clock_at_a_restart_expires_nothing),
        cmocka_unit_test(test_damaged_records_are_refused),
        cmocka_unit_test(test_a_key_that_is_left_out_counts_as_deleted),
        cmocka_unit_test(test_many_tombstones_on_disk_are_no_burst),
        cmocka_unit_test(test_who_knows_nobody_buries_nobody),
        cmocka_unit_test(test_owners_are_waited_for_after_a_restart),
        cmocka_unit_test(test_a_disk_that_fails_twice_loses_no_write),
        cmocka_unit_test(test_a_disk_that_is_back_has_nothing_old),
        cmocka_unit_test(test_nothing_follows_a_failed_write_to_the_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
