/* The settings of the DNS server, and the meaning of names; see zone.h. */
#include "agent/dns/zone.h"

#include "base/check.h"
#include "codec/addr.h"
#include "text/why.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

/* Leaves room for the longest name that we make: 32 digits, "addr" and a datacenter. */
#define DOMAIN_MAX 128

#define DEFAULT_RECURSOR_TIMEOUT_MS 2000

struct ttl_rule {
    char name[BR_DNS_LABEL_MAX + 1];
    size_t compared_size; /* with the final zero for a whole name, without it for a prefix */
    uint32_t ttl_s;
};

/* ------------------------------------------------------------------ settings */

bool br_dns_host_parse(struct br_dns_name *out, const char *text)
{
    for (const char *at = text; *at != 0; at++)
        if (!isalnum((unsigned char)*at) && *at != '-' && *at != '_' && *at != '.')
            return false;
    return text[0] != 0 && br_dns_name_parse(out, text) == 0;
}

/* A TTL has 31 bits (RFC 2181, section 8). */
static uint32_t clamped(int64_t number)
{
    return number < 0 ? 0 : number > INT32_MAX ? INT32_MAX : (uint32_t)number;
}

static int add_domain(struct br_dns_zone *zone, const char *flag, const char *text, char why[BR_WHY_MAX])
{
    struct br_dns_name domain;
    BR_ASSERT(zone->domains[1].size == 0);
    if (!br_dns_host_parse(&domain, text) || domain.size > DOMAIN_MAX)
        return br_why(why, BRUIT_EINVAL,
                      "%s: '%.140s' is not a domain of at most %d characters: write it like consul or example.internal",
                      flag, text, DOMAIN_MAX - 2);
    zone->domains[zone->domains[0].size == 0 ? 0 : 1] = domain;
    return 0;
}

static int set_datacenter(struct br_dns_zone *zone, const char *text, char why[BR_WHY_MAX])
{
    struct br_dns_name name;
    if (!br_dns_host_parse(&name, text) || strchr(text, '.') != NULL)
        return br_why(why, BRUIT_EINVAL,
                      "-datacenter: '%.100s' cannot be a part of DNS names: use 1 to 63 letters, digits, '-' and '_'",
                      text);
    memcpy(zone->datacenter, text, strlen(text) + 1);
    return 0;
}

static int add_recursor(struct br_dns_zone *zone, const char *text, char why[BR_WHY_MAX])
{
    struct bruit_addr addr;
    if (br_addr_parse(&addr, text, 53) != 0 || br_addr_is_unspecified(&addr) || addr.port == 0)
        return br_why(why, BRUIT_EINVAL,
                      "-recursor: '%.100s' is not the IP address of a server: write it like 10.0.0.2 or 10.0.0.2:53",
                      text);
    if (zone->recursor_count == BR_DNS_RECURSORS_MAX)
        return br_why(why, BRUIT_EINVAL, "-recursor: name at most %d servers", BR_DNS_RECURSORS_MAX);
    zone->recursors[zone->recursor_count++] = br_addr_unmapped(&addr);
    return 0;
}

static int add_ttl_rule(struct br_dns_zone *zone, const char *text, char why[BR_WHY_MAX])
{
    struct ttl_rule rule = {0};
    struct bruit_bytes name, value;
    bruit_time ttl;
    if (!br_pair_split(text, &name, &value) || name.size > BR_DNS_LABEL_MAX ||
        br_duration_parse(&ttl, (const char *)value.data, why) != 0)
        return br_why(
            why, BRUIT_EINVAL,
            "dns_config.service_ttl: '%.100s' is not a service with a duration: write it like {\"web\": \"10s\"}",
            text);
    memcpy(rule.name, name.data, name.size);
    rule.compared_size = rule.name[name.size - 1] == '*' ? name.size - 1 : name.size + 1;
    rule.ttl_s = clamped((int64_t)(ttl / BRUIT_SECOND));
    br_blob_add(&zone->service_ttls, br_bytes(&rule, sizeof rule));
    if (!zone->service_ttls.failed)
        return 0;
    return br_why(why, BRUIT_ENOMEM, "out of memory");
}

