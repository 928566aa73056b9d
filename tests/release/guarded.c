/*
 * A program for the last release that calls every function with a growing struct. Each struct ends at an inaccessible
 * page, so the program crashes if the library reads or writes one byte too many.
 */
#include <bruit/bruit.h>
#include <bruit/sim.h>
#include <bruit/uv.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include <uv.h>

#define CHECK(condition) ((condition) ? (void)0 : (printf("line %d: %s\n", __LINE__, #condition), exit(1)))
#define GUARDED(type, name) struct bruit_##type *const name = guarded(sizeof(struct bruit_##type))
#define KEY bruit_text("key")
#define OWN_EVENT (BRUIT_EVENT_MODULE + 1000)

static void *guarded(size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    char *pages = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(pages != MAP_FAILED && mprotect(pages + page, page, PROT_NONE) == 0);
    return pages + page - size;
}

static int init_own_module(void *self, struct bruit_host *host)
{
    GUARDED(event, event);
    GUARDED(config, copy);
    (void)self;
    *copy = *bruit_host_config(host); /* with the struct_size of the library */
    copy->module_count = 0;
    CHECK(bruit_config_check(copy) == NULL);
    *event = (struct bruit_event){.type = OWN_EVENT, .data = KEY};
    return bruit_host_emit(host, event);
}

static struct bruit_engine *new_engine(enum bruit_detector detector)
{
    static const struct bruit_module own = {.struct_size = sizeof own, .name = "own", .init = init_own_module};
    const struct bruit_module *modules[] = {
        &bruit_status_module, &bruit_event_module,     &bruit_query_module, &bruit_coord_module,  &bruit_owner_module,
        &bruit_kv_module,     &bruit_aggregate_module, &bruit_topic_module, &bruit_direct_module, &own};
    struct bruit_engine *engine;
    GUARDED(config, config);
    GUARDED(env, env);
    bruit_config_wan(config);
    bruit_config_lan(config);
    CHECK(config->struct_size == sizeof *config && config->verify_outgoing);
    config->name = bruit_text("a");
    config->advertise = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4, .port = 1};
    config->detector = detector;
    config->modules = modules;
    config->module_count = sizeof modules / sizeof modules[0];
    env->struct_size = sizeof *env;
    CHECK(bruit_engine_new(&engine, config, env, 1) == 0);
    return engine;
}

static void configure_modules(struct bruit_engine *engine)
{
    GUARDED(status_options, status);
    GUARDED(event_options, event);
    GUARDED(query_options, query);
    GUARDED(kv_options, kv);
    GUARDED(aggregate_options, aggregate);
    bruit_status_options_default(status);
    bruit_event_options_default(event);
    bruit_query_options_default(query);
    bruit_kv_options_default(kv);
    bruit_aggregate_options_default(aggregate);
    CHECK(bruit_status_configure(engine, status) == 0);
    CHECK(bruit_event_configure(engine, event) == 0);
    CHECK(bruit_query_configure(engine, query) == 0);
    CHECK(bruit_kv_configure(engine, kv) == 0);
    CHECK(bruit_aggregate_configure(engine, aggregate) == 0);
    aggregate->epoch_round = 0; /* the last field arrives too */
    CHECK(bruit_aggregate_configure(engine, aggregate) == BRUIT_EINVAL);
}

static void read_members(struct bruit_engine *engine)
{
    bruit_node self = bruit_member_self(engine);
    size_t position = 0;
    GUARDED(member, member);
    GUARDED(status_info, info);
    GUARDED(status_member, entry);
    GUARDED(status_counts, counts);
    GUARDED(owner_info, owner);
    GUARDED(coord_stats, coord);
    GUARDED(stats, stats);
    CHECK(bruit_member_get(engine, self, member) == 0 && member->is_self);
    CHECK(bruit_member_get(engine, 99, member) == BRUIT_ENOENT && member->is_self);
    CHECK(bruit_status_get(engine, self, info) == 0 && info->status == BRUIT_STATUS_ALIVE);
    CHECK(bruit_status_next(engine, &position, entry) && entry->is_self);
    CHECK(bruit_status_find(engine, member->name, entry) == 0);
    CHECK(bruit_owner_get(engine, self, owner) == 0 && owner->share == 1);
    CHECK(bruit_coord_stats(engine, coord) == 0);
    bruit_status_counts(engine, counts);
    bruit_stats_get(engine, stats);
    CHECK(counts->members == 1 && stats->memory > 0);
}

