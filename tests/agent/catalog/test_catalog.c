/* The catalogue of one member under random faults: it equals a fresh one, and its indexes follow the results. */
#include "sim/world/services.h"

#include "agent/catalog/changes.h"
#include "agent/catalog/distances.h"
#include "agent/catalog/snapshot.h"
#include "engine/meter.h"
#include "text/blob.h"

#include <malloc.h>
#include <time.h>

static struct br_catalog catalog;
static struct br_catalog_changes changes;

static unsigned port_of(const struct br_catalog_instance *instance)
{
    struct br_decoded_service space;
    return br_instance_decode(instance, &space)->port;
}

/* The results of health/service for each name, then of catalog/service, then of catalog/nodes. */
#define RESULTS 9

struct result {
    uint64_t index, hash;
    bool is_absent;
};

static struct result read_result(const struct br_catalog *from, size_t number)
{
    const struct br_catalog_service *service =
        number < 8 ? br_catalog_find_service(from, service_names[number % 4]) : NULL;
    struct br_blob text = BR_BLOB_EMPTY;
    struct result result = {number == 8 ? from->nodes_index : from->absent_index, 0, number < 8 && service == NULL};
    for (size_t i = 0; number == 8 && i < from->node_count; i++)
        br_blob_printf(&text, "%s %s %u,", from->nodes[i]->id, from->nodes[i]->address, port_of(from->nodes[i]->own));
    for (size_t i = 0; service != NULL && i < service->instance_count; i++) {
        const struct br_catalog_instance *each = service->instances[i];
        result.index = number < 4 ? service->health_index : service->catalog_index;
        br_blob_printf(&text, "%s %s %u %s %u,", service->name, each->node->name, port_of(each->node->own),
                       br_instance_id(each), port_of(each));
        br_blob_printf(&text, "%d,", number < 4 && each->node->is_out_of_reach); /* ?stale shows it */
        for (size_t j = 0; number < 4 && j < each->node->check_count; j++)
            br_blob_printf(&text, "%d %d %d,", each->health, each->own_health, each->node->checks[j].health);
    }
    result.hash = br_kv_hash(br_blob_bytes(&text));
    br_blob_release(&text);
    return result;
}

static void assert_health_is_counted(void)
{
    for (size_t i = 0; i < catalog.service_count; i++) {
        const struct br_catalog_service *service = catalog.services[i];
        uint32_t counts[BRUIT_HEALTH_CRITICAL + 1] = {0};
        for (size_t k = 0; k < service->instance_count; k++)
            counts[service->instances[k]->health]++;
        assert_memory_equal(service->health_counts, counts, sizeof counts);
        assert_int_equal(service->ipv4_count + service->ipv6_count + service->host_count, service->instance_count);
    }
}

static void update_and_compare(struct bruit_bytes member)
{
    struct result before[RESULTS];
    for (size_t i = 0; i < RESULTS; i++)
        before[i] = read_result(&catalog, i);
    assert_true(br_catalog_update(&catalog, engine_of(0), member));
    assert_health_is_counted();
    for (size_t i = 0; i < RESULTS; i++) {
        struct result after = read_result(&catalog, i);
        if (after.hash != before[i].hash)
            assert_true(after.index > before[i].index);
        else if (!after.is_absent)
            assert_int_equal(after.index, before[i].index);
    }
}

static void follow_changes(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct bruit_status_member member;
    (void)context, (void)sim;
    if (node != 0)
        return;
    if (event->type == BRUIT_EVENT_SERVICE_CHANGED || catalog.node_count == 0)
        while (bruit_service_next_change(engine_of(0), &member.name))
            update_and_compare(member.name);
    else if (bruit_status_event(event, &member) == 0)
        update_and_compare(member.name);
}

static void test_index_moves_exactly_when_its_result_changes(void **state)
{
    (void)state;
    br_catalog_init(&catalog, "dc1", 1);
    w.on_event = follow_changes;
    start_world(6, test_seed(), 20000);
    for (int step = 0; step < 800; step++) {
        struct br_catalog fresh;
        disturb_world();
        br_catalog_init(&fresh, "dc1", 1);
        assert_true(br_catalog_update(&fresh, engine_of(0), ALL));
        for (size_t i = 0; i < RESULTS; i++)
            assert_int_equal(read_result(&catalog, i).hash, read_result(&fresh, i).hash);
        br_catalog_fini(&fresh);
    }
    uint64_t index = catalog.index;
    update_and_compare(ALL);
    assert_int_equal(catalog.index, index);
    assert_true(index > 250);
    assert_ptr_equal(br_catalog_find_node(&catalog, "N0"), catalog.self);
    br_catalog_fini(&catalog);
}

