/* The topic module's hooks, timers, events and options, and publishing; see state.h. */
#include "base/check.h"
#include "base/siphash.h"
#include "module/topic/parts.h"

#include <bruit/tls.h>

#define TOPIC_KEEP_TIME_MAX (1800 * BRUIT_SECOND)
#define TOPIC_KEEP_BYTES_MIN 65536
#define TOPIC_FEEDS_MAX 1048576
#define TOPIC_FORGOTTEN_MAX 1024
#define TOPIC_EVENT_COUNT 3

/* ---- timers and events ---- */

void br_topic_set_timer(struct br_topic *t, enum br_topic_timer timer, int64_t time)
{
    time = br_topic_later(time, br_topic_now(t));
    if (time < t->timers[timer])
        t->timers[timer] = time;
    if (time < t->deadline)
        t->deadline = time;
}

static uint8_t topic_event_bit(uint32_t event)
{
    BR_ASSERT(event - BRUIT_EVENT_TOPIC < TOPIC_EVENT_COUNT);
    return (uint8_t)(1u << (event - BRUIT_EVENT_TOPIC));
}

void br_topic_arm(struct br_topic *t, uint32_t event)
{
    t->events_armed |= topic_event_bit(event);
}

void br_topic_emit(struct br_topic *t, uint32_t event)
{
    uint8_t bit = topic_event_bit(event);
    if (!(t->events_armed & bit))
        return;
    if (bruit_host_emit(t->host, &(struct bruit_event){.type = event}) == 0) {
        t->events_armed &= (uint8_t)~bit;
        return;
    }
    t->events_owed |= bit;
    br_topic_set_timer(t, BR_TOPIC_TIMER_RETRY, br_topic_now(t) + 100 * BR_TOPIC_MS);
}

static void retry_topic_outputs(struct br_topic *t)
{
    uint8_t owed = t->events_owed;
    t->events_owed = 0;
    for (uint32_t event = BRUIT_EVENT_TOPIC; event < BRUIT_EVENT_TOPIC + TOPIC_EVENT_COUNT; event++)
        if (owed & topic_event_bit(event))
            br_topic_emit(t, event);
    for (uint8_t i = 0; i < t->peer_end; i++)
        t->peers[i].is_blocked = false;
}

static void run_topic_timer(struct br_topic *t, enum br_topic_timer timer)
{
    switch (timer) {
    case BR_TOPIC_TIMER_RINGS: br_topic_choose_neighbours(t); break;
    case BR_TOPIC_TIMER_REVIEW: br_topic_review_due(t); break;
    case BR_TOPIC_TIMER_ANNOUNCE: br_topic_announce(t); break;
    case BR_TOPIC_TIMER_EXPIRE:
        br_topic_validations_expire(t);
        br_topic_log_expire(t);
        break;
    case BR_TOPIC_TIMER_FORGET: br_topic_feeds_forget(t); break;
    case BR_TOPIC_TIMER_BACKLOG: (void)br_topic_holds_back(t); break;
    case BR_TOPIC_TIMER_NOTICE: br_topic_report_notice(t); break;
    case BR_TOPIC_TIMER_LAST: br_topic_review_lasts(t); break;
    case BR_TOPIC_TIMER_COMPARE: br_topic_compare(t); break;
    case BR_TOPIC_TIMER_RETRY: retry_topic_outputs(t); break;
    case BR_TOPIC_TIMERS: break;
    }
}

static bruit_time topic_deadline(const void *self)
{
    const struct br_topic *t = self;
    return t->deadline == BR_TOPIC_NEVER ? BRUIT_NEVER : t->started + (bruit_time)t->deadline;
}

static void topic_on_time(void *self)
{
    struct br_topic *t = self;
    for (unsigned i = 0; i < BR_TOPIC_TIMERS; i++) {
        if (t->timers[i] > br_topic_now(t))
            continue;
        t->timers[i] = BR_TOPIC_NEVER;
        run_topic_timer(t, (enum br_topic_timer)i);
    }
    br_topic_flush(t);
    t->deadline = BR_TOPIC_NEVER;
    for (unsigned i = 0; i < BR_TOPIC_TIMERS; i++)
        t->deadline = t->timers[i] < t->deadline ? t->timers[i] : t->deadline;
}

