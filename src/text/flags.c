/* Command-line flags; see flags.h. */
#include "text/flags.h"

#include "base/check.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* No flag has a longer name; a longer word is cut for the error message. */
#define NAME_SIZE_MAX 64

/* Arguments of texts that have a default. Any text is a valid default, so parsing would not show a swap. */
#define PLACEHOLDERS "path|name|domain|addr|addr:port"

/* What an error message asks for. */
static const char *const wanted[BR_FLAG_HEADING] = {
    [BR_FLAG_TEXT] = "a text",
    [BR_FLAG_SWITCH] = "true or false",
    [BR_FLAG_INT] = "a whole number",
    [BR_FLAG_DURATION] = "a time with its unit",
    [BR_FLAG_SIGNED_DURATION] = "a time with its unit",
    [BR_FLAG_LIST] = "fewer values: memory ran out",
    [BR_FLAG_FILE] = "a file that can be written, in a folder that is there",
    [BR_FLAG_FOLDER] = "a folder that is there and can be written to",
    [BR_FLAG_COUNT] = "a whole number up to 9e15, such as 20000, 20k or 1M",
    [BR_FLAG_POSITIVE] = "a whole number from 1 on, at most 9e15, such as 20, 20k or 1M",
    [BR_FLAG_MINUTES] = "a number of minutes above 0, such as 5 or 0.5",
    [BR_FLAG_PART] = "a part, such as 0.02 or 2%",
    [BR_FLAG_TIME] = "a time with its unit, such as 200ms, 1.5s or 2m",
    [BR_FLAG_COUNTS] = "whole numbers with commas between, such as 1000,10k,1M",
    [BR_FLAG_PARTS] = "parts with commas between, such as 0,1%,0.05",
};

/* ------------------------------------------------------------------ values */

/* A kind of number: its suffixes with their factors, and its range. */
struct scale {
    struct {
        const char *suffix;
        double factor;
    } units[6];
    double max;
    bool is_whole;
};

static const struct scale counts = {{{"", 1}, {"k", 1e3}, {"K", 1e3}, {"M", 1e6}, {"G", 1e9}}, 9e15, true};
static const struct scale parts = {{{"", 1}, {"%", 0.01}}, 1, false};
static const struct scale times = {{{"us", 1e3}, {"ms", 1e6}, {"s", 1e9}, {"m", 60e9}, {"h", 3600e9}}, 9e18, false};

/* Parses the first `size` bytes of `text` as a decimal number with a suffix of `scale`. */
static bool parse_scaled(const char *text, size_t size, const struct scale *scale, double *out)
{
    char *end;
    double number = strtod(text, &end);
    if (end == text || strspn(text, "0123456789.") == 0 || strpbrk(text, "xX") != NULL)
        return false;
    struct bruit_bytes suffix = br_bytes(end, size - (size_t)(end - text));
    for (size_t i = 0; scale->units[i].suffix != NULL; i++) {
        *out = number * scale->units[i].factor;
        if (br_bytes_equal(suffix, br_bytes_string(scale->units[i].suffix)))
            return *out <= scale->max && (!scale->is_whole || *out == (double)(uint64_t)*out);
    }
    return false;
}

static bool parse_unsigned(const char *text, const struct scale *scale, uint64_t *out)
{
    double number;
    if (!parse_scaled(text, strlen(text), scale, &number))
        return false;
    *out = (uint64_t)number;
    return true;
}

static bool parse_minutes(const char *text, bruit_time *out)
{
    struct scale fractions = counts;
    double minutes;
    fractions.is_whole = false;
    if (!parse_scaled(text, strlen(text), &fractions, &minutes))
        return false;
    *out = (bruit_time)((minutes < 1e8 ? minutes : 1e8) * 60e9); /* 190 years, which still fit */
    return *out > 0;
}

