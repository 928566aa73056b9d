/*
 * The folder with a CA's key, as `bruit init` makes it:
 *
 *     ca.pem, ca-key.pem   the CA
 *     cluster.json         the seeds and the pattern for invitations
 *     revocations.pem      each note that `bruit revoke` has given to an agent from here
 *     members/NAME.pem     the certificate of each invitation, for `bruit revoke -cert`
 */
#ifndef BR_CLI_AUTHORITY_H
#define BR_CLI_AUTHORITY_H

#include "agent/invitation/line.h"

#include <limits.h>
#include <sys/types.h>

#define BR_AUTHORITY_FOLDER "bruit-ca"
#define BR_AUTHORITY_CLUSTER "cluster.json"
#define BR_AUTHORITY_NOTES "revocations.pem"
#define BR_AUTHORITY_MEMBERS "members"

/* The defaults "ca.pem" and "ca-key.pem" mean those of BR_AUTHORITY_FOLDER, unless a ca-key.pem is here. */
const char *br_authority_find(const char *path);

/* The path of `name` in the folder of `file`. Returns `out`. */
const char *br_authority_beside(const char *file, const char *name, char out[PATH_MAX]);

/* Gives a new file to the owner of its folder, who could not use what sudo has written. */
void br_authority_give_to_owner(const char *path);

/* Adds the notes of the file at `path`, if there is one, to `list`. Returns 0, or an error with a sentence in `why`. */
int br_authority_read_notes(const char *path, struct br_blob *list, char why[BR_WHY_MAX]);

/*
 * Appends a note that an agent has accepted, below `comment`, and drops the notes that it replaces. A crash leaves the
 * old file or the new. Returns 0, or an error with a sentence in `why`.
 */
int br_authority_keep_note(const char *path, struct bruit_bytes note, const char *comment, char why[BR_WHY_MAX]);

#endif
