/* Parses a scenario line by line, and checks at the end whether the lines fit together. */
#include "sim/scenario/parts.h"

#include <bruit/bruit.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "module/partition/remembered.h"
#include "sim/world/process.h"
#include "text/decode.h"
#include "text/file.h"

const struct br_scenario_module br_scenario_modules[] = {
    {"status", &bruit_status_module, br_remembered_load},
    {"event", &bruit_event_module, NULL},
    {"query", &bruit_query_module, NULL},
    {"coord", &bruit_coord_module, NULL},
    {"kv", &bruit_kv_module, bruit_kv_load},
    {"service", &bruit_service_module, NULL},
    {"topic", &bruit_topic_module, NULL},
    {"conflict", &bruit_conflict_module, NULL},
    {"keys", &bruit_keys_module, NULL},
    {"owner", &bruit_owner_module, NULL},
    {"direct", &bruit_direct_module, NULL},
    {"aggregate", &bruit_aggregate_module, NULL},
};
const size_t br_scenario_module_count = sizeof br_scenario_modules / sizeof br_scenario_modules[0];

bool br_scenario_carries(const struct br_scenario *scenario, const struct bruit_module *module)
{
    for (size_t i = 0; i < br_scenario_module_count; i++)
        if (br_scenario_modules[i].module == module)
            return scenario->modules >> i & 1u;
    return false;
}

int br_scenario_load(struct bruit_engine *engine, struct bruit_bytes space, struct bruit_bytes key,
                     struct bruit_bytes value)
{
    if (space.size == 3 && memcmp(space.data, "tls", 3) == 0)
        return bruit_tls_load(engine, key, value);
    for (size_t i = 0; i < br_scenario_module_count; i++) {
        const struct br_scenario_module *known = &br_scenario_modules[i];
        const char *name = known->module->name;
        if (known->load != NULL && space.size == strlen(name) && memcmp(space.data, name, space.size) == 0)
            return known->load(engine, key, value);
    }
    return 0;
}

/* ------------------------------------------------------------------ room for statements */

static struct br_statement *new_statement(struct br_words *w)
{
    struct br_scenario *scenario = w->scenario;
    if (scenario->statement_count == BR_SCENARIO_STATEMENTS_MAX) {
        br_words_fail(w, "a scenario has at most %d statements", BR_SCENARIO_STATEMENTS_MAX);
        return NULL;
    }
    if (scenario->statement_count == scenario->statement_capacity) {
        uint32_t capacity = scenario->statement_capacity == 0 ? 32 : 2 * scenario->statement_capacity;
        struct br_statement *more = realloc(scenario->statements, capacity * sizeof *more);
        if (more == NULL) {
            br_words_fail(w, "out of memory");
            return NULL;
        }
        scenario->statements = more;
        scenario->statement_capacity = capacity;
    }
    struct br_statement *s = &scenario->statements[scenario->statement_count++];
    *s = (struct br_statement){.line = w->line};
    return s;
}

/* ------------------------------------------------------------------ lines */

static void read_unknown(struct br_words *w)
{
    const char *names[128] = {"at", "never"};
    size_t count = 2;
    count += br_setting_names(names + count, 32);
    count += br_link_names(names + count, 16);
    count += br_key_names(names + count, 64);
    br_words_expected(w, "\"at\", \"never\" or a setting such as \"nodes\"", names, count);
}

static void read_at(struct br_words *w)
{
    struct br_statement *s = new_statement(w);
    if (s == NULL)
        return;
    s->at = br_words_duration(w, "at");
    if (br_words_accept(w, "expect"))
        br_read_expect(w, s);
    else
        br_read_act(w, s);
}

static void read_line(struct br_words *w)
{
    if (w->failed || w->count == 0)
        return;
    if (br_words_accept(w, "at")) {
        read_at(w);
    } else if (br_words_accept(w, "never")) {
        struct br_statement *s = new_statement(w);
        if (s != NULL)
            br_read_never(w, s);
    } else if (!br_read_setting(w)) {
        read_unknown(w);
    }
}

/* ------------------------------------------------------------------ what must fit together */

static bool check_set(struct br_scenario *scenario, const struct br_node_set *set, uint32_t line,
                      struct br_scenario_error *error)
{
    uint32_t known = scenario->config.nodes + scenario->clones;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct br_set_item *item = &set->items[i];
        if (item->kind == BR_SET_RANGE && item->last >= known) {
            error->line = line;
            (void)snprintf(error->text, sizeof error->text,
                           "there is no n%u: the nodes are n0 to n%u (\"nodes %u\" sets how many)",
                           (unsigned)item->last, (unsigned)(known - 1), (unsigned)scenario->config.nodes);
            return false;
        }
        if (item->kind == BR_SET_ZONE && item->first >= scenario->config.zones) {
            error->line = line;
            (void)snprintf(error->text, sizeof error->text, "there is no zone%u: the zones are zone0 to zone%u",
                           (unsigned)item->first, (unsigned)(scenario->config.zones - 1));
            return false;
        }
    }
    return true;
}

