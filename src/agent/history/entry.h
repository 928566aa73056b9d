/*
 * An entry of the journal: one thing that this agent saw (docs/reference/journal.md).
 *
 * All texts are raw bytes, and borrowed. Whoever shows them escapes them.
 */
#ifndef BR_AGENT_HISTORY_ENTRY_H
#define BR_AGENT_HISTORY_ENTRY_H

#include "text/blob.h"

/* The journal cuts a longer `detail`, and other texts above BR_HISTORY_NAME_MAX. */
#define BR_HISTORY_NAME_MAX 512
#define BR_HISTORY_TEXT_MAX 1024
#define BR_HISTORY_INSTANCES_SIZE_MAX 4096 /* of `instances` and `name_filter` together */
#define BR_HISTORY_FILTER_SIZE 3072

/* The numbers are on disk. */
enum br_history_kind {
    BR_HISTORY_MEMBER,
    BR_HISTORY_SERVICE,
    BR_HISTORY_KEY,
    BR_HISTORY_REQUEST,
    BR_HISTORY_SECURITY,
    BR_HISTORY_AGENT,
    BR_HISTORY_EVIDENCE, /* the lines of `bruit why`; a question gets them only if it names this kind */
    BR_HISTORY_KINDS
};

/* Their names in questions and answers. Ends with NULL. */
extern const char *const br_history_kinds[BR_HISTORY_KINDS + 1];

struct br_history_entry {
    enum br_history_kind kind;
    uint64_t id;          /* the journal sets it */
    uint64_t time_ms;     /* since 1970; the journal takes 0 for now */
    uint64_t earliest_ms; /* unless 0, the change happened between this time and `time_ms` */
    uint64_t written_ms;  /* the time of the write by the clock of its writer, or 0 */
    uint64_t count;       /* of the changes that the entry stands for; the journal takes 0 for 1 */
    uint64_t replaces;    /* the journal sets it: the ID of the first version of this sum, or 0 */
    struct bruit_bytes action;
    struct bruit_bytes member, service, instance, key; /* what it is about */
    struct bruit_bytes health, was;                    /* after and before the change */
    struct bruit_bytes by;                             /* the member that did it */
    struct bruit_bytes detail;                         /* never a key's value or a secret */
    struct bruit_bytes token, client;                  /* of a request: a name, and an address */
    struct bruit_bytes instances;                      /* of a member; see br_history_list_instance() */
    uint64_t instance_count;                           /* also those for which the list had no room */
    struct bruit_bytes name_filter;                    /* if it had none: a Bloom filter of all their names and IDs */
    bool is_prefix;                                    /* it is about all keys that begin with `key` */
    bool writes_keys; /* a request that writes keys and deletes none; such requests have a share of their own */
};

struct br_agent;

/* Copies the entry into the journal. It calls nothing in the engine, so an observer of the engine may call it. */
void br_history_add(struct br_agent *agent, const struct br_history_entry *entry);

static inline bool br_history_is(const struct br_history_entry *entry, const char *action)
{
    return br_bytes_equal(entry->action, br_bytes_string(action));
}

/* `client` without its port, which is another for each connection. */
static inline struct bruit_bytes br_history_client_host(const struct br_history_entry *entry)
{
    struct bruit_bytes host = entry->client;
    while (host.size > 0 && host.data[--host.size] != ':')
        continue;
    return host;
}

/* Appends an instance to a list for `instances`. Returns false if that would exceed BR_HISTORY_INSTANCES_SIZE_MAX. */
bool br_history_list_instance(struct br_blob *list, struct bruit_bytes service, struct bruit_bytes instance);

/* For `name_filter`. Of the names that it lacks, it has 1 in 600 with 1,000 names in it, and 1 in 10 with 5,000. */
void br_history_filter_add(uint8_t filter[BR_HISTORY_FILTER_SIZE], struct bruit_bytes name);
bool br_history_filter_has(struct bruit_bytes filter, struct bruit_bytes name);

/* Removes the first instance of such a list. Returns false at the end. */
bool br_history_next_instance(struct bruit_bytes *list, struct bruit_bytes *service, struct bruit_bytes *instance);

#endif
