/* See arithmetic.h. */
#include "agent/dropin/arithmetic.h"

#include "base/check.h"

#include <errno.h>
#include <stdlib.h>

/* The bits of byte `index` that are among the first `prefix` bits of an address. */
static uint8_t mask_of_byte(unsigned prefix, unsigned index)
{
    unsigned bits = prefix <= 8 * index ? 0 : prefix - 8 * index;
    return (uint8_t)(bits >= 8 ? 0xff : 0xff00 >> bits);
}

static void keep_prefix(struct bruit_addr *addr, unsigned prefix)
{
    for (unsigned i = 0; i < addr->size; i++)
        addr->ip[i] &= mask_of_byte(prefix, i);
}

/* Adds in two's complement, and leaves the first `prefix` bits as they are. */
static void add_behind_prefix(struct bruit_addr *addr, unsigned prefix, long long number)
{
    unsigned carry = 0;
    BR_ASSERT(addr->size <= sizeof addr->ip);
    for (unsigned place = 0; place < addr->size; place++) {
        unsigned index = addr->size - 1u - place, mask = mask_of_byte(prefix, index);
        uint8_t digit = (uint8_t)(place < 8 ? (uint64_t)number >> 8 * place : number < 0 ? 0xff : 0);
        unsigned sum = addr->ip[index] + digit + carry;
        carry = sum >> 8;
        addr->ip[index] = (uint8_t)((addr->ip[index] & mask) | (sum & ~mask));
    }
}

bool br_interface_calculate(struct br_interface *interface, const char *operation, const char *value)
{
    char *end;
    errno = 0;
    long long number = strtoll(value, &end, 10);
    bool has_sign = value[0] == '+' || value[0] == '-', is_network = strcmp(operation, "network") == 0;
    if (end == value || *end != 0 || errno != 0)
        return false;
    if (strcmp(operation, "mask") == 0 && !has_sign && number >= 0 && number <= 8LL * interface->addr.size) {
        keep_prefix(&interface->addr, (unsigned)number);
        interface->prefix = interface->prefix < number ? interface->prefix : (unsigned)number;
        return true;
    }
    if (!has_sign || !(is_network || strcmp(operation, "address") == 0))
        return false;
    if (is_network)
        keep_prefix(&interface->addr, interface->prefix);
    add_behind_prefix(&interface->addr, is_network ? interface->prefix : 0, number);
    return true;
}

bool br_interface_attribute(const struct br_interface *interface, const char *name, struct bruit_addr *out)
{
    /* The first and last address of an IPv4 subnet are not for hosts, unless it has no others (RFC 3021). */
    int reserved = interface->addr.size == 4 && interface->prefix < 31;
    *out = interface->addr;
    if (br_word_is_one_of(name, "address|host"))
        return true;
    keep_prefix(out, interface->prefix);
    if (strcmp(name, "first_usable") == 0)
        add_behind_prefix(out, interface->prefix, reserved);
    if (strcmp(name, "last_usable") == 0)
        add_behind_prefix(out, interface->prefix, -1 - reserved);
    return br_word_is_one_of(name, "network|first_usable|last_usable");
}
