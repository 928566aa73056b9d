/*
 * The tags file and the keyring file, which the agent keeps over a restart (docs/wire/serf-agent.md sections 6.1 and
 * 6.2).
 *
 * They are JSON, as written by Serf. Existing files are overwritten in place, so that links, mounts and modes remain.
 * New files are readable only by their owner.
 */
#ifndef BR_AGENT_CONFIG_SAVED_H
#define BR_AGENT_CONFIG_SAVED_H

#include "agent/config/tags.h"
#include "text/value.h"

#include <bruit/config.h>
#include <bruit/engine.h>

/* The engine's limit: it tries every key on a packet that it cannot decrypt. */
#define BR_KEYRING_KEYS_MAX 64

#define BR_KEY_SIZES "key size must be 16, 24 or 32 bytes"

static inline bool br_is_key_size(size_t size)
{
    return size == 16 || size == 24 || size == 32;
}

struct br_keyring_file {
    size_t count;
    struct {
        size_t size;
        uint8_t bytes[BRUIT_KEY_MAX];
    } keys[BR_KEYRING_KEYS_MAX]; /* the first is the one in use */
};

/* Writes all of it, or returns false with errno set. */
bool br_file_write(int fd, struct bruit_bytes bytes);

/* Replaces the content of the file. Without space for the new content, the old content stays. */
bool br_file_replace(int fd, struct bruit_bytes bytes);

/*
 * The tags in a file, as metadata for a protocol, and their number. A file that is not there has none, and
 * *is_there tells. Returns 0, or an error with Serf's sentence in `why`.
 */
int br_tags_file_read(const char *path, unsigned protocol, uint8_t meta[BRUIT_META_MAX], size_t *meta_size,
                      size_t *count, bool *is_there, char why[BR_WHY_MAX]);
int br_tags_file_write(const char *path, const struct br_tag_set *set, char why[BR_WHY_MAX]);

/* Returns 0 with 1 to 64 keys of a right size, or an error with Serf's sentence in `why`. Wipe `out` after use. */
int br_keyring_file_read(const char *path, struct br_keyring_file *out, char why[BR_WHY_MAX]);

/* The engine's keys as they are now, the one in use first: for after a change. */
int br_keyring_file_write(const char *path, const struct bruit_engine *engine, char why[BR_WHY_MAX]);

#endif
