/*
 * Parses event handlers, `[FILTERS=]SCRIPT`, and selects those for an event. agent/events/handler.c runs them.
 *
 * The syntax is Serf's, including its trap: the first `=` ends the filters, so a script that contains `=` and has no
 * filter must be written as `*=script` (docs/spec/wire/serf-agent.md section 5.1).
 */
#ifndef BR_AGENT_CONFIG_SCRIPT_H
#define BR_AGENT_CONFIG_SCRIPT_H

#include "text/value.h"

/* One filter and its script. Slices of the text it was parsed from. */
struct br_script {
    struct bruit_bytes event; /* "*", "member-join", ..., "user", "query" */
    struct bruit_bytes name;  /* of the user event or query; empty: any */
    const char *command;
};

struct br_scripts {
    struct br_script *items;
    size_t count;
};

/* More filters than anybody has; the list is walked for each event. */
#define BR_SCRIPTS_MAX 1024

/*
 * Adds what `text` says, one entry for each filter. `text` is borrowed as long as the list lives. Returns 0, or an
 * error with Serf's sentence in `why`.
 */
int br_scripts_add(struct br_scripts *scripts, const char *text, char why[BR_WHY_MAX]);
void br_scripts_release(struct br_scripts *scripts);

/*
 * What logs and metrics show of a shell command: its first word, up to a '='. Its arguments and the values of its
 * variables may be secrets. The result points into `command`.
 */
struct bruit_bytes br_script_name(const char *command);

/* Does an event of this kind and name ("" for member events) call for it? */
bool br_script_wants(const struct br_script *script, struct bruit_bytes event, struct bruit_bytes name);

#endif
