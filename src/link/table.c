/* The wants and the stages of links, and what the driver is told; see link.h. */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "link/parts.h"

/* A data link that nobody wants stays this long, so that a module with a request now and then does not dial each
 * time. */
#define DATA_LINGER (10 * BRUIT_SECOND)

/* The pause before a want dials again doubles from the first value, with each link that did not last. */
#define REDIAL_FIRST (100 * BRUIT_MILLISECOND)
#define REDIAL_DOUBLINGS_MAX 7

void br_links_init(struct br_links *links, struct br_core *core, const struct br_wire *wire,
                   struct br_scratch *scratch, const struct br_link_listener *listener, void *context)
{
    *links = (struct br_links){.core = core,
                               .wire = wire,
                               .scratch = scratch,
                               .listener = listener,
                               .context = context,
                               .deadline = BRUIT_NEVER};
    br_rng_init(&links->rng, core->config.seed, "links");
}

static void free_link(struct br_links *links, struct br_link *link)
{
    struct br_alloc *alloc = &links->core->alloc;
    uint32_t index = 0;
    while (links->items[index] != link)
        index++;
    links->items[index] = links->items[--links->count];
    br_link_free_answer(links, link);
    br_link_free_channels(links, link);
    br_buffer_free(&link->in, alloc);
    br_frame_free(&link->out, alloc);
    br_alloc_free(alloc, link, sizeof *link);
}

void br_links_fini(struct br_links *links)
{
    while (links->count > 0)
        free_link(links, links->items[0]);
    br_alloc_free(&links->core->alloc, (void *)links->items, links->capacity * sizeof(struct br_link *));
    br_alloc_free(&links->core->alloc, links->wants, links->want_capacity * sizeof *links->wants);
}

void br_links_add_channel(struct br_links *links, unsigned channel, const char *name, uint32_t message_max,
                          bool resumes)
{
    BR_ASSERT(links->count == 0);
    BR_ASSERT(channel < BR_LINK_CHANNELS_MAX);
    links->names[channel] = name;
    links->message_max[channel] = message_max;
    links->resuming |= (uint16_t)((unsigned)resumes << channel);
    if (channel >= links->channel_count)
        links->channel_count = (uint8_t)(channel + 1);
}

/* ---- finding ---- */

static const char *purpose_text(unsigned purpose)
{
    return purpose == BR_LINK_WATCH ? "watch" : "data";
}

/* A link with this member in a stage from `first` to UP. */
static struct br_link *find_link(const struct br_links *links, uint32_t slot, unsigned purpose,
                                 enum br_link_stage first)
{
    for (uint32_t i = 0; i < links->count && slot != 0; i++) {
        struct br_link *link = links->items[i];
        if (link->slot == slot && link->purpose == purpose && link->stage >= first)
            return link;
    }
    return NULL;
}

struct br_link *br_links_find_up(const struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
{
    return find_link(links, slot, purpose, BR_LINK_UP);
}

struct br_link *br_links_find_unfinished(const struct br_links *links, uint32_t slot,
                                         enum br_link_purpose purpose)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        if (link->slot == slot && link->purpose == purpose && link->stage < BR_LINK_UP)
            return link;
    }
    return NULL;
}

struct br_link *br_links_find_stream(const struct br_links *links, uint32_t number)
{
    for (uint32_t i = 0; i < links->count && number != 0; i++)
        if (links->items[i]->number == number)
            return links->items[i];
    return NULL;
}

static struct br_link_want *find_want(const struct br_links *links, uint32_t slot, unsigned purpose)
{
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].slot == slot && links->wants[i].purpose == purpose)
            return &links->wants[i];
    return NULL;
}

/* ---- stages ---- */

void br_link_set_timer(struct br_links *links, bruit_time *timer, bruit_time delay)
{
    *timer = br_time_add(links->core->now, delay);
    links->deadline = br_time_min(links->deadline, *timer);
}

