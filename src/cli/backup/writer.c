/* Writes of a restore, in batches; see writer.h. */
#include "cli/backup/writer.h"

#include "text/why.h"

/* Far below what an agent queues for its disk. The answers to a batch are no larger, so they never block the agent. */
#define BATCH_SIZE_MAX (512u << 10)

/* Below BR_BACKUP_PATIENCE, so that the agent says what it waited for. */
#define WRITE_TIMEOUT (30 * BRUIT_SECOND)

int br_backup_check_ack(struct br_backup_source *source, struct br_cli_ack ack)
{
    if (ack.members > 0 && (uint64_t)ack.members > source->store_count)
        return br_why(source->why, BRUIT_ENOENT,
                      "-ack is %" PRId64 ", but only %" PRIu64 " alive members hold keys: wait for more, or lower it",
                      ack.members, source->store_count);
    if ((uint64_t)ack.zones > source->zone_count)
        return br_why(source->why, BRUIT_ENOENT, "-ack-zones is %" PRId64 ", but the agent counts %" PRIu64 ": %s",
                      ack.zones, source->zone_count,
                      source->zone_count > 0 ? "wait for members of more zones, or lower it"
                                             : "give the members -tag zone=NAME");
    return 0;
}

/* Adds the header of a request, and begins its body with the key. */
static void begin_request(struct br_backup_writer *writer, const char *command, struct bruit_bytes key,
                          size_t more_fields)
{
    br_pack_map(&writer->requests, NULL, 2);
    br_pack_string(&writer->requests, "Command", command);
    br_pack_uint(&writer->requests, "Seq", ++writer->session.seq);
    br_pack_map(&writer->requests, NULL, 1 + more_fields);
    br_pack_bin(&writer->requests, "Key", key);
    writer->count++;
}

static void begin_write(struct br_backup_writer *writer, const char *command, struct bruit_bytes key,
                        const struct bruit_bytes *seen, size_t more_fields)
{
    begin_request(writer, command, key, BR_CLI_ACK_FIELDS + (seen != NULL || writer->only_adds ? 3 : 1) + more_fields);
    if (seen != NULL) {
        br_pack_string(&writer->requests, "Mode", "seen");
        br_pack_bin(&writer->requests, "Seen", *seen);
    } else if (writer->only_adds) {
        br_pack_string(&writer->requests, "Mode", "compare");
        br_pack_uint(&writer->requests, "Version", 0);
    }
    br_cli_ack_pack(&writer->requests, writer->ack, true);
    br_pack_uint(&writer->requests, "Timeout", WRITE_TIMEOUT);
}

static void add_put(struct br_backup_writer *writer, const struct br_backup_record *record, bruit_time ttl,
                    const struct bruit_bytes *seen)
{
    static const char *const lifetimes[] = {"", "expires", "owned"};
    begin_write(writer, "kv-put", record->key, seen, record->flags != 0 ? 5 : 4);
    if (record->flags != 0)
        br_pack_uint(&writer->requests, "Flags", record->flags);
    br_pack_string(&writer->requests, "Lifetime", lifetimes[record->lifetime]);
    br_pack_bin(&writer->requests, "Owner", record->owner);
    br_pack_uint(&writer->requests, "TTL", ttl);
    br_pack_bin(&writer->requests, "Value", record->value);
}

/* An answer with an error has no body. One without may report in its body that the write is not confirmed. */
static int read_answer(struct br_backup_writer *writer)
{
    struct br_session *session = &writer->session;
    struct bruit_bytes refusal;
    struct br_reply reply;
    uint64_t seq;
    session->deadline = br_clock_now() + BR_BACKUP_PATIENCE;
    int error = br_session_read_header(session, &seq, &refusal);
    if (error != 0 || session->refusal == BR_RPC_NO_SUCH_KEY || session->refusal == BR_RPC_MAY_LACK_KEYS)
        return error;
    if (session->refusal == BR_RPC_KEY_CHANGED) {
        writer->overtaken++;
        return 0;
    }
    if (refusal.size == 0 && (error = br_session_read_reply(session, &reply)) == 0) {
        refusal = br_cli_ack_shortfall(reply, writer->ack);
        struct bruit_bytes warning = br_reply_text(reply, "Warning");
        if (warning.size > 0)
            (void)snprintf(writer->warning, sizeof writer->warning, "%.*s", BR_PRINT_BYTES(warning));
    }
    if (error == 0 && refusal.size > 0)
        return br_why(session->why, BRUIT_EREMOTE, "%.*s", BR_PRINT_BYTES(refusal));
    return error != 0 ? error : br_session_check_replies(session);
}

int br_backup_flush(struct br_backup_writer *writer)
{
    int error = writer->requests.failed ? br_session_fail(&writer->session, BRUIT_ENOMEM, "out of memory")
                                        : br_session_send(&writer->session, br_blob_bytes(&writer->requests));
    writer->requests.size = 0;
    for (; error == 0 && writer->count > 0; writer->count--)
        error = read_answer(writer);
    return error;
}

int br_backup_confirm(struct br_backup_writer *writer)
{
    BR_ASSERT(writer->count == 0);
    writer->session.deadline = br_clock_now() + BR_BACKUP_PATIENCE;
    return br_cli_ack_end_series(&writer->session, writer->ack, WRITE_TIMEOUT);
}

static int flush_if_full(struct br_backup_writer *writer)
{
    bool is_full = writer->count >= BR_BACKUP_BATCH_MAX || writer->requests.size >= BATCH_SIZE_MAX;
    return is_full ? br_backup_flush(writer) : 0;
}

int br_backup_put(struct br_backup_writer *writer, const struct br_backup_record *record, bruit_time ttl,
                  const struct bruit_bytes *seen)
{
    BR_ASSERT(record->key.size <= BRUIT_KV_KEY_MAX);
    add_put(writer, record, ttl, seen);
    return flush_if_full(writer);
}

int br_backup_delete(struct br_backup_writer *writer, struct bruit_bytes key, const struct bruit_bytes *seen)
{
    begin_write(writer, "kv-delete", key, seen, 0);
    return flush_if_full(writer);
}