static void follow_like_an_agent(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct bruit_status_member member;
    (void)context, (void)sim;
    if (node != 0 || changes.engine == NULL)
        return;
    if (event->type == BRUIT_EVENT_SERVICE_CHANGED)
        assert_true(br_catalog_apply_changes(&changes));
    else if (bruit_status_event(event, &member) == 0)
        assert_true(br_catalog_update_state(&catalog, engine_of(0), member.name));
}

static void offer_tied_service(uint32_t node)
{
    struct bruit_service tied = {sizeof tied, "tied", "web", .flags = BRUIT_SERVICE_TIED};
    if (engine_of(node) == NULL)
        return;
    (void)bruit_service_put(engine_of(node), &tied, bruit_sim_clock(w.sim, node)); /* it may be leaving */
    bruit_sim_kick(w.sim, node);
}

/* Only the instance of a process that has ended may have a record of its own. */
static void assert_records_are_shared(void)
{
    for (size_t i = 0; i < catalog.node_count; i++) {
        for (size_t k = 0; k < catalog.nodes[i]->instance_count; k++) {
            const struct br_catalog_instance *each = catalog.nodes[i]->instances[k];
            bool has_ended = strcmp(br_instance_id(each), "tied") == 0 && each->own_health == BRUIT_HEALTH_CRITICAL;
            assert_int_equal(each->record->holders, has_ended ? 1 : 2);
            assert_ptr_equal(br_instance_service(each), br_catalog_find_service(&catalog, br_instance_name(each)));
        }
    }
}

/* Members crash, restart and write their records again. In the end the engine goes before the catalogue. */
static void test_reading_only_the_changes_misses_nothing_and_copies_nothing(void **state)
{
    (void)state;
    w.on_event = follow_like_an_agent;
    memset(w.watches, true, sizeof w.watches);
    start_world(6, test_seed(), 20000);
    br_catalog_init(&catalog, "dc1", 1);
    br_catalog_changes_init(&changes, &catalog, engine_of(0));
    assert_true(br_catalog_apply_changes(&changes));
    for (uint32_t step = 0; step < 400; step++) {
        offer_tied_service(1 + step % 2);
        disturb_world();
        assert_true(br_catalog_apply_changes(&changes));
        assert_records_are_shared();
        uint64_t index = catalog.index;
        assert_true(br_catalog_update(&catalog, engine_of(0), ALL));
        assert_int_equal(catalog.index, index);
    }
    bruit_sim_kill(w.sim, 0);
    assert_int_equal(catalog.node_count, 0);
    br_catalog_changes_fini(&changes);
    br_catalog_fini(&catalog);
}

/* What a snapshot shows of these instances. */
static uint64_t hash_snapshot(const struct br_catalog_snapshot *snapshot, const struct br_blob *pointers)
{
    struct br_blob text = BR_BLOB_EMPTY;
    const struct br_catalog_instance *const *items = (void *)pointers->data;
    for (size_t i = 0; i < pointers->size / sizeof(void *); i++) {
        const struct br_catalog_node *node = br_catalog_node_in(snapshot, items[i]);
        br_blob_printf(&text, "%s %s %s %u %d,", node->name, node->checks[0].output, br_instance_id(items[i]),
                       port_of(items[i]), br_catalog_health_in(snapshot, items[i], false));
    }
    uint64_t hash = br_kv_hash(br_blob_bytes(&text));
    br_blob_release(&text);
    return hash;
}

