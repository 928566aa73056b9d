/* The dates of a member's own chain, for the warnings of the agent and of the libraries. */
#ifndef BR_CIPHER_EXPIRY_H
#define BR_CIPHER_EXPIRY_H

#include "base/expiry.h"

#include <bruit/tls.h>

/* `provider` is one of bruit_tls_openssl(). */
struct br_expiry br_ssl_own_expiry(const struct bruit_tls_provider *provider);

#endif