/* ---- leaving ---- */

static bool topic_on_leave(void *self)
{
    ((struct br_topic *)self)->is_leaving = true;
    return false;
}

/* ---- links ---- */

static void topic_on_link_message(void *self, bruit_node from, struct bruit_bytes message)
{
    struct br_topic *t = self;
    struct br_topic_frame frame;
    const struct br_topic_peer *peer = br_topic_peer_find(t, from);
    t->stats.bytes_in += message.size;
    if (!br_topic_frame_decode(&frame, message))
        bruit_host_drop(t->host, BRUIT_DROP_MALFORMED);
    else if (frame.type == BR_TOPIC_HELLO)
        br_topic_take_hello(t, from, &frame.hello);
    else if (frame.type == BR_TOPIC_MARKS)
        br_topic_take_marks(t, frame.marks);
    else if (frame.type < BR_TOPIC_MARKS && peer != NULL && br_topic_is_open(peer)) /* else its session has ended */
        br_topic_receive(t, (uint8_t)(peer - t->peers), &frame);
    br_topic_flush(t);
}

static void topic_on_link_up(void *self, bruit_node node)
{
    struct br_topic *t = self;
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    if (!t->stop.is_on) /* while we stop, `lacks` also marks the members that stop too */
        br_topic_set_lacks(t, node, false);
    if (peer != NULL && peer->session == BR_TOPIC_SESSION_DOWN)
        br_topic_session_enter(peer, BR_TOPIC_SESSION_LINKED);
    br_topic_visit_if_stranded(t, node); /* a slow dial may have outlasted its visit */
    br_topic_flush(t);
}

static void topic_on_link_down(void *self, bruit_node node, int error)
{
    struct br_topic *t = self;
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    if (peer == NULL)
        return;
    if (error == BRUIT_ENOENT)
        br_topic_set_lacks(t, node, true);
    peer->has_failed |= peer->session == BR_TOPIC_SESSION_DOWN;
    br_topic_peer_reset(t, peer);
    br_topic_session_enter(peer, BR_TOPIC_SESSION_DOWN);
    br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, br_topic_now(t) + 10 * BR_TOPIC_MS);
    br_topic_flush(t);
}

static void topic_on_link_writable(void *self, bruit_node node)
{
    struct br_topic_peer *peer = br_topic_peer_find(self, node);
    if (peer != NULL)
        peer->is_blocked = false;
    br_topic_flush(self);
}

/*
 * We lower the round trip by the acks of probes. A link that opened on a busy host has measured too much, and we
 * would take a near neighbour for a far one.
 */
static void topic_on_ack(void *self, bruit_node node, bruit_time rtt, struct bruit_bytes payload)
{
    struct br_topic_peer *peer = br_topic_peer_find(self, node);
    (void)payload;
    if (peer != NULL)
        peer->round_trip = br_topic_earlier(peer->round_trip, (int64_t)rtt);
}

/* ---- start and end ---- */

static void *resize_for_topics(void *host, void *old, size_t old_size, size_t new_size)
{
    return bruit_host_resize(host, old, old_size, new_size);
}

/* Mixes in our name and the time, because a program may give the same random seed to all members, or to every
 * start. */
static uint64_t draw_unique(struct br_topic *t)
{
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    uint8_t key[16];
    br_store_u64(key, bruit_host_random(t->host));
    br_store_u64(key + 8, bruit_host_now(t->host));
    uint64_t id = br_siphash24(key, bruit_member_name(engine, bruit_member_self(engine)));
    return id + (id == 0); /* the feed 0 stands for a warning */
}

static void apply_topic_options(struct br_topic *t, const struct bruit_topic_options *options)
{
    size_t share = bruit_host_config(t->host)->memory_max / 4;
    t->keep_time = (int64_t)options->keep_time;
    t->keep_bytes = share != 0 && share < options->keep_bytes ? share : options->keep_bytes;
    t->stats.feeds_max = options->feeds_max;
}

