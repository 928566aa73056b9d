/*
 * The sentences of the journal; see sentence.h. Each has the same parts in the same order, of which most may be absent:
 *
 *     SUBJECT (N instances of SERVICES) VERB by MEMBER, N times: DETAIL (token NAME, client ADDRESS)
 */
#include "agent/history/sentence.h"

#include "agent/common/text.h"
#include "text/quote.h"

#include <inttypes.h>

#define QUOTED_DETAIL_MAX 240 /* bytes; the entry has the rest */
#define SERVICES_MAX 4

/* An action that is not here is its own verb. */
static const struct {
    enum br_history_kind kind;
    const char *action, *verb;
} verbs[] = {
    {BR_HISTORY_MEMBER, "forgotten", "was forgotten"},
    {BR_HISTORY_SERVICE, "registered", "was registered"},
    {BR_HISTORY_SERVICE, "deregistered", "was deregistered"},
    {BR_HISTORY_SERVICE, "health", "turned"},
    {BR_HISTORY_SERVICE, "maintenance", "was put into maintenance"},
    {BR_HISTORY_SERVICE, "maintenance-ended", "was taken out of maintenance"},
    {BR_HISTORY_KEY, "written", "was written"},
    {BR_HISTORY_KEY, "deleted", "was deleted"},
    {BR_HISTORY_AGENT, "stalled", "was stalled"},
    {BR_HISTORY_AGENT, "minority", "was cut off from the majority"},
    {BR_HISTORY_AGENT, "majority", "reached the majority again"},
    {BR_HISTORY_AGENT, "synced", "finished its initial sync"},
};

void br_history_write_name(struct br_blob *out, struct bruit_bytes name)
{
    size_t plain = 0;
    while (plain < name.size && name.data[plain] > ' ' && name.data[plain] < 0x7f && name.data[plain] != '"')
        plain++;
    if (plain > 0 && plain == name.size)
        br_blob_add(out, name);
    else
        br_quote(out, name);
}

static void write_part(struct br_blob *out, const char *words, struct bruit_bytes name)
{
    if (name.size == 0)
        return;
    br_blob_text(out, words);
    br_history_write_name(out, name);
}

void br_history_write_requester(struct br_blob *out, struct bruit_bytes token, struct bruit_bytes client)
{
    write_part(out, " (token ", token);
    write_part(out, token.size > 0 ? ", client " : " (no token, client ", client);
    br_blob_text(out, token.size > 0 || client.size > 0 ? ")" : "");
}

/* "key K", "instance I of S on M", "service S on M" for an instance with its service's name, or "node M". */
static void write_object(struct br_blob *out, const struct br_history_entry *entry)
{
    bool has_own_id = entry->instance.size > 0 && !br_bytes_equal(entry->instance, entry->service);
    if (entry->is_prefix)
        br_blob_text(out, entry->key.size > 0 ? "all keys below " : "all keys");
    write_part(out, entry->is_prefix ? "" : "key ", entry->key);
    if (has_own_id)
        write_part(out, "instance ", entry->instance);
    write_part(out, has_own_id ? " of " : "service ", entry->service);
    write_part(out, has_own_id || entry->service.size > 0 ? " on " : "node ", entry->member);
}

/* Names the first services of the list. An instance's ID adds little here, and the entry has them all. */
static void write_instances(struct br_blob *out, const struct br_history_entry *entry)
{
    struct bruit_bytes list = entry->instances, named[SERVICES_MAX], service, instance;
    size_t count = 0;
    uint64_t covered = 0;
    if (entry->instance_count == 0)
        return;
    br_blob_printf(out, " (%" PRIu64 " instance%s", entry->instance_count, entry->instance_count == 1 ? "" : "s");
    while (br_history_next_instance(&list, &service, &instance)) {
        size_t at = 0;
        while (at < count && !br_bytes_equal(named[at], service))
            at++;
        if (at == SERVICES_MAX)
            break;
        covered++;
        if (at == count)
            write_part(out, count == 0 ? " of " : ", ", named[at] = service);
        count += at == count;
    }
    br_blob_text(out, count > 0 && covered < entry->instance_count ? " and others)" : ")");
}

