/* Parses the settings of a scenario, which describe the cluster. The engine's keys and the links are in keys.c. */
#include "base/check.h"
#include "sim/scenario/check.h"
#include "sim/scenario/parts.h"

#include <bruit/bruit.h>

#include <stdlib.h>
#include <string.h>

static void set_nodes(struct br_words *w)
{
    w->scenario->config.nodes = (uint32_t)br_words_number(w, "nodes", 1, BRUIT_SIM_NODES_MAX);
}

static void set_seed(struct br_words *w)
{
    w->scenario->config.seed = br_words_number(w, "seed", 0, UINT64_MAX);
}

static void set_length(struct br_words *w)
{
    w->scenario->length = br_words_duration(w, "for");
    if (!w->failed && w->scenario->length == 0)
        br_words_fail(w, "a run lasts longer than nothing");
}

static void set_until(struct br_words *w)
{
    br_words_expect(w, "decided");
    w->scenario->ends_when_decided = true;
}

static void set_settle(struct br_words *w)
{
    w->scenario->settle = br_words_duration(w, "settle");
    w->scenario->settle_line = w->line;
}

static void set_begin(struct br_words *w)
{
    static const char *const words[] = {"known", "alone", "stopped"};
    w->scenario->begin = (enum br_begin)br_words_choice(w, "known, alone or stopped", words, 3);
}

static void finish_profile(struct br_scenario *scenario)
{
    struct bruit_config *engine = &scenario->config.engine;
    engine->compression = scenario->is_like_agent; /* it takes much of the time of a large run */
    if (scenario->is_like_agent) {
        engine->watch = BRUIT_WATCH_ON;
        engine->has_store = true;
    }
}

/* A profile replaces the whole engine: it stands before single keys. */
static void set_profile(struct br_words *w)
{
    static const char *const words[] = {"lan", "wan", "local"};
    struct bruit_config *engine = &w->scenario->config.engine;
    switch (br_words_choice(w, "lan, wan or local", words, 3)) {
    case 0: bruit_config_lan(engine); break;
    case 1: bruit_config_wan(engine); break;
    case 2: bruit_config_local(engine); break;
    default: return;
    }
    finish_profile(w->scenario);
    br_note_profile(w, false);
    w->set_by.profile = w->line;
}

/* As a profile does, this replaces the whole engine. */
static void set_like(struct br_words *w)
{
    br_words_expect(w, "agent");
    bruit_config_lan(&w->scenario->config.engine);
    w->scenario->is_like_agent = true;
    finish_profile(w->scenario);
    br_note_profile(w, true);
    w->scenario->modules = (1u << br_scenario_module_count) - 1;
}

static void set_zones(struct br_words *w)
{
    w->scenario->config.zones = (uint32_t)br_words_number(w, "zones", 1, BRUIT_SIM_ZONES_MAX);
}

static void set_tagged(struct br_words *w)
{
    br_words_nodes(w, &w->scenario->tagged);
    w->scenario->tagged_line = w->line;
}

static void set_across(struct br_words *w)
{
    const char *names[16];
    br_note_link(w, br_link_peek(w), true);
    if (!w->scenario->has_across)
        w->scenario->across = w->scenario->config.link;
    w->scenario->has_across = true;
    w->scenario->across_line = w->line;
    if (!br_read_link(w, &w->scenario->across))
        br_words_expected(w, "a setting of the links between zones", names, br_link_names(names, 16));
}

static void set_bandwidth(struct br_words *w)
{
    w->scenario->config.bandwidth_up = w->scenario->config.bandwidth_down = br_words_size(w, "bandwidth");
}

static void set_queue(struct br_words *w)
{
    uint64_t size = br_words_size(w, "queue");
    w->scenario->config.queue_max = size > UINT32_MAX ? UINT32_MAX : (uint32_t)size;
}

static void set_socket(struct br_words *w)
{
    uint64_t size = br_words_size(w, "socket");
    w->scenario->config.socket_max = size > UINT32_MAX ? UINT32_MAX : (uint32_t)size;
}

static void set_in_step(struct br_words *w)
{
    w->scenario->config.in_step = br_words_flag(w, "in_step");
}

static void set_in_rounds(struct br_words *w)
{
    w->scenario->in_rounds = br_words_flag(w, "in_rounds");
}