struct br_link *br_link_new(struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
{
    struct br_alloc *alloc = &links->core->alloc;
    if (links->count == BR_LINKS_MAX)
        return NULL;
    void *items = br_array_reserve(alloc, (void *)links->items, &links->capacity, links->count + 1,
                                   sizeof(struct br_link *));
    if (items == NULL)
        return NULL;
    links->items = (struct br_link **)items;
    struct br_link *link = br_alloc_new(alloc, sizeof *link);
    if (link == NULL)
        return NULL;
    struct br_link_want *want = find_want(links, slot, purpose);
    if (want != NULL)
        want->dial_at = BRUIT_NEVER;
    link->receipt_at = link->stall_at = link->stalled_since = link->invite_at = BRUIT_NEVER;
    link->slot = slot;
    link->purpose = (uint8_t)purpose;
    link->we_want = want != NULL;
    link->owes_want = true;
    links->items[links->count++] = link;
    br_link_enter(links, link, BR_LINK_OWED);
    return link;
}

struct br_link *br_link_dial(struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
{
    struct br_link *link = br_link_new(links, slot, purpose);
    if (link == NULL)
        return NULL;
    link->is_dialled = true;
    link->peer = br_core_addr(links->core, slot);
    if (purpose == BR_LINK_DATA)
        br_link_plan_invitation(links, link);
    return link;
}

/* A watch link that does not open is a hint, which should not come later than that of a probe. */
void br_link_enter(struct br_links *links, struct br_link *link, enum br_link_stage stage)
{
    const struct bruit_config *config = &links->core->config;
    BR_ASSERT(stage >= link->stage);
    bool is_hurried =
        link->purpose == BR_LINK_WATCH && stage == BR_LINK_OPENING && config->probe_interval > 0;
    link->stage = (uint8_t)stage;
    if (stage >= BR_LINK_CONFIRMING) {
        link->receipt_at = link->stall_at = link->invite_at = BRUIT_NEVER;
        link->owes_invitation = false;
    }
    br_link_set_timer(links, &link->deadline, is_hurried ? config->probe_interval : config->stream_timeout);
    links->may_owe = true;
}

static bool is_needless(const struct br_links *links, const struct br_link *link)
{
    return !link->we_want && !link->they_want && !br_link_has_queued(links, link);
}

void br_link_review(struct br_links *links, struct br_link *link)
{
    if (link->stage != BR_LINK_UP || link->has_failed)
        return;
    link->deadline = BRUIT_NEVER;
    if (is_needless(links, link))
        br_link_set_timer(links, &link->deadline, link->purpose == BR_LINK_DATA ? DATA_LINGER : 0);
}

/* The dialler offers to resume, and the other side decides: it agrees if it still has the older link. */
static void replace_link(struct br_links *links, struct br_link *link, const struct br_link_resume *resume)
{
    struct br_link *older = find_link(links, link->slot, link->purpose, BR_LINK_UP);
    bool resumes =
        resume != NULL && older != NULL && older->has_receipts && resume->older == br_link_id(older);
    if (resume != NULL && link->is_dialled && !(resumes && older->is_superseded)) {
        br_link_close(links, link, BR_LINK_END_ERROR,
                      BRUIT_ERESET); /* We have given up what they continue. */
        return;
    }
    if (older == NULL)
        return;
    if (resumes) {
        br_link_move_channels(links, link, older, resume);
        if (!link->is_dialled)
            br_link_offer_resume(link, older);
    }
    br_link_note_replaced(links, link, older);
    br_link_close(links, older, BR_LINK_END_ORDERLY, BRUIT_ERESET);
}

void br_link_confirm(struct br_links *links, struct br_link *link, const struct br_link_resume *resume)
{
    BR_ASSERT(link->stage == BR_LINK_CONFIRMING);
    replace_link(links, link, resume);
    if (link->stage != BR_LINK_CONFIRMING)
        return;
    if (link->is_invited)
        BR_TRACE(&links->core->tracer, link_invited, .node = br_core_name(links->core, link->slot));
    link->stage = BR_LINK_UP;
    link->since = links->core->now;
    links->may_owe = true;
    br_link_review(links, link);
    BR_TRACE(&links->core->tracer, link_up, .node = br_core_name(links->core, link->slot),
             .purpose = purpose_text(link->purpose));
    links->listener->up(links->context, link);
}

static void plan_redial(struct br_links *links, struct br_link_want *want, int error)
{
    uint32_t doublings = want->failures < REDIAL_DOUBLINGS_MAX ? want->failures : REDIAL_DOUBLINGS_MAX;
    bruit_time pause = REDIAL_FIRST << doublings;
    want->failures += want->failures < UINT32_MAX;
    want->error = error;
    br_link_set_timer(links, &want->dial_at, pause / 2 + br_rng_time_below(&links->rng, pause));
}

void br_links_forgive(struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
{
    struct br_link_want *want = find_want(links, slot, purpose);
    if (want != NULL)
        want->failures = 0;
}

/* Detaches the link from its member, and tells the listener unless another link stands in for it. */
static void end_link(struct br_links *links, struct br_link *link, enum br_link_stage stage,
                     enum br_link_end end, int error)
{
    const struct br_core *core = links->core;
    BR_ASSERT(link->stage <= BR_LINK_UP);
    bool was_up = link->stage == BR_LINK_UP;
    struct br_link_report report = {.slot = link->slot,
                                    .purpose = (enum br_link_purpose)link->purpose,
                                    .end = end,
                                    .error = error,
                                    .age = was_up ? br_time_since(link->since, core->now) : 0,
                                    .channels = was_up ? link->common : link->resumed,
                                    .was_up = was_up};
    link->slot = 0;
    br_link_enter(links, link, stage);
    if (report.slot == 0)
        return;
    bool has_other = find_link(links, report.slot, report.purpose, BR_LINK_OWED) != NULL;
    struct br_link_want *want = has_other ? NULL : find_want(links, report.slot, report.purpose);
    if (want != NULL) {
        if (was_up && br_time_since(link->since, core->now) >= BR_LINK_LASTING)
            want->failures = 0;
        plan_redial(links, want, error);
        report.channels |= want->users;
    }
    if (!was_up && want == NULL && report.channels == 0)
        return;
    if (was_up)
        BR_TRACE(&core->tracer, link_down, .node = br_core_name(core, report.slot),
                 .purpose = purpose_text(report.purpose),
                 .why = end < BR_LINK_END_FIN    ? "one side has closed it"
                        : end == BR_LINK_END_FIN ? "it was closed without a bye"
                                                 : bruit_strerror(error));
    else
        BR_TRACE(&core->tracer, link_failed, .node = br_core_name(core, report.slot),
                 .purpose = purpose_text(report.purpose), .why = bruit_strerror(error));
    links->listener->down(links->context, &report);
}

void br_link_close(struct br_links *links, struct br_link *link, enum br_link_end end, int error)
{
    if (link->stage > BR_LINK_UP)
        return;
    link->owes_bye = (link->stage == BR_LINK_UP && !link->is_superseded) ||
                     (link->stage == BR_LINK_CONFIRMING && link->is_dialled);
    end_link(links, link, link->stage >= BR_LINK_CONFIRMING ? BR_LINK_CLOSING : BR_LINK_CLOSED, end, error);
}

static void close_as_idle(struct br_links *links, struct br_link *link)
{
    link->says_idle = link->purpose == BR_LINK_DATA;
    br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_ECLOSED);
}

bool br_links_close_idle(struct br_links *links, bool is_dialled)
{
    struct br_link *oldest = NULL;
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        if (link->stage == BR_LINK_UP && link->purpose == BR_LINK_DATA && link->is_dialled == is_dialled &&
            is_needless(links, link) && (oldest == NULL || link->deadline < oldest->deadline))
            oldest = link;
    }
    if (oldest != NULL)
        close_as_idle(links, oldest);
    return oldest != NULL;
}

void br_link_drop(struct br_links *links, struct br_link *link, enum bruit_drop reason)
{
    links->listener->drop(links->context, &link->peer, reason);
    br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_EFORMAT);
}

