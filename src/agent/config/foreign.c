/* Tells our HCL files from those of other programs; see options.h. */
#include "agent/config/options.h"

#include "agent/config/consul_keys.h"
#include "agent/definition/set.h"
#include "agent/syntax/hcl.h"

#include <strings.h>

/* Whether it would do harm to ignore a file with this key. */
static bool is_vital_key(const char *key)
{
    return br_definitions_have_key(key) ||
           br_word_is_one_of(key, "encrypt|encrypt_key|decrypt_keys|keyring_file|rpc_auth|http_token_file|tls_mode|"
                                  "tls_name|token_file");
}

static bool is_our_key(const char *key)
{
    size_t size = strlen(key);
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        if (option->key != NULL && strcspn(option->key, ".") == size && strncasecmp(option->key, key, size) == 0)
            return true;
    return false;
}

/* Whether the first word of any line is a vital key. */
static bool has_vital_line(const char *text)
{
    char word[20];
    for (; *text != 0; text += strcspn(text, "\n")) {
        text += strspn(text, " \t\r\n{\"");
        (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(text, " \t\r\n{[(\"=:"), text);
        if (is_vital_key(word))
            return true;
    }
    return false;
}

bool br_hcl_is_foreign(const struct br_options *options, const char *path)
{
    struct br_json_file file;
    char why[BR_WHY_MAX];
    const char *key, *unknown = NULL;
    json_t *value;
    if (br_json_file_read(&file, path, why) != 0) { /* it may have our key, so the caller must fail at it */
        br_json_file_release(&file);
        return false;
    }
    int error = br_hcl_file_parse(&file, why); /* after an error, the root has the keys up to there */
    bool fails_at_first_key = error != 0 && json_object_size(file.root) == 0;
    bool is_vital = fails_at_first_key && has_vital_line(br_blob_string(&file.text)), has_ours = false;
    json_object_foreach(file.root, key, value) {
        bool is_misspelt = (json_is_object(value) || json_is_array(value)) && br_definitions_nearest_key(key) != NULL;
        is_vital |= is_vital_key(key) || is_misspelt;
        has_ours |= is_our_key(key);
        unknown = unknown == NULL && !is_our_key(key) ? key : unknown;
    }
    bool is_foreign = !is_vital && !(has_ours && (unknown == NULL || options->is_strict));
    if (error == 0)
        (void)br_why(why, BRUIT_EINVAL, unknown != NULL ? "'%.100s' is not a key of bruit" : "it is empty", unknown);
    if (error == 0 && unknown != NULL && br_consul_has_key(unknown))
        (void)br_why(why, BRUIT_EINVAL, "%s; " BR_CONSUL_POINTER, why);
    br_json_file_release(&file);
    if (is_foreign)
        BR_CONFIG_WARN(options->files, "Warning: '%.300s' is ignored: %s", path, why);
    return is_foreign;
}
