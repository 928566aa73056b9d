/*
 * Every key and flag of Consul's agent, with bruit's answer to it; consul_keys.def has the rows. `bruit consul agent`
 * reads by this table, `bruit agent` recognises Consul's keys by it, and docs/reference/consul.md is generated from it.
 */
#ifndef BR_AGENT_CONFIG_CONSUL_KEYS_H
#define BR_AGENT_CONFIG_CONSUL_KEYS_H

#include "agent/config/file.h"

enum br_consul_answer {
    BR_CONSUL_SAME,
    BR_CONSUL_NEEDLESS,   /* one line of the log names all of these */
    BR_CONSUL_MISSED,     /* a client could miss its effect, so a warning says why, unless it has Consul's default */
    BR_CONSUL_REFUSED,    /* unless the value is false or empty */
    BR_CONSUL_REFUSED_IF, /* the same, under a condition that dropin/refusal.c checks */
    BR_CONSUL_OWN,        /* a key of `bruit agent` that Consul lacks */
};

enum br_consul_type {
    BR_CONSUL_TEXT,
    BR_CONSUL_NUMBER,
    BR_CONSUL_SWITCH,
    BR_CONSUL_DURATION,
    BR_CONSUL_LIST, /* of texts; those of all sources are joined */
    BR_CONSUL_MAP,  /* of texts; likewise */
    BR_CONSUL_BLOCKS,
    BR_CONSUL_ANY, /* the value is not looked into */
};

struct br_consul_key {
    /* Blanks separate several names. A dot leads into an object, and a final '*' matches any rest. */
    const char *keys, *flags;
    enum br_consul_type type;
    enum br_consul_answer answer;
    const char *initial; /* Consul's default, as a flag would give it; NULL if that is false or empty */
    const char *target;  /* the key of `bruit agent` that takes the value unchanged, or NULL */
    const char *text;    /* what it does, or why it is not needed or refused */
};

/* The row with this index, or NULL. */
const struct br_consul_key *br_consul_key_at(size_t index);

/* These return NULL for an unknown name. Keys match in any case. */
const struct br_consul_key *br_consul_key_find(const char *key);
const struct br_consul_key *br_consul_flag_find(const char *flag);

/* Whether `key` is an object with known keys, such as "ports". */
bool br_consul_key_is_group(const char *key);

/* Whether Consul knows the key, or a group of that name. */
bool br_consul_has_key(const char *key);

#define BR_CONSUL_NAME_MAX 96

/* Copies the next name of a row's list, and moves `names` past it. Returns false at the end. */
bool br_consul_next_name(const char **names, char out[BR_CONSUL_NAME_MAX]);

#define BR_CONSUL_POINTER "\"bruit consul agent\" takes Consul's files and flags"
#define BR_CONSUL_PAGE "docs/operating/from-consul.md"

#endif
