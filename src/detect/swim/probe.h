/*
 * The prober: pings one member after the other, in rounds of random order (SWIM: Das et al. 2002, sections 3.1 and 4.3;
 * Lifeguard 4.1; docs/spec/wire/memberlist.md 7.1, 7.2, 7.4 and 7.5).
 *
 * There is one probe at a time. Its ping is sent, and an ack is waited for until the probe timeout. Then relays are
 * asked to ping the member for us, and we may ping it over a stream. Without any answer by the end of the probe
 * interval, which is longer when our local health is bad (awareness.h), the member is to be suspected.
 *
 * Timers: the next tick, at which a probe begins; when relays are asked; the end of the probe. A probe's time starts
 * when its ping is really sent, so that a slow driver accuses nobody, and the next tick comes one interval after that.
 * Ticks that fall into a probe are skipped, but not one at its very end.
 *
 * Probes have even sequence numbers and relayed pings (answer.h) odd ones, so that an ack never fits both.
 */
#ifndef BR_DETECT_SWIM_PROBE_H
#define BR_DETECT_SWIM_PROBE_H

#include "base/rng.h"
#include "detect/swim/awareness.h"
#include "member/core.h"
#include "member/send.h"

/* The maximum of config.indirect_checks. */
#define BR_PROBE_RELAYS_MAX 16

enum br_probe_stage {
    BR_PROBE_IDLE,
    BR_PROBE_OWED,   /* the ping has not been pulled yet */
    BR_PROBE_TAKEN,  /* it has, and br_probe_sent() is still to come */
    BR_PROBE_DIRECT, /* an ack to the ping is waited for */
    BR_PROBE_ASKED,  /* so are those through relays and over a stream */
};

enum br_probe_event {
    BR_PROBE_NOTHING,     /* all is done: wait for the deadline */
    BR_PROBE_ROUND_ENDED, /* reap, call br_probe_round_begin(), tick again */
    BR_PROBE_NO_PATH,     /* in an uplink tree, `slot` has not answered, which is no evidence; tick again */
    BR_PROBE_FAILED,      /* read `verdict` and suspect that member, then tick again */
};

/* Why a member is to be suspected. */
struct br_probe_verdict {
    uint32_t slot;
    uint32_t incarnation; /* as known when the probe began */
    bruit_time waited;
    uint32_t relays;
    uint32_t nacks;
    bool is_held; /* its kernel has accepted our stream, so its host runs */
};

struct br_probe {
    struct br_core *core;
    struct br_awareness *awareness;
    struct br_rng rng;
    struct br_probe_verdict verdict; /* valid after BR_PROBE_FAILED until the next call */
    bruit_time next_tick;
    bruit_time scaled;    /* the length of this probe */
    bruit_time sent;      /* when the ping went out */
    bruit_time ask_at;    /* when the relays are asked */
    bruit_time deadline;  /* when it is judged; when it is given up, if it has not been sent by then */
    uint32_t index;       /* of the next one in view.order */
    uint32_t considered;  /* members looked at in this tick, since the round began */
    uint32_t strict_left; /* how many of the next probes are strict */
    uint32_t seq;
    uint32_t name; /* the target's, held while a probe runs */
    uint32_t slot;
    uint32_t incarnation;
    uint32_t relays[BR_PROBE_RELAYS_MAX];
    uint32_t relays_failed; /* by bit: this relay could not be asked */
    uint32_t relays_nack;   /* by bit: a nack is expected of it */
    uint8_t stage;          /* enum br_probe_stage */
    uint8_t relay_count;
    uint8_t relays_taken; /* how far the pulls have come */
    uint8_t nacks;
    bool is_strict;     /* sends failed in a recent probe too: a send error now counts as a lost datagram */
    bool searching;     /* this tick has not found its target yet */
    bool direct_failed; /* the ping could not be sent to the target */
    bool stream_ping_wanted; /* see br_probe_next_stream */
    bool is_stream_open;
    bool stalled;            /* we were, since the ping was sent: its round trip means nothing */
};

/* `awareness` must outlive it. Ticks begin within one interval from `now`, at random; none if the interval is 0. */
void br_probe_init(struct br_probe *p, struct br_core *core, struct br_awareness *awareness, bruit_time now);
void br_probe_fini(struct br_probe *p);

bruit_time br_probe_deadline(const struct br_probe *p);

/* Has the ping to `slot` had no answer in time, so that the next tick asks the relays? */
static inline bool br_probe_is_late(const struct br_probe *p, bruit_time now)
{
    return p->stage == BR_PROBE_DIRECT && now >= p->ask_at;
}

/* Does what is due at `now`. Call it until it returns BR_PROBE_NOTHING. */
enum br_probe_event br_probe_tick(struct br_probe *p, bruit_time now);

/* Puts the members into a new random order and starts the round at the first. */
void br_probe_round_begin(struct br_probe *p);

/*
 * The next message to send: BR_SEND_PING or BR_SEND_INDIRECT; false when there is none. Call br_probe_sent() once the
 * datagram of a ping was handed to the driver; otherwise the probe ends without consequence.
 */
bool br_probe_next(struct br_probe *p, struct br_send *send);
void br_probe_sent(struct br_probe *p, uint32_t seq, bruit_time now);

/*
 * The ping over a stream that is due, at most one for each probe; false when there is none. Report its result as soon
 * as it is known; after `until` it does not count.
 */
bool br_probe_next_stream(struct br_probe *p, uint32_t *seq, uint32_t *slot, bruit_time *until);
void br_probe_stream_opened(struct br_probe *p, uint32_t seq);
/* A process answers on that stream, though not yet with the ack. If the probe fails, the cause is no hang. */
void br_probe_stream_answers(struct br_probe *p, uint32_t seq);
void br_probe_stream_result(struct br_probe *p, uint32_t seq, bool ok, bruit_time now);

/*
 * An ack came. False: it is not for the present probe. `*slot` is the member that answered, and `*rtt` the round trip,
 * or 0 when it means nothing: the ack was late or came through a relay, or we were stalled.
 */
bool br_probe_ack(struct br_probe *p, uint32_t seq, bruit_time now, uint32_t *slot, bruit_time *rtt);

/* A nack came. False: no nack is expected. */
bool br_probe_nack(struct br_probe *p, uint32_t seq);

/*
 * A message of br_probe_next(), with its kind, seq and token, could not be sent. If the target of a ping is unreachable
 * (BRUIT_EUNREACHABLE), relays are asked at once; with any other error the probe ends without consequence. Only an
 * isolated error is excused in this way: a member that cannot send at all must find out that it is cut off.
 */
void br_probe_send_failed(struct br_probe *p, enum br_send_kind kind, uint32_t seq, uint32_t token, int error,
                          bruit_time now);

/* We were stalled for `gap`: the target has that much more time to answer. */
void br_probe_delay(struct br_probe *p, bruit_time gap);

#endif
