/*
 * Puts the cluster's signed tokens in force at this agent, and serves `bruit token`.
 *
 *     token-list                     -> {Asks, Login, Tokens: [{Hash, Name, Rights, State, Scoped, Used}]};
 *                                       a token that has a record also has Authority, Signer and SignerName
 *     token-records                  -> {Authorities, Records: [the bytes of each]}
 *     token-give {Records, Restored}    each record follows its size, a u32
 */
#include "agent/features/list.h"

#include "agent/core/gate.h"
#include "agent/disk/snapshot.h"
#include "agent/history/sources/feature.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "agent/rpc/caller.h"
#include "agent/trust/feature.h"
#include "cipher/sign.h"
#include "codec/tls/report.h"
#include "engine/tls/tokens.h"

#include <bruit/query.h>

#include <time.h>

struct give_args {
    struct bruit_bytes records;
    bool is_restored;
};

static const struct br_mp_field give_fields[] = {
    BR_RPC_FIELD(give_args, records, "Records", BYTES, 0),
    BR_RPC_FIELD(give_args, is_restored, "Restored", FLAG, BR_MP_NO_PLACE),
};

/* Steps to the next record that decides about its token. BR_TOKEN_UNKNOWN is the end. */
static enum br_token_state next_token(const struct br_agent *agent, size_t *index, struct br_token_record *out)
{
    for (struct br_token_record each; br_tls_token_at(agent->engine, (*index)++, &each);) {
        enum br_token_state state = br_tls_token_find(agent->engine, each.hash, out);
        if (out->bytes.data == each.bytes.data)
            return state;
    }
    return BR_TOKEN_UNKNOWN;
}

static void release_signed(struct br_blob *all)
{
    for (size_t at = 0; at < all->size; at += sizeof(struct br_tokens))
        br_tokens_release((struct br_tokens *)(void *)(all->data + at));
    br_blob_release(all);
}

static void review_clients(struct br_agent *agent)
{
    if (agent->rpc != NULL)
        br_rpc_review_clients(agent->rpc, NULL);
    if (br_agent_http(agent) != NULL)
        br_http_review_requests(br_agent_http(agent));
}

/*
 * Peers send tokens before the store's data, so a synced agent has them. One that has only given up on its seeds waits
 * until it meets a member or gets a signed token.
 */
static void review_wait(struct br_agent *agent)
{
    struct br_token_record record;
    if (agent->access.awaits_signed && br_agent_is_synced(agent) &&
        !uv_is_active(br_feature_state(agent, &br_feature_tokens))) /* else apply_signed() is due */
        agent->access.awaits_signed = !br_tls_token_at(agent->engine, 0, &record) && br_readiness_has_met_nobody(agent);
}

static void on_timer(uv_timer_t *timer);

/*
 * The tokens change in the same step in which the servers review their clients. Otherwise a handler would run for a
 * request whose token is gone. A token whose scopes only a later release knows is left out.
 */
static void apply_signed(struct br_agent *agent)
{
    struct br_blob fresh = BR_BLOB_EMPTY;
    struct br_access old = agent->access;
    struct br_token_record record;
    enum br_token_state state;
    char why[BR_WHY_MAX];
    agent->access.removed = BR_BLOB_EMPTY;
    for (size_t i = 0; (state = next_token(agent, &i, &record)) != BR_TOKEN_UNKNOWN;) {
        struct br_tokens one = {.count = 0};
        if (state == BR_TOKEN_REMOVED)
            br_blob_add(&agent->access.removed, br_bytes(record.hash, sizeof(struct br_sha256)));
        if (state != BR_TOKEN_LIVE || br_blob_reserve(&fresh, sizeof one) == NULL)
            continue;
        fresh.failed = br_tokens_parse_signed(&one, record.hash, record.name, record.rights, why) == BRUIT_ENOMEM;
        if (one.count > 0 && br_access_find(&agent->access, &one.items->hash) == NULL)
            br_access_log_mistakes(&agent->access, one.items);
        br_access_inherit_uses(&agent->access, &one);
        br_blob_add(&fresh, br_bytes(&one, one.count * sizeof one));
    }
    if (fresh.failed || agent->access.removed.failed)
        br_agent_start_timer(agent, br_feature_state(agent, &br_feature_tokens), on_timer, BRUIT_SECOND);
    if (!fresh.failed)
        agent->access.signed_tokens = fresh;
    br_history_note_signed_tokens(agent, &old);
    review_clients(agent);
    release_signed(fresh.failed ? &fresh : &old.signed_tokens);
    br_blob_release(&old.removed);
}

