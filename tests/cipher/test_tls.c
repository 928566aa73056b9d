/* The provider of TLS inside a program that uses and configures OpenSSL itself. */
#include "base/bytes.h"

#include <bruit/tls.h>

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/params.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

/* `own_pem` has the member's certificate and its key. */
static char ca_pem[4096], own_pem[4096];

static void read_output(const char *command, char *out, size_t capacity)
{
    FILE *output = popen(command, "r"); /* NOLINT(cert-env33-c): the test's own text */
    assert_non_null(output);
    assert_true(fread(out, 1, capacity - 1, output) > 0);
    assert_int_equal(pclose(output), 0);
}

static int make_certificates(void **state)
{
    char both[sizeof ca_pem + sizeof own_pem] = "";
    (void)state;
    read_output("set -e; cd \"$(mktemp -d)\"; trap 'rm -r \"$PWD\"' EXIT; exec 2>log\n"
                "new='openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'\n"
                "$new -subj /CN=ca -addext basicConstraints=critical,CA:TRUE -keyout ca.key -out ca.pem\n"
                "$new -subj /CN=a -addext subjectAltName=DNS:a.test -CA ca.pem -CAkey ca.key -keyout a.key -out a.pem\n"
                "cat ca.pem; echo '#'; cat a.pem a.key",
                both, sizeof both);
    const char *cut = strchr(both, '#');
    assert_non_null(cut);
    (void)snprintf(ca_pem, sizeof ca_pem, "%.*s", (int)(cut - both), both);
    (void)snprintf(own_pem, sizeof own_pem, "%.*s", (int)sizeof own_pem - 1, cut + 2);
    return 0;
}

static int provide(struct bruit_tls_provider *provider)
{
    const char *why;
    struct bruit_tls_pem pem = {br_bytes_string(ca_pem), br_bytes_string(own_pem), br_bytes_string(own_pem)};
    return bruit_tls_openssl(provider, &pem, &why);
}

/* One end of a connection, with what it has sent and the other end has not read. */
struct side {
    const struct bruit_tls_provider *provider;
    void *session;
    uint8_t sent[32768];
    size_t sent_size;
};

static int keep_sent(void *owner, struct bruit_bytes bytes)
{
    struct side *side = owner;
    assert_true(bytes.size <= sizeof side->sent - side->sent_size);
    memcpy(side->sent + side->sent_size, bytes.data, bytes.size);
    side->sent_size += bytes.size;
    return 0;
}

/* Returns the number of bytes that `to` has decrypted. */
static int deliver(struct side *from, const struct side *to)
{
    uint8_t plain[16];
    struct bruit_bytes input = br_bytes(from->sent, from->sent_size);
    int size = to->provider->read(to->session, &input, plain, sizeof plain);
    assert_true(size >= 0);
    assert_int_equal(input.size, 0);
    from->sent_size = 0;
    return size;
}

static void shake_hands(struct side *dialler, struct side *acceptor)
{
    struct bruit_tls_identity peer;
    dialler->session = dialler->provider->open(dialler->provider->context, true, keep_sent, dialler);
    acceptor->session = acceptor->provider->open(acceptor->provider->context, false, keep_sent, acceptor);
    for (int round = 0; round < 3; round++) { /* the third is needed if the acceptor asks for another group */
        assert_int_equal(deliver(acceptor, dialler), 0);
        assert_int_equal(deliver(dialler, acceptor), 0);
    }
    assert_true(dialler->provider->peer(dialler->session, &peer));
    assert_true(acceptor->provider->peer(acceptor->session, &peer));
}

static void hang_up(const struct side *one, const struct side *other)
{
    one->provider->close(one->session);
    other->provider->close(other->session);
}

/* The first call into OpenSSL decides for the whole process, so this test must come first. */
static void test_the_program_keeps_its_error_texts_and_finds_no_error_of_ours(void **state)
{
    struct bruit_tls_provider provider;
    (void)state;
    assert_int_equal(provide(&provider), 0);
    assert_int_equal(ERR_peek_error(), 0);
    SSL_CTX *own = SSL_CTX_new(TLS_method());
    assert_int_equal(SSL_CTX_set_cipher_list(own, "nonsense"), 0);
    assert_non_null(ERR_reason_error_string(ERR_peek_last_error()));
    assert_non_null(ERR_reason_error_string(ERR_PACK(ERR_LIB_X509, 0, X509_R_KEY_VALUES_MISMATCH)));
    ERR_clear_error();
    SSL_CTX_free(own);
    bruit_tls_openssl_close(&provider);
}

