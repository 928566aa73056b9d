/* The flags -ack and -ack-zones; see ack.h. */
#include "cli/kv/ack.h"

#include "text/why.h"

int br_cli_ack_check_zones(struct br_cli *cli, struct br_cli_ack ack)
{
    if (ack.zones < 0 || ack.zones > BRUIT_KV_ACK_MAX)
        return br_cli_error(cli, "Invalid number of zones: write -ack-zones=1 to -ack-zones=%d", BRUIT_KV_ACK_MAX);
    return 0;
}

int br_cli_ack_check(struct br_cli *cli, struct br_cli_ack ack)
{
    if (!br_cli_ack_is_valid(ack))
        return br_cli_error(cli, "Invalid number of members: write -ack=1 to -ack=%d", BRUIT_KV_ACK_MAX);
    return br_cli_ack_check_zones(cli, ack);
}

void br_cli_ack_pack(struct br_blob *out, struct br_cli_ack ack, bool is_in_series)
{
    br_pack_uint(out, "Ack", ack.members == BR_CLI_NO_ACK ? 0 : (uint64_t)ack.members);
    br_pack_uint(out, "AckZones", (uint64_t)ack.zones);
    br_pack_bool(out, "Series", is_in_series && ack.members == BR_CLI_NO_ACK);
}

int br_cli_ack_end_series(struct br_session *session, struct br_cli_ack ack, bruit_time timeout)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    if (ack.members != BR_CLI_NO_ACK)
        return 0;
    br_pack_map(&body, NULL, 1);
    br_pack_uint(&body, "Timeout", timeout);
    int error = br_session_request(session, "kv-confirm", &body, &reply);
    if (error != 0) /* an agent of 0.7 has answered each write in its own way */
        return br_session_refusal(session, error) == BR_RPC_UNSUPPORTED ? 0 : error;
    struct bruit_bytes shortfall = br_reply_text(reply, "Error");
    return shortfall.size == 0 ? 0 : br_why(session->why, BRUIT_EREMOTE, "%.*s", BR_PRINT_BYTES(shortfall));
}

struct bruit_bytes br_cli_ack_shortfall(struct br_reply reply, struct br_cli_ack ack)
{
    struct bruit_bytes error = br_reply_text(reply, "Error");
    if (error.size > 0 || br_reply_uint(reply, "Zones") >= (uint64_t)ack.zones)
        return error;
    return br_bytes_string("the write is made, but its zones are not confirmed, because " BR_SESSION_TOO_OLD);
}
