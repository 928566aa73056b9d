/*
 * The stand-in's sessions; see provider.h.
 *
 *     record     type:u8  3  3  size:u16  content  0  tag[16]
 *
 *     dialler    hello ->                    certificate, data ->
 *     acceptor              <- certificate                          <- data
 *
 * As in TLS 1.3, the dialler is through before the acceptor has judged its certificate. A side that refuses one sends
 * an alert. Each flight is one record, filled with zeros to the size that OpenSSL's has.
 */
#include "sim/scenario/tls/provider.h"

#include "base/check.h"

#include <stdlib.h>

#define RECORD_HEAD 5
#define RECORD_OVERHEAD (RECORD_HEAD + 1 + BR_SIM_TAG_SIZE)
#define CONTENT_MAX 16384
#define RECORD_MAX (CONTENT_MAX + RECORD_OVERHEAD)

enum record_type { ALERT = 0x15, HANDSHAKE = 0x16, DATA = 0x17 };
/* With their heads, as OpenSSL 3.0 sends them. tests/sim/scenario/test_provider.c compares them. */
enum flight_size { HELLO_SIZE = 205, ACCEPTOR_SIZE = 788, DIALLER_SIZE = 572 };
enum stage { FRESH, AWAITS_HELLO, AWAITS_CERTIFICATE, ESTABLISHED };

struct session {
    struct br_sim_provider *provider;
    bruit_tls_send_fn send;
    void *owner;
    struct br_sim_certificate own, peer;
    struct br_sim_identity described;
    const char *failure;
    uint64_t sent, received;  /* records */
    size_t size;              /* of what has come of `record` */
    struct bruit_bytes plain; /* what is left of its content */
    enum stage stage;
    uint8_t trusted;
    bool is_dialler;
    uint8_t record[]; /* RECORD_MAX */
};

/* By enum br_sim_flaw: as we say it, and as the other side does. */
static const char *const flaw_texts[BR_SIM_FLAWS][2] = {
    {"it does not speak TLS 1.3 as members do, or bytes were changed on the way",
     "it does not speak TLS 1.3 as members do, or bytes were changed on the way"},
    {"its certificate is from an unknown authority", "it says that our certificate is from an unknown authority"},
    {"its certificate is not valid yet: check the clocks",
     "it says that our certificate is not valid yet by its clock, or too weak"},
    {"its certificate has expired", "it says that our certificate has expired"},
};

static void tag_record(uint64_t number, bool is_from_dialler, struct bruit_bytes record, uint8_t out[BR_SIM_TAG_SIZE])
{
    uint8_t key[16] = {is_from_dialler};
    br_store_u64(key + 8, number);
    br_sim_tag(key, record, out);
}

/* ---- writing ---- */

static void send_record(struct session *s, enum record_type type, struct bruit_bytes content)
{
    uint8_t record[RECORD_MAX];
    size_t size = content.size + RECORD_OVERHEAD;
    BR_ASSERT(content.size <= CONTENT_MAX);
    record[0] = (uint8_t)type;
    record[1] = record[2] = 3;
    br_store_u16(record + 3, (uint16_t)(size - RECORD_HEAD));
    memcpy(record + RECORD_HEAD, content.data, content.size);
    record[RECORD_HEAD + content.size] = 0;
    tag_record(s->sent++, s->is_dialler, br_bytes(record, size - BR_SIM_TAG_SIZE), record + size - BR_SIM_TAG_SIZE);
    if (s->send(s->owner, br_bytes(record, size)) != 0 && s->failure == NULL)
        s->failure = flaw_texts[BR_SIM_NO_FLAW][0];
}

static void send_flight(struct session *s, enum flight_size size)
{
    uint8_t content[ACCEPTOR_SIZE] = {0};
    struct br_writer w;
    br_writer_init(&w, content, sizeof content);
    if (size != HELLO_SIZE) {
        br_write_u64(&w, s->own.from);
        br_write_u64(&w, s->own.until);
        br_write_u32(&w, s->own.node);
        br_write_u32(&w, s->own.serial);
        br_write_u8(&w, s->own.authority);
    }
    send_record(s, HANDSHAKE, br_bytes(content, (size_t)size - RECORD_OVERHEAD));
}

static void refuse(struct session *s, enum br_sim_flaw flaw)
{
    const uint8_t alert[2] = {2, (uint8_t)flaw};
    s->failure = flaw_texts[flaw][0];
    send_record(s, ALERT, br_bytes(alert, sizeof alert));
}

static int write_plain(void *session, struct bruit_bytes plain)
{
    struct session *s = session;
    BR_ASSERT(s->stage == ESTABLISHED);
    if (s->failure == NULL)
        s->provider->listener->on_write(s->provider->context, &s->peer, plain);
    for (size_t at = 0; at < plain.size && s->failure == NULL; at += CONTENT_MAX)
        send_record(s, DATA, br_bytes(plain.data + at, plain.size - at < CONTENT_MAX ? plain.size - at : CONTENT_MAX));
    return s->failure == NULL ? 0 : BRUIT_EKEY;
}

