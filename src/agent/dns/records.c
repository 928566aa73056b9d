/* From the catalogue to records; see records.h. */
#include "agent/dns/records.h"

#include "agent/catalog/addresses.h"
#include "agent/catalog/distances.h"
#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

/* From the start of a record in the answer section to its data, and from the data of an SRV record to its target. */
#define DATA_OFFSET 12
#define SRV_TARGET_OFFSET 6

/* The length of a chain of services that name each other as their address. */
#define ALIASES_MAX 4

/* SRV targets may be services again. After this many instances, further targets get no additional records. */
#define VISITS_MAX 20000

/* ------------------------------------------------------------------ names that we make */

/* The domain that was asked, or the main one for PTR. */
static struct bruit_bytes reply_domain(const struct br_dns_reply *reply)
{
    const struct br_dns_name *name = &reply->question.name;
    if (reply->question.type == BR_DNS_PTR)
        return br_dns_name_bytes(&reply->request->zone->domains[0]);
    return br_bytes(name->labels + reply->domain_offset, name->size - reply->domain_offset);
}

/* PREFIX.KIND.DATACENTER.DOMAIN. Returns false if that is no valid host name. */
static bool make_name(const struct br_dns_reply *reply, const char *prefix, const char *kind, struct br_dns_name *out)
{
    const char *const labels[] = {kind, reply->request->zone->datacenter};
    struct br_writer w;
    if (!br_dns_host_parse(out, prefix) || prefix[strlen(prefix) - 1] == '.')
        return false;
    br_writer_init(&w, out->labels, sizeof out->labels);
    (void)br_write_space(&w, out->size - 1u);
    for (size_t i = 0; i < 2; i++) {
        br_write_u8(&w, (uint8_t)strlen(labels[i]));
        br_write_bytes(&w, br_bytes_string(labels[i]));
    }
    br_write_bytes(&w, reply_domain(reply));
    out->size = (uint8_t)br_writer_size(&w);
    return !w.failed;
}

static bool make_address_name(const struct br_dns_reply *reply, const struct bruit_addr *addr, struct br_dns_name *out)
{
    char digits[33];
    struct br_text text;
    br_text_init(&text, digits, sizeof digits);
    br_text_hex(&text, br_addr_ip(addr));
    (void)br_text_end(&text);
    return make_name(reply, digits, "addr", out);
}

/* The catalogue prefers the exact spelling, but resolvers may change the case of a name. */
static const struct br_catalog_node *find_node_in_any_case(const struct br_dns_reply *reply, const char *name)
{
    char lower[BR_DNS_NAME_MAX] = "";
    for (size_t i = 0; name[i] != 0 && i < sizeof lower - 1; i++)
        lower[i] = (char)tolower((unsigned char)name[i]);
    return br_catalog_find_node(reply->request->catalog, lower);
}

/* A node is named by its address if DNS cannot carry its name, or cannot tell it from another node's. */
static bool make_node_name(const struct br_dns_reply *reply, const struct br_catalog_node *node,
                           struct br_dns_name *out)
{
    return (find_node_in_any_case(reply, node->name) == node && make_name(reply, node->name, "node", out)) ||
           make_address_name(reply, &node->addr, out);
}

/* ------------------------------------------------------------------ services */

/* The instances that a question selects, in a random order that is drawn while they are taken. */
struct selection {
    const struct br_catalog_instance **instances;
    uint32_t count;
    struct br_dns_written_set written;
};

/* An external node may have a host name in the place of an address, and its instances inherit that. */
static const char *instance_host(const struct br_catalog_instance *instance)
{
    const char *address = br_instance_address(instance);
    return address[0] == 0 ? instance->node->address : address;
}

/* A host name may lead to any type. */
static bool may_answer(const struct br_catalog_instance *instance, uint16_t type)
{
    struct bruit_addr addr = br_instance_ip(instance), second = br_instance_second_ip(instance, &addr);
    return (type != BR_DNS_A && type != BR_DNS_AAAA) || addr.size == 0 || br_dns_is_wanted_address(&addr, type) ||
           br_dns_is_wanted_address(&second, type);
}