/* Three snapshots overlap, while members fail and leave and the catalogue reads one service at a time. */
static void test_snapshots_keep_their_state_while_parts_are_read(void **state)
{
    struct {
        struct br_catalog_snapshot snapshot;
        struct br_blob items;
        uint64_t hash;
    } readers[3];
    (void)state;
    br_catalog_init(&catalog, "dc1", 1);
    w.on_event = NULL;
    start_world(6, test_seed(), 20000);
    for (size_t step = 0; step < 150; step++) {
        disturb_world();
        for (uint32_t node = 0; node < 6; node++) {
            char after[BRUIT_SERVICE_ID_MAX + 1] = "";
            do
                assert_true(br_catalog_update_part(&catalog, engine_of(0), bruit_sim_name(w.sim, node), after, 1));
            while (after[0] != 0);
        }
        uint64_t index = catalog.index;
        update_and_compare(ALL);
        assert_int_equal(catalog.index, index); /* the parts have missed nothing */
        size_t i = step % 3;
        if (step >= 3) {
            assert_int_equal(hash_snapshot(&readers[i].snapshot, &readers[i].items), readers[i].hash);
            br_catalog_close_snapshot(&readers[i].snapshot);
            br_blob_release(&readers[i].items);
        }
        if (step >= 147)
            continue;
        br_catalog_open_snapshot(&catalog, &readers[i].snapshot);
        readers[i].items = BR_BLOB_EMPTY;
        for (size_t k = 0; k < catalog.node_count; k++) {
            const struct br_catalog_node *node = catalog.nodes[k];
            br_blob_add(&readers[i].items, br_bytes(&node->own, sizeof(void *)));
            br_blob_add(&readers[i].items, br_bytes(node->instances, node->instance_count * sizeof(void *)));
        }
        readers[i].hash = hash_snapshot(&readers[i].snapshot, &readers[i].items);
    }
    assert_true(br_list_is_empty(&catalog.retired));
    br_catalog_fini(&catalog);
}

/* Bytes of the heap in use, with the allocator's own overhead; 0 where it does not tell. */
static size_t heap_size(void)
{
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
    return mallinfo2().uordblks + mallinfo2().hblkhd;
#else
    return 0;
#endif
}

/* Only node 0 has modules. The others just give it members. */
static int equip_first_node(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    return node == 0 ? choose_modules(context, sim, node, engine) : 0;
}

static void receive_typical_service(uint32_t node, unsigned number)
{
    char name[32], id[48], check_id[64], check_name[64];
    uint8_t value[512] = {BR_SERVICE_VERSION};
    struct br_service_key key;
    (void)snprintf(name, sizeof name, "service-%u", (node * 5 + number) % 100);
    (void)snprintf(id, sizeof id, "%s-%u", name, 8080 + number);
    (void)snprintf(check_id, sizeof check_id, "service:%s", id);
    (void)snprintf(check_name, sizeof check_name, "Service '%s' check", name);
    struct bruit_check check = {check_id, check_name,
                                "http",   "10s",
                                "1s",     .output = "HTTP GET http://10.0.12.34:8080/health: 200 OK Output: ok"};
    struct bruit_service service = {.id = id,
                                    .name = name,
                                    .tags = (const char *[]){"v1", "primary"},
                                    .tag_count = 2,
                                    .meta = &(struct bruit_service_pair){"team", "shop"},
                                    .meta_count = 1,
                                    .checks = &check,
                                    .check_count = 1};
    br_service_key_make(&key, bruit_sim_name(w.sim, node), id);
    struct br_kv_write write = {.key = br_service_key_bytes(&key), .dot = {node + 1, number + 1}, .hlc = 1};
    br_store_u64(value + 1, br_kv_hash(write.key) ^ write.dot.actor);
    write.value = br_bytes(value, BR_SERVICE_HEAD_SIZE + br_service_encode(&service, value + BR_SERVICE_HEAD_SIZE));
    assert_int_equal(br_kv_store_merge(&br_kv_of(engine_of(0))->store, &write, 0, &(struct br_kv_merged){0}), 0);
}

