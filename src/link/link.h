/*
 * Links: connections between two members that stay open (docs/internals/decisions/0023-links.md).
 *
 * A *watch link* is idle; its end is a hint for the failure detector. A *data link* carries the messages of
 * modules, each in a channel of its own. Two members have at most one link of each purpose. A member that *wants*
 * one dials it, and dials again after a pause if it ends. A link that neither side wants is closed, at once if
 * another needs its place.
 *
 *     we dial     OPENING -> GREETING -> CONFIRMING -> UP -> CLOSING -> CLOSED
 *     they dial                          CONFIRMING -> UP -> CLOSING -> CLOSED
 *
 * A link is up with the other side's first record, which a replayed hello cannot produce. A side that closes on
 * purpose first says "bye". So an end without it comes from the kernel, or from something on the way.
 *
 * A data link that stops delivering is *stalled*, and a newer link replaces it. Channels that *resume* move to the
 * newer link with all that the other side has not read, so their modules notice nothing. A dial for a data link that
 * does not get through *invites* the member to dial.
 *
 * Timers: each stage before UP; the rest of a link that nobody wants; the bye; the pause of each want; the receipt that
 * we owe; the one that we wait for; the next invitation; the want that staggers a watch link.
 *
 *     table.c     the stages and their timers                        wants.c     what we want, and when we dial
 *     stream.c    what the driver reports, and is told               greeting.c  the hellos
 *     traffic.c   channels, credit, and the records that we send     wire.c      the bytes
 *     receive.c   the records that we read
 *     stall.c     receipts, and the replacement of stalled links     invite.c    invitations
 *     stagger.c   when kernels probe the watch links                 verify.c    the whole-structure check
 *     trial.c     whether the line under a link is thin
 *
 * connection.h has the state of the talk with the driver, which streams and tunnels use too.
 */
#ifndef BR_LINK_LINK_H
#define BR_LINK_LINK_H

#include "codec/frame.h"
#include "link/connection.h"
#include "link/wire.h"
#include "member/line.h"
#include "member/send.h"
#include "member/traits.h"

#include <bruit/module.h>

/* Watch links that we accept. A ring needs two; the others cover views that differ while a cluster forms. */
#define BR_LINKS_WATCHERS_MAX 16
/* Half the period of keepalive; see stagger.c. */
#define BR_LINK_STAGGER (500 * BRUIT_MILLISECOND)
/* Connections in any stage. */
#define BR_LINKS_MAX (2 * BRUIT_LINKS_MAX + 2 * BR_LINKS_WATCHERS_MAX)

enum br_link_stage {
    BR_LINK_OPENING,
    BR_LINK_GREETING,   /* our hello goes out, and theirs comes */
    BR_LINK_CONFIRMING, /* the first record comes */
    BR_LINK_UP,
    BR_LINK_CLOSING, /* the last bytes go out; the listener knows of the end */
    BR_LINK_CLOSED,  /* the driver has to be told */
};

/* How a link has ended. */
enum br_link_end {
    BR_LINK_END_ORDERLY, /* we have said bye, or one side has refused or replaced the link */
    BR_LINK_END_BYE,     /* the other side has said bye */
    BR_LINK_END_RESTART, /* the other side is about to restart */
    BR_LINK_END_FIN,     /* it was up, and was closed without a bye */
    BR_LINK_END_ERROR,   /* reset, refused by the kernel, timed out, or broken by what came */
};

/* When the receipt for a record is due. A record has the greatest haste of its frames. */
enum br_link_haste {
    BR_LINK_NO_RECEIPT,
    BR_LINK_UNHURRIED,
    BR_LINK_SOON,
    BR_LINK_AT_ONCE,
};

/* Whether our next record must have a receipt, even with nothing else to send. An ASKING one asks for theirs. */
enum br_link_receipt { BR_RECEIPT_NOT_DUE, BR_RECEIPT_DUE, BR_RECEIPT_ASKING };

/* The byte of the bye with which we close a link. NONE: the other side would not read one, or we have written it. */
enum br_link_farewell { BR_BYE_PLAIN, BR_BYE_RESTART, BR_BYE_IDLE, BR_BYE_NONE };

struct br_channel {
    struct br_link_run *first; /* the frames to send */
    struct br_link_run *last;
    struct br_link_run *sent_first; /* of a channel that resumes: the frames without a receipt */
    struct br_link_run *sent_last;
    size_t queued;       /* the bytes to send */
    size_t unreceipted;  /* the bytes from `sent_first` on */
    uint32_t credit;     /* bytes that we may send */
    uint32_t consumed;   /* bytes that have come since our last credit */
    struct br_buffer in; /* the pieces of the message that is coming */
    size_t in_size;
    bruit_time in_since; /* when its first piece came */
    bool is_blocked;     /* a send was refused, so the listener waits for room */
    bool is_paused;
};

