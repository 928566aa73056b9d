/* The token of a command; see login.h. */
#include "cli/login.h"

#include "agent/common/host.h"
#include "codec/addr.h"
#include "driver/uv/sock.h"
#include "text/pack.h"
#include "text/why.h"

#include <errno.h>
#include <unistd.h>

#define FILE_FLAG "-token-file"
#define DEFAULT_RPC_PORT 7373

int br_login_prepare(struct br_login *login, char why[BR_WHY_MAX])
{
    const char *source = FILE_FLAG;
    if (login->path != NULL && login->path[0] == 0)
        login->path = NULL;
    if (login->path == NULL && login->token == NULL) { /* an empty -rpc-auth asks for no token at all */
        source = "$" BR_TOKEN_FILE_VARIABLE;
        login->path = br_getenv_or(BR_TOKEN_FILE_VARIABLE, NULL);
        login->token = br_getenv_or("SERF_RPC_AUTH", NULL);
    }
    if (login->path == NULL)
        return 0;
    login->token = NULL;
    return br_tokens_read(&login->tokens, login->path, false, source, why);
}

void br_login_release(struct br_login *login)
{
    br_tokens_release(&login->tokens);
}

const struct br_token *br_login_next_token(const struct br_tokens *tokens, const struct br_token *previous)
{
    bool has_admin = false;
    for (size_t i = 0; i < tokens->count; i++)
        has_admin |= tokens->items[i].writes_all && tokens->items[i].secret.size > 0;
    for (size_t i = previous == NULL ? 0 : (size_t)(previous - tokens->items) + 1; i < tokens->count; i++)
        if (tokens->items[i].secret.size > 0 && (tokens->items[i].writes_all || !has_admin))
            return &tokens->items[i];
    return NULL;
}

static int offer_secret(struct br_session *session, struct bruit_bytes secret)
{
    struct br_blob body = BR_BLOB_EMPTY;
    session->login = br_sha256_of(secret);
    br_pack_map(&body, NULL, 1);
    br_pack_text(&body, "AuthKey", secret);
    return br_session_request(session, "auth", &body, NULL);
}

static int offer_tokens(struct br_session *session, const struct br_tokens *tokens, const char *path)
{
    if (br_login_next_token(tokens, NULL) == NULL) {
        int error = offer_secret(session, br_bytes_text(""));
        if (br_session_refusal(session, error) != BR_RPC_WRONG_TOKEN)
            return error;
        return br_why(session->why, error, "%s: %.300s " BR_ONLY_HASHES, br_rpc_error_text(BR_RPC_WRONG_TOKEN), path);
    }
    bool is_early = false;
    for (const struct br_token *token = NULL; (token = br_login_next_token(tokens, token)) != NULL;) {
        int error = offer_secret(session, token->secret);
        if (!br_login_is_refused(session, error))
            return error;
        is_early |= br_login_is_early(session, error);
    }
    if (is_early) {
        session->refusal = BR_RPC_TOKEN_TOO_EARLY;
        return br_why(session->why, BRUIT_EREMOTE, "%s. If a token of its own file is new, it needs a reload",
                      br_rpc_error_text(session->refusal));
    }
    return br_why(session->why, BRUIT_EREMOTE,
                  "%s: the agent knows none of those in %.300s. If they are new, it needs a reload: "
                  "\"systemctl reload bruit\", or SIGHUP. An agent with http_token_file wants that of rpc_auth. "
                  "\"bruit token list\" shows removed ones",
                  br_rpc_error_text(BR_RPC_WRONG_TOKEN), path);
}

static int offer_file(struct br_session *session, const struct br_login *login)
{
    struct br_tokens fresh = {.count = 0};
    bool is_read = br_tokens_read(&fresh, login->path, false, FILE_FLAG, (char[BR_WHY_MAX]){0}) == 0;
    int error = offer_tokens(session, is_read ? &fresh : &login->tokens, login->path);
    br_tokens_release(&fresh);
    return error;
}

static bool is_local_agent(const struct br_session *session)
{
    union br_sockaddr name;
    struct bruit_addr peer;
    return getpeername(session->fd, &name.any, &(socklen_t){sizeof name}) == 0 && br_sockaddr_read(&peer, &name) &&
           br_addr_is_loopback(&peer) && peer.port == DEFAULT_RPC_PORT;
}

/* Without a readable file the command goes on, and the agent says whether it misses a token. */
static int offer_local_file(struct br_session *session)
{
    char why[BR_WHY_MAX];
    struct br_tokens tokens = {.count = 0};
    if (!is_local_agent(session))
        return 0;
    if (access(BR_LOCAL_TOKEN_FILE, R_OK) != 0 && errno == EACCES)
        session->token_advice = "This user may not read " BR_LOCAL_TOKEN_FILE ": use sudo, or -token-file";
    int fault = br_tokens_read(&tokens, BR_LOCAL_TOKEN_FILE, false, "cannot use", why);
    if (fault != 0 && fault != BRUIT_EINVAL)
        return 0;
    int error = offer_secret(session, br_bytes_text("")); /* only an agent that wants no token takes this one */
    if (error == BRUIT_EREMOTE)
        error = fault != 0
                    ? br_why(session->why, error, "%s, but this command %s", br_rpc_error_text(BR_RPC_NO_TOKEN), why)
                    : offer_tokens(session, &tokens, BR_LOCAL_TOKEN_FILE);
    br_tokens_release(&tokens);
    return error;
}

static int offer_any_file(struct br_session *session, const struct br_login *login)
{
    return login->path != NULL ? offer_file(session, login) : offer_local_file(session);
}

int br_login_open(const struct br_login *login, struct br_session *session, const char *address, bruit_time deadline)
{
    int error = br_session_open_until(session, address, login->token, deadline);
    if (error != 0 || login->token != NULL)
        return error;
    error = offer_any_file(session, login);
    return error == BRUIT_EREMOTE && !br_login_is_early(session, error) ? offer_any_file(session, login) : error;
}

bool br_login_is_refused(const struct br_session *session, int error)
{
    enum br_rpc_error refusal = br_session_refusal(session, error);
    return refusal == BR_RPC_NO_TOKEN || refusal == BR_RPC_WRONG_TOKEN || refusal == BR_RPC_TOKEN_TOO_EARLY;
}

bool br_login_is_early(const struct br_session *session, int error)
{
    return br_session_refusal(session, error) == BR_RPC_TOKEN_TOO_EARLY;
}

bool br_login_lacks_scope(const struct br_session *session, int error)
{
    return br_session_refusal(session, error) == BR_RPC_DENIED;
}
