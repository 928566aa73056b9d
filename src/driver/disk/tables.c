/* The records in the tables `state` and `log`; see tables.h. */
#include "driver/disk/tables.h"

#include "base/bytes.h"
#include "codec/crc32.h"
#include "driver/disk/database.h"
#include "driver/disk/slices.h"

#include <bruit/error.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/*
 * The log is folded into the table at this size. A larger one shares more pages among scattered keys, but writes wait
 * while it is folded, and it is held in memory then.
 */
#define LOG_SIZE_MAX (2u << 20)
/*
 * Scattered keys make every fold rewrite the whole table, and look up each record for the seal. After a fold that has
 * written this many times its log, the next log may be twice as large.
 */
#define SCATTERED_FOLD_FACTOR 3
#define LOG_OPS_MAX 32768
/*
 * A newcomer gets the keys in the order of their hashes, so each fold would rewrite all that it has. Its log grows
 * while most keys in the log are distinct.
 */
#define FILLING_LOG_SIZE_MAX (48u << 20)
#define FILLING_LOG_OPS_MAX 262144
/* The table `log` reaches this size only if folds keep failing, as they did in release 0.7 without a writable /tmp. */
#define OVERGROWN_LOG_SIZE (2 * FILLING_LOG_SIZE_MAX)
/* A driver repeats a failed write each second. A fold that keeps failing then runs about twice a minute. */
#define FOLD_PAUSE_MAX 31
/* A longer log stays when the file is closed, because a stopped agent waits only 5 s for its disk. */
#define CLOSING_LOG_SIZE_MAX (12u << 20)
/* One key in so many is sampled. The longest log then sets an eighth of the bits in `sampled_keys`. */
#define KEYS_PER_SAMPLE 32
/* A batch of so many bytes, with values this large on average, fills its pages itself. It skips the log. */
#define DIRECT_SIZE_MIN 65536
#define DIRECT_VALUE_MIN 1024
/* A record may take five times its size in the table. The log stays so small that the volume has room to fold it. */
#define LOG_SHARE_OF_ROOM 16

/* ------------------------------------------------------------------ reading */

/* SQLite notices pages that make no sense, but not another letter in a value. */
static int sum_of(struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    return (int)(br_crc32(space) ^ br_crc32(key) ^ br_crc32(value));
}

static void count_distinct_keys(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    for (const struct bruit_store_op *op = ops; op < ops + count; op++) {
        uint32_t hash = br_crc32(op->key), place = hash / KEYS_PER_SAMPLE;
        uint8_t *byte = &store->sampled_keys[place / 8 % sizeof store->sampled_keys], bit = (uint8_t)(1u << place % 8);
        if (hash % KEYS_PER_SAMPLE != 0 || op->is_delete || (*byte & bit) != 0)
            continue;
        *byte |= bit;
        store->distinct_size += KEYS_PER_SAMPLE * br_batch_op_size(op);
    }
}

/* A walk over the table and the log together, in the order of keys. */
struct walk {
    br_sqlite_record_fn fn;
    void *context;
    int error; /* of `fn` */
    int code;  /* of reading the log */
    struct br_slices log;
    size_t next;
    uint64_t state_total; /* for the seal */
};

static bool has_next_in_log(struct walk *walk)
{
    while (walk->code == SQLITE_OK && walk->next == walk->log.merged.count && walk->log.has_more) {
        walk->code = br_slices_next(&walk->log);
        walk->next = 0;
    }
    return walk->next < walk->log.merged.count;
}

/* Passes on the records of the log up to `record` (NULL: all), and that one unless the log has replaced it. */
static void walk_to(struct walk *walk, const struct bruit_store_op *record)
{
    int order = -1;
    if (walk->fn == NULL)
        return;
    while (walk->error == 0 && order < 0 && has_next_in_log(walk)) {
        const struct bruit_store_op *op = &walk->log.merged.ops[walk->next];
        order = record == NULL ? -1 : br_batch_compare(op, record);
        if (order > 0)
            break;
        walk->next++;
        if (walk->log.store->is_filling) /* or the first write after a start would fold a long log */
            count_distinct_keys(walk->log.store, op, 1);
        if (!op->is_delete)
            walk->error = walk->fn(walk->context, op->space, op->key, op->value);
    }
    if (walk->error == 0 && walk->code == SQLITE_OK && record != NULL && order != 0)
        walk->error = walk->fn(walk->context, record->space, record->key, record->value);
}