/* Does a partition hide all last known instances, or all those with the family of addresses that was asked for? */
static bool is_answer_hidden(const struct selection *last_known, enum bruit_health worst, uint16_t type)
{
    bool reaches_any = false, hides_answer = false;
    for (uint32_t i = 0; i < last_known->count; i++) {
        const struct br_catalog_instance *instance = last_known->instances[i];
        bool is_reached = instance->health <= worst;
        reaches_any = reaches_any || is_reached;
        hides_answer = hides_answer || (!is_reached && may_answer(instance, type));
    }
    for (uint32_t i = 0; i < last_known->count && hides_answer; i++)
        hides_answer = last_known->instances[i]->health > worst || !may_answer(last_known->instances[i], type);
    return hides_answer || !reaches_any;
}

static void keep_reached(struct selection *selection, enum bruit_health worst)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < selection->count; i++)
        if (selection->instances[i]->health <= worst)
            selection->instances[count++] = selection->instances[i];
    selection->count = count;
}

/* `found` is 0, BRUIT_READ_EMPTY or BRUIT_READ_OUT_OF_REACH. After an error, clients keep their last answer. */
static enum br_dns_rcode gate_instances(const struct br_dns_request *request, uint32_t found)
{
    uint32_t flags = found | (request->zone->serves_stale ? BRUIT_READ_STALE : 0);
    if (br_catalog_gate(request->catalog, BRUIT_READ_SERVICES, flags) != 0)
        return BR_DNS_SERVFAIL;
    return found == BRUIT_READ_EMPTY ? BR_DNS_NXDOMAIN : BR_DNS_NOERROR;
}

static bool is_selected(const struct br_catalog_instance *instance, const struct br_dns_subject *subject)
{
    return subject->tag == NULL || br_instance_has_tag(instance, subject->tag);
}

/*
 * Resolvers ask for both families, and most services have only one. The empty answer for the other one needs no
 * selection: one instance within reach shows that the name exists.
 */
static bool lacks_family(struct br_dns_reply *reply, const struct br_catalog_service *service,
                         const struct br_dns_subject *subject, uint16_t type, enum bruit_health worst)
{
    if ((type != BR_DNS_A && type != BR_DNS_AAAA) || service->host_count > 0 ||
        (type == BR_DNS_A ? service->ipv4_count : service->ipv6_count) > 0)
        return false;
    for (size_t i = 0; i < service->instance_count; i++, reply->visited_count++)
        if (service->instances[i]->health <= worst && is_selected(service->instances[i], subject))
            return true;
    return false;
}

static enum br_dns_rcode select_instances(struct br_dns_reply *reply, const struct br_dns_subject *subject,
                                          uint16_t type, struct selection *out)
{
    const struct br_dns_request *request = reply->request;
    const struct br_catalog_service *service = br_catalog_find_service(request->catalog, subject->name);
    enum bruit_health worst = request->zone->only_passing ? BRUIT_HEALTH_PASSING : BRUIT_HEALTH_WARNING;
    if (service == NULL)
        return gate_instances(request, BRUIT_READ_EMPTY);
    if (lacks_family(reply, service, subject, type, worst))
        return gate_instances(request, 0);
    out->instances = malloc(service->instance_count * sizeof(void *));
    if (out->instances == NULL || !br_dns_init_written_set(&out->written, service->instance_count))
        return BR_DNS_SERVFAIL;
    reply->visited_count += service->instance_count;
    for (size_t i = 0; i < service->instance_count; i++) {
        const struct br_catalog_instance *instance = service->instances[i];
        if (instance->last_health <= worst && is_selected(instance, subject))
            out->instances[out->count++] = instance;
    }
    if (out->count == 0)
        return gate_instances(request, BRUIT_READ_EMPTY);
    bool is_hidden = is_answer_hidden(out, worst, type);
    if (gate_instances(request, is_hidden ? BRUIT_READ_OUT_OF_REACH : 0) != BR_DNS_NOERROR)
        out->count = 0;
    else if (!is_hidden)
        keep_reached(out, worst);
    if (subject->wants_nearest)
        out->count = br_nearest_keep(request->catalog, out->instances, out->count);
    return out->count > 0 ? BR_DNS_NOERROR : BR_DNS_SERVFAIL;
}

