/* The stand-in's certificates, notes and cipher; see provider.h. SipHash takes the place of all cryptography. */
#include "sim/scenario/tls/provider.h"

#include "base/check.h"
#include "base/siphash.h"
#include "base/time.h"

#include <stdio.h>
#include <stdlib.h>

/* The sizes with P-256. */
#define SIGNATURE_SIZE 71
#define SIGNER_SIZE 400
#define SECRET_SIZE 32

enum purpose { OF_INPUT, OF_KEY, OF_SERIAL, OF_AUTHORITY, OF_SIGNATURE };

static void digest(enum purpose purpose, uint32_t number, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    uint8_t key[16] = {(uint8_t)purpose};
    br_store_u32(key + 4, number);
    for (size_t at = 0; at < BRUIT_TLS_MARK_SIZE; at += 8) {
        key[1] = (uint8_t)at;
        br_store_u64(out + at, br_siphash13(key, input));
    }
}

static void make_mark(enum purpose purpose, uint32_t number, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    digest(purpose, number, br_bytes(NULL, 0), out);
}

static void hash_input(void *context, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    (void)context;
    digest(OF_INPUT, 0, input, out);
}

void br_sim_tag(const uint8_t key[16], struct bruit_bytes bytes, uint8_t out[BR_SIM_TAG_SIZE])
{
    uint64_t hash = br_siphash13(key, bytes);
    br_store_u64(out, hash);
    br_store_u64(out + 8, ~hash);
}

/* ---- certificates ---- */

void br_sim_key_mark(uint32_t serial, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    make_mark(OF_KEY, serial, out);
}

enum br_sim_flaw br_sim_certificate_flaw(const struct br_sim_certificate *certificate, uint8_t trusted, uint64_t wall)
{
    if (certificate->authority >= BR_SIM_AUTHORITIES || !(trusted >> certificate->authority & 1))
        return BR_SIM_UNKNOWN_AUTHORITY;
    if (wall < certificate->from)
        return BR_SIM_NOT_YET_VALID;
    return wall >= certificate->until ? BR_SIM_EXPIRED : BR_SIM_NO_FLAW;
}

struct bruit_tls_identity br_sim_describe(const struct br_sim_provider *p, const struct br_sim_certificate *certificate,
                                          struct br_sim_identity *memory)
{
    int size = snprintf((char *)memory->names + 1, sizeof memory->names - 1, "n%u.sim", (unsigned)certificate->node);
    memory->names[0] = (uint8_t)size;
    make_mark(OF_KEY, certificate->serial, memory->marks);
    make_mark(OF_SERIAL, certificate->serial, memory->marks + BRUIT_TLS_MARK_SIZE);
    make_mark(OF_AUTHORITY, certificate->authority, memory->marks + 2 * (size_t)BRUIT_TLS_MARK_SIZE);
    return (struct bruit_tls_identity){.names = br_bytes(memory->names, 1 + (size_t)size),
                                       .marks = br_bytes(memory->marks, sizeof memory->marks),
                                       .lasts = br_time_since(p->listener->wall_clock(p->context), certificate->until)};
}

static void describe_own(void *context, struct bruit_tls_identity *out)
{
    struct br_sim_provider *p = context;
    *out = br_sim_describe(p, &p->own, &p->described);
}

static struct bruit_bytes list_trusted(void *context)
{
    struct br_sim_provider *p = context;
    size_t count = 0;
    for (uint32_t authority = 0; authority < BR_SIM_AUTHORITIES; authority++)
        if (p->trusted >> authority & 1)
            make_mark(OF_AUTHORITY, authority, p->results + BRUIT_TLS_MARK_SIZE * count++);
    BR_ASSERT(count > 0);
    return br_bytes(p->results, BRUIT_TLS_MARK_SIZE * count);
}

/* ---- notes ---- */

/* A chain begins with the number of its authority, and a CRL is `issued:u64 serial:u32... signature`. */
static void sign(uint8_t authority, struct bruit_bytes text, uint8_t out[SIGNATURE_SIZE])
{
    memset(out, 0, SIGNATURE_SIZE);
    digest(OF_SIGNATURE, authority, text, out);
}

static void finish_note(struct br_writer *w, uint8_t authority, struct bruit_bytes signature,
                        uint8_t id[BRUIT_TLS_MARK_SIZE])
{
    const uint8_t chain[SIGNER_SIZE] = {authority};
    hash_input(NULL, br_writer_bytes(w), id);
    br_tls_note_finish(w, signature, br_bytes(chain, sizeof chain));
}

void br_sim_write_order(struct br_writer *w, uint8_t authority, const struct br_order *order,
                        uint8_t id[BRUIT_TLS_MARK_SIZE])
{
    uint8_t mark[BRUIT_TLS_MARK_SIZE], signature[SIGNATURE_SIZE];
    make_mark(OF_AUTHORITY, authority, mark);
    br_tls_note_write_order(w, mark, order);
    sign(authority, br_writer_bytes(w), signature);
    finish_note(w, authority, br_bytes(signature, sizeof signature), id);
}