static void note_record_size(struct br_sqlite *store, const struct bruit_store_op *record)
{
    if (store->record_size_max < record->value.size)
        store->record_size_max = record->value.size;
}

static int walk_table(struct br_sqlite *store, struct walk *walk)
{
    sqlite3_stmt *statement;
    int code = store->prepare_v2(store->database, "SELECT space, key, value, sum FROM state ORDER BY space, key", -1,
                                 &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    while (code != SQLITE_CORRUPT && walk->error == 0 && (code = store->step(statement)) == SQLITE_ROW) {
        struct bruit_store_op record = {.space = br_database_column(store, statement, 0),
                                        .key = br_database_column(store, statement, 1),
                                        .value = br_database_column(store, statement, 2)};
        int sum = store->column_int(statement, 3);
        walk->state_total += br_seal_weight(sum);
        note_record_size(store, &record);
        if (sum == sum_of(record.space, record.key, record.value))
            walk_to(walk, &record);
        else
            code = SQLITE_CORRUPT;
    }
    (void)store->finalize(statement); /* says the same as the last step */
    if (code == SQLITE_DONE)
        walk_to(walk, NULL);
    return code == SQLITE_DONE || walk->error != 0 ? walk->code : code;
}

int br_tables_walk(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, int *error)
{
    struct walk walk = {.fn = fn, .context = context};
    int code = br_slices_first(&walk.log, store, NULL, 0);
    if (code == SQLITE_OK)
        code = walk_table(store, &walk);
    store->log_ops = walk.log.op_count;
    br_slices_release(&walk.log);
    *error = walk.error;
    if (code != SQLITE_OK || walk.error != 0)
        return code;
    if (!store->is_sealed) {
        store->seal.state_total = walk.state_total;
        store->seal.log_total = walk.log.total;
    }
    bool is_whole = store->seal.state_total == walk.state_total && store->seal.log_total == walk.log.total;
    return is_whole ? SQLITE_OK : SQLITE_CORRUPT;
}

/* ------------------------------------------------------------------ transactions */

/* `seal` follows the changes of the transaction, and becomes the store's at the commit. */
static int begin_transaction(struct br_sqlite *store, struct br_seal *seal)
{
    *seal = store->seal;
    seal->serial++;
    int code = br_database_prepare(store, "BEGIN IMMEDIATE", &store->begin);
    return br_database_run(store, store->begin, code);
}

/* Commits if `code`, the result of the changes, is SQLITE_OK. */
static int end_transaction(struct br_sqlite *store, const struct br_seal *seal, int code)
{
    if (code == SQLITE_OK && store->is_sealed)
        code = br_seal_write(store, seal);
    if (code == SQLITE_OK)
        code = br_wal_commit(store);
    if (code == SQLITE_OK)
        store->seal = *seal;
    else
        (void)br_database_execute(store, "ROLLBACK"); /* fails when the error has done it already */
    return code;
}

static int bind_bytes(struct br_sqlite *store, sqlite3_stmt *statement, int index, struct bruit_bytes bytes)
{
    const void *data = bytes.data == NULL ? (const void *)"" : bytes.data; /* a null pointer would bind NULL */
    if (bytes.size > INT_MAX)
        return SQLITE_NOMEM;
    return store->bind_blob(statement, index, data, (int)bytes.size, SQLITE_STATIC);
}

static int bind_name(struct br_sqlite *store, sqlite3_stmt *statement, const struct bruit_store_op *op)
{
    int code = store->bind_text(statement, 1, (const char *)op->space.data, (int)op->space.size, SQLITE_STATIC);
    return code == SQLITE_OK ? bind_bytes(store, statement, 2, op->key) : code;
}

/* Takes the record that `op` replaces out of the seal. */
static int unseal_record(struct br_sqlite *store, const struct bruit_store_op *op, struct br_seal *seal)
{
    int code = bind_name(store, store->find, op);
    if (code == SQLITE_OK)
        code = store->step(store->find);
    if (code == SQLITE_ROW)
        seal->state_total -= br_seal_weight(store->column_int(store->find, 0));
    store->replaced_count += code == SQLITE_ROW;
    int last = store->reset(store->find);
    return code == SQLITE_ROW || code == SQLITE_DONE ? last : code;
}

static int write_op(struct br_sqlite *store, const struct bruit_store_op *op, struct br_seal *seal)
{
    sqlite3_stmt *statement = op->is_delete ? store->del : store->put;
    int code = unseal_record(store, op, seal);
    if (code == SQLITE_OK)
        code = bind_name(store, statement, op);
    if (code == SQLITE_OK && !op->is_delete)
        code = bind_bytes(store, statement, 3, op->value);
    if (code == SQLITE_OK && !op->is_delete) {
        int sum = sum_of(op->space, op->key, op->value);
        seal->state_total += br_seal_weight(sum);
        note_record_size(store, op);
        code = store->bind_int(statement, 4, sum);
    }
    return br_database_run(store, statement, code);
}

static int write_ops(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count, struct br_seal *seal)
{
    int code = SQLITE_OK;
    for (size_t i = 0; i < count && code == SQLITE_OK; i++)
        code = write_op(store, &ops[i], seal);
    store->folded_count += count;
    return code;
}

/* One transaction on the table `state`. */
static int write_to_table(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    struct br_seal seal;
    int code = begin_transaction(store, &seal);
    return end_transaction(store, &seal, code == SQLITE_OK ? write_ops(store, ops, count, &seal) : code);
}

/* One transaction that writes the current slice and all further ones to the table, and empties the log. */
static int move_to_table(struct br_sqlite *store, struct br_slices *log)
{
    struct br_seal seal;
    int code = begin_transaction(store, &seal);
    while (code == SQLITE_OK && log->has_more) {
        code = write_ops(store, log->merged.ops, log->merged.count, &seal);
        if (code == SQLITE_OK)
            code = br_slices_next(log);
    }
    if (code == SQLITE_OK && seal.log_total != 0) /* early, so that records take its pages instead of new ones */
        code = br_database_execute(store, "DELETE FROM log");
    seal.log_total = 0;
    if (code == SQLITE_OK)
        code = write_ops(store, log->merged.ops, log->merged.count, &seal);
    code = end_transaction(store, &seal, code);
    if (code == SQLITE_OK) {
        store->log_size = store->log_ops = store->distinct_size = 0;
        memset(store->sampled_keys, 0, sizeof store->sampled_keys);
    }
    return code;
}

/* Writes the log and `ops` to the table in the order of keys, so that a page passes through the small cache once. */
static int fold_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    struct br_slices log;
    uint64_t size = store->log_size;
    store->folded_count = store->replaced_count = 0;
    int code = br_slices_first(&log, store, ops, count);
    if (code == SQLITE_OK && log.total != store->seal.log_total)
        code = SQLITE_CORRUPT; /* the file was changed under us, and a new seal must not cover that */
    if (code == SQLITE_OK)
        code = move_to_table(store, &log);
    store->is_scattered = size >= LOG_SIZE_MAX / 2 && store->wal.commit_size > SCATTERED_FOLD_FACTOR * size;
    /* A long log is scattered by the factor only once the table is long too, so filling lasts while keys are new. */
    store->is_filling = (store->is_scattered || store->is_filling) && store->replaced_count < store->folded_count / 2;
    br_slices_release(&log);
    return code;
}

