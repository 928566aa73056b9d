/* Reads the records of a link, and gives whole messages to the listener. traffic.c explains the credit. */
#include "link/parts.h"

/* The buffer doubles, so that the pieces of a large message are copied about twice. */
static int keep_piece(struct br_links *links, struct br_link *link, unsigned number, struct bruit_bytes piece)
{
    struct br_channel *channel = &link->channels[number];
    size_t needed = channel->in_size + piece.size;
    if (needed > channel->in.capacity &&
        br_buffer_reserve(&channel->in, &links->core->alloc, br_size_min(2 * needed, links->message_max[number])) != 0)
        return BRUIT_ENOMEM;
    if (piece.size > 0)
        memcpy(channel->in.data + channel->in_size, piece.data, piece.size);
    if (channel->in_size == 0)
        channel->in_since = link->in_size > 0 ? link->in_since : links->core->now;
    channel->in_size = needed;
    return 0;
}

static void take_piece(struct br_links *links, struct br_link *link, unsigned number, const struct br_link_frame *frame)
{
    struct br_channel *channel = &link->channels[number];
    struct bruit_bytes message = frame->payload;
    channel->consumed += (uint32_t)(BR_LINK_HEAD_SIZE + message.size);
    links->may_owe |= channel->consumed >= BR_LINK_CREDIT_STEP;
    if (channel->consumed > BR_LINK_CREDIT_FIRST || channel->in_size + message.size > links->message_max[number]) {
        br_link_drop(links, link, BRUIT_DROP_LINK_OVERRUN);
        return;
    }
    if (frame->type == BR_LINK_PIECE || channel->in_size > 0) {
        if (keep_piece(links, link, number, message) != 0) {
            br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ENOMEM);
            return;
        }
        message = br_bytes(channel->in.data, channel->in_size);
    }
    if (frame->type == BR_LINK_PIECE)
        return;
    links->listener->message(links->context, link->slot, number, message);
    br_buffer_free(&channel->in, &links->core->alloc);
    channel->in_size = 0;
}

static void take_credit(struct br_links *links, struct br_link *link, unsigned number, struct bruit_bytes payload)
{
    struct br_channel *channel = &link->channels[number];
    if (payload.size < 4 || br_load_u32(payload.data) > BR_LINK_CREDIT_FIRST - channel->credit) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
        return;
    }
    channel->credit += br_load_u32(payload.data);
    links->may_owe = true;
}

static void take_bye(struct br_links *links, struct br_link *link, uint8_t reason)
{
    /*
     * The error 0 tells our modules that their messages were not read. We send a want before its messages, so a
     * side that found the link idle has read none of them.
     */
    br_link_close(links, link, reason == BR_BYE_RESTART ? BR_LINK_END_RESTART : BR_LINK_END_BYE,
                  reason == BR_BYE_IDLE ? 0 : BRUIT_ECLOSED);
    link->farewell = BR_BYE_NONE;
}

static void take_receipt(struct br_links *links, struct br_link *link, struct bruit_bytes payload)
{
    if (payload.size < BR_LINK_RECEIPT_SIZE ||
        br_link_is_later(br_load_u32(payload.data), (uint32_t)link->sending.count)) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
        return;
    }
    link->receipted = br_load_u32(payload.data);
    for (unsigned i = 0; i < links->channel_count; i++)
        if (br_link_has_channel(link, i))
            br_link_free_receipted(links, &link->channels[i], link->receipted);
    links->may_owe |= br_link_has_queued(links, link);
    if (payload.data[4] == 1)
        br_link_owe_receipt(links, link, BR_LINK_AT_ONCE);
    br_link_note_trial_receipt(links, link);
}

static void take_resume(struct br_links *links, struct br_link *link, struct bruit_bytes payload)
{
    struct br_link_resume resume;
    struct br_reader r;
    br_reader_init(&r, payload);
    link->they_want = br_read_u8(&r) == 1;
    resume.older = br_read_u32(&r);
    resume.read = br_read_u32(&r);
    resume.channels = br_read_u16(&r);
    if (r.failed)
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
    else
        br_link_confirm(links, link, &resume);
}