static bool check_sets(struct br_scenario *scenario, struct br_scenario_error *error)
{
    for (uint32_t i = 0; i < scenario->group_count; i++)
        if (!check_set(scenario, &scenario->groups[i].set, scenario->groups[i].line, error))
            return false;
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        if (!check_set(scenario, &scenario->node_settings[i].who, scenario->node_settings[i].line, error))
            return false;
    for (uint32_t i = 0; i < scenario->serf_count; i++)
        if (!check_set(scenario, &scenario->serf[i].who, scenario->serf[i].line, error))
            return false;
    if (!check_set(scenario, &scenario->tied, scenario->tied_line, error) ||
        !check_set(scenario, &scenario->tagged, scenario->tagged_line, error))
        return false;
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        if (!check_set(scenario, &s->who, s->line, error) || !check_set(scenario, &s->whom, s->line, error))
            return false;
    }
    return true;
}

static bool is_set_again(const struct br_scenario *scenario, uint32_t index, uint32_t node)
{
    for (uint32_t i = index + 1; i < scenario->node_setting_count; i++) {
        const struct br_node_setting *later = &scenario->node_settings[i];
        if (!later->is_of_restart && later->key == scenario->node_settings[index].key &&
            br_scenario_has(scenario, &later->who, scenario->config.seed, node))
            return true;
    }
    return false;
}

static bool is_made_serf_again(const struct br_scenario *scenario, uint32_t index, uint32_t node)
{
    for (uint32_t i = index + 1; i < scenario->serf_count; i++)
        if (br_scenario_has(scenario, &scenario->serf[i].who, scenario->config.seed, node))
            return true;
    return false;
}

static void refuse_if_unused(struct br_words *w, const struct br_node_set *set, uint32_t line, uint32_t index,
                             bool (*is_replaced)(const struct br_scenario *scenario, uint32_t index, uint32_t node))
{
    const struct br_scenario *scenario = w->scenario;
    bool is_empty = true;
    for (uint32_t node = 0; node < scenario->config.nodes + scenario->clones; node++) {
        if (!br_scenario_has(scenario, set, scenario->config.seed, node))
            continue;
        if (is_replaced == NULL || !is_replaced(scenario, index, node))
            return;
        is_empty = false;
    }
    br_refuse_idle(w, line,
                   is_empty ? "it names no node; a share is rounded, so write a larger one"
                            : "a later line sets the same for all its nodes; remove one of the two");
}

static void refuse_idle_settings(struct br_words *w)
{
    struct br_scenario *scenario = w->scenario;
    if (!br_scenario_carries(scenario, &bruit_status_module))
        br_refuse_idle(w, scenario->status_timeout_line,
                       "the nodes lack the module \"status\"; name it in \"modules\"");
    if (!br_scenario_carries(scenario, &bruit_service_module)) {
        static const char why[] = "there are no services without \"modules status kv service\"";
        br_refuse_idle(w, scenario->tied_line, why);
        br_refuse_idle(w, scenario->grace_line, why);
    } else {
        refuse_if_unused(w, &scenario->tied, scenario->tied_line, 0, NULL);
    }
    for (uint32_t i = 0; i < scenario->serf_count; i++)
        refuse_if_unused(w, &scenario->serf[i].who, scenario->serf[i].line, i, is_made_serf_again);
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        if (!scenario->node_settings[i].is_of_restart)
            refuse_if_unused(w, &scenario->node_settings[i].who, scenario->node_settings[i].line, i, is_set_again);
    refuse_if_unused(w, &scenario->tagged, scenario->tagged_line, 0, NULL);
    if (scenario->config.zones < 2)
        br_refuse_idle(w, scenario->across_line, "there is only one zone; \"zones N\" sets how many");
    br_note_late_links(w);
    if (scenario->settle == 0)
        br_refuse_idle(w, scenario->settle_line, "\"settle 0\" does not wait for agreement; write \"settle 1s\"");
}

/* The whole of it, as the world will see it. What the engine says of names and addresses is the world's to fill in. */
static bool check_config(struct br_scenario *scenario, struct br_scenario_error *error)
{
    struct bruit_sim_config config = scenario->config;
    const char *why = bruit_sim_config_check(&config);
    error->line = scenario->settings_line;
    if (why == NULL && scenario->has_across) {
        config.link = scenario->across;
        why = bruit_sim_config_check(&config);
    }
    if (why == NULL)
        why = br_scenario_check_node_configs(scenario, &error->line);
    if (why != NULL)
        (void)snprintf(error->text, sizeof error->text, "the settings up to here do not go together: %s", why);
    return why == NULL;
}

