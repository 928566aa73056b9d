/*
 * /v1/kv: Consul's key-value store on replicated state, with the same keys and bytes as `bruit kv`.
 * flags.h says where the flags are.
 */
#include "agent/consul/consul.h"

#include "agent/consul/flags.h"
#include "agent/consul/listing.h"
#include "agent/consul/registration.h"
#include "agent/consul/servers.h"
#include "agent/core/caveat.h"
#include "agent/core/gate.h"
#include "agent/core/place.h"
#include "agent/http/feature.h"
#include "agent/http/target.h"
#include "module/kv_hidden.h"
#include "text/spelling.h"

#include <inttypes.h>
#include <stdlib.h>

/* A recursive delete gives the loop a turn after this many keys. */
#define DELETES_AT_ONCE 128
#define DELETED_IN_PART "Not all keys are deleted yet: repeat the request"

/* A page is written in one turn of the loop, and takes a few milliseconds. */
#define EXPORT_PAGE_SIZE ((size_t)256 << 10)

/* All writes of one request are a series (<bruit/kv.h>), and an import of our command is one across requests. */
struct kv_write {
    uint32_t id;            /* the module's request that is awaited, or 0 */
    uint32_t ack;           /* 1, or 0 for plain writes */
    bruit_time began_at;    /* of the series; BRUIT_NEVER: this request waits for no other member */
    bruit_time waits_since; /* when the module first asked the next write to wait; 0: it has not */
    bool has_more;          /* a recursive delete continues after `last` */
    bool is_begun;          /* a key has changed, so no answer may say that nothing has */
    bool may_miss;          /* a delete may concern keys for which the store had no room */
    size_t last_size;
    uint8_t last[BRUIT_KV_KEY_MAX];
};

/* ------------------------------------------------------------------ reading */

/* The header comes even if no key was left out, or it would tell whether other teams have keys here. */
static void add_filter_header(struct br_http_request *request)
{
    if (br_http_key_filter(request).size > 0)
        br_http_add_header(request, "X-Consul-Results-Filtered-By-ACLs", "true");
}

/*
 * As in Consul, every write moves the index of an empty prefix. Spring's configuration client waits on several prefixes
 * in turn, most of them empty, and would otherwise sit out each of those waits before it saw a change.
 */
static bool has_listing_changed(const struct br_http_request *request, struct bruit_bytes prefix,
                                struct br_source_mark *mark)
{
    struct bruit_engine *engine = request->agent->engine;
    struct bruit_kv_change change;
    struct bruit_kv_entry entry;
    mark->is_signal = !br_listing_next(request, br_bytes(NULL, 0), &entry);
    if (mark->is_signal)
        return bruit_kv_next_change(engine, mark->cursor, br_bytes(NULL, 0), &change);
    return bruit_kv_next_change(engine, mark->cursor, prefix, &change) ||
           bruit_kv_next_change(engine, mark->cursor, BR_KV_FLAGS_KEY(prefix), &change);
}

/* A list that has changed gets the newest index only until its copy is complete: see begin_listing(). */
static void update_kv_mark(const struct br_http_request *request, struct br_source_mark *mark)
{
    struct br_indexes *indexes = &((struct br_consul *)request->state)->indexes;
    struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes key = br_bytes_string(request->rest);
    struct bruit_kv_entry entry;
    br_indexes_follow(indexes, request->agent);
    if (!br_http_lists_keys(request)) { /* some clients block on the ModifyIndex of a key */
        bool exists = bruit_kv_get(engine, key, 0, &entry) == 0;
        mark->index = exists ? br_kv_row_of(indexes, engine, &entry).modify_index : indexes->newest_key;
    } else if (has_listing_changed(request, key, mark) || mark->index < indexes->key_floor) {
        mark->index = indexes->newest_key;
    }
    mark->cursor = indexes->cursor;
    mark->subject = (struct br_source_subject){
        .size = mark->is_signal ? 0 : key.size, .is_exact = !br_http_lists_keys(request), .is_key = true};
}

