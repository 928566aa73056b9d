/* Finds Consul's settings in the command line, the environment and files, in their order; see settings.h. */
#include "agent/dropin/settings.h"

#include "agent/config/ignored.h"
#include "agent/config/repeats.h"
#include "agent/syntax/hcl.h"
#include "base/check.h"

#include <dirent.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Consul's container writes $CONSUL_LOCAL_CONFIG into this file of $CONSUL_CONFIG_DIR. */
#define LOCAL_FILE "local.json"

/* ------------------------------------------------------------------ the command line */

struct consul_flag {
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row; /* NULL for an unknown flag */
    const char *value;               /* NULL if it is missing */
};

static bool is_flag_word(const char *word)
{
    return word[0] == '-' && word[1] != 0 && strcmp(word, "--") != 0;
}

/* Takes the flag at `*at`, by the rules of Go. Returns false at the first word that is none. */
static bool next_consul_flag(char **argv, int argc, int *at, struct consul_flag *flag)
{
    if (*at == argc || !is_flag_word(argv[*at]))
        return false;
    const char *word = argv[(*at)++];
    word += word[1] == '-' ? 2 : 1;
    size_t size = strcspn(word, "=");
    (void)snprintf(flag->name, sizeof flag->name, "%.*s", (int)size, word);
    flag->row = br_consul_flag_find(flag->name);
    if (word[size] == '=')
        flag->value = word + size + 1;
    else if (flag->row == NULL)
        flag->value = NULL;
    else if (flag->row->type != BR_CONSUL_SWITCH)
        flag->value = *at < argc ? argv[(*at)++] : NULL;
    else /* Consul also takes "-server true" */
        flag->value = *at < argc && br_word_is_one_of(argv[*at], "true|false") ? argv[(*at)++] : "true";
    return true;
}

static enum br_flags_result refuse_unknown_flag(const char *typed, char *why)
{
    char name[BR_CONSUL_NAME_MAX], nearest[BR_CONSUL_NAME_MAX] = "";
    const struct br_consul_key *row;
    unsigned best = br_word_reach(typed);
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->flags; br_consul_next_name(&names, name);)
            if (br_word_is_nearer(typed, name, &best))
                memcpy(nearest, name, sizeof nearest);
    if (nearest[0] != 0)
        return br_why(why, BR_FLAGS_BAD_USAGE, "flag provided but not defined: -%s: did you mean -%s?", typed, nearest);
    return br_why(why, BR_FLAGS_BAD_USAGE, "flag provided but not defined: -%s: -help lists the flags", typed);
}

static int merge_consul_sources(struct br_options *options, char why[BR_WHY_MAX]);

enum br_flags_result br_dropin_parse(struct br_options *options, int argc, char **argv, char why[BR_WHY_MAX])
{
    static const struct br_options_dialect dialect = {merge_consul_sources, br_dropin_cite, br_dropin_reword};
    struct consul_flag flag = {.row = NULL};
    int at = 0;
    *options = (struct br_options){.dialect = &dialect};
    while (next_consul_flag(argv, argc, &at, &flag)) {
        if (br_word_is_one_of(flag.name, "h|help"))
            return BR_FLAGS_HELP;
        if (flag.row == NULL)
            return refuse_unknown_flag(flag.name, why);
        if (flag.value == NULL)
            return br_why(why, BR_FLAGS_BAD_USAGE, "flag needs an argument: -%s", flag.name);
        if (br_ignored_swallows_secret(flag.name, flag.value, why))
            return BR_FLAGS_BAD_VALUE;
    }
    if (at < argc && !(at + 1 == argc && strcmp(argv[at], "--") == 0))
        return br_why(why, BR_FLAGS_BAD_USAGE,
                      "Unknown extra arguments: [%.100s]: repeat a flag for each value, and quote a value "
                      "with blanks",
                      br_options_show_stray(br_option_of_flag(flag.name), argv[at]));
    options->consul_flags = argv;
    options->consul_flag_count = at;
    return BR_FLAGS_OK;
}

