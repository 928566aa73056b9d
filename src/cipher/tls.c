/* Loads libssl, and runs its sessions on the engine's buffers; see <bruit/tls.h>. */
#include "base/bytes.h"
#include "base/check.h"
#include "cipher/libssl.h"

#include <bruit/cipher.h>

#include <dlfcn.h>
#include <limits.h>

/* Constants of OpenSSL's headers, which are part of its ABI. */
#define INIT_WITHOUT_ERROR_STRINGS UINT64_C(0x100001)
enum { BIO_RESET = 1, BIO_CONTENTS = 3, BIO_UNREAD = 10, BIO_EOF_RETURN = 130 };
#define ERROR_WANT_READ 2
#define ERROR_REASON_MASK 0x7fffffUL
#define REASON_NO_CERTIFICATE 199
#define REASON_ALERT 1000

#define IDLE_BUFFER_MAX 4096

struct ssl_session {
    const struct br_ssl *ssl;
    void *connection;
    bruit_tls_send_fn send;
    void *owner;
    void *in; /* two BIOs, which `connection` owns. Each read sets a new `in` */
    void *out;
    struct br_ssl_identity peer;
    const char *failure;
    bool is_verified;
};

/* ---- sessions ---- */

/* Passes on what OpenSSL has written. A buffer that a burst has made large is replaced, so idle sessions stay small. */
static bool flush_session(struct ssl_session *session)
{
    const struct br_ssl *ssl = session->ssl;
    uint8_t *data = NULL;
    long size = ssl->BIO_ctrl(session->out, BIO_CONTENTS, 0, (void *)&data);
    if (size <= 0)
        return true;
    if (session->send(session->owner, br_bytes(data, (size_t)size)) != 0)
        return false;
    void *fresh = size > IDLE_BUFFER_MAX && session->is_verified ? ssl->BIO_new(ssl->BIO_s_mem()) : NULL;
    if (fresh == NULL)
        return ssl->BIO_ctrl(session->out, BIO_RESET, 0, NULL) == 1;
    ssl->SSL_set0_wbio(session->connection, session->out = fresh);
    return true;
}

/* OpenSSL reads the driver's bytes where they are. */
static bool lend_input(struct ssl_session *session, struct bruit_bytes input)
{
    const struct br_ssl *ssl = session->ssl;
    session->in = ssl->BIO_new_mem_buf(input.size > 0 ? (const void *)input.data : "", (int)input.size);
    if (session->in == NULL)
        return false;
    (void)ssl->BIO_ctrl(session->in, BIO_EOF_RETURN, -1, NULL); /* its end means "later", and this cannot fail */
    ssl->SSL_set0_rbio(session->connection, session->in);
    return true;
}

