/* The journal in memory; see shares.h. */
#include "agent/history/shares.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "base/siphash.h"

#include <stdlib.h>
#include <uv.h>

/* A subject gets this many single entries, each within PAUSE_MS of the one before. Further changes are summed up. */
#define SINGLES_MAX 5
#define SUM_RANK (SINGLES_MAX + 1)
#define PAUSE_MS 120000
/* Then the next sum begins, so that a reader can tell in which hours the subject changed how often. */
#define SUM_SPAN_MS 3600000
/* An instance flaps if it takes the same health again within this time. */
#define FLAP_SPAN_MS 3600000
/* The sums of hundreds of checks must fit into memory together. A sentence quotes less than this. */
#define SUM_DETAIL_MAX 256

#define BUCKETS 2048
/* Services have half of the traces, so that a flood of keys cannot take theirs. A subject may use one of 32 places. */
#define TRACES 2048
#define TRACE_WAYS 32

/* Multiples of a share's size: when the disk is asked to hurry, and when entries are dropped before it has them. */
#define BACKLOG_URGENT 4
#define BACKLOG_MAX 16

/* With buckets and traces, these make 1 MiB of memory. They make 32 MiB on disk, and SQLite's undo log as much. */
const struct br_history_share_rule br_history_share_rules[] = {
    [BR_HISTORY_MEMBER] = {"member", BR_HISTORY_MEMBER, 96, 3072},
    [BR_HISTORY_SERVICE] = {"service", BR_HISTORY_SERVICE, 160, 4096},
    [BR_HISTORY_KEY] = {"write", BR_HISTORY_KEY, 128, 6144},
    [BR_HISTORY_REQUEST] = {"other-request", BR_HISTORY_REQUEST, 64, 3072},
    [BR_HISTORY_SECURITY] = {"security", BR_HISTORY_SECURITY, 16, 512},
    [BR_HISTORY_AGENT] = {"agent", BR_HISTORY_AGENT, 16, 512},
    [BR_HISTORY_EVIDENCE] = {"evidence", BR_HISTORY_EVIDENCE, 256, 2048},
    [BR_HISTORY_DELETES] = {"delete", BR_HISTORY_KEY, 80, 3072},
    [BR_HISTORY_WRITE_REQUESTS] = {"write-request", BR_HISTORY_REQUEST, 80, 7168},
    [BR_HISTORY_FLAPS] = {"flapping", BR_HISTORY_SERVICE, 96, 2048},
};

void br_history_shares_init(struct br_history_shares *shares, uint64_t last_id, uint64_t now_ms)
{
    *shares = (struct br_history_shares){.last_id = last_id > now_ms * 1000 ? last_id : now_ms * 1000};
    shares->salt = uv_hrtime();
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        shares->each[i] = (struct br_history_share){.first_id = shares->last_id + 1,
                                                    .changed_id = BR_HISTORY_NO_ID,
                                                    .writing_id = BR_HISTORY_NO_ID,
                                                    .dropped.until_ms = now_ms};
        br_list_init(&shares->each[i].items);
    }
}

void br_history_shares_fini(struct br_history_shares *shares)
{
    for (size_t i = 0; i < BR_HISTORY_SHARES && shares->each[i].items.next != NULL; i++) {
        BR_LIST_EACH_SAFE(link, &shares->each[i].items)
            free(BR_HISTORY_ITEM_OF(link));
    }
    free(shares->buckets);
    free(shares->traces);
}

static size_t share_of(const struct br_history_entry *entry)
{
    if (entry->kind == BR_HISTORY_KEY && br_history_is(entry, "deleted"))
        return BR_HISTORY_DELETES;
    return entry->kind == BR_HISTORY_REQUEST && entry->writes_keys ? BR_HISTORY_WRITE_REQUESTS : entry->kind;
}

/* The share of an entry whose subject has changed within FLAP_SPAN_MS before. */
static size_t share_of_repeat(const struct br_history_entry *entry)
{
    return entry->kind == BR_HISTORY_SERVICE && br_history_is(entry, "health") ? BR_HISTORY_FLAPS : share_of(entry);
}

/* With the header and the rounding of the C library's allocator. */
static size_t item_cost(const struct br_history_item *item)
{
    return (offsetof(struct br_history_item, record) + item->size + 8 + 15) & ~(size_t)15;
}

