/* The journal with its file and its thread, in an agent that has no other feature. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/common/host.h"
#include "agent/history/state.h"
#include "base/rng.h"
#include "support/memory.h"

#include <fcntl.h>
#include <unistd.h>

#define T(text) br_bytes_string(text)
#define ALL_SHARES ((1u << BR_HISTORY_SHARES) - 1)

static struct br_agent agent;
static struct br_history history;
static char folder[64], path[96], damaged_path[128];

static struct {
    bool has_come, has_more;
    struct br_blob records;
    size_t count;
    struct br_history_loss losses[BR_HISTORY_SHARES];
} answer;

static void ignore_slow_disk(struct br_disk *disk)
{
    (void)disk;
}

static void start(void)
{
    static const struct br_feature *const features[] = {&br_feature_history, NULL};
    history = (struct br_history){.agent = NULL};
    agent = (struct br_agent){.features = features, .feature_count = 1, .feature_states = {&history}};
    agent.options.data_dir = folder;
    agent.disk = (struct br_disk){&agent.loop, &agent.log, ignore_slow_disk, 0};
    assert_int_equal(uv_loop_init(&agent.loop), 0);
    br_log_init(&agent.log, -1, BRUIT_TRACE_OFF);
    assert_int_equal(br_feature_history.prepare(&agent, NULL), 0);
}

static void await_job(void)
{
    while (history.job.state != BR_JOB_IDLE)
        (void)uv_run(&agent.loop, UV_RUN_ONCE);
}

static void begin_write(void)
{
    history.is_write_due = true;
    br_history_run_job(&history);
}

static void stop(void)
{
    br_agent_stop(&agent, 0);
    br_feature_history.driver_closed(&agent);
    while (uv_run(&agent.loop, UV_RUN_DEFAULT) != 0)
        continue;
    assert_int_equal(uv_loop_close(&agent.loop), 0);
    br_feature_history.fini(&agent);
    br_log_fini(&agent.log);
}

static void restart(void)
{
    stop();
    start();
}

static int setup(void **state)
{
    (void)state;
    (void)snprintf(folder, sizeof folder, "%.30s/bruit-history-XXXXXX", br_getenv_or("TMPDIR", "/tmp"));
    assert_non_null(mkdtemp(folder));
    (void)snprintf(path, sizeof path, "%s/history.db", folder);
    (void)snprintf(damaged_path, sizeof damaged_path, "%s.damaged", path);
    start();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    stop();
    br_blob_release(&answer.records);
    (void)remove(path);
    (void)remove(damaged_path);
    return rmdir(folder);
}

static void add(enum br_history_kind kind, const char *action, const char *key, size_t detail_size)
{
    static const uint8_t detail[BR_HISTORY_TEXT_MAX];
    br_history_add(&agent, &(struct br_history_entry){
                               .kind = kind, .action = T(action), .key = T(key), .detail = {detail, detail_size}});
}

static void take_answer(struct br_agent *asked, const struct br_history_search *search, struct br_blob *out)
{
    (void)asked, (void)out;
    answer.has_come = true;
    answer.has_more = search->has_more;
    answer.count = search->count;
    answer.records.size = 0;
    memcpy(answer.losses, search->losses, sizeof answer.losses);
    for (size_t i = 0; i < search->count; i++)
        br_blob_add(&answer.records, search->found[i]);
}

static size_t ask(const char *name, struct br_history_query query)
{
    struct br_history_question question = {.query = query, .write_answer = take_answer};
    question.query.shares = ALL_SHARES;
    question.query.limit = query.limit != 0 ? query.limit : 1000;
    br_history_query_name(&question.query, T(name));
    answer.has_come = false;
    br_history_ask_as_agent(&agent, &question);
    while (!answer.has_come)
        (void)uv_run(&agent.loop, UV_RUN_ONCE);
    return answer.count;
}

#define ASK(name, ...) ask(name, (struct br_history_query){__VA_ARGS__})

static size_t ask_about(const char *name)
{
    return ASK(name, .after = 0);
}

/* Pages through the journal, and returns the number of changes that its entries stand for. */
static uint64_t count_changes(const char *name, bool is_forward, size_t limit)
{
    uint64_t changes = 0, after = is_forward, before = 0;
    do {
        struct bruit_bytes record;
        struct br_history_entry entry = {.id = after};
        uint64_t first = 0;
        (void)ASK(name, .after = after, .before = before, .limit = limit);
        for (struct bruit_bytes rest = br_blob_bytes(&answer.records); br_history_next_record(&rest, &record);) {
            assert_true(br_history_record_id(record) > entry.id);
            assert_true(br_history_decode(record, &entry));
            assert_true(before == 0 || entry.id < before);
            changes += entry.count > 0 ? entry.count : 1;
            first = first != 0 ? first : entry.id;
        }
        after = is_forward ? entry.id : 0;
        before = is_forward ? 0 : first;
    } while (answer.has_more);
    return changes;
}