static const char *explain_session(const struct ssl_session *session)
{
    long verified = session->ssl->SSL_get_verify_result(session->connection);
    if (verified != 0)
        return br_ssl_verify_text(verified, false);
    switch (session->ssl->ERR_peek_last_error() & ERROR_REASON_MASK) {
    case REASON_NO_CERTIFICATE: return "it has no certificate";
    case REASON_ALERT + 42: return "it says that our certificate is not valid, or not yet: check the clocks";
    case REASON_ALERT + 43: return "it says that our certificate is not for both servers and clients";
    case REASON_ALERT + 45: return "it says that our certificate has expired";
    case REASON_ALERT + 48: return "it says that our certificate is from an unknown authority";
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
    session->is_verified = ssl->SSL_get_verify_result(session->connection) == 0 &&
                           br_ssl_identify(ssl, ssl->SSL_get0_verified_chain(session->connection), &session->peer);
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
    if (!lend_input(session, *input))
        return fail_session(session);
    ssl->ERR_clear_error(); /* those of other users of OpenSSL on this thread would count as ours */
    while (session->failure == NULL && got > 0 && size < (int)capacity) {
        got = ssl->SSL_read(session->connection, plain + size, (int)capacity - size);
        if ((got <= 0 && ssl->SSL_get_error(session->connection, got) != ERROR_WANT_READ) || !identify_peer(session))
            (void)fail_session(session);
        else if (got > 0)
            size += got;
    }
    size_t left = (size_t)ssl->BIO_ctrl(session->in, BIO_UNREAD, 0, NULL);
    *input = br_bytes(left > 0 ? input->data + input->size - left : NULL, left);
    if (!flush_session(session))
        (void)fail_session(session);
    return size == 0 && session->failure != NULL ? BRUIT_EKEY : size;
}

static int write_session(void *opaque, struct bruit_bytes plain)
{
    struct ssl_session *session = opaque;
    BR_ASSERT(session->is_verified);
    BR_ASSERT(plain.size <= INT_MAX);
    if (session->failure != NULL || session->ssl->SSL_write(session->connection, plain.data, (int)plain.size) <= 0 ||
        !flush_session(session))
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
    *session = (struct ssl_session){.ssl = ssl, .send = send_bytes, .owner = owner};
    session->connection = ssl->SSL_new(ssl->files.context);
    session->out = session->connection == NULL ? NULL : ssl->BIO_new(ssl->BIO_s_mem());
    if (session->out == NULL) {
        close_ssl_session(session);
        return NULL;
    }
    ssl->SSL_set0_wbio(session->connection, session->out);
    (is_dialler ? ssl->SSL_set_connect_state : ssl->SSL_set_accept_state)(session->connection);
    return session;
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

/* The library is never unloaded: it has registered a function for the exit. The static program has none. */
bool br_ssl_load(struct br_ssl *ssl)
{
#ifdef BRUIT_STATIC
    (void)ssl;
    return false;
#else
    static const char *const libraries[] = {"libssl.so.3", "libssl.so.4", "libssl.3.dylib"};
#define NAME(result, name, parameters) #name "\0"
    static const char names[] = BR_SSL_FUNCTIONS(NAME);
#undef NAME
    void *handle = NULL;
    uint8_t *member = (uint8_t *)ssl; /* the functions come first, in the order of their names */
    for (size_t i = 0; i < sizeof libraries / sizeof libraries[0] && handle == NULL; i++)
        handle = dlopen(libraries[i], RTLD_LAZY | RTLD_LOCAL);
    for (const char *name = names; *name != 0; name += strlen(name) + 1, member += sizeof(void *)) {
        void *address = handle == NULL ? NULL : dlsym(handle, name);
        if (address == NULL)
            return false;
        memcpy(member, (const void *)&address, sizeof address);
    }
    return ssl->OPENSSL_init_ssl(INIT_WITHOUT_ERROR_STRINGS, NULL) == 1;
#endif
}

int bruit_tls_openssl(struct bruit_tls_provider *out, const struct bruit_tls_pem *pem, const char **why)
{
    struct br_ssl found = {0};
    *why = BR_SSL_MISSING;
    if (!br_ssl_load(&found))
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
                                       .failure = failure_of_session};
    ssl->epoch = ssl->ASN1_TIME_set(NULL, 0);
    int error = ssl->epoch == NULL ? BRUIT_ENOMEM : bruit_cipher_openssl(&ssl->cipher);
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
    br_ssl_free_files(ssl, &ssl->files);
    ssl->files = files;
    return 0;
}

void bruit_tls_openssl_close(struct bruit_tls_provider *provider)
{
    struct br_ssl *ssl = provider->context;
    provider->context = NULL;
    if (ssl == NULL)
        return;
    br_ssl_free_files(ssl, &ssl->files);
    bruit_cipher_openssl_close(&ssl->cipher);
    ssl->ASN1_TIME_free(ssl->epoch);
    ssl->CRYPTO_free(ssl->serials, "", 0);
    ssl->CRYPTO_free(ssl, "", 0);
}
