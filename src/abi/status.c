/* The entry points of <bruit/status.h> that take growing structs; see abi/convert.h. */
#include "abi/convert.h"

#include <bruit/status.h>

BR_ABI_DEFAULTS(status_options_default, status_options, options, (struct bruit_status_options * options), (options))

BR_ABI_PUBLIC(int, status_configure, (struct bruit_engine * engine, const struct bruit_status_options *options))
{
    struct bruit_status_options native;
    bruit_status_options_default(&native);
    return bruit_status_configure(engine, BR_ABI_IMPORT(status_options, &native, options));
}

BR_ABI_OUTPUT(int, status_get, status_info, out,
              (const struct bruit_engine *engine, bruit_node node, struct bruit_status_info *out), (engine, node, out))

BR_ABI_OUTPUT(bool, status_next, status_member, out,
              (const struct bruit_engine *engine, size_t *position, struct bruit_status_member *out),
              (engine, position, out))

BR_ABI_OUTPUT(int, status_find, status_member, out,
              (const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_status_member *out),
              (engine, name, out))

BR_ABI_OUTPUT(int, status_event, status_member, out, (const struct bruit_event *event, struct bruit_status_member *out),
              (event, out))

BR_ABI_OUTPUT_VOID(status_counts, status_counts, out,
                   (const struct bruit_engine *engine, struct bruit_status_counts *out), (engine, out))

BR_ABI_OUTPUT_VOID(reach_get, reach, out, (const struct bruit_engine *engine, struct bruit_reach *out), (engine, out))
