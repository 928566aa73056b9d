/* Loads libssl, and runs its sessions on the engine's buffers; see <bruit/tls.h>. */
#include "base/bytes.h"
#include "base/check.h"
#include "base/loader/library.h"
#include "cipher/libssl.h"

#include <bruit/cipher.h>

#include <limits.h>

#define BIO_RETRY_READ (BR_BIO_FLAGS_READ | BR_BIO_FLAGS_SHOULD_RETRY)

/*
 * AES-GCM is safe for 2^24.5 full records under one key (RFC 8446, 5.5), which a busy link sends within an hour, and
 * OpenSSL never updates a key by itself. An update costs about as much as one record, so we stay far below: 1 GiB.
 */
#define RECORDS_A_KEY_MAX 65536

struct ssl_session {
    const struct br_ssl *ssl;
    SSL *connection;
    bruit_tls_send_fn send;
    void *owner;
    struct bruit_bytes input; /* what OpenSSL has not read yet; empty outside read_session() */
    struct br_ssl_identity peer;
    const char *failure;
    uint64_t renewals; /* br_ssl.renewals of the files that verify the peer */
    size_t records;    /* that we have sent under the present key */
    bool is_dialler;
    bool is_verified;
};

/* ---- the transport: a BIO on the engine's own buffers ---- */

/* A BIO's functions get nothing but the BIO. The library is never unloaded, so all providers find the same address. */
static void *(*_Atomic data_of_bio)(BIO *);

/* gcc calls through an atomic pointer with a plain load. An assignment makes the load atomic. */
static struct ssl_session *session_of(BIO *bio)
{
    void *(*get_data)(BIO *) = data_of_bio;
    return get_data(bio);
}

static int read_transport(BIO *bio, char *buffer, int capacity)
{
    struct ssl_session *session = session_of(bio);
    size_t size = session->input.size < (size_t)capacity ? session->input.size : (size_t)capacity;
    if (size == 0) {
        session->ssl->BIO_set_flags(bio, BIO_RETRY_READ);
        return -1;
    }
    session->ssl->BIO_clear_flags(bio, BIO_RETRY_READ);
    memcpy(buffer, session->input.data, size);
    session->input = br_bytes(session->input.data + size, session->input.size - size);
    return (int)size;
}

static int write_transport(BIO *bio, const char *bytes, int size)
{
    const struct ssl_session *session = session_of(bio);
    session->ssl->BIO_clear_flags(bio, BIO_RETRY_READ);
    return session->send(session->owner, br_bytes(bytes, (size_t)size)) == 0 ? size : -1;
}

static long control_transport(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BR_BIO_CTRL_FLUSH;
}

static bool define_transport(struct br_ssl *ssl)
{
    data_of_bio = ssl->BIO_get_data;
    ssl->transport = ssl->BIO_meth_new(BR_BIO_TYPE_SOURCE_SINK, "bruit");
    return ssl->transport != NULL && ssl->BIO_meth_set_read(ssl->transport, read_transport) == 1 &&
           ssl->BIO_meth_set_write(ssl->transport, write_transport) == 1 &&
           ssl->BIO_meth_set_ctrl(ssl->transport, control_transport) == 1;
}

/* ---- sessions ---- */