/* Appends numbers that are separated by commas. */
static bool parse_numbers(const char *text, const struct scale *scale, struct br_numbers *out)
{
    for (text += strspn(text, ","); *text != 0; text += strspn(text, ",")) {
        size_t size = strcspn(text, ",");
        if (out->count == BR_NUMBERS_MAX || !parse_scaled(text, size, scale, &out->items[out->count++]))
            return false;
        text += size;
    }
    return true;
}

bool br_switch_parse(const char *text, bool *out)
{
    *out = br_word_is_one_of(text, "1|t|T|true|TRUE|True");
    return *out || br_word_is_one_of(text, "0|f|F|false|FALSE|False");
}

/* Parses an integer of 32 bits in Go's syntax: -12, 1_000, 0x1f, 0b11, 0o17, 017. */
static bool parse_int(const char *text, int64_t *out)
{
    static const char digits[] = "0123456789abcdef";
    text += strspn(text, " \t"); /* `wc -l` pads its numbers on some systems */
    const char *start = text + (*text == '+' || *text == '-');
    int prefix = start[0] == '0' ? tolower((unsigned char)start[1]) : 0;
    int base = prefix == 'x' ? 16 : prefix == 'b' ? 2 : prefix != 0 ? 8 : 10;
    const char *at = prefix != 0 && strchr("xbo", prefix) != NULL ? start + 2 : start;
    int64_t value = 0;
    do {
        at += *at == '_' && at > start;
        const char *digit = memchr(digits, tolower((unsigned char)*at), (size_t)base);
        if (digit == NULL || value > INT32_MAX)
            return false;
        value = value * base + (digit - digits);
    } while (*++at != 0);
    *out = *text == '-' ? -value : value;
    return *out >= INT32_MIN && *out <= INT32_MAX;
}

/* Tries to open the file, and leaves no new file behind. */
static bool is_writable_file(const char *path)
{
    bool exists = access(path, F_OK) == 0;
    FILE *file = fopen(path, "a");
    if (file == NULL)
        return false;
    (void)fclose(file);
    if (!exists)
        (void)unlink(path);
    return true;
}

static bool is_writable_folder(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode) && access(path, W_OK | X_OK) == 0;
}

bool br_values_add(struct br_values *values, const char *text)
{
    const char **items = realloc(values->items, (values->count + 1) * sizeof *items);
    if (items == NULL)
        return false;
    values->items = items;
    values->items[values->count++] = text;
    return true;
}

/* Parses `text` into the flag's member of `target`. Only an invalid duration has a `reason`. */
static bool store_value(const struct br_flag *flag, void *target, const char *text, char reason[BR_WHY_MAX])
{
    BR_ASSERT(target != NULL);
    void *member = (char *)target + flag->offset;
    switch (flag->kind) {
    case BR_FLAG_TEXT: *(const char **)member = text; return true;
    case BR_FLAG_SWITCH: return br_switch_parse(text, member);
    case BR_FLAG_INT: return parse_int(text, member);
    case BR_FLAG_DURATION: return br_duration_parse(member, text, reason) == 0;
    case BR_FLAG_SIGNED_DURATION: return br_duration_parse_signed(member, text, reason) == 0;
    case BR_FLAG_LIST: return br_values_add(member, text);
    case BR_FLAG_FILE: *(const char **)member = text; return is_writable_file(text);
    case BR_FLAG_FOLDER: *(const char **)member = text; return is_writable_folder(text);
    case BR_FLAG_COUNT: return parse_unsigned(text, &counts, member);
    case BR_FLAG_POSITIVE: return parse_unsigned(text, &counts, member) && *(uint64_t *)member > 0;
    case BR_FLAG_MINUTES: return parse_minutes(text, member);
    case BR_FLAG_PART: return parse_scaled(text, strlen(text), &parts, member);
    case BR_FLAG_TIME:
        return parse_unsigned(text, &times, member) ||
               (strcmp(text, "0") != 0 && br_duration_parse(member, text, reason) == 0);
    case BR_FLAG_COUNTS: return parse_numbers(text, &counts, member);
    case BR_FLAG_PARTS: return parse_numbers(text, &parts, member);
    case BR_FLAG_HEADING: break;
    }
    return false;
}