static const struct br_catalog_instance *take_instance(struct br_dns_reply *reply, struct selection *selection)
{
    BR_ASSERT(selection->count > 0);
    uint32_t index = br_rng_below(reply->request->rng, selection->count);
    const struct br_catalog_instance *instance = selection->instances[index];
    selection->instances[index] = selection->instances[--selection->count];
    return instance;
}

/* Vault and others may register the service's own name as their address. As in Consul, that means the node's. */
static bool is_own_alias(const struct br_dns_reply *reply, const struct br_catalog_instance *instance, size_t owner)
{
    struct br_dns_name host, asked;
    if (instance->node->addr.size == 0 || !br_dns_host_parse(&host, br_instance_address(instance)))
        return false;
    br_dns_read_written_name(reply, owner, &asked);
    return br_dns_name_equal(&host, &asked);
}

/* Returns the host name of one instance if none has an IP address, and otherwise NULL. */
static const char *add_instance_addresses(struct br_dns_reply *reply, struct selection *selection, size_t owner,
                                          uint16_t type)
{
    uint32_t limit = reply->request->zone->a_record_limit;
    uint32_t end = limit > 0 ? reply->counts[reply->section] + limit : UINT32_MAX;
    const char *host = NULL;
    bool has_address = false;
    while (selection->count > 0 && !reply->is_truncated && reply->counts[reply->section] < end) {
        const struct br_catalog_instance *instance = take_instance(reply, selection);
        struct bruit_addr addr = br_instance_ip(instance);
        struct br_dns_name name;
        if (addr.size == 0 && is_own_alias(reply, instance, owner))
            addr = instance->node->addr;
        has_address = has_address || addr.size != 0;
        if (br_dns_is_wanted_address(&addr, type))
            br_dns_add_unique_record(reply, &selection->written, owner, br_dns_address_type(&addr), br_addr_ip(&addr));
        else if (!has_address && host == NULL && br_dns_host_parse(&name, instance_host(instance)))
            host = instance_host(instance);
        struct bruit_addr second = br_instance_second_ip(instance, &addr);
        if (second.size != addr.size && br_dns_is_wanted_address(&second, type) && reply->counts[reply->section] < end)
            br_dns_add_unique_record(reply, &selection->written, owner, br_dns_address_type(&second),
                                     br_addr_ip(&second));
    }
    return has_address ? NULL : host;
}

static bool make_target(const struct br_dns_reply *reply, const struct br_catalog_instance *instance,
                        struct br_dns_name *out)
{
    if ((br_instance_address(instance)[0] == 0 && instance->node->addr.size != 0) ||
        is_own_alias(reply, instance, BR_DNS_QUESTION_NAME))
        return make_node_name(reply, instance->node, out);
    struct bruit_addr addr = br_instance_ip(instance);
    return addr.size != 0 ? make_address_name(reply, &addr, out) : br_dns_host_parse(out, instance_host(instance));
}