void br_dropin_help(struct br_blob *out)
{
    static const char *const arguments[] = {[BR_CONSUL_TEXT] = "text",         [BR_CONSUL_NUMBER] = "number",
                                            [BR_CONSUL_DURATION] = "duration", [BR_CONSUL_LIST] = "text",
                                            [BR_CONSUL_MAP] = "key:value",     [BR_CONSUL_ANY] = NULL};
    const struct br_consul_key *row;
    br_blob_text(out, "Usage: consul agent [options]\n\n"
                      "  Starts a bruit agent with Consul's flags, files and ports. It needs no\n"
                      "  servers, and takes their flags without an effect. docs/reference/consul.md\n"
                      "  has the answer to every flag and key.\n\nOptions:\n\n");
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        const char *blank = strrchr(row->flags, ' '); /* old names stand first */
        struct br_flag flag = {.name = blank == NULL ? row->flags : blank + 1,
                               .kind = row->type == BR_CONSUL_SWITCH ? BR_FLAG_SWITCH : BR_FLAG_TEXT,
                               .argument = row->initial != NULL ? row->initial : arguments[row->type],
                               .help = row->text};
        if (row->answer == BR_CONSUL_SAME && flag.name[0] != 0)
            br_flags_help(&flag, 1, out);
    }
}

enum flag_pass { FLAGS_WITHOUT_KEY, FLAG_LISTS, FLAG_VALUES };

static int add_consul_flags(struct br_settings_reader *reader, const struct br_options *options, enum flag_pass pass)
{
    struct consul_flag flag;
    int error = 0, at = 0;
    while (error == 0 && next_consul_flag(options->consul_flags, options->consul_flag_count, &at, &flag)) {
        enum flag_pass own = flag.row->keys[0] == 0             ? FLAGS_WITHOUT_KEY
                             : flag.row->type == BR_CONSUL_LIST ? FLAG_LISTS
                                                                : FLAG_VALUES;
        /* Files and directories are read in the order of the command line, so they share one list. */
        if (own == pass)
            error = br_settings_add_flag(reader, strcmp(flag.name, "config-dir") == 0 ? "config-file" : flag.name,
                                         flag.value);
    }
    return error;
}

static int check_consul_flags(struct br_settings_reader *reader, const struct br_options *options)
{
    struct consul_flag flag;
    int error = 0, at = 0;
    while (error == 0 && next_consul_flag(options->consul_flags, options->consul_flag_count, &at, &flag)) {
        /* Other lists skip an empty item. Here the agent would run without its files, and so without their secrets. */
        if (flag.value[0] == 0 && br_word_is_one_of(flag.name, "config-dir|config-file"))
            return br_why(reader->why, BRUIT_EINVAL, "-%s is empty: name a path, or leave the flag out", flag.name);
        error = br_ignored_check_flag(reader->files, br_option_of_flag(flag.name), flag.value, reader->why);
    }
    return error;
}

const json_t *br_dropin_paths(const json_t *settings)
{
    return br_setting(settings, "-config-dir"); /* the flag itself is kept as -config-file */
}

/* ------------------------------------------------------------------ files */

/* Parses and releases the file. */
static int add_consul_file(const struct br_settings_reader *parent, const char *path, struct br_json_file *file,
                           bool is_json)
{
    struct br_settings_reader reader = *parent;
    reader.file = file;
    reader.path = path;
    int error = (is_json ? br_json_file_parse : br_hcl_file_parse)(file, reader.why);
    if (error == 0)
        error = br_settings_add_file(&reader);
    br_settings_warn(&reader, file->replaced_line, "has an invalid character: save the file as UTF-8");
    br_settings_warn(&reader, file->repeated_line, "repeats a key: only the last value counts");
    br_settings_warn(&reader, file->trailing_line, "has text after the closing bracket, which is ignored");
    br_ignored_note_rest(reader.files, path, file);
    br_json_file_release(file);
    return error == 0 ? 0 : br_why(reader.why, error, BR_DROPIN_PARSE_ERROR, path, reader.why);
}

/* Adds the settings of a text in JSON or HCL. `name` stands for its path in messages. */
static int read_settings_text(struct br_settings_reader *reader, const char *name, struct bruit_bytes text)
{
    struct br_json_file file = {.root = NULL};
    br_blob_add(&file.text, text);
    return add_consul_file(reader, name, &file, false);
}

