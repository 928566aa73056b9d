/* Short names for the provider on OpenSSL of <bruit/tls.h>. */
#ifndef BR_CIPHER_TLS_H
#define BR_CIPHER_TLS_H

#include <bruit/tls.h>

#define BR_TLS_ADMIN_URI BRUIT_TLS_ADMIN_URI
#define br_tls_pem bruit_tls_pem
#define br_tls_openssl bruit_tls_openssl
#define br_tls_openssl_renew bruit_tls_openssl_renew
#define br_tls_openssl_close bruit_tls_openssl_close

#endif