static void use_kv(struct bruit_engine *engine)
{
    uint32_t request;
    GUARDED(kv_write, how);
    GUARDED(kv_entry, entry);
    GUARDED(kv_change, change);
    GUARDED(kv_stat, stat);
    how->struct_size = sizeof *how;
    CHECK(bruit_kv_put(engine, KEY, KEY, how, &request, 1) == 0);
    CHECK(bruit_kv_get(engine, KEY, 0, entry) == 0 && entry->value.size == 3);
    CHECK(bruit_kv_list(engine, KEY, bruit_text(""), entry));
    CHECK(bruit_kv_next_change(engine, 0, KEY, change) && change->is_gap);
    CHECK(bruit_kv_stat(engine, stat) == 0 && stat->writes == 1);
    CHECK(bruit_kv_delete(engine, KEY, how, NULL, 1) == 0);
}

static void use_aggregates(struct bruit_engine *engine)
{
    uint64_t cursors[2] = {0};
    size_t count = 1;
    GUARDED(aggregate_answer, answer);
    GUARDED(aggregate_item, item);
    GUARDED(aggregate_value, value);
    GUARDED(aggregate_views, views);
    GUARDED(aggregate_view, view);
    GUARDED(aggregate_stats, stats);
    CHECK(bruit_aggregate_publish_number(engine, KEY, 7, 1) == 0);
    CHECK(bruit_aggregate_ask(engine, KEY, BRUIT_AGGREGATE_SUM, 0, answer, 1) == 0 && answer->value == 7);
    CHECK(bruit_aggregate_top(engine, KEY, item, &count, answer, 1) == 0 && answer->value == 1);
    CHECK(bruit_aggregate_top(engine, KEY, item, &count, NULL, 1) == 0);
    CHECK(bruit_aggregate_next(engine, &cursors[0], value) && value->is_exact);
    CHECK(bruit_aggregate_survey(engine, 1) == 0);
    CHECK(bruit_aggregate_views(engine, views) == 0 && views->agreeing == 1);
    CHECK(bruit_aggregate_next_view(engine, &cursors[1], view) && view->alive == 1);
    CHECK(bruit_aggregate_stats(engine, stats) == 0 && stats->held == 1);
}

static void query_ourselves(struct bruit_engine *engine)
{
    uint8_t buffer[2048];
    uint32_t request;
    GUARDED(query_params, params);
    GUARDED(datagram, datagram);
    *params = (struct bruit_query_params){.struct_size = sizeof *params, .name = KEY, .ack = true};
    CHECK(bruit_query_start(engine, params, &request, 1) == 0);
    while (bruit_next_datagram(engine, buffer, sizeof buffer, datagram, 1))
        CHECK(bruit_recv_datagram(engine, &datagram->to, (struct bruit_bytes){buffer, datagram->size}, 1) == 0);
    CHECK(bruit_query_stop(engine, request, 1) == 0 && bruit_tick(engine, 1) == 0);
}

static void read_events(struct bruit_engine *engine)
{
    int count = 0;
    GUARDED(event, event);
    GUARDED(status_member, member);
    GUARDED(user_event, user);
    GUARDED(query, query);
    GUARDED(query_answer, answer);
    GUARDED(query_done, done);
    GUARDED(kv_done, written);
    CHECK(bruit_user_event(engine, KEY, KEY, true, 1) == 0);
    while (bruit_next_event(engine, event)) {
        count += event->type == OWN_EVENT && event->data.size == 3;
        count += bruit_status_event(event, member) == 0 && member->name.size == 1;
        count += bruit_event_read(event, user) == 0 && user->coalesce;
        count += bruit_query_read(event, query) == 0 && query->name.size == 3;
        count += bruit_query_answer_read(event, answer) == 0 && answer->is_ack;
        count += bruit_query_done_read(event, done) == 0 && done->is_early;
        count += bruit_kv_done_read(event, written) == 0 && written->held == 1;
    }
    CHECK(count == 7);
}

