/*
 * The state of the topic module (docs/internals/decisions/0025-topics.md). The module uses the public headers, the
 * containers of base/, and the trials of lines in module/host.h.
 *
 * Members stand on four rings, and have a *session* with their neighbours on each. A *feed* is the stream of one
 * publisher on one topic. It numbers its messages, and a member takes only the next piece, which removes
 * duplicates, keeps the order and reveals gaps. For each feed one neighbour is the *parent* and pushes pieces; the
 * others announce how far they are. Nothing is queued for a neighbour: an *edge* holds its position in the kept
 * messages, and frames are written when its link has room.
 *
 *     module.c         hooks, timers, publishing
 *     rings.c          chooses neighbours
 *     session.c        hellos, and losses that have no feed
 *     anti_entropy.c   finds what the rings have not brought
 *     feed.c           admits and forgets feeds
 *     forgotten.c      what remains of forgotten feeds
 *     receive.c        takes announcements (*haves*) and pieces
 *     validation.c     messages that wait for the program's validation
 *     log.c            kept messages and back-pressure
 *     read.c           readers
 *     tree.c           chooses parents; gaps
 *     route.c          near and far neighbours; one entry into each zone
 *     send.c           what each neighbour is owed
 *     shutdown.c       graceful shutdown: flushes our messages
 *     final_counts.c   graceful shutdown: our final counts, in datagrams
 *     stopped_peers.c  gaps for what is lost with a neighbour that shuts down
 *     report.c         lists and counters
 *     verify.c         the whole-structure check
 *
 * Times are signed, and count from the start of this engine: a message may be older than that.
 *
 * A message is *born* when it is published. A *verdict* is the program's validation result. A *stall* is a pause
 * of this process. In a graceful shutdown, an *heir* is a neighbour that stays and receives our messages.
 */
#ifndef BR_MODULE_TOPIC_STATE_H
#define BR_MODULE_TOPIC_STATE_H

#include "base/list.h"
#include "base/ring.h"
#include "module/set/set.h"
#include "module/topic/wire.h"

#define BR_TOPIC_MS INT64_C(1000000)
#define BR_TOPIC_SECOND (1000 * BR_TOPIC_MS)
#define BR_TOPIC_NEVER INT64_MAX

#define BR_TOPIC_SIDES 8 /* two on each ring */
#define BR_TOPIC_NEAR 3  /* candidates on each side: the neighbour, and two for detours */
/* Eight neighbours; the rest is for detours, visits, and members whose view differs from ours. */
#define BR_TOPIC_PEERS_MAX 24
#define BR_TOPIC_NO_PARENT UINT8_MAX
#define BR_TOPIC_WARNINGS_MAX BR_TOPIC_SIDES

/* A message or a gap. The log owns it; before that, its feed does. */
struct br_topic_entry {
    struct br_topic_feed *feed; /* NULL for BRUIT_GAP_UNKNOWN */
    uint64_t number;
    uint64_t lost;
    uint64_t cursor; /* while it waits for a verdict: the ticket */
    int64_t born;    /* of a gap: that of the newest message that it stands for */
    int64_t arrived;
    int64_t stalled;  /* our total time in pauses (br_topic.stalled) when the entry was made */
    int64_t followed; /* the feed's `followed` when the entry came into the log */
    uint32_t size;
    bruit_node source; /* the neighbour that sent its last piece */
    uint8_t gap;       /* enum bruit_gap */
    uint8_t verdict;   /* enum bruit_topic_verdict */
    bool needs_verdict;
    bool is_untaken; /* ours, and not yet sent to any neighbour */
    uint8_t data[];
};

/* A topic. */
struct br_topic_subject {
    struct br_set_head item; /* the key is the name */
    struct br_list feeds;
    struct br_topic_feed *own;
    uint64_t messages;
    uint64_t bytes;
    uint64_t lost;
    bool is_checked;
};

struct br_topic_publisher {
    struct br_set_head item; /* the key is the name */
    uint64_t life;           /* the run ID of the process that published last */
    int64_t born;            /* when it did so */
    uint32_t feeds;
    uint32_t admitted; /* how many of its feeds are admitted */
};

