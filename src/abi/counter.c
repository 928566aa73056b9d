/* The entry point of <bruit/counter.h> that takes a growing struct; see abi/convert.h. */
#include "abi/convert.h"

#include <bruit/counter.h>

BR_ABI_PUBLIC(int, counter_reset,
              (struct bruit_engine * engine, struct bruit_bytes name, const struct bruit_kv_write *how,
               uint32_t *request, bruit_time now))
{
    struct bruit_kv_write native = {0};
    return bruit_counter_reset(engine, name, BR_ABI_IMPORT(kv_write, &native, how), request, now);
}
