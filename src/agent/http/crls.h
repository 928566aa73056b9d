/*
 * The CRLs among the authorities of HTTPS clients.
 *
 * Each one counts, whatever its dates and its signature: whoever can write the file decides on all clients anyway, and
 * a CRL that nobody has renewed must not let a revoked client back in.
 */
#ifndef BR_AGENT_HTTP_CRLS_H
#define BR_AGENT_HTTP_CRLS_H

#include "base/bytes.h"

#define BR_CRL_BEGIN "-----BEGIN X509 CRL"

/*
 * Puts the CRLs of a PEM text in force, after its certificates have been added to the `credentials` of GnuTLS.
 * Returns 0, BRUIT_ENOMEM, or BRUIT_EFORMAT if one is damaged; the others are then in force.
 */
int br_crls_apply(void *credentials, struct bruit_bytes text);

#endif