/* One feed and one neighbour. */
struct br_topic_edge {
    struct br_list turn; /* in the neighbour's `turns`, while we may owe it a frame */
    uint64_t offer;      /* the position that the neighbour has */
    uint64_t floor;      /* the position from which the neighbour keeps messages */
    int64_t lost_born;   /* when the message before `floor` was born */
    uint64_t from;       /* PUSH: the position up to which we have sent. NEXT: the one in its request */
    uint64_t told;       /* the position that we have announced */
    uint32_t cost;       /* of the neighbour's route */
    uint8_t mode;        /* enum br_topic_mode: what the neighbour has asked of us */
    bool is_named;       /* the neighbour knows the feed's names */
    bool owes_have;
    bool owes_ask;
    bool owes_decline;
    bool has_failed; /* the neighbour was slow or declined; we do not adopt it until it sends again */
    bool is_spoiled; /* the neighbour sent the message that the program has rejected */
    bool is_refused; /* the neighbour, or a member before it, refused the message before `floor` */
    bool has_missed; /* the neighbour has a gap in the place of the newest message that it offers */
};

/* A neighbour that shuts down has said how far a feed goes, and that it may hold the only full copy. */
struct br_topic_last {
    uint64_t number;     /* of the feed's last message; 0: no neighbour has said so */
    bruit_node sender;   /* 0: its process is known to have ended */
    int64_t heard_at;    /* when we last had a session with the sender */
    int64_t quiet_since; /* since when the sender is gone, and no neighbour is ahead of us */
};

/* Counts in two periods, from which a sliding mean follows. */
struct br_topic_meter {
    int64_t period;
    uint64_t messages[2]; /* this period, and the one before */
    uint64_t bytes[2];
};

struct br_topic_feed {
    struct br_set_head item; /* the key is the ID, big-endian */
    uint64_t id;
    uint64_t life;
    struct br_topic_subject *subject;
    struct br_topic_publisher *publisher;
    struct br_list in_subject;

    uint64_t head;                  /* messages that readers have got or missed */
    struct br_ring kept;            /* struct br_topic_entry *: the messages up to `head`, without holes */
    struct br_ring waiting;         /* likewise: whole messages after `head`; the first awaits validation */
    struct br_topic_entry *partial; /* the incomplete message that follows `waiting`, or NULL */
    uint32_t pieces;                /* that `partial` has so far */
    uint32_t entries;               /* in the log */
    uint64_t evicted;               /* the cursor of the newest one that has left the log */
    int64_t born;                   /* of the newest message that we know of */
    int64_t latest_born;            /* `born`, if our pauses since then were really jumps of the clock */
    uint64_t newest;                /* the number of that message, unless the feed is our own */
    int64_t newest_born;            /* the earliest estimate of its birth, where `born` is the latest */
    int64_t newest_stalled;         /* pauses of upstream members, which `newest_born` counts and `born` does not */
    int64_t logged_born;            /* of the last entry that has come into the log */
    int64_t followed;               /* the latest subscription of a BRUIT_TOPIC_NEWEST reader that got an old entry */
    int64_t sent_at;                /* when we last gave a piece to a link */
    int64_t lost_born;              /* of the newest one that is not kept, at the latest: see br_topic_on_stall() */
    struct br_topic_meter meter;

    struct br_list in_changed; /* neighbours may not know our position */
    struct br_list in_watched; /* we are behind, or have a partial message */
    int64_t due;               /* of the next review */
    int64_t behind_since;
    int64_t wait_since; /* since when we wait for `goal` from this parent */
    uint64_t goal;      /* a position that a neighbour has announced; 0 if we are not behind */
    int64_t progress_at;
    int64_t hope_at;    /* when a neighbour that may yet get our next piece last moved towards it */
    int64_t held_until; /* we take no parent before this time */
    uint32_t room_due;  /* nor before a message of this size fits; 0: any */
    uint8_t parent;     /* index of a peer, or BR_TOPIC_NO_PARENT */
    uint8_t switches;   /* of parents, since we last reached a goal */
    int64_t bulk_at;    /* when the last large message began */
    int64_t bulk_since; /* when the limit on the number of children began */
    uint64_t bulk_end;  /* that limit counts the children that have not reached this position */
    uint64_t rejected;  /* the number of a message that the program has rejected */
    uint64_t rejected_hash;
    uint64_t dropped; /* the last whole message that we dropped together with a rejected one */