static void use_topics(struct bruit_engine *engine)
{
    uint64_t cursor = 0;
    struct bruit_topic_reader reader;
    GUARDED(topic_options, options);
    GUARDED(topic_message, message);
    GUARDED(topic_info, info);
    GUARDED(topic_feed, feed);
    GUARDED(topic_stats, stats);
    bruit_topic_options_default(options);
    CHECK(bruit_topic_configure(engine, options) == 0);
    CHECK(bruit_topic_subscribe(engine, &reader, KEY, 0, 1) == 0);
    CHECK(bruit_topic_publish(engine, KEY, KEY, 1) == 0);
    CHECK(bruit_topic_next(engine, &cursor, KEY, message) && message->payload.size == 3);
    CHECK(bruit_topic_read(engine, &reader, message, 1) && message->payload.size == 3);
    CHECK(!bruit_topic_next_unchecked(engine, message));
    CHECK(bruit_topic_get(engine, 0, info) && bruit_topic_feed_get(engine, 0, feed));
    CHECK(bruit_topic_stats_get(engine, stats) == 0);
}

static void use_links(struct bruit_engine *engine)
{
    GUARDED(link, link);
    GUARDED(direct_message, message);
    GUARDED(reach, reach);
    GUARDED(tls_options, options);
    GUARDED(tls_status, status);
    CHECK(!bruit_link_get(engine, 0, link) && !bruit_direct_next(engine, message, 1));
    bruit_reach_get(engine, reach);
    CHECK(reach->total == 1);
    CHECK(bruit_tls_check(options, KEY) == NULL && bruit_tls_configure(engine, options, 1) == 0);
    bruit_tls_status_get(engine, status);
    CHECK(status->mode == BRUIT_TLS_OFF);
}

static void use_heartbeats(void)
{
    struct bruit_engine *engine = new_engine(BRUIT_DETECTOR_HEARTBEAT);
    struct bruit_join_target target = {.addr = {.ip = {127, 0, 0, 2}, .size = 4, .port = 2}};
    bruit_node self = bruit_member_self(engine);
    uint32_t at = 0, request;
    GUARDED(heartbeat_info, info);
    GUARDED(heartbeat_item, item);
    GUARDED(stream_op, op);
    CHECK(bruit_heartbeat_set(engine, KEY, KEY, 0, 1) == 0);
    CHECK(bruit_heartbeat_get(engine, self, info) == 0 && info->generation == 1);
    CHECK(bruit_heartbeat_value(engine, self, KEY, item) == 0 && item->ttl == BRUIT_NEVER);
    CHECK(bruit_heartbeat_next(engine, self, &at, item));
    CHECK(bruit_join(engine, &target, 1, 0, &request, 1) == 0);
    CHECK(bruit_next_stream_op(engine, op) && op->to.port == 2);
    bruit_engine_free(engine);
}

static void decode_messages(void)
{
    int state;
    GUARDED(wire_message, message);
    GUARDED(wire_serf, serf);
    GUARDED(wire_exchange, exchange);
    CHECK(bruit_wire_decode(message, bruit_text("\x0b\x81\xa5SeqNo\x07")) == 0 && message->seq == 7);
    CHECK(bruit_wire_serf_decode(serf, bruit_text("\x01\x81\xa5LTime\x07")) == 0 && serf->ltime == 7);
    CHECK(bruit_wire_exchange_open(exchange, bruit_text("\x06\x81\xa5Nodes\x01\x81\xa4Name\xa1n")) == 0);
    CHECK(bruit_wire_exchange_next(exchange, message, &state) == 1 && message->node.size == 1);
}