static bool is_sentence(const char *text)
{
    return text != NULL && strchr(text, ' ') != NULL;
}

const char *br_flag_mistake(const struct br_flag *flag)
{
    const char *argument = flag->argument, *fallback = flag->fallback;
    if (is_sentence(fallback) ||
        (fallback != NULL && (strpbrk(fallback, "|[") != NULL || br_word_is_one_of(fallback, PLACEHOLDERS))))
        return "a value as the default";
    if (flag->name == NULL || flag->kind == BR_FLAG_HEADING)
        return NULL;
    if (!islower((unsigned char)flag->name[0]) || strpbrk(flag->name, " _.:=|") != NULL)
        return "a word as the name";
    if (flag->kind == BR_FLAG_SWITCH && argument != NULL)
        return "NULL as the argument";
    if (flag->kind != BR_FLAG_SWITCH && (argument == NULL || argument[0] == 0 || is_sentence(argument)))
        return "a word as the argument";
    return is_sentence(flag->help) ? NULL : "a sentence as the help";
}

void br_flags_defaults(const struct br_flag *flags, size_t count, void *target)
{
    char reason[BR_WHY_MAX];
    for (size_t i = 0; i < count; i++) {
        const struct br_flag *flag = &flags[i];
        const char *expected = br_flag_mistake(flag);
        if (expected == NULL && flag->fallback != NULL && !store_value(flag, target, flag->fallback, reason))
            expected = "a valid default";
        if (expected == NULL)
            continue;
        (void)snprintf(reason, sizeof reason, "%s in the row of the flag \"%s\"", expected,
                       flag->name != NULL ? flag->name : flag->fallback);
        br_check_failed(__FILE__, __LINE__, reason);
    }
}

void br_flags_release(const struct br_flag *flags, size_t count, void *target)
{
    for (size_t i = 0; i < count; i++) {
        if (flags[i].kind != BR_FLAG_LIST)
            continue;
        struct br_values *values = (void *)((char *)target + flags[i].offset);
        free(values->items);
        *values = (struct br_values){.items = NULL};
    }
}

/* ------------------------------------------------------------------ words */

#define REFUSE(why, ...) ((void)snprintf(why, BR_WHY_MAX, __VA_ARGS__), BR_FLAGS_BAD_USAGE)

static bool is_flag(const char *word)
{
    return word[0] == '-' && word[1] != 0;
}

/* Splits "--name=value". Returns the value, or NULL without '='. */
static const char *split_flag(const char *word, char name[NAME_SIZE_MAX])
{
    BR_ASSERT(is_flag(word));
    word += 1 + (word[1] == '-');
    size_t size = strcspn(word, "=");
    (void)snprintf(name, NAME_SIZE_MAX, "%.*s", (int)size, word);
    return word[size] == '=' ? word + size + 1 : NULL;
}

static const struct br_flag *find_flag(const struct br_flags_syntax *syntax, const char *name)
{
    for (size_t i = 0; i < syntax->count; i++)
        if (syntax->flags[i].kind != BR_FLAG_HEADING && strcmp(syntax->flags[i].name, name) == 0)
            return &syntax->flags[i];
    return NULL;
}

bool br_flags_find_late(const struct br_flags_syntax *syntax, int count, char *const *words, char why[BR_WHY_MAX])
{
    char name[NAME_SIZE_MAX];
    for (int i = 0; i < count; i++) {
        if (!is_flag(words[i]))
            continue;
        (void)split_flag(words[i], name);
        if (strcmp(name, "help") != 0 && find_flag(syntax, name) == NULL)
            continue;
        (void)snprintf(why, BR_WHY_MAX,
                       "%.100s stands too late: flags come before all other words, \"--\" before what is none.",
                       words[i]);
        return true;
    }
    return false;
}

