/*
 * The channels of a link, and the records in which we send them; see link.h. receive.c reads records.
 *
 * Channels take turns in pieces, so a large message delays another module by one piece. Each direction of a channel
 * has a credit, which the receiver renews as it consumes. That bounds what waits in kernels, and lets a module slow
 * its sender down without holding up other channels.
 *
 * A channel that resumes keeps its frames until their receipt comes. Each credit has a receipt with it, so the credit
 * bounds them too.
 */
#include "base/check.h"
#include "link/parts.h"

/* We leave so many bytes of a record free for TLS, or the record would not fit into one write of the driver. */
#define TLS_OVERHEAD 128

#define LINK_PIECE_MAX 16384
#define RUN_SIZE_MIN 256
#define RUN_SIZE_MAX (BR_LINK_HEAD_SIZE + LINK_PIECE_MAX)
#define RESUME_SIZE 11
/* A want or a resume, a receipt, and a credit for each channel. */
#define CONTROL_SIZE_MAX \
    (2 * BR_LINK_HEAD_SIZE + RESUME_SIZE + BR_LINK_RECEIPT_SIZE + BR_LINK_CHANNELS_MAX * (BR_LINK_HEAD_SIZE + 4))

/*
 * Whole frames of one channel, ready to send. Small messages share a run, so they cost no allocation each. A record
 * takes whole runs, so a message of one piece arrives in one frame, which the receiver reads in place.
 */
struct br_link_run {
    struct br_link_run *next;
    uint32_t size;
    uint32_t capacity;
    uint32_t record; /* once it is sent: the count of records up to its own */
    uint8_t haste;   /* enum br_link_haste */
    uint8_t bytes[];
};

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
        link->channels[i].credit = BR_LINK_CREDIT_FIRST;
    return 0;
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
        free_runs(links, channel->sent_first);
        br_buffer_free(&channel->in, alloc);
    }
    br_alloc_free(alloc, link->channels, links->channel_count * sizeof *link->channels);
}

/* ---- resuming ---- */

void br_link_free_receipted(struct br_links *links, struct br_channel *channel, uint32_t read)
{
    while (channel->sent_first != NULL && !br_link_is_later(channel->sent_first->record, read)) {
        channel->unreceipted -= channel->sent_first->size;
        channel->sent_first = free_run(links, channel->sent_first);
    }
    if (channel->sent_first == NULL)
        channel->sent_last = NULL;
}

static void keep_sent(struct br_channel *channel, struct br_link_run *run, uint32_t record)
{
    run->next = NULL;
    run->record = record;
    *(channel->sent_last == NULL ? &channel->sent_first : &channel->sent_last->next) = run;
    channel->sent_last = run;
    channel->unreceipted += run->size;
}

void br_link_offer_resume(struct br_link *link, const struct br_link *older)
{
    BR_ASSERT(link->owes_want);
    link->resume = (struct br_link_resume){.older = br_link_id(older), .read = (uint32_t)older->receiving.count};
}

/*
 * Queues again what the other side has not read. The old link may have lost credits too, which would block the
 * channel, so both sides begin with the first credit again.
 */
static void rewind_channel(struct br_links *links, struct br_channel *channel, uint32_t read)
{
    br_link_free_receipted(links, channel, read);
    if (channel->sent_last != NULL) {
        channel->sent_last->next = channel->first;
        channel->last = channel->last == NULL ? channel->sent_last : channel->last;
        channel->first = channel->sent_first;
    }
    channel->queued += channel->unreceipted;
    channel->sent_first = channel->sent_last = NULL;
    channel->unreceipted = channel->consumed = 0;
    channel->credit = BR_LINK_CREDIT_FIRST;
}

void br_link_move_channels(struct br_links *links, struct br_link *link, struct br_link *older,
                           const struct br_link_resume *theirs)
{
    BR_ASSERT(link->stage == BR_LINK_CONFIRMING);
    BR_ASSERT(older->stage == BR_LINK_UP);
    for (unsigned number = 0; number < BR_LINK_CHANNELS_MAX; number++)
        if (theirs->channels >> number & 1 && link->ours[number] != 0)
            link->resumed |= (uint16_t)(1u << (link->ours[number] - 1));
    link->resumed &= links->resuming & older->common;
    older->common &= (uint16_t)~link->resumed;
    for (unsigned i = 0; i < links->channel_count; i++) {
        if (!(link->resumed >> i & 1))
            continue;
        link->channels[i] = older->channels[i];
        older->channels[i] = (struct br_channel){0};
        rewind_channel(links, &link->channels[i], theirs->read);
    }
}