    int64_t adopted_at;   /* when we took the parent */
    int64_t toll;         /* what a far parent adds to the cost of our route; see route.h */
    uint32_t cost;        /* of the route by which the last piece came */
    uint64_t dearer_from; /* our position when that cost last rose */

    uint64_t skipped; /* the number of the last message in our latest gap */
    uint64_t held;    /* the messages that some neighbour is known to have had */
    uint64_t owed;    /* we flush, and no heir has the messages up to this one; or 0 */
    uint32_t counted; /* by bit, the peers whom a datagram has told that we may hold the only copy */
    struct br_topic_last last;

    bool is_own;
    bool is_admitted; /* it counts towards feeds_max */
    bool is_refused;
    bool skipped_as_refused; /* the reason of our last gap */
    bool follows_gap;        /* we took the parent at a gap, and have not caught up since */
    bool has_readers;        /* readers have had a message or a gap of it */
    bool is_last_told;       /* we have told a neighbour that nobody else may have all of it */
    bool has_sought_heir;    /* we flush, and have asked all neighbours to say when they have all of it */
    bool is_handed_over;     /* we flush, and an heir has had all of it */
    bool has_refetched;      /* we have asked a sender of the rejected message for it again */
    struct br_topic_edge edges[BR_TOPIC_PEERS_MAX];
};

/* How far we had come in a feed that we forgot after its idle hour. The fields are those of the feed. */
struct br_topic_bookmark {
    uint64_t id;
    uint64_t head; /* 0: the bookmark is used up */
    int64_t lost_born;
    bool has_readers;
    bool ends_in_gap; /* `skipped` was the head */
    bool skipped_as_refused;
};

/* How far a forgotten feed went. */
struct br_topic_mark {
    uint64_t id;
    uint64_t head;
    int64_t born;    /* of its newest message */
    int64_t stalled; /* our total time in pauses (br_topic.stalled) when the mark was made */
};

/* How far a session has come. session.c has the transitions. */
enum br_topic_session {
    BR_TOPIC_SESSION_DOWN,    /* no link is up */
    BR_TOPIC_SESSION_LINKED,  /* no hello has passed */
    BR_TOPIC_SESSION_GREETED, /* our hello is sent, and we wait for theirs */
    BR_TOPIC_SESSION_HEARD,   /* their hello has come, and we owe ours */
    BR_TOPIC_SESSION_MUTUAL,  /* both hellos have passed */
};

/* A member with which we have or want a session. */
struct br_topic_peer {
    bruit_node node;      /* 0: the slot is free */
    struct br_list turns; /* of edges */
    int64_t piece_at;     /* when a piece of any feed last came */
    int64_t greet_at;     /* when we greet again, unless its hello has come; 0: never */
    int64_t round_trip;   /* the shortest that we have seen since the session opened */
    int64_t slow_until;   /* until then, a cheaper route does not make the member our parent */
    int64_t since;        /* when the session opened or closed; before that, when we took the slot */
    uint64_t visit;       /* the number of our visit to the member; 0: none */
    uint64_t zone;        /* br_topic_zone_of() */
    enum br_topic_session session;
    bool we_want;
    bool they_want;
    bool owes_hello;
    bool is_blocked;  /* the link is full */
    bool has_failed;  /* we cannot reach the member, or it has no room */
    bool lacks_feed;  /* the member lacks a feed that we have room for, because some member refused it */
    bool was_heard;   /* a hello of it has come, in this session or an earlier one */
    bool is_stopping; /* these two are from its last hello */
    bool says_heir;
};

/* How far the datagrams with our final counts have come. */
struct br_topic_counts {
    int64_t due; /* of the next pass */
    uint32_t passes;
    uint32_t sent;
    uint32_t feed;         /* the place of the next feed in this pass */
    uint8_t peer;          /* the peer that gets it */
    bool warns;            /* we have warned the neighbours that not all counts may arrive */
    uint32_t warned_looks; /* calls of br_topic_send_counts() since `warns` changed; 0: it never has */
};

struct br_topic_stop {
    bool is_on;
    bool had_heir;
    int64_t began_at;
    int64_t moved_at; /* when `progress` last changed */
    uint64_t progress;
    uint32_t children_max; /* of each feed that we owe; 0: any number */
    uint32_t passed_over;  /* members that stop too */
    uint32_t refusals;     /* by members that stay, but have no room for us yet */
    struct br_topic_counts counts;
};

