/*
 * Repeated and lost settings; see repeats.h.
 *
 * Scripts rely on Serf's rules: the last flag wins, and false overrides nothing. So these cases are only warnings.
 */
#include "agent/config/repeats.h"

#include "agent/config/ignored.h"
#include "text/blob.h"

/* A flag of the command line, with its value. */
struct given {
    const struct br_option *option; /* NULL at the end */
    const char *value;
};

/* Takes the flag at `*at`. The parser has accepted all of them. */
static struct given next_given(const struct br_options *options, int *at)
{
    struct given given = {.option = NULL};
    const char *word = *at < options->flag_count ? options->flags[(*at)++] : "--";
    word += strspn(word, "-");
    size_t size = strcspn(word, "=");
    for (size_t i = 0; (given.option = br_option_at(i)) != NULL; i++) {
        const char *name = given.option->flag.name;
        if (name != NULL && strlen(name) == size && strncmp(name, word, size) == 0)
            break;
    }
    if (given.option == NULL || word[size] == '=')
        given.value = word + size + (word[size] == '=');
    else
        given.value = given.option->flag.kind == BR_FLAG_SWITCH ? "true" : options->flags[(*at)++];
    return given;
}

/* An empty value turns the earlier ones off, as it does for other flags. */
static bool join_values(struct br_options *options, const char *name, const char **text, struct br_blob *joined)
{
    struct given given;
    for (int at = 0; (given = next_given(options, &at)).option != NULL;) {
        if (strcmp(given.option->flag.name, name) != 0)
            continue;
        if (given.value[0] == 0)
            joined->size = 0;
        br_blob_printf(joined, "%s%s", joined->size > 0 ? " " : "", given.value);
    }
    if (joined->size > 0)
        *text = br_blob_string(joined);
    return !joined->failed;
}

bool br_options_join_repeats(struct br_options *options)
{
    return join_values(options, "http-addr", &options->http_addr, &options->joined_addrs[0]) &&
           join_values(options, "dns-addr", &options->dns_addr, &options->joined_addrs[1]) &&
           join_values(options, "https-addr", &options->https_addr, &options->joined_addrs[2]);
}

bool br_options_swallow_secret(const struct br_options *options, char why[BR_WHY_MAX])
{
    struct given given;
    for (int at = 0; (given = next_given(options, &at)).option != NULL;)
        if (br_ignored_swallows_secret(given.option->flag.name, given.value, why))
            return true;
    return false;
}

int br_options_check_words(struct br_options *options, char why[BR_WHY_MAX])
{
    struct given given;
    int error = 0;
    for (int at = 0; error == 0 && (given = next_given(options, &at)).option != NULL;)
        error = br_options_go_on(options, br_ignored_check_flag(&options->files, given.option, given.value, why), why);
    if (options->stray != NULL)
        br_ignored_note_words(&options->files, options->flags + options->flag_count,
                              options->word_count - options->flag_count);
    return error;
}

const struct br_option *br_options_last_given(const struct br_options *options)
{
    const struct br_option *last = NULL, *next;
    for (int at = 0; (next = next_given(options, &at).option) != NULL;)
        last = next;
    return last;
}

const char *br_options_show_stray(const struct br_option *before, const char *word)
{
    return before != NULL && before->guard != BR_GUARD_NONE ? "<the word behind the secret>" : word;
}

static bool is_on(const struct br_options *options, const struct br_option *option)
{
    return option->flag.kind == BR_FLAG_SWITCH && option->flag.offset != offsetof(struct br_options, ignored) &&
           *(const bool *)((const char *)options + option->flag.offset);
}

/* Values may be secrets, so the sentences have none. */
static void note_lost_flag(const struct br_options *options, const struct br_option *option, br_options_note_fn note,
                           void *context)
{
    struct given given;
    const char *last = NULL, *name = option->flag.name;
    bool differs = false;
    for (int at = 0; (given = next_given(options, &at)).option != NULL;) {
        if (given.option != option)
            continue;
        differs |= last != NULL && strcmp(last, given.value) != 0;
        last = given.value;
    }
    if (last != NULL && is_on(options, option) && strchr("0fF", last[0]) != NULL)
        br_tell(note, context, "Warning: -%s=false does not turn off what a file turns on", name);
    else if (differs && option->flag.kind != BR_FLAG_LIST && !br_word_is_one_of(name, "http-addr|https-addr|dns-addr"))
        br_tell(note, context, "Warning: -%s is given more than once: only the last value counts", name);
}

static void note_lost_key(const struct br_options *options, const struct br_option *option, br_options_note_fn note,
                          void *context)
{
    const struct br_config_value *last = options->files.values;
    while (last != NULL && last->option != option)
        last = last->next;
    if (last == NULL || option->flag.kind != BR_FLAG_SWITCH)
        return;
    bool is_true = last->bytes[0] != 0, has_flag = false;
    struct given given;
    for (int at = 0; (given = next_given(options, &at)).option != NULL;)
        has_flag |= given.option == option;
    if (is_true || has_flag || !is_on(options, option))
        return;
    br_tell(note, context, "Warning: '%s' in line %d of '%.300s' does not turn off what an earlier file turns on",
            option->key, last->line, last->path);
}

void br_options_note_lost_values(const struct br_options *options, br_options_note_fn note, void *context)
{
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++) {
        if (option->flag.name != NULL)
            note_lost_flag(options, option, note, context);
        note_lost_key(options, option, note, context);
    }
}
