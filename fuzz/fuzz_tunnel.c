/*
 * What a member does with the frames, notes, keys and envelopes of a peer that has a certificate and lies.
 *
 * The provider here has no cryptography and believes every signature, so that the input reaches the rules behind it. An
 * input is a list of steps, each `kind:u8 argument:u8 size:u16 bytes[size]`. It may not crash the engine, make it keep
 * memory, or leave it with a key that was made under other notes than its own and is not about to be replaced.
 */
#include "fuzz.h"

#include "base/siphash.h"
#include "engine/tls/state.h"

#include <stdlib.h>

#define STEPS_MAX 64
#define STREAMS 4
#define TAG_SIZE 16

enum step { ACCEPT, BYTES, CLOSE, DATAGRAM, NOTE, LOAD, WAIT, CONFIGURE, JOIN, STEP_KINDS };

struct member {
    struct bruit_engine *engine;
    bruit_time now;
    uint32_t streams[STREAMS];
    uint8_t authorities[2 * BRUIT_TLS_MARK_SIZE]; /* all bytes 1, and all 2 */
    struct bruit_bytes trusted;
    uint64_t drawn;
    size_t held, held_max;
};

/* ---- the provider: a handshake is two bytes, of which the second is all bytes of the peer's mark ---- */

struct session {
    bruit_tls_send_fn send;
    void *owner;
    uint8_t mark[3 * BRUIT_TLS_MARK_SIZE]; /* then those of both authorities, or of the first one twice */
    unsigned greeted;
};

static const uint8_t names[] = "\010any.test";

static void hash(void *context, struct bruit_bytes input, uint8_t out[BRUIT_TLS_MARK_SIZE])
{
    static const uint8_t key[16];
    (void)context;
    memset(out, (uint8_t)br_siphash13(key, input), BRUIT_TLS_MARK_SIZE); /* so short that a lift can guess it */
}

static void describe_self(void *context, struct bruit_tls_identity *out)
{
    (void)context;
    *out = (struct bruit_tls_identity){.names = br_bytes(names, sizeof names - 1), .lasts = 100 * BRUIT_SECOND};
}

static struct bruit_bytes list_authorities(void *context)
{
    return ((const struct member *)context)->trusted;
}

/* A CRL is its date in one byte, and then marks. */
static int verify(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl)
{
    (void)context;
    if (proof->chain.size == 0 || proof->text.size == 0)
        return BRUIT_EKEY;
    memset(crl->issuer, proof->chain.data[0], sizeof crl->issuer);
    crl->issued = proof->text.data[0];
    crl->marks = br_bytes(proof->text.data + 1, (proof->text.size - 1) / BRUIT_TLS_MARK_SIZE * BRUIT_TLS_MARK_SIZE);
    return 0;
}

static void *open_session(void *context, bool is_dialler, bruit_tls_send_fn send, void *owner)
{
    struct session *session = calloc(1, sizeof *session);
    (void)context;
    (void)is_dialler;
    BR_ASSERT(session != NULL);
    session->send = send;
    session->owner = owner;
    return session;
}

static int read_session(void *opaque, struct bruit_bytes *input, uint8_t *plain, size_t capacity)
{
    struct session *session = opaque;
    struct br_reader r;
    for (br_reader_init(&r, *input); session->greeted < 2 && br_reader_left(&r) > 0; session->greeted++)
        memset(session->mark, br_read_u8(&r), BRUIT_TLS_MARK_SIZE);
    memset(session->mark + BRUIT_TLS_MARK_SIZE, 1, BRUIT_TLS_MARK_SIZE);
    memset(session->mark + 2 * (size_t)BRUIT_TLS_MARK_SIZE, session->mark[0] & 64 ? 1 : 2, BRUIT_TLS_MARK_SIZE);
    struct bruit_bytes piece = br_read_bytes(&r, br_reader_left(&r) < capacity ? br_reader_left(&r) : capacity);
    *input = br_reader_rest(&r);
    if (piece.size > 0)
        memcpy(plain, piece.data, piece.size);
    return session->mark[0] == UINT8_MAX ? BRUIT_EKEY : (int)piece.size;
}

static int write_session(void *opaque, struct bruit_bytes plain)
{
    const struct session *session = opaque;
    return session->send(session->owner, plain) == 0 ? 0 : BRUIT_EKEY;
}

static bool describe_peer(void *opaque, struct bruit_tls_identity *out)
{
    const struct session *session = opaque;
    describe_self(NULL, out);
    out->marks = br_bytes(session->mark, sizeof session->mark);
    return session->greeted == 2;
}

static const char *explain(void *opaque)
{
    (void)opaque;
    return "its certificate is not valid";
}

static void *new_key(void *context, const uint8_t *key, size_t size)
{
    (void)context;
    (void)key;
    return malloc(size);
}

static void free_key(void *context, void *key)
{
    (void)context;
    free(key);
}

static int seal(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad, const uint8_t *plain,
                size_t size, uint8_t *out)
{
    (void)context;
    (void)aad;
    memcpy(key, nonce, 12); /* fails if the key was freed */
    memmove(out, plain, size);
    memset(out + size, 0, TAG_SIZE);
    return 0;
}

static int unseal(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad, const uint8_t *sealed,
                  size_t size, uint8_t *out)
{
    (void)context;
    (void)aad;
    memcpy(key, nonce, 12);
    memmove(out, sealed, size - TAG_SIZE);
    return sealed[size - 1] == 0 ? 0 : BRUIT_EKEY;
}

/* ---- the driver ---- */

static void *resize(void *context, void *old, size_t old_size, size_t new_size)
{
    struct member *m = context;
    if (new_size > old_size && m->held + new_size - old_size > m->held_max)
        return NULL;
    m->held += new_size - old_size;
    if (new_size > 0)
        return realloc(old, new_size);
    free(old);
    return NULL;
}

