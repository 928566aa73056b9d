/*
 * The records of a link, and the channels in them; see link.h.
 *
 * Channels take turns in pieces, so a large message delays another module by one piece. Each direction of a channel
 * has a credit, which the receiver renews as it consumes. That bounds what waits in kernels, and lets a module slow
 * its sender down without holding up other channels.
 */
#include "base/check.h"
#include "link/parts.h"

#define LINK_PIECE_MAX 16384
/* 10 MB a second at a round trip of 100 ms. Part of the wire: each side starts with it. */
#define CREDIT_FIRST 1048576
#define CREDIT_STEP (CREDIT_FIRST / 4)
#define RUN_SIZE_MIN 256
#define RUN_SIZE_MAX (BR_LINK_HEAD_SIZE + LINK_PIECE_MAX)
/* A want, a bye, and a credit for each channel. */
#define CONTROL_SIZE_MAX (2 * (BR_LINK_HEAD_SIZE + 1) + BR_LINK_CHANNELS_MAX * (BR_LINK_HEAD_SIZE + 4))

enum { BYE_RESTART = 1, BYE_IDLE = 2 };

/*
 * Whole frames of one channel, ready to send. Small messages share a run, so they cost no allocation each. A record
 * takes whole runs, so a message of one piece arrives in one frame, which the receiver reads in place.
 */
struct br_link_run {
    struct br_link_run *next;
    uint32_t size;
    uint32_t capacity;
    uint8_t bytes[];
};

static bool has_channel(const struct br_link *link, unsigned channel)
{
    return link->common >> channel & 1;
}

int br_link_match_channels(struct br_links *links, struct br_link *link, struct bruit_bytes theirs)
{
    struct br_reader r;
    struct bruit_bytes name;
    uint8_t number;
    uint16_t common = 0;
    br_reader_init(&r, theirs);
    while (br_link_channel_read(&r, &number, &name))
        for (uint8_t ours = 0; ours < links->channel_count; ours++)
            if (links->names[ours] != NULL && br_bytes_equal(name, br_bytes_string(links->names[ours]))) {
                link->ours[number] = (uint8_t)(ours + 1);
                common |= (uint16_t)(1u << ours);
            }
    if (common == 0)
        return 0;
    link->channels = br_alloc_array(&links->core->alloc, links->channel_count, sizeof *link->channels);
    if (link->channels == NULL)
        return BRUIT_ENOMEM;
    link->common = common;
    for (unsigned i = 0; i < links->channel_count; i++)
        link->channels[i].credit = CREDIT_FIRST;
    return 0;
}