static void set_retry_join(struct br_words *w)
{
    w->scenario->retry_join = br_words_duration(w, "retry_join");
}

static void set_modules(struct br_words *w)
{
    const char *names[1 + 32] = {"none"}; /* `modules` has a bit for each */
    uint32_t modules = 0;
    for (size_t i = 0; i < br_scenario_module_count; i++)
        names[i + 1] = br_scenario_modules[i].name;
    do {
        size_t choice = br_words_choice(w, "none, status, kv or another module", names, br_scenario_module_count + 1);
        modules |= choice > 0 && choice <= br_scenario_module_count ? 1u << (choice - 1) : 0;
    } while (br_words_more(w));
    w->scenario->modules = modules;
    br_note_set(w, &w->set_by.modules);
    if (!w->failed && br_scenario_carries(w->scenario, &bruit_service_module) &&
        !(br_scenario_carries(w->scenario, &bruit_status_module) && br_scenario_carries(w->scenario, &bruit_kv_module)))
        br_words_fail(w, "services need two more modules: write \"modules status kv service\"");
}

static void set_tied(struct br_words *w)
{
    br_words_nodes(w, &w->scenario->tied);
    w->scenario->tied_line = w->line;
}

static bruit_time read_status_timeout(struct br_words *w, const char *name)
{
    w->scenario->status_timeout_line = w->line;
    return br_words_duration(w, name);
}

static void set_cut_off_timeout(struct br_words *w)
{
    w->scenario->timeouts.cut_off = read_status_timeout(w, "cut_off_timeout");
}

static void set_reconnect_timeout(struct br_words *w)
{
    w->scenario->timeouts.reconnect = read_status_timeout(w, "reconnect_timeout");
}

static void set_tombstone_timeout(struct br_words *w)
{
    w->scenario->timeouts.tombstone = read_status_timeout(w, "tombstone_timeout");
}

static void set_service_grace(struct br_words *w)
{
    w->scenario->timeouts.service_grace = br_words_duration(w, "service_grace");
    w->scenario->grace_line = w->line;
}

static void set_keys(struct br_words *w)
{
    struct br_scenario *scenario = w->scenario;
    do {
        if (scenario->key_count == 8) {
            br_words_fail(w, "a scenario has at most 8 keys");
            return;
        }
        uint8_t *key = scenario->keys[scenario->key_count];
        size_t size = br_words_hex(w, "a key of 16, 24 or 32 bytes in hex", key, BRUIT_KEY_MAX);
        if (!w->failed && size != 16 && size != 24 && size != 32)
            br_words_fail(w, "a key has 16, 24 or 32 bytes; this one has %zu", size);
        scenario->key_bytes[scenario->key_count++] = (struct bruit_bytes){key, size};
    } while (br_words_more(w));
}

static bool is_new_name(struct br_words *w, const char *name, size_t size)
{
    struct br_word word = {name, size, false};
    for (uint32_t i = 0; i < w->scenario->group_count; i++)
        if (strlen(w->scenario->groups[i].name) == size && memcmp(w->scenario->groups[i].name, name, size) == 0)
            return false;
    if (word.size == 3 && (memcmp(name, "all", 3) == 0 || memcmp(name, "but", 3) == 0))
        return false;
    if (size > 4 && memcmp(name, "zone", 4) == 0 && name[4] >= '0' && name[4] <= '9')
        return false;
    if (name[0] >= '0' && name[0] <= '9' && name[size - 1] == '%')
        return false;
    return !(name[0] == 'n' && size > 1 && name[1] >= '0' && name[1] <= '9');
}

static bool is_same_share(const struct br_node_set *a, const struct br_node_set *b)
{
    return a->count == 1 && b->count == 1 && a->items[0].kind == BR_SET_SHARE && b->items[0].kind == BR_SET_SHARE &&
           a->items[0].first == b->items[0].first;
}

