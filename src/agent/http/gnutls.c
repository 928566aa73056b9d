/* Loads GnuTLS; see gnutls.h. */
#include "agent/http/gnutls.h"

#include "agent/http/library.h"
#include "driver/disk/library.h"
#include "text/why.h"

/* clang-format off */
#define FUNCTION(name) {"gnutls_" #name, offsetof(struct br_gnutls, name)}
/* clang-format on */

struct br_gnutls br_gnutls;

int br_gnutls_load(char why[BR_WHY_MAX])
{
    const struct br_library_function functions[] = {
        FUNCTION(certificate_allocate_credentials),
        FUNCTION(certificate_free_credentials),
        FUNCTION(certificate_set_x509_key_mem),
        FUNCTION(certificate_set_x509_trust_mem),
        FUNCTION(certificate_get_trust_list),
        FUNCTION(certificate_server_set_request),
        FUNCTION(certificate_get_peers),
        FUNCTION(credentials_set),
        FUNCTION(init),
        FUNCTION(deinit),
        FUNCTION(priority_set_direct),
        FUNCTION(transport_set_int2),
        FUNCTION(transport_set_pull_function),
        FUNCTION(handshake),
        FUNCTION(handshake_get_last_in),
        FUNCTION(handshake_get_last_out),
        FUNCTION(protocol_get_version),
        FUNCTION(session_set_verify_cert2),
        FUNCTION(session_get_verify_cert_status),
        FUNCTION(alert_get),
        FUNCTION(alert_get_name),
        FUNCTION(alert_send),
        FUNCTION(record_send),
        FUNCTION(x509_crt_list_import2),
        FUNCTION(x509_crt_get_activation_time),
        FUNCTION(x509_crt_get_expiration_time),
        FUNCTION(x509_crt_check_issuer),
        FUNCTION(x509_crt_check_revocation),
        FUNCTION(x509_crt_deinit),
        FUNCTION(x509_crl_init),
        FUNCTION(x509_crl_import),
        FUNCTION(x509_crl_deinit),
        FUNCTION(x509_trust_list_add_crls),
        FUNCTION(x509_trust_list_remove_cas),
        FUNCTION(free),
        FUNCTION(strerror), /* last: it marks a complete table */
        {0},
    };
    if (br_gnutls.strerror != NULL)
        return 0;
    int error = br_mhd_load(why);
    if (error == 0 && !br_library_resolve(br_mhd.library, functions, &br_gnutls))
        return br_why(
            why, BRUIT_ENOSYS,
            "-https-addr needs a libmicrohttpd that was built with GnuTLS (%s): install your distribution's",
            dlerror());
    return error;
}
