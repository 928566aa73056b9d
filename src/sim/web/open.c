/*
 * Opens one message for the page: its contents when it is sent, and the receiver's tables just before and just after
 * its engine takes it. The engine says nothing of its reasons, so the rule of a row follows from these three,
 * and from what the receiver has opened the connection for.
 */
#include "sim/web/bridge.h"

#include "base/bytes.h"
#include "engine/engine.h"
#include "sim/scenario/contents/contents.h"
#include "sim/world/core.h"

#include <stdlib.h>

static struct {
    enum { WANTED, SENT, FLYING, TAKEN, DONE } stage;
    double serial; /* 0: none is wanted */
    uint32_t receiver;
    const uint8_t *address; /* of its bytes in the network, which tells it from a copy */
    uint8_t *bytes;         /* owned; a packet that is lost at the receiver leaves its address to another */
    size_t size;
    uint32_t messages_read; /* by the receiver since its events were last pulled */
} opened;

void br_web_open(double serial)
{
    free(opened.bytes);
    memset(&opened, 0, sizeof opened);
    opened.serial = serial;
    br_web_member_rows_begin();
    br_web_data_rows_begin();
}

static void tell_part(void *context, const char *name, const char *text)
{
    (void)context;
    br_page_part(name, text);
}

static void keep_news(void *context, const struct br_news *news)
{
    (void)context;
    if (news->kind == BR_NEWS_MEMBER)
        br_web_member_rows_say(news);
    else
        br_web_data_rows_say(news);
}

void br_web_open_sent(uint32_t sender, struct bruit_bytes bytes, bool is_datagram)
{
    static const struct br_contents_sink sink = {.on_part = tell_part, .on_news = keep_news};
    if (opened.stage == SENT) /* the network has lost it, and the next launch is of this one */
        opened.stage = DONE;
    if (++br_web.messages != opened.serial || br_web.run == NULL)
        return;
    if ((opened.bytes = malloc(bytes.size + 1)) == NULL)
        return;
    memcpy(opened.bytes, bytes.data, bytes.size);
    opened.size = bytes.size;
    opened.stage = SENT;
    br_page_bytes(bytes.data, bytes.size);
    (is_datagram ? br_contents_of_datagram : br_contents_of_chunk)(br_web.run->sim, sender, bytes, &sink);
}

static bool is_answer_to_look(const struct bruit_engine *engine, const struct bruit_sim_input *input)
{
    if (input->type != BRUIT_SIM_IN_BYTES)
        return false;
    const struct br_stream *stream = br_streams_find(&engine->streams, input->stream);
    return stream != NULL && stream->purpose == BR_STREAM_LOOK;
}

static void watch_input(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_sim_input *input)
{
    (void)context;
    if (node != opened.receiver)
        return;
    opened.messages_read += input->type == BRUIT_SIM_IN_DATAGRAM || input->type == BRUIT_SIM_IN_BYTES;
    /* A paused member reads all that has waited before its events are pulled. */
    if (opened.stage == TAKEN) {
        br_web_member_rows_tell(node);
        br_web_data_rows_tell(node);
        opened.stage = DONE;
    }
    if (opened.stage == DONE && input->type == BRUIT_SIM_IN_PULLED) {
        br_web_event_rows_tell(opened.messages_read == 1);
        br_page_taken((double)br_run_now(br_web.run));
        sim->config.on_input = NULL;
    }
    if (input->type == BRUIT_SIM_IN_PULLED)
        opened.messages_read = 0;
    if (opened.stage == FLYING && input->bytes.data == opened.address &&
        br_bytes_equal(input->bytes, br_bytes(opened.bytes, opened.size))) {
        br_web_member_rows_remember(node, is_answer_to_look(bruit_sim_engine(sim, node), input));
        br_web_data_rows_remember(node);
        opened.stage = TAKEN;
    }
}

void br_web_open_launched(const struct br_sim_packet *packet)
{
    if (opened.stage != SENT)
        return;
    if (!br_bytes_equal(br_bytes(packet->bytes, packet->size), br_bytes(opened.bytes, opened.size))) {
        br_page_corrupted();
        opened.stage = DONE;
        return;
    }
    opened.address = packet->bytes;
    opened.receiver = packet->to;
    opened.stage = FLYING;
    br_web.run->sim->config.on_input = watch_input;
}

void br_web_open_delivered(uint32_t node, struct bruit_bytes name, uint64_t ltime)
{
    if (opened.serial != 0 && opened.stage < TAKEN)
        br_web_event_rows_note(node, name, ltime);
    else if (opened.stage >= TAKEN && opened.receiver == node && br_web.run->sim->config.on_input != NULL)
        br_web_event_rows_hear(name, ltime, opened.messages_read == 1);
}