/* group NAME NODES */
static void set_group(struct br_words *w)
{
    struct br_scenario *scenario = w->scenario;
    uint8_t name[BR_SCENARIO_NAME_MAX - 1];
    size_t size = br_words_text(w, "the name of a group", name, sizeof name);
    if (w->failed)
        return;
    if (size == 0 || memchr(name, ',', size) != NULL || !is_new_name(w, (const char *)name, size)) {
        br_words_fail(w, "a group needs a name of its own, without commas, and unlike all, n3, zone1 and 5%%");
        return;
    }
    if (scenario->group_count == BR_SCENARIO_GROUPS_MAX) {
        br_words_fail(w, "a scenario has at most %d groups", BR_SCENARIO_GROUPS_MAX);
        return;
    }
    struct br_group *group = &scenario->groups[scenario->group_count];
    br_words_nodes(w, &group->set);
    for (uint32_t i = 0; i < group->set.count; i++)
        if (group->set.items[i].kind == BR_SET_GROUP) {
            uint32_t depth = scenario->groups[group->set.items[i].first].depth + 1;
            group->depth = depth > group->depth ? depth : group->depth;
        }
    if (group->depth > 3) /* asking who is in one takes up to 12 times as long with each */
        br_words_fail(w, "groups of groups of groups are as far as it goes");
    uint32_t twin = 0;
    while (twin < scenario->group_count && !is_same_share(&scenario->groups[twin].set, &group->set))
        twin++;
    if (twin < scenario->group_count)
        br_note_partial(scenario, w->line, "equal shares are the same nodes; for others write \"20% but GROUP\"");
    memcpy(group->name, name, size);
    group->line = w->line;
    scenario->group_count++;
}

