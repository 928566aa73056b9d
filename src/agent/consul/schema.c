/* The tables of fields, and how each field gets its value; see schema.h. */
#include "agent/consul/schema.h"

#include "agent/access/writable.h"
#include "agent/catalog/credentials.h"
#include "agent/catalog/external.h"
#include "agent/definition/set.h"
#include "base/check.h"
#include "codec/addr.h"

enum source {
    NOTHING, /* empty or 0: the field belongs to a feature of Consul that bruit lacks */
    DATACENTER,
    ITEM_TEXT,
    ITEM_PORT,
    CREATE_INDEX,
    NODE_ID,
    NODE_NAME,
    NODE_ADDRESS,
    NODE_ADDRESSES,
    NODE_META,
    NODE_CREATE_INDEX,
    NODE_MODIFY_INDEX,
    SERVICE_ID,
    SERVICE_NAME,
    SERVICE_ADDRESS,
    SERVICE_ADDRESSES,
    SERVICE_SOCKET_PATH,
    SERVICE_REGION,
    SERVICE_ZONE,
    SERVICE_TAGS,
    SERVICE_META,
    SERVICE_PORT,
    SERVICE_WEIGHT_PASSING,
    SERVICE_WEIGHT_WARNING,
    SERVICE_TAG_OVERRIDE,
    SERVICE_MODIFY_INDEX,
    CHECKS,
    CHECK_ID,
    CHECK_NAME,
    CHECK_STATUS,
    CHECK_NOTES,
    CHECK_OUTPUT,
    CHECK_TYPE,
    CHECK_INTERVAL,
    CHECK_TIMEOUT,
    CHECK_DEFINITION,
    CHECK_MODIFY_INDEX,
};

/* With NULL_IF_BARE, only an external node's empty map is null. Consul's agents always have metadata. */
enum presence { ALWAYS, NULL_IF_EMPTY, NULL_IF_BARE, ABSENT_IF_EMPTY, ONLY_IN_FILTERS };

/* clang-format off */
#define TEXT(name, source) {name, NULL, BR_FIELD_TEXT, source, ALWAYS}
#define NUMBER(name, source) {name, NULL, BR_FIELD_NUMBER, source, ALWAYS}
#define BOOL(name, source) {name, NULL, BR_FIELD_BOOL, source, ALWAYS}
#define OBJECT(name, schema) {name, schema, BR_FIELD_OBJECT, NOTHING, ALWAYS}
#define LIST(name, source, item) {name, &(item), BR_FIELD_LIST, source, ALWAYS}
#define MAP(name, source, item, presence) {name, &(item), BR_FIELD_MAP, source, presence}
#define SOCKET_PATH {"SocketPath", NULL, BR_FIELD_TEXT, SERVICE_SOCKET_PATH, ABSENT_IF_EMPTY}
#define LOCALITY(name) {name, locality, BR_FIELD_OBJECT, NOTHING, ABSENT_IF_EMPTY}
#define UNWRITTEN(name, kind) {name, NULL, kind, NOTHING, ONLY_IN_FILTERS}

static const struct br_field empty[] = {{0}};
static const struct br_field address[] = {TEXT("Address", ITEM_TEXT), NUMBER("Port", ITEM_PORT), {0}};
static const struct br_field unused_text = TEXT(NULL, NOTHING);
static const struct br_field upstream[] = {
    TEXT("DestinationType", NOTHING), TEXT("DestinationName", NOTHING), TEXT("DestinationNamespace", NOTHING),
    TEXT("Datacenter", NOTHING), TEXT("LocalBindAddress", NOTHING), NUMBER("LocalBindPort", NOTHING), {0}};