/* RFC 2782 forbids pointers in the target, and some clients refuse them. */
static void add_srv_records(struct br_dns_reply *reply, struct selection *selection)
{
    uint32_t limit = reply->request->zone->srv_record_limit;
    uint32_t end = limit > 0 ? reply->counts[reply->section] + limit : UINT32_MAX;
    while (selection->count > 0 && !reply->is_truncated && reply->counts[reply->section] < end) {
        const struct br_catalog_instance *instance = take_instance(reply, selection);
        struct br_decoded_service space;
        const struct bruit_service *service = br_instance_decode(instance, &space);
        uint8_t data[SRV_TARGET_OFFSET + BR_DNS_NAME_MAX];
        struct br_dns_name target;
        if (!make_target(reply, instance, &target))
            continue;
        br_store_u16(data, 1); /* the priority */
        br_store_u16(data + 2,
                     instance->health == BRUIT_HEALTH_PASSING ? service->weight_passing : service->weight_warning);
        br_store_u16(data + 4, service->port);
        memcpy(data + SRV_TARGET_OFFSET, target.labels, target.size);
        br_dns_add_unique_record(reply, &selection->written, BR_DNS_QUESTION_NAME, BR_DNS_SRV,
                                 br_bytes(data, SRV_TARGET_OFFSET + (size_t)target.size));
        /* No flag sends the client of a sample to TCP, so this answer must have room for the targets' addresses. */
        size_t needed = DATA_OFFSET + SRV_TARGET_OFFSET + (size_t)target.size +
                        (reply->counts[BR_DNS_ANSWER] + 1u) * (DATA_OFFSET + (size_t)br_instance_ip(instance).size);
        bool is_datagram = br_writer_size(&reply->w) + br_writer_room(&reply->w) <= BR_DNS_POINTER_MAX;
        if (reply->request->zone->samples_services && is_datagram && br_writer_room(&reply->w) < needed)
            return;
    }
}

/* ------------------------------------------------------------------ one name */

/* Lets the answers stand for all, if there are more than `earlier_count`. With none, the client must try TCP. */
static void accept_sample(struct br_dns_reply *reply, uint16_t earlier_count)
{
    if (reply->request->zone->samples_services && reply->counts[BR_DNS_ANSWER] > earlier_count)
        reply->is_truncated = false;
}

struct lookup {
    enum br_dns_rcode rcode;
    const char *alias; /* the host name that stands for a service, or NULL */
};

static struct lookup add_service(struct br_dns_reply *reply, const struct br_dns_subject *subject, size_t owner,
                                 uint16_t type)
{
    struct selection selection = {0};
    uint16_t earlier_count = reply->counts[BR_DNS_ANSWER];
    struct lookup result = {.rcode = select_instances(reply, subject, type, &selection)};
    if (type == BR_DNS_SRV)
        add_srv_records(reply, &selection);
    else if (!subject->is_only_srv &&
             (type == BR_DNS_A || type == BR_DNS_AAAA || type == BR_DNS_ANY || type == BR_DNS_CNAME))
        result.alias = add_instance_addresses(reply, &selection, owner, type);
    accept_sample(reply, earlier_count);
    free((void *)selection.instances);
    free(selection.written.offsets);
    return result;
}

static struct lookup add_node(struct br_dns_reply *reply, const char *name, size_t owner, uint16_t type)
{
    const struct br_catalog_node *node = find_node_in_any_case(reply, name);
    const struct br_catalog *catalog = reply->request->catalog;
    struct br_dns_name host;
    if (node == NULL || catalog->is_name_lost) {
        bool may_exist = br_catalog_gate(catalog, BRUIT_READ_MEMBERS, BRUIT_READ_EMPTY) != 0;
        return (struct lookup){.rcode = may_exist ? BR_DNS_SERVFAIL : BR_DNS_NXDOMAIN};
    }
    if (node->addr.size == 0 && type != BR_DNS_TXT && type != BR_DNS_SRV && br_dns_host_parse(&host, node->address))
        return (struct lookup){.alias = node->address};
    br_dns_add_address(reply, owner, type, &node->addr);
    if (owner == BR_DNS_QUESTION_NAME && (type == BR_DNS_TXT || type == BR_DNS_ANY))
        for (size_t i = 0; i < node->meta_count && !reply->is_truncated; i++)
            br_dns_add_metadata(reply, owner, &node->meta[i]);
    return (struct lookup){0};
}

