/* Reads the flags, and merges defaults, files and flags; see options.h. */
#include "agent/config/options.h"

#include "agent/config/cautions.h"
#include "agent/config/consul_keys.h"
#include "agent/config/ignored.h"
#include "agent/config/repeats.h"
#include "agent/syntax/hcl.h"
#include "base/check.h"
#include "codec/addr.h"
#include "text/blob.h"
#include "text/libc.h"
#include "text/spelling.h"

#include <dirent.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

_Static_assert(sizeof(ino_t) == 8, "stat() fails for large inode numbers: define _FILE_OFFSET_BITS=64");

/* Whether a word is a flag that Consul has and we lack. */
static bool has_consul_flag(int argc, char **argv)
{
    char name[BR_CONSUL_NAME_MAX];
    for (int at = 0; at < argc; at++) {
        const char *word = argv[at] + strspn(argv[at], "-");
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
        if (word != argv[at] && br_option_of_flag(name) == NULL && br_consul_flag_find(name) != NULL)
            return true;
    }
    return false;
}

/* The numbers and durations of the table have 64 bits. Returns NULL for any other option. */
static uint64_t *number_of(struct br_options *options, const struct br_option *option)
{
    enum br_flag_kind kind = option->flag.kind;
    bool is_number = kind == BR_FLAG_INT || kind == BR_FLAG_DURATION || kind == BR_FLAG_SIGNED_DURATION;
    return is_number ? (void *)((char *)options + option->flag.offset) : NULL;
}

/*
 * Zero stands for "not given", but a zero that a user gives must be noticed. So a source is read with this mark in the
 * place of each number, and afterwards the mark and zero change places.
 */
#define GIVEN_ZERO ((uint64_t)INT64_MIN)

static void swap_zeros(struct br_options *options)
{
    for (size_t i = 0; i < br_option_count; i++) {
        uint64_t *number = number_of(options, &br_option_table[i]);
        if (number != NULL && (*number == 0 || *number == GIVEN_ZERO))
            *number ^= GIVEN_ZERO;
    }
}

enum br_flags_result br_options_parse(struct br_options *options, int argc, char **argv, char why[BR_WHY_MAX])
{
    struct br_flag flags[BR_OPTIONS_MAX];
    size_t count = br_options_flags(flags, BR_OPTIONS_MAX);
    int rest;
    memset(options, 0, sizeof *options);
    swap_zeros(options);
    enum br_flags_result result =
        br_flags_read(flags, count, options, BR_SPELLED("bruit agent"), argc, argv, &rest, why);
    swap_zeros(options);
    if (result == BR_FLAGS_BAD_USAGE && has_consul_flag(argc, argv))
        return br_why(why, result, "%s\n" BR_CONSUL_POINTER ".", why);
    if (result != BR_FLAGS_OK)
        return result;
    options->stray = rest < argc ? argv[rest] : NULL;
    options->flags = argv;
    options->flag_count = rest;
    options->word_count = argc;
    if (br_options_swallow_secret(options, why))
        return BR_FLAGS_BAD_VALUE;
    return br_options_join_repeats(options) ? BR_FLAGS_OK : br_why(why, BR_FLAGS_BAD_VALUE, "out of memory");
}

void br_options_release(struct br_options *options)
{
    for (size_t i = 0; i < br_option_count; i++)
        br_flags_release(&br_option_table[i].flag, 1, options);
    br_blob_release(&options->joined_addrs[0]);
    br_blob_release(&options->joined_addrs[1]);
    br_blob_release(&options->joined_addrs[2]);
    br_scripts_release(&options->scripts);
    br_config_release(&options->files);
    json_decref(options->consul);
    json_decref(options->ineffective);
    if (options->keyring != NULL)
        explicit_bzero(options->keyring, sizeof *options->keyring);
    free(options->keyring);
    explicit_bzero(options, sizeof *options);
}

bool br_options_has_data(const struct br_options *options)
{
    return options->data_dir != NULL;
}

/* ------------------------------------------------------------------ merging */

/* Empties the source, because two flags may share a list. Returns false without memory. */
static bool move_items(struct br_values *target, struct br_values *source)
{
    for (size_t i = 0; i < source->count; i++)
        if (!br_values_add(target, source->items[i]))
            return false;
    source->count = 0;
    return true;
}

/* The manual gives zero a meaning for these. For the others it overrides nothing, as in Serf. */
#define KEYS_WITH_ZERO                                                                            \
    "coalesce_period|cut_off_timeout|watch_window|dns_config.a_record_limit|dns_config.node_ttl|" \
    "dns_config.soa.min_ttl|dns_config.srv_record_limit|dns_config.udp_answer_limit"

