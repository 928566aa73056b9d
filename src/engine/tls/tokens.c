/*
 * The table of signed tokens (docs/internals/decisions/0131-signed-tokens.md).
 *
 * A member keeps one record for each token and CA. A removal replaces the token's records under all CAs, and nothing
 * replaces a removal by a token, so members that unite their tables in any order end with the same one.
 */
#include "engine/tls/tokens.h"

#include "base/array.h"
#include "base/siphash.h"
#include "engine/tls/state.h"

#define TOKENS_SAVE_RETRY (10 * BRUIT_SECOND)

void br_token_table_fini(struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->tokens.count; i++)
        br_buf_drop(&tls->core->alloc, tls->tokens.items[i].bytes);
    br_alloc_free(&tls->core->alloc, tls->tokens.items, tls->tokens.capacity * sizeof *tls->tokens.items);
}

static struct br_token_record record_of_token(const struct br_kept_token *kept)
{
    struct br_token_record record;
    (void)br_token_record_decode(&record, br_buf_bytes(kept->bytes)); /* a copy of what was decoded */
    return record;
}

static bool is_token_trusted(const struct br_tls *tls, const struct br_kept_token *kept)
{
    return br_ledger_find(tls->ledger, kept->key.authority) != NULL;
}

/* The first place whose key does not begin with less than the `size` bytes of `key`. */
static uint32_t place_of_token(const struct br_token_table *table, const void *key, size_t size)
{
    uint32_t low = 0;
    for (uint32_t high = table->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (memcmp(&table->items[middle].key, key, size) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_token_at(const struct br_token_table *table, uint32_t place, const void *key, size_t size)
{
    return place < table->count && memcmp(&table->items[place].key, key, size) == 0;
}

/* ---- sums ---- */

static size_t bucket_of_token(const struct br_kept_token *kept)
{
    return (size_t)kept->key.hash[0] * BR_TOKEN_BUCKETS / 256;
}

static void toggle_token_sum(struct br_tls *tls, const struct br_kept_token *kept)
{
    uint8_t *sum = tls->tokens.sums[bucket_of_token(kept)];
    if (is_token_trusted(tls, kept))
        br_store_u64(sum, br_load_u64(sum) ^ kept->sum);
}

void br_token_table_review(struct br_tls *tls)
{
    memset(tls->tokens.sums, 0, sizeof tls->tokens.sums);
    for (uint32_t i = 0; i < tls->tokens.count; i++)
        toggle_token_sum(tls, &tls->tokens.items[i]);
}

struct bruit_bytes br_token_table_sums(const struct br_tls *tls)
{
    return br_bytes(tls->tokens.sums, tls->tokens.count > 0 ? sizeof tls->tokens.sums : BR_TOKEN_SUM_SIZE);
}

uint64_t br_token_table_sum_of(const struct br_tls *tls, const uint8_t *authority)
{
    uint64_t sum = 0;
    if (br_ledger_find(tls->ledger, authority) == NULL)
        return 0;
    for (uint32_t i = 0; i < tls->tokens.count; i++)
        if (memcmp(tls->tokens.items[i].key.authority, authority, BRUIT_TLS_MARK_SIZE) == 0)
            sum ^= tls->tokens.items[i].sum;
    return sum | 1;
}

/* ---- the disk ---- */

static void store_token_record(struct br_tls *tls, const struct br_token_key *key, struct br_buf *bytes)
{
    int status = br_store_write(tls->engine, BR_STORE_OF_TOKENS, br_bytes(key, sizeof *key), bytes,
                                br_buf_bytes(bytes).size, &tls->store_token);
    if (status != 0 && status != BRUIT_ENOSYS)
        tls->save_at = br_time_min(tls->save_at, br_time_add(tls->core->now, TOKENS_SAVE_RETRY));
}

void br_token_table_save(struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->tokens.count; i++)
        if (tls->tokens.items[i].arrival > tls->tokens.saved_arrivals)
            store_token_record(tls, &tls->tokens.items[i].key, tls->tokens.items[i].bytes);
}

/* ---- taking ---- */

static struct br_kept_token describe_token_record(const struct br_token_record *record)
{
    static const uint8_t zeros[16];
    struct br_kept_token kept = {.sum = br_siphash13(zeros, record->proof.text)};
    memcpy(kept.key.hash, record->hash, sizeof kept.key.hash);
    memcpy(kept.key.authority, record->proof.authority, sizeof kept.key.authority);
    return kept;
}

static bool is_token_news(const struct br_token_record *record, struct br_token_record known)
{
    if (br_token_record_removes(record) != br_token_record_removes(&known))
        return br_token_record_removes(record);
    return br_bytes_compare(record->proof.text, known.proof.text) > 0;
}

static void delete_token_record(struct br_tls *tls, uint32_t place)
{
    struct br_kept_token *kept = &tls->tokens.items[place];
    toggle_token_sum(tls, kept);
    store_token_record(tls, &kept->key, NULL);
    br_buf_drop(&tls->core->alloc, kept->bytes);
    memmove(kept, kept + 1, (--tls->tokens.count - place) * sizeof *kept);
}

/* Once the CA of a removal is dropped, we could give a new host the token under another CA, but not its removal. */
static void delete_live_records(struct br_tls *tls, const uint8_t *hash)
{
    const struct br_token_table *table = &tls->tokens;
    uint32_t place = place_of_token(table, hash, BRUIT_TLS_MARK_SIZE);
    while (has_token_at(table, place, hash, BRUIT_TLS_MARK_SIZE)) {
        struct br_token_record record = record_of_token(&table->items[place]);
        if (br_token_record_removes(&record))
            place++;
        else
            delete_token_record(tls, place);
    }
}

/* Deletes a record of a CA that was dropped. The only removal of a token stays, or the token could return. */
static bool evict_token_record(struct br_tls *tls)
{
    struct br_token_table *table = &tls->tokens;
    for (uint32_t i = table->count; i-- > 0;) {
        struct br_kept_token *kept = &table->items[i];
        struct br_token_record deciding;
        if (is_token_trusted(tls, kept) ||
            (br_tls_token_find(tls->engine, kept->key.hash, &deciding) == BR_TOKEN_REMOVED &&
             deciding.bytes.data == kept->bytes->data))
            continue;
        delete_token_record(tls, i);
        return true;
    }
    return false;
}

static int put_token_record(struct br_tls *tls, struct br_kept_token *kept, struct bruit_bytes bytes)
{
    struct br_token_table *table = &tls->tokens;
    struct br_alloc *alloc = &tls->core->alloc;
    uint32_t place = place_of_token(table, &kept->key, sizeof kept->key);
    bool is_known = has_token_at(table, place, &kept->key, sizeof kept->key);
    struct br_kept_token *items =
        br_array_reserve(alloc, table->items, &table->capacity, table->count + !is_known, sizeof *items);
    if (items == NULL)
        return BRUIT_ENOMEM;
    table->items = items;
    if ((kept->bytes = br_buf_new(alloc, bytes)) == NULL)
        return BRUIT_ENOMEM;
    if (is_known) {
        toggle_token_sum(tls, &items[place]);
        br_buf_drop(alloc, items[place].bytes);
    } else {
        memmove(items + place + 1, items + place, (table->count++ - place) * sizeof *items);
    }
    if (!br_notes_are_unsaved(tls))
        table->saved_arrivals = table->arrivals;
    kept->arrival = ++table->arrivals;
    items[place] = *kept;
    toggle_token_sum(tls, kept);
    return 0;
}

int br_token_table_take(struct br_tls *tls, struct bruit_bytes bytes)
{
    struct br_token_table *table = &tls->tokens;
    struct br_token_record record;
    if (br_token_record_decode(&record, bytes) != 0)
        return BRUIT_EFORMAT;
    struct br_kept_token kept = describe_token_record(&record);
    if (tls->mode == BRUIT_TLS_OFF || !is_token_trusted(tls, &kept))
        return BRUIT_EKEY;
    uint32_t place = place_of_token(table, &kept.key, sizeof kept.key);
    bool is_known = has_token_at(table, place, &kept.key, sizeof kept.key);
    if (is_known && !is_token_news(&record, record_of_token(&table->items[place])))
        return 0;
    if (!br_token_record_removes(&record) && br_tls_token_find(tls->engine, record.hash, NULL) == BR_TOKEN_REMOVED)
        return 0;
    int status = tls->provider->verify(tls->provider->context, &record.proof, &(struct bruit_tls_crl){0});
    if (status == 0 && !is_known && table->count >= BR_TOKEN_RECORDS_MAX && !evict_token_record(tls))
        status = BRUIT_EFULL;
    if (status != 0 || (status = put_token_record(tls, &kept, bytes)) != 0)
        return status;
    store_token_record(tls, &kept.key, kept.bytes);
    if (br_token_record_removes(&record))
        delete_live_records(tls, kept.key.hash);
    tls->version++;
    if (tls->newest != NULL) /* the visits of a new key carry tokens too */
        tls->spread_at = tls->core->now;
    if (table->changed != NULL)
        table->changed(table->context);
    return 0;
}

/* The record was verified before it was stored. To verify thousands again would delay each start by seconds. */
int br_token_table_load(struct br_tls *tls, struct bruit_bytes key, struct bruit_bytes bytes)
{
    struct br_token_record record;
    if (br_token_record_decode(&record, bytes) != 0)
        return BRUIT_EFORMAT;
    struct br_kept_token kept = describe_token_record(&record);
    if (!br_bytes_equal(key, br_bytes(&kept.key, sizeof kept.key)))
        return BRUIT_EFORMAT;
    /* The disk has more than the limit if it has failed to delete. */
    return tls->tokens.count < 2 * BR_TOKEN_RECORDS_MAX ? put_token_record(tls, &kept, bytes) : BRUIT_EFULL;
}

/* ---- telling ---- */

void br_token_table_confirm(struct br_tls *tls, struct bruit_bytes sums)
{
    if (br_bytes_equal(sums, br_token_table_sums(tls)))
        tls->tokens.only_here = 0;
}

void br_token_table_tell(struct br_tunnel *tunnel)
{
    const struct br_token_table *table = &tunnel->tls->tokens;
    struct bruit_bytes sums = br_buf_bytes(tunnel->token_sums);
    uint8_t theirs[BR_TOKEN_BUCKETS][BR_TOKEN_SUM_SIZE] = {{0}};
    BR_ASSERT(sums.size <= sizeof theirs);
    if (tunnel->told_tokens == table->arrivals)
        return;
    memcpy(theirs, sums.data, sums.size);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct br_kept_token *kept = &table->items[i];
        size_t bucket = bucket_of_token(kept);
        if (kept->arrival > tunnel->told_tokens && memcmp(theirs[bucket], table->sums[bucket], sizeof *theirs) != 0 &&
            br_ledger_find(br_buf_bytes(tunnel->ledger), kept->key.authority) != NULL)
            br_tunnel_write(tunnel, BR_CONTROL_TOKEN, br_buf_bytes(kept->bytes));
    }
    tunnel->told_tokens = table->arrivals;
}

/* ---- for the agent ---- */

bool br_tls_token_at(const struct bruit_engine *engine, size_t index, struct br_token_record *out)
{
    if (engine->tls == NULL || index >= engine->tls->tokens.count)
        return false;
    *out = record_of_token(&engine->tls->tokens.items[index]);
    return true;
}

enum br_token_state br_tls_token_find(const struct bruit_engine *engine, const uint8_t *hash,
                                      struct br_token_record *out)
{
    const struct br_tls *tls = engine->tls;
    enum br_token_state best = BR_TOKEN_UNKNOWN;
    if (tls == NULL)
        return best;
    for (uint32_t i = place_of_token(&tls->tokens, hash, BRUIT_TLS_MARK_SIZE);
         has_token_at(&tls->tokens, i, hash, BRUIT_TLS_MARK_SIZE); i++) {
        struct br_token_record record = record_of_token(&tls->tokens.items[i]);
        bool is_trusted = tls->mode != BRUIT_TLS_OFF && is_token_trusted(tls, &tls->tokens.items[i]);
        enum br_token_state state = br_token_record_removes(&record) ? BR_TOKEN_REMOVED
                                    : is_trusted                     ? BR_TOKEN_LIVE
                                                                     : BR_TOKEN_UNTRUSTED;
        if (state < best || (state == best && !is_trusted))
            continue;
        best = state;
        if (out != NULL)
            *out = record;
    }
    return best;
}

static uint32_t count_tokens_under(const struct br_token_table *table, const uint8_t *authority)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < table->count; i++)
        count += memcmp(table->items[i].key.authority, authority, BRUIT_TLS_MARK_SIZE) == 0;
    return count;
}