static void write_kv_entry(struct br_http_request *request, const struct bruit_kv_entry *entry)
{
    const struct br_consul *consul = request->state;
    struct br_kv_row row = br_kv_row_of(&consul->indexes, request->agent->engine, entry);
    br_kv_row_write(&request->json, &row);
}

/*
 * One page of an export: the keys behind ?bruit-after. It fails where a plain listing would lack a key, or replace
 * some of its bytes. Unlike the answer to a query, it is never cached.
 */
static void render_export_page(struct br_http_request *request, struct bruit_bytes after)
{
    struct bruit_engine *engine = request->agent->engine;
    struct br_indexes *indexes = &((struct br_consul *)request->state)->indexes;
    struct bruit_kv_entry entry = {.key = after};
    enum br_caveat caveat = br_caveat_of(engine, br_agent_now(request->agent));
    const char *remedy = br_caveat_refuse_copy(caveat, br_consul_allows_stale(request));
    bool has_more = true;
    if (remedy != NULL) {
        br_http_fail(request, 500, "This agent %s: %s", br_caveat_clause(caveat), BR_SPELLED(remedy));
        return;
    }
    br_indexes_follow(indexes, request->agent);
    br_indexes_reserve(indexes, request->agent);
    add_filter_header(request);
    br_json_array(&request->json, NULL);
    while (request->json.out.size < EXPORT_PAGE_SIZE && (has_more = br_listing_next(request, entry.key, &entry))) {
        if (!br_is_utf8(entry.key) || memchr(entry.key.data, 0, entry.key.size) != NULL) {
            br_http_fail(request, 400,
                         "The key \"%.300s\" is no text, so an export cannot hold it: use \"bruit backup\"",
                         BR_ESCAPED(entry.key));
            return;
        }
        write_kv_entry(request, &entry);
    }
    br_http_add_header(request, "X-Bruit-Page", has_more ? "more" : "last");
    if (caveat != BR_CAVEAT_NONE)
        br_http_add_header(request, "X-Bruit-Caveat", "%s", br_caveat_word(caveat));
    uint64_t hidden = after.size == 0 || !has_more ? br_kv_count_hidden(engine) : 0; /* it walks the whole store */
    if (hidden > 0)
        br_http_add_header(request, "X-Bruit-Hidden", "%" PRIu64, hidden);
}

static enum bruit_read kind_of_read(const struct br_http_request *request)
{
    return br_http_lists_keys(request) ? BRUIT_READ_KEYS : BRUIT_READ_KEY;
}

static void refuse_doubtful_keys(struct br_http_request *request)
{
    (void)br_consul_pass_gate(request, kind_of_read(request), br_bytes_string(request->rest),
                              request->status == 404 ? BRUIT_READ_EMPTY : 0);
}

static void render_kv(struct br_http_request *request, struct br_source_mark *mark)
{
    struct bruit_kv_entry entry;
    (void)mark;
    if (bruit_kv_get(request->agent->engine, br_bytes_string(request->rest), 0, &entry) != 0) {
        request->status = 404;
    } else if (br_http_param(request, "raw") != NULL) {
        request->content_type = "text/plain";
        br_http_add_header(request, "Content-Security-Policy", "sandbox");
        br_blob_add(&request->json.out, entry.value);
    } else {
        br_json_array(&request->json, NULL);
        write_kv_entry(request, &entry);
    }
    refuse_doubtful_keys(request);
}

/* A list shows the moment at which its copy became complete, so it takes its index and its status at that moment. */
static void begin_listing(struct br_http_request *request, struct br_source_mark *mark,
                          const struct br_listing *listing)
{
    const struct br_indexes *indexes = &((struct br_consul *)request->state)->indexes;
    struct bruit_bytes prefix = br_bytes_string(request->rest);
    update_kv_mark(request, mark);
    if (listing->count > 0)
        mark->index = br_index_with_deletes(indexes, BR_KV_FLAGS_KEY(prefix),
                                            br_index_with_deletes(indexes, prefix, listing->index_max));
    if (listing->count > 0 || (br_http_param(request, "keys") != NULL && request->rest[0] == 0))
        br_json_array(&request->json, NULL);
    else
        request->status = 404;
    refuse_doubtful_keys(request);
}

