/* Observes the store for the journal, and tells of users' keys. A key's value is never read here. */
#include "agent/history/sources/state.h"

#include "module/kv_observer.h"

void br_sources_add(struct br_sources *sources, const struct br_kv_observed *change, struct br_history_entry *entry)
{
    entry->time_ms = br_wall_ms();
    entry->earliest_ms = br_returns_earliest_ms(sources, change, entry->time_ms);
    if (entry->earliest_ms == 0)
        entry->earliest_ms = br_gaps_earliest_ms(sources, change, entry->time_ms);
    entry->written_ms = change->stamp / BRUIT_MILLISECOND;
    if (change->writer != 0 && entry->by.size == 0)
        entry->by = br_agent_writer_name(sources->agent, change->writer);
    if (change->cause == BR_KV_BY_OWN_WRITE)
        br_sources_credit(sources, entry);
    br_history_add(sources->agent, entry);
}

static bool is_lasting(const struct br_kv_winner *value)
{
    return value->exists && value->life == BR_KV_FOREVER;
}

/* A value that ends by itself gets an entry only if it replaces a lasting one, which would else vanish untold. */
static void note_key(struct br_sources *sources, const struct br_kv_observed *change)
{
    struct br_history_entry entry = {.kind = BR_HISTORY_KEY, .key = change->key};
    entry.action = br_bytes_string(change->is_delete ? "deleted" : "written");
    if (change->is_delete && change->after.exists)
        entry.detail = br_bytes_text("a concurrent value stays");
    else if (!change->is_delete && change->after.stamp != change->stamp)
        entry.detail = br_bytes_text("a concurrent value wins");
    else if (!change->is_delete && !is_lasting(&change->after))
        entry.detail = br_bytes_string(change->after.life == BR_KV_OWNED ? "it is now ephemeral" : "it now has a TTL");
    br_sources_add(sources, change, &entry);
}

static void on_store_change(void *context, const struct br_kv_observed *change)
{
    struct br_sources *sources = context;
    bool is_record = br_kv_is_service(change->key);
    if (!is_record && (br_bytes_has_prefix(change->key, br_bytes_text(BR_RESERVED_KEY_PREFIX)) ||
                       (!is_lasting(&change->before) && !is_lasting(&change->after))))
        return;
    if (br_gaps_absorb(sources, change))
        return;
    if (is_record)
        br_sources_on_record(sources, change);
    else
        note_key(sources, change);
}

static int open_sources(struct br_agent *agent)
{
    struct br_sources *sources = br_sources_of(agent);
    sources->agent = agent;
    br_gaps_open(sources);
    br_secrets_open(sources);
    br_kv_observe(agent->engine, on_store_change, sources);
    agent->access.audit = &br_sources_audit;
    return 0;
}

static void note_leave(struct br_agent *agent)
{
    br_sources_of(agent)->gaps.why_stopped = "it has left the cluster";
}

static void note_giving_up(struct br_agent *agent)
{
    br_sources_of(agent)->gaps.why_stopped = "it could not go on; its log says why";
}

static void stop_sources(struct br_agent *agent)
{
    struct br_sources *sources = br_sources_of(agent);
    if (sources->agent == NULL)
        return;
    br_kv_observe(agent->engine, NULL, NULL);
    br_gaps_stop(sources);
}

static void fini_sources(struct br_agent *agent)
{
    br_blob_release(&br_sources_of(agent)->absences);
}

const struct br_feature br_feature_history_sources = {
    .state_size = sizeof(struct br_sources),
    .module = &br_gaps_module,
    .open = open_sources,
    .engine_event = br_gaps_on_event,
    .leave = note_leave,
    .give_up = note_giving_up,
    .stop = stop_sources,
    .fini = fini_sources,
};
