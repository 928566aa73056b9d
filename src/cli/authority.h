/*
 * The folder with a CA's key, as `bruit init` makes it:
 *
 *     ca.pem, ca-key.pem   the CA
 *     cluster.json         the seeds and the pattern for invitations
 *     revocations.pem      each note that `bruit revoke` has given to an agent from here
 *     members/NAME.pem     the certificate of each invitation and renewal, for `bruit revoke -cert`
 */
#ifndef BR_CLI_AUTHORITY_H
#define BR_CLI_AUTHORITY_H

#include "agent/invitation/line.h"
#include "agent/syntax/json.h"

#include <limits.h>
#include <sys/types.h>

#define BR_AUTHORITY_FOLDER "bruit-ca"
#define BR_AUTHORITY_CLUSTER "cluster.json"
#define BR_AUTHORITY_NOTES "revocations.pem"
#define BR_AUTHORITY_MEMBERS "members"

/* A thief renews as easily as the owner, so a short life would add only an outage (decision 0107). */
#define BR_INVITE_DAYS "3653"
#define BR_INVITE_DOMAIN "bruit.internal"

/* The defaults "ca.pem" and "ca-key.pem" mean those of BR_AUTHORITY_FOLDER, unless a ca-key.pem is here. */
const char *br_authority_find(const char *path);

/* The path of `name` in the folder of `file`. Returns `out`. */
const char *br_authority_beside(const char *file, const char *name, char out[PATH_MAX]);

/* Gives a new file to the owner of its folder, who could not use what sudo has written. */
void br_authority_give_to_owner(const char *path);

/*
 * Reads the cluster.json beside `key_file` into the zeroed `file`, whose root stays NULL if `bruit init` has not made
 * this CA. Returns 0, or an error with a sentence in `why`. Release `file` in any case.
 */
int br_authority_read_cluster(const char *key_file, struct br_json_file *file, char why[BR_WHY_MAX]);

/* `given` unless it is NULL, or else the domain of `cluster`, or the default. */
const char *br_authority_domain(const struct br_json_file *cluster, const char *given);

/*
 * Keeps a member's certificate beside `key_file`. A second one for a name becomes NAME~2.pem, because the first still
 * admits its holder. Returns 0 with the path in `record`, or an error with a sentence in `why` and an empty `record`.
 */
int br_authority_record(const char *key_file, const char *name, struct bruit_bytes pem, char record[PATH_MAX],
                        char why[BR_WHY_MAX]);

/* Adds the notes of the file at `path`, if there is one, to `list`. Returns 0, or an error with a sentence in `why`. */
int br_authority_read_notes(const char *path, struct br_blob *list, char why[BR_WHY_MAX]);

/*
 * Appends a note that an agent has accepted, below `comment`, and drops the notes that it replaces. A crash leaves the
 * old file or the new. Returns 0, or an error with a sentence in `why`.
 */
int br_authority_keep_note(const char *path, struct bruit_bytes note, const char *comment, char why[BR_WHY_MAX]);

#endif
