/* TLS between whole engines, with real OpenSSL and with certificates, signatures and CRLs from its command line. */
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
    "leaf shared ca DNS:any.test; cat ca.pem ca2.pem >both.pem; : >index\n"
    "printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\ndefault_md=sha256\\ndefault_crl_days=1\\n' >conf\n"
    "o='-config conf -cert ca.pem -keyfile ca.key'; openssl ca $o -revoke mid.pem\n"
    "openssl ca $o -gencrl | openssl crl -outform der -out crl.der\n";

static void shell(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): the test's own text */
}

/* Valid for the next seven calls. */
static struct bruit_bytes file(const char *name, const char *suffix)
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

static void provide(uint32_t node, const char *authorities, const char *name)
{
    const char *why;
    struct bruit_tls_pem pem = {file(authorities, "pem"), file(name, "pem"), file(name, "key")};
    struct bruit_tls_provider *provider = &providers[node];
    if ((provider->context == NULL ? bruit_tls_openssl : bruit_tls_openssl_renew)(provider, &pem, &why) != 0)
        fail_msg("%s", why);
}

static void configure(uint32_t node, enum bruit_tls_mode mode, const char *pattern, bool is_renewed)
{
    struct bruit_tls_options options = {mode, &providers[node], pattern, 60 * BRUIT_SECOND, is_renewed};
    assert_int_equal(bruit_tls_configure(w->nodes[node].engine, &options, w->now), 0);
    world_settle(w, node);
}

static void start(uint32_t node, enum bruit_tls_mode mode)
{
    w->nodes[node].nonce[3] = (uint8_t)node; /* Entropy is a counter here, so all first keys would have one ID. */
    assert_int_equal(world_start(w, node), 0);
    configure(node, mode, PATTERN, false);
}

static void cluster(uint32_t count, enum bruit_tls_mode mode)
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

static struct bruit_tls_status status_of(uint32_t node)
{
    struct bruit_tls_status status;
    bruit_tls_status_get(w->nodes[node].engine, &status);
    return status;
}

static int add_note(uint32_t node, struct bruit_bytes note)
{
    int error = bruit_tls_add_note(w->nodes[node].engine, note, w->now);
    world_settle(w, node);
    return error;
}

static uint8_t last_note[BRUIT_TLS_MARK_SIZE];

static int give_order(uint32_t node, const char *signer, struct br_order order)
{
    uint8_t buffer[4096];
    char command[100];
    struct br_writer note;
    order.nonce = bruit_text("0123456789abcdef");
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

static int revoke_member(uint32_t node, const char *signer, const char *name)
{
    return give_order(node, signer, (struct br_order){.name = bruit_text(name)});
}

/* The first `count` members have one key, which no other has, and none of them has ever failed for another. */
static void expect_one_key(uint32_t count)
{
    assert_true(status_of(0).has_key);
    for (uint32_t i = 0; i < w->count; i++)
        assert_int_equal(status_of(i).key_id == status_of(0).key_id, i < count);
}

static void expect_nobody(uint32_t count, uint32_t change)
{
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; j < count; j++)
            assert_int_equal(world_events(w, i, BRUIT_EVENT_MEMBER, w->nodes[j].name, change), 0);
}

static void test_replaces_the_key_without_a_loss(void **state)
{
    (void)state;
    w->shreds = true;
    cluster(NODES, BRUIT_TLS_REQUIRE);
    uint32_t generation = status_of(3).key_generation;
    uint64_t drops = world_stats(w, 3).drops[BRUIT_DROP_UNDECRYPTABLE];
    world_run(w, 150 * BRUIT_SECOND);
    assert_int_equal(status_of(3).key_generation, generation + 2);
    assert_int_equal(world_stats(w, 3).drops[BRUIT_DROP_UNDECRYPTABLE], drops);
    expect_one_key(NODES);
    expect_nobody(NODES, BRUIT_CHANGE_SUSPECTED);
}