/* See trial.c. The arrays are by enum br_line_way. */
struct br_link_trials {
    bruit_time took[2];  /* 0: the line is wide; BRUIT_NEVER: no trial has ended */
    bruit_time until[2]; /* we begin no trial before this time */
    bruit_time first_at; /* when the first record of their pair came */
    uint32_t record;     /* our record whose receipt shows that they know no trials, unless one comes first; or 0 */
    uint16_t users;      /* by bit: the channels that hear of results */
    uint8_t owed;        /* by bit: the steps to send */
    bool is_understood;  /* a frame of a trial has come */
};

struct br_link {
    const struct br_wire *wire; /* that of the links, or inside TLS one without keys */
    struct bruit_addr peer;
    bruit_time deadline;
    bruit_time since;      /* when it came up; before that, when its stage began */
    bruit_time round_trip; /* from our hello to their answer */
    bruit_time heard_at;   /* when its latest bytes came */
    bruit_time receipt_at; /* when we send a receipt; this and the next three are BRUIT_NEVER if unused */
    bruit_time stall_at;   /* when silence makes us dial a replacement */
    bruit_time stalled_since;
    bruit_time invite_at;
    bruit_time owed_since; /* with `receipt_at`: when the first data came that has no receipt yet */
    bruit_time idle_since; /* of a watch link that we want: when the last want passed, in either direction */
    bruit_time stagger_at; /* when we repeat our want, or BRUIT_NEVER */
    uint64_t bytes_in;
    uint64_t bytes_out;
    struct br_link_cipher sending;
    struct br_link_cipher receiving;
    struct br_buffer in; /* a hello or a record that is incomplete */
    size_t in_size;
    bruit_time in_since; /* when the first byte of that record came */
    struct br_link_trials trials;
    struct br_frame_reader *answer;     /* GREETING: reads their hello */
    struct br_frame out;                /* our hello, or one record */
    struct br_channel *channels;        /* by our numbers, up to links.channel_count; NULL without common ones */
    uint32_t number;                    /* of the stream */
    uint32_t slot;                      /* of the member; 0 from CLOSING on */
    uint32_t awaited;                   /* how many of our records they must have read */
    uint32_t awaited_soon;              /* the same without the unhurried ones at the end */
    uint32_t receipted;                 /* how many of our records they have confirmed */
    int dial_error;                     /* the kernel has ended our dial, and we wait for an invited member */
    uint32_t dial_incarnation;          /* the member's, when our dial ended */
    enum br_connection connection;      /* what the driver knows of the stream */
    struct br_link_resume resume;       /* our first frame, in place of the want; none if `older` is 0 */
    uint16_t common;                    /* by bit: our channels that they have too */
    uint16_t resumed;                   /* by bit: those that continue from an older link */
    uint8_t invitations;                /* that this dial has sent */
    uint8_t ours[BR_LINK_CHANNELS_MAX]; /* by their number of a channel: ours + 1, or 0 */
    uint8_t bye[BR_LINK_BYE_SIZE_MAX];  /* the last record; `out.bytes` then points here */
    uint8_t turn;                       /* the channel that sends next */
    uint8_t purpose;                    /* enum br_link_purpose */
    uint8_t stage;                      /* enum br_link_stage */
    uint8_t farewell;                   /* enum br_link_farewell */
    uint8_t receipt;                    /* enum br_link_receipt */
    bool is_dialled;                    /* by us */
    bool we_want;
    bool they_want;
    bool owes_want;
    bool has_failed;    /* a record could not be written */
    bool is_superseded; /* we have told them how far we read this link, and use it no more */
    bool is_invited;    /* we dial because they have asked us to */
    /*
     * The peer's own dial reached us while we dialled. So when this link comes up, we do not log that the peer could
     * not dial us, even if it had asked us to dial.
     */
    bool has_crossed;
    bool owes_invitation;
    bool meets_restart; /* we dialled a member that had announced a restart, so a failure says nothing of the path */
    bool is_retiring;   /* we replace the link only for its outdated TLS, so we log no stall */
};

struct br_link_want {
    bruit_time dial_at; /* BRUIT_NEVER while a link exists */
    uint32_t slot;
    uint32_t failures; /* attempts and short-lived links since the last lasting one */
    int error;         /* of the last of them */
    uint16_t users;    /* by bit: the channels that want it; 1 for a watch link */
    uint8_t purpose;
};

/* What is known of a link that has ended or did not open. */
struct br_link_report {
    uint32_t slot;
    enum br_link_purpose purpose;
    enum br_link_end end;
    int error;
    bruit_time age;    /* how long it was up */
    uint16_t channels; /* by bit: those that were told that it is up, or that want it */
    bool was_up;
};

/* These functions are called during inputs. They may call all functions below. */
struct br_link_listener {
    void (*up)(void *context, const struct br_link *link);
    void (*down)(void *context, const struct br_link_report *report);
    void (*message)(void *context, uint32_t slot, unsigned channel, struct bruit_bytes message);
    void (*writable)(void *context, uint32_t slot, unsigned channel);
    /* Returns a stream number that is not in use. */
    uint32_t (*number)(void *context);
    /* Counts and logs what a peer did wrong. */
    void (*drop)(void *context, const struct bruit_addr *from, enum bruit_drop reason);
    /* Do we reach this member only through others? */
    bool (*is_indirect)(void *context, uint32_t slot);
};