/* ---- sending ---- */

static void append_frame(struct br_link_run *run, const struct br_link_frame *frame, enum br_link_haste haste)
{
    struct br_writer w;
    run->haste = haste > run->haste ? (uint8_t)haste : run->haste;
    br_writer_init(&w, run->bytes + run->size, run->capacity - run->size);
    br_link_frame_write(&w, frame);
    BR_ASSERT(!w.failed);
    run->size += (uint32_t)br_writer_size(&w);
}

/* Queues a message in new runs, which grow with the queue. Returns 0, or BRUIT_ENOMEM. */
static int queue_runs(struct br_links *links, struct br_channel *channel, const struct br_link_frame *whole,
                      enum br_link_haste haste)
{
    struct br_link_run *first = NULL, *last = NULL;
    struct br_reader r;
    size_t size = 0;
    br_reader_init(&r, whole->payload);
    do {
        struct bruit_bytes piece = br_read_bytes(&r, br_size_min(br_reader_left(&r), LINK_PIECE_MAX));
        size_t needed = BR_LINK_HEAD_SIZE + piece.size, spare = RUN_SIZE_MIN + 2 * channel->queued;
        size_t capacity = br_size_min(needed > spare ? needed : spare, RUN_SIZE_MAX);
        struct br_link_run *run = br_alloc_resize(&links->core->alloc, NULL, 0, sizeof *run + capacity);
        if (run == NULL) {
            free_runs(links, first);
            return BRUIT_ENOMEM;
        }
        *run = (struct br_link_run){.capacity = (uint32_t)capacity};
        uint8_t type = br_reader_left(&r) == 0 ? whole->type : BR_LINK_PIECE;
        append_frame(run, &(struct br_link_frame){type, whole->channel, piece}, haste);
        *(last == NULL ? &first : &last->next) = run;
        last = run;
        size += needed;
    } while (br_reader_left(&r) > 0);
    *(channel->last == NULL ? &channel->first : &channel->last->next) = first;
    channel->last = last;
    channel->queued += size;
    return 0;
}

int br_link_send(struct br_links *links, struct br_link *link, unsigned number, struct bruit_bytes message,
                 enum br_link_haste haste, size_t queue_max)
{
    BR_ASSERT(link->stage == BR_LINK_UP);
    BR_ASSERT(haste == BR_LINK_SOON || haste == BR_LINK_UNHURRIED);
    BR_ASSERT(br_link_has_channel(link, number));
    struct br_channel *channel = &link->channels[number];
    if (message.size > links->message_max[number])
        return BRUIT_ETOOBIG;
    if (channel->queued >= queue_max) {
        channel->is_blocked = true;
        return BRUIT_EFULL;
    }
    if (message.size > LINK_PIECE_MAX)
        haste = BR_LINK_SOON;
    struct br_link_frame whole = {haste == BR_LINK_UNHURRIED ? BR_LINK_NOTE : BR_LINK_LAST, (uint8_t)number, message};
    size_t size = BR_LINK_HEAD_SIZE + message.size;
    if (channel->last != NULL && size <= channel->last->capacity - channel->last->size) {
        append_frame(channel->last, &whole, haste);
        channel->queued += size;
        return 0;
    }
    if (queue_runs(links, channel, &whole, haste) != 0)
        return BRUIT_ENOMEM;
    links->may_owe = true;
    br_link_review(links, link);
    return 0;
}

void br_link_pause(struct br_links *links, struct br_link *link, unsigned number, bool is_paused)
{
    BR_ASSERT(br_link_has_channel(link, number));
    link->channels[number].is_paused = is_paused;
    links->may_owe = true;
}

bool br_link_has_queued(const struct br_links *links, const struct br_link *link)
{
    for (unsigned i = 0; i < links->channel_count; i++)
        if (br_link_has_channel(link, i) && link->channels[i].queued > 0)
            return true;
    return false;
}