static int insert_log_row(struct br_sqlite *store, struct bruit_bytes row, struct br_seal *seal)
{
    int sum = (int)br_crc32(row);
    seal->log_total += br_seal_weight(sum);
    int code = bind_bytes(store, store->append, 1, row);
    if (code == SQLITE_OK)
        code = store->bind_int(store->append, 2, sum);
    return br_database_run(store, store->append, code);
}

static int append_to_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count, size_t size)
{
    struct br_blob row = BR_BLOB_EMPTY;
    struct br_seal seal;
    (void)br_blob_reserve(&row, size);
    br_batch_encode(&row, ops, count);
    int code = begin_transaction(store, &seal);
    if (code == SQLITE_OK)
        code = row.failed ? SQLITE_NOMEM : insert_log_row(store, br_blob_bytes(&row), &seal);
    br_blob_release(&row);
    store->log_size += size; /* also after an error: nobody knows then */
    store->log_ops += count;
    if (store->is_filling)
        count_distinct_keys(store, ops, count);
    return end_transaction(store, &seal, code);
}

/* ------------------------------------------------------------------ a long log */

/*
 * One transaction that writes the last slice, and removes the rows of `log`. Readers expect numbers from 1 on. Without
 * OR FAIL, SQLite would keep a copy of each page that the UPDATE changes, to be able to undo that statement alone.
 */