int br_dns_zone_init(struct br_dns_zone *zone, const struct br_options *options, char why[BR_WHY_MAX])
{
    uint64_t timeout_ms = options->dns_recursor_timeout / BRUIT_MILLISECOND;
    *zone = (struct br_dns_zone){
        .only_passing = options->dns_only_passing,
        .serves_stale = options->dns_serve_stale,
        .prefers_near = options->dns_prefer_zone,
        .samples_services = options->dns_samples_services,
        .node_ttl_s = clamped((int64_t)(options->dns_node_ttl / BRUIT_SECOND)),
        .negative_ttl_s = clamped(options->dns_soa_min_ttl),
        .a_record_limit = clamped(options->dns_a_record_limit),
        .srv_record_limit = clamped(options->dns_srv_record_limit),
        .udp_answer_limit = clamped(options->dns_udp_answer_limit),
        .recursor_timeout_ms = timeout_ms > 0 ? timeout_ms : DEFAULT_RECURSOR_TIMEOUT_MS,
    };
    int error = add_domain(zone, "-domain", options->domain, why);
    if (error == 0 && options->alt_domain != NULL && options->alt_domain[0] != 0)
        error = add_domain(zone, "-alt-domain", options->alt_domain, why);
    if (error == 0)
        error = set_datacenter(zone, options->datacenter, why);
    for (size_t i = 0; error == 0 && i < options->recursors.count; i++)
        error = add_recursor(zone, options->recursors.items[i], why);
    for (size_t i = 0; error == 0 && i < options->dns_service_ttl.count; i++)
        error = add_ttl_rule(zone, options->dns_service_ttl.items[i], why);
    if (error != 0)
        br_dns_zone_fini(zone);
    return error;
}

void br_dns_zone_fini(struct br_dns_zone *zone)
{
    br_blob_release(&zone->service_ttls);
}

uint32_t br_dns_zone_service_ttl(const struct br_dns_zone *zone, const char *service)
{
    const struct ttl_rule *rules = (const void *)zone->service_ttls.data, *best = NULL;
    BR_ASSERT(zone->service_ttls.size % sizeof *rules == 0);
    for (size_t i = 0; i < zone->service_ttls.size / sizeof *rules; i++)
        if (strncasecmp(rules[i].name, service, rules[i].compared_size) == 0 &&
            (best == NULL || rules[i].compared_size >= best->compared_size))
            best = &rules[i];
    return best != NULL ? best->ttl_s : 0;
}

/* ------------------------------------------------------------------ names */

/* Writes the labels in front of the domain as text. Returns false if one contains a dot or a zero byte. */
static bool write_prefix(struct br_dns_subject *subject, const struct br_dns_name *name)
{
    size_t size = subject->domain_offset;
    BR_ASSERT(size > 0 && size < name->size);
    for (size_t at = 1, label_end = 1u + name->labels[0]; at < size; at++) {
        uint8_t byte = name->labels[at];
        subject->text[at - 1] = (char)(at == label_end ? '.' : byte);
        if (at == label_end)
            label_end += 1u + byte;
        else if (byte == 0 || byte == '.')
            return false;
    }
    subject->text[size - 1] = 0;
    return true;
}

/* Removes the last label if it is `word`, and not the only one. */
static bool strip_label(char *text, const char *word)
{
    char *dot = strrchr(text, '.');
    if (dot == NULL || strcasecmp(dot + 1, word) != 0)
        return false;
    *dot = 0;
    return true;
}

/* Removes our datacenter from the end, written as DC or DC.dc. A text that is only that becomes "dc", a branch. */
static void strip_datacenter(char *text, const char *datacenter)
{
    char labelled[BR_DNS_LABEL_MAX + sizeof ".dc"];
    size_t size = strlen(text), ending = (size_t)snprintf(labelled, sizeof labelled, "%s.dc", datacenter);
    if (strcasecmp(text, labelled) == 0)
        memcpy(text, "dc", sizeof "dc");
    else if (size > ending && text[size - ending - 1] == '.' && strcasecmp(text + size - ending, labelled) == 0)
        text[size - ending - 1] = 0;
    else
        (void)strip_label(text, datacenter);
}

/* _NAME._TAG (RFC 2782), where the tag "tcp" stands for any. */
static bool parse_underscored(struct br_dns_subject *subject)
{
    char *dot = strchr(subject->text, '.');
    if (subject->text[0] != '_' || dot == NULL || dot[1] != '_' || strchr(dot + 1, '.') != NULL)
        return false;
    *dot = 0;
    subject->name = subject->text + 1;
    subject->tag = strcasecmp(dot + 2, "tcp") == 0 ? NULL : dot + 2;
    return true;
}

/* [TAG.]NAME, where the tag may contain dots. */
static void parse_tagged(struct br_dns_subject *subject)
{
    char *dot = strrchr(subject->text, '.');
    if (dot == NULL)
        return;
    *dot = 0;
    subject->tag = subject->text;
    subject->name = dot + 1;
}

