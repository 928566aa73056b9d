/* Puts and deletes of keys; see keys.h. */
#include "agent/api/keys.h"

#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "agent/http/input.h"
#include "module/kv_hidden.h"
#include "module/kv_version.h"
#include "text/reply.h"
#include "text/spelling.h"

/* The web page gives a request up after 15 s, and should hear of a stuck disk before that. */
#define EDIT_TIMEOUT (5 * BRUIT_SECOND)
#define EDIT_TTL_MAX (UINT64_C(10) * 365 * 24 * 3600 * BRUIT_SECOND)

struct edit {
    struct bruit_bytes key;
    const char *owner; /* or NULL */
    bool has_version;
    uint64_t version, ack, ack_zones;
    bruit_time ttl, timeout; /* a `ttl` of 0 was not given */
};

/* ------------------------------------------------------------------ parameters */

/* Both leave `out` alone if the parameter is absent, and return false if its value is out of range. */
static bool read_holders(const struct br_http_request *request, const char *name, uint64_t least, uint64_t *out)
{
    const char *text = br_http_param(request, name);
    return text == NULL || (br_number_parse(text, out) && *out >= least && *out <= BRUIT_KV_ACK_MAX);
}

static bool read_edit_duration(const struct br_http_request *request, const char *name, bruit_time *out)
{
    char why[BR_WHY_MAX];
    const char *text = br_http_param(request, name);
    return text == NULL ||
           (br_duration_parse(out, text, why) == 0 && *out >= BRUIT_MILLISECOND && *out <= EDIT_TTL_MAX);
}

/* Returns false after it has answered with 400. */
static bool read_edit(struct br_http_request *request, struct edit *edit)
{
    const char *key = br_http_name(request, "key"), *version = br_http_param(request, "version");
    *edit = (struct edit){.key = br_bytes_string(key == NULL ? "" : key),
                          .owner = br_http_param(request, "owner"),
                          .has_version = version != NULL,
                          .timeout = EDIT_TIMEOUT};
    if (request->status != 200)
        return false;
    if (edit->key.size == 0 || edit->key.size > BRUIT_KV_KEY_MAX)
        br_http_fail(request, 400, "A key has 1 to %d bytes", BRUIT_KV_KEY_MAX);
    else if (br_bytes_has_prefix(edit->key, br_bytes_text(BR_RESERVED_KEY_PREFIX)))
        br_http_fail(request, 400, "Keys that begin with " BR_RESERVED_KEY_PREFIX " are reserved");
    else if (version != NULL && !br_number_parse(version, &edit->version))
        br_http_fail(request, 400, "The parameter 'version' must be the Version that you read, or 0 for a new key");
    else if (!read_holders(request, "ack", 1, &edit->ack))
        br_http_fail(request, 400, "The parameter 'ack' must be a number of members, 1 to %d", BRUIT_KV_ACK_MAX);
    else if (!read_holders(request, "ack-zones", 0, &edit->ack_zones))
        br_http_fail(request, 400, "The parameter 'ack-zones' must be a number of zones, up to %d", BRUIT_KV_ACK_MAX);
    else if (!read_edit_duration(request, "ttl", &edit->ttl))
        br_http_fail(request, 400, "The parameter 'ttl' must be a duration such as 30s, from 1ms to 10 years");
    else if (!read_edit_duration(request, "timeout", &edit->timeout))
        br_http_fail(request, 400, "The parameter 'timeout' must be a duration such as 5s, of at least 1ms");
    else if (edit->owner != NULL && edit->ttl != 0)
        br_http_fail(request, 400, "Only one of 'ttl' and 'owner' is allowed: a value has one lifetime");
    else if (edit->owner != NULL && edit->owner[0] == 0)
        br_http_fail(request, 400, "The parameter 'owner' must be the name of a member");
    return request->status == 200;
}

/* ------------------------------------------------------------------ the write */

static void write_edit_answer(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct br_reader r;
    BR_ASSERT(error == NULL);
    struct bruit_bytes shortfall = br_reply_text((struct br_reply){.decoder = &decoder, .encoded = body}, "Error");
    br_reader_init(&r, body);
    if (shortfall.size > 0)
        br_http_fail(request, 500, "The key has changed, but %.*s", BR_PRINT_BYTES(shortfall));
    else
        br_api_write_json(&request->json, NULL, &r);
}

