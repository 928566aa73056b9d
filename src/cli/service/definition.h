/* How `service register` and `service run` describe a service: by flags or by files. */
#ifndef BR_CLI_SERVICE_DEFINITION_H
#define BR_CLI_SERVICE_DEFINITION_H

#include "agent/definition/set.h"
#include "cli/command.h"

struct br_service_flags {
    const char *name, *id, *address;
    const char *targets[BR_RUNNER_KIND_COUNT]; /* of -http and its kin; NULL without the flag */
    int64_t port;
    bruit_time ttl, interval;
    struct br_values tags, meta;
    int pid;              /* these two have no row below */
    const char *pid_file; /* absolute */
};

#define BR_SERVICE_CHECK_FLAG(id, type, argument, help) \
    {#type, BR_FLAG_TEXT, offsetof(struct br_service_flags, targets[BR_RUNNER_##id]), (argument), NULL, (help)},

/* Rows for a table of flags. The options of the command must begin with a struct br_service_flags. */
/* clang-format off */
#define BR_SERVICE_FLAGS \
    {"address", BR_FLAG_TEXT, offsetof(struct br_service_flags, address), "addr", NULL, \
     "The IP address or host name of the service. Default: that of the node."}, \
    BR_CHECK_TARGETS(BR_SERVICE_CHECK_FLAG) \
    {"id", BR_FLAG_TEXT, offsetof(struct br_service_flags, id), "text", NULL, \
     "Tells two instances on one agent apart. Default: the name."}, \
    {"interval", BR_FLAG_DURATION, offsetof(struct br_service_flags, interval), "10s", NULL, \
     "The time between two runs of a check."}, \
    {"meta", BR_FLAG_LIST, offsetof(struct br_service_flags, meta), "key=value", NULL, "Metadata; may be repeated."}, \
    {"name", BR_FLAG_TEXT, offsetof(struct br_service_flags, name), "service", NULL, \
     "The name by which clients find the service."}, \
    {"port", BR_FLAG_INT, offsetof(struct br_service_flags, port), "number", NULL, "The port of the service."}, \
    {"tag", BR_FLAG_LIST, offsetof(struct br_service_flags, tags), "text", NULL, "A tag; may be repeated."}, \
    {"ttl", BR_FLAG_DURATION, offsetof(struct br_service_flags, ttl), "duration", NULL, \
     "Expect \"bruit check pass service:ID\" at least this often."}
/* clang-format on */

bool br_cli_has_service_flags(const struct br_service_flags *flags);

/* These add to a set (agent/definition/set.h). They return 0, or an error with a sentence in `why`. */
int br_cli_read_service_flags(json_t **set, const struct br_service_flags *options, char why[BR_WHY_MAX]);
int br_cli_read_service_file(json_t **set, const char *path, char why[BR_WHY_MAX]);

/*
 * Adds to each `pid` of a set which process it means here, and refuses one that is newer than its file. Otherwise the
 * agent would follow a stranger that has got the number, or that has it in another PID namespace.
 */
int br_cli_identify_processes(json_t *set, char why[BR_WHY_MAX]);

/* Prints the likely mistakes of a set, which the agent cannot see in its canonical form. */
void br_cli_warn_of_definitions(struct br_cli *cli, const json_t *set);

/* Prints a set as the "Definitions" of an RPC command. */
int br_cli_print_definitions(struct br_blob *body, const json_t *set, char why[BR_WHY_MAX]);

#endif