/* A place on a ring, or a distance: one number of 128 bits. */
struct br_topic_key {
    uint64_t zone;
    uint64_t member;
};

struct br_topic_near {
    struct br_topic_key distance;
    bruit_node node; /* 0: none */
};

/* A member outside our sessions has announced a message that we lack. */
struct br_topic_lead {
    uint64_t feed;
    uint64_t number;
    int64_t heard_at;
    bruit_node node; /* 0: none has */
};

enum br_topic_timer {
    BR_TOPIC_TIMER_RINGS,
    BR_TOPIC_TIMER_REVIEW,
    BR_TOPIC_TIMER_ANNOUNCE,
    BR_TOPIC_TIMER_EXPIRE,
    BR_TOPIC_TIMER_FORGET,
    BR_TOPIC_TIMER_BACKLOG,
    BR_TOPIC_TIMER_NOTICE,
    BR_TOPIC_TIMER_LAST,
    BR_TOPIC_TIMER_COMPARE,
    BR_TOPIC_TIMER_RETRY, /* of what failed for lack of memory */
    BR_TOPIC_TIMERS,
};

/* Which topics a checked name stands for. It may be checked in both ways, which end apart. */
enum br_topic_scope { BR_TOPIC_SCOPE_PREFIX = 1, BR_TOPIC_SCOPE_EXACT = 2 };

struct br_topic_prefix {
    uint8_t scopes; /* bits of enum br_topic_scope; at least one */
    uint8_t size;
    uint8_t data[BRUIT_TOPIC_NAME_MAX];
};

struct br_topic {
    struct bruit_host *host;
    struct br_alloc alloc; /* draws on bruit_host_resize() */
    bruit_time started;
    uint64_t life;
    int64_t keep_time;
    size_t keep_bytes;
    int64_t timers[BR_TOPIC_TIMERS];
    int64_t deadline;               /* no timer is earlier */
    struct bruit_topic_stats stats; /* also holds feeds_max, feeds_in_use, kept_bytes and backlog_bytes */
    uint8_t events_armed;           /* by bit, from BRUIT_EVENT_TOPIC on: the program waits for the event */
    uint8_t events_owed;
    bool is_leaving; /* we leave, and the flush has ended */
    struct br_topic_stop stop;
    struct br_topic_last warnings[BR_TOPIC_WARNINGS_MAX]; /* of neighbours that stop; `number` is 1 while one stands */
    int64_t relied_until; /* until then, we may hold the only copy of what a stopped neighbour flushed */

    /* log.c */
    struct br_ring log;     /* struct br_topic_entry * */
    uint64_t origin;        /* the cursor before our first entry */
    uint64_t evicted;       /* the cursor before the oldest entry */
    uint64_t evicted_blind; /* the newest evicted cursor that no feed's `evicted` records */
    size_t pending_bytes;   /* of entries that are not in the log yet */
    uint32_t pending;       /* their number; the log has room for them */
    int64_t short_at;       /* when a message last found no room among the pending entries */
    uint64_t written_off;   /* messages up to this cursor are no backlog */
    int64_t backlog_moved_at;
    int64_t stalled; /* for how long this process has been paused in all, jumps of its clock included */

    /* read.c */
    struct {
        uint64_t first; /* the first result of bruit_topic_newest(), or 0 */
        int64_t since;  /* bruit_topic_next() skips the messages that were born earlier */
        bool replays;   /* some cursor has asked for old messages, so none are skipped */
    } bare;

    /* validation.c */
    struct br_ring tickets; /* struct br_topic_entry *, or NULL once it is judged */
    uint64_t ticket_first;
    uint64_t ticket_next; /* the first one that the program has not seen */
    struct br_topic_prefix *checks;
    uint32_t check_count;
    uint32_t check_capacity;

    /* feed.c */
    struct br_set feeds;
    struct br_set subjects;
    struct br_set publishers;
    int64_t swept_at; /* when a search for room last found none */
    int64_t refusal_traced_at;
    int64_t refused_at;        /* when a feed last found no room */
    struct br_ring *bookmarks; /* struct br_topic_bookmark; ours, and NULL until the first */

    /* forgotten.c */
    struct br_ring forgotten;     /* struct br_topic_mark, of the feeds that we forgot last */
    struct br_topic_mark horizon; /* of the forgotten feed with the newest message */
    int64_t unmarked_until;       /* the newest birth among the marks that have left the ring */

