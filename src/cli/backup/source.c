/* The store of an agent as records; see source.h. */
#include "cli/backup/source.h"

#include "agent/catalog/credentials.h"
#include "agent/common/host.h"
#include "agent/consul/flags.h"
#include "codec/kv.h"
#include "text/why.h"

void br_backup_tell_progress(const struct br_cli *cli, bruit_time *told_at, uint64_t done, uint64_t all)
{
    if (br_clock_now() - *told_at < BRUIT_SECOND)
        return;
    *told_at = br_clock_now();
    br_cli_warn(cli, "%" PRIu64 " of about %" PRIu64 " keys", done, all > done ? all : done);
}

/* A session says "client closed", as Serf's does, which sounds like a fault of the command. */
int br_backup_source_blame(struct br_backup_source *source, const struct br_session *session, int error)
{
    if (session->is_lost)
        return br_why(source->why, error, "the agent has stopped or closed the connection: its log says why");
    return br_why(source->why, error, "%s", session->why);
}

/* Passes the result of a session on, with its sentence. */
static int adopt_error(struct br_backup_source *source, struct br_session *session, int error)
{
    error = error != 0 ? error : br_session_check_replies(session);
    return error == 0 ? 0 : br_backup_source_blame(source, session, error);
}

int br_backup_source_ask(struct br_backup_source *source, struct br_session *session, const char *command,
                         struct br_blob *body, struct br_reply *reply)
{
    session->deadline = br_clock_now() + BR_BACKUP_PATIENCE;
    return adopt_error(source, session, br_session_request(session, command, body, reply));
}

/* Has an agent that is full or shut out said that it holds nothing more, and is that enough for us? */
static bool is_allowed_miss(const struct br_backup_source *source, enum br_rpc_error refusal)
{
    return refusal == BR_RPC_SHUT_OUT || (source->allows_full && refusal == BR_RPC_MAY_LACK_KEYS);
}

/* A restore of such a record would leave the check without its credentials. */
static int refuse_hidden_credentials(struct br_backup_source *source, struct br_replies entries)
{
    for (size_t i = 0; i < entries.count; i++)
        if (br_reply_type(entries.items[i], BR_CREDENTIALS_HIDDEN) != BR_MP_INVALID)
            return br_why(source->why, BRUIT_EINVAL,
                          "a check of an external service has credentials, which this client may not read: use a "
                          "write token without scopes");
    return 0;
}

static int ask_for_page(struct br_backup_source *source, struct bruit_bytes prefix, struct bruit_bytes after)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    br_pack_map(&body, NULL, 3);
    br_pack_bin(&body, "After", after);
    br_pack_bin(&body, "Prefix", prefix);
    br_pack_bool(&body, "Values", true);
    int error = br_backup_source_ask(source, &source->pages, "kv-list", &body, &reply);
    if (error != 0 && !is_allowed_miss(source, br_session_refusal(&source->pages, error)))
        return error;
    source->page_ms = br_wall_ms();
    source->page = error == 0 ? br_reply_list(reply, "Entries") : (struct br_replies){.count = 0};
    source->is_last_page = source->page.count == 0 || br_reply_bool(reply, "Last");
    source->next = 0;
    error = adopt_error(source, &source->pages, 0);
    return error != 0 ? error : refuse_hidden_credentials(source, source->page);
}

/* All values of a key, the winner first. A key that does not exist has none. */
static int ask_for_values(struct br_backup_source *source, struct bruit_bytes key, struct br_replies *out)
{
    struct br_session *session = &source->siblings;
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    *out = (struct br_replies){.count = 0};
    br_pack_map(&body, NULL, 3);
    br_pack_bool(&body, "All", true);
    br_pack_bin(&body, "Key", key);
    br_pack_bool(&body, "Stale", source->allows_full);
    int error = br_backup_source_ask(source, session, "kv-get", &body, &reply);
    if (error == 0)
        *out = br_reply_list(reply, "Entries");
    enum br_rpc_error refusal = br_session_refusal(session, error);
    if (refusal == BR_RPC_NO_SUCH_KEY || is_allowed_miss(source, refusal))
        return 0;
    error = error != 0 ? error : adopt_error(source, session, 0);
    return error != 0 ? error : refuse_hidden_credentials(source, *out);
}

int br_backup_source_open(struct br_backup_source *source, const struct br_cli *cli)
{
    struct br_session *sessions[] = {&source->pages, &source->siblings, &source->questions};
    int error = 0;
    for (size_t i = 0; i < sizeof sessions / sizeof sessions[0] && error == 0; i++)
        error = adopt_error(source, sessions[i], br_login_open(&cli->login, sessions[i], cli->rpc_addr, BRUIT_NEVER));
    return error;
}

void br_backup_source_close(struct br_backup_source *source)
{
    br_session_close(&source->pages);
    br_session_close(&source->siblings);
    br_session_close(&source->questions);
}

/* An agent that names no caveat does not tell the flags of a value either, so a backup would lose them. */
static int ask_for_caveat(struct br_backup_source *source, enum br_caveat *out)
{
    struct br_reply reply;
    int error = br_backup_source_ask(source, &source->questions, "readiness", NULL, &reply);
    if (error != 0)
        return error;
    if (br_reply_type(reply, "Caveat") == BR_MP_INVALID)
        return br_why(source->why, BRUIT_ENOSYS, BR_SESSION_TOO_OLD);
    if (!br_reply_bool(reply, "Synced"))
        return br_why(source->why, BRUIT_EBUSY,
                      "the agent is not synced, so it may lack keys: \"bruit wait -synced\" waits for that");
    *out = br_caveat_parse(br_reply_text(reply, "Caveat"));
    return 0;
}

