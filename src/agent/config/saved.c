/* Tags and keyring files; see saved.h. */
#include "agent/config/saved.h"

#include "agent/config/options.h"
#include "agent/config/why.h"
#include "base/check.h"
#include "text/blob.h"
#include "agent/config/file.h"
#include "text/json.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ------------------------------------------------------------------ writing */

bool br_file_write(int fd, struct bruit_bytes bytes)
{
    while (bytes.size > 0) {
        ssize_t size = write(fd, bytes.data, bytes.size);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            return false;
        bytes = br_bytes(bytes.data + size, bytes.size - (size_t)size);
    }
    return true;
}

/*
 * In place, as Serf writes its files, so that owner, mode and links stay. Space is allocated first: on a full disk the
 * old content must stay, because the agent does not start without it.
 */
bool br_file_replace(int fd, struct bruit_bytes bytes)
{
    struct stat before;
    if (fstat(fd, &before) != 0 || !S_ISREG(before.st_mode))
        return br_file_write(fd, bytes);
    int error = (off_t)bytes.size > before.st_size ? posix_fallocate(fd, 0, (off_t)bytes.size) : 0;
    if (error == 0)
        return br_file_write(fd, bytes) && ftruncate(fd, (off_t)bytes.size) == 0;
    if (ftruncate(fd, before.st_size) == 0) /* what it was, which needs no room */
        errno = error;
    return false;
}

static int write_file(const char *path, struct br_blob *text, const char *what, char why[BR_WHY_MAX])
{
    bool is_new = access(path, F_OK) != 0;
    int fd = text->failed ? -1 : open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
    bool is_written = fd >= 0 && br_file_replace(fd, br_blob_bytes(text));
    int reason = errno;
    if (fd >= 0 && close(fd) != 0 && is_written) {
        is_written = false;
        reason = errno;
    }
    if (is_written)
        return 0;
    if (fd >= 0 && is_new)
        (void)unlink(path); /* an empty file is worse than none */
    return br_why(why, BRUIT_EIO, "Failed to write %s file: open %.300s: %s", what, path,
                  text->failed ? "out of memory" : strerror(reason));
}

/* ------------------------------------------------------------------ reading */

/* The names of JSON's types in Go's sentences. */
static const char *json_type_name(const json_t *value)
{
    return json_is_object(value)    ? "object"
           : json_is_array(value)   ? "array"
           : json_is_string(value)  ? "string"
           : json_is_number(value)  ? "number"
           : json_is_boolean(value) ? "bool"
                                    : "null";
}

static int cannot_decode(const char *what, const json_t *value, const char *go_type, char why[BR_WHY_MAX])
{
    return br_why(why, BRUIT_EINVAL,
                  "Failed to decode %s file: json: cannot unmarshal %s into Go value of type %s", what,
                  json_type_name(value), go_type);
}

/* All of it must be one value. NULL with the sentence in `why`. */
static json_t *load(const char *path, const char *what, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    char reason[BR_WHY_MAX] = "";
    json_error_t problem;
    json_t *root = NULL;
    if (br_file_read(path, &text, reason) != 0)
        (void)snprintf(why, BR_WHY_MAX, "Failed to read %s file: %.900s", what, reason);
    else if ((root = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, &problem)) == NULL)
        (void)snprintf(why, BR_WHY_MAX, "Failed to decode %s file: %s%.200s (line %d, column %d)", what,
                       text.size == 0 ? "unexpected end of JSON input: " : "", problem.text, problem.line,
                       problem.column);
    if (text.data != NULL)
        explicit_bzero(text.data, text.size); /* keys, perhaps */
    br_blob_release(&text);
    return root;
}

/* ------------------------------------------------------------------ tags */

static struct bruit_bytes json_bytes(const json_t *text)
{
    return json_is_string(text) ? br_bytes(json_string_value(text), json_string_length(text))
                                : br_bytes("", 0);
}

static int collect_tags(const json_t *root, struct br_tag_set *set, char why[BR_WHY_MAX])
{
    const char *key;
    json_t *value;
    if (!json_is_object(root) && !json_is_null(root))
        return cannot_decode("tags", root, "map[string]string", why);
    json_object_foreach((json_t *)(uintptr_t)root, key, value)
    {
        if (!json_is_string(value) && !json_is_null(value))
            return cannot_decode("tags", value, "string", why);
        if (br_tag_set_put(set, br_bytes_string(key), json_bytes(value)) != 0)
            return br_why(why, BRUIT_EFULL, "Failed to decode tags file: more than %d tags", BR_TAGS_MAX);
    }
    return 0;
}

int br_tags_file_read(const char *path, unsigned protocol, uint8_t meta[BRUIT_META_MAX], size_t *meta_size,
                      size_t *count, bool *is_there, char why[BR_WHY_MAX])
{
    struct br_tag_set set = {.count = 0};
    struct stat status;
    *is_there = stat(path, &status) == 0 || errno != ENOENT;
    json_t *root = *is_there ? load(path, "tags", why) : json_object();
    int error = root == NULL ? BRUIT_EINVAL : collect_tags(root, &set, why);
    if (error == 0 && br_tag_set_encode(&set, protocol, meta, meta_size) != 0)
        error = br_why(why, BRUIT_ETOOBIG, BR_TAGS_TOO_LONG);
    *count = set.count;
    json_decref(root);
    return error;
}

