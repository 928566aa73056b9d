/* The log in the order of keys; see slices.h. */
#include "driver/disk/slices.h"

#include "base/check.h"
#include "codec/crc32.h"
#include "driver/disk/database.h"

/* The bytes that an operation takes beside its encoding: its entry in the batch, and two pointers for qsort(). */
#define OP_WEIGHT (sizeof(struct bruit_store_op) + 2 * sizeof(void *))
/* An agent in a container keeps 24 MiB in reserve. A sampled slice aims lower, because samples err by a few percent. */
#define SLICE_WEIGHT_MAX (16u << 20)
#define SAMPLE_WEIGHT 32749
#define SAMPLES_PER_SLICE 448

typedef void visit_op_fn(struct br_slices *log, const struct bruit_store_op *op, struct bruit_bytes encoded);

static bool visit_row(struct br_slices *log, struct bruit_bytes row, visit_op_fn *visit)
{
    struct bruit_store_op op;
    struct br_reader r;
    br_reader_init(&r, row);
    for (const uint8_t *at = row.data; br_batch_read(&r, &op); at += br_batch_op_size(&op))
        visit(log, &op, br_bytes(at, br_batch_op_size(&op)));
    return !r.failed;
}

/* Visits all operations, the oldest first. Each pass checks the rows, because each pass reads the disk. */
static int visit_log(struct br_slices *log, visit_op_fn *visit)
{
    struct br_sqlite *store = log->store;
    sqlite3_stmt *statement;
    int code =
        store->prepare_v2(store->database, "SELECT number, batch, sum FROM log ORDER BY number", -1, &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    log->total = 0;
    int number = 0;
    while (number < log->row_count && code != SQLITE_CORRUPT && (code = store->step(statement)) == SQLITE_ROW) {
        number++;
        struct bruit_bytes row = br_database_column(store, statement, 1);
        int sum = store->column_int(statement, 2);
        if (store->column_int(statement, 0) != number || sum != (int)br_crc32(row) || !visit_row(log, row, visit))
            code = SQLITE_CORRUPT;
        log->total += br_seal_weight(sum);
    }
    (void)store->finalize(statement); /* says the same as the last step */
    log->row_count = number;
    return code == SQLITE_DONE || code == SQLITE_ROW ? SQLITE_OK : code;
}

/* The first pass keeps the operations too, in the hope that one slice holds them all. */
static void sample_op(struct br_slices *log, const struct bruit_store_op *op, struct bruit_bytes encoded)
{
    size_t taken = log->weight / SAMPLE_WEIGHT;
    log->op_count++;
    log->size += encoded.size;
    log->weight += encoded.size + OP_WEIGHT;
    for (; taken < log->weight / SAMPLE_WEIGHT; taken++)
        br_batch_encode(&log->samples, &(struct bruit_store_op){.space = op->space, .key = op->key}, 1);
    if (log->weight <= SLICE_WEIGHT_MAX)
        br_blob_add(&log->rows, encoded);
}

static int choose_ends(struct br_slices *log)
{
    struct br_batch *ends = &log->ends;
    if (log->samples.failed || br_batch_sort(ends, br_blob_bytes(&log->samples), NULL, 0) != 0)
        return SQLITE_NOMEM;
    ends->count /= SAMPLES_PER_SLICE;
    for (size_t i = 0; i < ends->count; i++)
        ends->ops[i] = ends->ops[(i + 1) * SAMPLES_PER_SLICE - 1];
    return SQLITE_OK;
}

/* A key whose operations alone would fill a slice is always an end. So only its latest operation takes memory. */
static void collect_op(struct br_slices *log, const struct bruit_store_op *op, struct bruit_bytes encoded)
{
    if (log->index > 0 && br_batch_compare(op, &log->ends.ops[log->index - 1]) <= 0)
        return;
    int order = log->has_more ? br_batch_compare(op, &log->ends.ops[log->index]) : -1;
    if (order == 0)
        log->at_end.size = 0;
    if (order <= 0)
        br_blob_add(order == 0 ? &log->at_end : &log->rows, encoded);
}

/* visit_row() has checked the format, so only memory can lack. */
static int merge_slice(struct br_slices *log)
{
    if (log->rows.failed || log->at_end.failed)
        return SQLITE_NOMEM;
    size_t count = log->has_more ? 0 : log->later_count;
    return br_batch_merge(&log->merged, br_blob_bytes(&log->rows), log->later, count) == 0 ? SQLITE_OK : SQLITE_NOMEM;
}

int br_slices_first(struct br_slices *log, struct br_sqlite *store, const struct bruit_store_op *later, size_t count)
{
    *log = (struct br_slices){.row_count = INT_MAX, .store = store, .later = later, .later_count = count};
    (void)br_blob_reserve(&log->rows, store->log_size < SLICE_WEIGHT_MAX ? store->log_size : SLICE_WEIGHT_MAX);
    int code = visit_log(log, sample_op);
    if (code != SQLITE_OK)
        return code;
    log->has_more = log->weight > SLICE_WEIGHT_MAX;
    if (!log->has_more)
        return merge_slice(log);
    code = choose_ends(log);
    return code == SQLITE_OK ? br_slices_next(log) : code;
}

int br_slices_next(struct br_slices *log)
{
    BR_ASSERT(log->has_more);
    uint64_t total = log->total;
    int row_count = log->row_count;
    br_batch_release(&log->merged);
    log->rows.size = log->at_end.size = 0;
    (void)br_blob_reserve(&log->rows, log->size < SLICE_WEIGHT_MAX ? log->size : SLICE_WEIGHT_MAX);
    log->has_more = log->index < log->ends.count;
    int code = visit_log(log, collect_op);
    if (code != SQLITE_OK || log->total != total) {
        log->total = total; /* a later attempt must find the same rows */
        log->row_count = row_count;
        return code != SQLITE_OK ? code : SQLITE_CORRUPT;
    }
    log->index++;
    br_blob_add(&log->rows, br_blob_bytes(&log->at_end));
    return merge_slice(log);
}

void br_slices_pause(struct br_slices *log)
{
    br_batch_release(&log->merged);
    br_blob_release(&log->rows);
    br_blob_release(&log->at_end);
}

void br_slices_return_to(struct br_slices *log, size_t index)
{
    BR_ASSERT(index <= log->index);
    br_slices_pause(log);
    log->index = index;
    log->has_more = index > 0;
}

void br_slices_release(struct br_slices *log)
{
    br_slices_pause(log);
    br_batch_release(&log->ends);
    br_blob_release(&log->samples);
    log->has_more = false;
}