/* Says that there is no such flag, and suggests the nearest one. */
static enum br_flags_result refuse_name(const struct br_flags_syntax *syntax, const char *name, char *why)
{
    unsigned best = br_word_reach(name);
    const char *nearest = br_word_is_nearer(name, "help", &best) ? "help" : NULL;
    for (size_t i = 0; i < syntax->count; i++)
        if (syntax->flags[i].kind != BR_FLAG_HEADING && br_word_is_nearer(name, syntax->flags[i].name, &best))
            nearest = syntax->flags[i].name;
    if (syntax->style == BR_FLAGS_GNU && nearest != NULL)
        return REFUSE(why, "there is no flag --%s: did you mean --%s?", name, nearest);
    if (syntax->style == BR_FLAGS_GNU)
        return REFUSE(why, "there is no flag --%s: see \"%s --help\".", name, syntax->command);
    if (nearest != NULL)
        return REFUSE(why, "flag provided but not defined: -%s; did you mean -%s? \"%s -help\" lists all", name,
                      nearest, syntax->command);
    return REFUSE(why, "flag provided but not defined: -%s; \"%s -help\" lists those that are", name, syntax->command);
}

/* Sets a flag by the rules of Go's style. `value` is NULL if none was given. */
static enum br_flags_result set_go_flag(const struct br_flag *flag, void *target, const char *value, char *why)
{
    char reason[BR_WHY_MAX] = "";
    const char *name = flag->name;
    if (value == NULL && flag->kind != BR_FLAG_SWITCH)
        return REFUSE(why, "flag needs an argument: -%s; write -%s=%s", name, name,
                      flag->argument == NULL ? "value" : flag->argument);
    value = value == NULL ? "true" : value;
    if (store_value(flag, target, value, reason))
        return BR_FLAGS_OK;
    if (flag->kind == BR_FLAG_SWITCH)
        return REFUSE(why, "invalid boolean value \"%.60s\" for -%s: write -%s=true or -%s=false", value, name, name,
                      name);
    if (reason[0] == 0)
        return REFUSE(why, "invalid value \"%.60s\" for flag -%s: write %s", value, name, wanted[flag->kind]);
    bool has_wrong_sign = value[0] == '-' && flag->kind == BR_FLAG_DURATION;
    (void)snprintf(why, BR_WHY_MAX, "%.200s: write -%s %s, such as 30s or 1m30s", reason, name,
                   has_wrong_sign ? "without a minus" : "with a unit");
    return BR_FLAGS_BAD_VALUE;
}

/* Sets a flag by the rules of the GNU style. `value` is NULL if none was given. */
static enum br_flags_result set_gnu_flag(const struct br_flag *flag, void *target, const char *value, char *why)
{
    if (value != NULL && flag->kind == BR_FLAG_SWITCH)
        return REFUSE(why, "--%s takes no value: write it alone.", flag->name);
    if (value == NULL && flag->kind != BR_FLAG_SWITCH)
        return REFUSE(why, "--%s wants %s behind it.", flag->name, wanted[flag->kind]);
    value = value == NULL ? "true" : value;
    if (value[0] == 0 || !store_value(flag, target, value, why))
        return REFUSE(why, "--%s cannot be \"%.800s\": give it %s.", flag->name, value, wanted[flag->kind]);
    return BR_FLAGS_OK;
}

/* A text may look like a flag, but a number cannot. The error of a number would quote that flag's secret. */
static bool is_value_of(const struct br_flags_syntax *syntax, const struct br_flag *flag, const char *word)
{
    char name[NAME_SIZE_MAX];
    if (flag->kind == BR_FLAG_SWITCH)
        return false;
    if (!is_flag(word) || flag->kind == BR_FLAG_TEXT || flag->kind == BR_FLAG_LIST)
        return true;
    (void)split_flag(word, name);
    return find_flag(syntax, name) == NULL;
}

