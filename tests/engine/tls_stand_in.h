/*
 * Whole engines whose TLS hides nothing, so that a test can read its frames and play a peer.
 *
 * A handshake is one or more bytes 0x16 and then a struct certificate, first from the dialler. The frames follow as
 * they are. Keys and authorities are numbers, and a certificate's serial number is that of its key.
 *
 * The simulator's provider (sim/scenario/tls) cannot serve here. Its records have tags and realistic sizes, and it has
 * no intermediate CAs, CRL numbers, freely chosen names or failing allocations.
 */
#ifndef BR_TEST_ENGINE_TLS_STAND_IN_H
#define BR_TEST_ENGINE_TLS_STAND_IN_H

#include "base/siphash.h"
#include "base/time.h"
#include "codec/tls/control.h"
#include "codec/tls/note.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define MARK ((size_t)BRUIT_TLS_MARK_SIZE)
#define COUNT_OF(items) (sizeof(items) / sizeof(items)[0])
#define PATTERN "{name}.test"
#define HANDSHAKE_BYTE 0x16

/* The member n0 has the key 1, and so on. MIDDLE is an intermediate below ROOT. */
enum { PEER_KEY = 150, ROOT = 200, OTHER_ROOT, MIDDLE };

struct certificate {
    char name[16];
    uint64_t valid_from;
    bruit_time until;
    uint32_t key, issuer;
};

struct stand_in {
    struct bruit_tls_provider provider;
    struct certificate own;
    uint8_t trusted[4]; /* ends with 0 */
    bool has_no_clock;  /* no certificate expires for it */
    bool has_no_memory; /* for sessions and signatures */
    uint8_t names[20], marks[5 * MARK], results[4 * MARK];
};

static struct world *w;
static struct stand_in stand_ins[WORLD_NODES_MAX];

/* ---- certificates ---- */

static inline struct bruit_bytes mark_of(uint32_t key)
{
    static uint8_t marks[256][MARK];
    marks[key][0] = (uint8_t)key;
    return br_bytes(marks[key], MARK);
}

static inline void write_serial_mark(struct br_writer *out, uint32_t key)
{
    br_write_bytes(out, br_bytes((uint8_t[MARK]){(uint8_t)key, 's'}, MARK));
}

static inline struct certificate certificate_of(const char *member, uint32_t key)
{
    struct certificate certificate = {.valid_from = 100, .until = BRUIT_NEVER, .key = key, .issuer = ROOT};
    (void)snprintf(certificate.name, sizeof certificate.name, "%.10s.test", member);
    return certificate;
}

static inline struct bruit_tls_identity describe(const struct stand_in *by, const struct certificate *certificate,
                                                 uint8_t names[20], uint8_t marks[5 * MARK])
{
    struct br_writer out;
    br_writer_init(&out, marks, 5 * MARK);
    br_write_bytes(&out, mark_of(certificate->key));
    write_serial_mark(&out, certificate->key);
    br_write_bytes(&out, mark_of(certificate->issuer));
    if (certificate->issuer == MIDDLE) {
        write_serial_mark(&out, MIDDLE);
        br_write_bytes(&out, mark_of(ROOT));
    }
    names[0] = (uint8_t)strlen(certificate->name);
    memcpy(names + 1, certificate->name, names[0]);
    return (struct bruit_tls_identity){br_bytes(names, 1u + names[0]), br_writer_bytes(&out),
                                       br_time_since(w->now, by->has_no_clock ? BRUIT_NEVER : certificate->until),
                                       certificate->valid_from};
}

static inline void describe_self(void *context, struct bruit_tls_identity *out)
{
    struct stand_in *self = context;
    *out = describe(self, &self->own, self->names, self->marks);
}

static inline struct bruit_bytes list_authorities(void *context)
{
    struct stand_in *self = context;
    size_t count = 0;
    for (; self->trusted[count] != 0; count++)
        memcpy(self->results + count * MARK, mark_of(self->trusted[count]).data, MARK);
    return br_bytes(self->results, count * MARK);
}

