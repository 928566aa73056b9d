/* The table of links, their stages and their timers; see link.h. */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "link/parts.h"
#include "member/process.h"

/* A data link that nobody wants stays this long, so that a module with a request now and then does not dial each
 * time. */
#define DATA_LINGER (10 * BRUIT_SECOND)
/* After a link has been up for this long, we forget the failures before it, and redial quickly when it ends. */
#define LINK_LASTING (30 * BRUIT_SECOND)

void br_links_init(struct br_links *links, struct br_core *core, const struct br_wire *wire, struct br_scratch *scratch,
                   const struct br_link_listener *listener, void *context)
{
    *links = (struct br_links){.core = core,
                               .wire = wire,
                               .scratch = scratch,
                               .listener = listener,
                               .context = context,
                               .deadline = BRUIT_NEVER};
    br_rng_init(&links->rng, core->config.seed, "links");
}

void br_link_free(struct br_links *links, struct br_link *link)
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
        br_link_free(links, links->items[0]);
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

struct br_link *br_links_find(const struct br_links *links, uint32_t slot, unsigned purpose, enum br_link_stage first)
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
    return br_links_find(links, slot, purpose, BR_LINK_UP);
}

struct br_link *br_links_find_unfinished(const struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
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
    void *items =
        br_array_reserve(alloc, (void *)links->items, &links->capacity, links->count + 1, sizeof(struct br_link *));
    if (items == NULL)
        return NULL;
    links->items = (struct br_link **)items;
    struct br_link *link = br_alloc_new(alloc, sizeof *link);
    if (link == NULL)
        return NULL;
    struct br_link_want *want = br_links_find_want(links, slot, purpose);
    if (want != NULL)
        want->dial_at = BRUIT_NEVER;
    link->receipt_at = link->stall_at = link->stalled_since = link->invite_at = link->stagger_at = BRUIT_NEVER;
    link->trials.took[BR_LINE_IN] = link->trials.took[BR_LINE_OUT] = BRUIT_NEVER;
    link->wire = links->wire;
    link->slot = slot;
    link->purpose = (uint8_t)purpose;
    link->we_want = want != NULL;
    link->owes_want = true;
    links->items[links->count++] = link;
    br_link_enter(links, link, BR_LINK_OPENING);
    return link;
}

struct br_link *br_link_dial(struct br_links *links, uint32_t slot, enum br_link_purpose purpose)
{
    BR_ASSERT(slot != links->core->self);
    BR_ASSERT(br_view_is_live(&links->core->view, slot));
    struct br_link *link = br_link_new(links, slot, purpose);
    if (link == NULL)
        return NULL;
    link->is_dialled = true;
    link->meets_restart = br_process_is_restarting(links->core, slot);
    link->peer = br_core_addr(links->core, slot);
    if (purpose == BR_LINK_DATA)
        br_link_plan_invitation(links, link);
    return link;
}

/*
 * We give a watch link only one probe interval to open. Its failure is a hint for the detector, and would otherwise
 * come later than that of a probe.
 */
void br_link_enter(struct br_links *links, struct br_link *link, enum br_link_stage stage)
{
    const struct bruit_config *config = &links->core->config;
    BR_ASSERT(stage >= link->stage);
    bool is_dialling = stage == BR_LINK_OPENING && link->connection == BR_CONNECTION_DIALLING;
    bool is_hurried = link->purpose == BR_LINK_WATCH && is_dialling && config->probe_interval > 0;
    if (link->stage == BR_LINK_GREETING)
        link->round_trip = br_time_since(link->since, links->core->now);
    if (stage < BR_LINK_UP)
        link->since = links->core->now;
    link->stage = (uint8_t)stage;
    if (stage >= BR_LINK_CONFIRMING) {
        link->receipt_at = link->stall_at = link->invite_at = link->stagger_at = BRUIT_NEVER;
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
    struct br_link *older = br_links_find(links, link->slot, link->purpose, BR_LINK_UP);
    bool resumes = resume != NULL && older != NULL && resume->older == br_link_id(older);
    if (resume != NULL && link->is_dialled && !(resumes && older->is_superseded)) {
        br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ERESET); /* they resume a link that we have given up */
        return;
    }
    if (older == NULL)
        return;
    if (resumes) {
        br_link_move_channels(links, link, older, resume);
        if (!link->is_dialled)
            br_link_offer_resume(link, older);
    }
    if (older->stalled_since != BRUIT_NEVER && !older->is_retiring)
        BR_TRACE(&links->core->tracer, link_replaced, .node = br_core_name(links->core, link->slot));
    br_link_close(links, older, BR_LINK_END_ORDERLY, BRUIT_ERESET);
}