static const struct br_field upstream_item = OBJECT(NULL, upstream);
static const struct br_field mesh_gateway[] = {UNWRITTEN("Mode", BR_FIELD_TEXT), {0}};
static const struct br_field expose[] = {UNWRITTEN("Checks", BR_FIELD_BOOL), {0}};
static const struct br_field proxy[] = {
    UNWRITTEN("DestinationServiceName", BR_FIELD_TEXT),
    UNWRITTEN("DestinationServiceID", BR_FIELD_TEXT),
    UNWRITTEN("LocalServiceAddress", BR_FIELD_TEXT),
    UNWRITTEN("LocalServicePort", BR_FIELD_NUMBER),
    UNWRITTEN("LocalServiceSocketPath", BR_FIELD_TEXT),
    {"Upstreams", &upstream_item, BR_FIELD_LIST, NOTHING, ONLY_IN_FILTERS},
    MAP("Config", NOTHING, unused_text, ONLY_IN_FILTERS),
    TEXT("Mode", NOTHING),
    OBJECT("MeshGateway", mesh_gateway),
    OBJECT("Expose", expose),
    {0},
};
static const struct br_field locality[] = {TEXT("Region", SERVICE_REGION), TEXT("Zone", SERVICE_ZONE), {0}};
static const struct br_field mesh[] = {UNWRITTEN("Native", BR_FIELD_BOOL), {0}};
static const struct br_field weights[] = {
    NUMBER("Passing", SERVICE_WEIGHT_PASSING), NUMBER("Warning", SERVICE_WEIGHT_WARNING), {0}};

static const struct br_field text_item = TEXT(NULL, ITEM_TEXT);
static const struct br_field address_item = OBJECT(NULL, address);
static const struct br_field check_item = OBJECT(NULL, br_schema_check);

const struct br_field br_schema_node[] = {
    TEXT("ID", NODE_ID),
    TEXT("Node", NODE_NAME),
    TEXT("Address", NODE_ADDRESS),
    TEXT("Datacenter", DATACENTER),
    MAP("TaggedAddresses", NODE_ADDRESSES, text_item, NULL_IF_BARE),
    MAP("Meta", NODE_META, text_item, NULL_IF_BARE),
    NUMBER("CreateIndex", NODE_CREATE_INDEX),
    NUMBER("ModifyIndex", NODE_MODIFY_INDEX),
    {0},
};

const struct br_field br_schema_service[] = {
    UNWRITTEN("Kind", BR_FIELD_TEXT),
    TEXT("ID", SERVICE_ID),
    TEXT("Service", SERVICE_NAME),
    LIST("Tags", SERVICE_TAGS, text_item),
    TEXT("Address", SERVICE_ADDRESS),
    MAP("TaggedAddresses", SERVICE_ADDRESSES, address_item, ABSENT_IF_EMPTY),
    MAP("Meta", SERVICE_META, text_item, NULL_IF_EMPTY),
    NUMBER("Port", SERVICE_PORT),
    OBJECT("Weights", weights),
    BOOL("EnableTagOverride", SERVICE_TAG_OVERRIDE),
    SOCKET_PATH,
    LOCALITY("Locality"),
    OBJECT("Proxy", proxy),
    OBJECT("Connect", mesh),
    TEXT("PeerName", NOTHING),
    NUMBER("CreateIndex", CREATE_INDEX),
    NUMBER("ModifyIndex", SERVICE_MODIFY_INDEX),
    {0},
};

const struct br_field br_schema_local_service[] = {
    UNWRITTEN("Kind", BR_FIELD_TEXT),
    TEXT("ID", SERVICE_ID),
    TEXT("Service", SERVICE_NAME),
    LIST("Tags", SERVICE_TAGS, text_item),
    MAP("Meta", SERVICE_META, text_item, ALWAYS),
    NUMBER("Port", SERVICE_PORT),
    TEXT("Address", SERVICE_ADDRESS),
    MAP("TaggedAddresses", SERVICE_ADDRESSES, address_item, ABSENT_IF_EMPTY),
    OBJECT("Weights", weights),
    BOOL("EnableTagOverride", SERVICE_TAG_OVERRIDE),
    SOCKET_PATH,
    LOCALITY("Locality"),
    {"Proxy", proxy, BR_FIELD_OBJECT, NOTHING, ONLY_IN_FILTERS},
    {"Connect", mesh, BR_FIELD_OBJECT, NOTHING, ONLY_IN_FILTERS},
    TEXT("Datacenter", DATACENTER),
    {0},
};