/* RFC 8446, 5.5. The update shows as a further record before that of the data. */
static void test_a_session_updates_its_key_after_65536_records(void **state)
{
    struct bruit_tls_provider provider;
    struct side writer = {.provider = &provider}, reader = {.provider = &provider};
    const size_t record_size = 5 + 1 + 1 + 16; /* head, our byte, type and tag */
    (void)state;
    assert_int_equal(provide(&provider), 0);
    shake_hands(&writer, &reader);
    for (uint32_t count = 0; count < 65536 + 2; count++) {
        assert_int_equal(provider.write(writer.session, br_bytes_string("x")), 0);
        assert_int_equal(writer.sent_size > record_size, count == 65536);
        assert_int_equal(deliver(&writer, &reader), 1);
    }
    assert_int_equal(provider.write(reader.session, br_bytes_string("y")), 0);
    assert_int_equal(deliver(&reader, &writer), 1);
    hang_up(&writer, &reader);
    bruit_tls_openssl_close(&provider);
}

/* ---- a policy that allows only one group, as FIPS or CNSA does: OpenSSL's default provider behind a filter ---- */

static OSSL_PROVIDER *unfiltered;
static const char *allowed_group;
static OSSL_CALLBACK *take_group;

static int offer_if_allowed(const OSSL_PARAM group[], void *argument)
{
    const char *name = OSSL_PARAM_locate_const(group, OSSL_CAPABILITY_TLS_GROUP_NAME_INTERNAL)->data;
    return strcmp(name, allowed_group) != 0 || take_group(group, argument);
}

static int list_capabilities(void *context, const char *capability, OSSL_CALLBACK *callback, void *argument)
{
    (void)context;
    take_group = callback;
    return OSSL_PROVIDER_get_capabilities(unfiltered, capability,
                                          strcmp(capability, "TLS-GROUP") == 0 ? offer_if_allowed : callback, argument);
}

static const OSSL_ALGORITHM *list_algorithms(void *context, int operation, int *no_store)
{
    (void)context;
    return OSSL_PROVIDER_query_operation(unfiltered, operation, no_store);
}

static int start_filter(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core, const OSSL_DISPATCH **out,
                        void **context)
{
    static const OSSL_DISPATCH functions[] = {{OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))list_capabilities},
                                              {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))list_algorithms},
                                              {0, NULL}};
    (void)handle, (void)core;
    *out = functions;
    *context = OSSL_PROVIDER_get0_provider_ctx(unfiltered);
    return 1;
}

/* Returns the result of bruit_tls_openssl() under the policy. After 0, it has shaken hands with `peer` both ways. */
static int start_under_policy(const char *group, const struct bruit_tls_provider *peer)
{
    struct bruit_tls_provider provider;
    OSSL_LIB_CTX *library = OSSL_LIB_CTX_new();
    allowed_group = group;
    assert_int_equal(OSSL_PROVIDER_add_builtin(library, "filter", start_filter), 1);
    OSSL_PROVIDER *filter = OSSL_PROVIDER_load(library, "filter");
    OSSL_LIB_CTX *usual = OSSL_LIB_CTX_set0_default(library);
    int error = provide(&provider);
    for (int is_dialler = 0; is_dialler < 2 && error == 0; is_dialler++) {
        struct side ours = {.provider = &provider}, theirs = {.provider = peer != NULL ? peer : &provider};
        shake_hands(is_dialler ? &ours : &theirs, is_dialler ? &theirs : &ours);
        hang_up(&ours, &theirs);
    }
    assert_int_equal(ERR_peek_error(), 0);
    if (error == 0)
        bruit_tls_openssl_close(&provider);
    (void)OSSL_LIB_CTX_set0_default(usual);
    assert_int_equal(OSSL_PROVIDER_unload(filter), 1);
    OSSL_LIB_CTX_free(library);
    return error;
}

static void test_starts_with_the_group_that_a_policy_allows(void **state)
{
    struct bruit_tls_provider usual;
    OSSL_LIB_CTX *library = OSSL_LIB_CTX_new();
    (void)state;
    unfiltered = OSSL_PROVIDER_load(library, "default");
    assert_int_equal(provide(&usual), 0);
    assert_int_equal(start_under_policy("prime256v1", &usual), 0);
    assert_int_equal(start_under_policy("X25519", &usual), 0);
    assert_int_equal(start_under_policy("secp384r1", NULL), 0);
    assert_int_equal(start_under_policy("X448", NULL), BRUIT_EKEY);
    bruit_tls_openssl_close(&usual);
    assert_int_equal(OSSL_PROVIDER_unload(unfiltered), 1);
    OSSL_LIB_CTX_free(library);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_program_keeps_its_error_texts_and_finds_no_error_of_ours),
        cmocka_unit_test(test_a_session_updates_its_key_after_65536_records),
        cmocka_unit_test(test_starts_with_the_group_that_a_policy_allows),
    };
    return cmocka_run_group_tests(tests, make_certificates, NULL);
}
