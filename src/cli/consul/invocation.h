/*
 * `bruit consul COMMAND`, and the program under the name consul: the commands of Consul that scripts call.
 *
 * They use the HTTP API, as Consul's do. Results, the first words of errors and exit codes are those of Consul 1.7.3.
 * Results go to stdout and errors to stderr.
 */
#ifndef BR_CLI_CONSUL_INVOCATION_H
#define BR_CLI_CONSUL_INVOCATION_H

#include "agent/check/authorities.h"
#include "agent/config/options.h"
#include "agent/definition/schema.h"
#include "text/flags.h"
#include "text/spelling.h"
#include "text/table.h"

/* How Go reads a truth value. */
#define BR_GO_TRUE "1|t|T|true|TRUE|True"
#define BR_GO_FALSE "0|f|F|false|FALSE|False"

/* One run of a command. dispatch.c has the table of flags; a text that was not given is "". */
struct br_invocation {
    char **words; /* behind the flags */
    int word_count;

    const char *http_addr, *token, *token_file, *ca_file, *ca_path, *client_cert, *client_key, *tls_server_name,
        *datacenter, *namespace, *partition;
    const char *status, *segment, *near, *filter, *service, *node, *separator, *flags, *prefix, *session, *modify_index,
        *name, *id, *address, *kind, *reason, *config_format, *install, *use, *remove, *log_level, *type, *key, *state,
        *ca, *dc, *domain, *format, *relay_factor, *socket;
    struct br_values node_meta, tag, meta, tagged_address, constraints, dns_names, addresses;
    int64_t port, days;
    bool stale, detailed, wan, tags, base64, keys, recurse, cas, acquire, release, enable, disable, prune, quiet, list,
        start, passingonly, shell, name_constraint, server, client, cli, local_only, log_json;

    /* The next request. */
    struct br_blob target, body;
    bool allows_404;          /* it then has no reply */
    bool waits_at_429;        /* it is one of many, which may exceed the agent's rate */
    bool prints_reply;        /* as it arrives */
    FILE *reply_file;         /* gets that reply in the place of stdout, unless it is an error; or NULL */
    long silence_seconds_max; /* it fails if no byte comes for this long; 0: never */

    char found_token[256]; /* the last one that was taken from a file */
    void *curl;            /* NULL before the first request */
    long http_status;      /* of the last request; 0 if there was no answer */
    char index[24];        /* its X-Consul-Index, or "" */
    char page[8];          /* its X-Bruit-Page, or "" */
    char caveat[16];       /* its X-Bruit-Caveat, or "" */
    uint64_t hidden;       /* its X-Bruit-Hidden, or 0 */
    bool is_filtered;      /* some answer had X-Consul-Results-Filtered-By-ACLs */
    struct br_blob text;   /* its body */
    json_t *reply;         /* the body, if that was JSON; numbers above 2^63 are texts */
    char why[BR_WHY_MAX];

    struct br_authorities authorities, certificate_copy, key_copy; /* read at the first request over TLS */
};

/* ------------------------------------------------------------------ client.c */

/* Begins a request for /v1/`path``name`, where `name` is a user's text. */
void br_invocation_begin(struct br_invocation *call, const char *path, const char *name);

/* Adds a parameter, unless the value is empty. */
void br_invocation_param(struct br_invocation *call, const char *key, const char *value);

/* Sends the request. On failure it prints the formatted text and the cause, and returns false. */
bool br_invocation_send(struct br_invocation *call, const char *method, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The same without printing: the cause is in call->why. */
bool br_invocation_try(struct br_invocation *call, const char *method);

void br_invocation_close(struct br_invocation *call);

/* Parses JSON that may have numbers of 64 bits without a sign. Returns NULL with a sentence in `why`. */
json_t *br_invocation_parse(struct bruit_bytes text, char why[BR_WHY_MAX]);

/* Such a number as text; "0" if it is absent. */
const char *br_invocation_number(const json_t *object, const char *key, char out[24]);

/* ------------------------------------------------------------------ dispatch.c */

/* Prints a line on stderr, and returns 1. */
int br_invocation_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Opens a word, not empty, that stands for data: the text itself, @FILE, or - for stdin. Returns NULL with errno. */
FILE *br_invocation_open_data(char *word);

/* The keys of an object or the texts of a list, sorted. The caller frees `items`. */
struct br_values br_invocation_sorted(json_t *value);

/* Whether bruit lacks the command of Consul that `argv` begins with, or one of its flags. `why` then names it. */
bool br_invocation_is_lacking(int argc, char **argv, char why[BR_WHY_MAX]);

typedef int br_invocation_fn(struct br_invocation *call);

/* agent.c */
br_invocation_fn br_invoke_event, br_invoke_force_leave, br_invoke_info, br_invoke_join, br_invoke_keygen,
    br_invoke_keyring, br_invoke_leave, br_invoke_monitor, br_invoke_reload, br_invoke_validate, br_invoke_version;

/* The arguments of an agent's start, and who hears of it. */
struct br_trial_start {
    struct br_values paths;
    const char *hcl;                                                  /* as for -hcl, or NULL */
    br_options_note_fn note;                                          /* gets the warnings */
    void (*inspect)(void *context, const struct br_options *options); /* gets valid options; may be NULL */
    void *context;
    struct br_values flags;         /* further words of the agent's command line */
    struct br_rehearsal *rehearsal; /* gets all refusals; or NULL */
    json_t **settings; /* gets a reference to Consul's settings as they were read, also if they are refused; or NULL */
};

/* agent.c: makes the checks of such a start. Returns false with sentences in call->why. */
bool br_invocation_validate(struct br_invocation *call, struct br_trial_start start);

/* autocomplete.c: -autocomplete-install or -autocomplete-uninstall. Returns the exit code. */
int br_autocomplete_set(bool is_wanted);

/* catalog.c */
br_invocation_fn br_invoke_members, br_invoke_datacenters, br_invoke_nodes, br_invoke_services, br_invoke_peers;

/* external.c */
br_invocation_fn br_invoke_catalog_export, br_invoke_catalog_import;

/* The nodes without an agent, by name. The caller frees them. Returns NULL with the cause in call->why. */
json_t *br_invocation_external_nodes(struct br_invocation *call);

/* kv.c */
br_invocation_fn br_invoke_kv_get, br_invoke_kv_put, br_invoke_kv_delete, br_invoke_kv_export, br_invoke_kv_import;

/* preflight.c */
br_invocation_fn br_invoke_preflight;

/* services.c */
br_invocation_fn br_invoke_register, br_invoke_deregister, br_invoke_maint;

/* snapshot.c */
br_invocation_fn br_invoke_snapshot_save, br_invoke_snapshot_restore, br_invoke_snapshot_inspect;

/* tls.c */
br_invocation_fn br_invoke_tls_ca, br_invoke_tls_cert;

/* watch.c */
br_invocation_fn br_invoke_watch;

#endif