static int topic_init(void *self, struct bruit_host *host)
{
    struct br_topic *t = self;
    struct bruit_topic_options options;
    t->host = host;
    t->started = bruit_host_now(host);
    t->deadline = BR_TOPIC_NEVER;
    for (unsigned i = 0; i < BR_TOPIC_TIMERS; i++)
        t->timers[i] = BR_TOPIC_NEVER;
    t->swept_at = t->short_at = t->refused_at = t->outran_at = -BR_TOPIC_AGE_MAX;
    t->unmarked_until = INT64_MIN;
    br_alloc_init(&t->alloc, &(struct bruit_env){.resize = resize_for_topics, .context = host}, 0);
    br_ring_init(&t->log, &t->alloc, sizeof(struct br_topic_entry *), UINT32_MAX / 2);
    br_ring_init(&t->tickets, &t->alloc, sizeof(struct br_topic_entry *), UINT32_C(1) << 22);
    br_ring_init(&t->forgotten, &t->alloc, sizeof(struct br_topic_mark), TOPIC_FORGOTTEN_MAX);
    br_set_init(&t->feeds, &t->alloc, bruit_host_random(host));
    br_set_init(&t->subjects, &t->alloc, bruit_host_random(host));
    br_set_init(&t->publishers, &t->alloc, bruit_host_random(host));
    br_list_init(&t->changed);
    br_list_init(&t->watched);
    t->origin = t->evicted = (bruit_host_random(host) + t->started) % (BR_TOPIC_NUMBER_MAX / 2) + 1;
    t->ticket_first = 1;
    br_topic_arm(t, BRUIT_EVENT_TOPIC);
    br_topic_arm(t, BRUIT_EVENT_TOPIC_UNCHECKED);
    bruit_topic_options_default(&options);
    apply_topic_options(t, &options);
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_link_message = topic_on_link_message,
                                                        .on_stop = br_topic_on_stop,
                                                        .on_flush = br_topic_on_flush,
                                                        .on_uplink = br_topic_ask_uplink,
                                                        .hand_over = br_topic_hand_over,
                                                        .on_stall = br_topic_on_stall,
                                                        .on_process = br_topic_on_process,
                                                        .on_link_up = topic_on_link_up,
                                                        .on_link_down = topic_on_link_down,
                                                        .on_link_writable = topic_on_link_writable});
}

static void topic_fini(void *self)
{
    struct br_topic *t = self;
    br_topic_log_fini(t);
    while (t->feeds.count > 0)
        br_topic_feed_free(t, br_topic_feed_at(t, 0));
    br_set_fini(&t->feeds);
    br_set_fini(&t->subjects);
    br_set_fini(&t->publishers);
    br_ring_fini(&t->tickets);
    br_ring_fini(&t->forgotten);
    if (t->bookmarks != NULL)
        br_ring_fini(t->bookmarks);
    br_alloc_free(&t->alloc, t->bookmarks, sizeof *t->bookmarks);
    br_alloc_free(&t->alloc, t->checks, t->check_capacity * sizeof *t->checks);
    br_alloc_free(&t->alloc, t->peers, BR_TOPIC_PEERS_MAX * sizeof *t->peers);
    br_alloc_free(&t->alloc, t->lacks, t->lacks_capacity);
    BR_ASSERT(t->alloc.in_use == 0);
}

static const uint8_t topic_message_types[] = {BR_TOPIC_COUNTS};

const struct bruit_module bruit_topic_module = {
    .struct_size = sizeof bruit_topic_module,
    .name = "topic",
    .state_size = sizeof(struct br_topic),
    .message_types = topic_message_types,
    .message_type_count = sizeof topic_message_types,
    .init = topic_init,
    .fini = topic_fini,
    .on_member = br_topic_on_member,
    .on_message = br_topic_take_counts,
    .on_ack = topic_on_ack,
    .deadline = topic_deadline,
    .on_time = topic_on_time,
    .on_leave = topic_on_leave,
};

/* ---- requests ---- */

void bruit_topic_options_default(struct bruit_topic_options *options)
{
    *options = (struct bruit_topic_options){
        .struct_size = sizeof *options, .keep_time = 120 * BRUIT_SECOND, .keep_bytes = 33554432, .feeds_max = 4096};
}

