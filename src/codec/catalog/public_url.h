/* Finds what others may read of a URL: all but its user, password, query and fragment. */
#ifndef BR_CODEC_CATALOG_PUBLIC_URL_H
#define BR_CODEC_CATALOG_PUBLIC_URL_H

#include "base/bytes.h"

/* In the order in which they are shown. `mark` stands for what may be part of a password. */
struct br_public_url {
    struct bruit_bytes scheme, mark, rest;
    struct bruit_bytes
        host; /* with its port, as a client reads it. Not for showing: `rest` has it where that is safe */
};

/* `url` need not be valid or have a scheme. The parts point into it, or are static. */
struct br_public_url br_url_find_public(struct bruit_bytes url);

#endif