/* ---- reading ---- */

static void take_certificate(struct session *s, struct bruit_bytes content)
{
    const struct br_sim_provider *p = s->provider;
    struct br_reader r;
    br_reader_init(&r, content);
    s->peer.from = br_read_u64(&r);
    s->peer.until = br_read_u64(&r);
    s->peer.node = br_read_u32(&r);
    s->peer.serial = br_read_u32(&r);
    s->peer.authority = br_read_u8(&r);
    enum br_sim_flaw flaw = br_sim_certificate_flaw(&s->peer, s->trusted, p->listener->wall_clock(p->context));
    if (flaw != BR_SIM_NO_FLAW || r.failed) {
        refuse(s, flaw);
        return;
    }
    s->stage = ESTABLISHED;
    if (s->is_dialler)
        send_flight(s, DIALLER_SIZE);
}

static void take_record(struct session *s, size_t size)
{
    struct bruit_bytes content = br_bytes(s->record + RECORD_HEAD, size - RECORD_OVERHEAD);
    uint8_t tag[BR_SIM_TAG_SIZE];
    tag_record(s->received++, !s->is_dialler, br_bytes(s->record, size - sizeof tag), tag);
    bool is_whole = memcmp(tag, s->record + size - sizeof tag, sizeof tag) == 0;
    if (is_whole && s->record[0] == ALERT && content.size == 2 && content.data[1] < BR_SIM_FLAWS) {
        s->failure = flaw_texts[content.data[1]][1];
    } else if (!is_whole || s->record[0] != (s->stage == ESTABLISHED ? DATA : HANDSHAKE)) {
        refuse(s, BR_SIM_NO_FLAW);
    } else if (s->stage == AWAITS_HELLO) {
        s->stage = AWAITS_CERTIFICATE;
        send_flight(s, ACCEPTOR_SIZE);
    } else if (s->stage == AWAITS_CERTIFICATE) {
        take_certificate(s, content);
    } else {
        s->plain = content;
    }
}

/* Moves up to `wanted` bytes from the front of `from`, and returns how many. */
static size_t move_bytes(uint8_t *to, struct bruit_bytes *from, size_t wanted)
{
    size_t size = wanted < from->size ? wanted : from->size;
    BR_ASSERT(size > 0);
    memcpy(to, from->data, size);
    *from = br_bytes(from->data + size, from->size - size);
    return size;
}

static void read_part_of_record(struct session *s, struct bruit_bytes *input)
{
    if (s->size < RECORD_HEAD) {
        s->size += move_bytes(s->record + s->size, input, RECORD_HEAD - s->size);
        return;
    }
    size_t size = RECORD_HEAD + (size_t)br_load_u16(s->record + 3);
    if (size < RECORD_OVERHEAD || size > RECORD_MAX) {
        refuse(s, BR_SIM_NO_FLAW);
        return;
    }
    s->size += move_bytes(s->record + s->size, input, size - s->size);
    if (s->size < size)
        return;
    s->size = 0;
    take_record(s, size);
}

static int read_plain(void *session, struct bruit_bytes *input, uint8_t *plain, size_t capacity)
{
    struct session *s = session;
    if (s->stage == FRESH) {
        s->stage = AWAITS_CERTIFICATE;
        send_flight(s, HELLO_SIZE);
    }
    while (s->failure == NULL && s->plain.size == 0 && input->size > 0)
        read_part_of_record(s, input);
    if (s->failure != NULL)
        return BRUIT_EKEY;
    return s->plain.size == 0 ? 0 : (int)move_bytes(plain, &s->plain, capacity);
}

/* ---- the rest of the provider ---- */

static bool identify(void *session, struct bruit_tls_identity *out)
{
    struct session *s = session;
    if (s->stage == ESTABLISHED)
        *out = br_sim_describe(s->provider, &s->peer, &s->described);
    return s->stage == ESTABLISHED;
}

static const char *explain_failure(void *session)
{
    return ((const struct session *)session)->failure;
}

static void *open_session(void *context, bool is_dialler, bruit_tls_send_fn send, void *owner)
{
    struct br_sim_provider *p = context;
    struct session *s = malloc(sizeof *s + RECORD_MAX);
    if (s != NULL)
        *s = (struct session){.provider = p,
                              .send = send,
                              .owner = owner,
                              .own = p->own,
                              .trusted = p->trusted,
                              .stage = is_dialler ? FRESH : AWAITS_HELLO,
                              .is_dialler = is_dialler};
    return s;
}

void br_sim_add_sessions(struct bruit_tls_provider *provider)
{
    provider->open = open_session;
    provider->close = free;
    provider->read = read_plain;
    provider->write = write_plain;
    provider->peer = identify;
    provider->failure = explain_failure;
}
