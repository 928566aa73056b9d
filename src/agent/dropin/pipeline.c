/* See pipeline.h. Each step narrows or sorts a list, and the last may make a text. */
#include "agent/dropin/pipeline.h"

#include "agent/common/text.h"
#include "agent/config/network.h"
#include "agent/dropin/arithmetic.h"
#include "agent/syntax/hcl_text.h"
#include "base/pattern.h"

#include <ctype.h>
#include <stdlib.h>

#define STEP_WORDS_MAX 4
#define STEP_WORD_MAX 256
#define WORD_TOO_LONG "a text has at most %d bytes"

struct template_step {
    char words[STEP_WORDS_MAX][STEP_WORD_MAX]; /* the function and its arguments */
    size_t count;
    bool ends_with_text; /* in quotes, or from a variable */
};

/* ------------------------------------------------------------------ include and exclude */

static int matches_pattern(const char *text, const char *expression)
{
    struct br_alloc alloc;
    struct br_pattern *pattern;
    br_alloc_init(&alloc, NULL, 0);
    if (br_pattern_new(&pattern, &alloc, br_bytes_string(expression)) != 0)
        return BRUIT_EINVAL;
    bool is_match = br_pattern_matches(pattern, br_bytes_string(text));
    br_pattern_free(pattern);
    return is_match;
}

/* Consul takes an address to be in a network only if all of the address's own network is. */
static int matches_network(const struct br_interface *interface, const char *network)
{
    const char *slash = strchr(network, '/');
    int result = br_network_has(br_bytes_string(network), &interface->addr);
    unsigned long bits = slash == NULL ? 8ul * interface->addr.size : strtoul(slash + 1, NULL, 10);
    return result == 1 ? interface->prefix >= bits : result;
}

static int matches_choice(const struct br_interface *interface, const char *selector, const char *choice)
{
    char *end;
    if (br_word_is_one_of(selector, "flag|flags"))
        return br_interface_has_flag(interface, choice);
    if (br_word_is_one_of(selector, "rfc|rfcs"))
        return br_interface_is_of_rfc(interface, choice);
    if (strcmp(selector, "network") == 0)
        return matches_network(interface, choice);
    if (strcmp(selector, "size") == 0) {
        unsigned long bits = strtoul(choice, &end, 10);
        return end == choice || *end != 0 ? BRUIT_EINVAL : bits == interface->prefix;
    }
    if (strcmp(selector, "type") != 0 || !br_word_is_one_of(choice, "ip|ipv4|ipv6|unix"))
        return BRUIT_EINVAL;
    return strcmp(choice, "ip") == 0 || strcmp(choice, interface->addr.size == 4 ? "ipv4" : "ipv6") == 0;
}

/* Consul matches an address together with the size of its network, unless that has only this address. */
static int matches_address(const struct br_interface *interface, const char *expression)
{
    char text[BRUIT_ADDR_TEXT_MAX + 4];
    (void)br_addr_format_ip(&interface->addr, text);
    if (interface->prefix < 8u * interface->addr.size)
        (void)snprintf(text + strlen(text), 5, "/%u", interface->prefix % 1000);
    return matches_pattern(text, expression);
}

/*
 * Of several flags, Consul wants all those that an interface can have, or else one of those that an address can have.
 * So "forwardable|up" lets loopback pass. It takes "down" for no demand at all.
 */
static bool has_flags_as_in_consul(const struct br_interface *interface, char *flags)
{
    bool names_interface = false, has_all = true, has_any = false;
    while (flags != NULL) {
        const char *flag = strsep(&flags, "|");
        bool has_flag = br_interface_has_flag(interface, flag) == 1;
        if (br_word_is_one_of(flag, "up|down|broadcast|multicast|point-to-point|loopback")) {
            names_interface = true;
            has_all &= has_flag || strcmp(flag, "down") == 0;
        }
        has_any |= has_flag && br_word_is_one_of(flag, "loopback|forwardable|link-local unicast|global unicast");
    }
    return (names_interface && has_all) || has_any;
}

