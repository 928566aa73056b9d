/*
 * A scenario: a text file that describes a cluster and its faults.
 *
 * It has one statement a line, and `#` begins a comment. Settings describe the cluster. Lines with `at` cause an
 * action or state an expectation at a time. Lines with `never` state what must not happen. docs/simulator/scenarios.md
 * explains the language, and `bruit-sim run --language` prints all of it.
 *
 *     nodes 50
 *     loss 2%
 *     at 10s partition n0..n9 for 1m
 *     at 2m  expect one view within 1m
 *     never failed n20 from 3m
 *
 * The parser (parse.c and related files) creates a `struct br_scenario`, and run.h runs it. A file
 * is limited to 1 MiB and 10,000 statements.
 */
#ifndef BR_SIM_SCENARIO_SCRIPT_H
#define BR_SIM_SCENARIO_SCRIPT_H

#include "sim/scenario/timeouts.h"

#include <bruit/sim.h>

#define BR_SCENARIO_SIZE_MAX (1u << 20)
#define BR_SCENARIO_STATEMENTS_MAX 10000
#define BR_SCENARIO_GROUPS_MAX 32
#define BR_SCENARIO_TEXT_MAX 2048 /* what is thrown at a port, and metadata */
#define BR_SCENARIO_NAME_MAX 32   /* of groups, checks and trace records */
#define BR_SCENARIO_SERF_MAX 8
#define BR_SCENARIO_PARTIAL_MAX 8
#define BR_SET_ITEMS_MAX 12
#define BR_SCENARIO_KEYS_MAX 64 /* of the engine's configuration */
#define BR_SCENARIO_NODE_SETTINGS_MAX 256
#define BR_SCENARIO_LINK_KEYS_MAX 16

/* ------------------------------------------------------------------ which nodes */

enum br_set_kind {
    BR_SET_ALL,
    BR_SET_RANGE, /* n3, n3..n9: first, last */
    BR_SET_SHARE, /* 5%: some of all, drawn from the seed: first is in parts of a million */
    BR_SET_GROUP, /* first: its index */
    BR_SET_ZONE,  /* zone1: first */
};

struct br_set_item {
    enum br_set_kind kind;
    uint32_t first;
    uint32_t last;
};

/* Items from `but` on are taken away from those before. */
struct br_node_set {
    struct br_set_item items[BR_SET_ITEMS_MAX];
    uint32_t count;
    uint32_t but;
};

struct br_group {
    char name[BR_SCENARIO_NAME_MAX];
    struct br_node_set set;
    uint32_t line;
    uint32_t depth; /* of groups that are made of groups: at most 3 */
};

/* ------------------------------------------------------------------ statements */

