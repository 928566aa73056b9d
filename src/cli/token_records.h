/* The records of signed tokens at an agent, for `bruit token`, `doctor`, `backup` and `restore`. */
#ifndef BR_CLI_TOKEN_RECORDS_H
#define BR_CLI_TOKEN_RECORDS_H

#include "cli/session.h"
#include "codec/tls/note.h"

/* Start with all zero. */
struct br_token_records {
    struct br_blob reply;
    struct br_token_record *items; /* by hash. Of a removed token, only its removals */
    size_t count;
    struct bruit_bytes authorities; /* that the agent trusts */
};

/* An agent without TLS has none. Returns 0, or an error of the session. */
int br_token_records_fetch(struct br_token_records *records, struct br_session *session);
void br_token_records_release(struct br_token_records *records);

/* The index behind the last record of the token at `first`. */
size_t br_token_records_end(const struct br_token_records *records, size_t first);

/* Appends a record to `batch`, and returns whether the batch is full. */
bool br_token_batch_add(struct br_blob *batch, struct bruit_bytes record);
/* Gives the batch to the agent, and releases it. Returns 0, or an error of the session. */
int br_token_batch_give(struct br_blob *batch, struct br_session *session, bool is_restored);

#endif