/* The counters are read last, so that they include a catch-up that has just ended. */
int br_backup_source_check(struct br_backup_source *source, bruit_time patience)
{
    struct br_reply stat;
    enum br_caveat caveat = BR_CAVEAT_NONE;
    int error;
    for (bruit_time begun = br_clock_now();; br_clock_sleep(BR_CAVEAT_PAUSE)) {
        error = ask_for_caveat(source, &caveat);
        bruit_time waited = br_clock_now() - begun;
        if (error != 0 || !br_caveat_may_end(caveat, waited) || waited >= patience)
            break;
    }
    if (error == 0)
        error = br_backup_source_ask(source, &source->questions, "kv-stat", NULL, &stat);
    if (error != 0)
        return error;
    source->caveat = caveat > source->caveat ? caveat : source->caveat;
    source->key_count = br_reply_uint(stat, "keys");
    source->byte_count = br_reply_uint(stat, "bytes");
    source->bytes_max = br_reply_uint(stat, "bytes_max") + br_reply_uint(stat, "extra_bytes");
    source->keys_max = br_reply_uint(stat, "keys_max") + br_reply_uint(stat, "extra_keys");
    source->service_count = br_reply_uint(stat, "service_keys");
    source->merged_count = br_reply_uint(stat, "merged");
    uint64_t hidden = br_reply_uint(stat, "hidden");
    source->hidden_count = hidden > source->hidden_count ? hidden : source->hidden_count;
    source->store_count = 1 + br_reply_uint(stat, "peers");
    source->zone_count = br_reply_uint(stat, "zones");
    source->refuses_lasting_keys = br_reply_text(stat, "lasting_keys").size > 0;
    return 0;
}

int br_backup_source_count_returning(struct br_backup_source *source, struct bruit_bytes prefix, uint64_t *out)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    *out = 0;
    br_pack_map(&body, NULL, 3);
    br_pack_uint(&body, "Limit", 1);
    br_pack_bin(&body, "Prefix", prefix);
    br_pack_bool(&body, "Returning", true);
    int error = br_backup_source_ask(source, &source->questions, "kv-list", &body, &reply);
    if (error == 0)
        *out = br_reply_uint(reply, "Returning");
    return is_allowed_miss(source, br_session_refusal(&source->questions, error)) ? 0 : error;
}

int br_backup_source_first(struct br_backup_source *source, struct bruit_bytes prefix)
{
    source->prefix = prefix;
    int error = ask_for_page(source, prefix, br_bytes_text(""));
    return error != 0 ? error : br_backup_source_next(source);
}

/* Moves to the next entry of the listing, and skips none. */
static int take_entry(struct br_backup_source *source)
{
    int error = 0;
    if (source->next == source->page.count && !source->is_last_page)
        error = ask_for_page(source, source->prefix, source->key);
    source->key = br_bytes(NULL, 0);
    if (error != 0 || source->next == source->page.count)
        return error;
    source->values = (struct br_replies){&source->page.items[source->next++], 1};
    source->values_ms = source->page_ms;
    struct br_kv_entry winner = br_kv_entry_decode(source->values.items[0]);
    source->key = winner.key;
    error = adopt_error(source, &source->pages, 0);
    if (error != 0 || winner.count == 1)
        return error;
    source->values_ms = br_wall_ms();
    return ask_for_values(source, winner.key, &source->values);
}

/* A backup has the flags with their values. */
static bool holds_only_flags(const struct br_backup_source *source)
{
    bool is_flags = br_kv_is_flags_key(source->key);
    for (size_t i = 0; i < source->values.count && is_flags; i++)
        is_flags = br_kv_is_flags_record(br_kv_entry_decode(source->values.items[i]).value);
    return is_flags;
}

int br_backup_source_next(struct br_backup_source *source)
{
    for (;; source->skipped_count++) {
        int error = take_entry(source);
        if (error != 0 || source->key.size == 0)
            return error;
        if (source->values.count > 0 && !holds_only_flags(source) && !br_kv_is_live(source->key))
            return 0;
    }
}

int br_backup_source_value(struct br_backup_source *source, size_t index, struct br_backup_record *out)
{
    BR_ASSERT(index < source->values.count);
    struct br_reply item = source->values.items[source->values.count - 1 - index];
    struct br_kv_entry entry = br_kv_entry_decode(item);
    *out = (struct br_backup_record){.key = entry.key, .value = entry.value};
    if (br_bytes_equal(entry.lifetime, br_bytes_text("expires"))) {
        out->lifetime = BRUIT_KV_EXPIRES;
        out->expires_ms = source->values_ms + entry.ttl / BRUIT_MILLISECOND;
    } else if (br_bytes_equal(entry.lifetime, br_bytes_text("owned"))) {
        out->lifetime = BRUIT_KV_OWNED;
        out->owner = entry.owner;
    }
    if (item.decoder->is_invalid)
        return br_why(source->why, BRUIT_EFORMAT, "the agent sent an invalid answer");
    out->flags = br_reply_uint(item, "Flags");
    return 0;
}

void br_backup_source_name_value(const struct br_backup_source *source, size_t index, struct br_writer *out)
{
    BR_ASSERT(index < source->values.count);
    struct br_kv_entry entry = br_kv_entry_decode(source->values.items[source->values.count - 1 - index]);
    br_write_u64(out, entry.actor);
    br_write_u64(out, entry.counter);
}

bool br_backup_source_has_unshown(const struct br_backup_source *source)
{
    BR_ASSERT(source->values.count > 0);
    return br_reply_text(source->values.items[0], "Seen").size > BR_BACKUP_NAME_SIZE * source->values.count;
}