/* Consul 1.7.3 skips such a file, also one that -config-file names. We read it, since it may hold the gossip key. */
static void warn_of_suffix(const struct br_settings_reader *reader, const char *path)
{
    const char *dot = strrchr(path, '.');
    if (reader->is_repeat || (dot != NULL && br_word_is_one_of(dot, ".json|.hcl")))
        return;
    BR_CONFIG_WARN(*reader->files,
                   "Warning: bruit reads '%.300s', which Consul ignores: remove it, or let its name end with .json "
                   "or .hcl in lower case",
                   path);
}

static int read_consul_file(struct br_settings_reader *reader, const char *path)
{
    struct br_json_file file;
    const char *format = br_setting_text(reader->settings, "-config-format");
    int error = br_json_file_read(&file, path, reader->why);
    if (error == 0 && format[0] == 0 && file.text.size > 0)
        warn_of_suffix(reader, path);
    if (error == 0)
        return add_consul_file(reader, path, &file,
                               format[0] != 0 ? strcmp(format, "json") == 0 : br_has_suffix(path, ".json"));
    br_json_file_release(&file);
    return br_why(reader->why, error, "Error reading the configuration: %s", reader->why);
}

static bool has_local_config(const char *folder)
{
    struct stat given, named;
    return br_getenv_or("CONSUL_LOCAL_CONFIG", "")[0] != 0 && stat(folder, &given) == 0 &&
           stat(br_getenv_or("CONSUL_CONFIG_DIR", ""), &named) == 0 && given.st_dev == named.st_dev &&
           given.st_ino == named.st_ino;
}

/* The variable replaces a file of that name, which a volume still has from its last start with Consul. */
static bool is_local_config(const char *path)
{
    char copy[PATH_MAX];
    const char *slash = strrchr(path, '/');
    (void)snprintf(copy, sizeof copy, "%s", path);
    return strcmp(slash == NULL ? path : slash + 1, LOCAL_FILE) == 0 && has_local_config(dirname(copy));
}

static int read_local_config(struct br_settings_reader *reader)
{
    return read_settings_text(reader, "$CONSUL_LOCAL_CONFIG", br_bytes_string(br_getenv_or("CONSUL_LOCAL_CONFIG", "")));
}

static int read_folder_entry(struct br_settings_reader *reader, const char *folder, const char *name)
{
    struct br_blob joined = BR_BLOB_EMPTY;
    br_blob_printf(&joined, "%s%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/", name);
    const char *path = br_blob_string(&joined);
    bool is_wanted = br_setting_text(reader->settings, "-config-format")[0] != 0 || br_has_suffix(path, ".json") ||
                     br_has_suffix(path, ".hcl");
    int error = is_wanted && !br_is_folder(path) ? br_dropin_read_path(reader, path) : 0;
    if (!is_wanted)
        br_ignored_note_file(reader->files, path, BR_IGNORED_ENDING);
    br_blob_release(&joined);
    return error;
}

static int read_consul_folder(struct br_settings_reader *reader, const char *path)
{
    struct dirent **entries;
    bool is_local_due = has_local_config(path);
    int error = 0, count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return br_why(reader->why, br_why_errno(reader->why, "open", path), "Error reading the configuration: %s",
                      reader->why);
    for (int i = 0; error == 0 && (i < count || is_local_due);) {
        int order = !is_local_due ? -1 : i == count ? 1 : strcmp(entries[i]->d_name, LOCAL_FILE);
        error = read_folder_entry(reader, path, order < 0 ? entries[i]->d_name : LOCAL_FILE);
        is_local_due &= order < 0;
        i += order <= 0;
    }
    while (count > 0)
        free(entries[--count]);
    free(entries);
    return error;
}

int br_dropin_read_path(struct br_settings_reader *parent, const char *path)
{
    struct br_settings_reader reader = *parent;
    reader.is_repeat = json_object_get(reader.read_paths, path) != NULL;
    if (reader.is_repeat && reader.refusals != NULL && reader.refusals->count > 0)
        return 0;                                                            /* it would only repeat its mistakes */
    (void)json_object_set_new_nocheck(reader.read_paths, path, json_true()); /* at worst its lists count twice */
    if (is_local_config(path))
        return read_local_config(&reader);
    br_config_note_input(reader.files, path);
    int error = reader.is_repeat ? 0 : br_settings_add_flag(&reader, "config-dir", path);
    return error != 0 ? error : (br_is_folder(path) ? read_consul_folder : read_consul_file)(&reader, path);
}

