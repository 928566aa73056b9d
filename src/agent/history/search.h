/*
 * Selects entries by name, kind, time and rights.
 *
 * A search looks at memory on the loop, and then at the file on a thread. So it owns all that it needs. It keeps only
 * the best entries so far, and narrows its range of IDs to what could still be better.
 */
#ifndef BR_AGENT_HISTORY_SEARCH_H
#define BR_AGENT_HISTORY_SEARCH_H

#include "agent/access/tokens.h"
#include "agent/history/shares.h"

#define BR_HISTORY_LIMIT_MAX 2048

struct br_history_query {
    uint8_t name[BR_HISTORY_NAME_MAX];
    size_t name_size;            /* 0: all names */
    bool is_exact;               /* the name is no prefix of keys */
    unsigned shares;             /* a bit for each */
    uint64_t since_ms, until_ms; /* inclusive; 0: open */
    uint64_t after, before;      /* IDs, exclusive; 0: open. With `after` the oldest entries win, else the newest */
    uint64_t cookies[3];         /* for the asker */
    size_t limit;                /* 1 to BR_HISTORY_LIMIT_MAX */
};

/* Cuts a long name, as the journal has done with those of its entries. */
static inline void br_history_query_name(struct br_history_query *query, struct bruit_bytes name)
{
    query->name_size = name.size < sizeof query->name ? name.size : sizeof query->name;
    if (name.size > 0)
        memcpy(query->name, name.data, query->name_size);
}

struct br_history_search {
    struct br_history_query query;
    bool reads_all, reads_services;
    struct br_blob key_scopes;             /* as from br_token_keys_within() */
    uint64_t last_id;                      /* of the journal, when the search began */
    uint64_t first_ids[BR_HISTORY_SHARES]; /* of the shares in memory at that time */
    struct br_history_loss losses[BR_HISTORY_SHARES];
    bool is_forward;            /* the oldest entries win */
    bool has_more;              /* further entries match */
    bool failed;                /* for lack of memory */
    size_t count, size;         /* of the found records */
    struct bruit_bytes found[]; /* the search owns them; by rising IDs after br_history_search_end() */
};

/* Searches the memory. NULL if there is none left. */
struct br_history_search *br_history_search_new(const struct br_history_query *query, const struct br_token *token,
                                                const struct br_history_shares *shares);
void br_history_search_free(struct br_history_search *search);

static inline bool br_history_search_covers(const struct br_history_search *search, size_t share)
{
    return (search->query.shares >> share & 1) != 0;
}

/* Whether entries that memory has dropped could belong to the answer. */
bool br_history_search_needs_disk(const struct br_history_search *search, size_t share);

/*
 * Takes a block of a share on disk. Blocks must come oldest first if `is_forward`, else newest first. Returns whether
 * further blocks could matter.
 */
bool br_history_search_block(struct br_history_search *search, size_t share, struct bruit_bytes block);

void br_history_search_end(struct br_history_search *search);

/* One of the found entries, without the fields that the token may not see. */
struct br_history_entry br_history_search_entry(const struct br_history_search *search, size_t index);

#endif