int br_tags_file_write(const char *path, const struct br_tag_set *set, char why[BR_WHY_MAX])
{
    struct br_json json = {.depth = 0};
    br_json_open(&json, '{');
    for (size_t i = 0; i < set->count; i++) {
        br_json_key(&json, set->tags[i].key);
        br_json_text(&json, set->tags[i].value);
    }
    br_json_close(&json, '}');
    int error = write_file(path, &json.out, "tags", why);
    br_blob_release(&json.out);
    return error;
}

/* ------------------------------------------------------------------ keys */

static int decode_key(const json_t *text, struct br_keyring_file *out, char why[BR_WHY_MAX])
{
    BR_ASSERT(out->count < BR_KEYRING_KEYS_MAX);
    char reason[BR_WHY_MAX];
    size_t size = BRUIT_KEY_MAX;
    if (!json_is_string(text) && !json_is_null(text))
        return cannot_decode("keyring", text, "string", why);
    int error = br_base64_decode(json_is_null(text) ? "" : json_string_value(text),
                                 out->keys[out->count].bytes, &size, reason);
    if (error == BRUIT_ETOOBIG) {
        size = 0; /* of no right size, which is told when all have been decoded */
    } else if (error != 0) {
        (void)snprintf(why, BR_WHY_MAX, "Failed to decode key from keyring: %.900s", reason);
        return error;
    }
    out->keys[out->count++].size = size;
    return 0;
}

static int decode_keys(const json_t *root, struct br_keyring_file *out, char why[BR_WHY_MAX])
{
    if (!json_is_array(root) && !json_is_null(root))
        return cannot_decode("keyring", root, "[]string", why);
    for (size_t i = 0; i < json_array_size(root); i++) {
        if (out->count == BR_KEYRING_KEYS_MAX)
            return br_why(why, BRUIT_EFULL, "Failed to restore keyring: more than %d keys",
                          BR_KEYRING_KEYS_MAX);
        int error = decode_key(json_array_get(root, i), out, why);
        if (error != 0)
            return error;
    }
    if (out->count == 0)
        return br_why(why, BRUIT_EINVAL, "Keyring file contains no keys");
    for (size_t i = 0; i < out->count; i++)
        if (!br_is_key_size(out->keys[i].size))
            return br_why(why, BRUIT_EINVAL, "Failed to restore keyring: " BR_KEY_SIZES);
    return 0;
}

int br_keyring_file_read(const char *path, struct br_keyring_file *out, char why[BR_WHY_MAX])
{
    struct stat status;
    out->count = 0;
    if (stat(path, &status) != 0)
        return br_why(why, BRUIT_ENOENT,
                      "stat %.300s: %s: write a JSON list of keys, which \"bruit keygen\" makes", path,
                      errno == ENOENT ? "no such file or directory" : strerror(errno));
    json_t *root = load(path, "keyring", why);
    int error = root == NULL ? BRUIT_EINVAL : decode_keys(root, out, why);
    json_decref(root);
    return error;
}

int br_keyring_file_write(const char *path, const struct bruit_engine *engine, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    struct bruit_bytes key;
    char encoded[4 * ((BRUIT_KEY_MAX + 2) / 3) + 1];
    br_blob_text(&text, "[");
    for (size_t i = 0; (key = bruit_key_get(engine, i)).size > 0 && key.size <= BRUIT_KEY_MAX; i++) {
        br_base64_encode(key, encoded);
        br_blob_printf(&text, "%s\"%s\"", i == 0 ? "\n  " : ",\n  ", encoded);
    }
    br_blob_text(&text, "\n]");
    int error = write_file(path, &text, "keyring", why);
    if (text.data != NULL)
        explicit_bzero(text.data, text.size);
    explicit_bzero(encoded, sizeof encoded);
    br_blob_release(&text);
    return error;
}

/* ------------------------------------------------------------------ both files at the start */

int br_options_load(struct br_options *options, struct br_options_restored *restored, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->keyring == NULL);
    int error = 0;
    *restored = (struct br_options_restored){.tags = 0};
    if (options->tags_file != NULL && (options->tags.count > 0 || options->role != NULL))
        return br_why(why, BRUIT_EINVAL, "Tags config not allowed while using tag files");
    if (options->tags_file != NULL)
        error = br_tags_file_read(options->tags_file, (unsigned)options->protocol, options->meta,
                                  &options->meta_size, &restored->tags, &restored->has_tags, why);
    if (error != 0 || options->keyring_file == NULL)
        return error;
    if (options->key_size > 0)
        return br_why(why, BRUIT_EINVAL, "Encryption key not allowed while using a keyring");
    options->keyring = calloc(1, sizeof *options->keyring);
    if (options->keyring == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    error = br_keyring_file_read(options->keyring_file, options->keyring, why);
    restored->keys = options->keyring->count;
    options->key_size = options->keyring->keys[0].size;
    memcpy(options->key, options->keyring->keys[0].bytes, options->key_size);
    return error;
}
