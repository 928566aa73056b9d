/*
 * The limits that the public headers state. Each is tried at its value and one beyond it, from both sides, and each
 * function of a module is tried on an engine without that module.
 */
#include "support/world.h"

#include <bruit/heartbeat.h>
#include <bruit/module.h>
#include <bruit/seeds.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define YEAR (366 * 86400 * S)
#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static struct world *w;
static struct bruit_engine *engine;
static uint8_t filler[BRUIT_KV_LARGE_VALUE_MAX + 1];
static const struct bruit_bytes none;

static struct bruit_bytes sized(size_t size)
{
    memset(filler, 'x', size);
    return (struct bruit_bytes){filler, size};
}

/* `accepts` judges a copy of `base` with this value in the field. */
#define CHECK_VALUE(type, base, accepts, field, value, verdict)                            \
    do {                                                                                   \
        type changed = (base);                                                             \
        changed.field = (value);                                                           \
        if (accepts(&changed) != (verdict))                                                \
            fail_msg("%s = %s is %s", #field, #value, (verdict) ? "refused" : "accepted"); \
    } while (0)
#define GOOD(field, value) CHECK(field, value, true)
#define BAD(field, value) CHECK(field, value, false)
#define LEAST(field, value) \
    GOOD(field, value);     \
    BAD(field, (value) - 1)
#define MOST(field, value) \
    GOOD(field, value);    \
    BAD(field, (value) + 1)
#define RANGE(field, least, most) \
    LEAST(field, least);          \
    MOST(field, most)

static int set_up(void **state)
{
    (void)state;
    w = world_new(3);
    bruit_config_standard_modules(&w->config);
    (void)world_add(w);
    return 0;
}

static void start(void)
{
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

/* ---- the configuration ---- */

static bool is_good_config(const struct bruit_config *config)
{
    return bruit_config_check(config) == NULL;
}

#define CHECK(field, value, verdict) CHECK_VALUE(struct bruit_config, base, is_good_config, field, value, verdict)

static void test_the_identity_in_a_configuration(void **state)
{
    struct bruit_config base = w->nodes[0].config;
    (void)state;
    base.name = base.meta = base.datacenter = base.label = sized(1);
    RANGE(struct_size, sizeof base, sizeof base);
    RANGE(name.size, 1, BRUIT_NAME_MAX);
    MOST(meta.size, BRUIT_META_MAX);
    MOST(datacenter.size, BRUIT_DATACENTER_MAX);
    MOST(label.size, BRUIT_LABEL_MAX);
    RANGE(advertise.size, 4, 4);
    RANGE(advertise.size, 16, 16);
    LEAST(advertise.port, 1);
    BAD(advertise, ((struct bruit_addr){.size = 4, .port = 1}));
    RANGE(protocol, 1, 5);
    RANGE(delegate_current, 2, 5);
}

static void test_the_timing_in_a_configuration(void **state)
{
    struct bruit_config base = w->nodes[0].config;
    (void)state;
    RANGE(probe_timeout, 1, S - 1);
    MOST(indirect_checks, 16);
    RANGE(suspicion_mult, 1, 1000);
    RANGE(suspicion_max_mult, 1, 1000);
    RANGE(retransmit_mult, 1, 1000);
    RANGE(awareness_max, 1, 1000);
    MOST(gossip_nodes, 32);
    RANGE(stream_timeout, 1, YEAR);
    MOST(watch, BRUIT_WATCH_CRASHES);
    RANGE(watch_window, 100 * MS, 3600 * S);
    RANGE(retry_interval, 100 * MS, YEAR);
    GOOD(retry_interval, 0);
    GOOD(probe_interval, 0);
    MOST(probe_interval, YEAR);
    MOST(gossip_interval, YEAR);
    MOST(gossip_to_the_dead, YEAR);
    MOST(push_pull_interval, YEAR);
    MOST(dead_reclaim, YEAR);
    MOST(early_sync_delay, YEAR);
}

static void test_the_heartbeats_in_a_configuration(void **state)
{
    struct bruit_config base = w->nodes[0].config;
    (void)state;
    MOST(detector, BRUIT_DETECTOR_HEARTBEAT);
    GOOD(heartbeat.nodes, 0); /* SWIM does not use them */
    base.detector = BRUIT_DETECTOR_HEARTBEAT;
    RANGE(heartbeat.interval, 10 * MS, 3600 * S);
    RANGE(heartbeat.nodes, 1, 32);
    MOST(heartbeat.mode, BRUIT_HEARTBEAT_PULL);
    RANGE(heartbeat.rate, 500, 1000000000);
    MOST(heartbeat.rule, BRUIT_HEARTBEAT_ROUNDS);
    RANGE(heartbeat.threshold, 500, 30000);
    RANGE(heartbeat.first_interval, 1, YEAR);
    RANGE(heartbeat.window, 2, 10000);
    RANGE(heartbeat.rounds, 2, 10000);
    MOST(heartbeat.generation, UINT64_C(1) << 31);
}

static void test_the_sizes_and_lists_in_a_configuration(void **state)
{
    struct bruit_config base = w->nodes[0].config;
    struct bruit_cidr cidrs[65];
    struct bruit_bytes keys[65];
    (void)state;
    RANGE(packet_size_max, 1152, 65507);
    LEAST(members_max, 1);
    LEAST(streams_max, 1);
    MOST(cidr_count, 0);
    MOST(key_count, 0);
    for (size_t i = 0; i < 65; i++) {
        cidrs[i] = (struct bruit_cidr){.size = i % 2 == 0 ? 4 : 16, .bits = i % 2 == 0 ? 32 : 128};
        keys[i] = sized(16 + 8 * (i % 3));
    }
    base.cidrs = cidrs;
    base.keys = keys;
    MOST(cidr_count, 64);
    MOST(key_count, 64);
    cidrs[3].bits++;
    keys[3].size++;
    MOST(cidr_count, 3);
    MOST(key_count, 3);
    cidrs[2].size++;
    MOST(cidr_count, 2);
}

static void test_the_profiles_have_the_values_of_memberlist(void **state)
{
    struct bruit_config wan, local, plain;
    (void)state;
    bruit_config_wan(&wan);
    assert_true(wan.stream_timeout == 30 * S && wan.suspicion_mult == 6 && wan.push_pull_interval == 60 * S);
    assert_true(wan.probe_timeout == 3 * S && wan.probe_interval == 5 * S && wan.gossip_nodes == 4);
    assert_true(wan.gossip_interval == 500 * MS && wan.gossip_to_the_dead == 60 * S && wan.retransmit_mult == 4);
    bruit_config_local(&local);
    assert_true(local.stream_timeout == S && local.indirect_checks == 1 && local.retransmit_mult == 2);
    assert_true(local.suspicion_mult == 3 && local.push_pull_interval == 15 * S && local.probe_timeout == 200 * MS);
    assert_true(local.gossip_interval == 100 * MS && local.gossip_to_the_dead == 15 * S);
    bruit_config_lan(&plain);
    const struct bruit_config *profiles[] = {&local, &plain, &wan};
    for (size_t i = 0; i < COUNT(profiles); i++) {
        const struct bruit_config *c = profiles[i];
        assert_int_equal(c->profile_suspicion, c->suspicion_mult * c->probe_interval);
        assert_in_range(c->early_sync_delay, c->gossip_interval, 2 * c->gossip_interval);
        assert_true(c->stream_pings && c->buddy_pings && c->stall_guard && c->compression);
        assert_true(c->verify_incoming && c->verify_outgoing);
    }
    bruit_config_memberlist(&plain);
    assert_int_equal(plain.delegate_min + plain.delegate_max + plain.delegate_current, 0);
}

#undef CHECK

/* ---- modules ---- */

static void take_message(void *self, struct bruit_bytes message, struct bruit_bytes body, const struct bruit_addr *from)
{
    (void)self, (void)message, (void)body, (void)from;
}

static int export_nothing(void *self, struct bruit_document *document, const char *key, bool join)
{
    (void)self, (void)document, (void)key, (void)join;
    return 0;
}

static void take_question(void *self, const struct bruit_question *question)
{
    (void)self, (void)question;
}

static const uint8_t types[] = {200, 201, 202, 201};
static const char *const sections[] = {"LTime", "Events", "QueryLTime", "Events"};
static const char *const questions[] = {"a", "b", "c", "b"};

static struct bruit_module claiming_module(const char *name, uint8_t capability, size_t first, size_t count)
{
    return (struct bruit_module){.struct_size = sizeof(struct bruit_module),
                                 .name = name,
                                 .capability = capability,
                                 .message_types = types + first,
                                 .message_type_count = count,
                                 .section_keys = sections + first,
                                 .section_key_count = count,
                                 .questions = questions + first,
                                 .question_count = count,
                                 .on_message = take_message,
                                 .export_section = export_nothing,
                                 .on_question = take_question};
}

static bool fits_beside_the_first(const struct bruit_module *second)
{
    struct bruit_module first = claiming_module("first", 8, 0, 2);
    const struct bruit_module *modules[] = {&first, second, &bruit_direct_module};
    struct bruit_config config = w->nodes[0].config;
    config.modules = modules;
    config.module_count = COUNT(modules);
    return is_good_config(&config);
}

#define CHECK(field, value, verdict) \
    CHECK_VALUE(struct bruit_module, base, fits_beside_the_first, field, value, verdict)

static void test_modules_claim_nothing_twice_and_handle_what_they_claim(void **state)
{
    static const char *const unknown[] = {"NoSuchSection"};
    struct bruit_module base = claiming_module("second", 4, 2, 1), many[17];
    const struct bruit_module *list[17];
    (void)state;
    MOST(struct_size, sizeof base);
    BAD(name, "first");
    BAD(name, NULL);
    BAD(capability, 8);
    BAD(capability, 1);
    BAD(capability, 2);
    BAD(capability, 64);
    BAD(capability, 12);
    MOST(message_type_count, 1);
    MOST(section_key_count, 1);
    MOST(question_count, 1);
    BAD(section_keys, unknown);
    BAD(on_message, NULL);
    BAD(export_section, NULL);
    BAD(on_question, NULL);
    assert_false(fits_beside_the_first(NULL));

    struct bruit_config config = w->nodes[0].config;
    for (size_t i = 0; i < COUNT(many); i++) {
        many[i] = (struct bruit_module){.struct_size = sizeof many[i], .name = &"abcdefghijklmnopq"[i]};
        list[i] = &many[i];
    }
    config.modules = list;
    config.module_count = 16;
    assert_true(is_good_config(&config));
    config.module_count = 17;
    assert_false(is_good_config(&config));
}

#undef CHECK

static void test_services_need_status_and_kv_before_them(void **state)
{
    static const struct bruit_module *const lists[][2] = {{&bruit_status_module, &bruit_service_module},
                                                          {&bruit_kv_module, &bruit_service_module}};
    (void)state;
    for (size_t i = 0; i < COUNT(lists); i++) {
        w->nodes[0].config.modules = lists[i];
        w->nodes[0].config.module_count = 2;
        assert_int_equal(world_start(w, 0), BRUIT_ENOENT);
    }
}

#define MISSING(call) assert_int_equal(call, BRUIT_ENOENT)

static void start_without_modules(void)
{
    w->nodes[0].config.module_count = 0;
    start();
}

static void test_an_engine_without_kv_or_services_says_so(void **state)
{
    struct bruit_bytes name = bruit_text("n0");
    struct bruit_kv_options options;
    struct bruit_kv_entry entry;
    struct bruit_kv_change change;
    struct bruit_kv_stat stat;
    (void)state;
    start_without_modules();
    bruit_kv_options_default(&options);
    MISSING(bruit_kv_configure(engine, &options));
    MISSING(bruit_kv_set_limits(engine, 1, 1));
    MISSING(bruit_kv_set_wall_clock(engine, NULL, NULL));
    MISSING(bruit_kv_expect_join(engine, true, w->now));
    MISSING(bruit_kv_get(engine, name, 0, &entry));
    MISSING(bruit_kv_put(engine, name, name, NULL, NULL, w->now));
    MISSING(bruit_kv_check(engine, name, name, NULL, 0));
    MISSING(bruit_kv_load(engine, name, name));
    MISSING(bruit_kv_stat(engine, &stat));
    bruit_kv_wall_time(engine, 1, w->now);
    bruit_kv_join_ended(engine, w->now);
    bruit_kv_forget(engine, 1);
    bruit_kv_load_outdated(engine, "a test");
    assert_true(bruit_kv_is_synced(engine) && bruit_kv_can_answer(engine, name, true));
    assert_false(bruit_kv_list(engine, none, none, &entry) || bruit_kv_next_change(engine, 0, none, &change));
    assert_false(bruit_kv_is_held_back(engine, NULL, 0));

    MISSING(bruit_service_put(engine, &(struct bruit_service){0}, w->now));
    MISSING(bruit_service_remove(engine, "id", w->now));
    MISSING(bruit_service_hold(engine, S, w->now));
    MISSING(bruit_service_set_grace(engine, S));
    MISSING(bruit_service_count(engine, "name", BRUIT_HEALTH_PASSING));
    assert_int_equal(bruit_service_presence(engine, name), BRUIT_ABSENT);
    assert_true(bruit_service_is_synced(engine) && bruit_service_cut_since(engine) == BRUIT_NEVER);
    assert_true(bruit_service_next(engine, none, NULL) == NULL && bruit_service_find(engine, name, "id") == NULL);
    assert_false(bruit_service_next_change(engine, &name));
    assert_int_equal(name.size + bruit_service_changed_ids(engine).size, 0);
}

static void test_an_engine_without_messages_or_status_says_so(void **state)
{
    struct bruit_bytes name = bruit_text("n0");
    struct bruit_topic_options options;
    struct bruit_topic_reader reader = {0};
    struct bruit_topic_message message;
    struct bruit_direct_message direct;
    struct bruit_status_options status_options;
    struct bruit_reach reach = {.total = 1};
    uint32_t request;
    (void)state;
    start_without_modules();
    bruit_topic_options_default(&options);
    MISSING(bruit_topic_configure(engine, &options));
    MISSING(bruit_topic_publish(engine, name, name, w->now));
    MISSING(bruit_topic_subscribe(engine, &reader, name, 0, w->now));
    MISSING(bruit_topic_check(engine, name, true, w->now));
    MISSING(bruit_topic_check_exact(engine, name, true, w->now));
    MISSING(bruit_topic_judge(engine, 1, BRUIT_TOPIC_ACCEPT, w->now));
    MISSING(bruit_topic_stats_get(engine, &(struct bruit_topic_stats){0}));
    assert_false(bruit_topic_read(engine, &reader, &message, w->now) || bruit_topic_newest(engine) != 0);
    assert_false(bruit_topic_next(engine, &reader.cursor, name, &message));
    assert_false(bruit_topic_next_unchecked(engine, &message));
    assert_false(bruit_topic_feed_get(engine, 0, &(struct bruit_topic_feed){0}));
    assert_false(bruit_topic_get(engine, 0, &(struct bruit_topic_info){0}));

    MISSING(bruit_direct_send(engine, name, name, S, &request, w->now));
    MISSING(bruit_direct_cancel(engine, 1, w->now));
    MISSING(bruit_direct_listen(engine, true, w->now));
    MISSING(bruit_direct_respond(engine, 1, name, w->now));
    assert_false(bruit_direct_next(engine, &direct, w->now));

    bruit_status_options_default(&status_options);
    MISSING(bruit_status_configure(engine, &status_options));
    MISSING(bruit_status_get(engine, 1, &(struct bruit_status_info){0}));
    MISSING(bruit_status_find(engine, name, &(struct bruit_status_member){0}));
    MISSING(bruit_status_keep(engine, 1, w->now));
    MISSING(bruit_status_load(engine, name, name));
    MISSING(bruit_status_remember(engine, name, &w->nodes[0].addr, 0, w->now));
    MISSING(bruit_force_leave(engine, name, false, &request, w->now));
    bruit_status_witness(engine, 9);
    bruit_reach_get(engine, &reach);
    assert_int_equal(reach.total + bruit_status_count(engine) + bruit_status_queued(engine), 0);
    assert_int_equal(bruit_status_reconnect_timeout(engine), 0);
    assert_false(bruit_is_cut_off(engine) || bruit_status_is_out_of_reach(engine, name));
}

/* ---- replicated state ---- */

static bool is_good_for_kv(const struct bruit_kv_options *options)
{
    int status = bruit_kv_configure(engine, options);
    assert_true(status == 0 || status == BRUIT_EINVAL);
    return status == 0;
}

#define CHECK(field, value, verdict) CHECK_VALUE(struct bruit_kv_options, base, is_good_for_kv, field, value, verdict)

static void test_the_options_of_kv(void **state)
{
    struct bruit_kv_options base;
    (void)state;
    start();
    bruit_kv_options_default(&base);
    MOST(struct_size, sizeof base);
    LEAST(keys_max, 1);
    LEAST(bytes_max, 1);
    RANGE(siblings_max, 2, 64);
    LEAST(actors_max, 1);
    MOST(sync_budget, UINT64_C(1) << 40);
    LEAST(horizon, 1);
    LEAST(ack_timeout, 1);
    RANGE(changes_max, 16, 1048576);
    RANGE(value_max, BRUIT_KV_VALUE_MAX, BRUIT_KV_VALUE_MAX);
    RANGE(value_max, BRUIT_KV_LARGE_VALUE_MAX, BRUIT_KV_LARGE_VALUE_MAX);
    assert_true(bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_LARGE_VALUES));
    assert_true(is_good_for_kv(&base));
    assert_false(bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_LARGE_VALUES));
    GOOD(holds_large_values, 1);
    assert_true(bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_LARGE_VALUES));
    assert_int_equal(bruit_kv_set_limits(engine, 0, 1), BRUIT_EINVAL);
    assert_int_equal(bruit_kv_set_limits(engine, 1, 0), BRUIT_EINVAL);
    assert_int_equal(bruit_kv_put(engine, sized(1), none, NULL, NULL, w->now), 0);
    assert_int_equal(bruit_kv_configure(engine, &base), BRUIT_EBUSY);
    assert_int_equal(bruit_kv_load(engine, bruit_text("f"), bruit_text("\1")), BRUIT_EBUSY);
}