/* Sums replace entries that are on the disk, or on their way there. No change may get lost or count twice. */
static void test_each_change_is_counted_once(void **state)
{
    (void)state;
    struct br_rng rng;
    uint64_t hot_count = 0, count = 0;
    char key[32];
    br_rng_init(&rng, test_seed(), "journal");
    for (int round = 0; round < 60; round++) {
        for (uint64_t left = br_rng_below(&rng, 400); left > 0; left--, count++) {
            bool is_hot = br_rng_below(&rng, 3) > 0;
            hot_count += is_hot;
            (void)snprintf(key, sizeof key, "%s/%u", is_hot ? "hot" : "cold",
                           (unsigned)(is_hot ? br_rng_below(&rng, 20) : count));
            add(BR_HISTORY_KEY, br_rng_below(&rng, 4) == 0 ? "deleted" : "written", key, br_rng_below(&rng, 300));
        }
        switch (br_rng_below(&rng, 12)) {
        case 0: restart(); break;
        case 1: assert_int_equal(count_changes("hot/", br_rng_below(&rng, 2), 500), hot_count); break;
        default: await_job(), begin_write(); break;
        }
    }
    for (int i = 0; i < 2; i++, restart()) {
        assert_int_equal(count_changes("", true, 700), count);
        assert_int_equal(count_changes("", false, 900), count);
    }
    assert_string_equal(history.disk_error, "");
}

static void test_a_full_share_drops_its_oldest_and_says_so(void **state)
{
    (void)state;
    char key[32];
    struct stat about;
    uint64_t begun_ms = history.saved_at_ms;
    add(BR_HISTORY_KEY, "deleted", "victim", 0);
    for (int i = 0; i < 2000; i++, await_job()) {
        (void)snprintf(key, sizeof key, "flood/%d", i);
        add(BR_HISTORY_SECURITY, "tokens", key, 1000);
    }
    restart();
    assert_int_equal(ask_about("victim"), 1);
    assert_int_equal(answer.losses[BR_HISTORY_DELETES].until_ms, begun_ms);
    assert_true(answer.losses[BR_HISTORY_SECURITY].until_ms > begun_ms);
    uint64_t kept = count_changes("flood/", true, 1000);
    assert_in_range(kept, 400, 512);
    assert_int_equal(kept + answer.losses[BR_HISTORY_SECURITY].count, 2000);
    assert_int_equal(ask_about("flood/1999"), 1);
    assert_int_equal(stat(path, &about), 0);
    assert_in_range(about.st_size, 1, 600 * 1024);
    assert_int_equal(about.st_mode & 0777, 0600);
}

/* The checks change by turns, and one round of their entries is larger than the share in memory. */
static void test_many_flapping_checks_do_not_push_out_an_earlier_failure(void **state)
{
    (void)state;
    char key[32];
    add(BR_HISTORY_SERVICE, "failed", "victim", 0);
    for (int round = 0; round < 60; round++) {
        for (int i = 0; i < 500; i++, await_job()) {
            (void)snprintf(key, sizeof key, "web-%d", i);
            add(BR_HISTORY_SERVICE, round % 2 == 0 ? "failed" : "passed", key, BR_HISTORY_TEXT_MAX);
        }
        begin_write();
    }
    restart();
    assert_int_equal(ask_about("victim"), 1);
    assert_int_equal(count_changes("web-", true, 1000), 60 * 500);
}