static size_t least_of(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Returns the next one. */
static struct br_link_run *free_run(struct br_links *links, struct br_link_run *run)
{
    struct br_link_run *next = run->next;
    br_alloc_free(&links->core->alloc, run, sizeof *run + run->capacity);
    return next;
}

static void free_runs(struct br_links *links, struct br_link_run *run)
{
    while (run != NULL)
        run = free_run(links, run);
}

void br_link_free_channels(struct br_links *links, struct br_link *link)
{
    struct br_alloc *alloc = &links->core->alloc;
    if (link->channels == NULL)
        return;
    for (unsigned i = 0; i < links->channel_count; i++) {
        struct br_channel *channel = &link->channels[i];
        free_runs(links, channel->first);
        br_buffer_free(&channel->in, alloc);
    }
    br_alloc_free(alloc, link->channels, links->channel_count * sizeof *link->channels);
}

/* ---- sending ---- */

static void append_frame(struct br_link_run *run, const struct br_link_frame *frame)
{
    struct br_writer w;
    br_writer_init(&w, run->bytes + run->size, run->capacity - run->size);
    br_link_frame_write(&w, frame);
    BR_ASSERT(!w.failed);
    run->size += (uint32_t)br_writer_size(&w);
}

/* Queues a message in new runs, which grow with the queue. Returns 0, or BRUIT_ENOMEM. */
static int queue_runs(struct br_links *links, struct br_channel *channel, uint8_t number,
                      struct bruit_bytes message)
{
    struct br_link_run *first = NULL, *last = NULL;
    struct br_reader r;
    size_t size = 0;
    br_reader_init(&r, message);
    do {
        struct bruit_bytes piece = br_read_bytes(&r, least_of(br_reader_left(&r), LINK_PIECE_MAX));
        size_t needed = BR_LINK_HEAD_SIZE + piece.size, spare = RUN_SIZE_MIN + 2 * channel->queued;
        size_t capacity = least_of(needed > spare ? needed : spare, RUN_SIZE_MAX);
        struct br_link_run *run = br_alloc_resize(&links->core->alloc, NULL, 0, sizeof *run + capacity);
        if (run == NULL) {
            free_runs(links, first);
            return BRUIT_ENOMEM;
        }
        *run = (struct br_link_run){.capacity = (uint32_t)capacity};
        append_frame(run, &(struct br_link_frame){br_reader_left(&r) == 0 ? BR_LINK_LAST : BR_LINK_PIECE,
                                                  number, piece});
        *(last == NULL ? &first : &last->next) = run;
        last = run;
        size += needed;
    } while (br_reader_left(&r) > 0);
    *(channel->last == NULL ? &channel->first : &channel->last->next) = first;
    channel->last = last;
    channel->queued += size;
    return 0;
}

int br_link_send(struct br_links *links, struct br_link *link, unsigned number, struct bruit_bytes message)
{
    BR_ASSERT(link->stage == BR_LINK_UP);
    BR_ASSERT(has_channel(link, number));
    struct br_channel *channel = &link->channels[number];
    if (message.size > links->message_max[number])
        return BRUIT_ETOOBIG;
    if (channel->queued >= BRUIT_LINK_QUEUE_MAX) {
        channel->is_blocked = true;
        return BRUIT_EFULL;
    }
    size_t size = BR_LINK_HEAD_SIZE + message.size;
    if (channel->last != NULL && size <= channel->last->capacity - channel->last->size) {
        append_frame(channel->last, &(struct br_link_frame){BR_LINK_LAST, (uint8_t)number, message});
        channel->queued += size;
        return 0;
    }
    if (queue_runs(links, channel, (uint8_t)number, message) != 0)
        return BRUIT_ENOMEM;
    links->may_owe = true;
    br_link_review(links, link);
    return 0;
}

void br_link_pause(struct br_links *links, struct br_link *link, unsigned number, bool is_paused)
{
    BR_ASSERT(has_channel(link, number));
    link->channels[number].is_paused = is_paused;
    links->may_owe = true;
}

bool br_link_has_queued(const struct br_links *links, const struct br_link *link)
{
    for (unsigned i = 0; i < links->channel_count; i++)
        if (has_channel(link, i) && link->channels[i].queued > 0)
            return true;
    return false;
}

void br_link_tell_writable(struct br_links *links, struct br_link *link)
{
    for (unsigned i = 0; i < links->channel_count && link->stage == BR_LINK_UP; i++) {
        if (!has_channel(link, i) || !link->channels[i].is_blocked ||
            link->channels[i].queued > BRUIT_LINK_QUEUE_MAX / 2)
            continue;
        link->channels[i].is_blocked = false;
        links->listener->writable(links->context, link->slot, i);
    }
}

static void write_flag(struct br_writer *w, enum br_link_frame_type type, uint8_t byte)
{
    br_link_frame_write(w, &(struct br_link_frame){.type = (uint8_t)type, .payload = br_bytes(&byte, 1)});
}

static bool owes_credit(const struct br_link *link, unsigned number)
{
    return has_channel(link, number) && link->channels[number].consumed >= CREDIT_STEP &&
           !link->channels[number].is_paused;
}

static void write_control(const struct br_links *links, struct br_link *link, struct br_writer *w)
{
    if (link->owes_want)
        write_flag(w, BR_LINK_WANT, link->we_want);
    link->owes_want = false;
    for (uint8_t i = 0; i < links->channel_count; i++) {
        uint8_t amount[4];
        if (!owes_credit(link, i))
            continue;
        br_store_u32(amount, link->channels[i].consumed);
        br_link_frame_write(w, &(struct br_link_frame){BR_LINK_CREDIT, i, br_bytes(amount, sizeof amount)});
        link->channels[i].consumed = 0;
    }
}

/* A frame costs its head and its payload in credit. */
static bool can_send_run(const struct br_link *link, unsigned number)
{
    return has_channel(link, number) && link->channels[number].first != NULL &&
           link->channels[number].first->size <= link->channels[number].credit;
}

static void write_runs(struct br_links *links, struct br_link *link, struct br_writer *w)
{
    for (unsigned idle = 0; idle < links->channel_count;
         link->turn = link->turn + 1 == links->channel_count ? 0 : (uint8_t)(link->turn + 1)) {
        idle = can_send_run(link, link->turn) ? 0 : idle + 1;
        if (idle > 0)
            continue;
        struct br_channel *channel = &link->channels[link->turn];
        struct br_link_run *run = channel->first;
        if (run->size > br_writer_room(w))
            return;
        br_write_bytes(w, br_bytes(run->bytes, run->size));
        channel->credit -= run->size;
        channel->queued -= run->size;
        channel->first = free_run(links, run);
        if (channel->first == NULL)
            channel->last = NULL;
    }
}

/* Room for the frames of the next record; 0 if there are none. */
static size_t owed_size(const struct br_links *links, const struct br_link *link)
{
    if (link->stage == BR_LINK_CLOSING)
        return link->owes_bye ? CONTROL_SIZE_MAX : 0;
    if (link->stage != BR_LINK_UP && !(link->stage == BR_LINK_CONFIRMING && link->is_dialled))
        return 0;
    bool owes = link->owes_want;
    size_t size = CONTROL_SIZE_MAX;
    for (unsigned i = 0; i < links->channel_count; i++) {
        owes |= owes_credit(link, i) || can_send_run(link, i);
        if (can_send_run(link, i))
            size += link->channels[i].queued;
    }
    return owes ? least_of(size, BR_LINK_FRAMES_MAX) : 0;
}

int br_link_write_record(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->out.bytes.size == 0);
    size_t lead = br_link_record_lead(links->wire);
    size_t size = owed_size(links, link);
    if (size == 0)
        return 0;
    if (br_buffer_reserve(&link->out.memory, &links->core->alloc, lead + size + BR_SEAL_TAG) != 0)
        return BRUIT_ENOMEM;
    struct br_writer w;
    br_writer_init(&w, link->out.memory.data + lead, size);
    if (link->stage == BR_LINK_CLOSING) {
        write_flag(&w, BR_LINK_BYE, link->says_idle ? BYE_IDLE : link->says_restart);
        link->owes_bye = false;
    } else {
        write_control(links, link, &w);
        write_runs(links, link, &w);
    }
    BR_ASSERT(!w.failed);
    size = br_link_record_finish(links->wire, &link->sending, link->out.memory.data, br_writer_size(&w));
    link->out.bytes = br_bytes(link->out.memory.data, size);
    return size == 0 ? BRUIT_EIO : 0;
}