#undef CHECK

static bool is_good_write(const struct bruit_kv_write *how)
{
    int status = bruit_kv_put(engine, bruit_text("key"), none, how, NULL, w->now);
    assert_true(status == 0 || status == BRUIT_EINVAL);
    return status == 0;
}

#define CHECK(field, value, verdict) CHECK_VALUE(struct bruit_kv_write, base, is_good_write, field, value, verdict)

static void test_the_options_of_a_write(void **state)
{
    struct bruit_kv_write base = {.struct_size = sizeof base};
    uint8_t seen[65 * 16] = {0};
    (void)state;
    start();
    MOST(struct_size, sizeof base);
    MOST(mode, BRUIT_KV_SEEN);
    MOST(lifetime, BRUIT_KV_OWNED);
    MOST(ack, BRUIT_KV_ACK_MAX);
    base.lifetime = BRUIT_KV_EXPIRES;
    RANGE(ttl, MS, 10 * YEAR);
    base.ttl = S; /* a delete ignores the lifetime in its options */
    assert_int_equal(bruit_kv_delete(engine, bruit_text("key"), &base, NULL, w->now), 0);
    MISSING(bruit_kv_delete(engine, bruit_text("key"), &base, NULL, w->now));

    base = (struct bruit_kv_write){.struct_size = sizeof base, .mode = BRUIT_KV_SEEN, .seen = {seen, 16}};
    for (size_t i = 0; i < 65; i++)
        seen[16 * i + 7] = seen[16 * i + 15] = (uint8_t)(i + 1);
    RANGE(seen.size, 16, 16);
    GOOD(seen.size, 64 * 16);
    BAD(seen.size, 65 * 16);
    seen[31] = 0; /* the counter 0 */
    BAD(seen.size, 32);
    seen[24] = 0x41; /* above 2^62 */
    BAD(seen.size, 32);
    memcpy(seen, "bruitatt", 8);
    BAD(seen.size, 16);

    base = (struct bruit_kv_write){.struct_size = sizeof base, .lifetime = BRUIT_KV_OWNED, .owner = sized(1)};
    MISSING(bruit_kv_put(engine, bruit_text("key"), none, &base, NULL, w->now));
}

