/*
 * The entries of kind `service`. Each change of a record or a mark names the instances or nodes that it may affect, and
 * their standings before and after it say what has happened. An entry without an instance is about a whole node.
 */
#include "agent/history/sources/state.h"

#include "agent/catalog/external.h"
#include "agent/history/instances.h"
#include "agent/history/sources/standing.h"
#include "codec/catalog/mark.h"
#include "codec/catalog/result.h"
#include "module/service/core.h"

/* One change gets entries for so many members or instances. Thousands would hold the loop, and push out older ones. */
#define SUBJECTS_MAX 128

/* One instance or node across one change. */
struct step {
    struct br_sources *sources;
    const struct br_kv_observed *change;
    struct br_subject subject;
    struct bruit_bytes by; /* empty: the writer of the change */
    struct br_blob detail; /* of the next entry */
    struct br_standing before, after;
};

/* `out` has room for the name and a zero. */
static void copy_name(char *out, struct bruit_bytes name)
{
    if (name.size > 0)
        memcpy(out, name.data, name.size);
    out[name.size] = 0;
}

static void read_step(struct step *step, struct br_subject subject)
{
    const struct bruit_engine *engine = step->sources->agent->engine;
    const struct br_kv_observed *change = step->change;
    step->subject = subject;
    br_standing_read(&step->before, &(struct br_store_view){engine, change->key, &change->before}, &subject);
    br_standing_read(&step->after, &(struct br_store_view){engine, change->key, &change->after}, &subject);
}

static void add_entry(struct step *step, struct br_history_entry *entry)
{
    struct br_blob instances = BR_BLOB_EMPTY;
    entry->kind = BR_HISTORY_SERVICE;
    entry->by = step->by;
    entry->detail = br_blob_bytes(&step->detail);
    if (entry->instance.size == 0 && entry->member.size > 0)
        br_history_list_instances(step->sources->agent->engine, entry, &instances);
    br_sources_add(step->sources, step->change, entry);
    br_blob_release(&instances);
    br_blob_release(&step->detail);
}

static void add_step(struct step *step, const char *action)
{
    const struct br_standing *known = step->after.exists ? &step->after : &step->before;
    add_entry(step,
              &(struct br_history_entry){.action = br_bytes_string(action),
                                         .member = br_bytes_string(known->node),
                                         .service = br_bytes_string(known->service != NULL ? known->service->name : ""),
                                         .instance = br_bytes_string(step->subject.id),
                                         .health = br_bytes_string(br_standing_health(&step->after)),
                                         .was = br_bytes_string(br_standing_health(&step->before))});
}

/* ------------------------------------------------------------------ details */

static void describe_check(struct br_blob *out, const struct bruit_check *check)
{
    br_blob_text(out, check->id);
    br_blob_text(out, check->output[0] != 0 ? ": " : "");
    br_blob_text(out, check->output);
}

static bool fails(const struct br_standing *standing)
{
    return standing->worst != NULL && standing->worst->health != BRUIT_HEALTH_PASSING;
}

/* A failure is explained by the worst check, and a recovery by the check that had failed. */
static void describe_health(struct step *step)
{
    const struct br_standing *after = &step->after;
    if (fails(after)) {
        describe_check(&step->detail, after->worst);
        return;
    }
    for (size_t i = 0; fails(&step->before) && i < after->check_count; i++) {
        if (strcmp(after->checks[i].id, step->before.worst->id) == 0) {
            describe_check(&step->detail, &after->checks[i]);
            return;
        }
    }
    if (fails(&step->before))
        br_blob_printf(&step->detail, "%s was removed", step->before.worst->id);
}

/* An instance that enters the catalogue or ends its maintenance may be failing already. */
static void append_failure(struct step *step)
{
    if (!fails(&step->after) || step->after.worst->output[0] == 0)
        return;
    br_blob_text(&step->detail, step->detail.size > 0 ? "; " : "");
    describe_check(&step->detail, step->after.worst);
}

/* Metadata stays out: it is long, and people put credentials there. */
static void describe_service(struct br_blob *out, const struct bruit_service *service)
{
    if (service->address[0] != 0)
        br_blob_printf(out, "address %s", service->address);
    if (service->port != 0)
        br_blob_printf(out, "%sport %u", out->size > 0 ? ", " : "", service->port);
    for (size_t i = 0; i < service->tag_count && out->size < BR_HISTORY_TEXT_MAX; i++) {
        br_blob_text(out, i > 0 ? " " : out->size > 0 ? ", tags " : "tags ");
        br_blob_text(out, service->tags[i]);
    }
}

/* ------------------------------------------------------------------ records */

