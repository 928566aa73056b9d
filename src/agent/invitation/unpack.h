/* Turns an invitation into the files of a member. It writes all of them or none, and replaces one only if asked. */
#ifndef BR_AGENT_INVITATION_UNPACK_H
#define BR_AGENT_INVITATION_UNPACK_H

#include "agent/config/options.h"
#include "agent/invitation/line.h"

#include <sys/types.h>

#define BR_MEMBER_TOKENS "tokens"

struct br_unpacking {
    const char *folder;               /* is made if its parent exists */
    const char *data_dir, *http_addr; /* settings to add, or NULL */
    const char *interface;            /* likewise */
    bool makes_token;                 /* a file of tokens that exists already is used as it is */
    bool replaces;                    /* the files that differ; the tokens, revocations and other settings stay */
    bool renews_token;                /* with `replaces`: the token named admin too */
    const char *remark;               /* a line for the head of a group's member.pem, or NULL */
    bool has_owner;                   /* the agent runs as another user, who must read the secrets */
    uid_t user;
    gid_t group;
};

enum br_unpacked {
    BR_UNPACKED_NOW = 0,
    BR_UNPACKED_BEFORE = 1, /* the folder has the files of this invitation, or of another for its group */
    BR_UNPACKED_OTHER = 2,  /* it has another certificate for this name and authority, which stays */
};

/* Returns enum br_unpacked, or an error with a sentence in `why`. A group's needs br_group_name_host() first. */
int br_invitation_unpack(const struct br_invitation *invitation, const struct br_unpacking *how, char why[BR_WHY_MAX]);

/* Returns 0, or with a sentence in `why` an error if an invitation would cut an agent with these options off. */
int br_invitation_check_options(const struct br_options *options, char why[BR_WHY_MAX]);

/* Opens a provider with the invitation's files, which proves that they work. Returns 0, or an error with a sentence. */
int br_invitation_try(const struct br_invitation *invitation, struct bruit_tls_provider *out, char why[BR_WHY_MAX]);

/*
 * Unpacks the invitation of -join-token or $BRUIT_JOIN_TOKEN, if there is one, into the data directory, where
 * br_options_merge() finds it. It removes the variable, which handlers would inherit. `flags` are only parsed.
 * A rehearsal writes nothing, and returns BR_INVITATION_IS_NEW where a start would unpack.
 */
#define BR_INVITATION_IS_NEW 1
int br_invitation_take_join_token(const struct br_options *flags, char why[BR_WHY_MAX]);

/* Makes a file that must not exist, with exactly this mode. Returns false with errno set, and then leaves no file. */
bool br_invitation_create_file(const char *path, struct bruit_bytes bytes, mode_t mode, uid_t user, gid_t group);

#endif
