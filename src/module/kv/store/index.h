/* What the removal of a value does to the indexes of its siblings (index.c). */
#ifndef BR_MODULE_KV_STORE_INDEX_H
#define BR_MODULE_KV_STORE_INDEX_H

#include "module/kv/store/map.h"

/* The highest index of a stronger sibling that would fall without this value, or 0. */
uint64_t br_kv_store_upheld_index(const struct br_kv_store *s, uint32_t sibling);

#endif
