/* What the files of this folder share. */
#ifndef BR_AGENT_TRUST_STATE_H
#define BR_AGENT_TRUST_STATE_H

#include "agent/trust/feature.h"
#include "driver/uv/tls_warnings.h"

struct br_trust {
    struct bruit_tls_provider provider; /* without a context until TLS is first switched on */
    struct br_trust_settings *settings; /* likewise NULL */
    uint64_t digest;                    /* of the files that the provider has */
    uint64_t revision;                  /* counts the verdicts on files */
    struct br_tls_warnings warnings;
    void (*on_tokens)(void *agent);

    uv_timer_t look_timer;
    bool is_looking;
    uint64_t last_digest;     /* of the files at the last look */
    char failure[BR_WHY_MAX]; /* why they are not in force, or empty */
};

static inline struct br_trust *br_trust_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_trust);
}

/* Logs the warnings that are due, if TLS is on. */
void br_trust_warn(struct br_agent *agent);

/* poll.c: looks at the files in some seconds, and again and again while TLS is on. */
void br_trust_poll(struct br_agent *agent);

/* notes.c */
extern const struct br_rpc_command br_trust_commands[];
/* Puts the notes of -tls-notes-file in force. TLS must be on. */
void br_trust_take_notes_of_file(struct br_agent *agent, const struct br_trust_files *files);

#endif
