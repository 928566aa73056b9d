/*
 * The flight recorder (agent/log/recorder.h) for RPC clients.
 *
 *     why    {Name: text} -> {Forgotten, Lines: [{About, Kind, Text, Time}, ...], Now, Status}
 *            Name "": all members. The oldest line comes first. Time and Now are milliseconds since 1970, Text is the
 *            sentence of the log, Kind the name in trace.def. Status is Serf's word, "suspect", or "" for an unknown
 *            member. Forgotten is the number of older lines that were dropped.
 */
#include "agent/features/list.h"

struct why_args {
    struct bruit_bytes name;
};

static const struct br_mp_field fields[] = {BR_RPC_FIELD(why_args, name, "Name", TEXT, 0)};

/* A member's status in Serf's word, or "suspect", which Serf hides; "" for an unknown member. */
static const char *member_status_text(const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_status_member entry;
    struct bruit_member member;
    if (bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
        member.state == BRUIT_SUSPECT)
        return "suspect";
    return bruit_status_find(engine, name, &entry) == 0 ? bruit_status_text(entry.status) : "";
}

/* `why`: answers with the recorded lines about one member, or about all. The recorder keeps names escaped. */
static const char *execute_why(struct br_request *request)
{
    const struct why_args *args = request->args;
    const struct br_recorder *recorder = &request->agent->log.recorder;
    const struct br_recorder_line *line;
    struct br_blob *out = request->out;
    struct bruit_bytes wanted = br_bytes_string(BR_ESCAPED(args->name));
    struct bruit_bytes self = br_bytes_string(BR_ESCAPED(br_agent_self(request->agent).name));
    br_pack_map(out, NULL, 4);
    br_pack_uint(out, "Forgotten", recorder->forgotten);
    size_t list = br_rpc_begin(out, "Lines");
    for (size_t i = 0; (line = br_recorder_kept(recorder, i)) != NULL; i++) {
        struct bruit_bytes about = line->about == 0 ? self : br_bytes(line->text + line->size, line->about);
        if (wanted.size > 0 && !br_bytes_equal(wanted, about))
            continue;
        br_pack_map(out, NULL, 4);
        br_pack_text(out, "About", about);
        br_pack_string(out, "Kind", line->kind);
        br_pack_text(out, "Text", br_bytes(line->text, line->size));
        br_pack_uint(out, "Time", line->wall_ms);
    }
    br_rpc_end_array(out, list);
    br_pack_uint(out, "Now", br_recorder_now());
    br_pack_string(out, "Status", member_status_text(request->agent->engine, args->name));
    return NULL;
}

static const struct br_rpc_command commands[] = {{"why", execute_why, BR_RPC_BODY(fields)}, {0}};

const struct br_feature br_feature_why = {.commands = commands};
