package core

// #include "cipher/entropy.c"
// #include "cipher/openssl.c"
// #include "cipher/pem.c"
// #include "cipher/revocation.c"
// #include "cipher/tls.c"
// #include "cipher/x509.c"
// #include "driver/thread/trust.c"
// #include "driver/uv/tls_warnings.c"
import "C"
