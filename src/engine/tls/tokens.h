/* The signed tokens that a member stores and spreads. Only the agent gives them a meaning. */
#ifndef BR_ENGINE_TLS_TOKENS_H
#define BR_ENGINE_TLS_TOKENS_H

#include "codec/tls/note.h"

/* Records are sorted by hash. `out` is valid until the next input. Returns false after the last. */
bool br_tls_token_at(const struct bruit_engine *engine, size_t index, struct br_token_record *out);

/* In rising order of precedence. A removal also counts while its CA is not trusted, and while TLS is off. */
enum br_token_state { BR_TOKEN_UNKNOWN, BR_TOKEN_UNTRUSTED, BR_TOKEN_LIVE, BR_TOKEN_REMOVED };

/* Sets `out`, unless it is NULL or the token is unknown, to the record that decides. */
enum br_token_state br_tls_token_find(const struct bruit_engine *engine, const uint8_t *hash,
                                      struct br_token_record *out);

/* Like bruit_tls_add_note(), and with its errors. BRUIT_EFULL also refuses a new token beyond BR_TOKENS_MAX. A backup
 * may have more, because removals are never refused. */
int br_tls_token_add(struct bruit_engine *engine, struct bruit_bytes bytes, bool is_restored, bruit_time now);

/* The engine calls `changed`, which must not call the engine, after each new token or note. TLS must be on. */
void br_tls_tokens_listen(struct bruit_engine *engine, void (*changed)(void *context), void *context);

#endif