static void test_the_file_is_searched_by_each_kind_of_name(void **state)
{
    (void)state;
    struct br_history_entry entry = {
        .kind = BR_HISTORY_REQUEST, .action = T("put"), .written_ms = 1, .by = T("writer")};
    entry.member = T("host"), entry.service = T("web"), entry.instance = T("web-1"), entry.key = T("app/colour");
    br_history_add(&agent, &entry);
    br_history_add(&agent, &(struct br_history_entry){.kind = BR_HISTORY_REQUEST, .key = T("old/"), .is_prefix = true});
    restart();
    const char *const names[] = {"host", "web", "web-1", "app/", "app/colour", "old/key"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_int_equal(ask_about(names[i]), 1);
    assert_int_equal(ask_about("hos") + ask_about("writer") + ask_about("colour") + ask_about("put"), 0);
}

static void overwrite(off_t offset, const char *bytes, size_t size)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, bytes, size, offset), size);
    assert_int_equal(close(fd), 0);
}

/* Writes 20 blocks of keys between "first" and "last", with "victim" in the middle, and a delete. */
static void write_blocks(void)
{
    char key[32];
    add(BR_HISTORY_KEY, "deleted", "gone", 0);
    for (int i = 0; i <= 140; i++) {
        (void)snprintf(key, sizeof key, i == 0 ? "first" : i == 70 ? "victim" : i == 140 ? "last" : "key/%d", i);
        add(BR_HISTORY_KEY, "written", key, 1000);
    }
    restart();
}

/* Spoils the last letter of `text`, or the head of its page. Free space in a page may have a copy of the text. */
static void damage(const char *text, bool is_page)
{
    static char file[1 << 19];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = read(fd, file, sizeof file), length = (ssize_t)strlen(text);
    assert_int_equal(close(fd), 0);
    for (ssize_t at = 0; at < size - length; at++)
        if (memcmp(file + at, text, (size_t)length) == 0)
            overwrite(is_page ? at / 8192 * 8192 : at + length - 1, "x", 1);
}

static void test_a_changed_byte_costs_one_block_and_the_answer_says_so(void **state)
{
    (void)state;
    write_blocks();
    (void)ask_about("victim");
    uint64_t written_ms = br_history_record_time(br_blob_bytes(&answer.records));
    assert_int_equal(answer.losses[BR_HISTORY_KEY].count, 0);
    damage("victim", false);
    assert_int_equal(ask_about("victim"), 0);
    assert_true(answer.losses[BR_HISTORY_KEY].count > 0 && answer.losses[BR_HISTORY_KEY].until_ms >= written_ms);
    assert_int_equal(answer.losses[BR_HISTORY_DELETES].count, 0);
    assert_int_equal(ask_about("vict"), 0);
    assert_int_equal(count_changes("", true, 1000), 142 - 7);

    /* The next write would go on with the last block. */
    damage("last", false);
    restart();
    add(BR_HISTORY_KEY, "written", "later", 0);
    restart();
    assert_int_equal(ask_about("first") + ask_about("gone") + ask_about("later"), 3);
    assert_true(answer.losses[BR_HISTORY_KEY].count > 0);
    assert_string_equal(history.disk_error, "");
}

static void test_the_blocks_around_a_damaged_page_are_kept(void **state)
{
    (void)state;
    write_blocks();
    damage("victim", true);
    assert_int_equal(ask_about("victim"), 0);
    assert_non_null(strstr(history.disk_error, "damaged"));
    assert_int_not_equal(access(damaged_path, F_OK), 0);
    restart();
    assert_int_equal(count_changes("", true, 1000), 142 - 7);
    assert_string_equal(history.disk_error, "");

    stop();
    overwrite(0, "x", 1);
    start();
    add(BR_HISTORY_KEY, "written", "later", 0);
    restart();
    assert_int_equal(ask_about(""), 1);
    assert_int_not_equal(access(damaged_path, F_OK), 0);
}

