/* The entry point of <bruit/service.h> that takes a growing struct; see convert.h. */
#include "abi/convert.h"

#include <bruit/service.h>

#define BR_SIZE_MIN_service BR_SIZE_UP_TO(service, enable_tag_override, size_t)

/* `struct_size` alone is not enough: a program may have copied it from an instance of the library. */
int bruit_service_put_sized(struct bruit_engine *engine, const struct bruit_service *service, bruit_time now,
                            size_t size)
{
    struct bruit_service native = {0};
    return bruit_service_put(engine, br_abi_import(&native, sizeof native, service, BR_SIZE_MIN_service, size), now);
}