enum br_verb {
    BR_ACT_START,
    BR_ACT_KILL,
    BR_ACT_RESTART,
    BR_ACT_JOIN,
    BR_ACT_SEED,
    BR_ACT_REPLACE,
    BR_ACT_LEAVE,
    BR_ACT_STOP,
    BR_ACT_PAUSE,
    BR_ACT_RESUME,
    BR_ACT_CPU,
    BR_ACT_STARVE,
    BR_ACT_CLOCK,
    BR_ACT_MOVE,
    BR_ACT_CLONE,
    BR_ACT_WIPE,
    BR_ACT_MEMORY,
    BR_ACT_BANDWIDTH,
    BR_ACT_PROXY,
    BR_ACT_FIREWALL,
    BR_ACT_FLUSH, /* firewall NODES forgets */
    BR_ACT_SUSPEND,
    BR_ACT_WALL,
    BR_ACT_RENEW, /* replace NODE, by a new one */
    BR_ACT_META,
    BR_ACT_KEY,
    BR_ACT_THROW,
    BR_ACT_FORGET,
    BR_ACT_WITHDRAW,
    BR_ACT_EVENT,
    BR_ACT_QUERY,
    BR_ACT_PUT,
    BR_ACT_PUBLISH,
    BR_ACT_KEEP,
    BR_ACT_JUDGE,
    BR_ACT_TLS,
    BR_ACT_CERTIFY,
    BR_ACT_TRUST,
    BR_ACT_REVOKE,
    BR_ACT_UNREVOKE,
    BR_ACT_RULE, /* cut, lose, delay, clog, duplicate, corrupt, mtu, partition */
    BR_ACT_HEAL,
    BR_ACT_NETWORK, /* the links are others from now on */
    BR_ACT_CALM,
    BR_ACT_DROP, /* one datagram */
    BR_EXPECT_ONE_VIEW,
    BR_EXPECT_STATE,
    BR_EXPECT_TRACE,
    BR_EXPECT_QUIET,
    BR_EXPECT_MEMORY,
    BR_EXPECT_DROP,
    BR_EXPECT_HEARD,
    BR_EXPECT_LISTED,
    BR_EXPECT_SERVICE,
    BR_EXPECT_VALUES,
    BR_EXPECT_MESSAGES,
    BR_EXPECT_GAP,
    BR_EXPECT_ANSWERED,
    BR_EXPECT_ACKNOWLEDGED,
    BR_EXPECT_REFUSED,
    BR_NEVER_CHANGE,
    BR_NEVER_TRACE,
};

enum br_join_how { BR_JOIN_ANY, BR_JOIN_ALONE, BR_JOIN_WHOM };
enum br_secret_how { BR_SECRET_ADD, BR_SECRET_USE, BR_SECRET_REMOVE };

/* What `expect NODES STATE` may ask for, besides the four states of enum bruit_state. */
enum br_expected_state {
    BR_STATE_UNKNOWN = 4,
    BR_STATE_GONE = 5, /* dead, left or unknown */
    BR_STATE_HERE = 6, /* alive or suspect */
};

struct br_statement {
    enum br_verb verb;
    uint32_t line;
    bruit_time at;     /* never: from */
    bruit_time until;  /* never only; BRUIT_NEVER: to the end */
    bruit_time within; /* expect: it may take this long */
    bruit_time stays;  /* and must then last this long */
    bruit_time over;   /* the nodes get their turns spread over this long */
    bruit_time length; /* undone after; 0: lasts */
    bruit_time after;  /* restart: how long it is down */
    bruit_time every;  /* done again after this, for `length` */
    struct br_node_set who;
    struct br_node_set whom; /* the other side; observers */
    bool has_whom;
    bool with_state; /* restart */
    bool new_addresses;
    bool is_public; /* SEED */
    bool if_absent; /* PUT, whose `text` is the key (`size` bytes) and then the value */
    bool resets;    /* FLUSH */
    bool prunes;    /* FORGET */
    bool unplugs;   /* RULE: sends of `who` fail too */
    bool sets_drift; /* CLOCK: it is no jump */
    bool freezes;   /* RULE: `who` are paused too */
    enum br_join_how join;
    enum br_secret_how key;
    struct bruit_sim_rule rule; /* RULE: all but its sets */
    struct bruit_sim_link link; /* NETWORK: only the setting `number` of it counts (br_link_copy) */
    bruit_time time; /* CPU: cost; STARVE: run; QUERY: timeout; KEEP; JUDGE: after; PUT: ttl; CERTIFY: validity */
    bruit_time stall;
    int64_t jump; /* CLOCK; WALL: its error */
    int32_t drift;
    uint8_t ack, ack_zones; /* PUT; `ack` 0: nobody waits for the result */
    uint32_t number; /* state, change bits, record id, drop reason, parts of a million, proxy, lifetime; DROP: which */
    uint64_t size;   /* bytes */
    uint8_t *text;   /* owned; `text_size` bytes */
    size_t text_size;
    char word[BR_SCENARIO_NAME_MAX]; /* what was asked for, for messages */
};

