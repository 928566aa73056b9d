/* The flags -ack and -ack-zones, in the requests and answers of every command that writes keys. */
#ifndef BR_CLI_KV_ACK_H
#define BR_CLI_KV_ACK_H

#include "cli/command.h"

#include <bruit/kv.h>

struct br_cli_ack {
    int64_t members, zones;
};

/* The default of -ack, for a plain write. 0 cannot stand for that, because a script may have computed it. */
#define BR_CLI_NO_ACK (-INT32_MAX)
#define BR_CLI_NO_ACK_TEXT "-2147483647"

static inline bool br_cli_ack_is_valid(struct br_cli_ack ack)
{
    return ack.members == BR_CLI_NO_ACK || (ack.members >= 1 && ack.members <= BRUIT_KV_ACK_MAX);
}

/* clang-format off */
/* For a command whose `struct options` has a struct br_cli_ack named `ack`. */
#define BR_CLI_ACK_FLAG                                                                              \
    {                                                                                                \
        "ack", BR_FLAG_INT, offsetof(struct options, ack.members), "count", BR_CLI_NO_ACK_TEXT,      \
            "Wait until this many members have the write, 1 to 64, the asked agent included; those " \
            "with a disk have it on disk. 1 also writes while the agent is cut off. Default: any "   \
            "second member, if the cluster has one."                                                 \
    }
#define BR_CLI_ACK_ZONES_FLAG                                                                              \
    {                                                                                                      \
        "ack-zones", BR_FLAG_INT, offsetof(struct options, ack.zones), "count", "0",                       \
            "Like -ack, but wait for members of this many zones, up to 64. A member's zone is its tag "    \
            "\"zone\". In a zone that has a live member with a disk, only such a member counts."            \
    }
/* It also has a duration named `timeout`. */
#define BR_CLI_WRITE_TIMEOUT_FLAG                                                                         \
    {                                                                                                     \
        "timeout", BR_FLAG_DURATION, offsetof(struct options, timeout), "5s", "5s",                       \
            "How long to wait for the agent's initial sync, its disk and other members. Giving up does "  \
            "not undo a write that was made. Default: 5s."                                                \
    }
/* clang-format on */

/* Returns 0, or prints that -ack-zones is out of range and returns 1. */
int br_cli_ack_check_zones(struct br_cli *cli, struct br_cli_ack ack);

/* The same for both flags. */
int br_cli_ack_check(struct br_cli *cli, struct br_cli_ack ack);

/* Adds BR_CLI_ACK_FIELDS fields to the body of a write. A series must end with br_cli_ack_end_series(). */
#define BR_CLI_ACK_FIELDS 3u
void br_cli_ack_pack(struct br_blob *out, struct br_cli_ack ack, bool is_in_series);

/*
 * Without -ack, waits until a second member holds the agent's plain writes. Call it also if there was nothing to write,
 * and as the session's last request. Returns 0, or an error with a sentence in `session->why`.
 */
int br_cli_ack_end_series(struct br_session *session, struct br_cli_ack ack, bruit_time timeout);

/* Why the answer to a write does not confirm `ack`; empty if it does. The text lives as long as the reply. */
struct bruit_bytes br_cli_ack_shortfall(struct br_reply reply, struct br_cli_ack ack);

#endif
