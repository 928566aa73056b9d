/* The hellos with which a link begins; see link.h. */
#include "base/check.h"
#include "codec/addr.h"
#include "link/offer.h"
#include "link/parts.h"

/*
 * The largest hello with its envelope, or error message. We drop a peer that sends more, so it cannot fill our
 * memory.
 */
#define ANSWER_SIZE_MAX 4096

/* Without keys the engine may have no entropy. We then draw a predictable nonce, as it authenticates nothing. */
static int draw_link_nonce(struct br_links *links, uint8_t *nonce)
{
    const struct br_wire *wire = links->wire;
    if (br_wire_has_keys(wire))
        return wire->entropy(wire->entropy_context, nonce, BR_LINK_NONCE_SIZE) == 0 ? 0 : BRUIT_EIO;
    br_store_u64(nonce, br_rng_u64(&links->rng));
    br_store_u64(nonce + 8, br_rng_u64(&links->rng));
    return 0;
}

static struct bruit_bytes list_channels(const struct br_links *links, uint8_t *buffer)
{
    struct br_writer w;
    br_writer_init(&w, buffer, BR_LINK_CHANNELS_SIZE_MAX);
    for (uint8_t channel = 0; channel < links->channel_count; channel++)
        if (links->names[channel] != NULL)
            br_link_channel_write(&w, channel, br_bytes_string(links->names[channel]));
    BR_ASSERT(!w.failed);
    return br_writer_bytes(&w);
}

static int write_hello(struct br_links *links, struct br_link *link, enum br_link_refusal refusal, bool offers_tls)
{
    const struct br_core *core = links->core;
    uint8_t channels[BR_LINK_CHANNELS_SIZE_MAX];
    uint8_t message[BR_LINK_HELLO_SIZE_MAX + BR_TLS_OFFER_SIZE];
    uint8_t *nonce = link->sending.nonces;
    if (draw_link_nonce(links, nonce) != 0)
        return BRUIT_EIO;
    memcpy(link->receiving.nonces + BR_LINK_NONCE_SIZE, nonce, BR_LINK_NONCE_SIZE);
    struct br_link_hello hello = {.from = br_core_name(core, core->self),
                                  .nonce = br_bytes(nonce, BR_LINK_NONCE_SIZE),
                                  .life = br_core_own_life(core).word,
                                  .more = br_core_own_life(core).more,
                                  .purpose = link->purpose,
                                  .refusal = (uint8_t)refusal,
                                  .receipts = 1};
    struct bruit_addr home = br_core_addr(core, core->self);
    if (link->is_dialled) {
        hello.addr = br_addr_ip(&home);
        hello.port = home.port;
    }
    if (refusal == BR_LINK_WELCOME) {
        hello.to = br_core_name(core, link->slot);
        hello.known_life = core->view.life[link->slot];
        hello.known_incarnation = core->view.incarnation[link->slot];
        if (link->purpose == BR_LINK_DATA)
            hello.channels = list_channels(links, channels);
    }
    struct br_writer w;
    br_writer_init(&w, message, BR_LINK_HELLO_SIZE_MAX);
    br_link_hello_encode(&w, &hello);
    BR_ASSERT(!w.failed);
    struct br_wire wire = *link->wire;
    wire.compression = false;
    size_t size = offers_tls ? br_tls_offer_add(message, br_writer_size(&w)) : br_writer_size(&w);
    return br_frame_write(&wire, links->scratch, br_bytes(message, size), link->is_dialled, &link->out);
}

static int take_hello(struct br_links *links, struct br_link *link, const struct br_link_hello *hello)
{
    BR_ASSERT(hello->nonce.size == BR_LINK_NONCE_SIZE);
    memcpy(link->receiving.nonces, hello->nonce.data, BR_LINK_NONCE_SIZE);
    memcpy(link->sending.nonces + BR_LINK_NONCE_SIZE, hello->nonce.data, BR_LINK_NONCE_SIZE);
    return link->purpose == BR_LINK_DATA ? br_link_match_channels(links, link, hello->channels) : 0;
}