/* The third page is the root of the blocks. With fewer cells it still reads as a sound page. */
static void test_blocks_that_an_inner_page_has_lost_count_as_a_loss(void **state)
{
    (void)state;
    write_blocks();
    stop();
    overwrite(2 * 8192 + 3, "\0\5", 2);
    start();
    assert_non_null(strstr(history.disk_error, "damaged"));
}

static void test_the_file_of_a_later_release_stays_as_it_is(void **state)
{
    (void)state;
    add(BR_HISTORY_KEY, "written", "old", 0);
    stop();
    overwrite(63, "\2", 1); /* user_version */
    start();
    add(BR_HISTORY_KEY, "written", "new", 0);
    assert_int_equal(ask_about(""), 1);
    assert_non_null(strstr(history.disk_error, "later release"));
    stop();
    overwrite(63, "\1", 1);
    start();
    assert_int_equal(ask_about("old"), 1);
}

static void test_a_disk_that_works_again_gets_what_it_has_missed(void **state)
{
    (void)state;
    assert_int_equal(mkdir(path, 0700), 0);
    add(BR_HISTORY_KEY, "deleted", "meanwhile", 0);
    begin_write();
    await_job();
    assert_string_not_equal(history.disk_error, "");
    assert_int_equal(ask_about("meanwhile"), 1);
    assert_int_equal(rmdir(path), 0);
    begin_write();
    await_job();
    assert_string_equal(history.disk_error, "");
    restart();
    assert_int_equal(ask_about("meanwhile"), 1);
}

static uv_sem_t disk_wakes;

static void hang(void *context)
{
    (void)context;
    uv_sem_wait(&disk_wakes);
}

static void test_a_disk_that_hangs_holds_no_question_for_ever(void **state)
{
    (void)state;
    add(BR_HISTORY_KEY, "written", "on disk", 0);
    restart();
    add(BR_HISTORY_KEY, "written", "in memory", 0);
    void (*work)(void *) = history.job.work;
    assert_int_equal(uv_sem_init(&disk_wakes, 0), 0);
    history.job.work = hang;
    assert_int_equal(ask_about(""), 1);
    assert_int_equal(answer.losses[BR_HISTORY_KEY].until_ms, history.saved_at_ms);
    assert_string_not_equal(br_history_disk_error(&agent), "");
    history.job.work = work;
    uv_sem_post(&disk_wakes);
    await_job();
    uv_sem_destroy(&disk_wakes);
    assert_int_equal(ask_about(""), 2);
}

static void test_ids_rise_although_the_clock_was_set_back(void **state)
{
    (void)state;
    uint64_t id = history.shares.last_id += UINT64_C(86400000000);
    add(BR_HISTORY_KEY, "written", "before", 0);
    restart();
    add(BR_HISTORY_KEY, "written", "after", 0);
    assert_int_equal(ASK("", .after = id + 1), 1);
    assert_int_equal(ask_about(""), 2);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_change_is_counted_once),
        TEST(test_a_full_share_drops_its_oldest_and_says_so),
        TEST(test_many_flapping_checks_do_not_push_out_an_earlier_failure),
        TEST(test_the_file_is_searched_by_each_kind_of_name),
        TEST(test_a_changed_byte_costs_one_block_and_the_answer_says_so),
        TEST(test_the_blocks_around_a_damaged_page_are_kept),
        TEST(test_blocks_that_an_inner_page_has_lost_count_as_a_loss),
        TEST(test_the_file_of_a_later_release_stays_as_it_is),
        TEST(test_a_disk_that_works_again_gets_what_it_has_missed),
        TEST(test_a_disk_that_hangs_holds_no_question_for_ever),
        TEST(test_ids_rise_although_the_clock_was_set_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
