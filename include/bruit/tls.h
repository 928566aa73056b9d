/*
 * TLS between members: a certificate for each member, and revocation that spreads by itself.
 *
 * Every stream and link is TLS 1.3 with certificates on both sides. Datagrams are sealed with a key that the members
 * make, pass on only inside TLS, and replace each hour and at each revocation. Drivers need no change. Serf agents and
 * older releases cannot take part (docs/internals/decisions/0090-tls.md).
 *
 * Since 0.4. Only struct bruit_tls_options and struct bruit_tls_status may grow.
 */
#ifndef BRUIT_TLS_H
#define BRUIT_TLS_H

#include <bruit/engine.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A *mark* is the SHA-256 of a public key, or of an issuer's mark and a serial number. Revocations name marks. */
#define BRUIT_TLS_MARK_SIZE 32
#define BRUIT_TLS_AUTHORITIES_MAX 16
/* A *note* is one signed revocation, or a CRL. A member keeps so many, of so many bytes each and in all. */
#define BRUIT_TLS_NOTES_MAX 1024
#define BRUIT_TLS_NOTE_SIZE_MAX 65536
#define BRUIT_TLS_NOTES_SIZE_MAX 4194304
/* A certificate with this URI from a trusted authority itself is an administrator's and may sign notes. */
#define BRUIT_TLS_ADMIN_URI "urn:bruit:admin"

/* ------------------------------------------------------------------ the provider: all cryptography */

/* A verified chain of certificates. */
struct bruit_tls_identity {
    struct bruit_bytes names; /* the DNS names and URIs of the first certificate; each is a byte of size and its text */
    struct bruit_bytes marks; /* of the chain's keys and serial numbers: its key first, the root's key last */
    bruit_time lasts;         /* from now until the first of them expires */
    uint64_t valid_from;      /* of the first certificate, in seconds since 1970 */
};

/* The parts of a note that the provider checks. */
struct bruit_tls_proof {
    bool is_crl;
    const uint8_t *authority;     /* the mark of a trusted authority: the signer, or the signer's issuer */
    struct bruit_bytes text;      /* what is signed: of a CRL, its TBSCertList in DER */
    struct bruit_bytes signature; /* of a CRL, all that follows its TBSCertList */
    struct bruit_bytes chain;     /* the signer's certificate in DER. Bytes after it do not count */
};

#define BRUIT_TLS_CRL_NUMBER_SIZE 20

struct bruit_tls_crl {
    uint8_t issuer[BRUIT_TLS_MARK_SIZE];
    uint64_t issued;          /* in seconds: an issuer's newest CRL replaces the others */
    struct bruit_bytes marks; /* of the revoked serial numbers; valid until the next call of the provider */
    uint8_t number[BRUIT_TLS_CRL_NUMBER_SIZE]; /* big-endian, or zeros: it decides within one second */
};

/* Takes bytes for the network. Returns 0, or BRUIT_ENOMEM, which fails the session. */
typedef int (*bruit_tls_send_fn)(void *owner, struct bruit_bytes bytes);

/* TLS 1.3 without sockets. bruit_tls_openssl() makes one. No function may call the engine. */
struct bruit_tls_provider {
    void *context;
    const struct bruit_cipher *cipher;