/* ---- we dial ---- */

int br_link_greet(struct br_links *links, struct br_link *link, bool offers_tls)
{
    BR_ASSERT(link->is_dialled);
    BR_ASSERT(link->answer == NULL);
    link->answer = br_alloc_new(&links->core->alloc, sizeof *link->answer);
    if (link->answer == NULL)
        return BRUIT_ENOMEM;
    br_frame_reader_init(link->answer, link->wire, links->scratch, false);
    return write_hello(links, link, BR_LINK_WELCOME, offers_tls);
}

void br_link_free_answer(struct br_links *links, struct br_link *link)
{
    if (link->answer == NULL)
        return;
    br_frame_reader_fini(link->answer);
    br_alloc_free(&links->core->alloc, link->answer, sizeof *link->answer);
    link->answer = NULL;
}

static void take_answer(struct br_links *links, struct br_link *link, const struct br_frame_message *message)
{
    struct br_link_hello hello;
    if (message->type != BR_LINK) { /* such as the error of a member with another key */
        br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_EREMOTE);
        return;
    }
    if (br_link_hello_decode(&hello, message->body) != 0) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
        return;
    }
    if (!br_bytes_equal(hello.from, br_core_name(links->core, link->slot))) {
        br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ENOENT);
        return;
    }
    int status = hello.refusal == BR_LINK_WELCOME ? take_hello(links, link, &hello)
                 : hello.refusal == BR_LINK_FULL  ? BRUIT_EFULL
                                                  : BRUIT_EREMOTE;
    if (status != 0) {
        br_link_close(links, link, BR_LINK_END_ORDERLY, status);
        return;
    }
    br_link_enter(links, link, BR_LINK_CONFIRMING);
    struct br_link *older = br_links_find_up(links, link->slot, BR_LINK_DATA);
    if (older != NULL && link->purpose == BR_LINK_DATA)
        br_link_supersede(links, link, older);
}

void br_link_read_answer(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    BR_ASSERT(link->stage == BR_LINK_GREETING);
    struct br_frame_message message;
    size_t size;
    if (link->in_size + bytes.size > ANSWER_SIZE_MAX) {
        br_link_drop(links, link, BRUIT_DROP_STREAM_TOO_BIG);
        return;
    }
    int step = br_link_keep(links, link, bytes);
    if (step == 0)
        step = br_frame_read(link->answer, br_bytes(link->in.data, link->in_size), &message);
    if (step == BR_FRAME_MORE || (step == BR_FRAME_MESSAGE && !message.complete &&
                                  br_mp_scanner_feed(&link->answer->scanner, message.body, &size) == BR_MP_MORE))
        return;
    if (step == BR_FRAME_MESSAGE)
        take_answer(links, link, &message);
    else if (step == BR_FRAME_REFUSED)
        br_link_drop(links, link, link->answer->drop);
    else
        br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_ENOMEM);
    br_link_free_answer(links, link);
    br_buffer_free(&link->in, &links->core->alloc);
    link->in_size = 0;
}

/* ---- they dial ---- */

uint32_t br_link_dialler(const struct br_core *core, const struct br_link_hello *hello)
{
    struct bruit_addr claimed;
    uint32_t slot = br_view_find_text(&core->view, hello->from);
    if (slot == 0 || br_addr_make(&claimed, hello->addr, hello->port) != 0)
        return slot;
    struct bruit_addr home = br_core_addr(core, slot);
    return br_addr_same_host(&home, &claimed) && home.port == claimed.port ? slot : 0;
}

static bool is_unfinished(const struct br_link *link, uint32_t slot, unsigned purpose)
{
    return link->slot == slot && link->purpose == purpose && link->stage < BR_LINK_UP;
}

