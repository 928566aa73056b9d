/*
 * A stand-in for the provider of <bruit/tls.h>, for the simulator.
 *
 * OpenSSL draws its own random numbers and reads the real clock, so no run with it could be repeated. This one has the
 * flights and sizes of TLS 1.3 with P-256 certificates. It refuses what OpenSSL refuses, with the same words, and
 * notices changed bytes. But it hides nothing, and anybody could forge its signatures. Instead it tells its listener
 * who gets which key, so that a check can judge that.
 *
 *     provider.c   certificates, notes, and the cipher for datagrams        session.c   handshakes and records
 */
#ifndef BR_SIM_SCENARIO_TLS_PROVIDER_H
#define BR_SIM_SCENARIO_TLS_PROVIDER_H

#include "codec/tls/note.h"

/* The authorities are numbered from 0, and a set of them is bits. */
#define BR_SIM_AUTHORITIES 2
#define BR_SIM_TLS_PATTERN "{name}.sim"
#define BR_SIM_TAG_SIZE 16
/* How many serial numbers a CRL may list. */
#define BR_SIM_CRL_MAX 32

struct br_sim_certificate {
    uint64_t from, until; /* by the wall clock */
    uint32_t node;        /* whose name it has */
    uint32_t serial;      /* each has a key of its own, so this stands for the key too. 0: none */
    uint8_t authority;
};

/* What struct bruit_tls_identity points to. */
struct br_sim_identity {
    uint8_t names[24];
    uint8_t marks[3 * BRUIT_TLS_MARK_SIZE]; /* of the key, the serial number and the authority */
};

struct br_sim_tls_listener {
    uint64_t (*wall_clock)(void *context);
    /* The engine has made a datagram key, or was told one. Returns a number for the next two. */
    uint32_t (*on_key)(void *context, struct bruit_bytes secret);
    void (*on_seal)(void *context, uint32_t key);
    void (*on_open)(void *context, uint32_t key); /* of a datagram that is authentic */
    void (*on_write)(void *context, const struct br_sim_certificate *peer, struct bruit_bytes plain);
};

/* It must not move. Set `own` and `trusted` at any time; a session keeps those that it began with. */
struct br_sim_provider {
    struct bruit_tls_provider provider;
    struct bruit_cipher cipher;
    const struct br_sim_tls_listener *listener;
    void *context;
    struct br_sim_certificate own;
    uint8_t trusted;
    struct br_sim_identity described;
    uint8_t results[BR_SIM_CRL_MAX * BRUIT_TLS_MARK_SIZE];
};

/* ---- provider.c ---- */

void br_sim_provider_init(struct br_sim_provider *p, const struct br_sim_tls_listener *listener, void *context);

enum br_sim_flaw { BR_SIM_NO_FLAW, BR_SIM_UNKNOWN_AUTHORITY, BR_SIM_NOT_YET_VALID, BR_SIM_EXPIRED, BR_SIM_FLAWS };
enum br_sim_flaw br_sim_certificate_flaw(const struct br_sim_certificate *certificate, uint8_t trusted, uint64_t wall);

void br_sim_key_mark(uint32_t serial, uint8_t out[BRUIT_TLS_MARK_SIZE]);
/* These write a whole note, and give its ID. */
void br_sim_write_order(struct br_writer *w, uint8_t authority, const struct br_order *order,
                        uint8_t id[BRUIT_TLS_MARK_SIZE]);
void br_sim_write_crl(struct br_writer *w, uint8_t authority, uint64_t issued, const uint32_t *serials, size_t count,
                      uint8_t id[BRUIT_TLS_MARK_SIZE]);

/* For session.c. */
struct bruit_tls_identity br_sim_describe(const struct br_sim_provider *p, const struct br_sim_certificate *certificate,
                                          struct br_sim_identity *memory);
void br_sim_tag(const uint8_t key[16], struct bruit_bytes bytes, uint8_t out[BR_SIM_TAG_SIZE]);

/* ---- session.c ---- */

void br_sim_add_sessions(struct bruit_tls_provider *provider);

#endif