/* A sum must not hide who made a change, nor the output of a check's failures behind that of its successes. */
static uint64_t hash_subject(const struct br_history_shares *shares, const struct br_history_entry *entry)
{
    uint8_t buffer[BR_HISTORY_BLOCK_MAX];
    struct br_history_entry subject = {.kind = entry->kind,
                                       .action = entry->action,
                                       .member = entry->member,
                                       .service = entry->service,
                                       .instance = entry->instance,
                                       .key = entry->key,
                                       .is_prefix = entry->is_prefix,
                                       .health = entry->health,
                                       .by = entry->by,
                                       .token = entry->token,
                                       .client = br_history_client_host(entry)};
    if (entry->kind == BR_HISTORY_REQUEST)
        subject.detail = entry->detail;
    return br_siphash13_salted(shares->salt + share_of(entry), br_history_encode(&subject, buffer));
}

/* Takes the latest item of the subject out of its bucket. NULL if there is none. */
static struct br_history_item *take_latest(struct br_history_shares *shares, uint64_t subject)
{
    struct br_history_item **place = &shares->buckets[subject % BUCKETS];
    while (*place != NULL && (*place)->subject != subject)
        place = &(*place)->next_in_bucket;
    struct br_history_item *item = *place;
    if (item != NULL)
        *place = item->next_in_bucket;
    return item;
}

static void remove_item(struct br_history_share *share, struct br_history_item *item)
{
    share->size -= item_cost(item);
    br_list_remove(&item->link);
    free(item);
}

static void note_change(struct br_history_share *share, uint64_t id)
{
    share->changed_id = id < share->changed_id ? id : share->changed_id;
}

static uint64_t trace_age_ms(const struct br_history_shares *shares, const struct br_history_trace *trace)
{
    return (uint32_t)(shares->last_ms / 1000 - trace->seconds) * UINT64_C(1000);
}

/*
 * Returns the subject's trace, or else the oldest one, or NULL. No subject takes the place of a recent one: among many
 * that change by turns, each would then lose its trace before its next change.
 */
static struct br_history_trace *find_trace(struct br_history_shares *shares, size_t index, uint64_t subject)
{
    struct br_history_trace *oldest = NULL;
    bool is_service = br_history_share_rules[index].kind == BR_HISTORY_SERVICE;
    size_t first = (is_service ? 0 : TRACES / 2) + (size_t)((subject >> 32) * TRACE_WAYS % (TRACES / 2));
    for (size_t i = first; i < first + TRACE_WAYS && shares->traces != NULL; i++) {
        if (shares->traces[i].subject == (uint32_t)subject)
            return &shares->traces[i];
        if (trace_age_ms(shares, &shares->traces[i]) > (oldest != NULL ? trace_age_ms(shares, oldest) : PAUSE_MS))
            oldest = &shares->traces[i];
    }
    return oldest;
}

static void leave_trace(struct br_history_shares *shares, size_t index, uint64_t subject, uint64_t time_ms)
{
    struct br_history_trace trace = {(uint32_t)subject, (uint32_t)(time_ms / 1000)};
    if (trace_age_ms(shares, &trace) > FLAP_SPAN_MS)
        return;
    if (shares->traces == NULL)
        shares->traces = calloc(TRACES, sizeof trace);
    struct br_history_trace *place = find_trace(shares, index, subject);
    if (place != NULL)
        *place = trace;
}

/*
 * Decides from the subject's previous entry whether `entry` is a single entry or a sum, and returns its `rank`. If the
 * previous entry is a sum that goes on, this adds its count to `entry` and removes it. It sets `*pause_ms` to the time
 * since the previous entry, if it knows one.
 *
 * If memory has dropped the previous entry although it is recent, the share is flooded, and a sum begins at once.
 */
static uint8_t rank_entry(struct br_history_shares *shares, struct br_history_entry *entry, uint64_t subject,
                          uint64_t *pause_ms)
{
    struct br_history_share *share = &shares->each[share_of_repeat(entry)];
    struct br_history_item *item = take_latest(shares, subject);
    struct br_history_entry latest;
    if (item == NULL) {
        const struct br_history_trace *trace = find_trace(shares, share_of(entry), subject);
        if (trace != NULL && trace->subject == (uint32_t)subject)
            *pause_ms = trace_age_ms(shares, trace);
        return *pause_ms <= PAUSE_MS ? SUM_RANK : 1;
    }
    uint8_t rank = item->rank;
    item->rank = 0;
    (void)br_history_decode(br_history_record_at(&item->link), &latest); /* we have encoded it */
    uint64_t earliest_ms = latest.earliest_ms != 0 ? latest.earliest_ms : latest.time_ms;
    *pause_ms = entry->time_ms - latest.time_ms;
    if (*pause_ms > PAUSE_MS) /* or the clock was set back */
        return 1;
    if (rank < SUM_RANK)
        return rank + 1;
    if (entry->time_ms - earliest_ms > SUM_SPAN_MS)
        return SUM_RANK;
    entry->count = (entry->count > 0 ? entry->count : 1) + (latest.count > 0 ? latest.count : 1);
    entry->earliest_ms = earliest_ms;
    entry->replaces = latest.replaces != 0 ? latest.replaces : latest.id;
    note_change(share, latest.id);
    remove_item(share, item);
    return SUM_RANK;
}

