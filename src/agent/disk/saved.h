/*
 * The tags file and the keyring file, which the agent keeps over a restart (docs/spec/wire/serf-agent.md sections
 * 6.1 and 6.2).
 *
 * They are JSON, as written by Serf. Existing files are overwritten in place, so that links, mounts and modes remain.
 * New files are readable only by their owner.
 */
#ifndef BR_AGENT_DISK_SAVED_H
#define BR_AGENT_DISK_SAVED_H

#include "agent/config/options.h"

/*
 * The tags in a file, as metadata for a protocol, and their number. A file that is not there has none, and
 * *is_there tells. Returns 0, or an error with Serf's sentence in `why`.
 */
int br_tags_file_read(const char *path, unsigned protocol, uint8_t meta[BRUIT_META_MAX], size_t *meta_size,
                      size_t *count, bool *is_there, char why[BR_WHY_MAX]);

/* Returns the content of the file for these tags. The caller releases it. */
struct br_blob br_tags_file_text(const struct br_tag_set *set);

/* Returns 0 with 1 to 64 keys of a right size, or an error with Serf's sentence in `why`. Wipe `out` after use. */
int br_keyring_file_read(const char *path, struct br_keyring_file *out, char why[BR_WHY_MAX]);

/*
 * Reads the keys of `keyring_file`, or if that is NULL, encrypt_key and decrypt_keys of the options. Returns 0 with
 * up to 64 keys, or an error with a sentence in `why`. Wipe `out` after use.
 */
int br_keyring_read(const char *keyring_file, const struct br_options *options, struct br_keyring_file *out,
                    char why[BR_WHY_MAX]);

/* Returns the content of the file for the engine's keys. The caller wipes and releases it. */
struct br_blob br_keyring_file_text(const struct bruit_engine *engine);

/* Both block. They return 0, or an error with a sentence in `why`. */
int br_tags_file_write(const char *path, struct bruit_bytes text, char why[BR_WHY_MAX]);
int br_keyring_file_write(const char *path, struct bruit_bytes text, char why[BR_WHY_MAX]);

/* What br_options_load found in files. */
struct br_options_restored {
    bool has_tags; /* there is a tags file */
    size_t tags;
    size_t keys;
};

/* Refuses tags beside a tags file, and keys beside a keyring file or without encrypt_key. Part of br_options_load. */
int br_options_check_rivals(const struct br_options *options, char why[BR_WHY_MAX]);

/*
 * Reads the tags file and the keyring file, after br_options_check and before br_options_check_start. Returns 0, or an
 * error with a sentence in `why`.
 */
int br_options_load(struct br_options *options, struct br_options_restored *restored, char why[BR_WHY_MAX]);

#endif
