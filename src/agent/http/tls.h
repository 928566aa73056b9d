/*
 * The certificate of the HTTPS server, and the authorities of its clients.
 *
 * libmicrohttpd runs TLS with GnuTLS, but cannot change a certificate. So each new connection gets the newest
 * credentials from here, and holds them until it closes.
 */
#ifndef BR_AGENT_HTTP_TLS_H
#define BR_AGENT_HTTP_TLS_H

#include "agent/config/options.h"
#include "base/expiry.h"

#include <time.h>

/*
 * Older authorities issue RSA certificates whose key usage lacks digitalSignature. Go ignores that field, so Consul
 * serves with them. The last word lets GnuTLS do the same, for our own certificate only.
 */
#define BR_TLS_PRIORITIES \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-RSA:%SERVER_PRECEDENCE:%DEBUG_ALLOW_KEY_USAGE_VIOLATIONS"

struct br_tls;

/*
 * Reads the files of -https-cert-file, -https-key-file and -https-client-ca-file. After its first success it may run on
 * any thread. Returns 0, or an error with a sentence in `why`.
 */
int br_tls_load(struct br_tls **out, const struct br_options *options,
                struct br_config_files *files /* notes the paths */, char why[BR_WHY_MAX]);

/* Reads the files of `old` again, as br_tls_load() does. */
int br_tls_load_again(struct br_tls **out, const struct br_tls *old, char why[BR_WHY_MAX]);

/* A digest of the files as they were loaded, and of the same files as they are now. Both may run on any thread. */
uint64_t br_tls_digest(const struct br_tls *tls);
uint64_t br_tls_digest_now(const struct br_tls *tls);

/* The dates of the certificate's chain, and of that authority of clients which lasts longest. */
const struct br_expiry *br_tls_expiry(const struct br_tls *tls);

/* Returns 0, or BRUIT_EINVAL with a sentence if the certificate has expired or is not valid yet. */
int br_tls_check_dates(const struct br_tls *tls, char why[BR_WHY_MAX]);

/* Returns 0, or BRUIT_EINVAL with a sentence if a CRL among the authorities is damaged (crls.h). */
int br_tls_check_crls(const struct br_tls *tls, char why[BR_WHY_MAX]);

/* The time at which the certificate becomes valid. */
time_t br_tls_valid_from(const struct br_tls *tls);

/* Returns 0, or BRUIT_EINVAL with a sentence if a client within this process cannot complete a handshake. */
int br_tls_try_handshake(const struct br_tls *tls, char why[BR_WHY_MAX]);

/* Gives the credentials to a session before its handshake. Returns a new reference, or NULL without memory. */
struct br_tls *br_tls_attach(struct br_tls *tls, void *session);

/* Returns a new reference. */
struct br_tls *br_tls_hold(struct br_tls *tls);

/* Drops a reference, which may be NULL. */
void br_tls_release(struct br_tls *tls);

/* Whether a handshake succeeds only with a client certificate of the authorities. */
bool br_tls_verifies_clients(const struct br_tls *tls);

/* Whether both have the same authorities and CRLs for clients, or none. */
bool br_tls_has_same_clients(const struct br_tls *a, const struct br_tls *b);

/* Sends a short text past libmicrohttpd, after the handshake. A full socket loses it. */
void br_tls_send(void *session, struct bruit_bytes text);

#endif
