/*
 * Finds what looks like `key = value` or `key: value` in a text of unknown or broken syntax: JSON, HCL, YAML, TOML,
 * INI, or a list of flags. It skips comments, and refuses nothing. Its findings are too vague to be used as settings.
 */
#ifndef BR_AGENT_SYNTAX_SKIM_H
#define BR_AGENT_SYNTAX_SKIM_H

#include "base/bytes.h"

struct br_skimmed {
    struct bruit_bytes key, value; /* within the text, without quotes, and not empty; "[" for a list */
    int line;
    bool is_nested; /* within the brackets of another key */
};

typedef void br_skim_fn(void *context, const struct br_skimmed *setting);

/* `line` is the number of the text's first line. */
void br_skim(struct bruit_bytes text, int line, br_skim_fn *visit, void *context);

#endif