/* Users know these from the agent, where they stand beside the engine's keys. */
static void refuse_timeout(struct br_words *w)
{
    static const char *const names[] = {"cut_off_timeout", "reconnect_timeout", "tombstone_timeout", "service_grace"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (br_words_accept(w, names[i]))
            br_words_fail(w, "%s is the same for all nodes and the whole run; give it a line of its own", names[i]);
}

void br_read_node_setting(struct br_words *w, struct br_node_setting setting)
{
    struct br_scenario *scenario = w->scenario;
    const char *names[64];
    if (scenario->node_setting_count == BR_SCENARIO_NODE_SETTINGS_MAX) {
        br_words_fail(w, "a scenario has at most %d settings of single nodes", BR_SCENARIO_NODE_SETTINGS_MAX);
        return;
    }
    refuse_timeout(w);
    if (!br_read_key(w, &setting.value, &setting.key))
        br_words_expected(w, "a key of the engine's configuration", names, br_key_names(names, 64));
    if (w->failed)
        return;
    struct br_node_setting *more = realloc(scenario->node_settings, (scenario->node_setting_count + 1) * sizeof *more);
    if (more == NULL) {
        br_words_fail(w, "out of memory");
        return;
    }
    scenario->node_settings = more;
    more[scenario->node_setting_count++] = setting;
}

/* node NODES KEY VALUE */
static void set_node(struct br_words *w)
{
    struct br_node_setting setting = {.line = w->line};
    if (w->count == 2)
        br_words_fail(w, "\"nodes N\" sets how many nodes there are; \"node n3 KEY VALUE\" configures one");
    br_words_nodes(w, &setting.who);
    if (br_words_accept(w, "like"))
        br_read_like_serf(w, &setting.who);
    else
        br_read_node_setting(w, setting);
}

static void set_without(struct br_words *w)
{
    const char *names[BR_CHECK_COUNT];
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        names[i] = br_checks[i]->name;
    size_t check = br_words_choice(w, "the name of a check", names, BR_CHECK_COUNT);
    if (check < BR_CHECK_COUNT)
        w->scenario->checks_off |= UINT64_C(1) << check;
}

struct setting {
    const char *name;
    const char *usage;
    const char *meaning;
    void (*read)(struct br_words *w);
};

static const struct setting settings[] = {
    {"nodes", "nodes N", "how many; they are called n0, n1, ...", set_nodes},
    {"seed", "seed N", "of everything that is drawn", set_seed},
    {"for", "for D", "how long; else until 10 s after the last action, \"within\", \"stays\" or \"until\" is over",
     set_length},
    {"until", "until decided", "end early, once all actions are over and each expectation is met or has failed",
     set_until},
    {"settle", "settle D", "at the end, go on until all agree, and this much longer", set_settle},
    {"begin", "begin known|alone|stopped",
     "all know all (the default); each runs and knows nobody; nobody runs until it is started", set_begin},
    {"group", "group NAME NODES", "a name for nodes. NODES: n3, n3..n9, n1,n5, all, 5%, zone1, GROUP; all but n7",
     set_group},
    {"profile", "profile lan|wan|local", "the engine's configuration; stands before its single keys", set_profile},
    {"like", "like agent", "the agent's defaults, all its modules and a disk; stands before single keys", set_like},
    {"node", "node NODES KEY VALUE | like serf",
     "a key of the engine's configuration, for these alone; or they act as Serf", set_node},
    {"modules", "modules none | status event query coord kv service topic conflict keys owner direct aggregate",
     "what the engines carry; the default is status", set_modules},
    {"tied", "tied NODES", "their services are bound to their processes, and get no grace period", set_tied},
    {"cut_off_timeout", "cut_off_timeout D", "a minority fails reads for this long; the default is 15m",
     set_cut_off_timeout},
    {"reconnect_timeout", "reconnect_timeout D", "a failed member is forgotten after this; the default is 24h",
     set_reconnect_timeout},
    {"tombstone_timeout", "tombstone_timeout D", "the same for a member that has left", set_tombstone_timeout},
    {"service_grace", "service_grace D", "services keep their state for this long after a crash", set_service_grace},
    {"keys", "keys HEX ...", "the first one seals", set_keys},
    {"tls", "tls off|accept|send|require [lifetime D]",
     "each node has a certificate of ca1, and begins in this mode; D is of the datagram key", br_read_tls_setting},
    {"zones", "zones N", "the nodes are shared out to so many, in order", set_zones},
    {"tagged", "tagged NODES", "they start with the tag \"zone\", which tells the engines their zone", set_tagged},
    {"across", "across LINK-SETTING", "the links between different zones; stands behind the settings of all links",
     set_across},
    {"bandwidth", "bandwidth BYTES", "what each node can send, and take, in a second", set_bandwidth},
    {"queue", "queue BYTES", "what waits at most where bandwidth is short", set_queue},
    {"socket", "socket BYTES", "what waits at most for a node that is paused or slow", set_socket},
    {"in_step", "in_step yes|no", "all probe at the same instants", set_in_step},
    {"in_rounds", "in_rounds yes|no", "all gossip at the same instants, as in textbooks", set_in_rounds},
    {"retry_join", "retry_join D", "who could join nobody asks again after this; 0: does not", set_retry_join},
    {"without", "without CHECK", "switches off what is checked in every run", set_without},
};
#define SETTINGS (sizeof settings / sizeof settings[0])
const size_t br_setting_count = SETTINGS;

_Static_assert(SETTINGS <= sizeof((struct br_setting_lines *)0)->named / sizeof(uint32_t), "each needs its line");

/* The others add to what earlier lines have said, or note by themselves what they replace. */
static bool replaces_its_like(const struct setting *setting)
{
    void (*read)(struct br_words *w) = setting->read;
    return read != set_group && read != set_node && read != set_keys && read != set_without && read != set_across &&
           read != set_profile && read != set_modules;
}

bool br_read_setting(struct br_words *w)
{
    static const char *const none[] = {"known"};
    uint32_t key, link_key = br_link_peek(w);
    for (size_t i = 0; i < SETTINGS; i++)
        if (br_words_accept(w, settings[i].name)) {
            if (replaces_its_like(&settings[i]))
                br_note_set(w, &w->set_by.named[i]);
            settings[i].read(w);
            w->scenario->settings_line = w->line;
            br_words_end(w, none, 0);
            return true;
        }
    if (br_read_key(w, &w->scenario->config.engine, &key)) {
        br_note_set(w, &w->set_by.keys[key]);
        w->scenario->keys_set |= UINT64_C(1) << key;
    } else if (br_read_link(w, &w->scenario->config.link)) {
        br_note_link(w, link_key, false);
    } else {
        return false;
    }
    w->scenario->settings_line = w->line;
    br_words_end(w, none, 0);
    return true;
}

size_t br_setting_names(const char **names, size_t most)
{
    size_t count = 0;
    for (; count < SETTINGS && count < most; count++)
        names[count] = settings[count].name;
    return count;
}

const char *br_setting_usage(size_t index, const char **meaning)
{
    BR_ASSERT(index < SETTINGS);
    *meaning = settings[index].meaning;
    return settings[index].usage;
}
