/* Selects entries; see search.h. */
#include "agent/history/search.h"

#include "agent/access/rights.h"
#include "base/check.h"

#include <stdlib.h>

/* Of the records in one answer. The loop needs about 3 ms to make JSON of them. */
#define ANSWER_SIZE_MAX ((size_t)256 * 1024)

static bool may_read_key(const struct br_history_search *search, struct bruit_bytes key)
{
    if (br_bytes_has_prefix(key, br_bytes_text(BR_RESERVED_KEY_PREFIX)))
        return false;
    for (size_t at = 0; at < search->key_scopes.size;) {
        struct bruit_bytes scope = br_bytes_string((const char *)search->key_scopes.data + at);
        if (br_bytes_has_prefix(key, scope))
            return true;
        at += scope.size + 1;
    }
    return false;
}

/* Any token may list the members, and needs the agent's gaps to judge an answer. */
static bool may_read(const struct br_history_search *search, const struct br_history_entry *entry)
{
    if (search->reads_all || entry->kind == BR_HISTORY_MEMBER || entry->kind == BR_HISTORY_AGENT)
        return true;
    if (entry->kind == BR_HISTORY_SECURITY || entry->kind == BR_HISTORY_EVIDENCE)
        return false;
    if (entry->key.size > 0)
        return may_read_key(search, entry->key);
    return search->reads_services &&
           (entry->kind == BR_HISTORY_SERVICE || entry->service.size > 0 || entry->instance_count > 0);
}

static void hide_fields(const struct br_history_search *search, struct br_history_entry *entry)
{
    if (!search->reads_all)
        entry->token = entry->client = br_bytes(NULL, 0);
    if (!search->reads_services) {
        entry->instances = entry->name_filter = br_bytes(NULL, 0);
        entry->instance_count = 0;
    }
}

static bool is_about(const struct br_history_search *search, const struct br_history_entry *entry)
{
    struct bruit_bytes name = br_bytes(search->query.name, search->query.name_size);
    struct bruit_bytes list = entry->instances, service = entry->service, instance = entry->instance;
    if (name.size == 0 || entry->kind == BR_HISTORY_AGENT || br_bytes_equal(name, entry->member))
        return true;
    if (search->query.is_exact ? br_bytes_equal(entry->key, name) : br_bytes_has_prefix(entry->key, name))
        return true;
    if (entry->is_prefix && br_bytes_has_prefix(name, entry->key))
        return true;
    do {
        if (br_bytes_equal(name, service) || br_bytes_equal(name, instance))
            return true;
    } while (list.size > 0 && search->reads_services && br_history_next_instance(&list, &service, &instance));
    return search->reads_services && br_history_filter_has(entry->name_filter, name);
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t x = br_history_record_id(*(const struct bruit_bytes *)a);
    uint64_t y = br_history_record_id(*(const struct bruit_bytes *)b);
    return (x > y) - (x < y);
}

/* Sorts the found records and drops those beyond the limits. Only better ones than those can count from now on. */
void br_history_search_end(struct br_history_search *search)
{
    struct br_history_query *query = &search->query;
    size_t first = 0;
    qsort(search->found, search->count, sizeof *search->found, compare_ids);
    while (search->count > query->limit || search->size > ANSWER_SIZE_MAX) {
        search->count--;
        struct bruit_bytes worst = search->found[search->is_forward ? search->count : first++];
        *(search->is_forward ? &query->before : &query->after) = br_history_record_id(worst);
        search->size -= worst.size;
        search->has_more = true;
        free((void *)(uintptr_t)worst.data); /* NOLINT(performance-no-int-to-ptr) */
    }
    memmove(search->found, search->found + first, search->count * sizeof *search->found);
}