static inline void hash(void *context, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    (void)context;
    for (uint8_t at = 0; at < MARK; at += 8)
        br_store_u64(out + at, br_siphash13((uint8_t[16]){at}, input));
}

/* ---- notes: the signature is "good", the chain is the signer, and a CRL is `issued:u8 serial:u8 number:u8` ---- */

struct note {
    uint8_t id[MARK], bytes[256];
    size_t size;
};

static inline int verify(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl)
{
    struct stand_in *self = context;
    struct br_writer out;
    if (self->has_no_memory)
        return BRUIT_ENOMEM;
    if (!br_bytes_equal(proof->signature, bruit_text("good")))
        return BRUIT_EKEY;
    if (!proof->is_crl)
        return 0;
    br_writer_init(&out, self->results, sizeof self->results);
    write_serial_mark(&out, proof->text.data[1]);
    memcpy(crl->issuer, mark_of(proof->chain.data[0]).data, MARK);
    crl->issued = proof->text.data[0];
    crl->marks = br_writer_bytes(&out);
    crl->number[BRUIT_TLS_CRL_NUMBER_SIZE - 1] = proof->text.data[2];
    return 0;
}

static inline void sign(struct note *note, struct br_writer *text, uint8_t signer)
{
    hash(NULL, br_writer_bytes(text), note->id);
    br_tls_note_finish(text, bruit_text("good"), br_bytes(&signer, 1));
    assert_false(text->failed);
    note->size = br_writer_size(text);
}

static inline struct note order_of(uint8_t authority, struct br_order order)
{
    struct note note;
    struct br_writer out;
    order.nonce = order.nonce.size > 0 ? order.nonce : bruit_text("0123456789abcdef");
    order.pattern = order.pattern.size > 0 ? order.pattern : bruit_text(PATTERN);
    br_writer_init(&out, note.bytes, sizeof note.bytes);
    br_tls_note_write_order(&out, mark_of(authority).data, &order);
    sign(&note, &out, authority);
    return note;
}

static inline struct note crl_of(uint8_t authority, uint8_t issuer, uint8_t issued, uint8_t number, uint8_t serial)
{
    struct note note;
    struct br_writer out;
    br_writer_init(&out, note.bytes, sizeof note.bytes);
    br_tls_note_write_crl(&out, mark_of(authority).data, mark_of(issuer).data,
                          br_bytes((uint8_t[]){issued, serial, number}, 3));
    sign(&note, &out, issuer);
    return note;
}

static inline struct note ban_of(const char *name)
{
    return order_of(ROOT, (struct br_order){.name = bruit_text(name)});
}

/* It keeps its ID. */
static inline struct note forged(struct note note)
{
    note.bytes[note.size - 2]++;
    return note;
}

static inline int offer(uint32_t node, struct note note)
{
    int status = bruit_tls_add_note(w->nodes[node].engine, br_bytes(note.bytes, note.size), w->now);
    world_settle(w, node);
    return status;
}

static inline void give(uint32_t node, struct note note)
{
    assert_int_equal(offer(node, note), 0);
}

/* ---- sessions ---- */

struct session {
    struct stand_in *self;
    bruit_tls_send_fn send;
    void *owner;
    struct certificate peer;
    size_t peer_size;
    bool is_dialler, has_spoken;
    uint8_t names[20], marks[5 * MARK];
};

static inline void *open_session(void *context, bool is_dialler, bruit_tls_send_fn send, void *owner)
{
    struct stand_in *self = context;
    struct session *session = self->has_no_memory ? NULL : malloc(sizeof *session);
    if (session != NULL)
        *session = (struct session){.self = self, .send = send, .owner = owner, .is_dialler = is_dialler};
    return session;
}

static inline int write_session(void *context, struct bruit_bytes plain)
{
    struct session *session = context;
    return session->send(session->owner, plain) == 0 ? 0 : BRUIT_EKEY;
}

static inline bool describe_peer(void *context, struct bruit_tls_identity *out)
{
    struct session *session = context;
    if (session->peer_size < sizeof session->peer)
        return false;
    *out = describe(session->self, &session->peer, session->names, session->marks);
    return true;
}