int bruit_topic_configure(struct bruit_engine *engine, const struct bruit_topic_options *options)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    if (t == NULL)
        return BRUIT_ENOENT;
    if (options == NULL || options->struct_size != sizeof *options || options->keep_time < BRUIT_SECOND ||
        options->keep_time > TOPIC_KEEP_TIME_MAX || options->keep_bytes < TOPIC_KEEP_BYTES_MIN ||
        options->feeds_max == 0 || options->feeds_max > TOPIC_FEEDS_MAX)
        return BRUIT_EINVAL;
    apply_topic_options(t, options);
    return 0;
}

size_t bruit_topic_keep_bytes(const struct bruit_engine *engine)
{
    const struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    return t != NULL ? t->keep_bytes : 0;
}

static int obtain_own_feed(struct br_topic *t, struct bruit_bytes topic, struct br_topic_feed **out)
{
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    const struct br_topic_subject *subject = br_set_find(&t->subjects, topic);
    if (subject != NULL && subject->own != NULL) {
        *out = subject->own;
        return 0;
    }
    if (t->life == 0)
        t->life = draw_unique(t) | 1;
    struct br_topic_frame names = {
        .life = t->life, .publisher = bruit_member_name(engine, bruit_member_self(engine)), .topic = topic};
    do
        names.feed = draw_unique(t);
    while (br_topic_feed_find(t, names.feed) != NULL);
    int status = br_topic_feed_new(t, &names, br_topic_now(t), out);
    if (status == 0) {
        (*out)->is_own = true;
        (*out)->subject->own = *out;
    }
    return status;
}

static int publish_on_feed(struct br_topic *t, struct br_topic_feed *feed, struct bruit_bytes payload)
{
    if (!br_topic_feed_admit(t, feed))
        return BRUIT_EBUSY;
    struct br_topic_entry *entry = br_topic_entry_new(t, feed, (uint32_t)payload.size);
    if (entry == NULL)
        return BRUIT_ENOMEM;
    if (payload.size > 0)
        memcpy(entry->data, payload.data, payload.size);
    br_topic_feed_touch(feed, entry->born);
    br_topic_begin_message(t, feed, entry->size);
    br_topic_deliver(t, entry);
    return 0;
}

int bruit_topic_publish(struct bruit_engine *engine, struct bruit_bytes topic, struct bruit_bytes payload,
                        bruit_time now)
{
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    struct br_topic_feed *feed = NULL;
    uint8_t name[BRUIT_TOPIC_NAME_MAX];
    if (t == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(t->host, now);
    if (topic.size == 0 || topic.size > BRUIT_TOPIC_NAME_MAX)
        return BRUIT_EINVAL;
    if (payload.size > BRUIT_TOPIC_MESSAGE_MAX)
        return BRUIT_ETOOBIG;
    if (t->stop.is_on)
        return BRUIT_ECLOSED;
    if (bruit_tls_is_revoked(engine))
        return BRUIT_EREVOKED;
    if (br_topic_holds_back(t)) {
        t->stats.held_back++;
        return BRUIT_EFULL;
    }
    /* We copy the name, because it may point into a feed that is freed to make room. */
    int status = obtain_own_feed(t, br_bytes(memcpy(name, topic.data, topic.size), topic.size), &feed);
    if (status == 0 && (status = publish_on_feed(t, feed, payload)) != 0 && feed->head == 0)
        br_topic_feed_free(t, feed);
    br_topic_flush(t);
    return status;
}

const char *bruit_topic_strerror(int code)
{
    switch (code) {
    case BRUIT_EFULL:
        return "the backlog of messages that no neighbour has taken is full (4 MiB, or half of keep_bytes): "
               "wait, or publish less";
    case BRUIT_EBUSY:
        return "no room for another feed: each pair of publisher and topic takes one of feeds_max (default "
               "4096); use fewer topics, or raise the limit";
    case BRUIT_EINVAL: return "the name of a topic must have 1 to 255 bytes";
    case BRUIT_ETOOBIG: return "a message may have at most 8 MiB (8388608 bytes): split it";
    case BRUIT_ENOENT: return "this member has no topic module: add bruit_topic_module to its modules";
    default: return bruit_strerror(code);
    }
}
