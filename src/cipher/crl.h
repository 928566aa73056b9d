/*
 * Takes a CRL in DER apart for its note: the TBSCertList is the text, and the algorithm and bits after it are the
 * signature. Anybody can give a signature another valid form, so it must not count for the ID that an undo names.
 */
#ifndef BR_CIPHER_CRL_H
#define BR_CIPHER_CRL_H

#include "base/bytes.h"

#define BR_DER_SEQUENCE 0x30
/* With this bit, the first byte of a size counts the bytes that follow. */
#define BR_DER_LONG_SIZE 0x80u

/* Reads an element with this tag, and returns its content. */
static inline struct bruit_bytes br_der_read(struct br_reader *r, uint8_t tag)
{
    bool is_good = br_read_u8(r) == tag;
    size_t size = br_read_u8(r);
    if (size & BR_DER_LONG_SIZE) {
        size_t digits = size - BR_DER_LONG_SIZE;
        is_good &= digits >= 1 && digits <= sizeof(uint32_t);
        for (size = 0; is_good && digits > 0; digits--)
            size = size << 8 | br_read_u8(r);
    }
    r->failed |= !is_good;
    return br_read_bytes(r, size);
}

static inline bool br_crl_split(struct bruit_bytes der, struct bruit_bytes *text, struct bruit_bytes *signature)
{
    struct br_reader outer, inner;
    br_reader_init(&outer, der);
    struct bruit_bytes content = br_der_read(&outer, BR_DER_SEQUENCE);
    br_reader_init(&inner, content);
    (void)br_der_read(&inner, BR_DER_SEQUENCE); /* only its end matters */
    *signature = br_reader_rest(&inner);
    *text = br_bytes(content.data, content.size - signature->size);
    return !outer.failed && !inner.failed;
}

/*
 * May a CRL with this issuing distribution point (RFC 5280, 5.2.5) list any member? It may name its address, and say
 * "only user certificates", as step-ca does. The other fields leave members out, or bring in those of other issuers.
 */
static inline bool br_crl_scope_has_members(struct bruit_bytes extension)
{
    static const uint8_t address_tag = 0xa0, only_users[] = {0x81, 1, 0xff};
    struct br_reader outer, fields;
    br_reader_init(&outer, extension);
    br_reader_init(&fields, br_der_read(&outer, BR_DER_SEQUENCE));
    if (br_reader_left(&fields) > 0 && br_reader_rest(&fields).data[0] == address_tag)
        (void)br_der_read(&fields, address_tag); /* any address will do */
    struct bruit_bytes rest = br_reader_rest(&fields);
    return !outer.failed && !fields.failed &&
           (rest.size == 0 || br_bytes_equal(rest, br_bytes(only_users, sizeof only_users)));
}

#endif
