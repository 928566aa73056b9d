/* The local registry in virtual time. The test stands in for the runners, so no check opens a connection. */
#include "agent/rpc/lab.h"

#include "agent/catalog/feature.h"
#include "agent/service/feature.h"
#include "agent/service/state.h"
#include "base/rng.h"
#include "support/memory.h"

static struct br_local *local;
static char why[BR_WHY_MAX];

static struct {
    br_runner_fn *on_result;
    void *context;
    bruit_time interval, timeout;
} runner; /* the one started last */

#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN: the linker prescribes this name, and the real function its parameters. */
int __wrap_br_runner_start(struct br_runner **out, struct br_runners *runners, const struct br_runner_config *config,
                           br_runner_fn *on_result, void *context, char *sentence)
{
    runner.on_result = on_result;
    runner.context = context;
    runner.interval = config->interval;
    runner.timeout = config->timeout;
    return 0;
}

bruit_time __wrap_br_runner_period(const struct br_runner *started)
{
    return runner.interval + runner.timeout;
}
/* NOLINTEND */

static int start_agent(void **state)
{
    (void)setup(state);
    start("");
    local = br_agent_local(&f.agent);
    return 0;
}

static void pass_time(bruit_time duration)
{
    bruit_time end = f.now + duration;
    for (;;) {
        take_events();
        (void)uv_run(&f.agent.loop, UV_RUN_NOWAIT);
        if (local->timer_at > end)
            break;
        f.now = br_time_max(f.now, local->timer_at);
        local->timer.timer_cb(&local->timer);
    }
    f.now = end;
}

/* The body has ' for ". */
__attribute__((format(printf, 2, 3))) static int try_register(const char *key, const char *format, ...)
{
    struct br_blob body = BR_BLOB_EMPTY;
    BR_BLOB_FORMAT(&body, format);
    for (size_t i = 0; i < body.size; i++)
        body.data[i] = body.data[i] == '\'' ? '"' : body.data[i];
    int error = br_local_register(local, key, br_blob_bytes(&body), false, why);
    br_blob_release(&body);
    return error;
}
#define REGISTER(...) assert_int_equal(try_register("service", __VA_ARGS__), 0)

static const struct br_catalog_instance *listed(const char *name)
{
    const struct br_catalog_service *service = br_catalog_find_service(br_agent_catalog(&f.agent), name);
    return service == NULL ? NULL : service->instances[0];
}

static const struct bruit_service *listed_service(const char *name)
{
    static struct br_decoded_service space;
    return br_instance_decode(listed(name), &space);
}

static void report(const char *id, enum bruit_health health, const char *output)
{
    assert_int_equal(br_local_report(local, id, health, output, why), 0);
}

/* Each letter is a result, and the state that the catalogue has after it. */
static void assert_states(const char *results, const char *states)
{
    char seen[32] = "";
    for (size_t i = 0; results[i] != 0; i++) {
        runner.on_result(runner.context, (enum br_runner_status)strcspn("pwc", (char[]){results[i], 0}),
                         bruit_text("x"));
        pass_time(BRUIT_SECOND);
        seen[i] = "pwc"[listed("web")->health];
    }
    assert_string_equal(seen, states);
}

static void test_unused_registry_has_no_timer_and_no_record(void **state)
{
    struct bruit_kv_stat stat;
    pass_time(0);
    assert_int_equal(local->timer_at, BRUIT_NEVER);
    assert_null(local->runners);
    assert_int_equal(bruit_kv_stat(f.engine, &stat), 0);
    assert_int_equal(stat.counter, 0);
}

/* conformance: http 56 */
static void test_check_has_its_status_until_the_first_result(void **state)
{
    REGISTER("{'Name':'db','Check':{'TCP':'127.0.0.9:1','Interval':'1ms'}}");
    assert_int_equal(listed("db")->health, BRUIT_HEALTH_CRITICAL);
    assert_int_equal(runner.interval, BRUIT_SECOND);
    REGISTER("{'Name':'web','Check':{'TCP':'127.0.0.9:1','Interval':'1m30s','Timeout':2e9,'Status':'warning'}}");
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_WARNING);
    assert_int_equal(runner.interval, 90 * BRUIT_SECOND);
    assert_int_equal(runner.timeout, 2 * BRUIT_SECOND);
    assert_states("cpwc", "cpwc");
}

