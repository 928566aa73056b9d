/* Asks all live members when they last saw a token, for `bruit token list` and `remove`. */
#ifndef BR_CLI_TOKEN_USES_H
#define BR_CLI_TOKEN_USES_H

#include "cli/command.h"

struct br_token_use {
    const uint8_t *hash;             /* NULL: do not ask for this one */
    uint64_t at;                     /* in seconds since 1970, or 0 */
    char member[BRUIT_NAME_MAX + 1]; /* where; empty if no member has told of that use */
};

/*
 * Moves each `at` forward to the latest use at any member. It warns of live members that do not tell, and lists them in
 * JSON. Earlier replies of the session end. Returns false after it has printed an error.
 */
bool br_token_uses_gather(struct br_cli *cli, struct br_token_use *uses, size_t count);

#endif