#undef CHECK

/* A check foretells the result of the write, and names the limit. */
static void expect_write(struct bruit_bytes key, size_t size, int status, const char *words)
{
    char text[200] = "untouched";
    assert_int_equal(bruit_kv_check(engine, key, sized(size), text, sizeof text), status);
    assert_true(status == 0 ? text[0] == 0 : strstr(text, words) != NULL);
    assert_int_equal(bruit_kv_put(engine, key, sized(size), NULL, NULL, w->now), status);
}

static void test_the_sizes_of_keys_values_and_stores(void **state)
{
    struct bruit_bytes reserved = bruit_text("\377bruit:s!");
    (void)state;
    start();
    expect_write(none, 1, BRUIT_EINVAL, "1 to 512 bytes");
    expect_write(sized(513), 1, BRUIT_ETOOBIG, "too long: the limit is 512 bytes");
    expect_write(reserved, 1, BRUIT_EINVAL, "the first 8 bytes");
    expect_write(sized(512), BRUIT_KV_VALUE_MAX + 1, BRUIT_ETOOBIG, "too large: the limit is 65536 bytes");
    expect_write(sized(512), BRUIT_KV_VALUE_MAX, 0, NULL);
    assert_int_equal(bruit_kv_delete(engine, none, NULL, NULL, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_kv_delete(engine, sized(513), NULL, NULL, w->now), BRUIT_ETOOBIG);
    assert_int_equal(bruit_kv_delete(engine, sized(512), NULL, NULL, w->now), 0);

    assert_int_equal(bruit_kv_set_limits(engine, 2, 100), 0);
    expect_write(bruit_text("a"), 100, BRUIT_EFULL, "bytes_max is 100 bytes");
    expect_write(bruit_text("a"), 49, 0, NULL);
    expect_write(bruit_text("b"), 50, BRUIT_EFULL, "bytes_max");
    expect_write(bruit_text("b"), 40, 0, NULL);
    expect_write(bruit_text("c"), 0, BRUIT_EFULL, "keys_max is 2 keys");
    expect_write(sized(512), 0, BRUIT_EFULL, "keys_max"); /* a deleted key is a new one */
    expect_write(bruit_text("b"), 50, BRUIT_EFULL, "bytes_max");
    expect_write(bruit_text("b"), 49, 0, NULL);
    assert_int_equal(bruit_kv_set_limits(engine, 1, 10), 0); /* what it holds stays, and can be changed */
    expect_write(bruit_text("b"), 49, 0, NULL);
    expect_write(bruit_text("b"), 48, 0, NULL);
    expect_write(bruit_text("b"), 49, BRUIT_EFULL, "bytes_max is 10 bytes");
}

static void test_a_disk_that_is_far_behind_refuses_writes(void **state)
{
    char text[200];
    int status = 0;
    size_t bytes = 0;
    (void)state;
    w->nodes[0].config.has_store = true;
    start();
    for (; status == 0; bytes += BRUIT_KV_VALUE_MAX)
        status = bruit_kv_put(engine, bruit_text("key"), sized(BRUIT_KV_VALUE_MAX), NULL, NULL, w->now);
    assert_int_equal(status, BRUIT_EFULL);
    assert_in_range(bytes, BRUIT_STORE_QUEUE_MAX / 2, BRUIT_STORE_QUEUE_MAX);
    assert_int_equal(bruit_kv_check(engine, bruit_text("key"), sized(BRUIT_KV_VALUE_MAX), text, sizeof text),
                     BRUIT_EFULL);
    assert_non_null(strstr(text, "the disk is behind"));
}

#define RECORD(key, value) {{(const uint8_t *)(key), sizeof(key) - 1}, {(const uint8_t *)(value), sizeof(value) - 1}}
#define ACTOR "\0\0\0\0\0\0\0\7"
#define WRITE "\0" ACTOR "\1" ACTOR "\1v"

static void test_records_of_kv_are_loaded_whole_or_not_at_all(void **state)
{
    static const struct bruit_bytes damaged[][2] = {
        RECORD("", "\1"),
        RECORD("x", "\1"),
        RECORD("k", "\1\0\1" WRITE),
        RECORD("kk", "\2\0\1" WRITE),
        RECORD("kk", "\1\0\0"),
        RECORD("kk", "\1\0\2" WRITE),
        RECORD("kk", "\1\0\1" WRITE "!"),
        RECORD("c", "\2\1"),
        RECORD("c", "\1\2"),
        RECORD("c", "\1\0"),
        RECORD("c", "\1\1\0" ACTOR),
        RECORD("c", "\1\1\2" ACTOR "\1"),
        RECORD("c", "\1\1\0" ACTOR "\1\0" ACTOR "\1"),
        RECORD("cc", "\1\1"),
        RECORD("d\0", "\1"),
        RECORD("d\0\0", "\2"),
        RECORD("d\0\0", "\1" ACTOR),
        RECORD("w\0", "\1"),
        RECORD("w\0\0", "\2"),
        RECORD("w\20\0", "\1"),
        RECORD("w\0\0", "\1" ACTOR),
        RECORD("w\0\1", "\1" ACTOR "\2"),
        RECORD("w\0\0", "\1" ACTOR "\2" ACTOR "\5\2"),
        RECORD("r", "\2" ACTOR),
        RECORD("r", "\1" ACTOR "!"),
        RECORD("f", "\2"),
        RECORD("f", "\1!"),
        RECORD("ff", "\1"),
        RECORD("o", "\1" ACTOR),
        RECORD("o", "\1" ACTOR "\1" ACTOR "\1"),
        RECORD("a", "\1" ACTOR),
        RECORD("a", "\1" ACTOR "\1\1" ACTOR),
    };
    static const struct bruit_bytes whole[][2] = {
        RECORD("kk", "\1\0\1" WRITE),
        RECORD("c", "\1\1\0" ACTOR "\1"),
        RECORD("d\0\0", "\1" ACTOR "\2"),
        RECORD("w\0\0", "\1" ACTOR "\2"),
        RECORD("r", "\1" ACTOR),
        RECORD("f", "\1"),
        RECORD("a", "\1" ACTOR "\1\1" ACTOR "\1"),
    };
    struct bruit_kv_stat stat;
    struct bruit_kv_options options;
    (void)state;
    start();
    for (size_t i = 0; i < COUNT(damaged); i++)
        if (bruit_kv_load(engine, damaged[i][0], damaged[i][1]) != BRUIT_EFORMAT)
            fail_msg("the damaged record %zu was not refused", i);
    assert_int_equal(bruit_kv_stat(engine, &stat), 0);
    assert_int_equal(stat.keys + stat.actors + stat.archived, 0);
    for (size_t i = 0; i < COUNT(whole); i++)
        assert_int_equal(bruit_kv_load(engine, whole[i][0], whole[i][1]), 0);
    assert_int_equal(bruit_kv_stat(engine, &stat), 0);
    assert_true(stat.keys == 1 && stat.actors == 1 && stat.archived == 1);
    bruit_kv_options_default(&options);
    assert_int_equal(bruit_kv_configure(engine, &options), BRUIT_EBUSY);
    bruit_kv_load_outdated(engine, "a test says so");
    assert_true(world_expect_trace(w, 0, "a test says so"));
}

/* ---- services ---- */

static bool is_good_service(const struct bruit_service *service)
{
    int status = bruit_service_put(engine, service, w->now);
    assert_true(status == 0 || status == BRUIT_EINVAL || status == BRUIT_ETOOBIG);
    return status == 0;
}

#define CHECK(field, value, verdict) CHECK_VALUE(struct bruit_service, base, is_good_service, field, value, verdict)

static void test_the_fields_of_a_service(void **state)
{
    static const char *const tags[256];
    static const struct bruit_service_pair pairs[256];
    static const struct bruit_service_address addresses[256];
    static struct bruit_check checks[256];
    char text[BRUIT_SERVICE_ID_MAX + 2] = {0};
    struct bruit_service base = {.struct_size = sizeof base,
                                 .id = "id",
                                 .name = "name",
                                 .tags = tags,
                                 .meta = pairs,
                                 .addresses = addresses,
                                 .checks = checks};
    (void)state;
    start();
    memset(text, 'x', BRUIT_SERVICE_ID_MAX + 1);
    BAD(struct_size, sizeof base + 1);
    MOST(flags, BRUIT_SERVICE_TIED);
    BAD(id, text);
    BAD(name, text);
    BAD(id, NULL);
    BAD(name, "");
    GOOD(id, text + 1);
    GOOD(name, text + 1);
    assert_non_null(bruit_service_find(engine, bruit_text("n0"), text + 1));
    assert_null(bruit_service_find(engine, bruit_text("n0"), text));
    assert_null(bruit_service_find(engine, sized(BRUIT_NAME_MAX + 1), "id"));
    assert_null(bruit_service_find(engine, none, "id"));
    assert_null(bruit_service_next(engine, sized(BRUIT_NAME_MAX + 1), NULL));
    MOST(tag_count, 255);
    MOST(meta_count, 255);
    MOST(address_count, 255);
    MOST(check_count, 255);
    checks[0].health = BRUIT_HEALTH_CRITICAL;
    checks[1].health = BRUIT_HEALTH_CRITICAL + 1;
    MOST(check_count, 1);

    MISSING(bruit_service_remove(engine, NULL, w->now));
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, S, S, w->now), 0);
    assert_true(is_good_service(&base));
    base.flags = BRUIT_SERVICE_TIED;
    assert_int_equal(bruit_service_put(engine, &base, w->now), BRUIT_ECLOSED);
}