void br_sim_write_crl(struct br_writer *w, uint8_t authority, uint64_t issued, const uint32_t *serials, size_t count,
                      uint8_t id[BRUIT_TLS_MARK_SIZE])
{
    uint8_t mark[BRUIT_TLS_MARK_SIZE], crl[8 + 4 * BR_SIM_CRL_MAX + SIGNATURE_SIZE];
    size_t size = 8 + 4 * count;
    BR_ASSERT(count <= BR_SIM_CRL_MAX);
    br_store_u64(crl, issued);
    for (size_t i = 0; i < count; i++)
        br_store_u32(crl + 8 + 4 * i, serials[i]);
    sign(authority, br_bytes(crl, size), crl + size);
    make_mark(OF_AUTHORITY, authority, mark);
    br_tls_note_write_crl(w, mark, mark, br_bytes(crl, size + SIGNATURE_SIZE));
    finish_note(w, authority, br_bytes(NULL, 0), id);
}

static int read_serials(struct br_sim_provider *p, struct bruit_bytes text, struct bruit_tls_crl *crl)
{
    struct br_reader r;
    size_t count = 0;
    br_reader_init(&r, text);
    crl->issued = br_read_u64(&r);
    while (br_reader_left(&r) > 0 && count < BR_SIM_CRL_MAX)
        make_mark(OF_SERIAL, br_read_u32(&r), p->results + BRUIT_TLS_MARK_SIZE * count++);
    crl->marks = br_bytes(p->results, BRUIT_TLS_MARK_SIZE * count);
    return r.failed || br_reader_left(&r) > 0 ? BRUIT_EKEY : 0;
}

static int verify_proof(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl)
{
    struct br_sim_provider *p = context;
    struct bruit_bytes text = proof->text, signature = proof->signature;
    uint8_t authority = proof->chain.size > 0 ? proof->chain.data[0] : BR_SIM_AUTHORITIES, expected[SIGNATURE_SIZE];
    if (authority >= BR_SIM_AUTHORITIES || !(p->trusted >> authority & 1))
        return BRUIT_EKEY;
    if (proof->is_crl && text.size >= SIGNATURE_SIZE) {
        text.size -= SIGNATURE_SIZE;
        signature = br_bytes(text.data + text.size, SIGNATURE_SIZE);
    }
    sign(authority, text, expected);
    make_mark(OF_AUTHORITY, authority, crl->issuer);
    if (memcmp(crl->issuer, proof->authority, sizeof crl->issuer) != 0 ||
        !br_bytes_equal(signature, br_bytes(expected, sizeof expected)))
        return BRUIT_EKEY;
    return proof->is_crl ? read_serials(p, text, crl) : 0;
}

/* ---- the cipher: it leaves the text as it is, and appends a tag ---- */

struct prepared_key {
    uint8_t secret[SECRET_SIZE];
    uint32_t number;
};

static void *prepare_key(void *context, const uint8_t *secret, size_t size)
{
    struct br_sim_provider *p = context;
    struct prepared_key *key = malloc(sizeof *key);
    BR_ASSERT(size == SECRET_SIZE);
    if (key == NULL)
        return NULL;
    memcpy(key->secret, secret, size);
    key->number = p->listener->on_key(p->context, br_bytes(secret, size));
    return key;
}

static void free_key(void *context, void *key)
{
    (void)context;
    free(key);
}

static void tag_datagram(const struct prepared_key *key, const uint8_t nonce[12], struct bruit_bytes aad,
                         struct bruit_bytes text, uint8_t out[BR_SIM_TAG_SIZE])
{
    uint8_t derived[16];
    br_store_u64(derived, br_siphash13(key->secret, br_bytes(nonce, 12)));
    br_store_u64(derived + 8, br_siphash13(key->secret + 16, aad));
    br_sim_tag(derived, text, out);
}

static int seal_datagram(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad,
                         const uint8_t *plain, size_t size, uint8_t *out)
{
    struct br_sim_provider *p = context;
    p->listener->on_seal(p->context, ((const struct prepared_key *)key)->number);
    memmove(out, plain, size);
    tag_datagram(key, nonce, aad, br_bytes(out, size), out + size);
    return 0;
}

static int open_datagram(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad,
                         const uint8_t *sealed, size_t size, uint8_t *out)
{
    struct br_sim_provider *p = context;
    uint8_t tag[BR_SIM_TAG_SIZE];
    BR_ASSERT(size >= sizeof tag);
    size -= sizeof tag;
    tag_datagram(key, nonce, aad, br_bytes(sealed, size), tag);
    if (memcmp(tag, sealed + size, sizeof tag) != 0)
        return BRUIT_EKEY;
    p->listener->on_open(p->context, ((const struct prepared_key *)key)->number);
    memmove(out, sealed, size);
    return 0;
}

void br_sim_provider_init(struct br_sim_provider *p, const struct br_sim_tls_listener *listener, void *context)
{
    *p = (struct br_sim_provider){.listener = listener, .context = context};
    p->cipher = (struct bruit_cipher){.struct_size = sizeof p->cipher,
                                      .context = p,
                                      .key_new = prepare_key,
                                      .key_free = free_key,
                                      .seal = seal_datagram,
                                      .open = open_datagram};
    p->provider = (struct bruit_tls_provider){.context = p,
                                              .cipher = &p->cipher,
                                              .sha256 = hash_input,
                                              .self = describe_own,
                                              .authorities = list_trusted,
                                              .verify = verify_proof};
    br_sim_add_sessions(&p->provider);
}