const struct br_field br_schema_check[] = {
    TEXT("Node", NODE_NAME),
    TEXT("CheckID", CHECK_ID),
    TEXT("Name", CHECK_NAME),
    TEXT("Status", CHECK_STATUS),
    TEXT("Notes", CHECK_NOTES),
    TEXT("Output", CHECK_OUTPUT),
    TEXT("ServiceID", SERVICE_ID),
    TEXT("ServiceName", SERVICE_NAME),
    LIST("ServiceTags", SERVICE_TAGS, text_item),
    TEXT("Type", CHECK_TYPE),
    TEXT("Interval", CHECK_INTERVAL),
    TEXT("Timeout", CHECK_TIMEOUT),
    NUMBER("ExposedPort", NOTHING),
    {"Definition", empty, BR_FIELD_OBJECT, CHECK_DEFINITION, ALWAYS},
    NUMBER("CreateIndex", CREATE_INDEX),
    NUMBER("ModifyIndex", CHECK_MODIFY_INDEX),
    {0},
};

const struct br_field br_schema_catalog_entry[] = {
    TEXT("ID", NODE_ID),
    TEXT("Node", NODE_NAME),
    TEXT("Address", NODE_ADDRESS),
    TEXT("Datacenter", DATACENTER),
    MAP("TaggedAddresses", NODE_ADDRESSES, text_item, NULL_IF_BARE),
    MAP("NodeMeta", NODE_META, text_item, NULL_IF_BARE),
    TEXT("ServiceKind", NOTHING),
    TEXT("ServiceID", SERVICE_ID),
    TEXT("ServiceName", SERVICE_NAME),
    LIST("ServiceTags", SERVICE_TAGS, text_item),
    TEXT("ServiceAddress", SERVICE_ADDRESS),
    MAP("ServiceTaggedAddresses", SERVICE_ADDRESSES, address_item, ABSENT_IF_EMPTY),
    OBJECT("ServiceWeights", weights),
    MAP("ServiceMeta", SERVICE_META, text_item, ALWAYS),
    NUMBER("ServicePort", SERVICE_PORT),
    TEXT("ServiceSocketPath", SERVICE_SOCKET_PATH),
    LOCALITY("ServiceLocality"),
    BOOL("ServiceEnableTagOverride", SERVICE_TAG_OVERRIDE),
    OBJECT("ServiceProxy", proxy),
    OBJECT("ServiceConnect", mesh),
    NUMBER("CreateIndex", CREATE_INDEX),
    NUMBER("ModifyIndex", SERVICE_MODIFY_INDEX),
    {0},
};

const struct br_field br_schema_health_entry[] = {
    OBJECT("Node", br_schema_node),
    OBJECT("Service", br_schema_service),
    LIST("Checks", CHECKS, check_item),
    {0},
};
/* clang-format on */

/* The tags under which Consul repeats an IPv4 or an IPv6 address. Only nodes get the last two. */
static const char address_tags[2][4][9] = {{"lan_ipv4", "wan_ipv4", "lan", "wan"},
                                           {"lan_ipv6", "wan_ipv6", "lan", "wan"}};

/* ------------------------------------------------------------------ values */

static const char *reserved_address(const struct bruit_service *service, const char *tag)
{
    return br_tagged_address(service->addresses, service->address_count, tag);
}

const char *br_field_text(const struct br_field *field, const struct br_row *row)
{
    BR_ASSERT(field->kind == BR_FIELD_TEXT);
    switch (field->source) {
    case DATACENTER: return row->datacenter;
    case ITEM_TEXT: return row->item.address;
    case NODE_ID: return row->node->id;
    case NODE_NAME: return row->node->name;
    case NODE_ADDRESS: return row->node->address;
    case SERVICE_ID: return row->service == NULL ? "" : row->service->id;
    case SERVICE_NAME: return row->service == NULL ? "" : row->service->name;
    case SERVICE_ADDRESS: return row->service == NULL ? "" : row->service->address;
    case SERVICE_SOCKET_PATH: return reserved_address(row->service, BR_TAG_SOCKET_PATH);
    case SERVICE_REGION: return reserved_address(row->service, BR_TAG_REGION);
    case SERVICE_ZONE: return reserved_address(row->service, BR_TAG_ZONE);
    case CHECK_ID: return row->check->id;
    case CHECK_NAME: return row->check->name;
    case CHECK_STATUS: return bruit_health_text(row->check->health);
    case CHECK_NOTES: return row->check->notes;
    case CHECK_OUTPUT: return row->check->output;
    case CHECK_TYPE: return row->check->type;
    case CHECK_INTERVAL: return row->check->interval;
    case CHECK_TIMEOUT: return row->check->timeout;
    default: return "";
    }
}

