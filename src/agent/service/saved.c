/*
 * Keeps what clients registered in DATA-DIR/services.state. It is a definition file with more keys:
 *
 *     {"version": 1, "services": [...], "checks": [...], "processes": [...],
 *      "maintenance": {service ID or "": reason}, "dismissed": {token of a wrapper: service ID}}
 *
 * Checks of the type "process" have a list of their own. A file of 0.7 has a stand-in for each in "checks".
 *
 * While the agent runs, patches follow this text (disk/patch.h).
 *
 * The states of checks change more often, and have a file of their own (resume.c).
 */
#include "agent/service/state.h"

#include "agent/disk/file.h"

#include <stdlib.h>

#define FILE_NAME "services.state" /* not .json, because -config-dir may be the same folder */
#define FILE_VERSION 1

/* How long a client waits for the disk, and the pause after a failed save. */
#define SAVE_PATIENCE (BR_JOB_PATIENCE_MS * BRUIT_MILLISECOND)

/* Each change lists all definitions, so each is printed only once. */
static void add_definition(struct br_blob *out, struct br_blob *text, const json_t *definition)
{
    if (text->size == 0 || text->failed) {
        br_blob_release(text);
        br_definitions_print(text, definition);
        br_blob_text(text, ",");
        br_blob_trim(text);
    }
    br_blob_add(out, br_blob_bytes(text));
    out->failed |= text->failed;
}

static void end_list(struct br_blob *out, const char *next)
{
    out->size -= !out->failed && out->data[out->size - 1] == ',';
    br_blob_text(out, next);
}

static struct br_blob print_saved_file(const struct br_local *local)
{
    struct br_blob out = BR_BLOB_EMPTY;
    json_t *maintenance = json_object();
    br_blob_printf(&out, "{\"version\":%d,\"services\":[", FILE_VERSION);
    (void)br_blob_reserve(&out, local->definitions_size + local->service_count + local->check_count + 64);
    for (size_t i = 0; i < local->service_count; i++)
        if (local->services[i]->origin == BR_FROM_CLIENT)
            add_definition(&out, &local->services[i]->saved_text, local->services[i]->definition);
    end_list(&out, "],\"checks\":[");
    for (size_t i = 0; i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        if (check->saved_text.size == 0 && strcmp(br_check_definition_type(check->definition), "maintenance") == 0)
            out.failed |=
                json_object_set(maintenance, check->service->view.id, json_object_get(check->definition, "notes")) != 0;
        else if (check->origin == BR_FROM_CLIENT && !br_local_is_process(check))
            add_definition(&out, &check->saved_text, check->definition);
    }
    end_list(&out, "],\"processes\":[");
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->origin == BR_FROM_CLIENT && br_local_is_process(local->checks[i]))
            add_definition(&out, &local->checks[i]->saved_text, local->checks[i]->definition);
    end_list(&out, "],\"maintenance\":");
    br_definitions_print(&out, maintenance);
    if (local->dismissed != NULL) {
        br_blob_text(&out, ",\"dismissed\":");
        br_definitions_print(&out, local->dismissed);
    }
    br_blob_text(&out, "}\n");
    json_decref(maintenance);
    return out;
}

/* Only the owner may read the file, because the headers of a check may hold a password. */
static int write_saved_file(const char *path, struct bruit_bytes content, char why[BR_WHY_MAX])
{
    return br_file_commit(path, content, 0600) ? 0 : br_why_errno(why, "write", path);
}

/* Answers the waiters up to `version`. An answer may change the list. */
static void release_waiters(struct br_local *local, uint64_t version, const char *failure)
{
    char text[BR_WHY_MAX];
    (void)snprintf(text, sizeof text, "The change is in effect, but not saved yet: %.800s",
                   failure == NULL ? "" : failure);
    for (struct br_local_waiter *waiter = local->store->waiters; waiter != NULL && waiter->version <= version;) {
        if (failure != NULL && waiter->is_patient) {
            waiter = waiter->next;
            continue;
        }
        br_local_cancel_wait(local, waiter);
        waiter->saved(waiter, failure == NULL ? NULL : text);
        waiter = local->store->waiters;
    }
}

static void start_store_timeout(struct br_local *local)
{
    if (local->agent->state == BR_AGENT_STOPPED || local->store->due_at != BRUIT_NEVER)
        return;
    local->store->due_at = br_agent_now(local->agent) + SAVE_PATIENCE;
    br_local_wake(local, local->store->due_at);
}