/* ---- wants ---- */

static void set_we_want(struct br_links *links, uint32_t slot, unsigned purpose, bool we_want)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        if (link->slot != slot || link->purpose != purpose)
            continue;
        link->we_want = we_want;
        link->owes_want = links->may_owe = true;
        br_link_review(links, link);
    }
}

static uint32_t count_data_wants(const struct br_links *links)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < links->want_count; i++)
        count += links->wants[i].purpose == BR_LINK_DATA;
    return count;
}

int br_links_want(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user)
{
    BR_ASSERT(slot != links->core->self);
    BR_ASSERT(br_view_is_live(&links->core->view, slot));
    struct br_link_want *want = find_want(links, slot, purpose);
    if (want == NULL) {
        if (purpose == BR_LINK_DATA && count_data_wants(links) == BRUIT_LINKS_MAX)
            return BRUIT_EFULL;
        struct br_link_want *wants = br_array_reserve(
            &links->core->alloc, links->wants, &links->want_capacity, links->want_count + 1, sizeof *wants);
        if (wants == NULL)
            return BRUIT_ENOMEM;
        links->wants = wants;
        want = &wants[links->want_count++];
        *want = (struct br_link_want){.slot = slot, .purpose = (uint8_t)purpose, .dial_at = BRUIT_NEVER};
        if (find_link(links, slot, purpose, BR_LINK_OWED) == NULL)
            br_link_set_timer(links, &want->dial_at, 0);
        set_we_want(links, slot, purpose, true);
    }
    want->users |= (uint16_t)(1u << user);
    return 0;
}