void br_link_tell_writable(struct br_links *links, struct br_link *link)
{
    for (unsigned i = 0; i < links->channel_count && link->stage == BR_LINK_UP; i++) {
        if (!br_link_has_channel(link, i) || !link->channels[i].is_blocked ||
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
    return br_link_has_channel(link, number) && link->channels[number].consumed >= BR_LINK_CREDIT_STEP &&
           !link->channels[number].is_paused;
}

static void write_want(const struct br_links *links, struct br_link *link, struct br_writer *w)
{
    uint8_t resume[RESUME_SIZE] = {link->we_want};
    br_store_u32(resume + 1, link->resume.older);
    br_store_u32(resume + 5, link->resume.read);
    br_store_u16(resume + 9, links->resuming);
    if (link->resume.older != 0)
        br_link_frame_write(w, &(struct br_link_frame){BR_LINK_RESUME, 0, br_bytes(resume, sizeof resume)});
    else
        write_flag(w, BR_LINK_WANT, link->we_want);
    link->owes_want = false;
    link->resume.older = 0;
}

static void write_receipt(struct br_links *links, struct br_link *link, struct br_writer *w)
{
    uint8_t receipt[BR_LINK_RECEIPT_SIZE] = {[4] = link->receipt == BR_RECEIPT_ASKING};
    br_store_u32(receipt, (uint32_t)link->receiving.count);
    br_link_frame_write(w, &(struct br_link_frame){BR_LINK_RECEIPT, 0, br_bytes(receipt, sizeof receipt)});
    br_link_cancel_timer(links, &link->receipt_at);
    link->receipt = BR_RECEIPT_NOT_DUE;
}

/* Returns whether it has written any. */
static bool write_credits(const struct br_links *links, struct br_link *link, struct br_writer *w)
{
    size_t before = br_writer_size(w);
    for (uint8_t i = 0; i < links->channel_count; i++) {
        uint8_t amount[4];
        if (!owes_credit(link, i))
            continue;
        br_store_u32(amount, link->channels[i].consumed);
        br_link_frame_write(w, &(struct br_link_frame){BR_LINK_CREDIT, i, br_bytes(amount, sizeof amount)});
        link->channels[i].consumed = 0;
    }
    return br_writer_size(w) > before;
}

/* A frame costs its head and its payload in credit. */
static bool can_send_run(const struct br_link *link, unsigned number)
{
    if (!br_link_has_channel(link, number))
        return false;
    const struct br_channel *channel = &link->channels[number];
    return channel->first != NULL && channel->first->size <= channel->credit &&
           channel->unreceipted + channel->first->size <= BR_LINK_CREDIT_FIRST;
}

/* Returns the greatest haste of the runs that it has written. */
static enum br_link_haste write_runs(struct br_links *links, struct br_link *link, struct br_writer *w)
{
    enum br_link_haste haste = BR_LINK_NO_RECEIPT;
    for (unsigned idle = 0; idle < links->channel_count;
         link->turn = link->turn + 1 == links->channel_count ? 0 : (uint8_t)(link->turn + 1)) {
        idle = can_send_run(link, link->turn) ? 0 : idle + 1;
        if (idle > 0)
            continue;
        struct br_channel *channel = &link->channels[link->turn];
        struct br_link_run *run = channel->first;
        if (run->size > br_writer_room(w))
            break;
        haste = run->haste > haste ? (enum br_link_haste)run->haste : haste;
        br_write_bytes(w, br_bytes(run->bytes, run->size));
        channel->credit -= run->size;
        channel->queued -= run->size;
        channel->first = run->next;
        if (channel->first == NULL)
            channel->last = NULL;
        if (links->resuming >> link->turn & 1)
            keep_sent(channel, run, (uint32_t)link->sending.count + 1);
        else
            (void)free_run(links, run);
    }
    return haste;
}

/* Returns the haste of the record. Pieces and credits need a receipt; the loss of anything else holds nobody up. */
static enum br_link_haste write_frames(struct br_links *links, struct br_link *link, struct br_writer *w)
{
    bool has_trial = br_link_trial_size(link) > 0;
    if (link->owes_want)
        write_want(links, link, w);
    if (has_trial)
        br_link_write_trial(link, w);
    bool asks_receipt = link->receipt == BR_RECEIPT_ASKING;
    bool has_credit = write_credits(links, link, w);
    if (has_credit || link->receipt != BR_RECEIPT_NOT_DUE || br_link_receipt_has_waited(links, link))
        write_receipt(links, link, w);
    enum br_link_haste haste = has_trial ? BR_LINK_NO_RECEIPT : write_runs(links, link, w);
    return asks_receipt ? BR_LINK_AT_ONCE : has_credit ? BR_LINK_SOON : haste;
}

/* Room for the frames of the next record; 0 if there are none. */
static size_t owed_size(const struct br_links *links, const struct br_link *link)
{
    if (!br_link_may_write(link))
        return 0;
    bool owes = link->owes_want || link->receipt != BR_RECEIPT_NOT_DUE || br_link_trial_size(link) > 0;
    size_t size = CONTROL_SIZE_MAX + br_link_trial_size(link);
    for (unsigned i = 0; i < links->channel_count; i++) {
        owes |= owes_credit(link, i) || can_send_run(link, i);
        if (can_send_run(link, i))
            size += link->channels[i].queued;
    }
    bool has_tls = link->wire != links->wire;
    return owes ? br_size_min(size, BR_LINK_FRAMES_MAX - (has_tls ? TLS_OVERHEAD : 0)) : 0;
}

/*
 * The other side takes an end without a bye for a sign of our crash. So we allocate nothing for the bye: lack of
 * memory may be why we close the link.
 */
void br_link_write_bye(struct br_link *link)
{
    BR_ASSERT(link->stage == BR_LINK_CLOSING);
    BR_ASSERT(link->out.bytes.size == 0);
    size_t lead = br_link_record_lead(link->wire);
    struct br_writer w;
    br_writer_init(&w, link->bye + lead, sizeof link->bye - lead - BR_SEAL_TAG);
    write_flag(&w, BR_LINK_BYE, link->farewell);
    BR_ASSERT(!w.failed);
    size_t size = br_link_record_finish(link->wire, &link->sending, link->bye, br_writer_size(&w));
    link->out.bytes = br_bytes(link->bye, size);
    link->farewell = BR_BYE_NONE;
}

int br_link_write_record(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->out.bytes.size == 0);
    size_t lead = br_link_record_lead(link->wire);
    size_t size = owed_size(links, link);
    if (size == 0)
        return 0;
    if (br_buffer_reserve(&link->out.memory, &links->core->alloc, lead + size + BR_SEAL_TAG) != 0)
        return BRUIT_ENOMEM;
    struct br_writer w;
    br_writer_init(&w, link->out.memory.data + lead, size);
    enum br_link_haste haste = write_frames(links, link, &w);
    BR_ASSERT(!w.failed);
    size = br_link_record_finish(link->wire, &link->sending, link->out.memory.data, br_writer_size(&w));
    link->out.bytes = br_bytes(link->out.memory.data, size);
    if (link->stage == BR_LINK_UP && haste != BR_LINK_NO_RECEIPT)
        br_link_await(links, link, haste);
    return size == 0 ? BRUIT_EIO : 0;
}

/* ---- the whole-structure check ---- */

static size_t size_of_runs(const struct br_link_run *run, const struct br_link_run *last)
{
    size_t size = 0;
    BR_ASSERT((run == NULL) == (last == NULL));
    for (; run != NULL; run = run->next) {
        BR_ASSERT((run->next == NULL) == (run == last));
        BR_ASSERT(run->size <= run->capacity);
        size += run->size;
    }
    return size;
}

void br_link_verify_channels(const struct br_links *links, const struct br_link *link)
{
    for (unsigned i = 0; i < links->channel_count; i++) {
        if (!br_link_has_channel(link, i))
            continue;
        const struct br_channel *channel = &link->channels[i];
        BR_ASSERT(channel->queued == size_of_runs(channel->first, channel->last));
        BR_ASSERT(channel->unreceipted == size_of_runs(channel->sent_first, channel->sent_last));
        BR_ASSERT(channel->unreceipted <= BR_LINK_CREDIT_FIRST);
        BR_ASSERT(channel->credit <= BR_LINK_CREDIT_FIRST);
        BR_ASSERT(channel->in_size <= channel->in.capacity);
        BR_ASSERT(channel->in_size > 0 || channel->in.capacity == 0);
    }
    BR_ASSERT(links->may_owe || link->connection == BR_CONNECTION_SENDING || link->has_failed ||
              owed_size(links, link) == 0);
}