/* Returns 1, 0 or BRUIT_EINVAL. Of several choices one must hold, except of flags. */
static int matches_selector(const struct br_interface *interface, const char *selector, const char *value)
{
    char lower[STEP_WORD_MAX], text[STEP_WORD_MAX];
    if (strcmp(selector, "name") == 0)
        return matches_pattern(interface->name, value);
    if (strcmp(selector, "address") == 0)
        return matches_address(interface, value);
    bool has_any = false;
    for (size_t i = 0; i == 0 || value[i - 1] != 0; i++)
        lower[i] = text[i] = (char)tolower((unsigned char)value[i]);
    for (char *rest = text; rest != NULL;) {
        int result = matches_choice(interface, selector, strsep(&rest, "|"));
        if (result < 0)
            return result;
        has_any |= result == 1;
    }
    return br_word_is_one_of(selector, "flag|flags") ? has_flags_as_in_consul(interface, lower) : has_any;
}

/*
 * Appends to `kept` each of the items that passes, once for each choice that lets it pass. `separator` is "|", or "" if
 * the value is one choice. Returns false if `kept` is full.
 */
static bool keep_matches(const struct br_pipeline *pipeline, const struct template_step *step, const char *separator,
                         struct br_interfaces items, struct br_interfaces *kept)
{
    char choices[STEP_WORD_MAX];
    int wanted = strcmp(step->words[0], "include") == 0;
    memcpy(choices, step->words[2], sizeof choices);
    for (char *rest = choices; rest != NULL;) {
        const char *choice = strsep(&rest, separator);
        for (size_t i = 0; i < items.count; i++) {
            if (matches_selector(&items.items[i], step->words[1], choice) != wanted)
                continue;
            if (kept->count == br_pipeline_capacity(pipeline->host))
                return false;
            kept->items[kept->count++] = items.items[i];
        }
    }
    return true;
}

/*
 * For "A|B" of networks or RFCs, Consul filters the list once for A and once for B, and joins the results. So `include`
 * puts the addresses of A first, and `exclude` removes only those that are in both. Types go likewise, but address by
 * address.
 */
static int filter_list(struct br_pipeline *pipeline, const struct template_step *step)
{
    static const struct br_interface sample = {.addr.size = 4};
    const char *selector = step->words[1];
    const char *separator = br_word_is_one_of(selector, "network|rfc|rfcs|type") ? "|" : "";
    size_t at_once = strcmp(selector, "type") == 0 ? 1 : pipeline->list.count;
    bool fits = true;
    if (matches_selector(&sample, selector, step->words[2]) < 0)
        return br_why(pipeline->why, BRUIT_EINVAL,
                      "cannot %s \"%s\" \"%s\": choose by name, address, network, type, flags, rfc or size",
                      step->words[0], selector, step->words[2]);
    struct br_interfaces kept = {calloc(br_pipeline_capacity(pipeline->host), sizeof *kept.items), 0};
    if (kept.items == NULL)
        return br_why(pipeline->why, BRUIT_ENOMEM, "out of memory");
    for (size_t i = 0; fits && i < pipeline->list.count; i += at_once)
        fits =
            keep_matches(pipeline, step, separator, (struct br_interfaces){&pipeline->list.items[i], at_once}, &kept);
    free(pipeline->list.items);
    pipeline->list = kept;
    return fits ? 0 : br_why(pipeline->why, BRUIT_EINVAL, "too many choices repeat the same addresses");
}

/* ------------------------------------------------------------------ order */

#define NO_ORDER INT32_MIN

