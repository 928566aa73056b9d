/*
 * A group's invitation, from which each host issues its own certificate (decision 0132). The chain has four links:
 *
 *     the CA
 *     the group's CA   its key is derived from the CA's, and never stored. Its CRL ends the group
 *     the invitation   may issue only names that end in .GROUP.DOMAIN
 *     the host
 *
 * Members take a CRL from any intermediate directly below the CA. So the invitation, one link lower, revokes nothing.
 * Functions that return an int return 0, or an error with a sentence in `why`.
 */
#ifndef BR_AGENT_INVITATION_GROUP_H
#define BR_AGENT_INVITATION_GROUP_H

#include "agent/invitation/issue.h"
#include "agent/invitation/line.h"

/* Appends to `pem` the certificates and the key of the group's CA, and the CRL that ends the group. */
int br_group_make_authority(const char *group, const char *ca_file, const char *ca_key_file, struct br_blob *pem,
                            char why[BR_WHY_MAX]);

/* Is this certificate in DER one of the CA of the invitation's group? */
bool br_group_is_authority(const struct br_invitation *invitation, struct bruit_bytes certificate);

/*
 * Sets the `name` of a group's invitation to HOST.GROUP, or to `host` if that ends in the group. A name that
 * `is_setting` must end so, because the agent will use the setting. Does nothing to the invitation of one host.
 */
int br_group_name_host(struct br_invitation *invitation, const char *host, bool is_setting, char why[BR_WHY_MAX]);

/* Makes a key for `name`. `out` is the invitation of that host, and borrows from `group`. Release it in any case. */
int br_group_issue_host(const struct br_invitation *group, struct br_invitation *out, char why[BR_WHY_MAX]);

#endif
