/* See ranges.h. */
#include "codec/network/ranges.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"

#include <string.h>

/* ::ffff:0:0/96, the range of mapped IPv4 addresses. */
static const uint8_t mapped_range[12] = {[10] = 0xff, [11] = 0xff};

/* A message shows this much of a text that is no range. */
#define SHOWN_RANGE_MAX 60

/* Returns the number that one to three digits write, or -1. */
static int read_prefix_length(const char *digits)
{
    int bits = 0;
    size_t count = 0;
    for (; count < 3 && digits[count] >= '0' && digits[count] <= '9'; count++)
        bits = 10 * bits + (digits[count] - '0');
    return count > 0 && digits[count] == 0 ? bits : -1;
}

int br_range_parse(struct bruit_cidr *out, struct bruit_bytes text)
{
    char ip[BRUIT_ADDR_TEXT_MAX + 4];
    struct bruit_addr addr;
    if (text.size == 0 || text.size >= sizeof ip || memchr(text.data, 0, text.size) != NULL)
        return BRUIT_EINVAL;
    memcpy(ip, text.data, text.size);
    ip[text.size] = 0;
    char *slash = strchr(ip, '/');
    if (slash != NULL)
        *slash = 0;
    if (br_addr_parse_ip(&addr, ip) != 0)
        return BRUIT_EINVAL;
    int bits = slash == NULL ? 8 * addr.size : read_prefix_length(slash + 1);
    if (bits < 0 || bits > 8 * addr.size)
        return BRUIT_EINVAL;
    *out = (struct bruit_cidr){.size = addr.size, .bits = (uint8_t)bits};
    memcpy(out->ip, addr.ip, addr.size);
    return 0;
}

static bool has_plain_address(const struct bruit_cidr *range, const struct bruit_addr *plain)
{
    BR_ASSERT_SLOW(range->bits <= 8 * range->size);
    uint32_t whole = range->bits / 8u, rest = range->bits % 8u;
    if (range->size != plain->size || memcmp(range->ip, plain->ip, whole) != 0)
        return false;
    return rest == 0 || ((range->ip[whole] ^ plain->ip[whole]) & 0xff00u >> rest) == 0;
}

bool br_ranges_have(const struct bruit_cidr *ranges, size_t count, const struct bruit_addr *addr)
{
    struct bruit_addr plain = br_addr_unmapped(addr);
    for (size_t i = 0; i < count; i++)
        if (has_plain_address(&ranges[i], &plain))
            return true;
    return false;
}

/* Each datagram is judged here, so these are comparisons and not a table of ranges. */
static bool is_private_ipv4(const uint8_t ip[4])
{
    uint32_t number = br_load_u32(ip);
    return ip[0] == 10 || ip[0] == 127 || ip[0] >= 240 || (ip[0] == 172 && (ip[1] & 0xf0) == 16) ||
           (ip[0] == 192 && ip[1] == 168) || (ip[0] == 100 && (ip[1] & 0xc0) == 64) || (ip[0] == 169 && ip[1] == 254) ||
           (ip[0] == 198 && (ip[1] & 0xfe) == 18) || number == 0;
}

bool br_ranges_is_private(const struct bruit_addr *addr)
{
    static const uint8_t zeros[15] = {0};
    const uint8_t *ip = addr->ip;
    if (addr->size != 16)
        return addr->size == 4 && is_private_ipv4(ip);
    if (memcmp(ip, mapped_range, sizeof mapped_range) == 0)
        return is_private_ipv4(ip + sizeof mapped_range);
    return (ip[0] & 0xfe) == 0xfc || (ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80) ||
           (memcmp(ip, zeros, sizeof zeros) == 0 && ip[15] <= 1);
}

/* An operator may copy a mapped address from the log of another program. As a range of IPv6, it would open nothing. */
static struct bruit_cidr unmap_range(struct bruit_cidr range)
{
    if (range.size != 16 || range.bits < 8 * sizeof mapped_range ||
        memcmp(range.ip, mapped_range, sizeof mapped_range) != 0)
        return range;
    struct bruit_cidr plain = {.size = 4, .bits = (uint8_t)(range.bits - 8 * sizeof mapped_range)};
    memcpy(plain.ip, range.ip + sizeof mapped_range, 4);
    return plain;
}

/* Takes the next word from a list with commas or blanks. At the end, the result is empty. */
static struct bruit_bytes take_listed_word(const char **list)
{
    static const char between[] = ", \t\r\n";
    while (**list != 0 && strchr(between, **list) != NULL)
        ++*list;
    const char *word = *list;
    while (strchr(between, **list) == NULL) /* it also finds the final zero */
        ++*list;
    return br_bytes(word, (size_t)(*list - word));
}

/* Adds the ranges of one text to the `count` that `out` has. Returns the new number, or BRUIT_EINVAL. */
static int read_range_list(struct bruit_cidr *out, int count, const char *list, const char *setting,
                           struct br_text *why)
{
    for (struct bruit_bytes text; list != NULL && (text = take_listed_word(&list)).size > 0;) {
        struct bruit_cidr range;
        if (count == BRUIT_OPEN_TO_MAX) {
            br_text_string(why, "open-to and " BRUIT_OPEN_TO_VARIABLE " may have 256 ranges in all: write larger ones");
            return BRUIT_EINVAL;
        }
        if (br_range_parse(&range, text) != 0) {
            br_text_string(why, setting);
            br_text_string(why, " has '");
            br_text_escaped(why, br_bytes(text.data, text.size < SHOWN_RANGE_MAX ? text.size : SHOWN_RANGE_MAX));
            br_text_string(why, "', which is no range of addresses: write it like 203.0.113.0/24,2001:db8::/48");
            return BRUIT_EINVAL;
        }
        if (out != NULL)
            out[count] = unmap_range(range);
        count++;
    }
    return count;
}

int br_ranges_read(struct bruit_cidr *out, const struct bruit_sources *sources, char *why, size_t why_size)
{
    _Static_assert(BRUIT_OPEN_TO_MAX == 256, "read_range_list() names the limit");
    struct br_text text;
    br_text_init(&text, why, why == NULL ? 0 : why_size);
    int count = read_range_list(out, 0, sources->open_to, "open-to", &text);
    if (count >= 0)
        count = read_range_list(out, count, sources->variable, BRUIT_OPEN_TO_VARIABLE, &text);
    (void)br_text_end(&text); /* may be cut */
    return count;
}

int br_ranges_check_advertised(const struct bruit_cidr *opened, size_t count, const struct bruit_addr *addr, char *why,
                               size_t why_size)
{
    struct br_text text;
    if (br_ranges_is_private(addr) || br_ranges_have(opened, count, addr))
        return 0;
    br_text_init(&text, why, why == NULL ? 0 : why_size);
    br_text_ip(&text, addr);
    br_text_string(&text, " is a public address, and this member has no secret: give all members a gossip key or "
                          "certificates, advertise a private address, or trust a range with -open-to or BRUIT_OPEN_TO");
    (void)br_text_end(&text); /* may be cut */
    return BRUIT_EINVAL;
}