static int move_last_slice(struct br_sqlite *store, const struct br_slices *log)
{
    char sql[128];
    struct br_seal seal;
    (void)snprintf(sql, sizeof sql, "DELETE FROM log WHERE number <= %d; UPDATE OR FAIL log SET number = number - %d",
                   log->row_count, log->row_count);
    int code = begin_transaction(store, &seal);
    seal.log_total -= log->total;
    if (code == SQLITE_OK)
        code = br_database_execute(store, sql);
    if (code == SQLITE_OK)
        code = write_ops(store, log->merged.ops, log->merged.count, &seal);
    code = end_transaction(store, &seal, code);
    if (code != SQLITE_OK)
        return code;
    store->may_have_waste = true;
    store->log_size -= log->size;
    store->log_ops -= log->op_count;
    store->is_filling = store->replaced_count < store->folded_count / 2;
    store->distinct_size = store->is_filling ? store->log_size : 0;
    memset(store->sampled_keys, 0, sizeof store->sampled_keys);
    return SQLITE_OK;
}

/*
 * The agent gives up on a write after 5 s, and the whole fold of a long log can take longer. So each write folds only
 * one slice. The log overrides the table, so a crash between two slices changes no record.
 */
static int fold_one_slice(struct br_sqlite *store)
{
    struct br_slices *log = &store->fold;
    bool is_first = !log->has_more;
    int code = is_first ? br_slices_first(log, store, NULL, 0) : br_slices_next(log);
    if (code != SQLITE_OK)
        return code;
    if (is_first) {
        if (log->total != store->seal.log_total)
            return SQLITE_CORRUPT; /* as in fold_log() */
        store->folded_count = store->replaced_count = 0;
        store->log_size = log->size; /* a failed append has counted too */
        store->log_ops = log->op_count;
    }
    code = log->has_more ? write_to_table(store, log->merged.ops, log->merged.count) : move_last_slice(store, log);
    br_slices_pause(log);
    return code;
}

/*
 * Folds one slice, or all slices of an overgrown log. After an error the next write repeats the slice that has failed.
 * A fold that began anew would append rows behind each slice that succeeds, and the log would fill the volume.
 */
static int fold_long_log(struct br_sqlite *store)
{
    bool must_finish = store->log_size > OVERGROWN_LOG_SIZE;
    size_t index;
    int code;
    do {
        index = store->fold.has_more ? store->fold.index : 0;
        code = fold_one_slice(store);
    } while (code == SQLITE_OK && must_finish && store->fold.has_more);
    if (code != SQLITE_OK)
        br_slices_return_to(&store->fold, index);
    store->fold_error = code;
    if (code == SQLITE_OK || code == SQLITE_FULL) { /* a full volume must take the next delete */
        store->fold_pause = 0;
    } else {
        store->fold_pause_left = store->fold_pause;
        store->fold_pause = store->fold_pause < FOLD_PAUSE_MAX ? 2 * store->fold_pause + 1 : FOLD_PAUSE_MAX;
    }
    return code;
}

/* ------------------------------------------------------------------ a volume that is nearly full */

/* Writes to the table in transactions as small as the volume demands. An error leaves a prefix of `ops`. */
static int write_in_steps(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    for (size_t step = count; count > 0;) {
        step = step < count ? step : count;
        int code = br_wal_checkpoint(store, true);
        if (code == SQLITE_OK)
            code = write_to_table(store, ops, step);
        if (code == SQLITE_OK) {
            ops += step;
            count -= step;
        } else if (code == SQLITE_FULL && step > 1) {
            step /= 2;
        } else {
            (void)br_wal_checkpoint(store, true); /* the torn commit would look like damage after a kill */
            return code;
        }
    }
    return SQLITE_OK;
}

static int compare_names(const void *a, const void *b)
{
    return br_batch_compare(a, b);
}