static void merge_zero(struct br_options *target, const struct br_option *option)
{
    uint64_t *number = number_of(target, option);
    const char *flag = option->flag.name;
    char name[64], place[80];
    if (*number == 0 || (option->key != NULL && br_word_is_one_of(option->key, KEYS_WITH_ZERO))) {
        *number = 0;
        return;
    }
    (void)snprintf(name, sizeof name, "%s%s", flag != NULL ? "-" : "", flag != NULL ? flag : option->key);
    (void)snprintf(place, sizeof place, "%s=0%s", name, option->flag.kind == BR_FLAG_INT ? "" : "s");
    br_options_note_no_effect(target, name, place, "0 means not given. Give a small value instead.");
}

/* Empty values override nothing, and lists are appended (docs/spec/wire/serf-agent.md section 3.1). */
static int merge_source(struct br_options *target, struct br_options *source, char *why)
{
    BR_ASSERT(target != source);
    if (source->protocol < 0)
        source->protocol = 0;
    for (size_t i = 0; i < br_option_count; i++) {
        void *to = (char *)target + br_option_table[i].flag.offset,
             *from = (char *)source + br_option_table[i].flag.offset;
        switch (br_option_table[i].flag.kind) {
        case BR_FLAG_SWITCH: *(bool *)to |= *(bool *)from; break;
        case BR_FLAG_TEXT:
            if (*(const char **)from != NULL && **(const char **)from != 0)
                *(const char **)to = *(const char **)from;
            break;
        case BR_FLAG_LIST:
            if (!move_items(to, from))
                return br_why(why, BRUIT_ENOMEM, "out of memory");
            break;
        default: /* numbers and durations have 64 bits */
            if (*(uint64_t *)from == GIVEN_ZERO)
                merge_zero(target, &br_option_table[i]);
            else if (*(uint64_t *)from != 0)
                *(uint64_t *)to = *(uint64_t *)from;
        }
    }
    return 0;
}

static int merge_file(struct br_options *options, const char *path, char *why)
{
    struct br_options source = {.node = NULL};
    swap_zeros(&source);
    int error = br_config_read(br_option_table, br_option_count, &source, &options->files, path, why);
    swap_zeros(&source);
    if (error == 0)
        error = merge_source(options, &source, why);
    br_options_release(&source);
    return error;
}

static bool has_config_suffix(const char *name)
{
    const char *dot = strrchr(name, '.');
    return (dot != NULL && strcmp(dot, ".json") == 0) || br_has_suffix(name, ".hcl");
}

/* Also the files that look like settings in a form that is not read. */
static bool looks_like_config(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && (strcasecmp(dot, ".json") == 0 || strcasecmp(dot, ".hcl") == 0 ||
                           br_word_is_one_of(dot, ".yaml|.yml|.toml|.conf|.cfg|.jsonc|.json5"));
}

static int merge_entry(struct br_options *options, const char *path, char *why)
{
    if (br_is_folder(path))
        return 0;
    if (has_config_suffix(path))
        br_config_note_input(&options->files, path);
    if (br_has_suffix(path, ".hcl") && br_hcl_is_foreign(options, path)) {
        br_ignored_note_file(&options->files, path,
                             "a key or a syntax that bruit lacks makes the file count as another program's: correct "
                             "that key or the encoding, or move the file out of the directory");
        return 0;
    }
    if (has_config_suffix(path))
        return merge_file(options, path, why);
    if (looks_like_config(path))
        BR_CONFIG_WARN(options->files, "Warning: '%.300s' is ignored: only *.json and *.hcl are read", path);
    br_ignored_note_file(&options->files, path, BR_IGNORED_ENDING);
    return 0;
}

static int merge_directory(struct br_options *options, const char *path, char *why)
{
    struct dirent **entries;
    BR_ASSERT(path[0] != 0);
    /* The agent sets no locale, so alphasort compares bytes, as Serf does. */
    int error = 0, count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return br_why(why, br_why_errno(why, "open", path), "Error reading '%.300s': %s", path, why);
    for (int i = 0; i < count; i++) {
        struct br_blob file = BR_BLOB_EMPTY;
        br_blob_printf(&file, "%s%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/", entries[i]->d_name);
        if (error == 0)
            error = br_options_go_on(options, merge_entry(options, br_blob_string(&file), why), why);
        br_blob_release(&file);
        free(entries[i]);
    }
    free(entries);
    return error;
}

