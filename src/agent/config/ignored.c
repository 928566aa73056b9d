/* Secrets in text that is ignored; see ignored.h. */
#include "agent/config/ignored.h"

#include "agent/syntax/skim.h"
#include "base/check.h"
#include "text/decode.h"
#include "text/spelling.h"

#include <ctype.h>
#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#define BLANKS " \t\r\n"
#define NAME_SIZE_MAX 40

/* A larger file that is ignored is a log or data, and would slow each reload. */
#define SKIMMED_SIZE_MAX (256 * 1024)

/* Consul's keys that guard something, and that no option of ours takes unchanged. They also stand within blocks. */
#define CONSUL_SECRETS \
    "cert_file|key_file|verify_incoming|verify_incoming_https|verify_incoming_rpc|default_policy|acl_default_policy"

/* ------------------------------------------------------------------ names */

/* People write a key as encrypt_key, encrypt-key, encryptKey and ENCRYPT_KEY. */
static const char *squeeze_name(const char *name, size_t size, char out[NAME_SIZE_MAX])
{
    size_t used = 0;
    for (size_t i = 0; i < size && used + 1 < NAME_SIZE_MAX; i++)
        if (isalnum((unsigned char)name[i]))
            out[used++] = (char)tolower((unsigned char)name[i]);
    out[used] = 0;
    return out;
}

static bool has_one_slip_at_most(const char *typed, const char *name)
{
    char known[NAME_SIZE_MAX];
    return name != NULL && br_word_is_nearer(typed, squeeze_name(name, strlen(name), known), &(unsigned){2});
}

/* Returns the secret's option that a key or a flag of this name was meant for, or NULL. */
static const struct br_option *find_secret(const char *name, size_t size)
{
    char squeezed[NAME_SIZE_MAX];
    const char *typed = squeeze_name(name, size, squeezed);
    if (br_word_is_one_of(typed, "encryptionkey|gossipkey"))
        typed = "encrypt";
    for (const struct br_option *option = br_option_table; option < br_option_table + br_option_count; option++)
        if (option->guard != BR_GUARD_NONE &&
            (has_one_slip_at_most(typed, option->key) || has_one_slip_at_most(typed, option->flag.name)))
            return option;
    return NULL;
}

static bool is_blank(const char *text)
{
    return text == NULL || text[strspn(text, BLANKS)] == 0;
}

/* Takes over `sentence`. The first place of each secret is enough. */
static void keep_secret(struct br_config_files *files, const char *name, json_t *sentence)
{
    if (files->ignored == NULL)
        files->ignored = json_object();
    if (json_object_get(files->ignored, name) != NULL)
        json_decref(sentence);
    else
        files->has_lost_ignored |= json_object_set_new(files->ignored, name, sentence) != 0;
}

/* ------------------------------------------------------------------ files */

struct skimming {
    struct br_config_files *files;
    const char *path, *cause;
    int first_line; /* earlier settings have been read */
};

static void note_setting(void *context, const struct br_skimmed *setting)
{
    const struct skimming *skimming = context;
    char key[NAME_SIZE_MAX], value[8], sentence[BR_WHY_MAX];
    (void)snprintf(key, sizeof key, "%.*s", BR_PRINT_BYTES(setting->key));
    (void)snprintf(value, sizeof value, "%.*s", BR_PRINT_BYTES(setting->value));
    /* Within a block, the same name is a tag, or a setting of another program. */
    const struct br_option *option = setting->is_nested ? NULL : find_secret(key, strlen(key));
    if (setting->line < skimming->first_line || br_word_is_one_of(value, "null|false|off|allow|~") ||
        (option == NULL && !br_word_is_one_of(key, CONSUL_SECRETS)))
        return;
    (void)snprintf(sentence, sizeof sentence, "'%s' in line %d of '%.300s' is ignored, because %s", key, setting->line,
                   skimming->path, skimming->cause);
    keep_secret(skimming->files, option != NULL ? option->flag.name : key, json_string_nocheck(sentence));
}

/* Closing the store's files would drop the locks that SQLite holds on them in this process. Manuals have examples. */
static bool may_have_settings(const char *path)
{
    struct stat status;
    const char *slash = strrchr(path, '/'), *dot = strrchr(slash != NULL ? slash : path, '.');
    return stat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_size <= SKIMMED_SIZE_MAX &&
           (dot == NULL || !br_word_is_one_of(dot, ".db|.db-wal|.db-shm|.md"));
}