    void (*sha256)(void *context, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE]);
    /* Describes our own certificate. Valid until the next call of the provider, like the next result. */
    void (*self)(void *context, struct bruit_tls_identity *out);
    /* The marks of the trusted authorities' keys: 1 to BRUIT_TLS_AUTHORITIES_MAX. */
    struct bruit_bytes (*authorities)(void *context);
    /*
     * Returns 0 if an authority or an administrator has signed the note, and for a CRL fills `crl`. Otherwise
     * BRUIT_EKEY, or BRUIT_ENOMEM. The result must depend only on the note and on its authority's key: not on the
     * date, on that authority's certificate, or on other authorities. Members that disagree refuse each other.
     */
    int (*verify)(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl);

    /* Begins a session, which calls `send` during read() and write(). Returns NULL without memory. */
    void *(*open)(void *context, bool is_dialler, bruit_tls_send_fn send, void *owner);
    void (*close)(void *session);
    /*
     * Takes bytes from the front of `*input`, advances the handshake, and decrypts up to `capacity` bytes. Returns how
     * many, and 0 only when it has used all input; or BRUIT_EKEY when the session has failed. A dialler's first call
     * has no input.
     */
    int (*read)(void *session, struct bruit_bytes *input, uint8_t *plain, size_t capacity);
    /* Encrypts all of `plain`, after the handshake. Returns 0, or BRUIT_EKEY. */
    int (*write)(void *session, struct bruit_bytes plain);
    /* False during the handshake. Afterwards it fills `out`, whose bytes are valid until close(). */
    bool (*peer)(void *session, struct bruit_tls_identity *out);
    /* Why the session has failed: a static sentence. */
    const char *(*failure)(void *session);

    /* From now until the last listed certificate of the authority with this mark expires. May be NULL. */
    bruit_time (*authority_lasts)(void *context, const uint8_t mark[BRUIT_TLS_MARK_SIZE]);
    /*
     * After the handshake: would the present authorities admit the peer's chain too? If so, peer() describes it as they
     * do from now on. The session stays usable either way. May be NULL if a chain depends only on its root's key.
     */
    bool (*verify_again)(void *session);
};

/* ------------------------------------------------------------------ the provider on OpenSSL: libbruit-openssl */

/* The contents of three files in PEM; borrowed for the call. */
struct bruit_tls_pem {
    struct bruit_bytes authorities;
    struct bruit_bytes certificate; /* ours, and then any intermediates */
    struct bruit_bytes key;         /* without a password */
};

/*
 * Loads libssl (3 or 4) and fills `out`. The provider speaks TLS 1.3 only, demands a certificate of both sides, and
 * trusts only these authorities. It has neither tickets nor early data, since resumption would skip the verification.
 * Only one thread at a time may use it. Returns 0; or, with a static sentence in *why,
 *   BRUIT_ENOSYS  no usable libssl
 *   BRUIT_EKEY    a file is wrong, they do not belong together, or no handshake succeeds with them
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_tls_openssl(struct bruit_tls_provider *out, const struct bruit_tls_pem *pem, const char **why);

/*
 * New sessions use these files; then call bruit_tls_configure() with `is_renewed`. After an error, as above, the old
 * ones stay in force.
 */
BRUIT_API int bruit_tls_openssl_renew(struct bruit_tls_provider *provider, const struct bruit_tls_pem *pem,
                                      const char **why);

/* Free the engine first. */
BRUIT_API void bruit_tls_openssl_close(struct bruit_tls_provider *provider);

/* ------------------------------------------------------------------ switching it on */

/* The steps from a shared key to TLS. Take each on all members before the next; each can be taken back. */
enum bruit_tls_mode {
    BRUIT_TLS_OFF = 0,
    BRUIT_TLS_ACCEPT = 1,  /* sends as without TLS, and accepts both */
    BRUIT_TLS_SEND = 2,    /* sends TLS, and accepts both */
    BRUIT_TLS_REQUIRE = 3, /* sends and accepts only TLS: only now does a revocation keep anybody out */
};

struct bruit_tls_options {
    enum bruit_tls_mode mode;
    /* It must exist longer than the engine, and stays the same in later calls. May be NULL with BRUIT_TLS_OFF. */
    const struct bruit_tls_provider *provider;
    /*
     * The name that a member's certificate must have, as a DNS name or a URI: "{name}.prod.example", where {name} is
     * the member's. Commas separate alternatives. Without {name}, a certificate admits a member under any name. At most
     * 255 bytes; copied.
     */
    const char *pattern;
    bruit_time key_lifetime; /* after which the datagram key is replaced: a minute to a week. 0: an hour */
    bool is_renewed;         /* the provider has new certificates: links are replaced, without a loss */
};