/* ---- receiving ---- */

/* The buffer doubles, so that the pieces of a large message are copied about twice. */
static int keep_piece(struct br_links *links, struct br_channel *channel, unsigned number,
                      struct bruit_bytes piece)
{
    size_t needed = channel->in_size + piece.size;
    if (needed > channel->in.capacity &&
        br_buffer_reserve(&channel->in, &links->core->alloc,
                          least_of(2 * needed, links->message_max[number])) != 0)
        return BRUIT_ENOMEM;
    if (piece.size > 0)
        memcpy(channel->in.data + channel->in_size, piece.data, piece.size);
    channel->in_size = needed;
    return 0;
}

static void take_piece(struct br_links *links, struct br_link *link, unsigned number,
                       const struct br_link_frame *frame)
{
    struct br_channel *channel = &link->channels[number];
    struct bruit_bytes message = frame->payload;
    channel->consumed += (uint32_t)(BR_LINK_HEAD_SIZE + message.size);
    links->may_owe |= channel->consumed >= CREDIT_STEP;
    if (channel->consumed > CREDIT_FIRST || channel->in_size + message.size > links->message_max[number]) {
        br_link_drop(links, link, BRUIT_DROP_LINK_OVERRUN);
        return;
    }
    if (frame->type == BR_LINK_PIECE || channel->in_size > 0) {
        if (keep_piece(links, channel, number, message) != 0) {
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

static void take_credit(struct br_links *links, struct br_link *link, unsigned number,
                        struct bruit_bytes payload)
{
    struct br_channel *channel = &link->channels[number];
    if (payload.size < 4 || br_load_u32(payload.data) > CREDIT_FIRST - channel->credit) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
        return;
    }
    channel->credit += br_load_u32(payload.data);
    links->may_owe = true;
}

static void take_bye(struct br_links *links, struct br_link *link, uint8_t reason)
{
    /* A want goes before the messages that it is for, so a side that found the link idle has read none of them. */
    br_link_close(links, link, reason == BYE_RESTART ? BR_LINK_END_RESTART : BR_LINK_END_ORDERLY,
                  reason == BYE_IDLE ? 0 : BRUIT_ECLOSED);
    link->owes_bye = false;
}

static void take_link_frame(struct br_links *links, struct br_link *link, const struct br_link_frame *frame)
{
    uint8_t flag = frame->payload.size > 0 ? frame->payload.data[0] : 0;
    if (frame->type == BR_LINK_BYE) {
        take_bye(links, link, flag);
    } else if (frame->type == BR_LINK_WANT) {
        link->they_want = flag == 1;
        if (link->stage == BR_LINK_CONFIRMING)
            br_link_confirm(links, link);
    } else if (frame->type > BR_LINK_BYE) {
        return;
    } else if (link->stage != BR_LINK_UP || frame->channel >= BR_LINK_CHANNELS_MAX ||
               link->ours[frame->channel] == 0) {
        br_link_drop(links, link, BRUIT_DROP_MALFORMED);
    } else if (frame->type == BR_LINK_CREDIT) {
        take_credit(links, link, link->ours[frame->channel] - 1u, frame->payload);
    } else {
        take_piece(links, link, link->ours[frame->channel] - 1u, frame);
    }
}

static void take_record(struct br_links *links, struct br_link *link, struct bruit_bytes record)
{
    struct bruit_bytes frames;
    struct br_link_frame frame;
    struct br_reader r;
    enum bruit_drop reason = BRUIT_DROP_NONE;
    int status = br_link_record_open(links->wire, links->scratch, &link->receiving, record, &frames, &reason);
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
    if (br_buffer_reserve(&link->in, &links->core->alloc, size) != 0 ||
        br_link_keep(links, link, br_read_bytes(r, least_of(size - link->in_size, br_reader_left(r)))) != 0) {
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
    br_link_review(links, link);
}