static void on_timer(uv_timer_t *timer)
{
    apply_signed(timer->data);
    br_history_note_revocations(timer->data);
    review_wait(timer->data);
    br_agent_kick(timer->data);
}

static void on_change(void *agent)
{
    br_agent_start_timer(agent, br_feature_state(agent, &br_feature_tokens), on_timer, 0);
}

static void answer_uses(struct br_agent *agent, const struct bruit_query *query)
{
    uint8_t buffer[1 + BR_USES_IDS_MAX * sizeof(uint32_t)];
    uint64_t now = (uint64_t)time(NULL);
    struct br_writer w;
    review_clients(agent); /* which counts an open stream as a use */
    br_writer_init(&w, buffer, sizeof buffer);
    br_write_u8(&w, BR_USES_ANSWER);
    for (size_t at = BRUIT_TLS_MARK_SIZE; at + BR_USES_ID_SIZE <= query->payload.size; at += BR_USES_ID_SIZE) {
        uint64_t used_at = br_access_last_use(&agent->access, br_bytes(query->payload.data + at, BR_USES_ID_SIZE));
        br_write_u32(&w, used_at == 0 ? 0 : 1 + (uint32_t)(now > used_at ? now - used_at : 0));
    }
    if (!w.failed) /* after a failure, the asker lists us as silent */
        (void)bruit_query_respond(agent->engine, query->handle, br_writer_bytes(&w), br_agent_now(agent));
}

static void on_tokens_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_query query;
    review_wait(agent);
    if (bruit_query_read(event, &query) == 0 && br_bytes_equal(query.name, br_bytes_text(BR_TLS_QUERY)) &&
        br_tls_asks_for_uses(query.payload) && br_trust_provider(agent) != NULL)
        answer_uses(agent, &query);
}

/* ---- commands ---- */

/* `reader` is NULL for a token of the file, and without OpenSSL. */
static void write_token(struct br_request *request, const struct br_token_record *record, const char *state,
                        struct br_signer *reader)
{
    struct br_sha256 hash;
    memcpy(&hash, record->hash, sizeof hash);
    const struct br_token *token = br_access_find(&request->agent->access, &hash);
    br_pack_map(request->out, NULL, reader != NULL ? 9 : 6);
    if (reader != NULL) {
        struct br_signer_label signer = br_signer_label_of(reader, &record->proof);
        br_rpc_write_bytes(request->out, "Authority", br_bytes(record->proof.authority, BRUIT_TLS_MARK_SIZE));
        br_rpc_write_bytes(request->out, "Signer", br_bytes(signer.key, sizeof signer.key));
        br_pack_string(request->out, "SignerName", signer.name);
    }
    br_rpc_write_bytes(request->out, "Hash", br_bytes(&hash, sizeof hash));
    br_pack_text(request->out, "Name", record->name);
    br_pack_text(request->out, "Rights", record->rights);
    br_pack_bool(request->out, "Scoped", token != NULL && !token->reads_all);
    br_pack_string(request->out, "State", state);
    br_pack_uint(request->out, "Used", token != NULL ? token->used_at : 0);
}

static void write_token_of_file(struct br_request *request, const struct br_token *token)
{
    struct br_blob rights = BR_BLOB_EMPTY;
    struct br_token_record record = {.hash = token->hash.bytes, .name = br_token_describe(token, &rights)};
    record.rights = br_blob_bytes(&rights);
    write_token(request, &record, "file", NULL);
    br_blob_release(&rights);
}

static const char *execute_token_list(struct br_request *request)
{
    static const char *const words[] = {
        [BR_TOKEN_UNTRUSTED] = "untrusted", [BR_TOKEN_LIVE] = "signed", [BR_TOKEN_REMOVED] = "removed"};
    struct br_agent *agent = request->agent;
    const struct br_tokens *file = &agent->access.tokens;
    struct br_token_record record;
    enum br_token_state state;
    struct br_signer *reader = NULL;
    bool can_read = br_tls_token_at(agent->engine, 0, &record) && br_signer_open(&reader) == NULL;
    review_clients(agent); /* which counts an open stream as a use */
    br_pack_map(request->out, NULL, 3);
    br_pack_bool(request->out, "Asks", file->count > 0 || br_options_guards_rpc(&agent->options));
    br_rpc_write_bytes(request->out, "Login", br_bytes(&request->client->login, sizeof request->client->login));
    size_t list = br_rpc_begin(request->out, "Tokens");
    for (size_t i = 0; (state = next_token(agent, &i, &record)) != BR_TOKEN_UNKNOWN;)
        write_token(request, &record, words[state], can_read ? reader : NULL);
    br_signer_close(reader);
    for (size_t i = 0; i < file->count; i++)
        if (!br_access_is_removed(&agent->access, &file->items[i].hash))
            write_token_of_file(request, &file->items[i]);
    br_rpc_end_array(request->out, list);
    return NULL;
}