uint64_t br_field_number(const struct br_field *field, const struct br_row *row)
{
    BR_ASSERT(field->kind == BR_FIELD_NUMBER || field->kind == BR_FIELD_BOOL);
    switch (field->source) {
    case ITEM_PORT: return row->item.port;
    case CREATE_INDEX: return row->instance == NULL ? row->node->create_index : row->instance->create_index;
    case NODE_CREATE_INDEX: return row->node->create_index;
    case NODE_MODIFY_INDEX: return row->node->modify_index;
    case SERVICE_PORT: return row->service->port;
    case SERVICE_WEIGHT_PASSING: return row->service->weight_passing;
    case SERVICE_WEIGHT_WARNING: return row->service->weight_warning;
    case SERVICE_TAG_OVERRIDE: return row->service->enable_tag_override;
    case SERVICE_MODIFY_INDEX: return row->instance->modify_index;
    case CHECK_MODIFY_INDEX: return row->instance == NULL ? row->node->checks_index : row->instance->checks_index;
    default: return 0;
    }
}

static bool set_item(struct br_row *row, const char *key, const char *text, uint16_t port)
{
    row->item = (struct bruit_service_address){key, text, port};
    return true;
}

/* The tagged addresses of a service: those that were given, then the defaults that they leave open. */
static bool select_service_address(struct br_row *row, const struct bruit_service *service, size_t index)
{
    struct bruit_addr ip;
    size_t next = 0;
    for (size_t i = 0; i < service->address_count; i++) {
        row->item = service->addresses[i];
        if (strncmp(row->item.tag, BR_TAG_RESERVED, strlen(BR_TAG_RESERVED)) != 0 && next++ == index)
            return true;
    }
    if ((row->node != NULL && row->node->is_external) || br_addr_parse_ip(&ip, service->address) != 0)
        return false;
    for (size_t i = 0; i < 2; i++) {
        const char *tag = address_tags[ip.size != 4][i];
        bool is_given = false;
        for (size_t k = 0; k < service->address_count; k++)
            is_given |= strcmp(service->addresses[k].tag, tag) == 0;
        if (!is_given && next++ == index)
            return set_item(row, tag, service->address, service->port);
    }
    return false;
}

const struct bruit_check *br_row_node_check(const struct br_row *row, size_t index)
{
    BR_ASSERT(index < row->node->check_count);
    return index == 0 && row->is_last_known && row->node->is_out_of_reach ? &br_catalog_alive_check
                                                                          : &row->node->checks[index];
}

/* The checks of an instance: its node's, then its own. */
static bool select_check(struct br_row *row, size_t index)
{
    if (index >= row->node->check_count + row->service->check_count)
        return false;
    if (index >= row->node->check_count)
        row->check = &row->service->checks[index - row->node->check_count];
    else
        *row = (struct br_row){.node = row->node, .check = br_row_node_check(row, index), .writable = row->writable};
    return true;
}