    /* tree.c, send.c */
    struct br_list changed;
    struct br_list watched;
    int64_t outran_at; /* when a child last needed a message that we had dropped for lack of memory */

    /* session.c */
    struct br_topic_peer *peers; /* BR_TOPIC_PEERS_MAX, from the first session on */
    uint8_t peer_end;            /* no slot from here on has been used */
    bool has_horizon;            /* a feed has been forgotten, so `horizon` is set */
    bool has_notice;
    bool owes_notice_gap;
    int64_t notice;        /* messages of unknown feeds that were born up to this time may be missing */
    int64_t notice_covers; /* when we report its gap, which covers no later message; 0 without a gap */

    /* anti_entropy.c */
    struct br_topic_lead lead;
    bruit_node compared; /* the last member that we have asked in turn */

    /* rings.c */
    uint64_t visits; /* that we have begun */
    struct br_topic_near near[BR_TOPIC_SIDES][BR_TOPIC_NEAR];
    bruit_node nearest[BR_TOPIC_SIDES]; /* when we last chose neighbours */
    struct br_topic_key own_keys[BR_TOPIC_SIDES / 2];
    uint64_t zone;        /* our own */
    bruit_node unreached; /* a neighbour that gives us no session; or 0 */
    int64_t alarm_until;  /* until then, some member has such a neighbour; or 0 */
    bool has_rings;
    bool are_rings_stale;
    int64_t awake_until; /* we keep our sessions until then, even without feeds */
    uint8_t *lacks;      /* by node: the member has links, but not this module */
    uint32_t lacks_capacity;
};

/* A session is *open* once the member's hello has come. Only then do frames about feeds pass. */
static inline bool br_topic_is_open(const struct br_topic_peer *peer)
{
    return peer->session == BR_TOPIC_SESSION_HEARD || peer->session == BR_TOPIC_SESSION_MUTUAL;
}

static inline int64_t br_topic_now(const struct br_topic *t)
{
    return (int64_t)(bruit_host_now(t->host) - t->started);
}

static inline int64_t br_topic_later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static inline int64_t br_topic_earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* The entry at `index` of a ring of entries; NULL past the end. */
static inline struct br_topic_entry *br_topic_entry_at(const struct br_ring *ring, uint32_t index)
{
    struct br_topic_entry *const *slot = (struct br_topic_entry *const *)br_ring_at(ring, index);
    return slot == NULL ? NULL : *slot;
}

/* The same on every machine, so that simulations agree: 80 bytes for an entry's head, and its places in two rings. */
static inline size_t br_topic_entry_cost(uint32_t size)
{
    return 80 + (size_t)size;
}

/* The time from which an entry ages. A gap that we have found ourselves is news, however old its messages are. */
static inline int64_t br_topic_entry_time(const struct br_topic_entry *entry)
{
    return entry->gap == BRUIT_GAP_NONE || entry->gap == BRUIT_GAP_IGNORED ? entry->born : entry->arrived;
}

static inline struct br_topic_feed *br_topic_feed_at(const struct br_topic *t, uint32_t place)
{
    return (struct br_topic_feed *)t->feeds.items[place];
}

/* The position up to which we have a feed. */
static inline uint64_t br_topic_got(const struct br_topic_feed *feed)
{
    return br_topic_position(feed->head + feed->waiting.count, feed->pieces);
}

/* The positions between which we can send it. */
static inline uint64_t br_topic_floor(const struct br_topic_feed *feed)
{
    return br_topic_position(feed->head - feed->kept.count, 0);
}

static inline uint64_t br_topic_offer(const struct br_topic_feed *feed)
{
    bool passes = feed->partial != NULL && feed->waiting.count == 0 && !feed->partial->needs_verdict;
    return br_topic_position(feed->head, passes ? feed->pieces : 0);
}

/* How far two members' estimates of one time may differ. An age in a frame omits the frame's own transit time, and
 * clocks drift. */
static inline int64_t br_topic_slack(const struct br_topic *t, int64_t time)
{
    return BR_TOPIC_SECOND + (br_topic_now(t) - time) / 256;
}

/* Was this surely before our start? Then we owe readers no gap for it. */
static inline bool br_topic_is_before_start(const struct br_topic *t, int64_t time)
{
    return time < -br_topic_now(t) / 8;
}

#endif
