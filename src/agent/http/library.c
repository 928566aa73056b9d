/* Loads libmicrohttpd; see library.h. */
#include "agent/http/library.h"

#include "driver/disk/library.h"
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
#if defined(BRUIT_LEAN)
    return br_why(why, BRUIT_ENOSYS,
                  "this lean build of bruit has no HTTP server: use the full static program or the Debian package");
#elif defined(BRUIT_STATIC)
    (void)why;
#define LINK(name) BR_LIBRARY_LINK(br_mhd.name, MHD_##name)
    FUNCTIONS(LINK)
    return 0;
#else
#define ROW(name) {"MHD_" #name, offsetof(struct br_mhd, name)},
    static const struct br_library_function functions[] = {FUNCTIONS(ROW){0}};
    br_mhd.library = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_LOCAL);
    if (!br_library_resolve(br_mhd.library, functions, &br_mhd))
        return br_why(why, BRUIT_ENOSYS,
                      "the HTTP server needs libmicrohttpd (%s): install it (on Debian and Ubuntu: apt-get install "
                      "libmicrohttpd12)",
                      dlerror());
    return 0;
#endif
}