/* No other member keeps our registrations for us, so the next start lacks these changes. */
static void report_lost_changes(struct br_local *local)
{
    br_log_note(&local->agent->log,
                "The agent has stopped before it could save the registered services. Mend the disk of -data-dir, and "
                "repeat the latest changes of services and checks after the next start");
}

static void on_file_saved(void *context, const char *failure)
{
    struct br_local *local = context;
    struct br_local_store *store = local->store;
    BR_ASSERT(store->saved_version < store->saving_version);
    store->due_at = BRUIT_NEVER;
    if (failure == NULL) {
        store->saved_version = store->saving_version;
    } else {
        br_patches_release(&store->patches);
        BR_LOG(local->agent, ERROR, "Cannot save the registered services: %s", failure);
    }
    bool is_last = local->agent->state == BR_AGENT_STOPPED && store->saving_version == store->version;
    if (failure != NULL && is_last && store->version > store->restored_version)
        report_lost_changes(local);
    release_waiters(local, store->saving_version, failure);
    br_local_settle_wrappers(local);
    if (store->saved_version != store->version)
        start_store_timeout(local);
    br_local_save(local);
}

void br_local_save(struct br_local *local)
{
    struct br_local_store *store = local->store;
    if (store == NULL || store->saver.job.state != BR_JOB_IDLE)
        return;
    bool has_stopped = local->agent->state == BR_AGENT_STOPPED;
    if (has_stopped && store->patches.count > 0 && store->saved_version == store->version)
        store->restored_version = ++store->version; /* people edit the file of a stopped agent, so it has no patches */
    if (store->saving_version == store->version)
        return;
    struct br_blob content = print_saved_file(local);
    bool is_patch = !has_stopped && br_patches_next(&store->patches, &content);
    if (!is_patch)
        br_patches_restart(&store->patches, &content);
    store->saving_version = store->version;
    br_saver_save(&store->saver, (struct br_save){&local->agent->disk, store->path, content,
                                                  is_patch ? br_patch_commit : write_saved_file, on_file_saved, local});
}

/* Repeats a save that has failed. */
static void retry_save(struct br_local *local)
{
    if (local->store->saver.job.state == BR_JOB_IDLE)
        local->store->saving_version = local->store->saved_version;
    br_local_save(local);
}

void br_local_on_store_due(struct br_local *local)
{
    local->store->due_at = BRUIT_NEVER;
    release_waiters(local, local->store->version, "the disk of -data-dir does not respond");
    retry_save(local);
}

bool br_local_await_save(struct br_local *local, struct br_local_waiter *waiter)
{
    struct br_local_store *store = local->store;
    BR_ASSERT(waiter->saved != NULL);
    if (store == NULL || store->saved_version == store->version)
        return false;
    struct br_local_waiter **link = &store->waiters;
    while (*link != NULL)
        link = &(*link)->next;
    *link = waiter;
    waiter->next = NULL;
    waiter->version = store->version;
    if (store->saver.job.state == BR_JOB_IDLE) /* the pause after a failure ends now */
        store->due_at = BRUIT_NEVER;
    start_store_timeout(local);
    retry_save(local);
    return true;
}

void br_local_cancel_wait(struct br_local *local, struct br_local_waiter *waiter)
{
    if (local->store == NULL)
        return;
    struct br_local_waiter **link = &local->store->waiters;
    while (*link != NULL && *link != waiter)
        link = &(*link)->next;
    if (*link != NULL)
        *link = waiter->next;
}

void br_local_save_last_changes(struct br_local *local)
{
    for (struct br_local_waiter **link = &local->store->waiters; *link != NULL;) {
        if ((*link)->is_patient)
            link = &(*link)->next;
        else
            *link = (*link)->next;
    }
    retry_save(local);
}

/* ------------------------------------------------------------------ at the start */

/* A file has given the check's ID to another service meanwhile. Without its check this one would pass. */
static bool rename_check(struct br_local *local, json_t *check, const struct br_local_service *service)
{
    char id[sizeof "service:" + BRUIT_SERVICE_ID_MAX + 32];
    unsigned number = 0;
    do
        (void)snprintf(id, sizeof id, "service:%s:renamed-%u", service->view.id, ++number);
    while (br_local_check(local, id) != NULL);
    BR_LOG(local->agent, WARN, "A file defines the check %s for another service, so the registered one is now %s",
           BR_ESCAPED(br_bytes_string(br_schema_text(check, "id"))), BR_ESCAPED(br_bytes_string(id)));
    return json_object_set_new(check, "id", json_string(id)) == 0;
}