static void start_large_world(uint32_t member_count)
{
    struct bruit_sim_config config;
    bruit_sim_config_default(&config);
    config.nodes = member_count;
    config.engine.module_count = 0;
    config.configure = equip_first_node;
    assert_int_equal(bruit_sim_new(&w.sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(w.sim), 0);
}

static void test_five_services_of_a_thousand_members_fit_into_less_than_4_mb(void **state)
{
    struct bruit_bytes member;
    (void)state;
    start_large_world(1000);
    assert_true(bruit_service_next_change(engine_of(0), &member));
    size_t empty = heap_size();
    for (uint32_t i = 0; i < 5000; i++)
        receive_typical_service(i / 5, i % 5);
    size_t records = heap_size() - empty;
    br_catalog_init(&catalog, "dc1", 1);
    while (bruit_service_next_change(engine_of(0), &member)) /* more members changed than the module tracks */
        assert_true(br_catalog_update(&catalog, engine_of(0), member));
    printf("records: %zu bytes; with the catalogue: %zu bytes\n", records, heap_size() - empty);
    assert_true(heap_size() - empty < 3600000);
    assert_int_equal(catalog.service_count, 100);
    for (size_t i = 0; i < 100; i++)
        assert_int_equal(catalog.services[i]->instance_count, 50);
    br_catalog_fini(&catalog);
}

static void receive_failure(uint32_t node)
{
    struct bruit_bytes name = bruit_sim_name(w.sim, node);
    struct bruit_addr sender = br_catalog_find_node(&catalog, "n1")->addr;
    char dead[64]; /* memberlist's message, in MessagePack */
    (void)snprintf(dead, sizeof dead, "\5\203\244From\242n1\253Incarnation\11\244Node%c%.*s", 0xa0 + (int)name.size,
                   (int)name.size, (const char *)name.data);
    assert_int_equal(bruit_recv_datagram(engine_of(0), &sender, br_bytes_string(dead), bruit_sim_clock(w.sim, 0)), 0);
}

#define MEMBER_COUNT 210
#define SERVICE_COUNT 50 /* of each member */

/* A third of the members fails at once, and one new record must not get lost in that. */
static void test_a_lost_zone_costs_far_less_than_reading_all_records(void **state)
{
    size_t critical_count = 0;
    (void)state;
    start_large_world(MEMBER_COUNT);
    for (uint32_t i = 0; i < MEMBER_COUNT * SERVICE_COUNT; i++)
        receive_typical_service(i / SERVICE_COUNT, i % SERVICE_COUNT);
    br_catalog_init(&catalog, "dc1", 1);
    br_catalog_changes_init(&changes, &catalog, engine_of(0));
    assert_true(br_catalog_apply_changes(&changes));
    for (uint32_t node = 2; node < MEMBER_COUNT; node += 3)
        receive_failure(node);
    receive_typical_service(1, SERVICE_COUNT);
    clock_t start = clock();
    assert_true(br_catalog_apply_changes(&changes));
    clock_t zone_cost = clock() - start;
    for (size_t i = 0; i < catalog.node_count; i++)
        for (size_t k = 0; k < catalog.nodes[i]->instance_count; k++)
            critical_count += catalog.nodes[i]->instances[k]->health == BRUIT_HEALTH_CRITICAL;
    assert_int_equal(critical_count, MEMBER_COUNT / 3 * SERVICE_COUNT);
    assert_int_equal(br_catalog_find_node(&catalog, "n1")->instance_count, SERVICE_COUNT + 1);
    start = clock();
    assert_true(br_catalog_update(&catalog, engine_of(0), ALL));
    clock_t whole_cost = clock() - start;
    printf("CPU time of a lost zone: %ld us; of all records: %ld us\n", (long)zone_cost, (long)whole_cost);
    assert_true(2 * zone_cost < whole_cost);
    br_catalog_changes_fini(&changes);
    br_catalog_fini(&catalog);
}

/* A batch of a newcomer's sync has records of more members than the module tracks. Reading a node restores its zone. */
static void test_a_batch_of_records_reads_only_their_members(void **state)
{
    size_t read_count = 0;
    (void)state;
    start_large_world(MEMBER_COUNT);
    br_catalog_init(&catalog, "dc1", 1);
    br_catalog_changes_init(&changes, &catalog, engine_of(0));
    assert_true(br_catalog_apply_changes(&changes));
    assert_int_equal(catalog.node_count, MEMBER_COUNT);
    for (size_t i = 0; i < MEMBER_COUNT; i++)
        catalog.nodes[i]->zone = 7;
    for (uint32_t node = 1; node <= BR_SERVICE_CHANGES_MAX + 1; node++)
        receive_typical_service(node, 0);
    assert_true(br_catalog_apply_changes(&changes));
    for (size_t i = 0; i < MEMBER_COUNT; i++) {
        assert_int_equal(catalog.nodes[i]->instance_count, catalog.nodes[i]->zone != 7);
        read_count += catalog.nodes[i]->zone != 7;
    }
    assert_int_equal(read_count, BR_SERVICE_CHANGES_MAX + 1);
    br_catalog_changes_fini(&changes);
    br_catalog_fini(&catalog);
}

/* Members 1 to 3 are zones of their own. The result has a digit for each near one. */
static unsigned near_zones(struct br_distances *distances)
{
    const struct br_catalog measured = {.distances = distances};
    struct br_nearest nearest = BR_NEAREST(&measured);
    struct br_catalog_node nodes[4] = {{0}};
    unsigned digits = 0;
    for (uint32_t i = 1; i <= 3; i++) {
        struct bruit_member member;
        assert_int_equal(bruit_member_get(engine_of(i), bruit_member_self(engine_of(i)), &member), 0);
        nodes[i].zone = br_zone_id(member.meta);
        br_nearest_offer(&nearest, &nodes[i]);
    }
    for (uint32_t i = 1; i <= 3; i++)
        digits = br_nearest_has(&nearest, &nodes[i]) ? 10 * digits + i : digits;
    return digits;
}

static void probe_zone(struct br_distances *distances, const char *name, int count, bruit_time milliseconds)
{
    while (count-- > 0)
        br_engine_meter(engine_of(0))
            ->on_probed(distances, bruit_member_find(engine_of(0), br_bytes_string(name)),
                        milliseconds * BRUIT_MILLISECOND);
}

/* The nearest zone is 80 ms away, so the margin ends at 105 ms. Zone 2 lies at that edge, and its line jitters. */
static void test_a_zone_at_the_edge_of_the_margin_does_not_flap(void **state)
{
    struct br_distances distances = {0};
    (void)state;
    start_world(4, 1, 0);
    for (uint32_t i = 1; i <= 3; i++) {
        const uint8_t meta[] = {0xff, 0x81, 0xa4, 'z', 'o', 'n', 'e', 0xa1, (uint8_t)('0' + i)};
        assert_int_equal(bruit_set_meta(engine_of(i), br_bytes(meta, sizeof meta), bruit_sim_clock(w.sim, i)), 0);
        bruit_sim_kick(w.sim, i);
    }
    pass_seconds(5);
    br_distances_open(&distances, engine_of(0));
    assert_int_equal(near_zones(&distances), 123);
    probe_zone(&distances, "n1", 1, 80);
    probe_zone(&distances, "n2", 1, 105);
    probe_zone(&distances, "n3", 1, 106);
    assert_int_equal(near_zones(&distances), 12);
    probe_zone(&distances, "n1", 50, 90);
    probe_zone(&distances, "n2", 50, 120);
    assert_int_equal(near_zones(&distances), 12);
    for (int stall = 0; stall < 3; stall++) {
        probe_zone(&distances, "n2", 1, 110);
        probe_zone(&distances, "n2", 4, 900);
        assert_int_equal(near_zones(&distances), 12);
    }
    probe_zone(&distances, "n2", 1, 200);
    assert_int_equal(near_zones(&distances), 1);
    probe_zone(&distances, "n1", 5, 900);
    assert_int_equal(near_zones(&distances), 3);
    probe_zone(&distances, "n1", 1, 1);
    probe_zone(&distances, "n2", 1, 6);
    probe_zone(&distances, "n3", 1, 7);
    assert_int_equal(near_zones(&distances), 12);
    br_distances_clear(&distances);
}

#define TEST(name) cmocka_unit_test_teardown(name, end_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_index_moves_exactly_when_its_result_changes),
        TEST(test_reading_only_the_changes_misses_nothing_and_copies_nothing),
        TEST(test_snapshots_keep_their_state_while_parts_are_read),
        TEST(test_five_services_of_a_thousand_members_fit_into_less_than_4_mb),
        TEST(test_a_lost_zone_costs_far_less_than_reading_all_records),
        TEST(test_a_batch_of_records_reads_only_their_members),
        TEST(test_a_zone_at_the_edge_of_the_margin_does_not_flap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