/* Turns the puts of the log that `deletes` remove into deletes. Returns whether there was one. */
static bool delete_in_log(struct br_batch *log, const struct bruit_store_op *deletes, size_t count)
{
    bool has_found = false;
    for (size_t i = 0; i < count; i++) {
        struct bruit_store_op *op = bsearch(&deletes[i], log->ops, log->count, sizeof *op, compare_names);
        if (op != NULL && !op->is_delete)
            op->is_delete = has_found = true;
    }
    return has_found;
}

static int find_in_log(struct br_sqlite *store, const struct bruit_store_op *deletes, size_t count, bool *has_found)
{
    struct br_slices log;
    int code = br_slices_first(&log, store, NULL, 0);
    for (; code == SQLITE_OK; code = br_slices_next(&log)) {
        *has_found = delete_in_log(&log.merged, deletes, count);
        if (*has_found || !log.has_more)
            break;
    }
    br_slices_release(&log);
    return code;
}

/* Writes either the deletes or the puts of all slices to the table. */
static int write_log_ops(struct br_sqlite *store, const struct bruit_store_op *deletes, size_t count, bool is_delete)
{
    struct br_slices log;
    int code = br_slices_first(&log, store, NULL, 0);
    for (; code == SQLITE_OK; code = br_slices_next(&log)) {
        (void)delete_in_log(&log.merged, deletes, count); /* the slice is written in either case */
        size_t kept = 0;
        for (size_t i = 0; i < log.merged.count; i++)
            if (log.merged.ops[i].is_delete == is_delete)
                log.merged.ops[kept++] = log.merged.ops[i];
        code = write_in_steps(store, log.merged.ops, kept);
        if (code != SQLITE_OK || !log.has_more)
            break;
    }
    br_slices_release(&log);
    return code;
}

/* The log overrides the table, so a fold may take many transactions, as long as the last one empties the log. */
static int fold_in_steps(struct br_sqlite *store, const struct bruit_store_op *deletes, size_t count)
{
    if (store->seal.log_total == 0)
        return SQLITE_OK;
    int code = write_log_ops(store, deletes, count, true); /* first, because the puts may need their pages */
    if (code == SQLITE_OK)
        code = write_log_ops(store, deletes, count, false);
    if (code == SQLITE_OK)
        code = br_wal_checkpoint(store, true);
    return code == SQLITE_OK ? move_to_table(store, &(struct br_slices){0}) : code;
}

/*
 * The deletes at the start of the batch go first, even before the log is folded, because they may make the room for
 * that. They are complete without the fold, unless the log has one of their keys.
 */
static int write_without_room(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    size_t deletes = 0;
    while (deletes < count && ops[deletes].is_delete)
        deletes++;
    int code = write_in_steps(store, ops, deletes);
    bool must_fold = deletes < count;
    if (code == SQLITE_OK && !must_fold)
        code = find_in_log(store, ops, deletes, &must_fold);
    if (code == SQLITE_OK && must_fold)
        code = fold_in_steps(store, ops, deletes);
    return code == SQLITE_OK ? write_in_steps(store, ops + deletes, count - deletes) : code;
}

/* ------------------------------------------------------------------ the life of the tables */

static int write_or_fold(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += br_batch_op_size(&ops[i]);
    bool may_grow = store->distinct_size > store->log_size / 2;
    size_t log_size_max = may_grow ? FILLING_LOG_SIZE_MAX : store->is_scattered ? 2 * LOG_SIZE_MAX : LOG_SIZE_MAX;
    size_t log_ops_max = may_grow ? FILLING_LOG_OPS_MAX : LOG_OPS_MAX;
    bool fits_log = store->log_size + size <= log_size_max && store->log_ops + count <= log_ops_max &&
                    store->log_size + size <= store->wal.room / LOG_SHARE_OF_ROOM;
    bool is_long = store->log_size > CLOSING_LOG_SIZE_MAX || store->log_ops > 2 * LOG_OPS_MAX;
    bool is_direct = !may_grow && size >= DIRECT_SIZE_MIN && size >= count * DIRECT_VALUE_MIN;
    bool folds = !fits_log || is_direct || store->fold.has_more;
    int code = folds && is_long ? fold_long_log(store) : SQLITE_OK;
    if (code == SQLITE_OK)
        code = folds && !is_long ? fold_log(store, ops, count) : append_to_log(store, ops, count, size);
    if (code == SQLITE_FULL || !is_long || !store->fold.has_more)
        br_slices_release(&store->fold);
    return code == SQLITE_FULL ? write_without_room(store, ops, count) : code;
}