static void remove_want(struct br_links *links, struct br_link_want *want)
{
    *want = links->wants[--links->want_count];
}

bool br_links_release(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user)
{
    struct br_link_want *want = find_want(links, slot, purpose);
    if (want == NULL || !(want->users >> user & 1))
        return false;
    want->users &= (uint16_t) ~(1u << user);
    if (want->users == 0) {
        remove_want(links, want);
        set_we_want(links, slot, purpose, false);
    }
    return true;
}

/* The listener hears of the end once, also for a want that has no link at the moment. */
static void end_pair(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, bool says_restart)
{
    struct br_link_report report = {.slot = slot, .purpose = purpose, .error = BRUIT_ECLOSED};
    struct br_link_want *want = find_want(links, slot, purpose);
    if (want != NULL) {
        report.channels = want->users;
        remove_want(links, want);
    }
    for (struct br_link *link; (link = find_link(links, slot, purpose, BR_LINK_OWED)) != NULL;) {
        report.channels |= link->stage == BR_LINK_UP ? link->common : link->resumed;
        link->slot = 0;
        link->says_restart = says_restart;
        br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_ECLOSED);
    }
    if (report.channels != 0)
        links->listener->down(links->context, &report);
}

void br_links_forget(struct br_links *links, uint32_t slot)
{
    end_pair(links, slot, BR_LINK_WATCH, false);
    end_pair(links, slot, BR_LINK_DATA, false);
}

static uint32_t first_peer(const struct br_links *links, unsigned purpose)
{
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].purpose == purpose)
            return links->wants[i].slot;
    for (uint32_t i = 0; i < links->count; i++)
        if (links->items[i]->purpose == purpose && links->items[i]->slot != 0)
            return links->items[i]->slot;
    return 0;
}

void br_links_end_all(struct br_links *links, enum br_link_purpose purpose, bool says_restart)
{
    for (uint32_t slot; (slot = first_peer(links, purpose)) != 0;)
        end_pair(links, slot, purpose, says_restart);
}

/* ---- what the driver reports ---- */

void br_link_opened(struct br_links *links, struct br_link *link)
{
    if (link->stage != BR_LINK_OPENING)
        return;
    links->core->stats.streams_out++;
    br_link_enter(links, link, BR_LINK_GREETING);
    int status = br_link_greet(links, link);
    if (status != 0)
        br_link_close(links, link, BR_LINK_END_ORDERLY, status);
}

void br_link_sent(struct br_links *links, struct br_link *link)
{
    if (!link->is_chunk_out)
        return;
    link->is_chunk_out = false;
    links->may_owe = true;
    br_frame_free(&link->out, &links->core->alloc);
    br_link_review(links, link);
    br_link_tell_writable(links, link);
}