/* Parses the flag at argv[*at], and moves `*at` past the flag and its value. */
static enum br_flags_result parse_flag(const struct br_flags_syntax *syntax, void *target, int argc, char **argv,
                                       int *at, char *why)
{
    char name[NAME_SIZE_MAX];
    const char *word = argv[(*at)++], *value = split_flag(word, name);
    if (name[0] == 0 || name[0] == '-')
        return REFUSE(why, "bad flag syntax: %.100s; \"%s -help\" lists all", word, syntax->command);
    if (br_word_is_one_of(name, "h|help"))
        return BR_FLAGS_HELP;
    const struct br_flag *flag = find_flag(syntax, name);
    if (flag == NULL)
        return refuse_name(syntax, name, why);
    if (value == NULL && *at < argc && is_value_of(syntax, flag, argv[*at]))
        value = argv[(*at)++];
    return (syntax->style == BR_FLAGS_GO ? set_go_flag : set_gnu_flag)(flag, target, value, why);
}

enum br_flags_result br_flags_parse(const struct br_flags_syntax *syntax, void *target, int argc, char **argv,
                                    int *rest, char why[BR_WHY_MAX])
{
    BR_ASSERT(argc >= 0);
    enum br_flags_result result = BR_FLAGS_OK;
    bool takes_flags = true;
    *rest = 0;
    for (int end = argc; *rest < end && result == BR_FLAGS_OK;) {
        char *word = argv[*rest];
        if (takes_flags && strcmp(word, "--") == 0) {
            takes_flags = false;
            ++*rest;
        } else if (takes_flags && is_flag(word)) {
            result = parse_flag(syntax, target, end, argv, rest, why);
        } else if (syntax->style == BR_FLAGS_GO) {
            break;
        } else { /* The word moves to the end, behind the words that moved there before. */
            memmove(argv + *rest, argv + *rest + 1, (size_t)(argc - *rest - 1) * sizeof *argv);
            argv[argc - 1] = word;
            end--;
        }
    }
    return result;
}

enum br_flags_result br_flags_read(const struct br_flag *flags, size_t count, void *target, const char *command,
                                   int argc, char **argv, int *rest, char why[BR_WHY_MAX])
{
    struct br_flags_syntax syntax = {flags, count, command, BR_FLAGS_GO};
    return br_flags_parse(&syntax, target, argc, argv, rest, why);
}

/* ------------------------------------------------------------------ help */

void br_flags_describe(const struct br_flags_syntax *syntax, struct br_blob *out)
{
    static const struct layout {
        const char *dashes, *separator;
        int name_end, text_start, text_end; /* columns */
    } layouts[] = {[BR_FLAGS_GO] = {"-", "=", 27, 28, 80}, [BR_FLAGS_GNU] = {"--", " ", 24, 26, 100}};
    const struct layout *layout = &layouts[syntax->style];
    for (size_t i = 0; i < syntax->count; i++) {
        const struct br_flag *flag = &syntax->flags[i];
        size_t start = out->size;
        if (flag->kind == BR_FLAG_HEADING) {
            br_blob_printf(out, "%s\n", flag->name);
            continue;
        }
        br_blob_printf(out, "  %s%s", layout->dashes, flag->name);
        if (flag->argument != NULL)
            br_blob_printf(out, "%s%s", layout->separator, flag->argument);
        int used = (int)(out->size - start);
        bool fits = used <= layout->name_end;
        br_blob_printf(out, "%s%*s", fits ? "" : "\n", layout->text_start - (fits ? used : 0), "");
        br_word_wrap(out, flag->help, layout->text_start, (size_t)(layout->text_end - layout->text_start));
    }
}

void br_flags_help(const struct br_flag *flags, size_t count, struct br_blob *out)
{
    br_flags_describe(&(struct br_flags_syntax){flags, count, NULL, BR_FLAGS_GO}, out);
}
