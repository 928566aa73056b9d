/* Adds single records to a reply; see reply.h. */
#include "agent/dns/reply.h"

#include "base/check.h"
#include "codec/addr.h"

#include <stdlib.h>
#include <strings.h>

#define POINTER 0xc000u

/* A record has at least 16 bytes. */
#define RECORDS_MAX (BR_DNS_MESSAGE_MAX / 16)

void br_dns_read_written_name(const struct br_dns_reply *reply, size_t offset, struct br_dns_name *out)
{
    const uint8_t *labels = reply->w.start + offset;
    size_t size = 0;
    while (labels[size] != 0)
        size += 1u + labels[size];
    BR_ASSERT(size < BR_DNS_NAME_MAX);
    out->size = (uint8_t)(size + 1);
    memcpy(out->labels, labels, out->size);
}

static void write_name_again(struct br_dns_reply *reply, size_t offset)
{
    struct br_dns_name name;
    if (offset <= BR_DNS_POINTER_MAX) {
        br_write_u16(&reply->w, (uint16_t)(POINTER | offset));
        return;
    }
    br_dns_read_written_name(reply, offset, &name);
    br_write_bytes(&reply->w, br_dns_name_bytes(&name));
}

size_t br_dns_add_record(struct br_dns_reply *reply, size_t owner, uint16_t type, struct bruit_bytes data)
{
    size_t start = br_writer_size(&reply->w);
    BR_ASSERT(owner < start);
    write_name_again(reply, owner);
    size_t offset = br_dns_begin_data(&reply->w, type, reply->ttl_s);
    br_write_bytes(&reply->w, data);
    br_dns_end_data(&reply->w, offset);
    bool is_answer = reply->section == BR_DNS_ANSWER;
    if (reply->w.failed ||
        (is_answer && reply->answer_limit > 0 && reply->counts[BR_DNS_ANSWER] == reply->answer_limit)) {
        br_writer_rewind(&reply->w, start);
        reply->is_truncated = true;
        return 0;
    }
    reply->counts[reply->section]++;
    return offset;
}

uint16_t br_dns_address_type(const struct bruit_addr *addr)
{
    return addr->size == 4 ? BR_DNS_A : BR_DNS_AAAA;
}

bool br_dns_is_wanted_address(const struct bruit_addr *addr, uint16_t type)
{
    return addr->size != 0 && (type == BR_DNS_ANY || type == br_dns_address_type(addr));
}

void br_dns_add_address(struct br_dns_reply *reply, size_t owner, uint16_t type, const struct bruit_addr *addr)
{
    if (br_dns_is_wanted_address(addr, type))
        (void)br_dns_add_record(reply, owner, br_dns_address_type(addr), br_addr_ip(addr));
}

void br_dns_add_soa(struct br_dns_reply *reply)
{
    uint8_t data[48];
    struct br_writer w;
    size_t domain = BR_DNS_QUESTION_NAME + reply->domain_offset;
    reply->ttl_s = reply->request->zone->negative_ttl_s;
    /* Serial, refresh, retry, expiry and minimum. Only secondary servers would use the first four. */
    const uint32_t numbers[] = {reply->request->now_s, 3600, 600, 86400, reply->ttl_s};
    br_writer_init(&w, data, sizeof data);
    br_write_bytes(&w, br_bytes_text("\2ns"));
    br_write_u16(&w, (uint16_t)(POINTER | domain));
    br_write_bytes(&w, br_bytes_text("\12hostmaster"));
    br_write_u16(&w, (uint16_t)(POINTER | domain));
    for (size_t i = 0; i < 5; i++)
        br_write_u32(&w, numbers[i]);
    (void)br_dns_add_record(reply, domain, BR_DNS_SOA, br_writer_bytes(&w));
}

/* "key=value" with the quoting of RFC 1464, in strings of 255 bytes. As in Consul, "rfc1035-" hides the key. */
void br_dns_add_metadata(struct br_dns_reply *reply, size_t owner, const struct bruit_service_pair *pair)
{
    struct br_blob text = BR_BLOB_EMPTY, data = BR_BLOB_EMPTY;
    if (strncasecmp(pair->key, "rfc1035-", 8) != 0) {
        for (const char *at = pair->key; *at != 0; at++)
            br_blob_printf(&text, "%s%c", strchr("`= ", *at) != NULL ? "`" : "", *at);
        br_blob_text(&text, "=");
    }
    br_blob_text(&text, pair->value);
    struct br_reader in;
    br_reader_init(&in, br_blob_bytes(&text));
    do {
        uint8_t size = (uint8_t)(br_reader_left(&in) < 255 ? br_reader_left(&in) : 255);
        br_blob_add(&data, br_bytes(&size, 1));
        br_blob_add(&data, br_read_bytes(&in, size));
    } while (br_reader_left(&in) > 0);
    if (!text.failed && !data.failed)
        (void)br_dns_add_record(reply, owner, BR_DNS_TXT, br_blob_bytes(&data));
    br_blob_release(&text);
    br_blob_release(&data);
}

/* ------------------------------------------------------------------ duplicates */

bool br_dns_init_written_set(struct br_dns_written_set *set, size_t count)
{
    for (set->mask = 7; set->mask / 2 < count && set->mask / 2 < RECORDS_MAX;)
        set->mask = set->mask * 2 + 1;
    set->offsets = calloc(set->mask + 1, sizeof *set->offsets);
    return set->offsets != NULL;
}

uint16_t *br_dns_find_written(const struct br_dns_reply *reply, const struct br_dns_written_set *set,
                              struct bruit_bytes bytes)
{
    uint32_t hash = 2166136261u; /* FNV-1a */
    for (size_t i = 0; i < bytes.size; i++)
        hash = (hash ^ bytes.data[i]) * 16777619u;
    for (hash ^= hash >> 16;; hash++) {
        uint16_t *slot = &set->offsets[hash & set->mask];
        if (*slot == 0 || (*slot + bytes.size <= br_writer_size(&reply->w) &&
                           memcmp(reply->w.start + *slot, bytes.data, bytes.size) == 0))
            return slot;
    }
}

void br_dns_add_unique_record(struct br_dns_reply *reply, const struct br_dns_written_set *set, size_t owner,
                              uint16_t type, struct bruit_bytes data)
{
    uint16_t *slot = br_dns_find_written(reply, set, data);
    if (*slot == 0)
        *slot = (uint16_t)br_dns_add_record(reply, owner, type, data);
}