static void parse_hex_address(struct bruit_addr *out, const char *digits)
{
    size_t count = strspn(digits, "0123456789abcdefABCDEF");
    if (digits[count] != 0 || (count != 8 && count != 32))
        return;
    out->size = (uint8_t)(count / 2);
    for (size_t i = 0; i < count; i++) {
        int value = digits[i] <= '9' ? digits[i] - '0' : (digits[i] | 0x20) - 'a' + 10;
        out->ip[i / 2] = (uint8_t)(out->ip[i / 2] << 4 | value);
    }
}

static enum br_dns_subject_kind parse_prefix(struct br_dns_subject *subject, const struct br_dns_zone *zone)
{
    const char *const branches[] = {"service", "query", "node", "addr", "dc", zone->datacenter};
    subject->name = subject->text;
    for (size_t i = 0; i < sizeof branches / sizeof branches[0]; i++)
        if (strcasecmp(subject->text, branches[i]) == 0)
            return BR_DNS_BRANCH;
    bool is_query = strip_label(subject->text, "query");
    subject->wants_nearest = is_query || zone->prefers_near;
    if (is_query || strip_label(subject->text, "service")) {
        if (!parse_underscored(subject))
            parse_tagged(subject);
        return BR_DNS_SERVICE;
    }
    if (strip_label(subject->text, "node"))
        return BR_DNS_NODE;
    if (strip_label(subject->text, "addr")) {
        parse_hex_address(&subject->addr, subject->text);
        return BR_DNS_ADDRESS;
    }
    if (subject->text[0] == '_' && strchr(subject->text, '.') == NULL)
        return BR_DNS_BRANCH;
    subject->is_only_srv = true;
    return parse_underscored(subject) ? BR_DNS_SERVICE : BR_DNS_UNKNOWN;
}

/* Four decimal numbers, the last byte first. */
static void parse_reverse_ipv4(struct bruit_addr *out, const char *text)
{
    struct bruit_addr reversed;
    if (br_addr_parse_ip(&reversed, text) != 0 || reversed.size != 4)
        return;
    out->size = 4;
    for (size_t i = 0; i < 4; i++)
        out->ip[i] = reversed.ip[3 - i];
}

/* 32 hexadecimal digits with dots between them, the last digit first. */
static void parse_reverse_ipv6(struct bruit_addr *out, const char *text)
{
    char digits[33] = "";
    if (strlen(text) != 63)
        return;
    for (size_t i = 0; i < 32; i++) {
        if (i > 0 && text[2 * i - 1] != '.')
            return;
        digits[31 - i] = text[2 * i];
    }
    parse_hex_address(out, digits);
}

static enum br_dns_subject_kind parse_reverse(struct br_dns_subject *subject, const struct br_dns_name *name)
{
    static const struct br_dns_name ipv4 = {14, "\7in-addr\4arpa"}, ipv6 = {10, "\3ip6\4arpa"};
    bool is_ipv4 = br_dns_name_is_below(name, &ipv4);
    if (!is_ipv4 && !br_dns_name_is_below(name, &ipv6))
        return BR_DNS_OUTSIDE;
    subject->domain_offset = (size_t)name->size - (is_ipv4 ? ipv4.size : ipv6.size);
    if (write_prefix(subject, name))
        (is_ipv4 ? parse_reverse_ipv4 : parse_reverse_ipv6)(&subject->addr, subject->text);
    return BR_DNS_REVERSE;
}

void br_dns_zone_classify(const struct br_dns_zone *zone, const struct br_dns_name *name, uint16_t type,
                          struct br_dns_subject *out)
{
    size_t domain_size = 0; /* the longer domain wins, since it may lie in the other */
    for (const struct br_dns_name *domain = zone->domains; domain < zone->domains + 2; domain++)
        if (domain->size > domain_size && (br_dns_name_is_below(name, domain) || br_dns_name_equal(name, domain)))
            domain_size = domain->size;
    *out = (struct br_dns_subject){.kind = BR_DNS_UNKNOWN, .domain_offset = name->size - domain_size};
    if (domain_size == 0) {
        out->kind = type == BR_DNS_PTR ? parse_reverse(out, name) : BR_DNS_OUTSIDE;
    } else if (out->domain_offset == 0) {
        out->kind = BR_DNS_APEX;
    } else if (write_prefix(out, name)) {
        strip_datacenter(out->text, zone->datacenter);
        out->kind = parse_prefix(out, zone);
    }
}