/* Adds the flags of the key's winning value, and its lifetime if `keeps_lifetime`. Without memory, `body` fails. */
static void pack_kept_fields(struct br_blob *body, struct br_agent *agent, struct bruit_bytes key, bool keeps_lifetime)
{
    struct br_blob question = BR_BLOB_EMPTY, answer = BR_BLOB_EMPTY;
    struct br_decoder decoder = {.lists = NULL};
    struct br_replies entries = {.count = 0};
    char why[BR_WHY_MAX];
    br_pack_map(&question, NULL, 1);
    br_rpc_write_bytes(&question, "Key", key);
    if (!question.failed && br_api_execute(agent, "kv-get", br_blob_bytes(&question), &answer, why))
        entries = br_reply_list((struct br_reply){.decoder = &decoder, .encoded = br_blob_bytes(&answer)}, "Entries");
    if (entries.count > 0)
        br_pack_uint(body, "Flags", br_reply_uint(entries.items[0], "Flags"));
    if (entries.count > 0 && keeps_lifetime) {
        br_pack_text(body, "Lifetime", br_reply_text(entries.items[0], "Lifetime"));
        br_rpc_write_bytes(body, "Owner", br_reply_text(entries.items[0], "Owner"));
        br_pack_uint(body, "TTL", br_reply_uint(entries.items[0], "TTL"));
    }
    body->failed |= entries.count == 0;
    br_decoder_release(&decoder);
    br_blob_release(&answer);
    br_blob_release(&question);
}

static void pack_edit(struct br_blob *body, const struct br_http_request *request, const struct edit *edit)
{
    bool has_lifetime = edit->owner != NULL || edit->ttl != 0;
    br_pack_uint(body, "Ack", edit->ack);
    br_pack_uint(body, "AckZones", edit->ack_zones);
    br_rpc_write_bytes(body, "Key", edit->key);
    br_pack_string(body, "Mode", edit->has_version ? "compare" : "");
    br_pack_uint(body, "Timeout", edit->timeout);
    br_rpc_write_bytes(body, "Value", request->body);
    br_pack_uint(body, "Version", edit->version);
    if (has_lifetime) {
        br_pack_string(body, "Lifetime", edit->owner != NULL ? "owned" : "expires");
        br_pack_string(body, "Owner", edit->owner != NULL ? edit->owner : "");
        br_pack_uint(body, "TTL", edit->ttl);
    }
    if (request->method == BR_HTTP_PUT && edit->version != 0)
        pack_kept_fields(body, request->agent, edit->key, !has_lifetime);
    br_rpc_end_map(body, 0);
}

/*
 * Waits for the initial sync and for earlier writes, which the command cannot do for us, and refuses what has a status
 * of its own. Returns false if the request has been answered or comes again.
 */
static bool admit_edit(struct br_http_request *request, const struct edit *edit)
{
    char why[BR_WHY_MAX];
    struct bruit_engine *engine = request->agent->engine;
    uint64_t version = br_kv_shown_version(engine, edit->key);
    bool misses_key = request->method == BR_HTTP_DELETE && version == 0 && !br_kv_is_deletable(engine, edit->key);
    bool is_plain = edit->ack == 0 && br_kv_default_ack(engine) == 0 && edit->owner == NULL;
    bool needs_sync = edit->has_version || misses_key || is_plain || edit->owner != NULL || edit->ttl != 0;
    if (needs_sync && !br_agent_is_synced(request->agent) &&
        br_http_postpone(request, is_plain ? edit->timeout : br_time_min(edit->timeout, BR_GATE_PATIENCE)))
        return false;
    bool must_wait = br_kv_would_wait(engine, misses_key ? edit->key : br_bytes_text(""), is_plain);
    if (must_wait && br_http_retry_within(request, edit->timeout))
        return false;
    if (!br_agent_is_synced(request->agent) && (edit->has_version || misses_key))
        br_http_fail(request, 503, "Nothing was written: %s", BR_SPELLED(br_gate_why_unsynced(request->agent, why)));
    else if (!bruit_kv_is_synced(engine) && is_plain && bruit_kv_safe_text(engine, BRUIT_EBUSY, why, sizeof why))
        br_http_fail(request, 503, "%s", BR_SPELLED(why));
    else if (edit->has_version && version != edit->version)
        br_http_fail(request, 409, "Nothing was written, because the key has another version: read it again");
    else if (misses_key && !must_wait && br_gate_why_missing(request->agent) == NULL)
        br_http_fail(request, 404, "There is no such key");
    return request->status == 200;
}

void br_api_serve_edit(struct br_http_request *request)
{
    static const struct br_api_command put = {"kv-put", 500, .write_answer = write_edit_answer},
                                       removal = {"kv-delete", 500, .write_answer = write_edit_answer};
    struct br_blob body = BR_BLOB_EMPTY;
    struct edit edit;
    BR_ASSERT(request->method == BR_HTTP_PUT || request->method == BR_HTTP_DELETE);
    if (!read_edit(request, &edit))
        return;
    /* The engine counts the time that a value has left from its last input. An idle agent would prolong the value. */
    br_agent_set_wall_time(request->agent, br_agent_now(request->agent));
    if (!admit_edit(request, &edit))
        return;
    pack_edit(&body, request, &edit);
    if (body.failed)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    else
        br_api_call(request, request->method == BR_HTTP_PUT ? &put : &removal, br_blob_bytes(&body));
    br_blob_release(&body);
}