/*
 * A file is often ignored because a shell has appended to it in another encoding, which no decoder takes. So we read
 * what lies between its first and last zero byte as UTF-16, and keep the ASCII of all parts.
 */
static void reduce_to_ascii(struct br_blob *text)
{
    size_t first = 0, end = text->size, size = 0;
    while (first < end && text->data[first] != 0)
        first++;
    while (end > first && text->data[end - 1] != 0)
        end--;
    size_t start = first == 0 || text->data[0] >= 0xfe ? 0 : first - 1; /* at a byte order mark, or a character */
    for (size_t at = 0; at < text->size; at++) {
        uint8_t byte = text->data[at];
        if (first < end && at >= start && at < end && at + 1 < text->size) {
            uint8_t other = text->data[++at];
            byte = byte == 0 || other == 0 ? byte | other : 0x80;
        }
        if (byte != 0 && (size > 0 || byte < 0x80)) /* a byte order mark would hide "#!" */
            text->data[size++] = byte;
    }
    text->size = size;
    br_text_unify_lines(text);
}

static void skim_file(struct skimming skimming)
{
    struct br_blob text = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    if (may_have_settings(skimming.path) && br_read_raw_file(&text, skimming.path, why) == 0) {
        reduce_to_ascii(&text);
        if (text.size > 2 && memcmp(text.data, "#!", 2) != 0) /* a handler's variables are not our settings */
            br_skim(br_blob_bytes(&text), 1, note_setting, &skimming);
    }
    br_secret_release(&text);
}

void br_ignored_note_file(struct br_config_files *files, const char *path, const char *cause)
{
    skim_file((struct skimming){files, path, cause, 1});
}

void br_ignored_note_rest(struct br_config_files *files, const char *path, struct br_json_file *file)
{
    struct bruit_bytes text = br_blob_bytes(&file->text);
    struct skimming rest = {files, path, "it follows the closing bracket: move it before that", file->trailing_line};
    BR_ASSERT(file->trailing_size <= text.size);
    size_t start = text.size - file->trailing_size, ascii_end = start;
    while (ascii_end < text.size && text.data[ascii_end] != 0 && text.data[ascii_end] < 0x80)
        ascii_end++;
    if (file->trailing_line != 0)
        br_skim(br_bytes(text.data + start, file->trailing_size), file->trailing_line, note_setting, &rest);
    if (ascii_end < text.size) /* the rest may have another encoding */
        skim_file(rest);
    if (file->repeated_line != 0)
        br_skim(text, 1, note_setting,
                &(struct skimming){files, path, "the file repeats a key, and the last counts: write each key once", 1});
}

/* Looks at a file, or at the files of a directory. */
static void note_path(struct br_config_files *files, const char *path, const char *cause)
{
    char child[PATH_MAX];
    struct dirent **entries;
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0) {
        br_ignored_note_file(files, path, cause);
        return;
    }
    for (int i = 0; i < count; i++) {
        if (snprintf(child, sizeof child, "%s/%s", path, entries[i]->d_name) < (int)sizeof child)
            br_ignored_note_file(files, child, cause);
        free(entries[i]);
    }
    free(entries);
}

/* ------------------------------------------------------------------ the command line */

/* Looks at a word that was meant as a flag. `next` is the word behind it, or "". */
static void note_word(struct br_config_files *files, const char *word, const char *next, const char *cause)
{
    char name[NAME_SIZE_MAX], text[PATH_MAX];
    size_t size = strcspn(word, "=" BLANKS);
    const char *value = word[size] != 0 ? word + size + 1 : next;
    const struct br_option *option = find_secret(word, size);
    (void)squeeze_name(word, size, name);
    if (option != NULL) {
        (void)snprintf(text, sizeof text, "-%s is ignored, because %s", option->flag.name, cause);
        keep_secret(files, option->flag.name, json_string_nocheck(text));
        files->has_ignored_flag = true;
    } else if (br_word_is_one_of(name, "configfile|configdir|datadir")) {
        char own_cause[BR_WHY_MAX];
        (void)snprintf(own_cause, sizeof own_cause, "the flag that names the file is ignored: %s", cause);
        (void)snprintf(text, sizeof text, name[0] == 'd' ? "%s/" BR_MEMBER_FOLDER "/" BR_MEMBER_SETTINGS : "%s", value);
        note_path(files, text, own_cause);
    } else if (strcmp(name, "hcl") == 0) {
        br_skim(br_bytes_string(value), 1, note_setting, &(struct skimming){files, "-hcl", cause, 1});
    }
}