/* What `node NODES KEY VALUE` says, or `restart NODES with KEY VALUE`. */
struct br_node_setting {
    uint32_t line;
    struct br_node_set who;
    uint32_t key;              /* index into the engine's keys */
    struct bruit_config value; /* only that key of it counts */
    bool is_of_restart;        /* applies from the restart in its line on */
};

/* What `node NODES like serf` says. */
struct br_serf_nodes {
    uint32_t line;
    struct br_node_set who;
};

enum br_begin {
    BR_BEGIN_KNOWN, /* all run and know all */
    BR_BEGIN_ALONE, /* all run, and nobody knows another */
    BR_BEGIN_STOPPED,
};

/* A setting that has only a part of its effect. */
struct br_partial_setting {
    uint32_t line;
    const char *why; /* static */
};

struct br_scenario {
    struct bruit_sim_config config; /* seed, nodes, links, engine ... */
    struct bruit_sim_link across;   /* between different zones */
    bool has_across;
    bool in_rounds;
    enum br_begin begin;
    bruit_time length;     /* `for`; 0: until 10 s after the last statement has had its say */
    bool ends_when_decided;
    bruit_time settle;     /* `settle`: go on until all agree, and this much longer; 0: do not */
    bruit_time retry_join; /* a start that reached nobody asks again after this */
    uint64_t checks_off;   /* bits of enum br_check_id */
    uint32_t modules;      /* bits: see br_scenario_modules */
    uint32_t clones;       /* how many statements add a node: `clone`, and `replace` without `by` */
    uint8_t *added_zones;  /* of these nodes; owned */
    struct br_serf_nodes serf[BR_SCENARIO_SERF_MAX];
    uint32_t serf_count;
    struct br_node_set tied; /* their services are tied to their processes */
    struct br_node_set tagged; /* they have the tag `zone` */
    struct br_timeouts timeouts;
    char label[64];
    uint8_t keys[8][BRUIT_KEY_MAX];
    struct bruit_bytes key_bytes[8];
    uint32_t key_count;
    bool has_tls;      /* the nodes have certificates, even if they begin with TLS off */
    uint32_t tls_mode; /* at the start: enum bruit_tls_mode, and the index of br_scenario_tls_modes */
    bruit_time key_lifetime;
    struct br_group groups[BR_SCENARIO_GROUPS_MAX];
    uint32_t group_count;
    struct br_statement *statements; /* in the order of the file */
    uint32_t statement_count;
    uint32_t statement_capacity;
    uint64_t keys_set;      /* a bit for each key of the engine that a line sets for all nodes */
    uint32_t settings_line; /* the last one with a setting */
    uint32_t tied_line, tagged_line, across_line, settle_line; /* the last of each; 0: none */
    uint32_t status_timeout_line, grace_line;     /* the same */
    bool is_like_agent;
    struct br_partial_setting partial_settings[BR_SCENARIO_PARTIAL_MAX]; /* the first of those lines */
    uint32_t partial_count;                                        /* of all */
    bool is_unwatched; /* overrides the setting `watch` of each node, for a comparison with probes alone */
    struct br_node_setting *node_settings;
    uint32_t node_setting_count;
    char labels[8][64]; /* of node settings */
    uint32_t label_count;
};

struct br_scenario_error {
    uint32_t line; /* from 1; 0: of the file as a whole */
    char text[400];
};

/*
 * Reads the text. Returns 0 and a scenario for br_scenario_free(), or
 *   BRUIT_EFORMAT  a mistake: `error` says where, what was expected and what the nearest word is
 *   BRUIT_ENOMEM
 */
int br_scenario_parse(struct br_scenario **out, struct bruit_bytes text, struct br_scenario_error *error);
/* The same with `*seed`, unless NULL, in the place of the text's. Later is too late: it decides who is in a share. */
int br_scenario_parse_seeded(struct br_scenario **out, struct bruit_bytes text, const uint64_t *seed,
                             struct br_scenario_error *error);
