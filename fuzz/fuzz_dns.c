/*
 * The DNS server, from a query to its reply, over a catalogue with each kind of service.
 *
 *     input   settings (1 byte) | size of the query (2 bytes) | query | rest
 *
 * The rest is the recursor's response. It is also text from another member: a node's name, its metadata and the
 * address of a service. Each reply of our own must be a valid message within the size that the client accepts.
 */
#include "fuzz.h"

#include "agent/catalog/addresses.h"
#include "agent/dns/answer.h"
#include "base/check.h"

#define MANY 60

static char member_text[400];
static const struct bruit_service_pair meta[] = {{"rack", "r1"}, {member_text, member_text}};
static struct br_catalog_node beta = {
    .name = "beta", .addr = {.size = 4, .ip = {127, 60, 0, 2}}, .meta = meta, .meta_count = 2};
static struct br_catalog_node odd = {.name = member_text, .addr = {.size = 16, .ip = {0xfd, 1}}};

static struct br_alloc alloc;
static struct br_catalog_instance *instances[MANY + 20];
static uint16_t count;

/* Services must be added in the order of their names. */
static void add_instance(struct br_catalog *catalog, const char *name, const struct br_catalog_node *node,
                         const char *address)
{
    static const char *const tags[] = {"v1", "a.b"};
    static struct br_catalog_service services[20];
    size_t last = catalog->service_count;
    if (last == 0 || strcmp(services[last - 1].name, name) != 0) {
        services[last] = (struct br_catalog_service){.name = name, .instances = &instances[count]};
        catalog->services[catalog->service_count++] = &services[last];
    }
    struct br_catalog_service *service = &services[catalog->service_count - 1];
    struct bruit_service record = {
        .id = name, .name = name, .address = address, .port = count, .tags = tags, .tag_count = count % 3};
    struct br_catalog_instance *instance = br_instance_new(&alloc, node, &record, NULL, 0);
    instance->last_health = (count % 2 == 0 || service->instance_count < 5 ? 0 : count % 3u) & 3;
    instance->health = (service->instance_count < 5 ? 0 : count % 3u) & 3;
    BR_ASSERT(br_addresses_add(catalog, instance));
    instances[count++] = instance;
    service->instance_count++;
}

/* Some records contain `member_text`, so each input gets new instances. */
static const struct br_catalog *sample_catalog(void)
{
    static struct br_catalog_node *nodes[] = {&beta, &odd};
    static struct br_catalog_service *services[20];
    static struct br_catalog catalog = {.self = &odd, .nodes = nodes, .node_count = 2, .services = services};
    static char addresses[MANY][20];
    while (count > 0) {
        br_addresses_remove(&catalog, instances[--count]);
        br_instance_free(&alloc, instances[count]);
    }
    catalog.service_count = 0;
    br_alloc_init(&alloc, NULL, 0);
    add_instance(&catalog, "db", &beta, member_text);
    add_instance(&catalog, "inner", &beta, "many.service.consul");
    add_instance(&catalog, "loop", &beta, "db.service.consul");
    for (unsigned i = 0; i < MANY; i++) {
        (void)snprintf(addresses[i], sizeof addresses[i], "127.60.1.%u", i % 50);
        add_instance(&catalog, "many", &odd, i % 7 == 0 ? "" : addresses[i]);
    }
    add_instance(&catalog, "outside", &beta, "files.example.test");
    add_instance(&catalog, "web", &beta, "");
    add_instance(&catalog, "web", &odd, "");
    add_instance(&catalog, "web", &beta, "::1");
    add_instance(&catalog, "web", &beta, member_text);
    for (size_t i = 0; i < 2; i++) {
        instances[count] = br_instance_new(&alloc, nodes[i], &(struct bruit_service){.id = ""}, NULL, 0);
        BR_ASSERT(br_addresses_add_node(&catalog, instances[count++], &nodes[i]->addr));
    }
    return &catalog;
}

static void init_zone(struct br_dns_zone *zone, uint8_t settings)
{
    char why[BR_WHY_MAX];
    struct br_options options = {
        .domain = "consul",
        .alt_domain = "alt.consul",
        .datacenter = "dc1",
        .recursors = {(const char *[]){"127.60.0.53"}, (settings & 4) != 0},
        .dns_service_ttl = {(const char *[]){"*=1s", "ma*=7s", "web=5s"}, 3},
        .dns_only_passing = (settings & 8) != 0,
        .dns_a_record_limit = settings >> 4 & 3,
        .dns_udp_answer_limit = settings >> 6,
    };
    BR_ASSERT(br_dns_zone_init(zone, &options, why) == 0);
}

static size_t accepted_size(const struct br_dns_request *request)
{
    struct br_dns_reader reader;
    struct br_dns_question question;
    struct br_dns_record record;
    if (br_dns_open(&reader, request->query) != 0 || !br_dns_next_question(&reader, &question))
        return BR_DNS_HEADER_SIZE;
    if (request->transport == BR_DNS_TCP)
        return BR_DNS_MESSAGE_MAX;
    while (br_dns_next_record(&reader, &record))
        if (record.type == BR_DNS_OPT && record.class > 512)
            return request->transport == BR_DNS_UDP_PUBLIC && record.class > 4096 ? 4096 : record.class;
    return 512;
}

static void verify_reply(const struct br_dns_request *request, struct bruit_bytes reply)
{
    struct br_dns_reader reader;
    bool is_valid = br_dns_open(&reader, reply) == 0;
    bool is_passed_on = request->recursion != NULL && request->recursion->size == reply.size;
    BR_ASSERT(is_valid || is_passed_on);
    BR_ASSERT(reply.size <= accepted_size(request));
    BR_ASSERT(reply.size == BR_DNS_HEADER_SIZE || br_dns_is_response_to(reply, request->query));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static uint8_t out[BR_DNS_MESSAGE_MAX];
    struct br_reader in;
    struct br_dns_zone zone;
    struct br_rng rng;
    br_reader_init(&in, br_bytes(data, size));
    uint8_t settings = br_read_u8(&in);
    size_t query_size = br_read_u16(&in);
    struct br_dns_request request = {
        .zone = &zone,
        .rng = &rng,
        .transport = (enum br_dns_transport)((settings & 3) % 3),
        .query = br_read_bytes(&in, query_size < br_reader_left(&in) ? query_size : br_reader_left(&in)),
    };
    struct bruit_bytes rest = br_reader_rest(&in);
    memset(member_text, 0, sizeof member_text);
    memcpy(member_text, rest.data, rest.size < sizeof member_text ? rest.size : sizeof member_text - 1);
    request.catalog = sample_catalog();
    init_zone(&zone, settings);

    br_rng_init(&rng, 1, "dns");
    struct br_dns_result result = br_dns_answer(&request, out);
    if (result.action == BR_DNS_RECURSE) {
        rest.size = br_dns_is_response_to(rest, result.message) ? rest.size : 0;
        request.recursion = &rest;
        br_rng_init(&rng, 1, "dns");
        result = br_dns_answer(&request, out);
        BR_ASSERT(result.action == BR_DNS_REPLY);
    }
    if (result.action == BR_DNS_REPLY)
        verify_reply(&request, result.message);
    br_dns_zone_fini(&zone);
    return 0;
}