/* conformance: http 57 */
static void test_thresholds_count_results_in_a_row(void **state)
{
    REGISTER("{'name':'web','check':{'tcp':'127.0.0.9:1','interval':'1s','success_before_passing':3,"
             "'failures_before_warning':3,'failures_before_critical':6}}");
    assert_states("pccpcccccc", "ppppppwwwc");
    assert_states("ppcccpppw", "cccccccpw");
    REGISTER("{'name':'web','check':{'tcp':'127.0.0.9:1','interval':'1s','failures_before_critical':3}}");
    assert_states("cpccc", "cpppc");
}

/* conformance: http 55 */
static void test_ttl_expires_exactly_after_the_last_report(void **state)
{
    REGISTER("{'Name':'web','Check':{'TTL':'10s','Status':'passing'}}");
    pass_time(9 * BRUIT_SECOND);
    report("service:web", BRUIT_HEALTH_WARNING, NULL);
    pass_time(10 * BRUIT_SECOND - 1);
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_WARNING);
    pass_time(1);
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_CRITICAL);
    assert_string_equal(listed_service("web")->checks[0].output, "TTL expired");
}

/* conformance: http 58 */
static void test_critical_service_goes_after_its_time_and_a_minute_at_least(void **state)
{
    REGISTER("{'Name':'db','Check':{'TTL':'1h','DeregisterCriticalServiceAfter':'1s'}}");
    REGISTER("{'Name':'web','Check':{'TTL':'1h','DeregisterCriticalServiceAfter':'90s'}}");
    pass_time(60 * BRUIT_SECOND - 1);
    assert_non_null(listed("db"));
    report("service:web", BRUIT_HEALTH_WARNING, NULL);
    report("service:web", BRUIT_HEALTH_CRITICAL, NULL);
    pass_time(1);
    assert_null(listed("db"));
    report("service:web", BRUIT_HEALTH_CRITICAL, "still");
    pass_time(90 * BRUIT_SECOND - 2);
    assert_non_null(listed("web"));
    pass_time(1);
    assert_null(listed("web"));
    assert_int_equal(local->check_count, 0);
}

/* The agent sleeps for an hour. Its first work after that may be the timer, or a report that has waited. */
static void test_pause_of_the_agent_moves_the_deadlines(void **state)
{
    REGISTER("{'Name':'db','Check':{'TTL':'1h','DeregisterCriticalServiceAfter':'1m'}}");
    REGISTER("{'Name':'web','Check':{'TTL':'60s','Status':'passing'}}");
    REGISTER("{'Name':'job','Check':{'TTL':'5s','Status':'passing'}}");
    pass_time(2 * BRUIT_SECOND);
    f.now += 3600 * BRUIT_SECOND;
    report("service:job", BRUIT_HEALTH_PASSING, NULL);
    pass_time(5 * BRUIT_SECOND);
    assert_int_equal(listed("job")->health, BRUIT_HEALTH_CRITICAL);
    f.now += 3600 * BRUIT_SECOND;
    pass_time(52 * BRUIT_SECOND);
    assert_non_null(listed("db"));
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_PASSING);
    pass_time(3 * BRUIT_SECOND);
    assert_null(listed("db"));
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_CRITICAL);
}

/* conformance: http 60 */
static void test_new_output_alone_waits_five_minutes(void **state)
{
    REGISTER("{'Name':'web','Check':{'TTL':'1h','Status':'passing'}}");
    uint64_t index = br_agent_catalog(&f.agent)->index;
    report("service:web", BRUIT_HEALTH_PASSING, "one");
    pass_time(300 * BRUIT_SECOND - 1);
    report("service:web", BRUIT_HEALTH_PASSING, "two");
    REGISTER("{'Name':'web','Check':{'TTL':'1h','Status':'passing'}}");
    assert_int_equal(br_agent_catalog(&f.agent)->index, index);
    pass_time(1);
    assert_string_equal(listed_service("web")->checks[0].output, "two");
}

static void test_aliases_follow_chains_and_do_not_hold_themselves(void **state)
{
    REGISTER("{'Name':'db','Check':{'TTL':'1h'}}");
    REGISTER("{'Name':'api','Check':{'AliasService':'db'}}");
    REGISTER("{'Name':'web','Checks':[{'AliasService':'api'},{'AliasService':'web'}]}");
    assert_int_equal(try_register("check", "{'Name':'self','AliasNode':'ra'}"), 0);
    for (int health = BRUIT_HEALTH_CRITICAL; health >= 0; health--) {
        report("service:db", (enum bruit_health)health, NULL);
        pass_time(BRUIT_SECOND);
        assert_int_equal(listed("web")->health, health);
    }
    assert_int_equal(br_local_deregister_service(local, "db", why), 0);
    pass_time(BRUIT_SECOND);
    assert_string_equal(listed_service("api")->checks[0].output, "There is no service with the ID db");
}

