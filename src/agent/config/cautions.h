/*
 * Settings with which the agent starts although they are unsafe or have no effect. Each gets a warning at the start,
 * from `validate`, and from `bruit doctor`.
 */
#ifndef BR_AGENT_CONFIG_CAUTIONS_H
#define BR_AGENT_CONFIG_CAUTIONS_H

#include "agent/config/options.h"

/*
 * Warns that a setting has no effect, and keeps that in `options->ineffective`. `place` is its name with its file and
 * line, or the name again. `reason` is one or more whole sentences.
 */
void br_options_note_no_effect(struct br_options *options, const char *name, const char *place, const char *reason);

/* Does that for each option that needs another one, or another detector. Part of br_options_read(). */
void br_options_note_ineffective(struct br_options *options);

/* Whether other hosts may call the RPC without a token. br_options_check_rpc() must have succeeded. */
bool br_options_is_rpc_open(const struct br_options *options);

/* The format of the warning, for the address. */
#define BR_OPEN_RPC_WARNING                                                                                \
    "Every host that reaches the RPC at %s from a private or opened network may change all data and stop " \
    "this agent: set rpc_auth, or listen on 127.0.0.1"

/* For an address of HTTP that other hosts reach without a token or certificate: with -http-open, and without. */
#define BR_OPEN_HTTP_WARNING                                                                                        \
    "Every host that reaches %s from a private or opened network may read and change services and keys, without a " \
    "token: set http_token_file, or keep strangers out with a firewall"
#define BR_CLOSED_HTTP_WARNING "HTTP serves only clients on loopback until you set -http-token-file"

#endif
