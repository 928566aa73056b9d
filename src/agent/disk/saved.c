/* Tags and keyring files; see saved.h. */
#include "agent/disk/saved.h"

#include "agent/disk/file.h"
#include "agent/syntax/json.h"
#include "base/check.h"
#include "codec/keyring.h"
#include "text/json.h"
#include "text/libc.h"
#include "text/weight.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* ------------------------------------------------------------------ writing */

static int write_file(const char *path, struct bruit_bytes text, const char *what, char why[BR_WHY_MAX])
{
    bool is_new = access(path, F_OK) != 0;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
    bool is_written = fd >= 0 && br_file_replace(fd, text);
    int reason = errno;
    if (fd >= 0 && close(fd) != 0 && is_written) {
        is_written = false;
        reason = errno;
    }
    if (is_written)
        return 0;
    if (fd >= 0 && is_new)
        (void)unlink(path); /* an empty file is worse than none */
    return br_why(why, BRUIT_EIO, "Failed to write %s file: open %.300s: %s", what, path, strerror(reason));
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

static int refuse_type(const char *what, const json_t *value, const char *go_type, char *why)
{
    return br_why(why, BRUIT_EINVAL, "Failed to decode %s file: json: cannot unmarshal %s into Go value of type %s",
                  what, json_type_name(value), go_type);
}

/* Reads a file that must contain exactly one value. */
static int load_json(struct br_json_file *file, const char *path, const char *what, char *why)
{
    int error = br_json_file_read(file, path, why);
    if (error != 0)
        return br_why(why, error, "Failed to read %s file: %s", what, why);
    error = br_json_file_parse(file, why);
    if (error == 0 && file->root == NULL)
        error = br_why(why, BRUIT_EINVAL, "unexpected end of JSON input: the file is empty");
    if (error == 0 && file->trailing_line != 0)
        error = br_why(why, BRUIT_EINVAL, "remove the text after the first value, in line %d", file->trailing_line);
    return error == 0 ? 0 : br_why(why, error, "Failed to decode %s file: %s: see '%.300s'", what, why, path);
}

/* ------------------------------------------------------------------ tags */

static int decode_tags(const struct br_json_file *file, const char *path, struct br_tag_set *set, char *why)
{
    const char *key;
    json_t *value;
    if (!json_is_object(file->root) && !json_is_null(file->root))
        return br_why(why, refuse_type("tags", file->root, "map[string]string", why),
                      "%s: write {\"name\": \"value\"} in '%.300s'", why, path);
    json_object_foreach(file->root, key, value) {
        const char *text = json_is_null(value) ? "" : json_string_value(value);
        if (text == NULL)
            return br_why(why, refuse_type("tags", value, "string", why),
                          "%s: write one value in double quotes for '%.60s' in line %d of '%.300s'", why, key,
                          br_json_file_line(file, file->root, key, 0), path);
        if (br_tag_set_put(set, br_bytes_string(key), br_bytes(text, json_string_length(value))) != 0)
            return br_why(why, BRUIT_EFULL, "Failed to decode tags file: more than %d tags in '%.300s'", BR_TAGS_MAX,
                          path);
    }
    return 0;
}

int br_tags_file_read(const char *path, unsigned protocol, uint8_t meta[BRUIT_META_MAX], size_t *meta_size,
                      size_t *count, bool *is_there, char why[BR_WHY_MAX])
{
    struct br_tag_set set = {.count = 0};
    struct br_json_file file;
    int error = load_json(&file, path, "tags", why);
    *is_there = error != BRUIT_ENOENT;
    if (!*is_there)
        error = 0;
    else if (error == 0)
        error = decode_tags(&file, path, &set, why);
    if (error == 0 && br_tag_set_encode(&set, protocol, meta, meta_size) != 0)
        error = br_why(why, BRUIT_ETOOBIG, BR_TAGS_TOO_LONG ": shorten them in '%.300s'", path);
    if (error == 0 && !br_weight_is_valid_in(br_bytes(meta, *meta_size)))
        error = br_why(why, BRUIT_EINVAL, BR_WEIGHT_INVALID ": mend it in '%.300s'", path);
    *count = set.count;
    br_json_file_release(&file);
    return error;
}

struct br_blob br_tags_file_text(const struct br_tag_set *set)
{
    struct br_json json = {.depth = 0};
    br_tag_set_write_json(&json, NULL, set);
    return json.out;
}

int br_tags_file_write(const char *path, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    return write_file(path, text, "tags", why);
}

/* ------------------------------------------------------------------ keys */

#define KEYRING_ADVICE "write a JSON list of keys, which \"bruit keygen\" makes"

static int add_key_text(const char *text, size_t text_size, struct br_keyring_file *out, char *why)
{
    size_t size = BRUIT_KEY_MAX;
    if (out->count == BR_KEYRING_KEYS_MAX)
        return br_why(why, BRUIT_EFULL, "Failed to restore keyring: more than %d keys", BR_KEYRING_KEYS_MAX);
    int error = br_base64_decode(text, out->keys[out->count].bytes, &size, why);
    if (error == BRUIT_EINVAL)
        return br_why(why, error, "Failed to decode key from keyring: %s", why);
    if (error != 0 || !br_is_key_size(size) || strlen(text) < text_size)
        return br_why(why, BRUIT_EINVAL, "Failed to restore keyring: " BR_KEY_SIZES);
    if (br_key_is_zeros(br_bytes(out->keys[out->count].bytes, size)))
        return br_why(why, BRUIT_EINVAL, "Invalid encryption key: " BR_KEY_OF_ZEROS);
    out->keys[out->count++].size = size;
    return 0;
}

static int decode_key(const json_t *value, struct br_keyring_file *out, char *why)
{
    const char *text = json_is_null(value) ? "" : json_string_value(value);
    return text == NULL ? refuse_type("keyring", value, "string", why)
                        : add_key_text(text, json_string_length(value), out, why);
}

static int decode_keys(const struct br_json_file *file, const char *path, struct br_keyring_file *out, char *why)
{
    BR_ASSERT(out->count == 0);
    for (size_t i = 0; i < json_array_size(file->root); i++) {
        int error = decode_key(json_array_get(file->root, i), out, why);
        if (error != 0)
            return br_why(why, error, "%s: see key %zu in line %d of '%.300s'", why, i + 1,
                          br_json_file_line(file, file->root, NULL, i), path);
    }
    if (out->count > 0)
        return 0;
    int error = json_is_array(file->root) || json_is_null(file->root)
                    ? br_why(why, BRUIT_EINVAL, "Keyring file contains no keys")
                    : refuse_type("keyring", file->root, "[]string", why);
    return br_why(why, error, "%s: " KEYRING_ADVICE ", in '%.300s'", why, path);
}

int br_keyring_file_read(const char *path, struct br_keyring_file *out, char why[BR_WHY_MAX])
{
    struct br_json_file file;
    out->count = 0;
    if (access(path, F_OK) != 0)
        return br_why(why, br_why_errno(why, "stat", path), "%s: " KEYRING_ADVICE, why);
    int error = load_json(&file, path, "keyring", why);
    if (error == 0)
        error = decode_keys(&file, path, out, why);
    br_json_file_release(&file);
    return error;
}

int br_keyring_read(const char *keyring_file, const struct br_options *options, struct br_keyring_file *out,
                    char why[BR_WHY_MAX])
{
    if (keyring_file != NULL)
        return br_keyring_file_read(keyring_file, out, why);
    int error = 0;
    out->count = 0;
    for (size_t i = 0; options->encrypt != NULL && i <= options->decrypt_keys.count && error == 0; i++) {
        const char *text = i == 0 ? options->encrypt : options->decrypt_keys.items[i - 1];
        error = br_options_cite(options, text, add_key_text(text, strlen(text), out, why), why);
    }
    return error;
}

struct br_blob br_keyring_file_text(const struct bruit_engine *engine)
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
    explicit_bzero(encoded, sizeof encoded);
    return text;
}

