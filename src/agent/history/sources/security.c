/* The entries of kind `security`. They name tokens and members, and have no part or hash of a secret. */
#include "agent/history/sources/state.h"

#include "base/siphash.h"
#include "engine/tls/view.h"

/* One entry names so many tokens, and counts the others. A restore may bring thousands. */
#define TOKENS_NAMED_MAX 8

static void add_security_entry(struct br_agent *agent, const char *action, struct bruit_bytes member,
                               struct bruit_bytes detail, uint64_t earliest_ms)
{
    br_history_add(agent, &(struct br_history_entry){.kind = BR_HISTORY_SECURITY,
                                                     .action = br_bytes_string(action),
                                                     .member = member,
                                                     .detail = detail,
                                                     .earliest_ms = earliest_ms});
}

/* ------------------------------------------------------------------ tokens */

struct token_news {
    struct br_blob text;
    size_t count;
    uint64_t earliest_ms;
};

static void tell_of_token(struct token_news *news, const char *verb, const struct br_token *token)
{
    if (news->count++ < TOKENS_NAMED_MAX)
        br_blob_printf(&news->text, "%s%s %s", news->count > 1 ? ", " : "", verb, token->label);
}

static void add_token_news(struct br_agent *agent, struct token_news *news, const char *place)
{
    if (news->count > TOKENS_NAMED_MAX)
        br_blob_printf(&news->text, ", and %zu more", news->count - TOKENS_NAMED_MAX);
    if (news->count > 0) {
        br_blob_text(&news->text, place);
        add_security_entry(agent, "tokens", br_bytes(NULL, 0), br_blob_bytes(&news->text), news->earliest_ms);
    }
    br_blob_release(&news->text);
}

static bool has_same_rights(const struct br_token *a, const struct br_token *b)
{
    bool is_same = a->grant_count == b->grant_count;
    for (size_t i = 0; is_same && i < a->grant_count; i++)
        is_same = a->grants[i].kind == b->grants[i].kind && a->grants[i].may_write == b->grants[i].may_write &&
                  br_bytes_equal(a->grants[i].scope, b->grants[i].scope);
    return is_same;
}

void br_history_note_token_file(struct br_agent *agent, const struct br_tokens *old)
{
    const struct br_tokens *fresh = &agent->access.tokens;
    struct token_news news = {.count = 0};
    for (size_t i = 0; i < old->count; i++)
        if (br_tokens_find_hash(fresh, &old->items[i].hash) == NULL)
            tell_of_token(&news, "removed", &old->items[i]);
    for (size_t i = 0; i < fresh->count; i++) {
        const struct br_token *before = br_tokens_find_hash(old, &fresh->items[i].hash);
        if (before == NULL || !has_same_rights(before, &fresh->items[i]))
            tell_of_token(&news, before == NULL ? "added" : "changed the rights of", &fresh->items[i]);
    }
    add_token_news(agent, &news, " in this agent's file");
}

static void tell_of_missing_tokens(struct token_news *news, const char *verb, const struct br_access *with,
                                   const struct br_access *without)
{
    const struct br_tokens *all = (const void *)with->signed_tokens.data;
    for (size_t i = 0; i < with->signed_tokens.size / sizeof *all; i++)
        if (br_access_find(without, &all[i].items->hash) == NULL)
            tell_of_token(news, verb, all[i].items);
}

void br_history_note_signed_tokens(struct br_agent *agent, const struct br_access *old)
{
    const struct br_tokens *file = &agent->access.tokens;
    struct br_sources *sources = br_sources_of(agent);
    struct token_news news = {.count = 0};
    if (sources->agent == NULL || br_gaps_is_first_sync(sources))
        return;
    news.earliest_ms = br_gaps_open_since_ms(sources);
    tell_of_missing_tokens(&news, "removed", old, &agent->access);
    for (size_t i = 0; i < file->count; i++) /* a signed removal also ends a token of the file */
        if (br_access_is_removed(&agent->access, &file->items[i].hash) &&
            !br_access_is_removed(old, &file->items[i].hash))
            tell_of_token(&news, "removed", &file->items[i]);
    tell_of_missing_tokens(&news, "added", &agent->access, old);
    add_token_news(agent, &news, "");
}

