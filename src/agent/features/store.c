/*
 * The option -data-dir: keeps the state of the engine's modules over a restart (driver/disk/sqlite.h).
 *
 * A thread of the driver writes. It may use only the store, so it posts its log lines to the loop.
 */
#include "agent/features/list.h"

#include "driver/disk/load.h"
#include "text/why.h"

#include <bruit/kv.h>

#include <stdio.h>
#include <stdlib.h>

struct store {
    struct br_agent *agent;
    struct br_sqlite *sqlite; /* NULL without -data-dir */
    bool is_failing;          /* the last batch failed; the disk's thread owns this until the driver has closed */
    bool lacks_keys;          /* the agent has stopped during an outage of the disk */
    bool was_removed;         /* the file, as the job of closing has found */
    struct br_job closing;
};

/* A log line on its way from the disk's thread to the loop. */
struct posted_line {
    struct br_log *log;
    int level;
    char text[BR_WHY_MAX];
};

/* Logs a line from the disk's thread, unless the driver has closed meanwhile. */
static void log_posted_line(struct bruit_uv *uv, void *context)
{
    struct posted_line *line = context;
    if (uv != NULL)
        br_log(line->log, line->level, "agent", "%s", line->text);
    free(line);
}

/* Writes a batch, on the disk's thread. Only the beginning and the end of a failure are logged. */
static int write_batch(void *context, const struct bruit_store_op *ops, size_t count)
{
    struct store *store = context;
    char why[BR_WHY_MAX] = "";
    BR_ASSERT(store->sqlite != NULL);
    int error = br_sqlite_write(store->sqlite, ops, count, why);
    struct posted_line *line = (error != 0) == store->is_failing ? NULL : malloc(sizeof *line);
    store->is_failing = error != 0;
    int result = error == BRUIT_EFULL ? BRUIT_UV_STORE_DROP : error;
    if (line == NULL)
        return result;
    line->log = &store->agent->log;
    line->level = error != 0 ? BRUIT_TRACE_ERROR : BRUIT_TRACE_WARN;
    (void)snprintf(line->text, sizeof line->text, "%s", error != 0 ? why : "the state can be written again");
    if (bruit_uv_post(store->agent->uv, log_posted_line, line) != 0)
        free(line);
    return result;
}

/* Opens the database, and has the driver write to it. */
static int prepare_store(struct br_agent *agent, struct br_engine_setup *setup)
{
    struct store *store = br_feature_state(agent, &br_feature_store);
    if (!br_options_has_data(&agent->options))
        return 0;
    store->agent = agent;
    setup->uv.store = write_batch;
    setup->uv.store_context = store;
    return br_why_spell(agent->why, br_sqlite_open(&store->sqlite, agent->options.data_dir,
                                                   (struct br_sqlite_words){"-data-dir", "agent"}, agent->why));
}

/* Loads all stored records into the engine, before it runs. */
static int load_store(struct br_agent *agent)
{
    struct store *store = br_feature_state(agent, &br_feature_store);
    if (store->sqlite == NULL)
        return 0;
    struct br_disk_counts counts;
    int error = br_why_spell(agent->why, br_disk_load(store->sqlite, agent->engine, &counts, agent->why));
    if (error == BRUIT_EFULL)
        (void)snprintf(agent->why, BR_WHY_MAX, "%.300s holds more than this agent may keep: raise -kv-memory",
                       br_sqlite_path(store->sqlite));
    if (error == 0)
        BR_LOG(agent, INFO, "loaded %zu records from %s", counts.loaded, br_sqlite_path(store->sqlite));
    if (error == 0 && counts.unknown > 0)
        BR_LOG(agent, WARN, "%zu records of unknown modules stay unread", counts.unknown);
    return error;
}

static void close_database(void *context)
{
    struct store *store = context;
    store->was_removed = store->sqlite != NULL && !br_sqlite_is_in_place(store->sqlite);
    br_sqlite_close(store->sqlite);
}

static void on_database_closed(void *context)
{
    struct store *store = context;
    store->sqlite = NULL;
    if (store->was_removed)
        BR_LOG(store->agent, ERROR,
               "state.db was cut short, moved away or deleted while this agent ran: keys that "
               "no other member has are gone");
}

/* A full disk may take the last small batch, and still lack keys. */
static void note_outage(struct br_agent *agent)
{
    struct store *store = br_feature_state(agent, &br_feature_store);
    struct bruit_kv_stat stat;
    store->lacks_keys =
        store->sqlite != NULL && agent->engine != NULL && bruit_kv_stat(agent->engine, &stat) == 0 && stat.is_failed;
}

/* Closes the database with a job, because closing writes to the disk too. */
static void close_store(struct br_agent *agent)
{
    struct store *store = br_feature_state(agent, &br_feature_store);
    if (store->is_failing || store->lacks_keys)
        BR_LOG(agent, ERROR, "the latest state is not in %s: it was not writable to the end",
               br_sqlite_path(store->sqlite));
    store->closing = (struct br_job){.disk = &agent->disk,
                                     .name = agent->options.data_dir,
                                     .work = close_database,
                                     .done = on_database_closed,
                                     .context = store};
    if (store->sqlite != NULL)
        br_job_start(&store->closing);
}

/* The database is still open if the start failed before there was a driver. */
static void fini_store(struct br_agent *agent)
{
    close_database(br_feature_state(agent, &br_feature_store));
}

const struct br_feature br_feature_store = {
    .state_size = sizeof(struct store),
    .prepare = prepare_store,
    .open = load_store,
    .stop = note_outage,
    .driver_closed = close_store,
    .fini = fini_store,
};