static void trim_share(struct br_history_shares *shares, size_t index)
{
    struct br_history_share *share = &shares->each[index];
    size_t size_max = (size_t)br_history_share_rules[index].memory_kib * 1024;
    while (share->size > size_max) {
        struct br_history_item *oldest = BR_HISTORY_ITEM_OF(share->items.next);
        struct bruit_bytes record = br_history_record_at(&oldest->link);
        struct br_history_loss loss = {br_history_record_time(record), 1};
        uint64_t id = br_history_record_id(record);
        bool is_unsaved = id >= share->changed_id || id >= share->writing_id;
        if (is_unsaved && shares->awaits_disk && share->size <= size_max * BACKLOG_MAX)
            return;
        /* Only a sum in memory can be replaced. Otherwise each change would add an entry, and fill the disk's share. */
        bool is_open_sum = oldest->rank == SUM_RANK && shares->last_ms - loss.until_ms <= PAUSE_MS;
        if (is_open_sum && shares->awaits_disk && share->size <= size_max * BACKLOG_URGENT)
            return;
        if (is_unsaved)
            br_history_add_loss(&share->unsaved, loss);
        br_history_add_loss(&share->dropped, loss);
        share->first_id = id + 1;
        if (oldest->rank > 0) {
            (void)take_latest(shares, oldest->subject);
            leave_trace(shares, index, oldest->subject, loss.until_ms);
        }
        remove_item(share, oldest);
    }
}

void br_history_shares_trim(struct br_history_shares *shares)
{
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        trim_share(shares, i);
}

bool br_history_shares_add(struct br_history_shares *shares, const struct br_history_entry *given)
{
    uint8_t buffer[BR_HISTORY_BLOCK_MAX];
    struct br_history_entry entry = *given;
    BR_ASSERT(shares->each[0].items.next != NULL);
    bool may_sum = entry.kind != BR_HISTORY_SECURITY && entry.kind != BR_HISTORY_EVIDENCE;
    if (may_sum && shares->buckets == NULL)
        shares->buckets = calloc(BUCKETS, sizeof(struct br_history_item *));
    may_sum &= shares->buckets != NULL;
    uint64_t subject = may_sum ? hash_subject(shares, &entry) : 0, pause_ms = UINT64_MAX;
    shares->last_ms = entry.time_ms;
    uint8_t rank = may_sum ? rank_entry(shares, &entry, subject, &pause_ms) : 0;
    size_t index = pause_ms <= FLAP_SPAN_MS ? share_of_repeat(&entry) : share_of(&entry);
    struct br_history_share *share = &shares->each[index];
    if (rank == SUM_RANK)
        entry.detail.size = br_cut_size(entry.detail, SUM_DETAIL_MAX);
    entry.id = ++shares->last_id;
    note_change(share, entry.id);
    struct bruit_bytes record = br_history_encode(&entry, buffer);
    struct br_history_item *item = malloc(offsetof(struct br_history_item, record) + record.size);
    if (item == NULL) {
        br_history_add_loss(&share->dropped, (struct br_history_loss){entry.time_ms, 1});
        br_history_add_loss(&share->unsaved, (struct br_history_loss){entry.time_ms, 1});
        return false;
    }
    item->subject = subject;
    item->size = (uint16_t)record.size;
    item->rank = rank;
    memcpy(item->record, record.data, record.size);
    if (may_sum) {
        item->next_in_bucket = shares->buckets[subject % BUCKETS];
        shares->buckets[subject % BUCKETS] = item;
    }
    br_list_push_back(&share->items, &item->link);
    share->size += item_cost(item);
    trim_share(shares, index);
    return share->size > (size_t)br_history_share_rules[index].memory_kib * 1024 * BACKLOG_URGENT;
}

const struct br_list *br_history_share_from(const struct br_history_share *share, uint64_t id)
{
    const struct br_list *link = &share->items;
    while (link->prev != &share->items && br_history_record_id(br_history_record_at(link->prev)) >= id)
        link = link->prev;
    return link;
}