static void offer(struct br_history_search *search, struct bruit_bytes record)
{
    const struct br_history_query *query = &search->query;
    struct br_history_entry entry;
    uint64_t id = br_history_record_id(record);
    if (id <= query->after || id >= query->before || br_history_record_time(record) < query->since_ms ||
        !br_history_decode(record, &entry) || !is_about(search, &entry) ||
        (entry.earliest_ms != 0 ? entry.earliest_ms : entry.time_ms) > query->until_ms || !may_read(search, &entry))
        return;
    void *copy = malloc(record.size);
    search->failed |= copy == NULL;
    if (copy == NULL)
        return;
    search->found[search->count++] = br_bytes(memcpy(copy, record.data, record.size), record.size);
    search->size += record.size;
    if (search->count == 2 * query->limit || search->size > 2 * ANSWER_SIZE_MAX)
        br_history_search_end(search);
}

static bool is_past_end(const struct br_history_search *search, uint64_t id)
{
    return search->is_forward ? id >= search->query.before : id <= search->query.after;
}

static void search_share(struct br_history_search *search, const struct br_history_share *share)
{
    bool is_forward = search->is_forward;
    for (const struct br_list *link = is_forward ? br_history_share_from(share, search->query.after)
                                                 : share->items.prev;
         link != &share->items && !is_past_end(search, br_history_record_id(br_history_record_at(link)));
         link = is_forward ? link->next : link->prev)
        offer(search, br_history_record_at(link));
}

struct br_history_search *br_history_search_new(const struct br_history_query *query, const struct br_token *token,
                                                const struct br_history_shares *shares)
{
    char why[BR_WHY_MAX];
    BR_ASSERT(query->limit >= 1 && query->limit <= BR_HISTORY_LIMIT_MAX);
    struct br_history_search *search = malloc(sizeof *search + 2 * query->limit * sizeof *search->found);
    if (search == NULL)
        return NULL;
    *search = (struct br_history_search){.query = *query, .is_forward = query->after != 0, .last_id = shares->last_id};
    search->query.before = query->before != 0 ? query->before : UINT64_MAX;
    search->query.until_ms = query->until_ms != 0 ? query->until_ms : UINT64_MAX;
    search->reads_all = token->reads_all;
    search->reads_services = br_token_allows(token, BR_READ_SERVICES, br_bytes(NULL, 0), why);
    br_token_keys_within(token, br_bytes(NULL, 0), &search->key_scopes);
    search->failed = search->key_scopes.failed;
    for (size_t i = 0; i < BR_HISTORY_SHARES && !search->failed; i++) {
        search->first_ids[i] = shares->each[i].first_id;
        search->losses[i] = shares->each[i].dropped;
        if (br_history_search_covers(search, i))
            search_share(search, &shares->each[i]);
    }
    if (search->failed) {
        br_history_search_free(search);
        return NULL;
    }
    br_history_search_end(search);
    return search;
}

void br_history_search_free(struct br_history_search *search)
{
    if (search == NULL)
        return;
    for (size_t i = 0; i < search->count; i++)
        free((void *)(uintptr_t)search->found[i].data); /* NOLINT(performance-no-int-to-ptr) */
    br_blob_release(&search->key_scopes);
    free(search);
}

bool br_history_search_needs_disk(const struct br_history_search *search, size_t share)
{
    return br_history_search_covers(search, share) && search->query.after < search->first_ids[share] - 1;
}

bool br_history_search_block(struct br_history_search *search, size_t share, struct bruit_bytes block)
{
    struct bruit_bytes rest = block, first, record;
    if (!br_history_next_record(&rest, &first))
        return true;
    struct bruit_bytes name = br_bytes(search->query.name, share == BR_HISTORY_AGENT ? 0 : search->query.name_size);
    rest = block;
    while (br_history_next_record(&rest, &record) && br_history_record_id(record) < search->first_ids[share])
        if (name.size == 0 || br_history_record_may_name(record, name))
            offer(search, record);
    return !is_past_end(search, br_history_record_id(first));
}

struct br_history_entry br_history_search_entry(const struct br_history_search *search, size_t index)
{
    struct br_history_entry entry;
    BR_ASSERT(index < search->count);
    (void)br_history_decode(search->found[index], &entry); /* offer() has decoded it */
    hide_fields(search, &entry);
    return entry;
}