static const char *execute_token_records(struct br_request *request)
{
    const struct bruit_tls_provider *provider = br_trust_provider(request->agent);
    struct br_token_record record;
    if (provider == NULL)
        return BR_TLS_IS_OFF;
    br_pack_map(request->out, NULL, 2);
    br_rpc_write_bytes(request->out, "Authorities", provider->authorities(provider->context));
    size_t list = br_rpc_begin(request->out, "Records");
    for (size_t i = 0; br_tls_token_at(request->agent->engine, i, &record); i++)
        br_rpc_write_bytes(request->out, NULL, record.bytes);
    br_rpc_end_array(request->out, list);
    return NULL;
}

static const char *give_record(struct br_request *request, struct bruit_bytes bytes, bool is_restored)
{
    struct br_agent *agent = request->agent;
    struct br_token_record record;
    if (br_token_record_decode(&record, bytes) != 0)
        return "This is no record of a token";
    const struct br_tls_note note = {.proof = record.proof, .text = record.proof.text};
    const char *wrong = br_trust_judge_note(agent, &note, is_restored);
    if (wrong != NULL)
        return wrong;
    enum br_token_state before = br_tls_token_find(agent->engine, record.hash, NULL);
    int error = br_tls_token_add(agent->engine, bytes, is_restored, br_agent_now(agent));
    if (error == BRUIT_EFULL)
        return "This CA has signed as many tokens as it can: 16,384, with the removed ones. Use token files for more";
    if (br_tls_token_find(agent->engine, record.hash, NULL) != before)
        BR_LOG(agent, INFO, "A client has %s the token '%s' (%.16s): %s",
               br_token_record_removes(&record) ? "removed" : "added", BR_ESCAPED(record.name),
               BR_SHA256_TEXT(record.hash), BR_REQUEST_WHO(request));
    return error != 0 ? br_agent_strerror(error) : NULL;
}

static const char *execute_token_give(struct br_request *request)
{
    const struct give_args *args = request->args;
    const char *wrong = br_trust_provider(request->agent) == NULL ? BR_TLS_IS_OFF : NULL;
    struct br_reader r;
    if (args->records.size > BR_TOKEN_BATCH_SIZE_MAX)
        return "Too many records: give at most 64 KiB at once";
    for (br_reader_init(&r, args->records); wrong == NULL && br_reader_left(&r) > 0;)
        wrong = give_record(request, br_read_bytes(&r, br_read_u32(&r)), args->is_restored);
    return wrong;
}

static int open_tokens(struct br_agent *agent)
{
    br_trust_listen_for_tokens(agent, on_change);
    apply_signed(agent);
    return 0;
}

/* An agent with TLS awaits signed tokens if it has none, and its snapshot lists nobody but itself. */
static void start_tokens(struct br_agent *agent)
{
    const struct br_snapshot *file = br_agent_snapshot(agent);
    agent->access.awaits_signed = br_trust_provider(agent) != NULL && (file == NULL || br_snapshot_count(file) <= 1) &&
                                  !br_tls_token_at(agent->engine, 0, &(struct br_token_record){0});
    review_wait(agent);
}

static void fini_tokens(struct br_agent *agent)
{
    release_signed(&agent->access.signed_tokens);
    br_blob_release(&agent->access.removed);
}

/* The list is for administrators alone, because a weak token of the file can be guessed from its hash. */
static const struct br_rpc_command commands[] = {
    {"token-give", execute_token_give, BR_RPC_BODY(give_fields)},
    {"token-list", execute_token_list, BR_RPC_NO_BODY},
    {"token-records", execute_token_records, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {0},
};

const struct br_feature br_feature_tokens = {.state_size = sizeof(uv_timer_t),
                                             .commands = commands,
                                             .open = open_tokens,
                                             .start = start_tokens,
                                             .engine_event = on_tokens_event,
                                             .fini = fini_tokens};
