/* Jobs that join in the background, write, publish and stop at once. */
#ifndef BR_TEST_JOBS_H
#define BR_TEST_JOBS_H

#include <bruit/thread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define PATIENCE (60 * BRUIT_SECOND) /* ends only a test that hangs */

static inline struct bruit_thread *start_member(const char *name, const char *seed)
{
    struct bruit_thread_options options = {
        .name = name, .bind = "127.91.253.1:0", .expects_join = seed != NULL, .trusts_seeds = true};
    struct bruit_thread *member;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    if (seed != NULL)
        assert_int_equal(bruit_thread_join_in_background(member, (const char *[]){seed, NULL}, NULL, NULL, NULL, 0), 0);
    return member;
}

/* Each second job has to look its seed up, so its stop overtakes its join. */
static inline void run_jobs(int count)
{
    struct bruit_thread *seed = start_member("seed", NULL);
    struct bruit_topic_message *message;
    char name[32], command[100], value[8];
    uint64_t cursor;
    (void)snprintf(command, sizeof command, "exec://sleep 0.05; echo %s", bruit_thread_address(seed));
    assert_int_equal(bruit_thread_subscribe(seed, &cursor), 0);
    for (int i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "job%d", i);
        struct bruit_thread *job = start_member(name, i % 2 ? command : bruit_thread_address(seed));
        assert_int_equal(bruit_thread_put(job, bruit_text(name), bruit_text("done"), 1, PATIENCE), 0);
        assert_int_equal(bruit_thread_publish(job, "reports", bruit_text(name), PATIENCE), 0);
        assert_int_equal(bruit_thread_stop(job, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT, NULL, 0), 0);
        bruit_thread_free(job);
        assert_int_equal(bruit_thread_get(seed, bruit_text(name), value, sizeof value), 4);
        assert_int_equal(bruit_thread_read(seed, &cursor, "reports", PATIENCE, &message), 0);
        assert_string_equal(message->payload.data, name);
        free(message);
    }
    bruit_thread_free(seed);
}

#endif