/* Only the data directory says where this file is, so it is read last. But what a person has set counts for more. */
static int merge_file_as_defaults(struct br_options *options, const char *path, char *why)
{
    const struct br_options before = *options;
    int error = merge_file(options, path, why);
    for (size_t i = 0; i < br_option_count; i++) {
        const char *const *given = (const void *)((const char *)&before + br_option_table[i].flag.offset);
        if (br_option_table[i].flag.kind == BR_FLAG_TEXT && *given != NULL)
            *(const char **)((char *)options + br_option_table[i].flag.offset) = *given;
    }
    return error;
}

/* Settings that name a certificate of their own have replaced those of the invitation. */
static int merge_invitation(struct br_options *options, const struct br_options *flags, char *why)
{
    const char *data_dir = flags->data_dir != NULL ? flags->data_dir : options->data_dir;
    struct br_blob path = BR_BLOB_EMPTY;
    struct stat status;
    if (data_dir == NULL || options->tls_cert_file != NULL || flags->tls_cert_file != NULL)
        return 0;
    br_blob_printf(&path, "%s/" BR_MEMBER_FOLDER "/" BR_MEMBER_SETTINGS, data_dir);
    const char *file = br_blob_string(&path);
    int error = path.failed                ? br_why(why, BRUIT_ENOMEM, "out of memory")
                : stat(file, &status) == 0 ? merge_file_as_defaults(options, file, why)
                                           : 0;
    br_blob_release(&path);
    return error;
}

static bool binds_one_host(const struct br_options *options)
{
    struct bruit_addr addr;
    char host[256] = "", why[BR_WHY_MAX];
    (void)br_endpoint_parse(options->bind, host, &(uint16_t){0}, why); /* the checks judge the ports */
    return host[0] != 0 && (br_addr_parse_ip(&addr, host) != 0 || !br_addr_is_unspecified(&addr));
}

bool br_options_has_address(const struct br_options *options)
{
    return options->advertise != NULL || binds_one_host(options);
}

bool br_options_is_from_invitation(const struct br_options *options, const char *value)
{
    const struct br_config_value *origin = value == NULL ? NULL : br_config_origin(&options->files, options, value);
    const char *slash = origin == NULL ? NULL : strrchr(origin->path, '/');
    return origin != NULL && strcmp(slash != NULL ? slash + 1 : origin->path, BR_MEMBER_SETTINGS) == 0;
}

int br_options_merge(struct br_options *options, char why[BR_WHY_MAX])
{
    struct br_options flags = *options;
    size_t told_size = flags.rehearsal == NULL ? 0 : flags.rehearsal->refusals.size;
    int error = 0;
    BR_ASSERT(options->files.values == NULL); /* a second merge would free the texts of the first */
    *options =
        (struct br_options){.stray = flags.stray,
                            .flags = flags.flags,
                            .flag_count = flags.flag_count,
                            .word_count = flags.word_count,
                            .joined_addrs = {flags.joined_addrs[0], flags.joined_addrs[1], flags.joined_addrs[2]},
                            .is_strict = flags.is_strict,
                            .rehearsal = flags.rehearsal,
                            .files = flags.files};
    flags.joined_addrs[0] = flags.joined_addrs[1] = flags.joined_addrs[2] = BR_BLOB_EMPTY;
    flags.files = (struct br_config_files){.values = NULL};
    for (size_t i = 0; i < br_option_count; i++)
        br_flags_defaults(&br_option_table[i].flag, 1, options);
    for (size_t i = 0; i < flags.config_paths.count && error == 0; i++) {
        const char *path = flags.config_paths.items[i];
        br_config_note_input(&options->files, path);
        error = br_is_folder(path) ? merge_directory(options, path, why) : merge_file(options, path, why);
        error = br_options_go_on(options, error, why);
    }
    /* What a refused file would have set is not known, so a rehearsal cannot judge the other settings. */
    if (flags.rehearsal != NULL && flags.rehearsal->refusals.size > told_size)
        error = br_why(why, BRUIT_EINVAL, "%s", "");
    if (error == 0)
        error = merge_invitation(options, &flags, why);
    if (error == 0)
        error = merge_source(options, &flags, why);
    if (error == 0 && br_options_is_from_invitation(options, options->iface) && binds_one_host(options))
        options->iface = NULL;
    br_options_release(&flags);
    options->has_datacenter = options->datacenter != NULL;
    if (!options->has_datacenter)
        options->datacenter = "dc1";
    return error;
}