/* Adds the records of the question, or those of the target of one of its records. */
static struct lookup add_subject(struct br_dns_reply *reply, const struct br_dns_subject *subject, size_t owner,
                                 uint16_t type)
{
    switch (subject->kind) {
    case BR_DNS_SERVICE: return add_service(reply, subject, owner, type);
    case BR_DNS_NODE: return add_node(reply, subject->name, owner, type);
    case BR_DNS_ADDRESS: br_dns_add_address(reply, owner, type, &subject->addr); return (struct lookup){0};
    case BR_DNS_UNKNOWN: return (struct lookup){.rcode = BR_DNS_NXDOMAIN};
    default: return (struct lookup){0};
    }
}

/* Adds a CNAME and the records of its target, until the chain ends, leaves our domains or comes back to itself.
 * Returns the rcode of the last name (RFC 6604). */
static enum br_dns_rcode follow_aliases(struct br_dns_reply *reply, const char *alias)
{
    size_t owners[ALIASES_MAX + 1] = {BR_DNS_QUESTION_NAME};
    uint16_t type = reply->question.type;
    for (size_t depth = 1; alias != NULL && depth <= ALIASES_MAX; depth++) {
        struct br_dns_name target, earlier;
        struct br_dns_subject subject;
        bool is_host = br_dns_host_parse(&target, alias);
        BR_ASSERT(is_host);
        /* The same name has SRV records, which a cache would lose for as long as it holds the CNAME. */
        uint32_t ttl_s = reply->ttl_s;
        reply->ttl_s = 0;
        owners[depth] = br_dns_add_record(reply, owners[depth - 1], BR_DNS_CNAME, br_dns_name_bytes(&target));
        reply->ttl_s = ttl_s;
        if (owners[depth] == 0 || type == BR_DNS_CNAME)
            return BR_DNS_NOERROR;
        for (size_t i = 0; i < depth; i++) {
            br_dns_read_written_name(reply, owners[i], &earlier);
            if (br_dns_name_equal(&earlier, &target))
                return BR_DNS_NOERROR;
        }
        br_dns_zone_classify(reply->request->zone, &target, type, &subject);
        if (subject.kind == BR_DNS_OUTSIDE)
            reply->foreign_name = target;
        struct lookup result = add_subject(reply, &subject, owners[depth], type);
        if (result.rcode != BR_DNS_NOERROR)
            return result.rcode;
        alias = result.alias;
    }
    return BR_DNS_NOERROR;
}

enum br_dns_rcode br_dns_write_foreign_addresses(struct br_dns_reply *reply, struct bruit_bytes response)
{
    struct br_dns_reader reader;
    struct br_dns_question question;
    struct br_dns_record record;
    BR_ASSERT(reply->section == BR_DNS_ANSWER);
    size_t owner = br_writer_size(&reply->w) - reply->foreign_name.size; /* the CNAME is the last record */
    if (br_dns_open(&reader, response) != 0 || !br_dns_next_question(&reader, &question) ||
        !br_dns_name_equal(&question.name, &reply->foreign_name))
        return BR_DNS_NOERROR;
    uint16_t earlier_count = reply->counts[BR_DNS_ANSWER];
    reply->is_truncated = (reader.flags & BR_DNS_TRUNCATED) != 0;
    for (size_t i = 0; i < reader.answer_count && br_dns_next_record(&reader, &record); i++) {
        reply->ttl_s = record.ttl < reply->ttl_s ? record.ttl : reply->ttl_s;
        if (record.type == BR_DNS_A || record.type == BR_DNS_AAAA)
            (void)br_dns_add_record(reply, owner, record.type, record.data);
    }
    accept_sample(reply, earlier_count);
    return (reader.flags & BR_DNS_RCODE) == BR_DNS_NXDOMAIN ? BR_DNS_NXDOMAIN : BR_DNS_NOERROR;
}