static void test_revokes_at_once_and_undoes_it(void **state)
{
    (void)state;
    cluster(NODES, BRUIT_TLS_REQUIRE);
    assert_int_equal(revoke_member(0, "n0", "n7"), BRUIT_EKEY);
    assert_int_equal(revoke_member(0, "ca2", "n7"), BRUIT_EKEY);
    assert_int_equal(revoke_member(0, "admin", "n7"), 0);
    world_run(w, 100 * BRUIT_MILLISECOND);
    expect_one_key(7);
    for (uint32_t i = 0; i < 7; i++)
        assert_int_equal(world_state(w, i, 7), BRUIT_LEFT);
    world_run(w, 40 * BRUIT_SECOND);
    expect_one_key(7);
    assert_true(world_expect_trace(w, 7, "this member has been revoked"));
    expect_nobody(7, BRUIT_CHANGE_FAILED);
    uint8_t ban[BRUIT_TLS_MARK_SIZE];
    memcpy(ban, last_note, sizeof ban);
    assert_int_equal(give_order(2, "ca", (struct br_order){.lift = BR_LIFT_ALL, .lifted = {ban, sizeof ban}}), 0);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(world_join(w, 7, 4), 0);
    assert_true(world_wait_all_alive(w, 60 * BRUIT_SECOND));
    expect_one_key(NODES);
}

/* Most hosts are revoked after they were taken off the network. Nobody shall dial them for a day. */
static void test_a_failed_member_has_left_once_it_is_revoked(void **state)
{
    struct bruit_status_member member;
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(3, BRUIT_TLS_REQUIRE);
    world_kill(w, 2);
    world_run(w, 40 * BRUIT_SECOND);
    assert_int_equal(revoke_member(0, "ca", "n2"), 0);
    world_run(w, 100 * BRUIT_MILLISECOND);
    assert_int_equal(bruit_status_find(w->nodes[1].engine, bruit_text("n2"), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_LEFT);
}

/* Each side of a cut revokes a member of the other. */
static void test_unites_concurrent_revocations(void **state)
{
    (void)state;
    cluster(NODES, BRUIT_TLS_REQUIRE);
    world_partition(w, 3, true);
    assert_int_equal(revoke_member(0, "ca", "n7"), 0);
    assert_int_equal(revoke_member(4, "ca", "n6"), 0);
    world_run(w, 500 * BRUIT_MILLISECOND);
    world_partition(w, 3, false);
    world_run(w, 15 * BRUIT_SECOND);
    expect_one_key(6);
    assert_int_equal(status_of(5).notes, 2);
    expect_nobody(6, BRUIT_CHANGE_FAILED);
}

static void test_bans_a_key_under_any_name(void **state)
{
    struct bruit_tls_identity thief;
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    for (uint32_t i = 0; i < 3; i++)
        configure(i, BRUIT_TLS_REQUIRE, PATTERN ",any.test", false);
    provide(world_add(w), "ca", "shared");
    providers[3].self(providers[3].context, &thief);
    assert_int_equal(give_order(1, "ca", (struct br_order){.marks = {thief.marks.data, BRUIT_TLS_MARK_SIZE}}), 0);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(world_start(w, 3), 0);
    configure(3, BRUIT_TLS_REQUIRE, PATTERN ",any.test", false);
    assert_int_equal(world_join(w, 3, 0), 0);
    world_run(w, BRUIT_SECOND);
    assert_false(status_of(3).has_key);
    assert_string_equal(status_of(0).refusal, "it has been revoked");
}

static void test_a_crl_bans_all_below_an_intermediate(void **state)
{
    uint8_t buffer[4096];
    struct br_writer note;
    (void)state;
    cluster(NODES, BRUIT_TLS_REQUIRE);
    br_writer_init(&note, buffer, sizeof buffer);
    br_tls_note_write_crl(&note, providers[0].authorities(providers[0].context).data, file("crl", "der"));
    br_tls_note_finish(&note, br_bytes(NULL, 0), file("ca", "der"));
    assert_int_equal(add_note(3, br_writer_bytes(&note)), 0);
    world_run(w, 2 * BRUIT_SECOND);
    expect_one_key(7);
    assert_int_equal(world_state(w, 3, 7), BRUIT_LEFT);
}

static void test_a_revocation_survives_a_restart(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    cluster(3, BRUIT_TLS_REQUIRE);
    assert_int_equal(revoke_member(1, "ca", "n2"), 0);
    world_run(w, BRUIT_SECOND);
    world_kill(w, 0);
    world_kill(w, 1);
    assert_int_equal(w->nodes[0].record_count, 1);
    struct world_record record = w->nodes[0].records[0];
    w->nodes[0].record_count = 0; /* the world gives records to the module kv only */
    assert_int_equal(world_start(w, 0), 0);
    w->nodes[0].record_count = 1;
    assert_int_equal(bruit_tls_load(w->nodes[0].engine, br_bytes(record.bytes, record.key_size),
                                    br_bytes(record.bytes + record.key_size, record.value_size)),
                     0);
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(world_state(w, 0, 2), WORLD_UNKNOWN);
    assert_string_equal(status_of(0).refusal, "it has been revoked");
}

static void expect_refusal(const char *ours, const char *theirs)
{
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, BRUIT_SECOND);
    assert_int_equal(world_state(w, 0, 1), WORLD_UNKNOWN);
    assert_false(status_of(1).has_key);
    assert_string_equal(status_of(0).refusal, ours);
    assert_string_equal(status_of(1).refusal, theirs);
    assert_true(world_stats(w, 0).drops[BRUIT_DROP_TLS_REFUSED] > 0);
    assert_true(world_stats(w, 1).drops[BRUIT_DROP_TLS_REFUSED] > 0);
}

