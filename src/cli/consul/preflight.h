/*
 * `bruit consul preflight`: says before a move whether a running Consul is used for something that bruit lacks.
 *
 *     preflight.c        the order of the checks, their lines and the verdict; ACLs and federation
 *     preflight_agent.c  the checks of this agent, which rehearse bruit's start with the code that makes it
 *     preflight_data.c   the checks of sessions, keys, nodes and services, and the programs that they point to
 *     preflight_scripts.c  the check of the `consul` commands in script checks and watches
 *
 * It sends only GET requests. It says "move" only if every check got its answer.
 */
#ifndef BR_CLI_CONSUL_PREFLIGHT_H
#define BR_CLI_CONSUL_PREFLIGHT_H

#include "cli/consul/invocation.h"

/* The programs for which the report names another way. */
enum br_preflight_program { BR_USES_VAULT, BR_USES_PATRONI, BR_USES_TERRAFORM, BR_USES_RABBITMQ, BR_USES_COUNT };

struct br_preflight {
    struct br_invocation *call;
    unsigned blocker_count, unknown_count;
    bool uses[BR_USES_COUNT];
    bool may_see_part;                  /* ACLs may hide entries from the checks */
    bool is_protected;                  /* the files give bruit a gossip key, or require TLS between agents */
    bool has_tls_mode;                  /* they have that key of bruit, which the running Consul cannot show */
    size_t definition_counts[3];        /* the services, checks and watches in the files that were tried */
    json_t *checks, *watches;           /* owned: the definitions with which bruit would start; or NULL */
    uint64_t kv_memory;                 /* with the agent's files */
    uint64_t stored_count, stored_size; /* of the keys and records that count against it */

    /* The check that is running. */
    struct br_blob lines;
    size_t line_count;
    bool is_blocked, is_unknown, shows_all_lines;
};

/*
 * Sends GET /v1/`path``name`. Returns the reply, which the caller frees; or NULL for 404 and after an error. A reply of
 * another type than `type` or null is an error.
 */
json_t *br_preflight_ask(struct br_preflight *preflight, const char *path, const char *name, json_type type);

/* These add a line to the running check: of what forbids the move, is not known, or needs attention. */
void br_preflight_block(struct br_preflight *preflight, const char *format, ...) __attribute__((format(printf, 2, 3)));
void br_preflight_doubt(struct br_preflight *preflight, const char *format, ...) __attribute__((format(printf, 2, 3)));
void br_preflight_note(struct br_preflight *preflight, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Ends the check and prints it: `content` if it has no lines, else those, and `advice` if one of them blocks. */
void br_preflight_report(struct br_preflight *preflight, const char *name, const char *content, const char *advice);

/* preflight_data.c: runs and reports the checks of what the cluster holds. */
void br_preflight_check_data(struct br_preflight *preflight);

/* preflight_agent.c: sets `kv_memory`, and reports nothing. */
void br_preflight_read_limits(struct br_preflight *preflight, const json_t *self);

/* preflight_agent.c: runs and reports the checks of bruit's start. `self` is the answer to agent/self, or NULL. */
void br_preflight_check_start(struct br_preflight *preflight, const json_t *self);

/* preflight_scripts.c: runs and reports the check of `checks` and `watches`, and frees them. */
void br_preflight_check_scripts(struct br_preflight *preflight);

#endif