static void test_aliases_of_each_other_come_to_rest(void **state)
{
    REGISTER("{'Name':'a','Check':{'AliasService':'b','Status':'passing'}}");
    REGISTER("{'Name':'b','Check':{'AliasService':'a'}}");
    pass_time(600 * BRUIT_SECOND);
    assert_int_equal(local->timer_at, BRUIT_NEVER);
}

/* Like pass_time(), but the engine has its ticks. Nobody answers what it sends. */
static void pass_seconds(unsigned count)
{
    while (count-- > 0) {
        (void)bruit_tick(f.engine, f.now);
        pass_time(BRUIT_SECOND);
    }
}

/* One of two is a minority. */
static void lose_member_rb(void)
{
    assert_int_equal(bruit_status_remember(f.engine, f.members[1].name, &f.members[1].addr, 0, f.now), 0);
    f.member_count = 2;
    br_agent_refresh_catalog(&f.agent);
}

#define ALIAS_OF(name, target) \
    REGISTER("{'Name':'" name "','Check':{" target ",'DeregisterCriticalServiceAfter':'1m'}}")

static void test_alias_of_a_node_beyond_a_cut_has_its_last_known_state(void **state)
{
    lose_member_rb();
    pass_seconds(2);
    assert_true(bruit_is_cut_off(f.engine));
    ALIAS_OF("web", "'AliasNode':'rb'");
    pass_seconds(2);
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_PASSING);
}

/* The node is listed as failed, but the engine has not counted yet. */
static void test_alias_takes_back_a_verdict_from_before_the_cut_was_known(void **state)
{
    ALIAS_OF("web", "'AliasNode':'rb'");
    lose_member_rb();
    pass_time(BRUIT_SECOND);
    assert_false(bruit_is_cut_off(f.engine));
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_CRITICAL);
    pass_seconds(2);
    assert_int_equal(listed("web")->health, BRUIT_HEALTH_PASSING);
}

/* After cut_off_timeout the aliases are critical, also the alias of an alias. Only the agent's own facts remove one. */
static void test_alias_deregisters_nothing_in_a_minority(void **state)
{
    uint32_t request;
    lose_member_rb();
    ALIAS_OF("web", "'AliasNode':'rb'");
    ALIAS_OF("chained", "'AliasService':'web'");
    ALIAS_OF("unknown", "'AliasNode':'rc'");
    ALIAS_OF("own", "'AliasService':'none'");
    pass_seconds(900 + 110);
    assert_null(listed("own"));
    assert_non_null(listed("web"));
    assert_non_null(listed("chained"));
    assert_non_null(listed("unknown"));
    assert_int_equal(listed("chained")->health, BRUIT_HEALTH_CRITICAL);

    assert_int_equal(bruit_force_leave(f.engine, bruit_text("rb"), false, &request, f.now), 0);
    pass_seconds(58);
    assert_non_null(listed("web"));
    pass_seconds(5);
    assert_null(listed("web"));
    assert_null(listed("unknown"));
}

/* The seeds stay silent, so the agent is unsynced for 30 s, and then serves without the cluster's state. */
static void test_alias_deregisters_nothing_without_the_state_of_the_cluster(void **state)
{
    bruit_kv_expect_join(f.engine, true, f.now);
    ALIAS_OF("web", "'AliasNode':'rb'");
    pass_time(120 * BRUIT_SECOND);
    assert_false(bruit_kv_is_synced(f.engine));
    assert_non_null(listed("web"));
    pass_seconds(120);
    assert_true(bruit_kv_is_synced(f.engine));
    assert_non_null(listed("web"));
}

static void test_largest_service_still_takes_output_and_maintenance(void **state)
{
    char id[16], text[5000] = "";
    int count = 0;
    memset(text, 0xff, sizeof text - 1);
    REGISTER("{'Name':'web'}");
    while (try_register("check", "{'Name':'%d','ServiceID':'web','TTL':'1h'}", count) == 0) {
        (void)snprintf(id, sizeof id, "%d", count++);
        report(id, BRUIT_HEALTH_PASSING, text);
    }
    assert_non_null(strstr(why, "service web is too large"));
    assert_true(count > 200);
    assert_int_equal(br_local_set_maintenance(local, "web", true, text, why), 0);
    assert_int_equal(listed_service("web")->check_count, count + 1);
}

