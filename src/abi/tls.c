/* The entry points of <bruit/tls.h> that take a growing struct; see convert.h. */
#include "abi/convert.h"

#include <bruit/error.h>
#include <bruit/tls.h>

#include <string.h>

#define BR_SIZE_MIN_tls_options BR_SIZE_UP_TO(tls_options, is_renewed, bruit_time)

/* A larger struct may ask for a protection that this library lacks. */
static bool import_tls_options(struct bruit_tls_options *native, const struct bruit_tls_options *options, size_t size)
{
    *native = (struct bruit_tls_options){0};
    memcpy(native, options, br_abi_min(size, sizeof *native));
    return size >= BR_SIZE_MIN_tls_options && size <= sizeof *native;
}

const char *bruit_tls_check_sized(const struct bruit_tls_options *options, struct bruit_bytes name, size_t size)
{
    struct bruit_tls_options native;
    if (!import_tls_options(&native, options, size))
        return "the program was built for a newer release of libbruit";
    return bruit_tls_check(&native, name);
}

int bruit_tls_configure_sized(struct bruit_engine *engine, const struct bruit_tls_options *options, bruit_time now,
                              size_t size)
{
    struct bruit_tls_options native;
    return import_tls_options(&native, options, size) ? bruit_tls_configure(engine, &native, now) : BRUIT_EINVAL;
}

BR_ABI_OUTPUT_VOID(tls_status_get, tls_status, out, (const struct bruit_engine *engine, struct bruit_tls_status *out),
                   (engine, out))