#undef CHECK

/* ---- topics ---- */

static bool is_good_for_topics(const struct bruit_topic_options *options)
{
    return bruit_topic_configure(engine, options) != BRUIT_EINVAL;
}

#define CHECK(field, value, verdict) \
    CHECK_VALUE(struct bruit_topic_options, base, is_good_for_topics, field, value, verdict)

static void test_the_options_and_names_of_topics(void **state)
{
    struct bruit_topic_options base;
    struct bruit_topic_reader reader;
    (void)state;
    start();
    bruit_topic_options_default(&base);
    assert_false(is_good_for_topics(NULL));
    MOST(struct_size, sizeof base);
    RANGE(keep_time, S, 1800 * S);
    LEAST(keep_bytes, 65536);
    RANGE(feeds_max, 1, 1048576);
    assert_int_equal(bruit_topic_publish(engine, sized(255), none, w->now), 0);
    assert_int_equal(bruit_topic_publish(engine, sized(256), none, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_topic_subscribe(engine, &reader, sized(256), 0, w->now), BRUIT_EINVAL);
    for (uint32_t flags = 0; flags <= 8; flags++) {
        assert_int_equal(bruit_topic_subscribe(engine, &reader, sized(255), flags, w->now) == 0, flags < 6);
        assert_int_equal(bruit_topic_subscribe(engine, &reader, none, flags, w->now) == 0,
                         flags < 6 && !(flags & BRUIT_TOPIC_EXACT));
    }
    assert_int_equal(bruit_topic_check(engine, sized(256), true, w->now), BRUIT_EINVAL);
    for (size_t i = 0; i < 2 * BRUIT_TOPIC_CHECKS_MAX; i++) /* each twice */
        assert_int_equal(bruit_topic_check(engine, sized(255 - i / 2), true, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, sized(1), false, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, sized(1), true, w->now), BRUIT_EFULL);
    assert_int_equal(bruit_topic_check(engine, sized(250), false, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, sized(250), false, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, sized(1), true, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, sized(2), true, w->now), BRUIT_EFULL);
}

#undef CHECK

static void test_topics_keep_a_quarter_of_memory_max(void **state)
{
    struct bruit_topic_stats stats;
    (void)state;
    w->nodes[0].config.memory_max = 4 << 20;
    start();
    for (int i = 0; i < 30; i++)
        assert_int_equal(bruit_topic_publish(engine, sized(1), sized(100000), w->now), 0);
    assert_int_equal(bruit_topic_stats_get(engine, &stats), 0);
    assert_int_equal(stats.kept, 10);
}

/* ---- members ---- */

static void test_members_that_are_remembered(void **state)
{
    struct bruit_addr addr = world_addr(1, 1, 7946), empty = {0};
    struct bruit_status_member member;
    struct bruit_status_info info;
    (void)state;
    w->nodes[0].config.members_max = 2;
    start();
    assert_int_equal(bruit_status_keep(engine, 1, w->now), BRUIT_ENOSYS);
    MISSING(bruit_status_load(engine, bruit_text("ma"), none));
    assert_int_equal(bruit_status_remember(engine, none, &addr, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_status_remember(engine, sized(256), &addr, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_status_remember(engine, sized(1), &empty, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_status_remember(engine, sized(255), &addr, 7 * S, w->now), 0);
    assert_int_equal(bruit_status_remember(engine, sized(255), &addr, 0, w->now), BRUIT_ECHANGED);
    addr.size = 16;
    assert_int_equal(bruit_status_remember(engine, sized(1), &addr, 0, w->now), 0);
    assert_int_equal(bruit_status_remember(engine, sized(2), &addr, 0, w->now), BRUIT_EFULL);
    assert_int_equal(bruit_status_find(engine, sized(255), &member), 0);
    assert_string_equal(bruit_status_text(member.status), "failed");
    assert_string_equal(bruit_status_text(member.status + 1), "none");
    assert_int_equal(member.leave_time, w->now - 7 * S);
    assert_int_equal(bruit_status_get(engine, bruit_member_self(engine), &info), 0);
    assert_true(info.status == BRUIT_STATUS_ALIVE && info.leave_time == 0);
    MISSING(bruit_status_get(engine, 99, &info));
}

static void test_records_of_members_are_loaded_whole_or_not_at_all(void **state)
{
    (void)state;
    w->has_disks = w->nodes[0].config.has_store = true;
    start();
    assert_int_equal(bruit_status_keep(engine, 1700000000 * S, w->now), 0);
    assert_int_equal(world_start(w, world_add(w)), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 5 * S);
    world_kill(w, 0);
    start();
    assert_int_equal(bruit_status_keep(engine, 1700000005 * S, w->now), 0);
    const struct world_record *record = w->nodes[0].records;
    while (record->bytes[0] != 'm')
        assert_true(++record < w->nodes[0].records + w->nodes[0].record_count);
    uint8_t bytes[64];
    memcpy(bytes, record->bytes, record->key_size + record->value_size);
    struct bruit_bytes key = {bytes, record->key_size}, value = {bytes + key.size, record->value_size};
    assert_int_equal(bruit_status_load(engine, bruit_text("m"), value), BRUIT_EFORMAT);
    assert_int_equal(bruit_status_load(engine, bruit_text("xn1"), value), BRUIT_EFORMAT);
    assert_int_equal(bruit_status_load(engine, key, (struct bruit_bytes){value.data, 7}), BRUIT_EFORMAT);
    bytes[key.size]++; /* of a later release */
    assert_int_equal(bruit_status_load(engine, key, value), BRUIT_EFORMAT);
    bytes[key.size]--;
    assert_int_equal(bruit_status_load(engine, bruit_text("mn0"), value), 0); /* we ourselves, which is skipped */
    assert_int_equal(bruit_status_load(engine, key, value), 0);
    world_run(w, 10 * MS);
    assert_int_equal(world_state(w, 0, 1), BRUIT_ALIVE);
}

static void test_requests_about_addresses_and_stops(void **state)
{
    static struct bruit_seed seeds[BRUIT_SEEDS_MAX + 1];
    struct bruit_addr addr = world_addr(1, 1, 0), empty = {.port = 1};
    struct bruit_join_target target = {.addr = w->nodes[0].addr, .name = sized(256)};
    uint32_t request;
    (void)state;
    start();
    assert_int_equal(bruit_set_address(engine, &addr, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_set_address(engine, &empty, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_set_address(engine, &w->nodes[0].addr, w->now), 0);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 1);
    assert_int_equal(bruit_join(engine, &target, 1, 0, &request, w->now), BRUIT_EINVAL);
    target = (struct bruit_join_target){.addr = empty};
    assert_int_equal(bruit_join(engine, &target, 1, 0, &request, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_seeds_set(engine, &(struct bruit_seed){.addr = addr}, 1, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_seeds_set(engine, &(struct bruit_seed){.addr = empty}, 1, 0, w->now), BRUIT_EINVAL);
    for (size_t i = 0; i < COUNT(seeds); i++)
        seeds[i].addr = world_addr(1, 1, 1);
    assert_int_equal(bruit_seeds_set(engine, seeds, BRUIT_SEEDS_MAX + 1, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_seeds_set(engine, seeds, BRUIT_SEEDS_MAX, 0, w->now), 0);
    assert_int_equal(bruit_seeds_set(engine, NULL, 0, 0, w->now), 0);
    bruit_address_lost(engine, &seeds[0].addr, w->now);
    world_settle(w, 0);
    assert_non_null(world_last_event(w, 0, BRUIT_EVENT_ADDRESS_LOST));

    bruit_stop_hurry(engine, w->now);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_FAIL + 1, S, S, w->now), BRUIT_EINVAL);
    assert_false(bruit_is_stopping(engine));
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_LEAVE, S, S, w->now), 0);
    assert_true(bruit_is_stopping(engine));
    assert_int_equal(bruit_seeds_set(engine, seeds, 1, 0, w->now), BRUIT_ECLOSED);
    assert_int_equal(bruit_set_address(engine, &seeds[0].addr, w->now), BRUIT_ECLOSED);
    assert_int_equal(bruit_announce_restart(engine, w->now), BRUIT_ECLOSED);
}

static void test_the_items_of_heartbeats(void **state)
{
    struct bruit_heartbeat_item item;
    struct bruit_heartbeat_info info;
    struct bruit_bytes key = bruit_text("key");
    uint32_t at = 0;
    (void)state;
    start();
    assert_int_equal(bruit_heartbeat_set(engine, key, key, 0, w->now), BRUIT_ENOSYS);
    assert_int_equal(bruit_heartbeat_delete(engine, key, w->now), BRUIT_ENOSYS);
    assert_int_equal(bruit_heartbeat_get(engine, 1, &info), BRUIT_ENOSYS);
    assert_int_equal(bruit_heartbeat_value(engine, 1, key, &item), BRUIT_ENOSYS);
    assert_int_equal(bruit_heartbeat_generation(engine), 0);
    world_kill(w, 0);
    w->nodes[0].config.detector = BRUIT_DETECTOR_HEARTBEAT;
    start();
    bruit_node self = bruit_member_self(engine);
    assert_false(bruit_heartbeat_next(engine, self, &at, &item));
    MISSING(bruit_heartbeat_get(engine, 99, &info));
    MISSING(bruit_heartbeat_delete(engine, key, w->now));
    assert_int_equal(bruit_heartbeat_set(engine, none, key, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_heartbeat_set(engine, sized(BRUIT_HEARTBEAT_KEY_MAX + 1), key, 0, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_heartbeat_set(engine, key, sized(BRUIT_HEARTBEAT_VALUE_MAX + 1), 0, w->now), BRUIT_ETOOBIG);
    assert_int_equal(bruit_heartbeat_set(engine, sized(BRUIT_HEARTBEAT_KEY_MAX), key, 0, w->now), 0);
    assert_int_equal(bruit_heartbeat_set(engine, key, sized(BRUIT_HEARTBEAT_VALUE_MAX), 9, w->now), 0);
    assert_int_equal(bruit_heartbeat_delete(engine, sized(BRUIT_HEARTBEAT_KEY_MAX), w->now), 0);
    MISSING(bruit_heartbeat_delete(engine, sized(BRUIT_HEARTBEAT_KEY_MAX), w->now));
    assert_true(bruit_heartbeat_next(engine, self, &at, &item));
    assert_true(item.key.size == 3 && item.ttl == 9 * S && item.version == at);
    assert_false(bruit_heartbeat_next(engine, self, &at, &item));
    assert_int_equal(bruit_leave(engine, S, w->now), 0);
    assert_int_equal(bruit_heartbeat_set(engine, key, key, 0, w->now), BRUIT_ECLOSED);
    assert_int_equal(bruit_heartbeat_delete(engine, key, w->now), BRUIT_ECLOSED);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_identity_in_a_configuration),
        TEST(test_the_timing_in_a_configuration),
        TEST(test_the_heartbeats_in_a_configuration),
        TEST(test_the_sizes_and_lists_in_a_configuration),
        TEST(test_the_profiles_have_the_values_of_memberlist),
        TEST(test_modules_claim_nothing_twice_and_handle_what_they_claim),
        TEST(test_services_need_status_and_kv_before_them),
        TEST(test_an_engine_without_kv_or_services_says_so),
        TEST(test_an_engine_without_messages_or_status_says_so),
        TEST(test_the_options_of_kv),
        TEST(test_the_options_of_a_write),
        TEST(test_the_sizes_of_keys_values_and_stores),
        TEST(test_a_disk_that_is_far_behind_refuses_writes),
        TEST(test_records_of_kv_are_loaded_whole_or_not_at_all),
        TEST(test_the_fields_of_a_service),
        TEST(test_the_options_and_names_of_topics),
        TEST(test_topics_keep_a_quarter_of_memory_max),
        TEST(test_members_that_are_remembered),
        TEST(test_records_of_members_are_loaded_whole_or_not_at_all),
        TEST(test_requests_about_addresses_and_stops),
        TEST(test_the_items_of_heartbeats),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