static void test_names_a_refusal_on_both_sides(void **state)
{
    (void)state;
    cluster(1, BRUIT_TLS_REQUIRE);
    provide(world_add(w), "both", "new1");
    start(1, BRUIT_TLS_REQUIRE);
    expect_refusal("its certificate is from an unknown authority",
                   "it says that our certificate is from an unknown authority");
    provide(1, "ca", "web");
    configure(1, BRUIT_TLS_REQUIRE, "{name}.web," PATTERN, true);
    expect_refusal("its certificate has the wrong name for our pattern",
                   "it says that our certificate has the wrong name");
    configure(1, BRUIT_TLS_OFF, NULL, false);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, BRUIT_SECOND);
    assert_string_equal(world_last_event(w, 1, BRUIT_EVENT_JOIN_DONE)->text,
                        "this member requires TLS with a certificate");
}

static uint8_t recorded[2048];
static size_t recorded_size;

static bool record_datagram(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world;
    if (from == 0 && to == 1)
        memcpy(recorded, packet.data, recorded_size = packet.size);
    return true;
}

static void test_accepts_no_recorded_datagram(void **state)
{
    (void)state;
    w->passes = record_datagram;
    cluster(3, BRUIT_TLS_REQUIRE);
    w->passes = NULL;
    for (unsigned i = 0; i < 6; i++) {
        uint32_t node = 1 + i % 2;
        world_run(w, 3 * BRUIT_SECOND);
        uint64_t before = world_stats(w, node).messages_in;
        struct bruit_bytes datagram = br_bytes(recorded, recorded_size);
        assert_int_equal(bruit_recv_datagram(w->nodes[node].engine, &w->nodes[0].addr, datagram, w->now), 0);
        assert_int_equal(world_stats(w, node).messages_in, before);
        world_settle(w, node);
    }
    assert_true(recorded_size > 0);
    assert_int_equal(world_stats(w, 1).drops[BRUIT_DROP_REPLAYED], 3);
}

/* The new process hears the key's age late, so by its clock the datagram was sent after its start. */
static void test_accepts_no_datagram_of_its_predecessor(void **state)
{
    (void)state;
    w->latency = 100 * BRUIT_MILLISECOND;
    cluster(2, BRUIT_TLS_REQUIRE);
    recorded_size = 0;
    for (w->passes = record_datagram; recorded_size == 0;)
        world_run(w, BRUIT_MILLISECOND);
    w->passes = NULL;
    struct bruit_bytes datagram = br_bytes(recorded, recorded_size);
    assert_int_equal(bruit_recv_datagram(w->nodes[1].engine, &w->nodes[0].addr, datagram, w->now), 0);
    assert_int_equal(world_stats(w, 1).drops[BRUIT_DROP_REPLAYED], 0);
    world_kill(w, 1);
    start(1, BRUIT_TLS_REQUIRE);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 2 * BRUIT_SECOND);
    expect_one_key(2);
    struct bruit_stats before = world_stats(w, 1);
    assert_int_equal(bruit_recv_datagram(w->nodes[1].engine, &w->nodes[0].addr, datagram, w->now), 0);
    assert_int_equal(world_stats(w, 1).messages_in, before.messages_in);
    assert_int_equal(world_stats(w, 1).drops[BRUIT_DROP_REPLAYED], before.drops[BRUIT_DROP_REPLAYED] + 1);
}