static bool step_listing(struct br_http_request *request, struct br_source_mark *mark, void **work)
{
    struct br_listing *listing = *work = *work != NULL ? *work : calloc(1, sizeof *listing);
    if (listing == NULL) {
        request->json.out.failed = true;
        return true;
    }
    if (!listing->is_copied) {
        br_indexes_follow(&((struct br_consul *)request->state)->indexes, request->agent);
        if (!br_listing_copy(listing, request))
            return true;
        if (!listing->is_copied)
            return false;
        begin_listing(request, mark, listing);
    }
    if (request->status == 200 && !br_listing_write(listing, request))
        return false;
    add_filter_header(request); /* the answer takes the headers of the request that has the last step */
    return true;
}

static bool check_key(struct br_http_request *request, bool is_prefix, size_t size_max)
{
    if (request->rest[0] == 0 && !is_prefix)
        br_http_fail(request, 400, "Missing key name");
    else if (strlen(request->rest) > size_max)
        br_http_fail(request, 400, "The key is too long: the limit is %zu bytes", size_max);
    else if (br_kv_is_flags_key(br_bytes_string(request->rest)))
        br_http_fail(request, 400, "Keys that begin with " BR_KV_FLAGS_PREFIX " are reserved");
    else
        return true;
    return false;
}

static bool gate_key(struct br_http_request *request)
{
    if (br_http_param(request, "consistent") != NULL) /* the keys on our disk will not do */
        return br_gate_http(request);
    return br_gate_http_read(request, kind_of_read(request), br_bytes_string(request->rest));
}

static bool is_known_absent(const struct br_http_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes key = br_bytes_string(request->rest);
    struct bruit_kv_entry entry;
    if (bruit_gate(engine, kind_of_read(request), key, BRUIT_READ_EMPTY) != 0)
        return false;
    return br_http_lists_keys(request) ? !br_listing_next(request, br_bytes(NULL, 0), &entry)
                                       : bruit_kv_get(engine, key, 0, &entry) != 0;
}

void br_consul_get_kv(struct br_http_request *request)
{
    static const struct br_source of_key = {.update_mark = update_kv_mark, .render = render_kv};
    static const struct br_source of_list = {
        .update_mark = update_kv_mark, .step = step_listing, .free_work = br_listing_free};
    const char *after = br_http_lists_keys(request) ? br_http_param(request, "bruit-after") : NULL;
    if (!check_key(request, br_http_lists_keys(request), BRUIT_KV_KEY_MAX) || !gate_key(request))
        return;
    /* The refusal of a write is no change, so the cache may still have the value that it replaces. */
    if (!br_http_lists_keys(request) &&
        !br_consul_pass_gate(request, BRUIT_READ_KEY, br_bytes_string(request->rest), 0))
        return;
    if (br_consul_note_unclean_key(request) && request->agent->options.dialect != NULL && is_known_absent(request))
        br_http_redirect_to_clean_path(request);
    else if (after == NULL)
        br_consul_query(request, br_http_lists_keys(request) ? &of_list : &of_key);
    else if (br_consul_check_scope(request) && br_consul_await_consistent(request))
        render_export_page(request, br_bytes_string(after));
    if (after != NULL) /* its caveat may have begun comparisons, and the server does this only after a write */
        br_agent_kick(request->agent);
}

/* ------------------------------------------------------------------ writing */

/*
 * Puts a value, or deletes the key if `value` is NULL. Returns 0, an error, or with `may_wait` also BRUIT_KV_AGAIN. The
 * request has waited for the initial sync before.
 */