static void take_link_frame(struct br_links *links, struct br_link *link, const struct br_link_frame *frame)
{
    uint8_t flag = frame->payload.size > 0 ? frame->payload.data[0] : 0;
    bool is_data = link->purpose == BR_LINK_DATA;
    if (frame->type == BR_LINK_BYE) {
        take_bye(links, link, flag);
    } else if (frame->type == BR_LINK_WANT) {
        link->they_want = flag == 1;
        if (link->stage == BR_LINK_CONFIRMING)
            br_link_confirm(links, link, NULL);
        br_link_stagger(links, link);
    } else if (frame->type == BR_LINK_RESUME && is_data && link->stage == BR_LINK_CONFIRMING) {
        take_resume(links, link, frame->payload);
    } else if (frame->type == BR_LINK_RECEIPT && is_data && link->stage == BR_LINK_UP) {
        take_receipt(links, link, frame->payload);
    } else if (frame->type == BR_LINK_TRIAL && is_data && link->stage == BR_LINK_UP) {
        br_link_take_trial(links, link, frame->payload);
    } else if (frame->type > BR_LINK_BYE && !(frame->type == BR_LINK_NOTE && is_data)) {
        return;
    } else if (link->stage != BR_LINK_UP || frame->channel >= BR_LINK_CHANNELS_MAX || link->ours[frame->channel] == 0) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
    } else {
        br_link_owe_receipt(links, link, frame->type == BR_LINK_NOTE ? BR_LINK_UNHURRIED : BR_LINK_SOON);
        if (frame->type == BR_LINK_CREDIT)
            take_credit(links, link, link->ours[frame->channel] - 1u, frame->payload);
        else
            take_piece(links, link, link->ours[frame->channel] - 1u, frame);
    }
}

static void take_record(struct br_links *links, struct br_link *link, struct bruit_bytes record)
{
    struct bruit_bytes frames;
    struct br_link_frame frame;
    struct br_reader r;
    enum bruit_drop reason = BRUIT_DROP_NONE;
    int status = br_link_record_open(link->wire, links->scratch, &link->receiving, record, &frames, &reason);
    if (status == BRUIT_ENOMEM) {
        br_link_close(links, link, BR_LINK_END_ERROR, status);
        return;
    }
    br_reader_init(&r, frames);
    while (status == 0 && link->stage <= BR_LINK_UP && br_link_frame_read(&r, &frame))
        take_link_frame(links, link, &frame);
    if (status != 0 || r.failed)
        br_link_drop(links, link, status != 0 ? reason : BRUIT_DROP_MALFORMED);
}

/* Takes bytes for the record at the front: a whole one in place, a part into `in`. */
static void read_link_record(struct br_links *links, struct br_link *link, struct br_reader *r)
{
    struct bruit_bytes have = link->in_size > 0 ? br_bytes(link->in.data, link->in_size) : br_reader_rest(r);
    bool has_head = have.size >= BR_LINK_HEAD_SIZE;
    size_t size = has_head ? br_link_record_size(have.data) : BR_LINK_HEAD_SIZE;
    if (size == 0) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
        return;
    }
    if (link->in_size == 0 && has_head && have.size >= size) {
        take_record(links, link, br_read_bytes(r, size));
        return;
    }
    if (link->in_size == 0)
        link->in_since = links->core->now;
    if (br_buffer_reserve(&link->in, &links->core->alloc, size) != 0 ||
        br_link_keep(links, link, br_read_bytes(r, br_size_min(size - link->in_size, br_reader_left(r)))) != 0) {
        br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ENOMEM);
        return;
    }
    if (!has_head || link->in_size < size)
        return;
    take_record(links, link, br_bytes(link->in.data, size));
    br_buffer_free(&link->in, &links->core->alloc);
    link->in_size = 0;
}

void br_link_read_records(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    struct br_reader r;
    br_reader_init(&r, bytes);
    while (br_reader_left(&r) > 0 && link->stage <= BR_LINK_UP)
        read_link_record(links, link, &r);
    if (link->stage != BR_LINK_UP)
        return;
    /* On a slow path one record can take seconds. We confirm a part too, or the sender would see a stall. */
    if (link->purpose == BR_LINK_DATA && link->in_size > 0)
        br_link_owe_receipt(links, link, BR_LINK_SOON);
    br_link_heard(links, link);
    br_link_review(links, link);
}
