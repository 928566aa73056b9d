/* Loads GnuTLS; see gnutls.h. */
#include "agent/http/gnutls.h"

#include "agent/http/library.h"
#include "base/loader/library.h"
#include "text/why.h"

/* `strerror` is last: it marks a complete table. */
/* clang-format off */
#define FUNCTIONS(X)                                                                                                 \
    X(certificate_allocate_credentials) X(certificate_free_credentials) X(certificate_set_x509_key_mem)              \
    X(certificate_set_x509_trust_mem) X(certificate_get_trust_list) X(certificate_server_set_request)                \
    X(certificate_get_peers) X(credentials_set) X(init) X(deinit) X(priority_set_direct) X(transport_set_int2)       \
    X(transport_set_pull_function) X(handshake) X(handshake_get_last_in) X(handshake_get_last_out)                   \
    X(protocol_get_version) X(session_set_verify_cert2) X(session_get_verify_cert_status) X(alert_get)               \
    X(alert_get_name) X(alert_send) X(record_send) X(x509_crt_list_import2) X(x509_crt_get_activation_time)          \
    X(x509_crt_get_expiration_time) X(x509_crt_check_issuer) X(x509_crt_check_revocation) X(x509_crt_deinit)         \
    X(x509_crl_init) X(x509_crl_import) X(x509_crl_deinit) X(x509_trust_list_add_crls) X(x509_trust_list_remove_cas) \
    X(x509_crt_get_raw_dn) X(x509_crl_check_issuer) X(x509_crl_verify) X(free) X(strerror)
/* clang-format on */

struct br_gnutls br_gnutls;

int br_gnutls_load(char why[BR_WHY_MAX])
{
    if (br_gnutls.strerror != NULL)
        return 0;
    int error = br_mhd_load(why);
#ifndef BRUIT_LEAN
    struct br_library library = BR_LIBRARY_OPEN(BR_MHD_FILE); /* whose GnuTLS it must be */
#define BIND(name) BR_LIBRARY_BIND(library, br_gnutls.name, gnutls_##name)
    FUNCTIONS(BIND)
    if (error == 0 && library.failed)
        return br_why(why, BRUIT_ENOSYS,
                      "-https-addr needs a libmicrohttpd that was built with GnuTLS (%s): install your distribution's",
                      dlerror());
#endif
    return error;
}
