/*
 * A service as bytes. Numbers are big-endian, and each text ends with a zero byte, so readers use it in place.
 *
 *     u8 checks, u8 tags, u8 pairs, u8 addresses          the lengths of the lists
 *     id, name, address, u16 port, u16 weight_passing, u16 weight_warning, u8 flags (1: enable_tag_override, 2: tied)
 *     each tag:      text
 *     each pair:     key, value
 *     each address:  tag, address, u16 port
 *     each check:    id, name, type, interval, timeout, notes, output, u8 health
 *
 * Further bytes and flags are ignored, so that a later release can add fields.
 */
#ifndef BR_CODEC_SERVICE_H
#define BR_CODEC_SERVICE_H

#include "base/bytes.h"

#include <bruit/service.h>

/* Returns the encoded size, and writes the bytes unless `out` is NULL. No list may exceed BRUIT_SERVICE_ITEMS_MAX. */
size_t br_service_encode(const struct bruit_service *service, uint8_t *out);

/* The ID in bytes that br_service_encode() wrote. */
static inline const char *br_service_encoded_id(const uint8_t *bytes)
{
    return (const char *)bytes + 4;
}

/* In valid bytes, the name follows the ID, the address follows the name, and a tag follows the tag before it. */
static inline const char *br_service_next_text(const char *text)
{
    return text + strlen(text) + 1;
}

static inline size_t br_service_encoded_tag_count(const uint8_t *bytes)
{
    return bytes[1];
}

/* Where the tags begin in valid bytes. */
static inline const char *br_service_encoded_tags(const uint8_t *bytes)
{
    const char *address = br_service_next_text(br_service_next_text(br_service_encoded_id(bytes)));
    return br_service_next_text(address) + 3 * sizeof(uint16_t) + 1;
}

/* Whether valid bytes have a tagged address. */
static inline bool br_service_has_encoded_addresses(const uint8_t *bytes)
{
    return bytes[3] > 0;
}

/* The memory that the lists of this service need; only the counts are read. */
size_t br_service_lists_size(const struct bruit_service *service);

/*
 * Returns whether `bytes` are valid. The texts of `out` point into them, and its lists into `lists`, which is aligned
 * for pointers. With `lists` NULL, `out` gets only their counts.
 */
bool br_service_decode(struct bruit_bytes bytes, struct bruit_service *out, void *lists);

/* Space for any decoded service. It has 28 kB, so a reader should not initialise it. */
struct br_decoded_service {
    struct bruit_service service;
    _Alignas(void *)
        uint8_t lists[BRUIT_SERVICE_ITEMS_MAX * (sizeof(char *) + sizeof(struct bruit_service_pair) +
                                                 sizeof(struct bruit_service_address) + sizeof(struct bruit_check))];
};

/* A service may be followed by the life of its member. Returns 0 if it is not, as in records on old disks. */
#define BR_SERVICE_LIFE_SIZE 4
uint32_t br_service_decode_life(struct bruit_bytes bytes);

/* The worst of `health` and the checks. */
enum bruit_health br_checks_health(const struct bruit_check *checks, size_t count, enum bruit_health health);

#endif
