/*
 * Reads the store of an agent as records of a backup, page by page, in the order of the keys. It passes over the keys
 * below BR_KV_LIVE, so that no backup has them and no -prune deletes them.
 *
 * Functions return 0, or an error with a sentence in `why`.
 */
#ifndef BR_CLI_BACKUP_SOURCE_H
#define BR_CLI_BACKUP_SOURCE_H

#include "agent/core/caveat.h"
#include "cli/backup/format.h"
#include "cli/kv/entry.h"

/* An agent that answers nothing for so long is given up. */
#define BR_BACKUP_PATIENCE (60 * BRUIT_SECOND)

/* The bytes that name one value in `Seen`: its actor and its counter. */
#define BR_BACKUP_NAME_SIZE 16

/* Replies are borrowed from their connection, so each kind of request has its own. */
struct br_backup_source {
    struct br_session pages, siblings, questions;
    struct bruit_bytes prefix;
    struct br_replies page, values; /* the winners of one page; all values of the current key */
    size_t next;                    /* in `page` */
    bool is_last_page;
    bool allows_full;             /* set by the caller: what a full agent does not know is read as missing */
    enum br_caveat caveat;        /* the worst at any check */
    uint64_t page_ms, values_ms;  /* the wall time at which each was read */
    uint64_t bytes_max, keys_max; /* the store's limits, plus what services use on top; 0 if not told */
    uint64_t service_count;       /* keys of services, which count against keys_max besides key_count */
    uint64_t byte_count;          /* of all keys and values */
    uint64_t key_count;           /* in the whole store */
    uint64_t skipped_count;       /* those of them that were passed over, such as the keys of flags */
    uint64_t hidden_count;        /* values of absent owners, which no read shows; the most at any check */
    uint64_t merged_count;        /* writes of other members that the agent has stored, at the last check */
    uint64_t store_count;         /* alive members that hold keys, with this agent */
    uint64_t zone_count;          /* their zones; 0 if not told */
    bool refuses_lasting_keys;    /* the agent knows no member with a disk, and lacks -in-memory */
    struct bruit_bytes key;       /* the current key; empty at the end */
    char why[BR_WHY_MAX];
};

/* Connects. The caller closes the source after an error too. */
int br_backup_source_open(struct br_backup_source *source, const struct br_cli *cli);
void br_backup_source_close(struct br_backup_source *source);

/* Fails if the agent is not synced. Otherwise it updates `caveat`, and waits up to `patience` for a catch-up to end. */
int br_backup_source_check(struct br_backup_source *source, bruit_time patience);

/* Counts the values below `prefix` that are still hidden although their owner is alive. */
int br_backup_source_count_returning(struct br_backup_source *source, struct bruit_bytes prefix, uint64_t *out);

/* These make the first key with this prefix, or the next one, the current key. */
int br_backup_source_first(struct br_backup_source *source, struct bruit_bytes prefix);
int br_backup_source_next(struct br_backup_source *source);

/* One of the `values.count` values of the current key, in the order of a backup. It lives until the next key. */
int br_backup_source_value(struct br_backup_source *source, size_t index, struct br_backup_record *out);

/* Adds the bytes that name this value of the current key in a write with BRUIT_KV_SEEN. */
void br_backup_source_name_value(const struct br_backup_source *source, size_t index, struct br_writer *out);

/* Does the agent hold more for the current key than its `values`? Those may be hidden ones. */
bool br_backup_source_has_unshown(const struct br_backup_source *source);

/* br_session_request() on a session of `source`, with BR_BACKUP_PATIENCE. An error has a sentence in `why`. */
int br_backup_source_ask(struct br_backup_source *source, struct br_session *session, const char *command,
                         struct br_blob *body, struct br_reply *reply);

/* Passes an error of a session on, with its sentence in `why`. */
int br_backup_source_blame(struct br_backup_source *source, const struct br_session *session, int error);

/* Tells a person or a log how far the work is, once a second. `told_at` begins as the time of the start. */
void br_backup_tell_progress(const struct br_cli *cli, bruit_time *told_at, uint64_t done, uint64_t all);

#endif