/* Checks and maintenance of a service that the files no longer define are dropped. Returns false without memory. */
static bool restore_entries(struct br_local *local, json_t *set, const json_t *root)
{
    const char *id;
    json_t *value, *maintenance = json_object_get(root, "maintenance");
    bool is_complete = true;
    json_object_foreach(json_object_get(set, "services"), id, value) {
        if (br_local_service(local, id) == NULL)
            is_complete &= br_local_put_service(local, value, BR_FROM_CLIENT);
    }
    json_object_foreach(json_object_get(set, "checks"), id, value) {
        const struct br_local_service *service = br_local_service(local, br_schema_text(value, "service_id"));
        (void)json_object_del(value, "status");
        if (service != NULL && service->origin == BR_FROM_FILE && br_schema_has(value, "wrapper")) {
            br_local_dismiss_token(local, br_schema_text(value, "wrapper_token"),
                                   service->view.id); /* as at a reload */
            continue;
        }
        const struct br_local_check *rival = br_local_check(local, id);
        if (service == NULL || service->view.check_count >= BRUIT_SERVICE_ITEMS_MAX ||
            (rival != NULL && rival->service == service))
            continue;
        is_complete &=
            (rival == NULL || rename_check(local, value, service)) && br_local_put_check(local, value, BR_FROM_CLIENT);
    }
    json_object_foreach(maintenance, id, value) {
        if (br_local_service(local, id) != NULL)
            is_complete &= br_local_put_maintenance(local, id, json_string_value(value));
    }
    return is_complete;
}

static int restore_file(struct br_local *local, struct br_json_file *file, const char *path, char *why)
{
    struct br_schema_reader reader = {.file = file, .path = path, .why = why};
    json_t *set = NULL;
    int error = br_json_file_parse(file, why);
    if (error != 0)
        return error;
    if (json_number_value(json_object_get(file->root, "version")) != FILE_VERSION)
        return br_why(why, BRUIT_EFORMAT, "it is not of version %d", FILE_VERSION);
    json_t *dismissed = json_object_get(file->root, "dismissed");
    for (void *at = json_object_iter(dismissed); at != NULL; at = json_object_iter_next(dismissed, at))
        br_local_dismiss_token(local, json_object_iter_key(at), br_schema_text(dismissed, json_object_iter_key(at)));
    br_definitions_add(&set, &reader, "services", json_object_get(file->root, "services"));
    br_definitions_add(&set, &reader, "checks", json_object_get(file->root, "checks"));
    reader.may_replace = true; /* the stand-ins */
    br_definitions_add(&set, &reader, "checks", json_object_get(file->root, "processes"));
    if (reader.error == 0 && !restore_entries(local, set, file->root))
        reader.error = br_why(why, BRUIT_ENOMEM, "out of memory");
    json_decref(set);
    return reader.error;
}

int br_local_restore(struct br_local *local, char why[BR_WHY_MAX])
{
    const char *folder = local->agent->options.data_dir;
    struct br_json_file file = {.root = NULL};
    BR_ASSERT(local->store == NULL);
    size_t size = strlen(folder) + sizeof "/" FILE_NAME;
    struct br_local_store *store = local->store = calloc(1, sizeof *store + size);
    if (store == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    store->due_at = BRUIT_NEVER;
    (void)snprintf(store->path, size, "%s/" FILE_NAME, folder);
    int error = br_read_raw_file(&file.text, store->path, why);
    bool has_dropped = false;
    if (error == 0)
        error = br_patches_apply(&file.text, &has_dropped, why);
    if (error == 0) {
        error = restore_file(local, &file, store->path, why);
        store->restored_version = ++store->version; /* the file must lose what was dropped */
    }
    if (error == 0 && (has_dropped || file.trailing_line != 0))
        BR_LOG(local->agent, WARN,
               "The last change in " FILE_NAME " is incomplete or damaged, and was dropped. Check the registered "
               "services, and repeat that change");
    br_json_file_release(&file);
    if (error == 0 || error == BRUIT_ENOENT)
        return 0;
    return br_why(why, error, "Error reading '%.300s': %s: move the file away, and register the services again",
                  store->path, why);
}