static int change_key(struct br_http_request *request, struct bruit_bytes key, const struct bruit_bytes *value,
                      bool may_wait)
{
    struct bruit_engine *engine = request->agent->engine;
    struct kv_write *write = request->context;
    bruit_time now = br_agent_now(request->agent), since = write->waits_since != 0 ? write->waits_since : now;
    struct bruit_kv_write how = {.struct_size = sizeof how,
                                 .ack = write->ack,
                                 .ack_timeout = BR_CONSUL_DISK_TIMEOUT,
                                 .policy = BRUIT_KV_SAFE_IN_SERIES,
                                 .waited = may_wait && bruit_kv_is_synced(engine) ? now - since : BRUIT_NEVER};
    if (value == NULL && !br_kv_is_deletable(engine, key))
        return 0;
    int error = value == NULL ? bruit_kv_delete(engine, key, &how, NULL, now)
                              : bruit_kv_put(engine, key, *value, &how, NULL, now);
    write->waits_since = error == BRUIT_KV_AGAIN ? since : 0;
    write->is_begun |= error == 0;
    return error == BRUIT_ENOENT ? 0 : error; /* the value has just expired */
}

/* Is it certain that the flags will find no room? A value that replaces a larger one, or several, makes room itself. */
static bool lacks_room_for_flags(const struct br_http_request *request, uint64_t flags)
{
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes key = br_bytes_string(request->rest);
    struct bruit_kv_entry old;
    char shortest[BR_KV_FLAGS_TEXT_MAX];
    if (bruit_kv_get(engine, key, 0, &old) == 0 ? old.value.size > request->body.size || old.sibling_count > 1
                                                : br_kv_is_deletable(engine, key))
        return false;
    struct bruit_bytes record =
        br_kv_flags_record(0, 0, flags, br_kv_flags_must_be_short(engine, key, flags), shortest);
    return bruit_kv_check(engine, BR_KV_FLAGS_KEY(key), record, NULL, 0) == BRUIT_EFULL;
}

/* An unchanged value is written too: it must win against an earlier write that has not arrived here yet. */
static int put_key(struct br_http_request *request, uint64_t flags)
{
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes key = br_bytes_string(request->rest);
    struct bruit_kv_entry entry;
    char text[BR_KV_FLAGS_TEXT_MAX];
    if (flags != 0 && bruit_kv_check(engine, key, request->body, NULL, 0) == 0 && lacks_room_for_flags(request, flags))
        return BRUIT_EFULL;
    int error = change_key(request, key, &request->body, true);
    if (error != 0)
        return error;
    if (flags == 0 || bruit_kv_get(engine, key, 0, &entry) != 0)
        return change_key(request, BR_KV_FLAGS_KEY(key), NULL, false);
    struct bruit_bytes record =
        br_kv_flags_record(entry.actor, entry.counter, flags, br_kv_flags_must_be_short(engine, key, flags), text);
    return change_key(request, BR_KV_FLAGS_KEY(key), &record, false);
}

static int delete_key(struct br_http_request *request, struct bruit_bytes key)
{
    int error = change_key(request, key, NULL, true);
    return error != 0 ? error : change_key(request, BR_KV_FLAGS_KEY(key), NULL, false);
}

/* A key that must wait ends this part early, and is the first of the next. */
static int delete_next_keys(struct br_http_request *request)
{
    struct kv_write *write = request->context;
    uint8_t copy[BRUIT_KV_KEY_MAX];
    int error = 0;
    BR_ASSERT(write->id == 0);
    for (size_t count = 0; error == 0 && count < DELETES_AT_ONCE; count++) {
        struct bruit_bytes key = br_kv_next_deletable(request->agent->engine, br_bytes_string(request->rest),
                                                      br_bytes(write->last, write->last_size));
        write->has_more = key.size > 0;
        if (!write->has_more)
            break;
        key = br_bytes(memcpy(copy, key.data, key.size), key.size);
        error = br_kv_is_flags_key(key) ? 0 : delete_key(request, key);
        if (error == BRUIT_KV_AGAIN)
            return 0;
        memcpy(write->last, key.data, key.size);
        write->last_size = key.size;
    }
    return error;
}

static const char *explain_refusal_of_store(int error)
{
    return error == BRUIT_EFULL     ? "The store is busy or full: try again, or raise -kv-memory"
           : error == BRUIT_ECLOSED ? "This agent is stopping: ask another one"
                                    : br_agent_strerror(error);
}