/* Returns NULL if the member of this name can use `options`; otherwise a static sentence that says what to do. */
BRUIT_API const char *bruit_tls_check(const struct bruit_tls_options *options, struct bruit_bytes name);

/*
 * Call this with a trial provider before new files take effect, and after bruit_tls_load(). Returns NULL, or a static
 * sentence if they drop an intermediate that has signed notes and issued our certificate: the root would go on
 * admitting the certificates that those notes ban. Likewise if a note bans the new certificate, or without memory.
 * `pattern` is the one that will be in force with these files, and is not NULL.
 */
BRUIT_API const char *bruit_tls_check_notes(const struct bruit_engine *engine,
                                            const struct bruit_tls_provider *provider, const char *pattern);

/*
 * Switches TLS on or off, or changes its settings, at any time. Returns 0, or
 *   BRUIT_EINVAL  bruit_tls_check() explains it; or another provider; or config.label_skip_inbound is set
 *   BRUIT_ENOSYS  there is no env.entropy
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_tls_configure(struct bruit_engine *engine, const struct bruit_tls_options *options, bruit_time now);

/*
 * Takes back a record of the space "tls" from the disk, before the first input, also if TLS is off. Returns 0,
 * BRUIT_EFORMAT, BRUIT_EFULL or BRUIT_ENOMEM.
 */
BRUIT_API int bruit_tls_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value);

struct bruit_tls_status {
    enum bruit_tls_mode mode;
    bool has_key;                      /* for datagrams; the next three describe the newest one */
    uint32_t key_id;
    uint32_t key_generation;
    bruit_time key_age;
    uint32_t notes;       /* that are in force */
    uint32_t connections; /* with TLS, in any stage */
    uint64_t handshakes;  /* completed so far */
    /* The latest refusal, by either side: a static sentence, or NULL. */
    const char *refusal;
};

/* Before TLS was first switched on, all is zero. */
BRUIT_API void bruit_tls_status_get(const struct bruit_engine *engine, struct bruit_tls_status *out);

/* ------------------------------------------------------------------ revocation */

/*
 * Puts a note in force, stores it, and spreads it with a new datagram key. A note that is known already, or that a
 * known one has replaced, changes nothing. Returns 0, or
 *   BRUIT_ENOSYS   TLS is off
 *   BRUIT_ECLOSED  the member is stopping. An orderly stop hands earlier notes over, or reports them
 *   BRUIT_EFORMAT  it is no note
 *   BRUIT_EKEY     no authority that we trust, and no administrator of one, has signed it
 *   BRUIT_EFULL    there are too many notes
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_tls_add_note(struct bruit_engine *engine, struct bruit_bytes note, bruit_time now);

/* ------------------------------------------------------------------ sizes of structs: <bruit/version.h> */

BRUIT_API const char *bruit_tls_check_sized(const struct bruit_tls_options *options, struct bruit_bytes name,
                                            size_t size);
BRUIT_API int bruit_tls_configure_sized(struct bruit_engine *engine, const struct bruit_tls_options *options,
                                        bruit_time now, size_t size);
BRUIT_API void bruit_tls_status_get_sized(const struct bruit_engine *engine, struct bruit_tls_status *out, size_t size);
#ifndef BRUIT_NATIVE
#define bruit_tls_check(...) bruit_tls_check_sized(__VA_ARGS__, sizeof(struct bruit_tls_options))
#define bruit_tls_configure(...) bruit_tls_configure_sized(__VA_ARGS__, sizeof(struct bruit_tls_options))
#define bruit_tls_status_get(...) bruit_tls_status_get_sized(__VA_ARGS__, sizeof(struct bruit_tls_status))
#endif

#ifdef __cplusplus
}
#endif

#endif