int br_tls_token_add(struct bruit_engine *engine, struct bruit_bytes bytes, bool is_restored, bruit_time now)
{
    struct br_tls *tls = engine->tls;
    struct br_token_record record;
    br_engine_input(engine, now);
    if (tls == NULL || tls->mode == BRUIT_TLS_OFF)
        return BRUIT_ENOSYS;
    if (bruit_is_stopping(engine))
        return BRUIT_ECLOSED;
    if (!is_restored && tls->tokens.count >= BR_TOKENS_MAX && br_token_record_decode(&record, bytes) == 0 &&
        !br_token_record_removes(&record) && br_tls_token_find(engine, record.hash, NULL) == BR_TOKEN_UNKNOWN &&
        count_tokens_under(&tls->tokens, record.proof.authority) >= BR_TOKENS_MAX)
        return BRUIT_EFULL;
    br_keys_ensure(tls, 0);
    uint32_t arrivals = tls->tokens.arrivals;
    int status = br_token_table_take(tls, bytes);
    tls->tokens.only_here += tls->tokens.arrivals - arrivals;
    return status;
}

void br_tls_tokens_listen(struct bruit_engine *engine, void (*changed)(void *context), void *context)
{
    BR_ASSERT(engine->tls != NULL);
    engine->tls->tokens.changed = changed;
    engine->tls->tokens.context = context;
}