/* ------------------------------------------------------------------ the whole */

static struct br_scenario *new_scenario(void)
{
    struct br_scenario *scenario = calloc(1, sizeof *scenario);
    if (scenario == NULL)
        return NULL;
    bruit_sim_config_default(&scenario->config);
    scenario->config.nodes = 10;
    scenario->modules = 1;
    scenario->timeouts = br_timeouts_default();
    scenario->retry_join = BR_SIM_RETRY_JOIN;
    return scenario;
}

void br_scenario_free(struct br_scenario *scenario)
{
    if (scenario == NULL)
        return;
    for (uint32_t i = 0; i < scenario->statement_count; i++)
        free(scenario->statements[i].text);
    free(scenario->statements);
    free(scenario->node_settings);
    free(scenario->added_zones);
    free(scenario);
}

int br_scenario_parse_seeded(struct br_scenario **out, struct bruit_bytes text, const uint64_t *seed,
                             struct br_scenario_error *error)
{
    *error = (struct br_scenario_error){0};
    struct br_words *w = calloc(1, sizeof *w);
    struct br_scenario *scenario = new_scenario();
    bool ok = w != NULL && scenario != NULL;
    size_t at = 0;
    if (ok) {
        w->scenario = scenario;
        w->error = error;
    }
    if (ok && text.size > BR_SCENARIO_SIZE_MAX) {
        (void)snprintf(error->text, sizeof error->text, "a scenario has at most %u bytes", BR_SCENARIO_SIZE_MAX);
        ok = false;
    }
    while (ok && at < text.size) {
        const uint8_t *end = memchr(text.data + at, '\n', text.size - at);
        size_t size = end == NULL ? text.size - at : (size_t)(end - text.data) - at;
        w->line++;
        br_words_cut(w, (struct bruit_bytes){text.data + at, size});
        read_line(w);
        ok = !w->failed;
        at += size + 1;
    }
    if (ok && seed != NULL)
        scenario->config.seed = *seed;
    ok = ok && check_sets(scenario, error) && br_place_added_nodes(scenario) && check_config(scenario, error);
    if (ok)
        refuse_idle_settings(w);
    ok = ok && !w->failed;
    free(w);
    if (!ok) {
        br_scenario_free(scenario);
        return error->text[0] == 0 ? BRUIT_ENOMEM : BRUIT_EFORMAT;
    }
    *out = scenario;
    return 0;
}

int br_scenario_parse(struct br_scenario **out, struct bruit_bytes text, struct br_scenario_error *error)
{
    return br_scenario_parse_seeded(out, text, NULL, error);
}

char *br_scenario_read(const char *path, size_t *size, struct br_scenario_error *error)
{
    char why[BR_WHY_MAX];
    struct br_blob text = BR_BLOB_EMPTY;
    int code = strcmp(path, "-") == 0 ? br_read_descriptor(&text, STDIN_FILENO, BR_FILE_SIZE_MAX, "stdin", why)
                                      : br_await_text_file(&text, path, why);
    const char *problem = code != 0 ? why : br_text_decode(&text);
    *error = (struct br_scenario_error){0};
    *size = text.size;
    if (problem == NULL)
        return (char *)text.data;
    (void)snprintf(error->text, sizeof error->text, "cannot read it: %.*s", (int)sizeof error->text - 20, problem);
    br_blob_release(&text);
    return NULL;
}

/* ------------------------------------------------------------------ the language, for people */

const char *br_scenario_usage(size_t index, const char **meaning)
{
    static char line[160];
    if (index < br_setting_count)
        return br_setting_usage(index, meaning);
    index -= br_setting_count;
    for (size_t links = 0;; links++) {
        const char *usage = br_link_usage(links, meaning);
        if (usage != NULL && index-- == 0)
            return usage;
        if (usage == NULL)
            break;
    }
    if (index-- == 0) {
        *meaning = "a key of the engine's configuration; bruit-sim run prints all of them with their values";
        return "KEY VALUE";
    }
    if (index < br_forms_act_count) {
        *meaning = br_forms_act[index].meaning;
        (void)snprintf(line, sizeof line, "at T %s", br_forms_act[index].usage);
        return line;
    }
    index -= br_forms_act_count;
    if (index < br_forms_want_count) {
        *meaning = br_forms_want[index].meaning;
        return br_forms_want[index].usage;
    }
    return NULL;
}
