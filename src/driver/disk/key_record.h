/*
 * What a member remembers of its gossip keys, for the agent and the libraries (docs/spec/security.md).
 *
 * The file `key-in-use` in the data directory says that the member has run with a key, so that a lost setting does not
 * open the cluster. It also has what the keys module has changed, so that a restart with the old configuration does
 * not bring a removed key back.
 */
#ifndef BR_DRIVER_DISK_KEY_RECORD_H
#define BR_DRIVER_DISK_KEY_RECORD_H

#include "codec/keyring.h"
#include "text/blob.h"
#include "text/value.h"

#include <bruit/engine.h>

#include <limits.h>

#define BR_KEY_RECORD_FILE "key-in-use"

/* Enough for a change each month of 20 years. Beyond that, the oldest removal is forgotten. */
#define BR_KEY_MARKS_MAX 255

/* A mark is a fingerprint that tells nothing about its key. */
struct br_key_marks {
    size_t count;
    uint64_t items[BR_KEY_MARKS_MAX];
};

/* Zero at first, except for what its owner sets. */
struct br_key_record {
    /* Set by the owner: the file may hold the keys themselves, because nothing else keeps a changed keyring. */
    bool keeps_ring;

    struct bruit_engine *engine;
    char path[PATH_MAX];            /* empty without a data directory */
    struct br_key_marks configured; /* what the configuration had at the start or at the last reload */
    struct br_key_marks ring;       /* what the engine had after the last change */
    struct br_key_marks removed;    /* by the keys module, the oldest first */
    bool has_restored;              /* the start took its keys from the file */
};

/*
 * For a new engine that has the configured keys, before its first input. `folder` is NULL without a data directory.
 * While the configuration is the one under which the keyring changed, the engine gets the changed keyring. Otherwise
 * it keeps the configured keys, except for removed ones.
 *
 * Returns 0, or an error with a sentence in `why` if the member must not start. Writes nothing.
 */
int br_key_record_open(struct br_key_record *record, const char *folder, struct bruit_engine *engine, bool requires_tls,
                       char why[BR_WHY_MAX]);

/* For a member that has no key, and would admit everybody. Returns 0, or an error if `folder` has run with a key. */
int br_key_record_allow_keyless(const char *folder, char why[BR_WHY_MAX]);

/*
 * Gives the engine the keys of a new configuration, except for removed ones. The first of them encrypts. Returns 0, or
 * an error with a sentence in `why`: BRUIT_EKEY, without any change, if that first key was removed.
 */
int br_key_record_configure(struct br_key_record *record, const struct bruit_bytes *keys, size_t count,
                            char why[BR_WHY_MAX]);

/* Call it whenever the keys module has changed the keyring. */
void br_key_record_note_change(struct br_key_record *record);

/* Whether the configuration has a key that was removed. */
bool br_key_record_is_outdated(const struct br_key_record *record);

/* The content of the file, for an engine with a key. The caller wipes and releases it. */
struct br_blob br_key_record_encode(const struct br_key_record *record);

/* Writes that content unless the file has it. Blocks, on any thread. Returns 0, or an error with a sentence. */
int br_key_record_write(const char *path, struct bruit_bytes content, char why[BR_WHY_MAX]);

/*
 * All of the above for a member of the libraries, once its TLS is configured. From then on the keys module writes the
 * file itself, and waits for the disk, so `record` must live as long as the engine takes input.
 */
int br_key_record_keep(struct br_key_record *record, const char *folder, struct bruit_engine *engine,
                       char why[BR_WHY_MAX]);

#endif