void br_link_confirm(struct br_links *links, struct br_link *link, const struct br_link_resume *resume)
{
    BR_ASSERT(link->stage == BR_LINK_CONFIRMING);
    replace_link(links, link, resume);
    if (link->stage != BR_LINK_CONFIRMING)
        return;
    if (link->is_invited && !link->has_crossed)
        BR_TRACE(&links->core->tracer, link_invited, .node = br_core_name(links->core, link->slot));
    if (!link->is_dialled)
        link->round_trip = br_time_since(link->since, links->core->now);
    link->stage = BR_LINK_UP;
    link->since = links->core->now;
    links->may_owe = true;
    br_link_review(links, link);
    BR_TRACE(&links->core->tracer, link_up, .node = br_core_name(links->core, link->slot),
             .purpose = purpose_text(link->purpose));
    links->listener->up(links->context, link);
}

void br_link_detach(struct br_links *links, struct br_link *link, enum br_link_stage stage, enum br_link_end end,
                    int error)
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
    bool has_other = br_links_find(links, report.slot, report.purpose, BR_LINK_OPENING) != NULL;
    struct br_link_want *want = has_other ? NULL : br_links_find_want(links, report.slot, report.purpose);
    if (want != NULL) {
        if (was_up && br_time_since(link->since, core->now) >= LINK_LASTING)
            want->failures = 0;
        br_links_plan_redial(links, want, error);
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
    if (!br_link_may_write(link))
        link->farewell = BR_BYE_NONE;
    br_link_detach(links, link, link->stage >= BR_LINK_CONFIRMING ? BR_LINK_CLOSING : BR_LINK_CLOSED, end, error);
}

static void close_as_idle(struct br_links *links, struct br_link *link)
{
    link->farewell = link->purpose == BR_LINK_DATA ? BR_BYE_IDLE : BR_BYE_PLAIN;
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

/* ---- time ---- */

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
        /*
         * If the member has restarted since it refused our dial, we report a timeout. The old error would tell the
         * modules that the new process refuses too.
         */
        bool is_error_current =
            link->dial_error != 0 && link->dial_incarnation == links->core->view.incarnation[link->slot];
        br_link_close(links, link, BR_LINK_END_ERROR, is_error_current ? link->dial_error : BRUIT_ETIMEOUT);
    }
}

static void tick_link(struct br_links *links, struct br_link *link)
{
    if (link->deadline <= links->core->now)
        expire_link(links, link);
    br_link_tick_stagger(links, link);
    if (link->stage == BR_LINK_UP)
        br_link_tick_stall(links, link);
    else
        br_link_tick_invitation(links, link);
}

static bruit_time deadline_of_link(const struct br_link *link)
{
    return br_time_min(br_time_min(link->deadline, link->invite_at),
                       br_time_min(br_time_min(link->receipt_at, link->stall_at), link->stagger_at));
}

static void find_links_deadline(struct br_links *links)
{
    links->deadline = BRUIT_NEVER;
    for (uint32_t i = 0; i < links->count; i++)
        links->deadline = br_time_min(links->deadline, deadline_of_link(links->items[i]));
    for (uint32_t i = 0; i < links->want_count; i++)
        links->deadline = br_time_min(links->deadline, links->wants[i].dial_at);
}

void br_link_cancel_timer(struct br_links *links, bruit_time *timer)
{
    bool is_first = *timer == links->deadline && *timer != BRUIT_NEVER;
    *timer = BRUIT_NEVER;
    if (is_first)
        find_links_deadline(links);
}

void br_links_tick(struct br_links *links)
{
    bruit_time now = links->core->now;
    if (links->deadline > now)
        return;
    for (uint32_t i = 0; i < links->count; i++)
        tick_link(links, links->items[i]);
    br_links_dial_wants(links);
    find_links_deadline(links);
}

/* ---- looking ---- */

bool br_links_describe(const struct br_links *links, size_t index, struct bruit_link *out)
{
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        if (link->stage != BR_LINK_UP || index-- > 0)
            continue;
        const struct br_link_want *want = br_links_find_want(links, link->slot, link->purpose);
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
        if (br_links_find(links, want->slot, want->purpose, BR_LINK_UP) != NULL || index-- > 0)
            continue;
        *out = (struct bruit_link){.node = want->slot,
                                   .is_watch = want->purpose == BR_LINK_WATCH,
                                   .failures = want->failures,
                                   .error = want->error};
        return true;
    }
    return false;
}
