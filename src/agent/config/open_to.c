/* See open_to.h. */
#include "agent/config/open_to.h"

#include "base/check.h"
#include "codec/network/ranges.h"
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

int br_options_check_advertised(const struct br_options *options, char why[BR_WHY_MAX])
{
    struct bruit_cidr opened[BRUIT_OPEN_TO_MAX];
    if (br_options_is_encrypted(options) || options->keyring_file != NULL)
        return 0;
    int count = read_opened_ranges(options, opened, why);
    BR_ASSERT(count >= 0);
    const struct bruit_addr *addr = options->advertise_addr.size != 0 ? &options->advertise_addr : &options->bind_addr;
    return br_ranges_check_advertised(opened, (size_t)count, addr, why, BR_WHY_MAX);
}
