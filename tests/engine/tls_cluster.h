/* Whole engines with real OpenSSL, and with certificates, signatures and CRLs from its command line. */
#ifndef BR_TEST_ENGINE_TLS_CLUSTER_H
#define BR_TEST_ENGINE_TLS_CLUSTER_H

#include "codec/tls/note.h"
#include "support/world.h"

#include <bruit/tls.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define NODES 8
#define PATTERN "{name}.test"

static char folder[] = "/tmp/bruit-tls-XXXXXX";
static struct bruit_tls_provider providers[NODES];
static struct world *w;

static const char setup_script[] =
    "set -e; exec 2>log\n"
    "new() { n=$1; shift; openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
    "-subj /CN=$n -keyout $n.key -out $n.pem \"$@\"; openssl x509 -in $n.pem -outform der -out $n.der; }\n"
    "leaf() { new $1 -CA $2.pem -CAkey $2.key -addext subjectAltName=$3; }\n"
    "ca='-addext basicConstraints=critical,CA:TRUE'; new ca $ca; new ca2 $ca; new mid $ca -CA ca.pem -CAkey ca.key\n"
    "for i in 0 1 2 3 4 5 6; do leaf n$i ca DNS:n$i.test; leaf new$i ca2 DNS:n$i.test; done\n"
    "leaf n7 mid DNS:n7.test; cat mid.pem >>n7.pem; leaf admin ca URI:urn:bruit:admin; leaf web ca DNS:n1.web\n"
    "leaf below n1 URI:urn:bruit:admin; cat n1.der >>below.der; leaf deep mid URI:urn:bruit:admin\n"
    "cat mid.der >>deep.der; new low $ca -CA mid.pem -CAkey mid.key; cat mid.der >>low.der\n"
    "cat mid.pem ca.pem >listed.pem\n"
    "cp n1.key posing.key; cp ca.der posing.der; leaf renewed ca DNS:n1.test\n"
    "leaf shared ca DNS:any.test; cat ca.pem ca2.pem >both.pem; : >index\n"
    "printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\ndefault_md=sha256\\ndefault_crl_days=1\\n' >conf\n"
    "openssl ca -config conf -cert ca.pem -keyfile ca.key -revoke mid.pem\n"
    "for n in ca mid low; do openssl ca -config conf -cert $n.pem -keyfile $n.key -gencrl |\n"
    "openssl crl -outform der -out $n.crl; done\n";

static inline void shell(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): the test's own text */
}

/* Valid for the next seven calls. */
static inline struct bruit_bytes file(const char *name, const char *suffix)
{
    static uint8_t buffers[8][8192];
    static unsigned turn;
    char path[64];
    (void)snprintf(path, sizeof path, "%s.%s", name, suffix);
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    uint8_t *buffer = buffers[turn++ % 8];
    size_t size = fread(buffer, 1, sizeof buffers[0], in);
    (void)fclose(in);
    return br_bytes(buffer, size);
}

static inline void provide(uint32_t node, const char *authorities, const char *name)
{
    const char *why;
    struct bruit_tls_pem pem = {file(authorities, "pem"), file(name, "pem"), file(name, "key")};
    struct bruit_tls_provider *provider = &providers[node];
    if ((provider->context == NULL ? bruit_tls_openssl : bruit_tls_openssl_renew)(provider, &pem, &why) != 0)
        fail_msg("%s", why);
}

static inline void configure(uint32_t node, enum bruit_tls_mode mode, const char *pattern, bool is_renewed)
{
    struct bruit_tls_options options = {mode, &providers[node], pattern, 60 * BRUIT_SECOND, is_renewed, 0};
    assert_int_equal(bruit_tls_configure(w->nodes[node].engine, &options, w->now), 0);
    world_settle(w, node);
}

static inline void start(uint32_t node, enum bruit_tls_mode mode)
{
    w->nodes[node].nonce[3] = (uint8_t)node; /* Entropy is a counter here, so all first keys would have one ID. */
    assert_int_equal(world_start(w, node), 0);
    configure(node, mode, PATTERN, false);
}

static inline void cluster(uint32_t count, enum bruit_tls_mode mode)
{
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(world_add(w), i);
        provide(i, "ca", w->nodes[i].name);
        start(i, mode);
        if (i > 0)
            assert_int_equal(world_join(w, i, 0), 0);
    }
    assert_true(world_wait_all_alive(w, 20 * BRUIT_SECOND));
    world_run(w, 3 * BRUIT_SECOND);
}

static inline struct bruit_tls_status status_of(uint32_t node)
{
    struct bruit_tls_status status;
    bruit_tls_status_get(w->nodes[node].engine, &status);
    return status;
}

static inline int add_note(uint32_t node, struct bruit_bytes note)
{
    int error = bruit_tls_add_note(w->nodes[node].engine, note, w->now);
    world_settle(w, node);
    return error;
}

static uint8_t last_note[BRUIT_TLS_MARK_SIZE];

static inline int give_order(uint32_t node, const char *signer, struct br_order order)
{
    uint8_t buffer[BR_ORDER_NOTE_SIZE_MAX];
    char command[100];
    struct br_writer note;
    order.nonce = order.nonce.size > 0 ? order.nonce : bruit_text("0123456789abcdef");
    order.pattern = bruit_text(PATTERN);
    br_writer_init(&note, buffer, sizeof buffer);
    br_tls_note_write_order(&note, providers[node].authorities(providers[node].context).data, &order);
    providers[node].sha256(providers[node].context, br_writer_bytes(&note), last_note);
    FILE *out = fopen("text", "w");
    assert_non_null(out);
    assert_int_equal(fwrite(buffer, br_writer_size(&note), 1, out), 1);
    assert_int_equal(fclose(out), 0);
    (void)snprintf(command, sizeof command, "openssl dgst -sha256 -sign %s.key -out note.sig text", signer);
    shell(command);
    br_tls_note_finish(&note, file("note", "sig"), file(signer, "der"));
    return add_note(node, br_writer_bytes(&note));
}

static inline int revoke_member(uint32_t node, const char *signer, const char *name)
{
    return give_order(node, signer, (struct br_order){.name = bruit_text(name)});
}

/* The first `count` members have one key, which no other has, and none of them has ever failed for another. */
static inline void expect_one_key(uint32_t count)
{
    assert_true(status_of(0).has_key);
    for (uint32_t i = 0; i < w->count; i++)
        assert_int_equal(status_of(i).key_id == status_of(0).key_id, i < count);
}

static inline void expect_nobody(uint32_t count, uint32_t change)
{
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < count; j++)
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, w->nodes[j].name, change), 0);
}

static inline int begin(void **state)
{
    (void)state;
    w = world_new(1);
    w->config.watch = BRUIT_WATCH_ON;
    return 0;
}

static inline int end(void **state)
{
    (void)state;
    world_free(w);
    for (unsigned i = 0; i < NODES; i++)
        bruit_tls_openssl_close(&providers[i]);
    return 0;
}

static inline int make_files(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    shell(setup_script);
    return 0;
}

static inline int remove_files(void **state)
{
    char command[64];
    (void)state;
    (void)snprintf(command, sizeof command, "rm -r %s", folder);
    shell(command);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

#endif