int br_link_keep(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    if (bytes.size == 0)
        return 0;
    if (br_buffer_reserve(&link->in, &links->core->alloc, link->in_size + bytes.size) != 0)
        return BRUIT_ENOMEM;
    memcpy(link->in.data + link->in_size, bytes.data, bytes.size);
    link->in_size += bytes.size;
    return 0;
}

void br_link_received(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    link->bytes_in += bytes.size;
    if (link->stage == BR_LINK_GREETING)
        br_link_read_answer(links, link, bytes);
    else if (link->stage == BR_LINK_CONFIRMING || (link->stage == BR_LINK_UP && !link->is_superseded))
        br_link_read_records(links, link, bytes);
}

/* The link stays without a stream, until another one takes its place or its timer ends it. */
static void detach_stream(struct br_links *links, struct br_link *link)
{
    link->number = 0;
    link->is_chunk_out = false;
    br_frame_free(&link->out, &links->core->alloc);
}

void br_link_closed(struct br_links *links, struct br_link *link, int error)
{
    if ((link->stage == BR_LINK_UP && link->is_superseded) ||
        br_link_wait_for_guest(links, link, error == 0 ? BRUIT_ERESET : error)) {
        detach_stream(links, link);
        return;
    }
    if (link->stage <= BR_LINK_UP) {
        bool is_fin = error == 0 && link->stage == BR_LINK_UP;
        end_link(links, link, BR_LINK_CLOSED, is_fin ? BR_LINK_END_FIN : BR_LINK_END_ERROR,
                 error == 0 ? BRUIT_ERESET : error);
    }
    free_link(links, link);
}

/* ---- what the driver is told ---- */

/* A pull calls no listener. So a link whose record cannot be written waits for the next tick, which ends it. */
static void write_owed(struct br_links *links, struct br_link *link)
{
    if (link->out.bytes.size > 0 || link->has_failed || br_link_write_record(links, link) == 0)
        return;
    link->has_failed = true;
    br_link_set_timer(links, &link->deadline, 0);
}

static bool take_link_op(struct br_links *links, struct br_link *link, struct bruit_stream_op *out)
{
    *out = (struct bruit_stream_op){.stream = link->number, .to = link->peer};
    if (link->stage == BR_LINK_OWED) {
        out->type = BRUIT_STREAM_OPEN;
        out->stream = link->number = links->listener->number(links->context);
        br_link_enter(links, link, BR_LINK_OPENING);
        return true;
    }
    if (link->stage != BR_LINK_CLOSED) {
        if (link->is_chunk_out)
            return false;
        write_owed(links, link);
        link->is_chunk_out = link->out.bytes.size > 0;
        if (link->is_chunk_out) {
            out->type = BRUIT_STREAM_SEND;
            out->bytes = link->out.bytes;
            out->is_link = true;
            out->is_watched = link->purpose == BR_LINK_WATCH;
            link->bytes_out += out->bytes.size;
            links->core->stats.stream_bytes_out += out->bytes.size;
            return true;
        }
        if (link->stage != BR_LINK_CLOSING)
            return false;
    }
    out->type = BRUIT_STREAM_CLOSE;
    free_link(links, link);
    return out->stream != 0; /* otherwise the driver never heard of it */
}

bool br_links_next_op(struct br_links *links, struct bruit_stream_op *out)
{
    for (uint32_t i = links->count; i > 0 && links->may_owe; i--)
        if (take_link_op(links, links->items[i - 1], out))
            return true;
    links->may_owe = false;
    return false;
}

/* ---- time ---- */

static void dial_link(struct br_links *links, struct br_link_want *want)
{
    const struct br_core *core = links->core;
    bool takes_links = br_has_trait(core, want->slot, BRUIT_TRAIT_LINKS);
    if (!takes_links || br_link_dial(links, want->slot, want->purpose) == NULL)
        plan_redial(links, want, takes_links ? BRUIT_EFULL : BRUIT_ENOENT);
}