/*
 * Some builds of SQLite fill freed pages with zeros, by way of the write-ahead log. A volume that the table `log` has
 * filled has no room for that. br_copy_shrink() removes those pages afterwards.
 */
static int write_to_overgrown_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    int64_t zeroes = 0;
    int code = br_database_query(store, "PRAGMA secure_delete", &zeroes, 1);
    if (code == SQLITE_OK && zeroes == 1)
        code = br_database_execute(store, "PRAGMA secure_delete=FAST");
    if (code == SQLITE_OK)
        code = write_or_fold(store, ops, count);
    if (zeroes == 1)
        (void)br_database_execute(store, "PRAGMA secure_delete=ON"); /* the write's result stands */
    return code;
}

int br_tables_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    if (store->fold_pause_left > 0) {
        store->fold_pause_left--;
        return store->fold_error;
    }
    int code = store->wal.is_stuck ? br_wal_checkpoint(store, false) : SQLITE_OK;
    if (code != SQLITE_OK)
        return code;
    return (store->log_size > OVERGROWN_LOG_SIZE ? write_to_overgrown_log : write_or_fold)(store, ops, count);
}

/* Says in the seal whether a member has the file open. A file without a seal gets one. */
static int mark_seal(struct br_sqlite *store, bool is_open)
{
    struct br_seal seal;
    bool was_sealed = store->is_sealed;
    int code = begin_transaction(store, &seal);
    if (code == SQLITE_OK && !was_sealed)
        code = br_seal_create(store);
    seal.is_open = is_open;
    store->is_sealed = true;
    code = end_transaction(store, &seal, code);
    store->is_sealed = was_sealed || code == SQLITE_OK;
    return code;
}

/* The checkpoint brings the mark to state.db itself. A member starts without it on a disk that refuses writes. */
int br_tables_begin(struct br_sqlite *store)
{
    struct bruit_store_op drop_context = {.space = br_bytes_text("kv"), .key = br_bytes_text("c"), .is_delete = true};
    int64_t size = 0;
    int code = br_database_query(store, "SELECT total(length(batch)) FROM log", &size, 1);
    store->log_size = (size_t)size;
    store->is_filling = store->log_size > CLOSING_LOG_SIZE_MAX;
    if (code == SQLITE_OK)
        code = br_database_prepare(store, "SELECT sum FROM state WHERE space = ?1 AND key = ?2", &store->find);
    if (code == SQLITE_OK)
        code = br_database_prepare(store, "INSERT OR REPLACE INTO state VALUES (?1, ?2, ?3, ?4)", &store->put);
    if (code == SQLITE_OK)
        code = br_database_prepare(store, "DELETE FROM state WHERE space = ?1 AND key = ?2", &store->del);
    if (code == SQLITE_OK)
        code = br_database_prepare(store, "INSERT INTO log (batch, sum) VALUES (?1, ?2)", &store->append);
    if (code == SQLITE_OK && store->is_unproven) /* first, because the seal vouches for what is left */
        code = br_tables_write(store, &drop_context, 1);
    if (code == SQLITE_OK && mark_seal(store, true) == SQLITE_OK)
        (void)br_wal_checkpoint(store, false);
    return code;
}

void br_tables_finish(struct br_sqlite *store)
{
    if (store->log_size > 0 && store->log_size <= CLOSING_LOG_SIZE_MAX)
        (void)fold_log(store, NULL, 0); /* if not, the next start reads the log */
    if (mark_seal(store, false) == SQLITE_OK)
        return;
    /* The seal still says that a log belongs to the file, so one must stay. */
    (void)br_wal_checkpoint(store, true); /* if not, the log keeps its commits */
    (void)br_wal_keep_at_close(store, true);
}

void br_tables_release(struct br_sqlite *store)
{
    br_slices_release(&store->fold);
    (void)store->finalize(store->find); /* NULL is fine, here and below */
    (void)store->finalize(store->put);
    (void)store->finalize(store->del);
    (void)store->finalize(store->append);
    (void)store->finalize(store->begin);
    (void)store->finalize(store->commit);
    (void)store->finalize(store->reseal);
}
