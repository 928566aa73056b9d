/* Entries as bytes; see record.h. */
#include "agent/history/record.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "base/siphash.h"

#include <stddef.h>

#define HEAD_SIZE 23
#define AT(field) offsetof(struct br_history_entry, field)
#define COUNT_OF(table) (sizeof(table) / sizeof(table)[0])

const char *const br_history_kinds[] = {"member", "service", "key", "request", "security", "agent", "evidence", NULL};

static const size_t numbers[] = {AT(earliest_ms), AT(written_ms), AT(count), AT(replaces), AT(instance_count)};

static const struct {
    size_t offset, size_max;
} texts[] = {
    {AT(action), 128},
    {AT(member), BRUIT_NAME_MAX},
    {AT(service), BR_HISTORY_NAME_MAX},
    {AT(instance), BR_HISTORY_NAME_MAX},
    {AT(key), BR_HISTORY_NAME_MAX},
    {AT(health), 16},
    {AT(was), 16},
    {AT(by), BRUIT_NAME_MAX},
    {AT(detail), BR_HISTORY_TEXT_MAX},
    {AT(token), 128},
    {AT(client), 128},
    {AT(name_filter), BR_HISTORY_FILTER_SIZE},
};

static void write_sized(struct br_writer *w, struct bruit_bytes text)
{
    br_write_u16(w, (uint16_t)text.size);
    br_write_bytes(w, text);
}

static struct bruit_bytes read_sized(struct br_reader *r)
{
    return br_read_bytes(r, br_read_u16(r));
}

struct bruit_bytes br_history_encode(const struct br_history_entry *entry, uint8_t buffer[BR_HISTORY_BLOCK_MAX])
{
    const char *fields = (const char *)entry;
    unsigned present = entry->is_prefix, bit = 2;
    struct br_writer w;
    BR_ASSERT(entry->kind < BR_HISTORY_KINDS);
    BR_ASSERT(entry->instances.size + entry->name_filter.size <= BR_HISTORY_INSTANCES_SIZE_MAX);
    br_writer_init(&w, buffer, BR_HISTORY_BLOCK_MAX);
    br_write_u16(&w, 0);
    br_write_u64(&w, entry->id);
    br_write_u64(&w, entry->time_ms);
    br_write_u8(&w, (uint8_t)entry->kind);
    br_write_u32(&w, 0);
    for (size_t i = 0; i < COUNT_OF(numbers); i++, bit <<= 1) {
        uint64_t number = *(const uint64_t *)(fields + numbers[i]);
        if (number == 0)
            continue;
        present |= bit;
        br_write_u64(&w, number);
    }
    for (size_t i = 0; i < COUNT_OF(texts); i++, bit <<= 1) {
        struct bruit_bytes text = *(const struct bruit_bytes *)(fields + texts[i].offset);
        if (text.size == 0)
            continue;
        present |= bit;
        write_sized(&w, br_bytes(text.data, br_cut_size(text, texts[i].size_max)));
    }
    br_write_bytes(&w, entry->instances);
    br_write_u16_at(&w, 0, (uint16_t)(br_writer_size(&w) - 2));
    BR_ASSERT(!w.failed);
    br_store_u32(buffer + HEAD_SIZE - 4, present);
    return br_writer_bytes(&w);
}

bool br_history_next_record(struct bruit_bytes *records, struct bruit_bytes *record)
{
    struct br_reader r;
    br_reader_init(&r, *records);
    size_t size = 2 + read_sized(&r).size;
    if (r.failed || size < HEAD_SIZE)
        return false;
    *record = br_bytes(records->data, size);
    *records = br_reader_rest(&r);
    return true;
}

bool br_history_decode(struct bruit_bytes record, struct br_history_entry *entry)
{
    char *fields = (char *)entry;
    struct br_reader r;
    br_reader_init(&r, record);
    (void)br_read_u16(&r); /* the size */
    entry->id = br_read_u64(&r);
    entry->time_ms = br_read_u64(&r);
    unsigned kind = br_read_u8(&r), present = br_read_u32(&r), bit = 2;
    entry->kind = (enum br_history_kind)kind;
    entry->is_prefix = present & 1;
    entry->writes_keys = false;
    for (size_t i = 0; i < COUNT_OF(numbers); i++, bit <<= 1)
        *(uint64_t *)(fields + numbers[i]) = present & bit ? br_read_u64(&r) : 0;
    for (size_t i = 0; i < COUNT_OF(texts); i++, bit <<= 1)
        *(struct bruit_bytes *)(fields + texts[i].offset) = present & bit ? read_sized(&r) : br_bytes(NULL, 0);
    entry->instances = br_reader_rest(&r);
    return !r.failed && kind < BR_HISTORY_KINDS;
}

bool br_history_record_may_name(struct bruit_bytes record, struct bruit_bytes name)
{
    unsigned present = br_load_u32(record.data + HEAD_SIZE - 4), bit = 2;
    size_t at = HEAD_SIZE;
    if (present & 1) /* a prefix */
        return true;
#pragma GCC unroll 8
    for (size_t i = 0; i < COUNT_OF(numbers); i++, bit <<= 1) {
        if (present & bit && numbers[i] == AT(instance_count))
            return true;
        at += present & bit ? 8 : 0;
    }
#pragma GCC unroll 8
    for (size_t i = 0; texts[i].offset <= AT(key); i++, bit <<= 1) { /* the action, and then the four names */
        if (!(present & bit) || at + 2 + name.size > record.size)
            continue;
        size_t size = br_load_u16(record.data + at);
        const uint8_t *text = record.data + at + 2;
        if (i > 0 && size >= name.size && text[name.size - 1] == name.data[name.size - 1] &&
            memcmp(text, name.data, name.size) == 0)
            return true;
        at += 2 + size;
    }
    return false;
}

bool br_history_list_instance(struct br_blob *list, struct bruit_bytes service, struct bruit_bytes instance)
{
    size_t size = 4 + service.size + instance.size;
    if (list->size + size > BR_HISTORY_INSTANCES_SIZE_MAX)
        return false;
    struct br_writer w = br_blob_writer(list, size);
    write_sized(&w, service);
    write_sized(&w, instance);
    br_blob_written(list, &w);
    return true;
}

/* A name has three bits, each from 21 bits of its hash. */
static size_t filter_bit(uint64_t hash, unsigned index)
{
    return (hash >> 21 * index & 0x1fffff) % ((size_t)8 * BR_HISTORY_FILTER_SIZE);
}

void br_history_filter_add(uint8_t filter[BR_HISTORY_FILTER_SIZE], struct bruit_bytes name)
{
    uint64_t hash = br_siphash13_salted(0, name);
    for (unsigned i = 0; i < 3; i++)
        filter[filter_bit(hash, i) / 8] |= (uint8_t)(1u << filter_bit(hash, i) % 8);
}

bool br_history_filter_has(struct bruit_bytes filter, struct bruit_bytes name)
{
    bool has = filter.size == BR_HISTORY_FILTER_SIZE;
    uint64_t hash = has ? br_siphash13_salted(0, name) : 0;
    for (unsigned i = 0; i < 3 && has; i++)
        has = (filter.data[filter_bit(hash, i) / 8] >> filter_bit(hash, i) % 8 & 1) != 0;
    return has;
}

bool br_history_next_instance(struct bruit_bytes *list, struct bruit_bytes *service, struct bruit_bytes *instance)
{
    struct br_reader r;
    br_reader_init(&r, *list);
    *service = read_sized(&r);
    *instance = read_sized(&r);
    *list = br_reader_rest(&r);
    return !r.failed;
}