static inline int read_session(void *context, struct bruit_bytes *input, uint8_t *plain, size_t capacity)
{
    struct session *session = context;
    bool was_shaking = session->peer_size < sizeof session->peer;
    for (; input->size > 0 && session->peer_size < sizeof session->peer; input->data++, input->size--)
        if (session->peer_size > 0 || input->data[0] != HANDSHAKE_BYTE)
            ((uint8_t *)&session->peer)[session->peer_size++] = input->data[0];
    bool has_peer = session->peer_size == sizeof session->peer;
    if (was_shaking && has_peer && session->peer.until <= w->now && !session->self->has_no_clock)
        return BRUIT_EKEY;
    if (!session->has_spoken && (session->is_dialler || has_peer)) {
        session->has_spoken = true;
        if (write_session(session, br_bytes(&(uint8_t){HANDSHAKE_BYTE}, 1)) != 0 ||
            write_session(session, br_bytes(&session->self->own, sizeof session->peer)) != 0)
            return BRUIT_EKEY;
    }
    size_t size = input->size < capacity ? input->size : capacity;
    if (size > 0) {
        memcpy(plain, input->data, size);
        *input = br_bytes(input->data + size, input->size - size);
    }
    return (int)size;
}

static inline const char *session_failure(void *session)
{
    (void)session;
    return "the session has failed";
}

/* ---- members ---- */

static inline void init_stand_in(struct stand_in *self, struct certificate own)
{
    *self = (struct stand_in){.own = own, .trusted = {ROOT}};
    self->provider = (struct bruit_tls_provider){.context = self,
                                                 .cipher = &w->cipher,
                                                 .sha256 = hash,
                                                 .self = describe_self,
                                                 .authorities = list_authorities,
                                                 .verify = verify,
                                                 .open = open_session,
                                                 .close = free,
                                                 .read = read_session,
                                                 .write = write_session,
                                                 .peer = describe_peer,
                                                 .failure = session_failure};
}

static inline void configure(uint32_t node, enum bruit_tls_mode mode, const char *pattern)
{
    struct bruit_tls_options options = {mode, &stand_ins[node].provider, pattern, 0, true, 0};
    assert_int_equal(bruit_tls_configure(w->nodes[node].engine, &options, w->now), 0);
    world_settle(w, node);
}

/* `second` may be 0. */
static inline void trust(uint32_t node, uint8_t first, uint8_t second)
{
    memcpy(stand_ins[node].trusted, (uint8_t[]){first, second, 0}, 3);
    configure(node, BRUIT_TLS_REQUIRE, PATTERN);
}

/* A new process, whose TLS is still off. */
static inline void restart(uint32_t node)
{
    world_kill(w, node);
    assert_int_equal(world_start(w, node), 0);
}

static inline uint32_t add_member(void)
{
    uint32_t node = world_add(w);
    init_stand_in(&stand_ins[node], certificate_of(w->nodes[node].name, node + 1));
    w->nodes[node].nonce[3] = (uint8_t)node; /* Entropy is a counter here, so all first keys would have one ID. */
    restart(node);
    return node;
}

static inline void cluster(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        configure(add_member(), BRUIT_TLS_REQUIRE, PATTERN);
        if (i > 0)
            assert_int_equal(world_join(w, i, 0), 0);
        world_run(w, 20 * MS);
    }
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 3 * S);
}

static inline struct bruit_tls_status status_of(uint32_t node)
{
    struct bruit_tls_status status;
    bruit_tls_status_get(w->nodes[node].engine, &status);
    return status;
}

/* ---- the test as a peer of n0 ---- */

enum { NO_REFUSAL = -1 };

static inline void send_bytes(int line, const void *bytes, size_t size)
{
    world_line_write(w, &w->lines[line], br_bytes(bytes, size));
}

static inline void send_frame(int line, uint8_t type, struct bruit_bytes body)
{
    uint8_t head[BR_CONTROL_HEAD];
    br_store_u32(head, (uint32_t)type << 24 | (uint32_t)body.size);
    send_bytes(line, head, sizeof head);
    send_bytes(line, body.data, body.size);
}