void br_scenario_free(struct br_scenario *scenario);

/* The file's text, to be freed; NULL with a sentence in `error` (line 0). "-" is the standard input. */
char *br_scenario_read(const char *path, size_t *size, struct br_scenario_error *error);

/* Whether node `node` is in the set; who belongs to 5% of them depends on the seed. */
bool br_scenario_has(const struct br_scenario *scenario, const struct br_node_set *set, uint64_t seed,
                     uint32_t node);

/* Such a node has none of bruit's own modules, and does not watch. */
bool br_scenario_is_serf(const struct br_scenario *scenario, uint32_t node);

/* The engine's keys, for printing them: name and value of number `index`; false past the last. */
bool br_scenario_key(const struct bruit_config *config, size_t index, const char **name, char *value,
                     size_t value_size);
/* Copies key number `index` of `from`. */
void br_scenario_key_copy(struct bruit_config *to, const struct bruit_config *from, uint32_t index);

/* Copies setting number `index` of a link, as br_link_names() counts. */
void br_link_copy(struct bruit_sim_link *to, const struct bruit_sim_link *from, uint32_t index);

/* Over all processes of a scenario. Heartbeats count as more than SWIM, and the rule "rounds" as more than phi. */
struct br_config_range {
    struct bruit_config limits;  /* the largest value of each time and number */
    struct bruit_config weakest; /* the least ones, with a flag off if any has it off, and with the slowest gossip */
    bruit_time shortest_probe;   /* the least probe_interval but 0; 0 if nobody probes */
};

struct br_config_range br_scenario_config_range(const struct br_scenario *scenario);
/* Changes the two so that they cover `config` too. */
void br_scenario_widen(struct bruit_config *limits, struct bruit_config *weakest, const struct bruit_config *config);
/* NULL, or why the configuration that some node has after `*line` is not valid. */
const char *br_scenario_check_node_configs(const struct br_scenario *scenario, uint32_t *line);

/* One line for each statement of the language: `usage` NULL past the last. */
const char *br_scenario_usage(size_t index, const char **meaning);

/* The modules, by bit of br_scenario.modules. */
struct br_scenario_module {
    const char *name;
    const struct bruit_module *module;
    /* Takes back one record of what it stored; NULL: it stores nothing. */
    int (*load)(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value);
};
extern const struct br_scenario_module br_scenario_modules[];
extern const size_t br_scenario_module_count;

extern const char *const br_scenario_tls_modes[4];

bool br_scenario_carries(const struct br_scenario *scenario, const struct bruit_module *module);
/* What a process does with the service module; a replay does the same. */
enum br_offer_flag { BR_OFFER_WILL_JOIN = 1, BR_OFFER_TIED = 2, BR_OFFER_WITHDRAWN = 4 };
void br_scenario_offer(struct bruit_engine *engine, uint8_t flags, bruit_time now);

/* Hands a record of a disk to the module whose space it is in: 0, or its error. Nobody's: 0. */
int br_scenario_load(struct bruit_engine *engine, struct bruit_bytes space, struct bruit_bytes key,
                     struct bruit_bytes value);

/* The links between different zones. */
static inline const struct bruit_sim_link *br_scenario_across(const struct br_scenario *scenario)
{
    return scenario->has_across ? &scenario->across : &scenario->config.link;
}

/* The highest loss of the links in the settings. */
static inline uint32_t br_scenario_loss(const struct br_scenario *scenario)
{
    uint32_t within = scenario->config.link.loss, across = br_scenario_across(scenario)->loss;
    return within > across ? within : across;
}

/* When an action is over, or an expectation at the latest. A prohibition without `until` needs only to begin. */
static inline bruit_time br_statement_end(const struct br_statement *s)
{
    if (s->until != BRUIT_NEVER && s->until > s->at)
        return s->until;
    return s->at + s->over + s->after + s->length + s->within + s->stays;
}

#endif