static bool is_same_definition(const struct bruit_service *a, const struct bruit_service *b)
{
    bool is_same = strcmp(a->address, b->address) == 0 && a->port == b->port && a->tag_count == b->tag_count &&
                   a->meta_count == b->meta_count && a->weight_passing == b->weight_passing &&
                   a->weight_warning == b->weight_warning;
    for (size_t i = 0; is_same && i < a->tag_count; i++)
        is_same = strcmp(a->tags[i], b->tags[i]) == 0;
    for (size_t i = 0; is_same && i < a->meta_count; i++)
        is_same = strcmp(a->meta[i].key, b->meta[i].key) == 0 && strcmp(a->meta[i].value, b->meta[i].value) == 0;
    return is_same;
}

/* A new check is critical until it has run, so the first output of a failure is news too. */
static bool has_health_news(const struct br_standing *before, const struct br_standing *after)
{
    if (strcmp(br_standing_health(before), br_standing_health(after)) != 0)
        return true;
    return fails(before) && fails(after) && before->worst->output[0] == 0 && after->worst->output[0] != 0;
}

static void note_local_maintenance(struct step *step)
{
    const struct bruit_check *old = step->before.maintenance, *fresh = step->after.maintenance;
    if (fresh != NULL && (old == NULL || strcmp(old->notes, fresh->notes) != 0)) {
        br_blob_text(&step->detail, fresh->notes);
        add_step(step, "maintenance");
    } else if (fresh == NULL && old != NULL) {
        append_failure(step);
        add_step(step, "maintenance-ended");
    }
}

/* An ID that another service takes over ends one instance, and begins another. */
static void note_existence(struct step *step)
{
    const struct br_standing *before = &step->before;
    bool will_exist = step->after.exists;
    step->after.exists = false;
    if (before->exists)
        add_step(step, "deregistered");
    step->before.exists = false;
    step->before.maintenance = NULL;
    step->after.exists = will_exist;
    if (!will_exist)
        return;
    describe_service(&step->detail, step->after.service);
    append_failure(step);
    add_step(step, "registered");
    step->before.exists = true;
    step->before.is_marked = step->after.is_marked;
    step->before.worst = step->after.worst;
    note_local_maintenance(step);
}

static void note_subject(struct step *step, struct br_subject subject)
{
    const struct br_standing *before = &step->before, *after = &step->after;
    bool is_instance = subject.id[0] != 0;
    read_step(step, subject);
    if (is_instance &&
        (!before->exists || !after->exists || strcmp(before->service->name, after->service->name) != 0)) {
        note_existence(step);
        return;
    }
    if (!after->exists || (!before->exists && !fails(after)))
        return; /* an external node has entries only for its health */
    if (is_instance && !is_same_definition(before->service, after->service)) {
        describe_service(&step->detail, after->service);
        add_step(step, "registered");
    }
    if (before->maintenance != NULL || after->maintenance != NULL) {
        note_local_maintenance(step);
    } else if (has_health_news(before, after)) {
        describe_health(step);
        add_step(step, "health");
    }
}

/* Only its member puts such a record. Others delete it only when that member is gone. */
static void note_member_record(struct step *step)
{
    const struct bruit_engine *engine = step->sources->agent->engine;
    char node[BRUIT_NAME_MAX + 1], id[BRUIT_SERVICE_ID_MAX + 1];
    struct bruit_status_member member;
    struct bruit_bytes raw_id, name = br_service_key_split(step->change->key, &raw_id);
    if (name.size == 0 || raw_id.size >= sizeof id)
        return;
    copy_name(node, name);
    copy_name(id, raw_id);
    bool is_running = bruit_status_find(engine, name, &member) == 0 &&
                      (member.status == BRUIT_STATUS_ALIVE || member.status == BRUIT_STATUS_LEAVING);
    if (step->change->cause == BR_KV_BY_OWN_WRITE)
        step->by = br_bytes_string(step->sources->agent->options.name);
    else if (!step->change->is_delete || (is_running && step->change->stamp != 0))
        step->by = name;
    note_subject(step, (struct br_subject){node, id, false});
}

static void note_external_services(struct step *step, const char *node)
{
    const char *prefix = BR_EXTERNAL_KEY(node, NULL, NULL);
    struct br_external_path path;
    for (struct bruit_kv_entry record = {0}; br_external_next(step->sources->agent->engine, prefix, &record, &path);)
        if (path.service[0] != 0 && path.check[0] == 0)
            note_subject(step, (struct br_subject){node, path.service, true});
}

/* The services of an external node come and go with the node's record. Many of them share one entry. */
static void note_external_record(struct step *step, const struct br_external_path *path)
{
    struct br_blob instances = BR_BLOB_EMPTY;
    bool is_node = path->service[0] == 0 && path->check[0] == 0;
    /* Thousands of deletes may follow that of the node in one turn of the loop. None is news, so each must be cheap. */
    if (!is_node && bruit_kv_get(step->sources->agent->engine, br_bytes_string(BR_EXTERNAL_KEY(path->node, "", "")), 0,
                                 &(struct bruit_kv_entry){0}) != 0)
        return;
    note_subject(step, (struct br_subject){path->node, path->service, true});
    if (!is_node || step->before.exists == step->after.exists)
        return;
    bool is_removed = step->before.exists;
    struct br_history_entry entry = {.kind = BR_HISTORY_SERVICE,
                                     .action = br_bytes_string(is_removed ? "deregistered" : "registered"),
                                     .member = br_bytes_string(is_removed ? step->before.node : step->after.node),
                                     .health = br_bytes_string(br_standing_health(&step->after)),
                                     .was = br_bytes_string(br_standing_health(&step->before))};
    br_history_list_external_instances(step->sources->agent->engine, &entry, &instances);
    if (is_removed && step->change->cause == BR_KV_BY_OWN_WRITE)
        br_sources_credit(step->sources, &entry); /* the request is about the node, and not about its first service */
    if (entry.instance_count > SUBJECTS_MAX)
        br_sources_add(step->sources, step->change, &entry);
    else
        note_external_services(step, path->node);
    br_blob_release(&instances);
}

