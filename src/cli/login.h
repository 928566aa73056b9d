/*
 * How a command shows its token to the agent. The first of these that is given counts:
 *
 *     -token-file, -rpc-auth, $BRUIT_TOKEN_FILE, $SERF_RPC_AUTH, BR_LOCAL_TOKEN_FILE
 *
 * A file is read for each connection, and again after a refusal, so a command that runs for long follows a change of
 * tokens. Nobody has asked for the local file to be sent, so it goes only to an agent that wants a token, on loopback
 * and at the default port. Another port may be a tunnel to another host.
 */
#ifndef BR_CLI_LOGIN_H
#define BR_CLI_LOGIN_H

#include "agent/access/tokens.h"
#include "cli/session.h"

#define BR_TOKEN_FILE_VARIABLE "BRUIT_TOKEN_FILE"

/* Follows the name of a file in which br_login_next_token() finds nothing. */
#define BR_ONLY_HASHES "has only hashes, which admit nobody: give -token-file a file with the token itself"

struct br_login {
    const char *token, *path; /* of the flags, or NULL; after br_login_prepare() at most one is set */
    struct br_tokens tokens;  /* as `path` had them at first: a pipe can be read only once */
};

/* Chooses among flags and variables, and reads the file. Returns 0, or an error with a sentence in `why`. */
int br_login_prepare(struct br_login *login, char why[BR_WHY_MAX]);
void br_login_release(struct br_login *login);

/* Like br_session_open_until(), with the token of `login`. */
int br_login_open(const struct br_login *login, struct br_session *session, const char *address, bruit_time deadline);

/*
 * The token to try after `previous`, the first one for NULL, or NULL after the last. An agent's file may have tokens
 * that the agent has not loaded yet. If it has tokens for everything, those of the teams are left alone.
 * A token of which the file has only the hash is skipped.
 */
const struct br_token *br_login_next_token(const struct br_tokens *tokens, const struct br_token *previous);

/* Whether a request has failed for a missing or unknown token; and whether for a valid one that may not do this. */
bool br_login_is_refused(const struct br_session *session, int error);
bool br_login_lacks_scope(const struct br_session *session, int error);
/* Whether the agent may still learn the refused token from its cluster. */
bool br_login_is_early(const struct br_session *session, int error);

#endif