static void write_verb(struct br_blob *out, const struct br_history_entry *entry)
{
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        if (verbs[i].kind == entry->kind && br_history_is(entry, verbs[i].action)) {
            br_blob_printf(out, " %s", verbs[i].verb);
            return;
        }
    }
    write_part(out, " ", entry->action);
}

static void write_service_change(struct br_blob *out, const struct br_history_entry *entry)
{
    bool is_usual = br_bytes_equal(entry->health, br_bytes_text("passing"));
    br_blob_text(out, entry->member.size + entry->instance.size == 0 ? "a tag" : "");
    write_object(out, entry);
    write_instances(out, entry);
    write_verb(out, entry);
    if (br_history_is(entry, "health"))
        write_part(out, " ", entry->health);
    else if (br_history_is(entry, "registered") && entry->was.size > 0)
        br_blob_text(out, " anew");
    if (!br_bytes_equal(entry->by, entry->member))
        write_part(out, " by ", entry->by);
    if (br_history_is(entry, "maintenance-ended") && br_bytes_equal(entry->health, br_bytes_text("maintenance")))
        br_blob_text(out, ", but something else still holds it there");
    else if (!is_usual && (br_history_is(entry, "registered") || br_history_is(entry, "maintenance-ended")))
        write_part(out, br_bytes_equal(entry->health, br_bytes_text("maintenance")) ? ", and is in " : ", and is ",
                   entry->health);
}

static void write_request(struct br_blob *out, const struct br_history_entry *entry)
{
    br_blob_text(out, "this agent took the request ");
    br_blob_add(out, entry->action); /* the agent's own name of the command or route */
    if (entry->is_prefix || entry->key.size + entry->instance.size + entry->service.size + entry->member.size > 0)
        br_blob_text(out, " for ");
    write_object(out, entry);
    write_instances(out, entry);
}

static void write_quoted_detail(struct br_blob *out, struct bruit_bytes text)
{
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    size_t size = br_cut_size(text, QUOTED_DETAIL_MAX);
    br_quote(out, br_bytes(text.data, size));
    br_blob_text(out, size < text.size ? "..." : "");
}

void br_history_sentence(const struct br_history_entry *entry, struct br_blob *out)
{
    switch (entry->kind) {
    case BR_HISTORY_MEMBER:
        write_part(out, "member ", entry->member);
        write_instances(out, entry);
        write_verb(out, entry);
        br_blob_text(out, br_history_is(entry, "joined") && entry->was.size > 0 ? " again" : "");
        break;
    case BR_HISTORY_SERVICE: write_service_change(out, entry); break;
    case BR_HISTORY_KEY:
        write_object(out, entry);
        write_verb(out, entry);
        write_part(out, " by ", entry->by);
        br_blob_text(out, entry->by.size == 0 ? " by an unknown member" : "");
        break;
    case BR_HISTORY_REQUEST: write_request(out, entry); break;
    case BR_HISTORY_AGENT:
        br_blob_text(out, "this agent");
        write_verb(out, entry);
        br_blob_text(out,
                     entry->earliest_ms != 0 && !br_history_is(entry, "synced") ? ", and may have missed changes" : "");
        break;
    case BR_HISTORY_SECURITY: br_blob_text(out, "security: "); break;
    default: break; /* the detail of evidence is a sentence */
    }
    if (entry->count > 1)
        br_blob_printf(out, ", %" PRIu64 " times", entry->count);
    bool is_clause = entry->kind == BR_HISTORY_SECURITY || entry->kind == BR_HISTORY_EVIDENCE;
    br_blob_text(out, entry->detail.size > 0 && !is_clause ? ": " : "");
    if (entry->detail.size > 0 && (entry->kind == BR_HISTORY_SERVICE || entry->kind == BR_HISTORY_REQUEST))
        write_quoted_detail(out, entry->detail);
    else
        br_quote_plain(out, entry->detail);
    br_history_write_requester(out, entry->token, entry->client);
}