static int read_consul_paths(struct br_settings_reader *reader)
{
    const json_t *paths = br_setting(reader->settings, "-config-file");
    const char *format = br_setting_text(reader->settings, "-config-format");
    int error = 0;
    if (format[0] != 0 && !br_word_is_one_of(format, "json|hcl"))
        return br_why(reader->why, BRUIT_EINVAL, "-config-format must be either 'hcl' or 'json'");
    for (size_t i = 0; error == 0 && i < json_array_size(paths); i++)
        error = br_dropin_read_path(reader, json_string_value(json_array_get(paths, i)));
    return error;
}

/* ------------------------------------------------------------------ the environment of Consul's container */

static int add_interface_variable(struct br_settings_reader *reader, const char *variable, const char *flag)
{
    struct br_blob template = BR_BLOB_EMPTY;
    if (br_getenv_or(variable, "")[0] == 0)
        return 0;
    br_blob_printf(&template, "{{ GetAllInterfaces | include `name` `^%s$` | include `type` `IPv4` | attr `address` }}",
                   br_getenv_or(variable, ""));
    int error = br_settings_add_flag(reader, flag, br_blob_string(&template));
    br_blob_release(&template);
    return error;
}

/* These count as flags that stand before the others. */
static int add_variables(struct br_settings_reader *reader)
{
    const char *data_dir = br_getenv_or("CONSUL_DATA_DIR", "");
    int error = data_dir[0] == 0 ? 0 : br_settings_add_flag(reader, "data-dir", data_dir);
    if (error == 0)
        error = add_interface_variable(reader, "CONSUL_BIND_INTERFACE", "bind");
    return error != 0 ? error : add_interface_variable(reader, "CONSUL_CLIENT_INTERFACE", "client");
}

/* ------------------------------------------------------------------ all sources */

static int add_early_sources(struct br_settings_reader *reader, const struct br_options *options)
{
    static const char *const dev_flags[][2] = {{"server", "true"}, {"bind", "127.0.0.1"}, {"log-level", "debug"}};
    const char *config_dir = br_getenv_or("CONSUL_CONFIG_DIR", "");
    int error = br_settings_add_defaults(reader);
    if (error == 0 && br_is_folder(config_dir))
        error = br_settings_add_flag(reader, "config-file", config_dir);
    if (error == 0)
        error = add_consul_flags(reader, options, FLAGS_WITHOUT_KEY);
    for (size_t i = 0; error == 0 && i < 3 && br_setting_is_on(reader->settings, "-dev"); i++)
        error = br_settings_add_flag(reader, dev_flags[i][0], dev_flags[i][1]);
    if (error == 0)
        error = add_consul_flags(reader, options, FLAG_LISTS);
    return error != 0 || br_is_folder(config_dir) ? error : read_local_config(reader);
}

static int add_late_sources(struct br_settings_reader *reader, const struct br_options *options)
{
    const json_t *texts = br_setting(reader->settings, "-hcl");
    int error = add_variables(reader);
    if (error == 0)
        error = add_consul_flags(reader, options, FLAG_VALUES);
    for (size_t i = 0; error == 0 && i < json_array_size(texts); i++)
        error = read_settings_text(reader, "-hcl", br_bytes_string(json_string_value(json_array_get(texts, i))));
    return error;
}

static int merge_consul_sources(struct br_options *options, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->consul == NULL);
    options->consul = json_object();
    struct br_refusals refusals = {.count = 0};
    struct br_settings_reader reader = {.settings = options->consul,
                                        .files = &options->files,
                                        .why = why,
                                        .read_paths = json_object(),
                                        .refusals = &refusals};
    int error = check_consul_flags(&reader, options);
    if (error == 0)
        error = add_early_sources(&reader, options);
    if (error == 0)
        error = read_consul_paths(&reader);
    if (error == 0)
        error = add_late_sources(&reader, options);
    if (error == 0)
        br_dropin_translate(&reader, options);
    else /* what a missing or unreadable file would have set is not known, so the others cannot be judged */
        br_settings_refuse(&reader, why);
    json_decref(reader.read_paths);
    return refusals.count == 0 ? 0 : br_why(why, error != 0 ? error : BRUIT_EINVAL, "%s", refusals.text);
}
