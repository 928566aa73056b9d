/*
 * The provider of base/tls.h on OpenSSL's libssl, version 3 or 4, which is loaded when it is asked for.
 *
 * It speaks TLS 1.3 only, demands a certificate of both sides, and has neither tickets nor early data, since resumption
 * would skip the verification. It trusts only the authorities that it is given. Not public yet.
 */
#ifndef BR_CIPHER_TLS_H
#define BR_CIPHER_TLS_H

#include "base/tls.h"

/* A certificate with this URI is an administrator's, and may sign notes. */
#define BR_TLS_ADMIN_URI "urn:bruit:admin"

/* The contents of three files in PEM; borrowed for the call. */
struct br_tls_pem {
    struct bruit_bytes authorities;
    struct bruit_bytes certificate; /* ours, and then any intermediates */
    struct bruit_bytes key;         /* without a password */
};

/* Returns 0; or BRUIT_ENOSYS, BRUIT_EKEY or BRUIT_ENOMEM with a static sentence in *why. */
int br_tls_openssl(struct bruit_tls_provider *out, const struct br_tls_pem *pem, const char **why);
/* New sessions use these files. After an error the old ones stay in force. */
int br_tls_openssl_renew(struct bruit_tls_provider *provider, const struct br_tls_pem *pem, const char **why);
/* Free the engine first. */
void br_tls_openssl_close(struct bruit_tls_provider *provider);

#endif
