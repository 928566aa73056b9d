/*
 * What `bruit consul agent` does beyond reading its settings: its files, its watches, and its refusal to run beside
 * Consul's servers. In `bruit agent` these features do nothing and hold no memory.
 */
#ifndef BR_AGENT_DROPIN_FEATURE_H
#define BR_AGENT_DROPIN_FEATURE_H

#include "agent/core/agent.h"

#include <limits.h>

extern const struct br_feature br_feature_dropin, br_feature_http_socket, br_feature_watches;

/*
 * folder.c: creates the log's folder, ours in data_dir and the first keyring. Call it before the start. Returns 0, or
 * an error with a sentence in agent->why.
 */
int br_dropin_prepare_folder(struct br_agent *agent);

/* folder.c: the first step of that. A rehearsal gets the same errors, and creates nothing. */
int br_dropin_create_folders(const struct br_options *options, char why[BR_WHY_MAX]);

/* Applies gossip_lan and the switches encrypt_verify_* to the engine's configuration. */
void br_dropin_read_gossip(const struct br_options *options, struct bruit_config *config);

/* folder.c: writes the path of a name in Consul's data_dir, and returns `out`. */
char *br_dropin_path(const struct br_agent *agent, const char *name, char out[PATH_MAX]);

/* socket.c: checks the path, group and mode of the HTTP socket. Returns 0, or an error with `why`. */
int br_http_socket_validate(const struct br_options *options, char why[BR_WHY_MAX]);

/* watch.c: checks that the handlers of the watches can run on this host. Returns 0, or an error with `why`. */
int br_watches_validate(const struct br_options *options, char why[BR_WHY_MAX]);

/*
 * Warns through `options` of Consul's settings that are not in force, and keeps those for `doctor`. They are
 * the agent's own options, or those of a reload, which get the running agent's tag for the datacenter.
 */
void br_dropin_note_unapplied(const struct br_agent *agent, struct br_options *options);

/* For `validate`: warns through `options` as this feature would at a start, and of a gossip_lan that would end it. */
void br_dropin_warn_like_start(struct br_options *options);

/* The keyring has changed, so `encrypt` may have lost its effect, or regained it. */
void br_dropin_note_keys(struct br_agent *agent);

/* The start can no longer fail. */
void br_dropin_note_start(struct br_agent *agent);

#endif
