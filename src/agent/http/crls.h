/*
 * The CRLs among the authorities of HTTPS clients.
 *
 * Each one counts, whatever its dates: a CRL that nobody has renewed must not let a revoked client back in. Nor must a
 * damaged one, so its issuer then admits nobody. Whoever can write the file decides on all clients anyway, so the
 * signature serves only to find damage.
 */
#ifndef BR_AGENT_HTTP_CRLS_H
#define BR_AGENT_HTTP_CRLS_H

#include "base/bytes.h"

#define BR_CRL_LABEL "X509 CRL"

/*
 * Puts the CRLs of a PEM text in force, after its certificates have been added to the `credentials` of GnuTLS.
 * Returns 0, BRUIT_ENOMEM, or BRUIT_EFORMAT if one is damaged. The others are then in force, and the credentials trust
 * neither its issuer nor the CAs below that. If the issuer is not known, they trust no CA.
 */
int br_crls_apply(void *credentials, struct bruit_bytes text);

#endif