void br_history_note_rpc_auth(struct br_agent *agent, const char *rpc_auth)
{
    struct br_sha256 *seen = &br_sources_of(agent)->secrets.rpc_auth;
    struct br_sha256 hash = br_sha256_of(br_bytes_string(rpc_auth != NULL ? rpc_auth : ""));
    if (memcmp(&hash, seen, sizeof hash) != 0)
        add_security_entry(agent, "tokens", br_bytes(NULL, 0), br_bytes_text("changed this agent's rpc_auth"), 0);
    *seen = hash;
}

/* ------------------------------------------------------------------ gossip keys */

static void read_ring(const struct bruit_engine *engine, struct br_secrets_seen *out)
{
    out->primary_digest = br_siphash13_salted(0, bruit_key_get(engine, 0));
    out->ring_digest = 0;
    for (out->key_count = 0; bruit_key_get(engine, out->key_count).size > 0; out->key_count++)
        out->ring_digest ^= br_siphash13_salted(0, bruit_key_get(engine, out->key_count));
}

void br_history_note_gossip_keys(struct br_agent *agent)
{
    struct br_secrets_seen *seen = &br_sources_of(agent)->secrets, old = *seen;
    char detail[96];
    read_ring(agent->engine, seen);
    bool has_other_keys = seen->ring_digest != old.ring_digest, uses_other = seen->primary_digest != old.primary_digest;
    const char *change = seen->key_count > old.key_count   ? "installed a gossip key"
                         : seen->key_count < old.key_count ? "removed a gossip key"
                                                           : "replaced a gossip key";
    (void)snprintf(detail, sizeof detail, "%s%s%s; the keyring has %zu", has_other_keys ? change : "",
                   has_other_keys && uses_other ? ", and " : "", uses_other ? "began to use another gossip key" : "",
                   seen->key_count);
    if (has_other_keys || uses_other)
        add_security_entry(agent, "gossip-key", br_bytes(NULL, 0), br_bytes_string(detail), 0);
}

/* ------------------------------------------------------------------ revocations */

static void note_revocation(struct br_agent *agent, const struct br_tls_note_view *note)
{
    const struct br_order *order = &note->parts->order;
    struct br_blob detail = BR_BLOB_EMPTY;
    if (note->parts->proof.is_crl)
        br_blob_printf(&detail, "took a CRL with %zu certificate(s)", note->serial_count);
    else if (order->lift == BR_LIFT_ALL)
        br_blob_text(&detail, "undid a revocation");
    else if (order->name.size > 0)
        br_blob_printf(&detail, "%s %.*s", order->lift != 0 ? "readmitted" : "revoked", BR_PRINT_BYTES(order->name));
    else
        br_blob_printf(&detail, "revoked %zu certificate(s) or key(s)", order->marks.size / BRUIT_TLS_MARK_SIZE);
    add_security_entry(agent, "revoked", order->name, br_blob_bytes(&detail),
                       note->is_given ? 0 : br_gaps_open_since_ms(br_sources_of(agent)));
    br_blob_release(&detail);
}

static void take_new_notes(struct br_sources *sources, bool are_news)
{
    struct br_tls_note_view note;
    uint32_t seen = sources->secrets.note_arrival;
    for (size_t i = 0; br_tls_note_at(sources->agent->engine, i, &note); i++) {
        if (note.arrival > seen && are_news)
            note_revocation(sources->agent, &note);
        if (note.arrival > sources->secrets.note_arrival)
            sources->secrets.note_arrival = note.arrival;
    }
}

void br_history_note_revocations(struct br_agent *agent)
{
    struct br_sources *sources = br_sources_of(agent);
    take_new_notes(sources, !br_gaps_is_first_sync(sources));
}

void br_secrets_open(struct br_sources *sources)
{
    const char *rpc_auth = sources->agent->options.rpc_auth;
    sources->secrets.rpc_auth = br_sha256_of(br_bytes_string(rpc_auth != NULL ? rpc_auth : ""));
    read_ring(sources->agent->engine, &sources->secrets);
    take_new_notes(sources, false);
}