static int draw(void *context, uint8_t *out, size_t size)
{
    memset(out, (uint8_t)++((struct member *)context)->drawn, size);
    return 0;
}

/* A stream that the member dials takes the last place. */
static void pull(struct member *m)
{
    static uint8_t buffer[2048];
    struct bruit_datagram datagram;
    struct bruit_stream_op op;
    struct bruit_event event;
    while (bruit_next_datagram(m->engine, buffer, sizeof buffer, &datagram, m->now))
        ;
    while (bruit_next_stream_op(m->engine, &op))
        if (op.type == BRUIT_STREAM_OPEN)
            (void)bruit_stream_opened(m->engine, m->streams[STREAMS - 1] = op.stream, m->now);
        else if (op.type == BRUIT_STREAM_SEND)
            (void)bruit_stream_sent(m->engine, op.stream, m->now);
    while (bruit_next_event(m->engine, &event))
        ;
}

static void configure(struct member *m, const struct bruit_tls_provider *provider, uint8_t bits)
{
    struct bruit_tls_options options = {.mode = (enum bruit_tls_mode)(bits & 3),
                                        .provider = provider,
                                        .pattern = bits & 4 ? "{name}.test,any.test" : "any.test",
                                        .key_lifetime = 60 * BRUIT_SECOND,
                                        .is_renewed = bits & 8};
    if (options.mode != BRUIT_TLS_OFF)
        m->trusted = br_bytes(m->authorities + (bits & 16 ? BRUIT_TLS_MARK_SIZE : 0),
                              (bits & 48) == 32 ? sizeof m->authorities : BRUIT_TLS_MARK_SIZE);
    BR_ASSERT(bruit_tls_configure(m->engine, &options, m->now) == 0);
}

static void take_step(struct member *m, const struct bruit_tls_provider *provider, struct br_reader *r)
{
    const struct bruit_join_target peer = {.addr = {.ip = {10, 0, 0, 2}, .size = 4, .port = 7946}};
    enum step kind = (enum step)(br_read_u8(r) % STEP_KINDS);
    uint8_t argument = br_read_u8(r), id[BRUIT_TLS_MARK_SIZE];
    struct bruit_bytes bytes = br_read_bytes(r, br_read_u16(r));
    uint32_t *stream = &m->streams[argument % STREAMS], request;
    memset(id, argument, sizeof id);
    /* Each call may refuse what it is given. */
    switch (kind) {
    case ACCEPT: (void)bruit_stream_accepted(m->engine, &peer.addr, stream, m->now); break;
    case BYTES: (void)bruit_recv_stream(m->engine, *stream, bytes, m->now); break;
    case CLOSE: (void)bruit_stream_closed(m->engine, *stream, argument < 128 ? 0 : BRUIT_ERESET, m->now); break;
    case DATAGRAM: (void)bruit_recv_datagram(m->engine, &peer.addr, bytes, m->now); break;
    case NOTE: (void)bruit_tls_add_note(m->engine, bytes, m->now); break;
    case LOAD: (void)bruit_tls_load(m->engine, br_bytes(id, sizeof id), bytes); break;
    case WAIT: (void)bruit_tick(m->engine, m->now += (bruit_time)argument * argument * BRUIT_MILLISECOND); break;
    case CONFIGURE: configure(m, provider, argument); break;
    default: (void)bruit_join(m->engine, &peer, 1, 0, &request, m->now); break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct bruit_cipher cipher = {sizeof cipher, NULL, new_key, free_key, seal, unseal};
    struct member m = {.now = 1000 * BRUIT_SECOND, .held_max = SIZE_MAX};
    const struct bruit_tls_provider provider = {.context = &m,
                                                .cipher = &cipher,
                                                .sha256 = hash,
                                                .self = describe_self,
                                                .authorities = list_authorities,
                                                .verify = verify,
                                                .open = open_session,
                                                .close = free,
                                                .read = read_session,
                                                .write = write_session,
                                                .peer = describe_peer,
                                                .failure = explain};
    struct bruit_env env = {.struct_size = sizeof env, .context = &m, .resize = resize, .entropy = draw};
    struct bruit_config config;
    struct br_reader r;
    bruit_config_lan(&config);
    config.name = br_bytes_string("n0");
    config.advertise = (struct bruit_addr){.ip = {10, 0, 0, 1}, .size = 4, .port = 7946};
    config.compression = false;
    config.watch = BRUIT_WATCH_ON;
    memset(m.authorities, 1, BRUIT_TLS_MARK_SIZE);
    memset(m.authorities + BRUIT_TLS_MARK_SIZE, 2, BRUIT_TLS_MARK_SIZE);
    BR_ASSERT(bruit_engine_new(&m.engine, &config, &env, m.now) == 0);
    configure(&m, &provider, BRUIT_TLS_REQUIRE);
    br_reader_init(&r, br_bytes(data, size));
    size_t spare = br_read_u8(&r); /* the first byte makes memory short, unless it is 0 */
    m.held_max = spare == 0 ? SIZE_MAX : m.held + 128 * spare;
    for (unsigned step = 0; step < STEPS_MAX && br_reader_left(&r) > 0; step++) {
        take_step(&m, &provider, &r);
        pull(&m);
        const struct br_tls *tls = m.engine->tls;
        BR_ASSERT(tls->newest == NULL || tls->newest->born_ms <= tls->narrowed_ms ||
                  br_notes_match(tls, br_buf_bytes(tls->newest->ledger), br_bytes(NULL, 0)));
    }
    bruit_engine_free(m.engine);
    BR_ASSERT(m.held == 0);
    return 0;
}
