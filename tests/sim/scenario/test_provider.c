/* The simulator's stand-in for TLS beside OpenSSL: the same flights, nearly the same sizes, the same refusals. */
#include "sim/scenario/tls/provider.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define FLIGHTS_MAX 8

/* Prints the authority, the certificate and its key, each with a zero behind it. */
static const char script[] =
    "set -e; d=$(mktemp -d); trap 'rm -r $d' EXIT; cd $d; exec 2>log\n"
    "new() { n=$1; shift; openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
    "-subj /CN=$n -keyout $n.key -out $n.pem \"$@\"; }\n"
    "new ca -addext basicConstraints=critical,CA:TRUE\n"
    "new n0 -CA ca.pem -CAkey ca.key -addext subjectAltName=DNS:n0.sim\n"
    "for f in ca.pem n0.pem n0.key; do cat $f; printf '\\0'; done";

static void make_real_provider(struct bruit_tls_provider *out)
{
    char text[8192] = {0};
    const char *why;
    FILE *in = popen(script, "r"); /* NOLINT(cert-env33-c): the test's own text */
    assert_non_null(in);
    assert_in_range(fread(text, 1, sizeof text, in), 1, sizeof text - 3);
    assert_int_equal(pclose(in), 0);
    struct bruit_tls_pem pem = {.authorities = br_bytes_string(text)};
    pem.certificate = br_bytes_string(text + pem.authorities.size + 1);
    pem.key = br_bytes_string((const char *)pem.certificate.data + pem.certificate.size + 1);
    assert_int_equal(bruit_tls_openssl(out, &pem, &why), 0);
}

static uint64_t read_wall_clock(void *context)
{
    (void)context;
    return 1;
}

static void ignore_write(void *context, const struct br_sim_certificate *peer, struct bruit_bytes plain)
{
    (void)context;
    (void)peer;
    (void)plain;
}

static void make_stand_in(struct br_sim_provider *out, uint8_t authority)
{
    static const struct br_sim_tls_listener listener = {.wall_clock = read_wall_clock, .on_write = ignore_write};
    br_sim_provider_init(out, &listener, NULL);
    out->own = (struct br_sim_certificate){.until = 2, .serial = 1, .authority = authority};
    out->trusted = (uint8_t)(1 << authority);
}

struct talk {
    uint8_t line[4096];
    size_t size;
    size_t flights[FLIGHTS_MAX];
    size_t record_size;      /* of 100 bytes */
    const char *failures[2]; /* of dialler and acceptor */
};

static int send_bytes(void *owner, struct bruit_bytes bytes)
{
    struct talk *talk = owner;
    assert_true(talk->size + bytes.size <= sizeof talk->line);
    memcpy(talk->line + talk->size, bytes.data, bytes.size);
    talk->size += bytes.size;
    return 0;
}

/* Each side reads what the other has sent, until nothing more comes. */
static void hold_talk(struct talk *talk, const struct bruit_tls_provider *dialler,
                      const struct bruit_tls_provider *acceptor)
{
    uint8_t flight[sizeof talk->line], plain[100] = {0};
    void *sessions[2] = {dialler->open(dialler->context, true, send_bytes, talk),
                         acceptor->open(acceptor->context, false, send_bytes, talk)};
    for (size_t turn = 0; turn < FLIGHTS_MAX && (turn == 0 || talk->size > 0); turn++) {
        struct bruit_bytes input = br_bytes(memcpy(flight, talk->line, talk->size), talk->size);
        talk->size = 0;
        if (dialler->read(sessions[turn % 2], &input, plain, sizeof plain) != 0)
            talk->failures[turn % 2] = dialler->failure(sessions[turn % 2]);
        talk->flights[turn] = talk->size;
    }
    if (talk->failures[0] == NULL)
        assert_int_equal(dialler->write(sessions[0], br_bytes(plain, sizeof plain)), 0);
    talk->record_size = talk->size;
    dialler->close(sessions[0]);
    dialler->close(sessions[1]);
}

static void test_talks_and_refuses_as_openssl_does(void **state)
{
    static struct talk real, simulated, real_refusal, simulated_refusal;
    struct bruit_tls_provider reals[2];
    struct br_sim_provider stand_ins[2];
    (void)state;
    for (uint8_t i = 0; i < 2; i++) {
        make_real_provider(&reals[i]);
        make_stand_in(&stand_ins[i], i);
    }
    hold_talk(&real, &reals[0], &reals[0]);
    hold_talk(&simulated, &stand_ins[0].provider, &stand_ins[0].provider);
    printf("OpenSSL: %zu, %zu and %zu bytes\n", real.flights[0], real.flights[1], real.flights[2]);
    for (size_t i = 0; i < FLIGHTS_MAX; i++) /* releases of OpenSSL offer more or fewer algorithms */
        assert_in_range(simulated.flights[i], real.flights[i] * 3 / 4, real.flights[i] * 5 / 4);
    assert_int_equal(simulated.record_size, real.record_size);
    hold_talk(&real_refusal, &reals[0], &reals[1]);
    hold_talk(&simulated_refusal, &stand_ins[0].provider, &stand_ins[1].provider);
    for (size_t i = 0; i < 2; i++) {
        assert_string_equal(simulated_refusal.failures[i], real_refusal.failures[i]);
        bruit_tls_openssl_close(&reals[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_talks_and_refuses_as_openssl_does)};
#ifdef BRUIT_STATIC
    return 0; /* its OpenSSL is built without TLS */
#endif
    return cmocka_run_group_tests(tests, NULL, NULL);
}