/* The status 503 promises that nothing was written, so a request that has made a part never gets it. */
static void explain_refused_change(struct br_http_request *request, int error)
{
    const struct kv_write *write = request->context;
    const char *cause = explain_refusal_of_store(error);
    char limit[BR_WHY_MAX];
    bool is_unsafe = bruit_kv_safe_text(request->agent->engine, error, limit, sizeof limit);
    if (write != NULL && write->is_begun)
        br_http_fail(request, 500, "%s. %s", is_unsafe ? "This agent has lost the other members" : cause,
                     request->method == BR_HTTP_PUT ? "The value is written, but not its flags: repeat the request"
                                                    : DELETED_IN_PART);
    else if (is_unsafe) /* clients know Consul's words */
        br_http_fail(request, 500, "No cluster leader: %s", limit);
    else if (request->method == BR_HTTP_PUT &&
             br_agent_check_write(request->agent, br_bytes_string(request->rest), request->body, limit) == error)
        br_http_fail(request, error == BRUIT_ETOOBIG ? 413 : error == BRUIT_EINVAL ? 400 : 507, "%s", limit);
    else
        br_http_fail(request, error == BRUIT_EFULL || error == BRUIT_ECLOSED ? 503 : 500, "%s", cause);
}

static void explain_unsaved_change(struct br_http_request *request)
{
    const struct kv_write *write = request->context;
    br_http_fail(request, 500, "The write is only in memory, since the disk is full, slow or broken: check -data-dir%s",
                 write->has_more ? ". " DELETED_IN_PART : "");
}

static void finish_kv_write(struct br_http_request *request)
{
    if (request->status == 200 && ((struct kv_write *)request->context)->may_miss)
        br_http_fail(request, 500, "Only the keys that are known here are deleted, and " BR_GATE_MAY_LACK_KEYS);
    br_http_finish(request);
}

/* Finishes the request, unless it awaits its writes. A part of a recursive delete waits only for our disk. */
static void settle_write(struct br_http_request *request, int error)
{
    struct kv_write *write = request->context;
    struct bruit_kv_stat stat = {0};
    if (error == 0 && (write->is_begun || write->has_more || write->began_at == 0)) {
        error = bruit_kv_end_series(request->agent->engine, write->has_more ? BRUIT_NEVER : write->began_at,
                                    BR_CONSUL_DISK_TIMEOUT, &write->id, br_agent_now(request->agent));
        if (error == 0)
            return;
        br_http_fail(request, 500, "%s. The change may still take effect: repeat the request",
                     explain_refusal_of_store(error));
    } else if (error != 0) {
        explain_refused_change(request, error);
    } else if (bruit_kv_stat(request->agent->engine, &stat) == 0 && stat.is_failed) {
        explain_unsaved_change(request); /* a delete that finds nothing may repeat one that the disk has refused */
    }
    finish_kv_write(request);
}

static void free_kv_write(struct br_http_request *request)
{
    struct kv_write *write = request->context;
    if (write->id != 0)
        bruit_kv_forget(request->agent->engine, write->id);
    free(write);
}

/* Keys that are put here have neither TTL nor owner. Returns false if the request is answered or comes again. */
static bool has_place_for_write(struct br_http_request *request)
{
    if (request->method != BR_HTTP_PUT || br_agent_takes_lasting_keys(request->agent))
        return true;
    if (br_agent_is_synced(request->agent) || !br_http_postpone(request, BR_GATE_PATIENCE))
        br_http_fail(request, 500, "Nothing was written, because %s", br_agent_why_no_place(request->agent));
    return false;
}

