/* Loads libmicrohttpd; see library.h. */
#include "agent/http/library.h"

#include "base/loader/library.h"
#include "text/why.h"

/* clang-format off */
#define FUNCTIONS(X)                                                                                          \
    X(start_daemon) X(stop_daemon) X(get_daemon_info) X(run) X(get_timeout) X(add_connection)                 \
    X(get_connection_info) X(lookup_connection_value) X(get_connection_values) X(suspend_connection)          \
    X(resume_connection) X(create_response_from_buffer) X(create_response_from_callback) X(add_response_header) \
    X(queue_response) X(destroy_response) X(set_connection_value)
/* clang-format on */

struct br_mhd br_mhd;

int br_mhd_load(char why[BR_WHY_MAX])
{
#ifdef BRUIT_LEAN
    return br_why(why, BRUIT_ENOSYS,
                  "this lean build of bruit has no HTTP server: use the full static program or the Debian package");
#else
    struct br_library library = BR_LIBRARY_OPEN(BR_MHD_FILE);
#define BIND(name) BR_LIBRARY_BIND(library, br_mhd.name, MHD_##name)
    FUNCTIONS(BIND)
    if (library.failed)
        return br_why(why, BRUIT_ENOSYS, "the HTTP server needs %s. The loader says: %s",
                      BR_LIBRARY_MISSING(BR_MHD_FILE, "libmicrohttpd12"), dlerror());
    return 0;
#endif
}