static int compare_by(const struct br_interface *a, const struct br_interface *b, const char *key)
{
    if (strcmp(key, "default") == 0)
        return b->is_default - a->is_default;
    if (strcmp(key, "type") == 0)
        return a->addr.size - b->addr.size;
    if (strcmp(key, "size") == 0) /* the larger network first */
        return a->addr.size != b->addr.size ? 0 : (int)a->prefix - (int)b->prefix;
    if (strcmp(key, "private") == 0 && a->addr.size != b->addr.size) /* Consul then looks at `a` only */
        return -br_interface_is_of_rfc(a, "6890");
    if (strcmp(key, "private") == 0)
        return br_interface_is_of_rfc(b, "6890") - br_interface_is_of_rfc(a, "6890");
    if (strcmp(key, "address") == 0)
        return a->addr.size != b->addr.size ? 0 : memcmp(a->addr.ip, b->addr.ip, a->addr.size);
    return strcmp(key, "name") == 0 ? strcmp(a->name, b->name) : NO_ORDER;
}

/* `keys` is like "default,-size". Returns NO_ORDER if any of them is unknown. */
static int compare_interfaces(const struct br_interface *a, const struct br_interface *b, const char *keys)
{
    char text[STEP_WORD_MAX];
    int first = 0;
    (void)snprintf(text, sizeof text, "%s", keys);
    for (char *rest = text; rest != NULL;) {
        char *key = strsep(&rest, ",");
        key += strspn(key, " ");
        int order = compare_by(a, b, key + (*key == '-' || *key == '+'));
        if (order == NO_ORDER)
            return order;
        first = first != 0 ? first : *key == '-' ? -order : order;
    }
    return first;
}

/*
 * By insertion. In a list of up to twelve, the Go of Consul 1.7.3 first compares items that are six apart, which
 * decides the order of equal addresses. In a longer list that order is not followed.
 */
static int sort_list(struct br_pipeline *pipeline, const struct template_step *step)
{
    static const struct br_interface sample = {.addr.size = 4};
    struct br_interface *items = pipeline->list.items;
    if (compare_interfaces(&sample, &sample, step->words[1]) == NO_ORDER)
        return br_why(pipeline->why, BRUIT_EINVAL,
                      "cannot sort by \"%s\": write default, type, size, private, address or name", step->words[1]);
    for (size_t i = 6; pipeline->list.count <= 12 && i < pipeline->list.count; i++) {
        struct br_interface moved = items[i];
        if (compare_interfaces(&moved, &items[i - 6], step->words[1]) < 0) {
            items[i] = items[i - 6];
            items[i - 6] = moved;
        }
    }
    for (size_t i = 1; i < pipeline->list.count; i++) {
        struct br_interface moved = items[i];
        size_t place = i;
        for (; place > 0 && compare_interfaces(&moved, &items[place - 1], step->words[1]) < 0; place--)
            items[place] = items[place - 1];
        items[place] = moved;
    }
    return 0;
}

static int drop_repeats(struct br_pipeline *pipeline, const struct template_step *step)
{
    struct br_interfaces *list = &pipeline->list;
    bool is_by_name = strcmp(step->words[1], "name") == 0;
    size_t kept = 0;
    if (!is_by_name && strcmp(step->words[1], "address") != 0)
        return br_why(pipeline->why, BRUIT_EINVAL, "unique takes \"name\" or \"address\"");
    for (size_t i = 0; i < list->count; i++)
        if (kept == 0 || (is_by_name ? strcmp(list->items[kept - 1].name, list->items[i].name) != 0
                                     : !br_addr_equal(&list->items[kept - 1].addr, &list->items[i].addr)))
            list->items[kept++] = list->items[i];
    list->count = kept;
    return 0;
}

/* limit keeps the first addresses. offset drops them, or keeps the last ones if it is negative. */
static int cut_list(struct br_pipeline *pipeline, const struct template_step *step)
{
    struct br_interfaces *list = &pipeline->list;
    char *end;
    bool is_limit = strcmp(step->words[0], "limit") == 0;
    long number = strtol(step->words[1], &end, 10), count = (long)list->count;
    if (end == step->words[1] || *end != 0 || (is_limit && number < 0))
        return br_why(pipeline->why, BRUIT_EINVAL, "%s takes a whole number", step->words[0]);
    number = number > count ? count : number < -count ? 0 : number < 0 ? count + number : number;
    list->count = (size_t)(is_limit ? number : count - number);
    memmove(list->items, list->items + (is_limit ? 0 : number), list->count * sizeof *list->items);
    return 0;
}