static const char *explain_session(const struct ssl_session *session)
{
    long verified = session->ssl->SSL_get_verify_result(session->connection);
    if (verified != 0)
        return br_ssl_verify_text(verified, false);
    int reason = (int)(session->ssl->ERR_peek_last_error() & BR_ERR_REASON_MASK);
    if (reason == BR_SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
        return "it has no certificate";
    switch (reason - BR_SSL_AD_REASON_OFFSET) {
    case BR_SSL_AD_BAD_CERTIFICATE: return "it says that our certificate is not valid yet by its clock, or too weak";
    case BR_SSL_AD_UNSUPPORTED_CERTIFICATE: return "it says that our certificate is not for both servers and clients";
    case BR_SSL_AD_CERTIFICATE_EXPIRED: return "it says that our certificate has expired";
    case BR_SSL_AD_CERTIFICATE_UNKNOWN: return "it refuses our certificate: its log says why";
    case BR_SSL_AD_DECRYPT_ERROR: /* a wrong signature: it has tried an authority of the same name */
    case BR_SSL_AD_UNKNOWN_CA: return "it says that our certificate is from an unknown authority";
    default: return "it does not speak TLS 1.3 as members do, or bytes were changed on the way";
    }
}

static int fail_session(struct ssl_session *session)
{
    if (session->failure == NULL)
        session->failure = explain_session(session);
    session->ssl->ERR_clear_error();
    return BRUIT_EKEY;
}

/* No plaintext is returned before the peer is identified. */
static bool identify_peer(struct ssl_session *session)
{
    const struct br_ssl *ssl = session->ssl;
    if (session->is_verified || ssl->SSL_is_init_finished(session->connection) != 1)
        return true;
    session->is_verified =
        ssl->SSL_get_verify_result(session->connection) == 0 &&
        br_ssl_identify(ssl, ssl->SSL_get0_verified_chain(session->connection), ssl->files.roots, &session->peer);
    return session->is_verified;
}

static int read_session(void *opaque, struct bruit_bytes *input, uint8_t *plain, size_t capacity)
{
    struct ssl_session *session = opaque;
    const struct br_ssl *ssl = session->ssl;
    int size = 0, got = 1;
    BR_ASSERT(capacity <= INT_MAX && input->size <= INT_MAX);
    if (session->failure != NULL)
        return BRUIT_EKEY;
    if (session->is_verified && input->size == 0 && ssl->SSL_has_pending(session->connection) != 1)
        return 0;
    session->input = *input;
    ssl->ERR_clear_error(); /* those of other users of OpenSSL on this thread would count as ours */
    while (session->failure == NULL && got > 0 && size < (int)capacity) {
        got = ssl->SSL_read(session->connection, plain + size, (int)capacity - size);
        if ((got <= 0 && ssl->SSL_get_error(session->connection, got) != BR_SSL_ERROR_WANT_READ) ||
            !identify_peer(session))
            (void)fail_session(session);
        else if (got > 0)
            size += got;
    }
    *input = session->input;
    session->input = br_bytes(NULL, 0);
    return size == 0 && session->failure != NULL ? BRUIT_EKEY : size;
}

/* The peer counts its own records. Its OpenSSL follows our update inside SSL_read(). */
static void update_key_if_due(struct ssl_session *session)
{
    if (session->records < RECORDS_A_KEY_MAX)
        return;
    if (session->ssl->SSL_key_update(session->connection, BR_SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        session->records = 0;
    else /* The peer's own update has come only in part. We try again with the next write. */
        session->ssl->ERR_clear_error();
}

static int write_session(void *opaque, struct bruit_bytes plain)
{
    struct ssl_session *session = opaque;
    BR_ASSERT(session->is_verified);
    BR_ASSERT(plain.size <= INT_MAX);
    update_key_if_due(session);
    session->records += (plain.size + BR_SSL3_RT_MAX_PLAIN_LENGTH - 1) / BR_SSL3_RT_MAX_PLAIN_LENGTH;
    if (session->failure != NULL || session->ssl->SSL_write(session->connection, plain.data, (int)plain.size) <= 0)
        return fail_session(session);
    return 0;
}

static bool describe_peer(void *opaque, struct bruit_tls_identity *out)
{
    const struct ssl_session *session = opaque;
    if (session->is_verified)
        *out = br_ssl_describe(session->ssl, &session->peer);
    return session->is_verified;
}

/* The names are those of the same certificate. The old ones stay, because the engine points at them. */
static bool verify_peer_again(void *opaque)
{
    struct ssl_session *session = opaque;
    const struct br_ssl *ssl = session->ssl;
    struct br_ssl_identity peer = {0};
    BR_ASSERT(session->is_verified);
    if (session->renewals == ssl->renewals)
        return true;
    bool is_good = br_ssl_verify_peer(ssl, session->connection, session->is_dialler, &peer);
    ssl->CRYPTO_free(peer.names, "", 0);
    if (!is_good)
        return false;
    peer.names = session->peer.names;
    session->peer = peer;
    session->renewals = ssl->renewals;
    return true;
}

static const char *failure_of_session(void *opaque)
{
    return ((const struct ssl_session *)opaque)->failure;
}

static void close_ssl_session(void *opaque)
{
    struct ssl_session *session = opaque;
    session->ssl->SSL_free(session->connection);
    session->ssl->CRYPTO_free(session->peer.names, "", 0);
    session->ssl->CRYPTO_free(session, "", 0);
}

static void *open_ssl_session(void *context, bool is_dialler, bruit_tls_send_fn send_bytes, void *owner)
{
    const struct br_ssl *ssl = context;
    struct ssl_session *session = ssl->CRYPTO_zalloc(sizeof *session, "", 0);
    if (session == NULL)
        return NULL;
    *session = (struct ssl_session){
        .ssl = ssl, .send = send_bytes, .owner = owner, .renewals = ssl->renewals, .is_dialler = is_dialler};
    session->connection = ssl->SSL_new(ssl->files.context);
    BIO *bio = session->connection == NULL ? NULL : ssl->BIO_new(ssl->transport);
    if (bio == NULL) {
        close_ssl_session(session);
        return NULL;
    }
    ssl->BIO_set_data(bio, session);
    ssl->BIO_set_init(bio, 1);
    ssl->SSL_set_bio(session->connection, bio, bio);
    (is_dialler ? ssl->SSL_set_connect_state : ssl->SSL_set_accept_state)(session->connection);
    return session;
}

/* ---- a handshake with ourselves ---- */

/* More than a side may send: its chain has at most 32 KiB. */
#define FLIGHT_SIZE_MAX 65536
#define TRIAL_TURNS 6

static int add_to_flight(void *owner, struct bruit_bytes bytes)
{
    struct br_writer *flight = owner;
    br_write_bytes(flight, bytes);
    return flight->failed ? BRUIT_ENOMEM : 0;
}

/* The sides take turns. Each reads one half of `memory`, and writes the other. */
static const char *exchange_flights(struct ssl_session *sides[2], struct br_writer *flight, uint8_t *memory)
{
    struct bruit_bytes input = br_bytes(NULL, 0);
    for (size_t turn = 0; turn < TRIAL_TURNS; turn++) {
        struct ssl_session *side = sides[turn % 2];
        uint8_t plain;
        br_writer_init(flight, memory + turn % 2 * FLIGHT_SIZE_MAX, FLIGHT_SIZE_MAX);
        if (read_session(side, &input, &plain, 1) < 0) {
            long verified = side->ssl->SSL_get_verify_result(side->connection);
            if (verified != 0)
                return br_ssl_verify_text(verified, true);
            break;
        }
        if (sides[0]->is_verified && sides[1]->is_verified)
            return NULL;
        input = br_writer_bytes(flight);
    }
    return "no TLS 1.3 handshake works with our certificate: use a key of RSA, P-256, P-384, P-521 or Ed25519, and a "
           "chain of at most 32 KiB";
}

/* OpenSSL loads files that no handshake accepts, such as a key on a curve that TLS 1.3 lacks. */
static int try_handshake(struct br_ssl *ssl, const char **why)
{
    struct br_writer flight;
    uint8_t *memory = ssl->CRYPTO_zalloc(2 * (size_t)FLIGHT_SIZE_MAX, "", 0);
    struct ssl_session *sides[2] = {open_ssl_session(ssl, true, add_to_flight, &flight),
                                    open_ssl_session(ssl, false, add_to_flight, &flight)};
    bool has_memory = memory != NULL && sides[0] != NULL && sides[1] != NULL;
    *why = has_memory ? exchange_flights(sides, &flight, memory) : "out of memory";
    for (size_t i = 0; i < 2; i++)
        if (sides[i] != NULL)
            close_ssl_session(sides[i]);
    ssl->CRYPTO_free(memory, "", 0);
    return *why == NULL ? 0 : has_memory ? BRUIT_EKEY : BRUIT_ENOMEM;
}

/* ---- the provider ---- */

/* A wrong digest would make two different sets of notes look alike. */
static void hash_bytes(void *context, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    const struct br_ssl *ssl = context;
    int done = ssl->EVP_Digest(input.data, input.size, out, NULL, ssl->EVP_sha256(), NULL);
    BR_ASSERT(done == 1);
}

static void describe_self(void *context, struct bruit_tls_identity *out)
{
    const struct br_ssl *ssl = context;
    *out = br_ssl_describe(ssl, &ssl->files.self);
}

static struct bruit_bytes list_authorities(void *context)
{
    const struct br_ssl *ssl = context;
    return br_bytes(ssl->files.authorities, ssl->files.authorities_size);
}

/* OpenSSL initialises itself. Any option that we gave to OPENSSL_init_ssl() would hold for the host program too. */
const char *br_ssl_load(struct br_ssl *ssl)
{
    struct br_library library = BR_LIBRARY_OPEN(BR_OPENSSL_FILE("ssl"));
#define BIND(result, name, parameters) BR_LIBRARY_BIND(library, ssl->name, name)
    BR_SSL_FUNCTIONS(BIND)
#undef BIND
    return library.failed ? "TLS needs " BR_OPENSSL_MISSING("ssl") : NULL;
}

/* OpenSSL 3 takes longer to parse a certificate than to verify a signature, and thousands of tokens have one signer. */
X509 *br_ssl_read_signer(struct br_ssl *ssl, struct bruit_bytes chain)
{
    uint8_t digest[sizeof ssl->signer_digest];
    if (chain.size == 0 || ssl->EVP_Digest(chain.data, chain.size, digest, NULL, ssl->EVP_sha256(), NULL) != 1)
        return NULL;
    if (ssl->signer == NULL || memcmp(digest, ssl->signer_digest, sizeof digest) != 0) {
        ssl->X509_free(ssl->signer);
        ssl->signer = ssl->d2i_X509(NULL, &chain.data, (long)chain.size);
        memcpy(ssl->signer_digest, digest, sizeof digest);
    }
    return ssl->signer;
}

/* ASN1_TIME_set() takes a time_t, whose size on a 32-bit system depends on how the library was built. */
ASN1_TIME *br_ssl_new_epoch(const struct br_ssl *ssl)
{
    ASN1_TIME *epoch = ssl->ASN1_TIME_new();
    if (epoch != NULL && ssl->ASN1_TIME_set_string(epoch, "700101000000Z") == 1)
        return epoch;
    ssl->ASN1_TIME_free(epoch);
    return NULL;
}

int bruit_tls_openssl(struct bruit_tls_provider *out, const struct bruit_tls_pem *pem, const char **why)
{
    struct br_ssl found = {0};
    *why = br_ssl_load(&found);
    if (*why != NULL)
        return BRUIT_ENOSYS;
    struct br_ssl *ssl = found.CRYPTO_zalloc(sizeof *ssl, "", 0);
    *why = "out of memory";
    if (ssl == NULL)
        return BRUIT_ENOMEM;
    *ssl = found;
    *out = (struct bruit_tls_provider){.context = ssl,
                                       .cipher = &ssl->cipher,
                                       .sha256 = hash_bytes,
                                       .self = describe_self,
                                       .authorities = list_authorities,
                                       .verify = br_ssl_verify_note,
                                       .open = open_ssl_session,
                                       .close = close_ssl_session,
                                       .read = read_session,
                                       .write = write_session,
                                       .peer = describe_peer,
                                       .failure = failure_of_session,
                                       .authority_lasts = br_ssl_authority_lasts,
                                       .verify_again = verify_peer_again};
    ssl->epoch = br_ssl_new_epoch(ssl);
    int error = ssl->epoch == NULL || !define_transport(ssl) ? BRUIT_ENOMEM : bruit_cipher_openssl(&ssl->cipher);
    if (error == 0)
        error = bruit_tls_openssl_renew(out, pem, why);
    if (error != 0)
        bruit_tls_openssl_close(out);
    return error;
}

/* Sessions hold the context that they began with. */
int bruit_tls_openssl_renew(struct bruit_tls_provider *provider, const struct bruit_tls_pem *pem, const char **why)
{
    struct br_ssl *ssl = provider->context;
    struct br_ssl_files files;
    int error = br_ssl_read_files(ssl, pem, &files, why);
    if (error != 0)
        return error;
    struct br_ssl_files old = ssl->files;
    ssl->files = files;
    error = try_handshake(ssl, why);
    br_ssl_free_files(ssl, error == 0 ? &old : &files);
    if (error != 0)
        ssl->files = old;
    ssl->renewals += error == 0;
    return error;
}

void bruit_tls_openssl_close(struct bruit_tls_provider *provider)
{
    struct br_ssl *ssl = provider->context;
    provider->context = NULL;
    if (ssl == NULL)
        return;
    br_ssl_free_files(ssl, &ssl->files);
    bruit_cipher_openssl_close(&ssl->cipher);
    ssl->BIO_meth_free(ssl->transport);
    ssl->ASN1_TIME_free(ssl->epoch);
    ssl->X509_free(ssl->signer);
    ssl->CRYPTO_free(ssl->serials, "", 0);
    ssl->CRYPTO_free(ssl, "", 0);
}
