/* Texts with blocks of base64 between "-----BEGIN LABEL-----" and "-----END LABEL-----" (RFC 7468). */
#ifndef BR_AGENT_INVITATION_PEM_H
#define BR_AGENT_INVITATION_PEM_H

#include "agent/invitation/line.h"

#define BR_PEM_CERTIFICATE "CERTIFICATE"
#define BR_PEM_KEY "PRIVATE KEY"
#define BR_PEM_NOTE "BRUIT NOTE"

/* Appends one block, or one for each item of a list. */
void br_pem_write(struct br_blob *out, const char *label, struct bruit_bytes content);
void br_pem_write_list(struct br_blob *out, const char *label, struct bruit_bytes list);

/*
 * Takes the next block with this label off `text`, with all that stands before it, and appends its bytes to `content`.
 * Returns 0, BRUIT_ENOENT if there is none, BRUIT_EFORMAT or BRUIT_ENOMEM.
 */
int br_pem_take(struct bruit_bytes *text, const char *label, struct br_blob *content);

/* Adds all blocks with this label to `list`. Returns 0, BRUIT_EFORMAT or BRUIT_ENOMEM. */
int br_pem_read_list(struct bruit_bytes text, const char *label, struct br_blob *list);

/* Adds the certificates of a file to `list`, as far as it is readable. */
void br_pem_read_certificates(const char *path, struct br_blob *list);

/*
 * Adds the notes of a file to `list`: blocks as `bruit revoke` collects them, or the one note of `bruit revoke -out`.
 * Returns 0, or an error with a sentence in `why`. Any other text is an error, because it may be a ban that got lost.
 */
int br_pem_read_notes(struct bruit_bytes text, const char *path, struct br_blob *list, char why[BR_WHY_MAX]);

#endif