static int calculate_list(struct br_pipeline *pipeline, const struct template_step *step)
{
    for (size_t i = 0; i < pipeline->list.count; i++)
        if (!br_interface_calculate(&pipeline->list.items[i], step->words[1], step->words[2]))
            return br_why(pipeline->why, BRUIT_EINVAL,
                          "math takes \"address\" or \"network\" and a number with a sign, or \"mask\" and its bits");
    return 0;
}

/* ------------------------------------------------------------------ the first and the last step */

static int write_attributes(struct br_pipeline *pipeline, const struct template_step *step)
{
    static const struct br_interface sample = {.addr.size = 4};
    struct bruit_addr addr;
    bool is_name = strcmp(step->words[1], "name") == 0, is_join = strcmp(step->words[0], "join") == 0;
    if (!is_name && !br_interface_attribute(&sample, step->words[1], &addr))
        return br_why(pipeline->why, BRUIT_EINVAL, "%s takes address, name, network, first_usable or last_usable",
                      step->words[0]);
    for (size_t i = 0; i < pipeline->list.count && (is_join || i == 0); i++) {
        (void)br_interface_attribute(&pipeline->list.items[i], step->words[1], &addr); /* false for the name */
        br_blob_printf(pipeline->out, "%s%s", i == 0 ? "" : step->words[2],
                       is_name ? pipeline->list.items[i].name : BR_IP_TEXT(addr));
    }
    pipeline->state = BR_PIPELINE_TEXT;
    return 0;
}

static int list_interfaces(struct br_pipeline *pipeline, const struct template_step *step)
{
    bool only_default = strcmp(step->words[0], "GetDefaultInterfaces") == 0;
    pipeline->list.count = 0;
    for (size_t i = 0; i < pipeline->host->count; i++)
        if (!only_default || pipeline->host->items[i].is_default)
            pipeline->list.items[pipeline->list.count++] = pipeline->host->items[i];
    pipeline->state = BR_PIPELINE_LIST;
    return 0;
}

#define USABLE "GetAllInterfaces | include `flags` `forwardable` | include `flags` `up` | sort `default,type,size` | "
#define FIRST " | attr `address` }}"
#define EVERY " | join `address` ` ` }}"

/* For all addresses, Consul takes interfaces that are down too, and does not put the default one first. */
#define FORWARDABLE "GetAllInterfaces | sort `type,size` | include `flags` `forwardable` | "

/* The name and its steps. */
static const char *const shorthands[][2] = {
    {"GetPrivateInterfaces", USABLE "include `rfc` `6890` }}"},
    {"GetPublicInterfaces", USABLE "exclude `rfc` `6890` }}"},
    {"GetPrivateIP", "GetPrivateInterfaces" FIRST},
    {"GetPublicIP", "GetPublicInterfaces" FIRST},
    {"GetPrivateIPs", FORWARDABLE "include `rfc` `6890`" EVERY},
    {"GetPublicIPs", FORWARDABLE "exclude `rfc` `6890`" EVERY},
    {"GetInterfaceIP", "include `flags` `forwardable` | sort `type,size`" FIRST},
    {"GetInterfaceIPs", "sort `type,size`" EVERY},
};

static int run_shorthand(struct br_pipeline *pipeline, const struct template_step *step)
{
    size_t i = 0;
    while (strcmp(shorthands[i][0], step->words[0]) != 0)
        i++;
    const char *text = shorthands[i][1];
    if (step->count == 2) {
        struct template_step by_name = {.words = {"include", "name"}, .count = 3};
        memcpy(by_name.words[2], step->words[1], STEP_WORD_MAX);
        (void)list_interfaces(pipeline, step);
        int error = filter_list(pipeline, &by_name);
        if (error != 0)
            return error;
    }
    return br_pipeline_run(pipeline, &text);
}