void br_ignored_note_words(struct br_config_files *files, char *const *words, int count)
{
    for (int i = 0; i < count; i++)
        if (!isalnum((unsigned char)words[i][0]) || strchr(words[i], '=') != NULL) /* else a host's name, or a value */
            note_word(files, words[i], i + 1 < count ? words[i + 1] : "",
                      "the flags end at the first word that is none: repeat a flag for each value, and write "
                      "switches as -name=true");
}

static bool is_flag_word(const char *word)
{
    char name[NAME_SIZE_MAX];
    const char *start = word + strspn(word, "-");
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(start, "="), start);
    return start > word && br_option_of_flag(name) != NULL;
}

bool br_ignored_swallows_secret(const char *name, const char *value, char why[BR_WHY_MAX])
{
    char inner[NAME_SIZE_MAX];
    size_t size = strcspn(value, "=" BLANKS);
    if (value[0] != '-' || (find_secret(value, size) == NULL && strcmp(squeeze_name(value, size, inner), "hcl") != 0))
        return false;
    (void)snprintf(why, BR_WHY_MAX,
                   "-%s has no value, as after an unset variable, and would take %.*s for one: give it a value, or "
                   "leave it out",
                   name, (int)size, value);
    return true;
}

int br_ignored_check_flag(struct br_config_files *files, const struct br_option *option, const char *value,
                          char why[BR_WHY_MAX])
{
    if (value[0] == '-')
        note_word(files, value, "", "it is taken as the value of the flag before it: give that flag a value");
    /* With "-rpc-auth $UNSET -node=a", the token would be "-node=a". */
    if (option != NULL && option->guard != BR_GUARD_NONE && (is_blank(value) || is_flag_word(value)))
        return br_why(why, BRUIT_EINVAL, "-%s is empty, as after an unset variable: give it a value, or leave it out",
                      option->flag.name);
    /* A handler's command may give a token to a client, but no client has the flags that guard gossip. */
    for (const char *at = value; (at = strstr(at, " -")) != NULL; at++) {
        const struct br_option *inner = find_secret(at + 1, strcspn(at + 1, "=" BLANKS));
        if (inner != NULL && inner->guard == BR_GUARD_GOSSIP)
            note_word(files, at + 1, "", "it is within the value of another flag: quote each flag by itself");
    }
    return 0;
}

/* `bruit agent` has unpacked and removed a variable that had a line. */
void br_ignored_note_join_token(struct br_options *options)
{
    const char *line = getenv("BRUIT_JOIN_TOKEN");
    if (line != NULL && (options->consul != NULL || is_blank(line)))
        keep_secret(&options->files, "join-token",
                    json_string(BR_SPELLED(
                        is_blank(line) ? "$BRUIT_JOIN_TOKEN is empty: give it the line of \"bruit invite\", "
                                         "or unset it"
                                       : "only \"bruit agent\" reads $BRUIT_JOIN_TOKEN: run that, or unset it")));
}

/* ------------------------------------------------------------------ the verdict */

static bool is_guarded(const struct br_options *options, const struct br_option *option)
{
    BR_ASSERT(option->flag.kind == BR_FLAG_TEXT);
    if (!is_blank(*(const char *const *)((const char *)options + option->flag.offset)))
        return true;
    switch (option->guard) {
    case BR_GUARD_GOSSIP:
        return !is_blank(options->encrypt) || options->keyring_file != NULL || options->tls_step == BRUIT_TLS_REQUIRE;
    case BR_GUARD_RPC: return br_options_guards_rpc(options);
    case BR_GUARD_HTTP: return options->token_file != NULL;
    default: return false;
    }
}

/* Whether the operator has decided on this key of Consul, in any block. */
static bool has_consul_setting(const struct br_options *options, const char *key)
{
    const char *name;
    json_t *setting;
    json_object_foreach(options->consul, name, setting) {
        const char *dot = strrchr(name, '.');
        if (strcmp(dot != NULL ? dot + 1 : name, key) == 0)
            return true;
    }
    return false;
}

int br_ignored_judge(const struct br_options *options, char why[BR_WHY_MAX])
{
    const char *name;
    json_t *sentence;
    if (options->files.has_lost_ignored)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    json_object_foreach(options->files.ignored, name, sentence) {
        const struct br_option *option = br_option_of_flag(name);
        if (option != NULL ? !is_guarded(options, option)
                           : options->consul != NULL && !has_consul_setting(options, name))
            return br_why(why, BRUIT_EINVAL, "The agent would run unprotected: %s", json_string_value(sentence));
    }
    return 0;
}