static bool read_write_params(struct br_http_request *request, uint64_t *flags)
{
    const char *text = br_http_param(request, "flags");
    int has_cas = br_http_param(request, "cas") != NULL;
    int conditions =
        has_cas + (br_http_param(request, "acquire") != NULL) + (br_http_param(request, "release") != NULL);
    if (conditions > 1)
        br_http_fail(request, 400, "Conflicting flags: cas, acquire and release exclude each other");
    else if (conditions > 0)
        br_consul_refuse(request, has_cas ? BR_LACKS_CAS : BR_LACKS_LOCKS);
    else if (br_http_param(request, "ttl") != NULL || br_http_param(request, "owner") != NULL ||
             br_http_param(request, "ack-zones") != NULL)
        br_http_fail(request, 400, "This route has no ?ttl, ?owner or ?ack-zones: write to /v1/bruit/key/ instead");
    else if (text != NULL && !br_number_parse(text, flags))
        br_http_fail(request, 400, "Invalid value for ?flags: write a whole number below 2^64");
    else
        return br_consul_check_scope(request) && has_place_for_write(request);
    return false;
}

static void log_recursive_delete(struct br_http_request *request)
{
    BR_LOG(request->agent, INFO, "Deleting all keys under '%s', by %s from %s",
           BR_ESCAPED(br_bytes_string(request->rest)), br_http_token(request)->label,
           BR_ADDR_TEXT(br_http_peer(request)));
}

/* A delete that finds nothing would be confirmed without a write, although the key may well exist. */
static bool is_shut_out_of_write(const struct br_http_request *request, bool is_recursive)
{
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes key = br_bytes_string(request->rest);
    if (request->method != BR_HTTP_DELETE || bruit_tls_standing(engine) != BRUIT_EEXPIRED)
        return bruit_tls_is_revoked(engine);
    return is_recursive ? br_kv_next_deletable(engine, key, br_bytes(NULL, 0)).size == 0
                        : !br_kv_is_deletable(engine, key);
}

/* Our import marks all its requests with ?bruit-series: "open", and in the last the age of the first in ms. */
static bool read_series(struct br_http_request *request, bruit_time *began_at)
{
    const char *text = br_http_param(request, "bruit-series");
    uint64_t age_ms = 0;
    bool is_open = text != NULL && strcmp(text, "open") == 0;
    if (text != NULL && !is_open && !br_number_parse(text, &age_ms)) {
        br_http_fail(request, 400, "Invalid value for ?bruit-series: write a whole number of milliseconds, or open");
        return false;
    }
    bruit_time age = br_time_mul(BRUIT_MILLISECOND, age_ms);
    *began_at = is_open ? BRUIT_NEVER : br_time_since(age, br_agent_now(request->agent));
    return true;
}

/* Returns the state of a request that may write, or NULL if the request has been answered or comes again. */
static struct kv_write *admit_kv_write(struct br_http_request *request, bool is_recursive)
{
    struct bruit_engine *engine = request->agent->engine;
    bruit_time began_at;
    uint32_t ack;
    if (!br_consul_read_ack(request, &ack) || !read_series(request, &began_at))
        return NULL;
    if (is_shut_out_of_write(request, is_recursive)) {
        br_http_fail(request, 503, "Nothing was written: %s", br_gate_why_shut_out(request->agent));
        return NULL;
    }
    /* A delete removes only what we hold. */
    if (request->method == BR_HTTP_DELETE && !gate_key(request))
        return NULL;
    if (ack == 0 && !bruit_kv_is_synced(engine) && br_http_postpone(request, BR_GATE_PATIENCE))
        return NULL;
    if (ack == 0 && bruit_kv_is_synced(engine) && !br_consul_require_majority(request))
        return NULL;
    (void)br_consul_note_unclean_key(request); /* a write takes the key as it is */
    struct kv_write *write = calloc(1, sizeof *write);
    if (write == NULL) {
        explain_refused_change(request, BRUIT_ENOMEM);
        return NULL;
    }
    /* A delete skips the keys that an earlier attempt has deleted here, so it must wait for that attempt too. */
    bool may_skip_keys = request->method == BR_HTTP_DELETE &&
                         (is_recursive || !br_kv_is_deletable(engine, br_bytes_string(request->rest)));
    *write = (struct kv_write){.ack = ack, .began_at = ack == 1 ? BRUIT_NEVER : may_skip_keys ? 0 : began_at};
    write->may_miss = may_skip_keys && br_kv_is_too_small(engine);
    request->on_close = free_kv_write;
    if (is_recursive)
        log_recursive_delete(request);
    return write;
}