/* ------------------------------------------------------------------ marks */

static void describe_mark(struct step *step, const struct br_mark *mark, bool is_set)
{
    const struct br_kv_observed *change = step->change;
    struct br_blob *out = &step->detail;
    bool has_expired = change->before.life == BR_KV_EXPIRES && change->writer == 0;
    const char *reason = is_set ? mark->reason : has_expired ? "its time is over" : "";
    br_blob_printf(out, "%s%s", out->size > 0 && reason[0] != 0 ? ": " : "", reason);
    if (is_set && mark->until_ms > mark->set_ms)
        br_blob_printf(out, "%s(for %s)", out->size > 0 ? " " : "",
                       BR_DURATION_TEXT(br_time_mul(BRUIT_MILLISECOND, mark->until_ms - mark->set_ms)));
    if (mark->tag[0] != 0)
        br_blob_printf(out, "%s(tag %s)", out->size > 0 ? " " : "", mark->tag);
}

/* `node` is empty for a tag as a whole. If the mark's instance is gone, the entry has no health. */
static void note_marked_node(struct step *step, const struct br_mark *mark, bool is_set, const char *node)
{
    const struct bruit_engine *engine = step->sources->agent->engine;
    struct br_history_entry entry = {.action = br_bytes_string(is_set ? "maintenance" : "maintenance-ended"),
                                     .member = br_bytes_string(node),
                                     .service = br_bytes_string(mark->service),
                                     .instance = br_bytes_string(mark->id)};
    describe_mark(step, mark, is_set);
    if (is_set && strcmp(mark->by, node) == 0) /* its sentence has no "by", and would read as local maintenance */
        br_blob_printf(&step->detail, "%s(marked by %s)", step->detail.size > 0 ? " " : "", mark->by);
    if (node[0] != 0) {
        bool is_external = bruit_status_find(engine, entry.member, &(struct bruit_status_member){0}) != 0;
        read_step(step, (struct br_subject){node, mark->id, is_external});
        if (step->after.exists && (mark->id[0] == 0 || strcmp(step->after.service->name, mark->service) == 0)) {
            entry.health = br_bytes_string(br_standing_health(&step->after));
            entry.was = br_bytes_string(br_standing_health(&step->before));
            if (!is_set)
                append_failure(step);
        }
    }
    add_entry(step, &entry);
}

/* The mark of a tag gets an entry for each member with that tag, so that a question about a service finds it. */
static void note_mark(struct step *step)
{
    const struct br_kv_observed *change = step->change;
    struct bruit_status_member member;
    struct br_mark mark;
    bool is_set = br_mark_decode(change->key, change->after.value, &mark);
    size_t count = 0;
    if (!is_set && !br_mark_decode(change->key, change->before.value, &mark))
        return;
    step->by = br_bytes_string(is_set ? mark.by : "");
    for (size_t at = 0; mark.tag[0] != 0 && bruit_status_next(step->sources->agent->engine, &at, &member);) {
        char node[BRUIT_NAME_MAX + 1];
        if (member.status == BRUIT_STATUS_LEFT || !br_mark_is_about(&mark, member.name, member.meta) ||
            ++count > SUBJECTS_MAX)
            continue;
        copy_name(node, member.name);
        note_marked_node(step, &mark, is_set, node);
    }
    if (count > 0 && count <= SUBJECTS_MAX)
        return;
    if (mark.tag[0] != 0)
        br_blob_printf(&step->detail, "%zu members have it", count);
    note_marked_node(step, &mark, is_set, mark.node);
}

void br_sources_on_record(struct br_sources *sources, const struct br_kv_observed *change)
{
    struct br_external_path path;
    struct step step;
    if (br_bytes_equal(change->before.value, change->after.value))
        return;
    step.sources = sources;
    step.change = change;
    step.by = br_bytes(NULL, 0);
    step.detail = BR_BLOB_EMPTY;
    if (br_kv_is_reserved(change->key))
        note_member_record(&step);
    else if (br_is_mark_key(change->key))
        note_mark(&step);
    else if (br_external_parse_key(change->key, &path) ||
             br_external_parse_key_below(BR_RESULT_PREFIX, change->key, &path))
        note_external_record(&step, &path);
}