/* The key of an authority was stolen, and n2 has a certificate from it. */
static void test_a_dropped_authority_loses_the_key(void **state)
{
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    for (unsigned step = 0; step < 3; step++)
        for (uint32_t i = 0; i < 2; i++) {
            provide(i, step < 2 ? "both" : "ca2", step == 0 ? w->nodes[i].name : i == 0 ? "new0" : "new1");
            configure(i, BRUIT_TLS_REQUIRE, PATTERN, true);
        }
    world_run(w, 12 * BRUIT_SECOND);
    expect_one_key(2);
    expect_nobody(2, BRUIT_CHANGE_SUSPECTED);
}

/* The key of n1 names a note that only n0 could verify, and n0 is gone when n1 begins to trust its authority. */
static void test_replaces_a_key_whose_notes_are_lost(void **state)
{
    (void)state;
    provide(world_add(w), "both", "new0");
    provide(world_add(w), "ca2", "new1");
    start(0, BRUIT_TLS_REQUIRE);
    start(1, BRUIT_TLS_REQUIRE);
    assert_int_equal(world_join(w, 1, 0), 0);
    assert_int_equal(revoke_member(0, "ca", "gone"), 0);
    world_run(w, 65 * BRUIT_SECOND);
    world_kill(w, 0);
    provide(1, "both", "new1");
    configure(1, BRUIT_TLS_REQUIRE, PATTERN, true);
    start(0, BRUIT_TLS_REQUIRE);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 25 * BRUIT_SECOND);
    expect_one_key(2);
}

/* Two clusters meet. The one with the lesser key is about to replace it, and the other keeps its own until then. */
static void test_reads_a_key_while_its_successor_settles(void **state)
{
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    for (uint32_t i = 2; i < 4; i++) {
        provide(world_add(w), "ca", i == 2 ? "n2" : "n3");
        start(i, BRUIT_TLS_REQUIRE);
    }
    assert_int_equal(world_join(w, 3, 2), 0);
    world_run(w, 12 * BRUIT_SECOND);
    uint32_t lesser = status_of(0).key_id < status_of(2).key_id ? 0 : 2;
    configure(lesser, BRUIT_TLS_REQUIRE, "any.test," PATTERN, false);
    while (status_of(lesser).key_generation == 1)
        world_run(w, 100 * BRUIT_MILLISECOND);
    assert_int_equal(world_join(w, 2 - lesser, lesser), 0);
    world_run(w, 2 * BRUIT_SECOND);
    uint64_t drops = world_stats(w, lesser).drops[BRUIT_DROP_UNDECRYPTABLE];
    world_run(w, 7 * BRUIT_SECOND);
    assert_int_equal(world_stats(w, lesser).drops[BRUIT_DROP_UNDECRYPTABLE], drops);
    expect_one_key(4);
}

static void test_moves_from_a_shared_key_and_back(void **state)
{
    static const enum bruit_tls_mode steps[] = {BRUIT_TLS_ACCEPT, BRUIT_TLS_SEND,   BRUIT_TLS_REQUIRE,
                                                BRUIT_TLS_SEND,   BRUIT_TLS_ACCEPT, BRUIT_TLS_OFF};
    struct bruit_bytes key = bruit_text("0123456789abcdef");
    (void)state;
    w->config.keys = &key;
    w->config.key_count = 1;
    cluster(NODES, BRUIT_TLS_OFF);
    for (size_t step = 0; step < sizeof steps / sizeof steps[0]; step++) {
        for (uint32_t i = 0; i < NODES; i++) {
            configure(i, steps[step], PATTERN, false);
            world_run(w, BRUIT_SECOND);
        }
        world_run(w, 10 * BRUIT_SECOND);
        if (steps[step] == BRUIT_TLS_REQUIRE)
            assert_true(status_of(0).connections >= 4);
    }
    assert_int_equal(status_of(0).connections, 0);
    expect_nobody(NODES, BRUIT_CHANGE_SUSPECTED);
}

/* The old authority has signed a note, which members drop one by one. */
static void test_changes_the_authority(void **state)
{
    (void)state;
    cluster(6, BRUIT_TLS_REQUIRE);
    assert_int_equal(revoke_member(0, "ca", "gone"), 0);
    for (unsigned step = 0; step < 3; step++)
        for (uint32_t i = 0; i < 6; i++) {
            char name[16];
            (void)snprintf(name, sizeof name, "%s%u", step == 0 ? "n" : "new", (unsigned)i);
            provide(i, step < 2 ? "both" : "ca2", name);
            configure(i, BRUIT_TLS_REQUIRE, PATTERN, true);
            world_run(w, 13 * BRUIT_SECOND);
        }
    expect_one_key(6);
    assert_int_equal(status_of(0).notes, 0);
    assert_true(status_of(0).key_generation < 16);
    expect_nobody(6, BRUIT_CHANGE_SUSPECTED);
}