static const struct {
    const char *names;
    size_t argument_count;
    bool is_first;
    int (*run)(struct br_pipeline *pipeline, const struct template_step *step);
} template_functions[] = {
    {"GetAllInterfaces|GetDefaultInterfaces", 0, true, list_interfaces},
    {"GetPrivateInterfaces|GetPublicInterfaces|GetPrivateIP|GetPublicIP|GetPrivateIPs|GetPublicIPs", 0, true,
     run_shorthand},
    {"GetInterfaceIP|GetInterfaceIPs", 1, true, run_shorthand},
    {"include|exclude", 2, false, filter_list},
    {"sort", 1, false, sort_list},
    {"unique", 1, false, drop_repeats},
    {"limit|offset", 1, false, cut_list},
    {"math", 2, false, calculate_list},
    {"attr", 1, false, write_attributes},
    {"join", 2, false, write_attributes},
};

/* ------------------------------------------------------------------ syntax */

/* A dot names the variable of the innermost block. */
static const struct br_pipeline_variable *find_variable(const struct br_pipeline *pipeline, const char *name)
{
    const struct br_pipeline_variable *variable = pipeline->variables;
    while (variable != NULL && strcmp(name, ".") != 0 && !br_bytes_equal(variable->name, br_bytes_string(name)))
        variable = variable->outer;
    return variable;
}

static int load_list(struct br_pipeline *pipeline, const char *name)
{
    const struct br_pipeline_variable *variable = find_variable(pipeline, name);
    if (variable == NULL)
        return br_why(pipeline->why, BRUIT_EINVAL, "no with or range sets %s", name);
    memcpy(pipeline->list.items, variable->list.items, variable->list.count * sizeof *variable->list.items);
    pipeline->list.count = variable->list.count;
    pipeline->state = BR_PIPELINE_LIST;
    return 0;
}

static int run_step(struct br_pipeline *pipeline, struct template_step *step);

/* As in Go, the value of a step is the last argument of the next one. That argument may also stand in the step. */
static int take_last_argument(struct br_pipeline *pipeline, struct template_step *step)
{
    const char *last = step->words[step->count - 1];
    bool is_variable = !step->ends_with_text && (*last == '.' || *last == '$');
    if (is_variable || (!step->ends_with_text && step->count > 1 && strncmp(last, "Get", 3) == 0)) {
        struct template_step call = {.count = 1};
        if (pipeline->state != BR_PIPELINE_EMPTY)
            return br_why(pipeline->why, BRUIT_EINVAL, "%s must be in the first step", last);
        memcpy(call.words[0], last, STEP_WORD_MAX);
        step->count--;
        int error = is_variable ? load_list(pipeline, last) : run_step(pipeline, &call);
        if (error != 0)
            return error;
    }
    if (pipeline->state != BR_PIPELINE_TEXT || step->count == STEP_WORDS_MAX)
        return 0;
    if (pipeline->out->size >= STEP_WORD_MAX)
        return br_why(pipeline->why, BRUIT_EINVAL, WORD_TOO_LONG, STEP_WORD_MAX - 1);
    (void)snprintf(step->words[step->count++], STEP_WORD_MAX, "%s", br_blob_string(pipeline->out));
    br_blob_release(pipeline->out);
    pipeline->state = BR_PIPELINE_EMPTY;
    return 0;
}