static void test_refused_registration_changes_nothing(void **state)
{
    REGISTER("{'Name':'web','Port':1}");
    assert_int_equal(
        try_register("service", "{'Name':'web','Port':2,'Checks':[{'TTL':'1s'},{'TCP':'x','Interval':'1s'}]}"),
        BRUIT_EINVAL);
    assert_int_equal(bruit_kv_set_limits(f.engine, 1, 1000), 0);
    assert_int_equal(try_register("service", "{'Name':'db'}"), BRUIT_EFULL);
    assert_int_equal(br_local_deregister_service(local, "", why), BRUIT_ENOENT);
    assert_int_equal(listed_service("web")->port, 1);
    assert_int_equal(local->service_count + local->check_count, 2);
}

/* A record is larger than its request. A user's key with the name of the service makes no room for it. */
static void test_nearly_full_store_accepts_only_a_service_that_it_lists(void **state)
{
    size_t limit = 1;
    assert_int_equal(bruit_kv_put(f.engine, bruit_text("db"), bruit_text("a value"), NULL, NULL, f.now), 0);
    do
        assert_int_equal(bruit_kv_set_limits(f.engine, 100, limit++), 0);
    while (try_register("service", "{'Name':'db','Check':{'TTL':'1s'}}") == BRUIT_EFULL && limit < 1000);
    assert_non_null(listed("db"));
    pass_time(2 * BRUIT_SECOND);
    assert_non_null(listed("db"));
}

/* Checks move between services, change their type, expire and take their services along. */
static void test_catalogue_equals_the_registry_after_random_requests(void **state)
{
    static const char *const ids[] = {"", "a", "b", "c"};
    static const char *const kinds[] = {"'TTL':'20s'", "'TTL':'1s','DeregisterCriticalServiceAfter':'1m'",
                                        "'AliasService':'a'"};
    struct br_rng rng;
    br_rng_init(&rng, test_seed(), "requests");
    for (int step = 0; step < 3000; step++) {
        uint32_t bits = br_rng_below(&rng, 48);
        const char *service = ids[bits % 4], *check = ids[bits / 4 % 4], *kind = kinds[bits / 16];
        switch (br_rng_below(&rng, 8)) {
        case 0: (void)br_local_deregister_service(local, service, why); break;
        case 1: (void)br_local_deregister_check(local, check, why); break;
        case 2: (void)br_local_report(local, check, (enum bruit_health)(bits / 16), service, why); break;
        case 3: (void)br_local_set_maintenance(local, service, bits < 16, check, why); break;
        case 4: (void)try_register("check", "{'Name':'%s','ServiceID':'%s',%s}", check, service, kind); break;
        case 5: pass_time(bits * BRUIT_SECOND); break;
        default: (void)try_register("service", "{'Name':'%s','Check':{'CheckID':'%s',%s}}", service, check, kind);
        }
        assert_int_equal(br_agent_catalog(&f.agent)->service_count, local->service_count - 1);
        for (size_t i = 1; i < local->service_count; i++) {
            const struct bruit_service *ours = br_local_service_at(local, i), *theirs = listed_service(ours->name);
            assert_int_equal(ours->check_count, theirs->check_count);
            for (size_t j = 0; j < ours->check_count; j++)
                assert_int_equal(ours->checks[j].health, theirs->checks[j].health);
        }
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_agent, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_unused_registry_has_no_timer_and_no_record),
        TEST(test_check_has_its_status_until_the_first_result),
        TEST(test_thresholds_count_results_in_a_row),
        TEST(test_ttl_expires_exactly_after_the_last_report),
        TEST(test_pause_of_the_agent_moves_the_deadlines),
        TEST(test_critical_service_goes_after_its_time_and_a_minute_at_least),
        TEST(test_new_output_alone_waits_five_minutes),
        TEST(test_aliases_follow_chains_and_do_not_hold_themselves),
        TEST(test_aliases_of_each_other_come_to_rest),
        TEST(test_alias_of_a_node_beyond_a_cut_has_its_last_known_state),
        TEST(test_alias_takes_back_a_verdict_from_before_the_cut_was_known),
        TEST(test_alias_deregisters_nothing_in_a_minority),
        TEST(test_alias_deregisters_nothing_without_the_state_of_the_cluster),
        TEST(test_largest_service_still_takes_output_and_maintenance),
        TEST(test_refused_registration_changes_nothing),
        TEST(test_nearly_full_store_accepts_only_a_service_that_it_lists),
        TEST(test_catalogue_equals_the_registry_after_random_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