static int keep_hello(void *owner, struct bruit_bytes bytes)
{
    (void)owner;
    memcpy(recorded, bytes.data, recorded_size = bytes.size);
    return 0;
}

/* A stranger begins 1,000 handshakes in a second. */
static void test_a_stranger_gets_few_handshakes(void **state)
{
    struct bruit_addr stranger = world_addr(9, 9, 999);
    uint8_t plain[16];
    size_t answered = 0;
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    void *session = providers[1].open(providers[1].context, true, keep_hello, NULL);
    assert_int_equal(providers[1].read(session, &(struct bruit_bytes){0}, plain, sizeof plain), 0);
    providers[1].close(session);
    for (unsigned i = 0; i < 1000; i++) {
        int line = world_dial(w, 0, &stranger);
        if (line >= 0)
            world_line_write(w, &w->lines[line], br_bytes(recorded, recorded_size));
        world_run(w, BRUIT_MILLISECOND);
    }
    for (size_t i = 0; i < w->line_count; i++)
        answered += w->lines[i].node[0] == WORLD_OUTSIDE && w->lines[i].size > 0;
    assert_in_range(answered, 32, 135);
    world_run(w, 15 * BRUIT_SECOND);
    expect_nobody(3, BRUIT_CHANGE_SUSPECTED);
}

/* Messages of many records flow while all links are replaced. */
static void test_a_renewal_loses_no_message(void **state)
{
    static const uint8_t payload[100000];
    struct bruit_topic_message message;
    uint64_t cursor = 0;
    unsigned count = 0;
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(4, BRUIT_TLS_REQUIRE);
    for (uint32_t i = 0; i < 20; i++) {
        assert_int_equal(bruit_topic_publish(w->nodes[0].engine, bruit_text("t"), br_bytes(payload, sizeof payload),
                                             w->now), 0);
        world_settle(w, 0);
        configure(i % 4, BRUIT_TLS_REQUIRE, PATTERN, true);
        world_run(w, 300 * BRUIT_MILLISECOND);
    }
    world_run(w, 5 * BRUIT_SECOND);
    while (bruit_topic_next(w->nodes[3].engine, &cursor, bruit_text(""), &message))
        count += message.payload.size == sizeof payload;
    assert_int_equal(count, 20);
    expect_nobody(4, BRUIT_CHANGE_SUSPECTED);
}

static int begin(void **state)
{
    (void)state;
    w = world_new(1);
    w->config.watch = BRUIT_WATCH_ON;
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_free(w);
    for (unsigned i = 0; i < NODES; i++)
        bruit_tls_openssl_close(&providers[i]);
    return 0;
}

static int make_files(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    shell(setup_script);
    return 0;
}

static int remove_files(void **state)
{
    char command[64];
    (void)state;
    (void)snprintf(command, sizeof command, "rm -r %s", folder);
    shell(command);
    return 0;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(test_replaces_the_key_without_a_loss),
        TEST(test_revokes_at_once_and_undoes_it),
        TEST(test_a_failed_member_has_left_once_it_is_revoked),
        TEST(test_unites_concurrent_revocations),
        TEST(test_bans_a_key_under_any_name),
        TEST(test_a_crl_bans_all_below_an_intermediate),
        TEST(test_a_revocation_survives_a_restart),
        TEST(test_names_a_refusal_on_both_sides),
        TEST(test_accepts_no_recorded_datagram),
        TEST(test_accepts_no_datagram_of_its_predecessor),
        TEST(test_a_dropped_authority_loses_the_key),
        TEST(test_replaces_a_key_whose_notes_are_lost),
        TEST(test_reads_a_key_while_its_successor_settles),
        TEST(test_moves_from_a_shared_key_and_back),
        TEST(test_changes_the_authority),
        TEST(test_a_stranger_gets_few_handshakes),
        TEST(test_a_renewal_loses_no_message),
    };
#ifdef BRUIT_STATIC
    return 0; /* its OpenSSL is built without TLS */
#endif
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
