/* The entry points of <bruit/direct.h> that take growing structs; see abi/convert.h. */
#include "abi/convert.h"

#include <bruit/direct.h>

BR_ABI_OUTPUT(bool, direct_next, direct_message, out,
              (struct bruit_engine * engine, struct bruit_direct_message *out, bruit_time now), (engine, out, now))
