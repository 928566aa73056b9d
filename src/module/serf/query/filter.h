/*
 * The filters of a query, which select the addressed members (docs/spec/wire/serf.md, section 7.3).
 *
 * A member has to pass all of them. They come from the network, so their number and the cost of matching are bounded.
 * As with Serf, nobody passes a filter that cannot be understood.
 */
#ifndef BR_MODULE_SERF_QUERY_FILTER_H
#define BR_MODULE_SERF_QUERY_FILTER_H

#include "base/pattern.h"
#include "codec/serf.h"

/* A query of Serf's 1,024 bytes has room for some 60 of the shortest. */
#define BR_FILTERS_MAX 64

/* What the filters of one query may cost a member, in steps of patterns times characters: about a millisecond. */
#define BR_FILTER_BUDGET 200000

/* What compiling an expression costs in the same unit, however short it is. */
#define BR_FILTER_READING 2000

struct br_filters {
    struct br_serf_filter items[BR_FILTERS_MAX];
    struct br_pattern *patterns[BR_FILTERS_MAX]; /* of tag filters */
    size_t count;
    size_t budget;
    const char *trouble; /* why nobody passes, a static sentence; or NULL */
};

/* Reads the filters of a query; its bytes are borrowed until br_filters_fini(). */
void br_filters_init(struct br_filters *filters, struct br_alloc *alloc, struct br_mp_list list,
                     size_t budget);
void br_filters_fini(struct br_filters *filters);

/* Does a member of this name and metadata pass? Without budget left, nobody does. */
bool br_filters_pass(struct br_filters *filters, struct bruit_bytes name, struct bruit_bytes meta);

#endif
