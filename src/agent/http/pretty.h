/* Indents compact JSON as Consul does for ?pretty, piece by piece. */
#ifndef BR_AGENT_HTTP_PRETTY_H
#define BR_AGENT_HTTP_PRETTY_H

#include "text/blob.h"

/* Zero at first. */
struct br_pretty {
    struct br_blob out;
    int indent;
    uint8_t previous; /* the first byte of the last token */
};

/* Moves the text of `json`, which must not end inside a string, to `pretty->out`. */
void br_pretty_take(struct br_pretty *pretty, struct br_blob *json);

/* Takes the last piece, and replaces `json` with the whole text. */
void br_pretty_finish(struct br_pretty *pretty, struct br_blob *json);

#endif
