/*
 * bruit kv delete -recurse: lists a page of keys, deletes these, and goes on behind the last one. So it works with an
 * agent of any release, and ends although another client keeps writing the same keys.
 */
#include "cli/kv/recurse.h"

#include "agent/consul/flags.h"
#include "agent/core/gate.h"
#include "cli/kv/entry.h"
#include "text/why.h"

/* The deletes of a page share a commit of the disk. An agent lets a client have twice as many under way. */
#define PAGE_KEYS 256

struct deletion {
    struct br_session *session;
    struct bruit_bytes prefix;
    struct br_cli_ack ack;
    bruit_time timeout;
    struct br_blob last_key;
    uint64_t count;
    bool is_done;
};

static void pack_delete(struct deletion *d, struct br_blob *out, struct bruit_bytes key)
{
    br_pack_map(out, NULL, 2);
    br_pack_string(out, "Command", "kv-delete");
    br_pack_uint(out, "Seq", ++d->session->seq);
    br_pack_map(out, NULL, BR_CLI_ACK_FIELDS + 2);
    br_cli_ack_pack(out, d->ack, true);
    br_pack_bin(out, "Key", key);
    br_pack_uint(out, "Timeout", d->timeout);
}

/* Reads all answers also after a refusal, so that the count is right. A key that has gone meanwhile is no error. */
static int count_answers(struct deletion *d, size_t awaited)
{
    int outcome = 0;
    for (; awaited > 0; awaited--) {
        struct bruit_bytes refusal;
        struct br_reply reply;
        uint64_t seq;
        int error = br_session_read_header(d->session, &seq, &refusal);
        if (error == 0 && refusal.size == 0 && (error = br_session_read_reply(d->session, &reply)) == 0) {
            refusal = br_cli_ack_shortfall(reply, d->ack); /* the key is deleted, but that is not confirmed */
            d->count++;
        }
        if (error != 0)
            return error;
        if (refusal.size > 0 && d->session->refusal != BR_RPC_NO_SUCH_KEY)
            outcome = br_why(d->session->why, BRUIT_EREMOTE, "%.*s", BR_PRINT_BYTES(refusal));
    }
    return outcome;
}

static int delete_page(struct deletion *d)
{
    struct br_blob requests = BR_BLOB_EMPTY;
    struct br_reply page;
    size_t awaited = 0;
    br_pack_map(&requests, NULL, 4);
    br_pack_bin(&requests, "After", br_blob_bytes(&d->last_key));
    br_pack_bool(&requests, "Hidden", true); /* such keys would show again when their owner returns */
    br_pack_uint(&requests, "Limit", PAGE_KEYS);
    br_pack_bin(&requests, "Prefix", d->prefix);
    int error = br_session_request(d->session, "kv-list", &requests, &page);
    if (error != 0)
        return error;
    struct br_replies entries = br_reply_list(page, "Entries");
    d->is_done = entries.count == 0 || br_reply_bool(page, "Last");
    for (size_t i = 0; i < entries.count; i++) {
        struct bruit_bytes key = br_reply_text(entries.items[i], "Key");
        d->last_key.size = 0;
        br_blob_add(&d->last_key, key);
        if (br_kv_is_flags_key(key)) /* it belongs to a key that the prefix may not cover, and goes with that key */
            continue;
        pack_delete(d, &requests, key);
        awaited++;
    }
    error = requests.failed || d->last_key.failed ? br_session_fail(d->session, BRUIT_ENOMEM, "out of memory")
                                                  : br_session_send(d->session, br_blob_bytes(&requests));
    br_blob_release(&requests);
    return error != 0 ? error : count_answers(d, awaited);
}

int br_cli_delete_prefix(struct br_cli *cli, struct bruit_bytes prefix, struct br_cli_ack ack, bruit_time timeout)
{
    struct deletion d = {.session = &cli->session, .prefix = prefix, .ack = ack, .timeout = br_time_max(timeout, 1)};
    bruit_time patience = timeout + 2 * BR_GATE_PATIENCE, told_at = br_clock_now();
    int error = 0;
    if (prefix.size == 0) /* most likely a variable that the script has not set */
        return br_cli_error(cli, "The prefix is empty, which would delete all keys: name a folder, such as app/");
    cli->deadline = br_time_add(told_at, patience);
    if (!br_cli_connect(cli))
        return 1;
    while (error == 0 && !d.is_done) {
        if (br_clock_now() - told_at >= BRUIT_SECOND) {
            (void)fprintf(stderr, "%" PRIu64 " keys so far\n", d.count);
            told_at = br_clock_now();
        }
        cli->session.deadline = br_time_add(br_clock_now(), patience);
        error = delete_page(&d);
    }
    br_blob_release(&d.last_key);
    cli->session.deadline = br_time_add(br_clock_now(), patience);
    if (error == 0)
        error = br_cli_ack_end_series(&cli->session, ack, d.timeout);
    if (error != 0)
        return br_cli_error(cli, "Error deleting keys, after %" PRIu64 " of them: %s", d.count, cli->session.why);
    br_blob_printf(&cli->text, "Deleted %" PRIu64 " key%s with the prefix ", d.count, d.count == 1 ? "" : "s");
    br_kv_quote_key(&cli->text, prefix);
    br_blob_text(&cli->text, "\n");
    br_json_bytes(&cli->json, "prefix", prefix);
    br_json_uint(&cli->json, "deleted", d.count);
    return 0;
}