/* When both dial at once, the link of the smaller name wins, unless that dial does not get through. */
static enum br_link_refusal judge_hello(const struct br_links *links, uint32_t slot, const struct br_link_hello *hello)
{
    const struct br_core *core = links->core;
    struct bruit_bytes self = br_core_name(core, core->self);
    if (!br_bytes_equal(hello->to, self))
        return BR_LINK_NOT_ME;
    if (slot == 0 || slot == core->self || !br_view_is_live(&core->view, slot))
        return BR_LINK_UNKNOWN;
    bool is_watch = hello->purpose == BR_LINK_WATCH;
    if (hello->purpose > BR_LINK_DATA || core->leaving ||
        (is_watch ? !br_has_own_trait(core, BRUIT_TRAIT_WATCHING) : links->channel_count == 0))
        return BR_LINK_UNWANTED;
    uint32_t accepted = 0;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        if (is_unfinished(link, slot, hello->purpose) && link->is_dialled && !br_link_is_hopeless(link) &&
            br_bytes_compare(self, hello->from) < 0)
            return BR_LINK_CROSSED;
        accepted += !link->is_dialled && link->purpose == hello->purpose && link->slot != 0 && link->slot != slot;
    }
    return accepted < (is_watch ? BR_LINKS_WATCHERS_MAX : BRUIT_LINKS_MAX) ? BR_LINK_WELCOME : BR_LINK_FULL;
}

/* Their dial has won. If ours was blocked and they came at our invitation, an operator should know. */
static void end_rivals(struct br_links *links, const struct br_link *link)
{
    const struct br_core *core = links->core;
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *rival = links->items[i];
        if (rival == link || !is_unfinished(rival, link->slot, link->purpose))
            continue;
        bool was_blocked = rival->dial_error != 0 || (rival->invitations > 0 && rival->stage == BR_LINK_OPENING);
        if (was_blocked && !rival->meets_restart)
            BR_TRACE(&core->tracer, link_inviting, .node = br_core_name(core, link->slot));
        br_link_close(links, rival, BR_LINK_END_ORDERLY, BRUIT_ERESET);
    }
}

int br_links_accept(struct br_links *links, uint32_t number, const struct bruit_addr *peer,
                    const struct br_link_hello *hello, const struct br_wire *wire)
{
    BR_ASSERT(number != 0);
    uint32_t slot = br_link_dialler(links->core, hello);
    enum br_link_refusal refusal = judge_hello(links, slot, hello);
    if (refusal == BR_LINK_FULL && hello->purpose == BR_LINK_DATA && br_links_close_idle(links, false))
        refusal = BR_LINK_WELCOME;
    if (refusal == BR_LINK_CROSSED)
        br_links_find_unfinished(links, slot, hello->purpose)->has_crossed = true;
    bool is_welcome = refusal == BR_LINK_WELCOME;
    struct br_link *link = is_welcome ? br_link_new(links, slot, hello->purpose) : br_link_new(links, 0, BR_LINK_DATA);
    if (link == NULL)
        return links->count == BR_LINKS_MAX ? BRUIT_EFULL : BRUIT_ENOMEM;
    link->number = number;
    link->connection = BR_CONNECTION_IDLE;
    link->wire = wire;
    link->peer = *peer;
    br_link_enter(links, link, BR_LINK_CONFIRMING);
    if (refusal == BR_LINK_NOT_ME || refusal == BR_LINK_FULL)
        links->listener->drop(links->context, peer, BRUIT_DROP_LINK_REFUSED);
    int status = is_welcome ? take_hello(links, link, hello) : 0;
    if (status == 0)
        status = write_hello(links, link, refusal, false);
    if (status != 0 || !is_welcome) {
        br_link_close(links, link, BR_LINK_END_ORDERLY, status);
        return 0;
    }
    end_rivals(links, link);
    struct br_link *older = br_links_find_up(links, slot, link->purpose);
    /* If the older link still works, our receipt makes the dialler give up the replacement. */
    if (older != NULL && older->purpose == BR_LINK_DATA)
        br_link_owe_receipt(links, older, BR_LINK_AT_ONCE);
    return 0;
}
