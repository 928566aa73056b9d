/* One pipeline of an address template: the steps between {{ and }}. */
#ifndef BR_AGENT_DROPIN_PIPELINE_H
#define BR_AGENT_DROPIN_PIPELINE_H

#include "agent/dropin/interfaces.h"

#define BR_PIPELINE_BLANKS " \t\r\n"

struct br_pipeline_variable {
    const struct br_pipeline_variable *outer;
    struct bruit_bytes name; /* with its $; empty if only the dot names it */
    struct br_interfaces list;
    const char *text; /* its value instead of the list, or NULL */
};

struct br_pipeline {
    const struct br_interfaces *host;
    const struct br_pipeline_variable *variables; /* the innermost, or NULL */
    struct br_interfaces list;                    /* has room for br_pipeline_capacity() items */
    enum { BR_PIPELINE_EMPTY, BR_PIPELINE_LIST, BR_PIPELINE_TEXT } state;
    struct br_blob *out; /* gets the text; empty at first */
    char *why;
};

/* A list may hold an address several times. */
static inline size_t br_pipeline_capacity(const struct br_interfaces *host)
{
    return 16 * (host->count + 1);
}

/* Runs the steps up to }} or -}}, and stops before it. Returns 0, or BRUIT_EINVAL with a sentence. */
int br_pipeline_run(struct br_pipeline *pipeline, const char **at);

bool br_pipeline_is_end(const char *at);

#endif