/* Adds the addresses of the SRV records that begin at `offset`: for each target all of them, or none. */
static void add_target_addresses(struct br_dns_reply *reply, size_t offset)
{
    struct br_dns_written_set done;
    size_t end = br_writer_size(&reply->w);
    if (!br_dns_init_written_set(&done, reply->counts[BR_DNS_ANSWER]))
        return;
    reply->section = BR_DNS_ADDITIONAL;
    while (offset < end && !reply->is_truncated && reply->visited_count < VISITS_MAX) {
        struct br_dns_name target;
        struct br_dns_subject subject;
        size_t owner = offset + DATA_OFFSET + SRV_TARGET_OFFSET, size = br_writer_size(&reply->w);
        uint16_t count = reply->counts[BR_DNS_ADDITIONAL];
        br_dns_read_written_name(reply, owner, &target);
        offset = owner + target.size;
        uint16_t *slot = br_dns_find_written(reply, &done, br_dns_name_bytes(&target));
        if (*slot != 0)
            continue;
        *slot = (uint16_t)owner;
        br_dns_zone_classify(reply->request->zone, &target, BR_DNS_ANY, &subject);
        (void)add_subject(reply, &subject, owner, BR_DNS_ANY);
        if (reply->is_truncated) {
            br_writer_rewind(&reply->w, size);
            reply->counts[BR_DNS_ADDITIONAL] = count;
        }
    }
    reply->is_truncated = false; /* a client can ask for the missing addresses (RFC 2181, section 9) */
    free(done.offsets);
}

/* ------------------------------------------------------------------ the question */

static bool ends_in_labels(const char *name, const char *labels)
{
    size_t size = strlen(name), ending = strlen(labels);
    return size > ending && name[size - ending - 1] == '.' && strcasecmp(name + size - ending, labels) == 0;
}

/*
 * NXDOMAIN also denies all names below a name (RFC 8020), and resolvers ask for those above first (RFC 9156). Nodes and
 * tags may contain dots, and _NAME._TAG has two labels. Cost: linear in the nodes, or in the service's instances.
 */
static bool has_names_below(const struct br_dns_reply *reply, const struct br_dns_subject *subject)
{
    const struct br_catalog *catalog = reply->request->catalog;
    for (size_t i = 0; subject->kind == BR_DNS_NODE && i < catalog->node_count; i++)
        if (ends_in_labels(catalog->nodes[i]->name, subject->name))
            return true;
    if (subject->kind != BR_DNS_SERVICE)
        return false;
    if (subject->tag == NULL)
        return subject->name == subject->text && subject->name[0] == '_';
    const struct br_catalog_service *service = br_catalog_find_service(catalog, subject->name);
    for (size_t i = 0, count; service != NULL && i < service->instance_count; i++) {
        const char *tag = br_instance_tags(service->instances[i], &count);
        for (; count-- > 0; tag = br_service_next_text(tag))
            if (ends_in_labels(tag, subject->tag))
                return true;
    }
    return false;
}

static enum br_dns_rcode answer_name(struct br_dns_reply *reply, const struct br_dns_subject *subject)
{
    size_t start = br_writer_size(&reply->w);
    if (subject->kind == BR_DNS_SERVICE)
        reply->ttl_s = br_dns_zone_service_ttl(reply->request->zone, subject->name);
    struct lookup result = add_subject(reply, subject, BR_DNS_QUESTION_NAME, reply->question.type);
    if (result.rcode == BR_DNS_NXDOMAIN && has_names_below(reply, subject))
        return BR_DNS_NOERROR;
    if (result.alias != NULL)
        return follow_aliases(reply, result.alias);
    if (reply->question.type == BR_DNS_SRV && reply->counts[BR_DNS_ANSWER] > 0 && !reply->is_truncated)
        add_target_addresses(reply, start);
    return result.rcode;
}