static int replace_profile(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    ++*(int *)context;
    bruit_config_local(engine);
    engine->name = bruit_sim_name(sim, node);
    engine->advertise = bruit_sim_addr(sim, node);
    return 0;
}

static void use_simulator(void)
{
    struct bruit_sim *sim;
    int configured = 0;
    GUARDED(sim_config, config);
    GUARDED(sim_node, node);
    GUARDED(sim_rule, rule);
    GUARDED(sim_event, event);
    GUARDED(sim_stats, stats);
    bruit_sim_config_default(config);
    CHECK(config->zones == 1 && config->engine.struct_size == sizeof config->engine);
    config->nodes = 2;
    config->configure = replace_profile;
    config->context = &configured;
    config->keep_events = true;
    uint64_t needed = bruit_sim_memory_needed(config);
    config->private_rosters = true;
    CHECK(bruit_sim_memory_needed(config) > needed);
    CHECK(bruit_sim_config_check(config) == NULL && bruit_sim_new(&sim, config, NULL, 0) == 0);
    bruit_sim_node_default(sim, node);
    bruit_sim_rule_default(rule);
    CHECK(bruit_sim_add(sim, node, NULL) == 0 && bruit_sim_rule_add(sim, rule, NULL) == 0);
    CHECK(bruit_sim_start(sim, 2) == 0 && configured == 1);
    bruit_sim_run(sim, BRUIT_SECOND);
    bruit_sim_stats_get(sim, stats);
    CHECK(bruit_sim_next_event(sim, event) && event->node == 2 && stats->running == 1);
    bruit_sim_free(sim);
}

static void use_driver(void)
{
    struct bruit_uv *uv;
    GUARDED(config, config);
    GUARDED(env, env);
    GUARDED(uv_options, options);
    GUARDED(uv_stats, stats);
    bruit_config_local(config);
    config->name = KEY;
    env->struct_size = sizeof *env;
    bruit_uv_options_init(options);
    options->bind = (struct bruit_addr){.ip = {127, 91, 255, 1}, .size = 4};
    options->config = config;
    options->env = env;
    CHECK(bruit_uv_new(&uv, uv_default_loop(), options, NULL, 0) == 0);
    stats->store_failed = 1;
    bruit_uv_stats_get(uv, stats);
    CHECK(stats->store_failed == 0);
    bruit_uv_close(uv, NULL, NULL);
    CHECK(uv_run(uv_default_loop(), UV_RUN_DEFAULT) == 0);
}

static void use_services(void)
{
    struct bruit_engine *engine;
    GUARDED(config, config);
    GUARDED(env, env);
    GUARDED(service, service);
    const struct bruit_module *modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    bruit_config_lan(config);
    config->name = KEY;
    config->advertise = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4, .port = 1};
    config->modules = modules;
    config->module_count = sizeof modules / sizeof modules[0];
    env->struct_size = sizeof *env;
    CHECK(bruit_engine_new(&engine, config, env, 1) == 0);
    *service = (struct bruit_service){.struct_size = sizeof *service, .id = "a", .name = "web"};
    CHECK(bruit_service_put(engine, service, 1) == 0);
    *service = *bruit_service_next(engine, KEY, NULL)->service; /* with the struct_size of the library */
    service->id = "b";
    service->name = "web";
    CHECK(bruit_service_put(engine, service, 1) == 0);
    bruit_engine_free(engine);
}

int main(void)
{
    struct bruit_engine *engine = new_engine(BRUIT_DETECTOR_SWIM);
    configure_modules(engine);
    read_members(engine);
    use_kv(engine);
    use_aggregates(engine);
    query_ourselves(engine);
    read_events(engine);
    use_topics(engine);
    use_links(engine);
    bruit_engine_free(engine);
    use_heartbeats();
    decode_messages();
    use_simulator();
    use_driver();
    use_services();
    puts("all structs are intact");
    return 0;
}
