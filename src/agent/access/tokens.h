/*
 * The token file: which tokens exist, and what each is granted (docs/reference/tokens.md). rights.h judges requests.
 *
 *     write TOKEN name=admin                            everything
 *     read  TOKEN                                       reads everything
 *     write TOKEN service:web key:app/web/ topic:web.   only within these scopes
 *     write-hash HEX key:app/web/                       the token with this SHA-256; also read-hash
 *     TOKEN                                             short for "write TOKEN", in a file without scopes and names
 *
 * The lines of one token add up. A word that begins with '#' ends its line.
 */
#ifndef BR_AGENT_ACCESS_TOKENS_H
#define BR_AGENT_ACCESS_TOKENS_H

#include "agent/access/sha256.h"
#include "text/blob.h"
#include "text/value.h"

/* Where the commands look for a token if they are given none. */
#define BR_LOCAL_TOKEN_FILE "/etc/bruit/tokens"

#define BR_TOKEN_SIZE_MAX 255
#define BR_TOKEN_NAME_MAX 64

/* The agent keeps Consul's flags of all keys here, so no scope reaches these keys. */
#define BR_RESERVED_KEY_PREFIX ".consul-flags/"

enum br_scope_kind { BR_SCOPE_NONE, BR_SCOPE_KEY, BR_SCOPE_TOPIC, BR_SCOPE_SERVICE, BR_SCOPE_METRICS };

/* One scope of one line, or a line without scopes. The texts point into the file. */
struct br_grant {
    struct br_sha256 hash;
    struct bruit_bytes secret, name; /* the secret is empty if the line has a hash */
    struct bruit_bytes scope;        /* a prefix, or the name of a service, which may end in '*'; empty for "*" */
    const struct br_token *token;    /* that has this grant */
    enum br_scope_kind kind;
    uint32_t line;
    bool may_write;
    bool is_bare; /* its line has neither "read" nor "write" */
};

struct br_token {
    struct br_sha256 hash;
    struct bruit_bytes secret;     /* empty if the file has only its hash */
    const struct br_grant *grants; /* in the order of the file */
    size_t grant_count;
    uint64_t used_at; /* by this process, in seconds since 1970; or 0 */
    bool reads_all, writes_all;
    char name[BR_TOKEN_NAME_MAX + 1];   /* for the journal: "shop" or "line 3" */
    char label[BR_TOKEN_NAME_MAX + 16]; /* for sentences and the log: "the token 'shop'" or "the token of line 3" */
};

/* All zero: there is no token file. Pointers to the items stay valid when this struct is moved. */
struct br_tokens {
    struct br_token *items; /* in the order of their first lines */
    size_t count;
    bool has_scopes;
    struct br_blob text, grants; /* the grants are sorted by hash */
};

/*
 * Parses a token file in any form of text/decode.h into the zeroed `tokens`.
 *
 * A token that looks like a scope, or is alone on its line, is the sign of a forgotten token, a broken line or a stray
 * word, and would grant everything. It is refused if `is_strict`, or if the file has a scope, a name or a hash.
 * Other files may be a client's, or older than scopes.
 *
 * Returns 0 with at least one token, or an error with a sentence that never quotes the file. `tokens` is then zero.
 */
int br_tokens_parse(struct br_tokens *tokens, struct bruit_bytes text, bool is_strict, char why[BR_WHY_MAX]);

/* The same for the file at `path`, on any thread. The sentence begins with `flag` and the path. */
int br_tokens_read(struct br_tokens *tokens, const char *path, bool is_strict, const char *flag, char why[BR_WHY_MAX]);

/* The same for one signed token, whose `rights` are such as "write key:a/ read key:b/" (signed.c). */
int br_tokens_parse_signed(struct br_tokens *one, const uint8_t *hash, struct bruit_bytes name,
                           struct bruit_bytes rights, char why[BR_WHY_MAX]);

/* Appends the token's rights in that form, and returns its name, which may be empty. */
struct bruit_bytes br_token_describe(const struct br_token *token, struct br_blob *rights);

/* Whether the word is of a known kind of scope. The rest of it is not judged. */
bool br_word_is_scope(struct bruit_bytes word);

/* Reads 64 hexadecimal digits. */
bool br_token_parse_hash(struct br_sha256 *hash, struct bruit_bytes hex);

/* Wipes and frees the tokens, and leaves the struct zero. */
void br_tokens_release(struct br_tokens *tokens);

/* Whether it looks like what a template leaves when nobody fills it in, such as ${ADMIN_TOKEN}. */
bool br_secret_is_placeholder(struct bruit_bytes secret);

/* Finds a token, or returns NULL. A client must give the secret, and never the `hash`. */
const struct br_token *br_tokens_find_hash(const struct br_tokens *tokens, const struct br_sha256 *hash);

#endif