/* Each agent names itself as the server of the domain. */
static enum br_dns_rcode answer_apex(struct br_dns_reply *reply)
{
    const struct br_catalog_node *self = reply->request->catalog->self;
    struct br_dns_name name;
    if (reply->question.type == BR_DNS_SOA) {
        br_dns_add_soa(reply);
        reply->section = BR_DNS_AUTHORITY;
    } else if (reply->question.type != BR_DNS_NS) {
        return BR_DNS_NOERROR;
    }
    if (self == NULL || !make_node_name(reply, self, &name))
        return BR_DNS_NOERROR;
    reply->ttl_s = reply->request->zone->node_ttl_s;
    size_t owner = br_dns_add_record(reply, BR_DNS_QUESTION_NAME, BR_DNS_NS, br_dns_name_bytes(&name));
    reply->section = BR_DNS_ADDITIONAL;
    if (owner != 0)
        br_dns_add_address(reply, owner, BR_DNS_ANY, &self->addr);
    return BR_DNS_NOERROR;
}

/* A node's name is better than a service's. */
static bool find_name_of_holder(const struct br_dns_reply *reply, const struct bruit_addr *addr, bool has_failed,
                                struct br_dns_name *out)
{
    const struct br_catalog *catalog = reply->request->catalog;
    const struct br_catalog_instance *holder;
    for (size_t position = 0; (holder = br_addresses_next(catalog, addr, &position)) != NULL;) {
        if (holder->node->is_failed != has_failed)
            continue;
        if (br_instance_id(holder)[0] == 0)
            return make_node_name(reply, holder->node, out);
        if (make_name(reply, br_catalog_find_service(catalog, br_instance_name(holder))->name, "service", out))
            return true;
    }
    return false;
}

/* A failed member stays listed for days, while a cloud gives its address to the next host. */
static bool find_name_of_address(const struct br_dns_reply *reply, const struct bruit_addr *addr,
                                 struct br_dns_name *out)
{
    return find_name_of_holder(reply, addr, false, out) || find_name_of_holder(reply, addr, true, out);
}

static enum br_dns_rcode answer_reverse(struct br_dns_reply *reply, const struct bruit_addr *addr)
{
    struct br_dns_name name;
    /* Most addresses are not ours, and must still get to the recursors. */
    bool is_in_doubt = reply->request->zone->recursor_count == 0 &&
                       br_catalog_gate(reply->request->catalog, BRUIT_READ_MEMBERS, BRUIT_READ_EMPTY) != 0;
    if (addr->size == 0 || reply->request->catalog->is_name_lost || !find_name_of_address(reply, addr, &name))
        return is_in_doubt ? BR_DNS_SERVFAIL : BR_DNS_NXDOMAIN;
    (void)br_dns_add_record(reply, BR_DNS_QUESTION_NAME, BR_DNS_PTR, br_dns_name_bytes(&name));
    return BR_DNS_NOERROR;
}

enum br_dns_rcode br_dns_write_records(struct br_dns_reply *reply, const struct br_dns_subject *subject)
{
    BR_ASSERT(subject->kind != BR_DNS_OUTSIDE);
    reply->domain_offset = subject->domain_offset;
    if (reply->request->zone->samples_services && subject->kind != BR_DNS_SERVICE)
        reply->answer_limit = 0; /* a sample of a node's metadata is of no use */
    reply->ttl_s = reply->request->zone->node_ttl_s;
    enum br_dns_rcode rcode = subject->kind == BR_DNS_APEX      ? answer_apex(reply)
                              : subject->kind == BR_DNS_REVERSE ? answer_reverse(reply, &subject->addr)
                                                                : answer_name(reply, subject);
    if ((reply->counts[BR_DNS_ANSWER] == 0 || rcode == BR_DNS_NXDOMAIN) && !reply->is_truncated &&
        rcode != BR_DNS_SERVFAIL) {
        reply->section = BR_DNS_AUTHORITY;
        br_dns_add_soa(reply);
    }
    return rcode;
}
