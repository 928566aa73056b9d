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

/* Reads a SEQUENCE, and returns its content. */
static inline struct bruit_bytes br_der_read_sequence(struct br_reader *r)
{
    bool is_sequence = br_read_u8(r) == BR_DER_SEQUENCE;
    size_t size = br_read_u8(r);
    if (size & BR_DER_LONG_SIZE) {
        size_t digits = size - BR_DER_LONG_SIZE;
        is_sequence &= digits >= 1 && digits <= sizeof(uint32_t);
        for (size = 0; is_sequence && digits > 0; digits--)
            size = size << 8 | br_read_u8(r);
    }
    r->failed |= !is_sequence;
    return br_read_bytes(r, size);
}

static inline bool br_crl_split(struct bruit_bytes der, struct bruit_bytes *text, struct bruit_bytes *signature)
{
    struct br_reader outer, inner;
    br_reader_init(&outer, der);
    struct bruit_bytes content = br_der_read_sequence(&outer);
    br_reader_init(&inner, content);
    (void)br_der_read_sequence(&inner); /* only its end matters */
    *signature = br_reader_rest(&inner);
    *text = br_bytes(content.data, content.size - signature->size);
    return !outer.failed && !inner.failed;
}

#endif