struct br_links {
    struct br_core *core;
    const struct br_wire *wire;
    struct br_scratch *scratch;
    const struct br_link_listener *listener;
    void *context;
    struct br_rng rng;
    bruit_time deadline; /* no timer is earlier */
    struct br_link **items;
    uint32_t count;
    uint32_t capacity;
    struct br_link_want *wants;
    uint32_t want_count;
    uint32_t want_capacity;
    const char *names[BR_LINK_CHANNELS_MAX]; /* NULL: no channel has this number */
    uint32_t message_max[BR_LINK_CHANNELS_MAX];
    uint16_t resuming;     /* by bit: the channels that move to the link that replaces theirs */
    uint8_t channel_count; /* the highest number + 1 */
    bool may_owe;          /* the driver may have to be told something */
    bool may_invite;       /* an invitation may be owed */
};

/* ---- table.c ---- */

void br_links_init(struct br_links *links, struct br_core *core, const struct br_wire *wire, struct br_scratch *scratch,
                   const struct br_link_listener *listener, void *context);
void br_links_fini(struct br_links *links);

/* Adds a channel before the first link. `name` must outlive `links`. */
void br_links_add_channel(struct br_links *links, unsigned channel, const char *name, uint32_t message_max,
                          bool resumes);

/* `user` wants a link with a live member. Returns 0, BRUIT_EFULL or BRUIT_ENOMEM. */
int br_links_want(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user);
/* Returns whether `user` wanted it. */
bool br_links_release(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user);

/* Our want of such a link, or NULL. */
struct br_link_want *br_links_find_want(const struct br_links *links, uint32_t slot, unsigned purpose);
/* The link with this member that is up, or NULL. */
struct br_link *br_links_find_up(const struct br_links *links, uint32_t slot, enum br_link_purpose purpose);
/* The link on this stream, or NULL. */
struct br_link *br_links_find_stream(const struct br_links *links, uint32_t number);

/* Dials a replacement for a link that is up, unless one is on its way. */
void br_link_renew(struct br_links *links, struct br_link *link);
/* Closes a link with a bye. A side that wants the link dials again. */
void br_link_retire(struct br_links *links, struct br_link *link);

/* An obstacle may be gone, so we dial at once for each failed want. Returns the member of one of them, or 0. */
uint32_t br_links_redial_all(struct br_links *links);

/* The member is dead or has left: ends its links and wants. */
void br_links_forget(struct br_links *links, uint32_t slot);
/* Ends all links and wants of one purpose. */
void br_links_end_all(struct br_links *links, enum br_link_purpose purpose, bool says_restart);

/* What the driver reports; see <bruit/engine.h>. */
void br_link_opened(struct br_links *links, struct br_link *link, bool offers_tls); /* in our hello: offer.h */
void br_link_sent(struct br_links *links, struct br_link *link);
void br_link_received(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);
void br_link_closed(struct br_links *links, struct br_link *link, int error);
bool br_links_next_op(struct br_links *links, struct bruit_stream_op *out);

void br_links_tick(struct br_links *links);

/* See bruit_link_get(). */
bool br_links_describe(const struct br_links *links, size_t index, struct bruit_link *out);
/* ---- verify.c ---- */

void br_links_verify(const struct br_links *links);

/* ---- greeting.c ---- */

/* The member that has sent this hello; 0 for a stranger, or for a second holder of a member's name. */
uint32_t br_link_dialler(const struct br_core *core, const struct br_link_hello *hello);

/*
 * A stream has brought a hello. Returns 0: the stream now belongs to the links, which answer. After BRUIT_EFULL or
 * BRUIT_ENOMEM the caller closes it.
 */
int br_links_accept(struct br_links *links, uint32_t number, const struct bruit_addr *peer,
                    const struct br_link_hello *hello, const struct br_wire *wire);

/* ---- stall.c ---- */

/* A firewall may have forgotten our connections. Finds out which data links still deliver. */
void br_links_check_all(struct br_links *links);
/* The same for the data link with one member, if it is up. */
void br_links_check_member(struct br_links *links, uint32_t slot);

/* ---- trial.c ---- */

/* See br_host_try_line(). */
void br_link_try(struct br_links *links, struct br_link *link, unsigned channel, enum br_line_way way);

/* ---- invite.c ---- */

/* The next datagram to send, while `may_invite`. br_links_write_invitation() encodes it. */
bool br_links_next_invitation(struct br_links *links, struct br_send *out);
void br_links_write_invitation(const struct br_links *links, const struct br_send *send, struct br_writer *w);
/* `body` follows the type byte of a datagram's message. */
void br_links_take_invitation(struct br_links *links, struct bruit_bytes body);

/* ---- traffic.c ---- */

/* See bruit_host_link_send() and bruit_host_link_pause(). The link is up and has the channel. */
int br_link_send(struct br_links *links, struct br_link *link, unsigned channel, struct bruit_bytes message,
                 enum br_link_haste haste, size_t queue_max);
void br_link_pause(struct br_links *links, struct br_link *link, unsigned channel, bool is_paused);

#endif