void br_consul_write_kv(struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    bool is_recursive = false;
    uint64_t flags = 0;
    if (!read_write_params(request, &flags) ||
        (request->method == BR_HTTP_DELETE && !br_consul_read_flag(request, "recurse", &is_recursive)) ||
        !check_key(request, is_recursive, BRUIT_KV_KEY_MAX - (flags == 0 ? 0 : BR_KV_FLAGS_PREFIX_SIZE)))
        return;
    if (request->context == NULL && (request->context = admit_kv_write(request, is_recursive)) == NULL)
        return;
    int error = request->method == BR_HTTP_PUT ? put_key(request, flags)
                : is_recursive                 ? delete_next_keys(request)
                                               : delete_key(request, br_bytes_string(request->rest));
    if (error == BRUIT_KV_AGAIN && br_http_retry_soon(request))
        return;
    br_json_bool(&request->json, NULL, true);
    br_http_suspend(request, &consul->kv_writes, 0, NULL); /* the module has the timeout */
    settle_write(request, error == BRUIT_KV_AGAIN ? BRUIT_EFULL : error);
}

void br_consul_write_records(struct br_http_request *request, json_t *changes, bool may_miss)
{
    struct br_consul *consul = request->state;
    char why[BR_WHY_MAX];
    const char *key;
    json_t *change;
    json_object_foreach(changes, key, change) {
        if (json_is_string(change) &&
            br_agent_check_write(request->agent, br_bytes_string(key), br_registration_value(change), why) != 0) {
            br_http_fail(request, 507, "%s", why);
            return;
        }
    }
    struct kv_write *write = request->context = calloc(1, sizeof *write);
    if (write == NULL) {
        br_http_fail(request, 500, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    request->on_close = free_kv_write;
    *write = (struct kv_write){.ack = 1, .began_at = BRUIT_NEVER, .may_miss = may_miss}; /* these are services */
    br_json_bool(&request->json, NULL, true);
    br_http_suspend(request, &consul->kv_writes, 0, NULL);
    json_object_foreach(changes, key, change) {
        struct bruit_bytes value = br_registration_value(change);
        int error = change_key(request, br_bytes_string(key), json_is_null(change) ? NULL : &value, false);
        if (error != 0) {
            br_http_fail(request, write->is_begun ? 500 : 503, "%s. %s", explain_refusal_of_store(error),
                         write->is_begun ? "Only a part is changed: repeat the request" : "Nothing was written");
            br_http_finish(request);
            return;
        }
    }
    settle_write(request, 0);
}

bool br_consul_on_kv_done(struct br_consul *consul, const struct bruit_kv_done *done)
{
    BR_ASSERT(done->request != 0);
    BR_LIST_EACH(link, &consul->kv_writes) {
        struct br_http_request *request = BR_LIST_OF(link, struct br_http_request, link);
        struct kv_write *write = request->context;
        if (write->id != done->request)
            continue;
        write->id = 0;
        /* A full disk needs the remaining deletes most. The last of them tells whether all are saved. */
        if (write->has_more)
            return true;
        char why[BR_WHY_MAX];
        if (done->error == BRUIT_ETIMEOUT && bruit_kv_safe_text(request->agent->engine, done->error, why, sizeof why))
            br_http_fail(request, 500, "The write has timed out: %s", why);
        else if (done->error != 0)
            explain_unsaved_change(request);
        finish_kv_write(request);
        break;
    }
    return false;
}

void br_consul_resume_deletes(struct br_consul *consul)
{
    BR_LIST_EACH_SAFE(link, &consul->kv_writes) {
        struct br_http_request *request = BR_LIST_OF(link, struct br_http_request, link);
        const struct br_audit *audit = request->agent->access.audit; /* it gives each delete the request's token */
        if (((struct kv_write *)request->context)->id != 0)
            continue;
        if (audit != NULL)
            audit->begin_route(request);
        int error = delete_next_keys(request);
        if (audit != NULL)
            audit->end(request->agent, true);
        settle_write(request, error);
    }
}