static inline int dial(void)
{
    struct bruit_addr from = world_addr(9, 9, 999);
    int line = world_dial(w, 0, &from);
    assert_true(line >= 0);
    return line;
}

static inline int shake_hands(int line, struct certificate certificate)
{
    world_run(w, 10 * MS); /* for a turn among the handshakes */
    send_bytes(line, &(uint8_t){HANDSHAKE_BYTE}, 1);
    send_bytes(line, &certificate, sizeof certificate);
    return line;
}

/* Of a peer that trusts one authority, and has no notes. Valid until the next call, like the next result. */
static inline struct bruit_bytes hello_of(const char *name, uint8_t authority)
{
    static uint8_t buffer[256];
    const uint8_t ledger[BR_LEDGER_ENTRY] = {authority};
    struct br_writer out;
    br_writer_init(&out, buffer, sizeof buffer);
    br_tls_hello_encode(&out, &(struct br_tls_hello){.name = bruit_text(name),
                                                     .ledger = {ledger, sizeof ledger},
                                                     .pattern = bruit_text(PATTERN),
                                                     .mode = BRUIT_TLS_REQUIRE});
    return br_writer_bytes(&out);
}

/* Either may be NULL. */
static inline struct bruit_bytes update_of(const struct br_tls_key *key, const struct note *notes, size_t note_count)
{
    static uint8_t buffer[4096];
    struct br_tls_update update = {.key_count = key != NULL};
    struct br_writer out;
    if (key != NULL) {
        update.keys[0] = *key;
        update.keys[0].secret = key->secret.size > 0 ? key->secret : mark_of(1);
    }
    br_writer_init(&out, buffer, sizeof buffer);
    br_tls_update_encode(&out, &update);
    for (size_t i = 0; i < note_count; i++)
        br_tls_update_write_note(&out, br_bytes(notes[i].bytes, notes[i].size));
    assert_false(out.failed);
    return br_writer_bytes(&out);
}

/* Up to n0's update. */
static inline int greet(const char *name, struct certificate certificate)
{
    int line = shake_hands(dial(), certificate);
    send_frame(line, BR_CONTROL_HELLO, hello_of(name, ROOT));
    return line;
}

/* The body of the last frame of this type that n0 has sent; empty if there is none. */
static inline struct bruit_bytes last_frame(int line, uint8_t type)
{
    struct bruit_bytes last = {0};
    struct br_reader in;
    br_reader_init(&in, br_bytes(w->lines[line].bytes, w->lines[line].size));
    (void)br_read_bytes(&in, 1 + sizeof(struct certificate));
    while (br_reader_left(&in) > 0) {
        uint32_t head = br_read_u32(&in);
        struct bruit_bytes body = br_read_bytes(&in, head & 0xffffffu);
        last = head >> 24 == type ? body : last;
    }
    return last;
}

static inline bool is_open(int line)
{
    return w->lines[line].is_open[w->lines[line].node[0] == WORLD_OUTSIDE];
}

/* A connection ends exactly if it was refused. */
static inline int refusal_on(int line)
{
    struct bruit_bytes body = last_frame(line, BR_CONTROL_REFUSAL);
    assert_int_equal(is_open(line), body.size == 0);
    return body.size == 0 ? NO_REFUSAL : body.data[0];
}

static inline void hang_up(int line)
{
    world_line_close(w, &w->lines[line], 0);
}

/* Returns whether n0 has admitted the visitor. */
static inline bool visit(const char *name, struct certificate certificate)
{
    int line = greet(name, certificate);
    send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, NULL, 0));
    bool is_admitted = refusal_on(line) == NO_REFUSAL;
    hang_up(line);
    return is_admitted;
}

static inline int begin(void **state)
{
    (void)state;
    w = world_new(1);
    w->config.watch = BRUIT_WATCH_OFF;
    w->trace_level = BRUIT_TRACE_WARN;
    return 0;
}

static inline int end(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

#endif