int br_keyring_file_write(const char *path, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    return write_file(path, text, "keyring", why);
}

/* ------------------------------------------------------------------ both files at the start */

static int check_tags_rival(const struct br_options *options, char *why)
{
    if (options->tags_file == NULL || (options->tags.count == 0 && options->role == NULL))
        return 0;
    return br_why(why, BRUIT_EINVAL, "Tags config not allowed while using tag files: move the tags into '%.300s'",
                  options->tags_file);
}

int br_options_check_rivals(const struct br_options *options, char why[BR_WHY_MAX])
{
    int error = check_tags_rival(options, why);
    if (error == 0 && options->decrypt_keys.count > 0 && options->encrypt == NULL)
        return br_why(why, BRUIT_EINVAL,
                      "decrypt_keys needs encrypt_key: name the key that encrypts there, or list all keys in "
                      "a keyring file");
    if (error == 0 && options->require_encryption && options->key_size == 0 && options->keyring_file == NULL &&
        options->tls_step != BRUIT_TLS_REQUIRE)
        return br_why(why, BRUIT_EINVAL,
                      "No gossip key is set, and -require-encryption forbids to run without one: the configuration "
                      "needs a file such as key.json with {\"encrypt_key\": \"KEY\"}");
    if (error != 0 || options->keyring_file == NULL || options->key_size == 0)
        return error;
    return br_why(why, BRUIT_EINVAL, "Encryption key not allowed while using a keyring: move the key into '%.300s'",
                  options->keyring_file);
}

int br_options_load(struct br_options *options, struct br_options_restored *restored, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->keyring == NULL);
    *restored = (struct br_options_restored){.tags = 0};
    int error = br_options_check_rivals(options, why);
    if (error == 0 && br_key_is_zeros(br_bytes(options->key, options->key_size)))
        error = br_options_cite(options, options->encrypt,
                                br_why(why, BRUIT_EINVAL, "Invalid encryption key: " BR_KEY_OF_ZEROS), why);
    if (error == 0 && options->tags_file != NULL)
        error = br_tags_file_read(options->tags_file, (unsigned)options->protocol, options->meta, &options->meta_size,
                                  &restored->tags, &restored->has_tags, why);
    if (error != 0 || (options->keyring_file == NULL && options->decrypt_keys.count == 0))
        return error;
    options->keyring = calloc(1, sizeof *options->keyring);
    if (options->keyring == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    error = br_keyring_read(options->keyring_file, options, options->keyring, why);
    restored->keys = options->keyring_file == NULL ? 0 : options->keyring->count;
    options->key_size = options->keyring->keys[0].size;
    memcpy(options->key, options->keyring->keys[0].bytes, options->key_size);
    return error;
}