bool br_field_item(const struct br_field *field, const struct br_row *row, size_t index, struct br_row *out)
{
    const struct br_catalog_node *node = row->node;
    const struct bruit_service *service = row->service;
    BR_ASSERT(field->kind == BR_FIELD_LIST || field->kind == BR_FIELD_MAP);
    *out = *row;
    if (field->source == NODE_ADDRESSES && node->is_external) {
        struct bruit_service own = {.addresses = node->addresses, .address_count = (uint16_t)node->address_count};
        return select_service_address(out, &own, index);
    }
    if (field->source == NODE_ADDRESSES)
        return index < 4 && set_item(out, address_tags[node->addr.size != 4][index], node->address, 0);
    if (field->source == NODE_META)
        return index < node->meta_count && set_item(out, node->meta[index].key, node->meta[index].value, 0);
    if (service == NULL || field->source == NOTHING)
        return false;
    if (field->source == SERVICE_TAGS)
        return index < service->tag_count && set_item(out, NULL, service->tags[index], 0);
    if (field->source == SERVICE_META)
        return index < service->meta_count && set_item(out, service->meta[index].key, service->meta[index].value, 0);
    return field->source == CHECKS ? select_check(out, index) : select_service_address(out, service, index);
}

/* ------------------------------------------------------------------ JSON */

/* Of a text, or of an object of texts. */
static bool is_empty_text(const struct br_field *field, const struct br_row *row)
{
    if (field->kind == BR_FIELD_TEXT)
        return br_field_text(field, row)[0] == 0;
    for (field = field->inner; field->name != NULL && is_empty_text(field, row);)
        field++;
    return field->name == NULL;
}

/* The text comes from another member, so it is parsed before it becomes a part of the answer. */
static void write_check_definition(struct br_json *json, const char *key, const struct br_row *row)
{
    char tag[sizeof BR_TAG_DEFINITION + BRUIT_SERVICE_ID_MAX];
    struct br_blob text = BR_BLOB_EMPTY;
    (void)snprintf(tag, sizeof tag, BR_TAG_DEFINITION "%s", row->check->id);
    const char *stored = row->service != NULL ? reserved_address(row->service, tag)
                                              : br_tagged_address(row->node->addresses, row->node->address_count, tag);
    json_t *definition = json_loads(stored, 0, NULL);
    if (row->writable == NULL || !br_writable_has(row->writable, row->service != NULL ? row->service->name : ""))
        (void)br_credentials_hide(definition); /* the definition itself says whether it had any */
    if (json_is_object(definition))
        br_definitions_print(&text, definition);
    br_json_printf(json, key, "%s", text.size > 0 ? br_blob_string(&text) : "{}");
    json->out.failed |= text.failed;
    json_decref(definition);
    br_blob_release(&text);
}

static void write_field(struct br_json *json, const char *key, const struct br_field *field, const struct br_row *row)
{
    struct br_row item;
    bool is_map = field->kind == BR_FIELD_MAP;
    if (field->presence == ABSENT_IF_EMPTY && !is_map && is_empty_text(field, row))
        return;
    if (field->kind == BR_FIELD_TEXT) {
        br_json_string(json, key, br_field_text(field, row));
    } else if (field->kind == BR_FIELD_NUMBER) {
        br_json_uint(json, key, br_field_number(field, row));
    } else if (field->kind == BR_FIELD_BOOL) {
        br_json_bool(json, key, br_field_number(field, row) != 0);
    } else if (field->source == CHECK_DEFINITION && row->node->is_external) {
        write_check_definition(json, key, row);
    } else if (field->kind == BR_FIELD_OBJECT) {
        br_row_write(json, key, field->inner, row);
    } else if (field->presence == ALWAYS || (field->presence == NULL_IF_BARE && !row->node->is_external) ||
               br_field_item(field, row, 0, &item)) {
        (is_map ? br_json_object : br_json_array)(json, key);
        for (size_t i = 0; br_field_item(field, row, i, &item); i++)
            write_field(json, is_map ? item.item.tag : NULL, field->inner, &item);
        br_json_close(json);
    } else if (field->presence != ABSENT_IF_EMPTY) {
        br_json_printf(json, key, "null");
    }
}

void br_row_write_fields(struct br_json *json, const struct br_field *schema, const struct br_row *row)
{
    for (const struct br_field *field = schema; field->name != NULL; field++)
        if (field->presence != ONLY_IN_FILTERS)
            write_field(json, field->name, field, row);
}

void br_row_write(struct br_json *json, const char *key, const struct br_field *schema, const struct br_row *row)
{
    br_json_object(json, key);
    br_row_write_fields(json, schema, row);
    br_json_close(json);
}
