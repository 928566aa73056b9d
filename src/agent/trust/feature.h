/* TLS between members in the agent: it gives the engine its certificates, and new ones when their files change. */
#ifndef BR_AGENT_TRUST_FEATURE_H
#define BR_AGENT_TRUST_FEATURE_H

#include "agent/core/agent.h"
#include "agent/trust/files.h"

extern const struct br_feature br_feature_trust;

/* Refuses a start that has lost the TLS of the last run. The sentence in `why` follows the feature's prefix. */
int br_trust_check_last_run(const struct br_options *options, char why[BR_WHY_MAX]);

/* The settings in force. NULL while TLS is off. */
const struct br_trust_settings *br_trust_settings_of(const struct br_agent *agent);

/* NULL while TLS is off. */
const struct bruit_tls_provider *br_trust_provider(const struct br_agent *agent);

/* The seconds until the first certificate of our chain expires, or 0. TLS must be on. */
uint64_t br_trust_seconds_left(const struct br_agent *agent);

/* Should a certificate of our chain have been renewed by now? TLS must be on. */
bool br_trust_is_due(const struct br_agent *agent);

/* Puts files in force that br_trust_files_read() has accepted. Returns 0, or an error with a sentence in `why`. */
int br_trust_apply(struct br_agent *agent, const struct br_trust_files *files, char why[BR_WHY_MAX]);

/* Are these the files and the pattern in force, with a lower mode? br_trust_apply() takes them even if expired. */
bool br_trust_is_step_back(const struct br_agent *agent, const struct br_trust_files *files);

/*
 * A reload has failed for the reason `why`. If `settings` are those in force, only the files are wrong: then it returns
 * true, and `stats` has the reason until a look finds good ones.
 */
bool br_trust_await_repair(struct br_agent *agent, const struct br_trust_settings *settings, const char *why);

/* Writes the map "tls" of `stats`, while TLS is on. */
void br_trust_write_stats(const struct br_agent *agent, struct br_blob *out);

/* judge.c: returns NULL, or why this agent does not bring the note into the cluster. TLS is on. */
struct br_tls_note;
const char *br_trust_judge_note(const struct br_agent *agent, const struct br_tls_note *note, bool is_restored);

/* `changed` hears when the signed tokens, or the CAs that they depend on, have changed. It must not call the engine. */
void br_trust_listen_for_tokens(struct br_agent *agent, void (*changed)(void *agent));

#define BR_TLS_IS_OFF "TLS between members is off on this agent: see docs/operating/certificates.md"

#endif