static int run_step(struct br_pipeline *pipeline, struct template_step *step)
{
    const char *name = step->words[0];
    bool is_text = step->count == 1 && step->ends_with_text && pipeline->state == BR_PIPELINE_EMPTY;
    if (step->count > 0 && step->count <= STEP_WORDS_MAX) {
        int error = take_last_argument(pipeline, step);
        if (error != 0 || step->count == 0)
            return error;
    }
    for (size_t i = 0; i < sizeof template_functions / sizeof template_functions[0]; i++) {
        if (!br_word_is_one_of(name, template_functions[i].names))
            continue;
        if (step->count != template_functions[i].argument_count + 1)
            return br_why(pipeline->why, BRUIT_EINVAL, "%s takes %zu argument(s)", name,
                          template_functions[i].argument_count);
        if (pipeline->state != (template_functions[i].is_first ? BR_PIPELINE_EMPTY : BR_PIPELINE_LIST))
            return br_why(pipeline->why, BRUIT_EINVAL, "%s must %s", name,
                          template_functions[i].is_first ? "stand first" : "follow a list of interfaces");
        for (char *at = step->words[1]; !template_functions[i].is_first && *at != 0; at++)
            *at = (char)tolower((unsigned char)*at);
        return template_functions[i].run(pipeline, step);
    }
    if (is_text) {
        br_blob_text(pipeline->out, name);
        pipeline->state = BR_PIPELINE_TEXT;
        return 0;
    }
    return br_why(pipeline->why, BRUIT_EINVAL,
                  "the function \"%s\" is not known: write GetPrivateIP, GetInterfaceIP \"eth0\", or another "
                  "that docs/operating/from-consul.md lists",
                  name);
}

/* Reads a bare word, a "text" with Go's escapes, or a `text` without. Returns false if it is invalid or too long. */
static bool take_template_word(const char **at, char out[STEP_WORD_MAX])
{
    const char quote = **at;
    bool is_quoted = quote == '"' || quote == '`';
    struct br_blob word = BR_BLOB_EMPTY;
    *at += is_quoted;
    while (**at != 0 && (is_quoted ? **at != quote : strchr(BR_PIPELINE_BLANKS "|}\"`", **at) == NULL)) {
        bool is_escape = quote == '"' && **at == '\\';
        size_t size = is_escape ? br_hcl_escape_read(*at, &word) : 1;
        if (size == 0)
            break;
        if (!is_escape)
            br_blob_add(&word, br_bytes(*at, 1));
        *at += size;
    }
    bool fits = !word.failed && word.size + !is_quoted < STEP_WORD_MAX;
    (void)snprintf(out, STEP_WORD_MAX, "%s", br_blob_string(&word));
    br_blob_release(&word);
    return fits && (is_quoted ? **at == quote && *(*at)++ != 0 : out[0] != 0);
}

bool br_pipeline_is_end(const char *at)
{
    return strncmp(at + (*at == '-'), "}}", 2) == 0;
}

int br_pipeline_run(struct br_pipeline *pipeline, const char **at)
{
    for (;; (*at)++) {
        struct template_step step = {.count = 0};
        while (*(*at += strspn(*at, BR_PIPELINE_BLANKS)) != '|' && !br_pipeline_is_end(*at)) {
            char surplus[STEP_WORD_MAX], *word = step.count < STEP_WORDS_MAX ? step.words[step.count] : surplus;
            step.ends_with_text = **at == '"' || **at == '`';
            if (!take_template_word(at, word))
                return br_why(pipeline->why, BRUIT_EINVAL, "%s",
                              **at == '\\' ? "write a backslash as \\\\, or quote with ` instead of \""
                                           : "close each quote, and each {{ with }}");
            const struct br_pipeline_variable *variable = step.ends_with_text ? NULL : find_variable(pipeline, word);
            if (variable != NULL && variable->text != NULL) {
                step.ends_with_text = true;
                if (snprintf(word, STEP_WORD_MAX, "%s", variable->text) >= STEP_WORD_MAX)
                    return br_why(pipeline->why, BRUIT_EINVAL, WORD_TOO_LONG, STEP_WORD_MAX - 1);
            }
            step.count++;
        }
        int error = run_step(pipeline, &step);
        if (error != 0 || **at != '|')
            return error;
    }
}
