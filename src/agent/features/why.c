/*
 * The flight recorder (agent/log/recorder.h) for RPC clients.
 *
 *     why    {Name: text} -> {Forgotten, Lines: [{About, Kind, Text, Time}, ...], Now, Status}
 *            Name "": all members. The oldest line comes first. Time and Now are milliseconds since 1970, Text is the
 *            sentence of the log, Kind the name in trace.def. Status is Serf's word, "suspect", or "" for an unknown
 *            member. Forgotten is the number of older lines that were dropped.
 */
#include "agent/rpc/client.h"
#include "agent/rpc/feature.h"

struct request {
    struct bruit_bytes name;
};

static const struct br_mp_field fields[] = {
    BR_MP_FIELD(struct request, name, "Name", BR_MP_TEXT, 0, 0),
};

static const char *status_of(const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_status_member entry;
    struct bruit_member member;
    if (bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
        member.state == BRUIT_SUSPECT)
        return "suspect";
    return bruit_status_find(engine, name, &entry) == 0 ? bruit_status_text(entry.status) : "";
}

/* Whom a line is about, escaped as in the log. */
static struct bruit_bytes subject(const struct br_recorder_line *line, struct bruit_bytes self)
{
    return line->about == 0 ? self : br_bytes(line->text + line->size, line->about);
}

static void write_line(struct br_blob *out, const struct br_recorder_line *line, struct bruit_bytes about)
{
    br_rpc_write_map(out, 4);
    br_rpc_write_text(out, br_bytes_text("About"));
    br_rpc_write_text(out, about);
    br_rpc_write_text(out, br_bytes_text("Kind"));
    br_rpc_write_text(out, br_bytes_string(line->kind));
    br_rpc_write_text(out, br_bytes_text("Text"));
    br_rpc_write_text(out, br_bytes(line->text, line->size));
    br_rpc_write_text(out, br_bytes_text("Time"));
    br_rpc_write_number(out, line->wall_ms);
}

/* Those of `name`; of everybody when that is empty. Twice the same loop: a list begins with its length. */
static size_t write_lines(struct br_blob *out, const struct br_recorder *recorder, struct bruit_bytes name,
                          struct bruit_bytes self)
{
    const struct br_recorder_line *line;
    size_t count = 0;
    for (size_t i = 0; (line = br_recorder_kept(recorder, i)) != NULL; i++) {
        struct bruit_bytes about = subject(line, self);
        if (name.size > 0 && !br_bytes_equal(name, about))
            continue;
        count++;
        if (out != NULL)
            write_line(out, line, about);
    }
    return count;
}

static int tell_why(struct br_client *client, uint64_t seq, struct bruit_bytes body)
{
    const struct bruit_engine *engine = br_client_engine(client);
    const struct br_recorder *recorder = &client->rpc->options.log->recorder;
    char name[BR_LOG_SHOWN_MAX], self[BR_LOG_SHOWN_MAX];
    struct br_blob out = BR_BLOB_EMPTY;
    struct request request;
    if (br_mp_decode(body, fields, sizeof fields / sizeof fields[0], &request) != 0)
        return BRUIT_EFORMAT;
    struct bruit_bytes of = br_bytes_string(br_log_shown(request.name, name));
    struct bruit_bytes us =
        br_bytes_string(br_log_shown(bruit_member_name(engine, bruit_member_self(engine)), self));
    br_rpc_write_header(&out, seq, "");
    br_rpc_write_map(&out, 4);
    br_rpc_write_text(&out, br_bytes_text("Forgotten"));
    br_rpc_write_number(&out, recorder->forgotten);
    br_rpc_write_text(&out, br_bytes_text("Lines"));
    br_rpc_write_array(&out, write_lines(NULL, recorder, of, us));
    (void)write_lines(&out, recorder, of, us);
    br_rpc_write_text(&out, br_bytes_text("Now"));
    br_rpc_write_number(&out, br_recorder_now());
    br_rpc_write_text(&out, br_bytes_text("Status"));
    br_rpc_write_text(&out, br_bytes_string(status_of(engine, request.name)));
    br_client_send(client, &out, NULL);
    return 0;
}

static const struct br_feature_command feature_commands[] = {{"why", true, tell_why}};

const struct br_feature br_feature_why = {
    .name = "why",
    .commands = feature_commands,
    .command_count = sizeof feature_commands / sizeof feature_commands[0],
};
