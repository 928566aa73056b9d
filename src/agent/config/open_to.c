/* See open_to.h. */
#include "agent/config/open_to.h"

#include "codec/network/ranges.h"
#include "driver/uv/lookup.h"
#include "driver/uv/own.h"

void br_options_join_open_to(const struct br_options *options, struct br_blob *out)
{
    for (size_t i = 0; i < options->open_to.count; i++)
        br_blob_printf(out, "%s,", options->open_to.items[i]);
}

/* Returns as br_ranges_read(). */
static int read_opened_ranges(const struct br_options *options, struct bruit_cidr *out, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    br_options_join_open_to(options, &text);
    const struct bruit_sources sources = br_own_sources(NULL, br_blob_string(&text), false);
    int count = br_ranges_read(out, &sources, why, BR_WHY_MAX);
    br_blob_release(&text);
    return count;
}

int br_options_check_open_to(const struct br_options *options, char why[BR_WHY_MAX])
{
    for (size_t i = 0; i < options->open_to.count; i++) { /* one by one, so that the error can name its file */
        const char *ranges = options->open_to.items[i];
        if (br_ranges_read(NULL, &(struct bruit_sources){.open_to = ranges}, why, BR_WHY_MAX) < 0)
            return br_options_cite(options, ranges, BRUIT_EINVAL, why);
    }
    int count = read_opened_ranges(options, NULL, why);
    return count < 0 ? count : 0;
}

size_t br_options_literal_seeds(const struct br_options *options, struct bruit_addr out[BR_JOIN_ADDRESSES_MAX])
{
    const struct br_values *join = &options->join, *retry = &options->retry_join;
    size_t count = br_uv_literal_seeds(join->items, join->count, out, BR_JOIN_ADDRESSES_MAX);
    return count + br_uv_literal_seeds(retry->items, retry->count, out + count, BR_JOIN_ADDRESSES_MAX - count);
}

int br_options_check_advertised(const struct br_options *options, const struct bruit_addr *addr, char why[BR_WHY_MAX])
{
    struct bruit_cidr opened[BRUIT_OPEN_TO_MAX];
    int count = read_opened_ranges(options, opened, why); /* br_options_check_open_to() tells of a wrong range */
    return count < 0 ? 0 : br_ranges_check_advertised(opened, (size_t)count, addr, why, BR_WHY_MAX);
}