static void expire_link(struct br_links *links, struct br_link *link)
{
    link->deadline = BRUIT_NEVER;
    if (link->stage >= BR_LINK_CLOSING) {
        link->stage = BR_LINK_CLOSED;
        links->may_owe = true;
    } else if (link->has_failed) {
        br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ENOMEM);
    } else if (link->stage == BR_LINK_UP) {
        close_as_idle(links, link);
    } else {
        /* A member that has restarted since it refused us may well accept the next dial. */
        bool is_error_current =
            link->dial_error != 0 && link->dial_incarnation == links->core->view.incarnation[link->slot];
        br_link_close(links, link, BR_LINK_END_ERROR, is_error_current ? link->dial_error : BRUIT_ETIMEOUT);
    }
}

static void tick_link(struct br_links *links, struct br_link *link)
{
    if (link->deadline <= links->core->now)
        expire_link(links, link);
    if (link->stage == BR_LINK_UP)
        br_link_tick_stall(links, link);
    else
        br_link_tick_invitation(links, link);
}

static bruit_time deadline_of_link(const struct br_link *link)
{
    return br_time_min(br_time_min(link->deadline, link->invite_at),
                       br_time_min(link->receipt_at, link->stall_at));
}

/* Without this, a module that talks to many members in turn would fill the table with idle links. */
static void make_room_to_dial(struct br_links *links)
{
    uint32_t needed = 0;
    for (uint32_t i = 0; i < links->want_count; i++)
        needed += links->wants[i].purpose == BR_LINK_DATA && links->wants[i].dial_at <= links->core->now;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        needed += link->purpose == BR_LINK_DATA && link->is_dialled && link->slot != 0;
    }
    while (needed > BRUIT_LINKS_MAX && br_links_close_idle(links, true))
        needed--;
}

void br_links_tick(struct br_links *links)
{
    bruit_time now = links->core->now;
    if (links->deadline > now)
        return;
    for (uint32_t i = 0; i < links->count; i++)
        tick_link(links, links->items[i]);
    make_room_to_dial(links);
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].dial_at <= now)
            dial_link(links, &links->wants[i]);
    links->deadline = BRUIT_NEVER;
    for (uint32_t i = 0; i < links->count; i++)
        links->deadline = br_time_min(links->deadline, deadline_of_link(links->items[i]));
    for (uint32_t i = 0; i < links->want_count; i++)
        links->deadline = br_time_min(links->deadline, links->wants[i].dial_at);
}

/* ---- looking ---- */

bool br_links_describe(const struct br_links *links, size_t index, struct bruit_link *out)
{
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        if (link->stage != BR_LINK_UP || index-- > 0)
            continue;
        const struct br_link_want *want = find_want(links, link->slot, link->purpose);
        *out = (struct bruit_link){.node = link->slot,
                                   .is_watch = link->purpose == BR_LINK_WATCH,
                                   .is_up = true,
                                   .failures = want == NULL ? 0 : want->failures,
                                   .since = link->since,
                                   .bytes_in = link->bytes_in,
                                   .bytes_out = link->bytes_out};
        return true;
    }
    for (uint32_t i = 0; i < links->want_count; i++) {
        const struct br_link_want *want = &links->wants[i];
        if (find_link(links, want->slot, want->purpose, BR_LINK_UP) != NULL || index-- > 0)
            continue;
        *out = (struct bruit_link){.node = want->slot,
                                   .is_watch = want->purpose == BR_LINK_WATCH,
                                   .failures = want->failures,
                                   .error = want->error};
        return true;
    }
    return false;
}

void br_links_verify(const struct br_links *links)
{
    const struct br_view *view = &links->core->view;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        BR_ASSERT((link->slot == 0) == (link->stage > BR_LINK_UP));
        BR_ASSERT(link->slot == 0 || br_view_is_live(view, link->slot));
        BR_ASSERT(link->stage != BR_LINK_UP ||
                  find_link(links, link->slot, link->purpose, BR_LINK_UP) == link);
    }
    for (uint32_t i = 0; i < links->want_count; i++) {
        const struct br_link_want *want = &links->wants[i];
        BR_ASSERT(want->users != 0);
        BR_ASSERT(br_view_is_live(view, want->slot));
        BR_ASSERT((want->dial_at == BRUIT_NEVER) ==
                  (find_link(links, want->slot, want->purpose, BR_LINK_OWED) != NULL));
    }
}
