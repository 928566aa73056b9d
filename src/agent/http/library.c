/* Loads libmicrohttpd; see library.h. */
#include "agent/http/library.h"

#include "driver/disk/library.h"
#include "text/why.h"

#define FUNCTION(name)                              \
    {                                               \
        "MHD_" #name, offsetof(struct br_mhd, name) \
    }

static const struct br_library_function functions[] = {
    FUNCTION(start_daemon),
    FUNCTION(stop_daemon),
    FUNCTION(get_daemon_info),
    FUNCTION(run),
    FUNCTION(get_timeout),
    FUNCTION(add_connection),
    FUNCTION(get_connection_info),
    FUNCTION(lookup_connection_value),
    FUNCTION(get_connection_values),
    FUNCTION(suspend_connection),
    FUNCTION(resume_connection),
    FUNCTION(create_response_from_buffer),
    FUNCTION(create_response_from_callback),
    FUNCTION(add_response_header),
    FUNCTION(queue_response),
    FUNCTION(destroy_response),
    {0},
};

struct br_mhd br_mhd;

int br_mhd_load(char why[BR_WHY_MAX])
{
#ifdef BRUIT_STATIC
    return br_why(
        why, BRUIT_ENOSYS,
        "this static build of bruit has no HTTP server: use the Debian package or build from source");
#endif
    br_mhd.library = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_LOCAL);
    if (!br_library_resolve(br_mhd.library, functions, &br_mhd))
        return br_why(
            why, BRUIT_ENOSYS,
            "the HTTP server needs libmicrohttpd (%s): install it (on Debian and Ubuntu: apt-get install "
            "libmicrohttpd12)",
            dlerror());
    return 0;
}
