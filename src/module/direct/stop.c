/*
 * The direct module's part of an orderly stop. We refuse further calls, let the program answer the requests that it has
 * taken, and wait until our calls and answers have reached the members that they are for.
 *
 * An answer has no reply of its own. So we count the pieces that we send to a member, and ask it to confirm that number
 * with a *mark*, which travels behind them on the link.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "module/direct/state.h"

/* What was sent so long ago on a link that is still up has arrived: a stalled link would have been replaced. */
#define DIRECT_SETTLED (10 * BRUIT_SECOND)

/* ---- requests that the program has taken ---- */

static void forget_expired_requests(struct br_direct *d, struct br_direct_peer *peer, bool only_first)
{
    BR_LIST_EACH_SAFE(item, &peer->unanswered) {
        if (BR_PARCEL_OF(item)->deadline <= bruit_host_now(d->host))
            br_parcel_free(d, BR_PARCEL_OF(item));
        else if (only_first)
            return;
    }
}

void br_direct_note_request(struct br_direct *d, struct br_direct_peer *peer, const struct br_parcel *call)
{
    BR_ASSERT(call->type == BR_DIRECT_REQUEST);
    forget_expired_requests(d, peer, true);
    if (peer->unanswered_added++ % 1024 == 1023) /* one with a long timeout must not shield the others for ever */
        forget_expired_requests(d, peer, false);
    struct br_parcel *note = br_parcel_new(d, BR_DIRECT_REQUEST, call->id, 0, br_bytes(NULL, 0));
    if (note == NULL) /* a stop does not wait for this answer */
        return;
    note->deadline = call->deadline;
    br_list_push_back(&peer->unanswered, &note->link);
}

void br_direct_note_answer(struct br_direct *d, struct br_direct_peer *peer, uint32_t id)
{
    BR_ASSERT(peer->reply_load.count > 0); /* the answer is queued */
    if (br_time_since(peer->sent_at, bruit_host_now(d->host)) >= DIRECT_SETTLED ||
        br_time_since(peer->answers_since, bruit_host_now(d->host)) >= DIRECT_SETTLED) {
        peer->answers = (uint32_t)peer->reply_load.count - 1;
        peer->answers_since = bruit_host_now(d->host);
    }
    peer->answers++;
    BR_LIST_EACH(item, &peer->unanswered)
        if (BR_PARCEL_OF(item)->id == id) {
            br_parcel_free(d, BR_PARCEL_OF(item));
            return;
        }
}

/* ---- marks ---- */

static bool send_mark(struct br_direct *d, const struct br_direct_peer *peer, enum br_direct_frame type,
                      uint32_t pieces)
{
    BR_ASSERT(type == BR_DIRECT_MARK || type == BR_DIRECT_ECHO);
    BR_ASSERT(!peer->is_self);
    uint8_t frame[5] = {(uint8_t)type};
    br_store_u32(frame + 1, pieces);
    return bruit_host_link_send(d->host, peer->node, br_bytes(frame, sizeof frame)) == 0;
}

void br_direct_take_mark(struct br_direct *d, struct br_direct_peer *peer, struct bruit_bytes frame)
{
    BR_ASSERT(frame.size > 0);
    BR_ASSERT(frame.data[0] == BR_DIRECT_MARK || frame.data[0] == BR_DIRECT_ECHO);
    if (frame.size < 5) {
        bruit_host_drop(d->host, BRUIT_DROP_MALFORMED);
    } else if (frame.data[0] == BR_DIRECT_MARK) {
        peer->their_mark = br_load_u32(frame.data + 1);
        peer->owes_echo = true;
    } else if (br_load_u32(frame.data + 1) == peer->marked) {
        peer->confirmed = peer->marked;
    }
}

void br_direct_send_echo(struct br_direct *d, struct br_direct_peer *peer)
{
    /* A member of 0.7 that stops waits for our echo only if it has had one, so an unasked one precedes our calls. */
    bool is_owed = peer->owes_echo || (!peer->has_echoed && !br_list_is_empty(&peer->queued));
    if (!is_owed || peer->is_self || !send_mark(d, peer, BR_DIRECT_ECHO, peer->their_mark))
        return;
    peer->owes_echo = false;
    peer->has_echoed = true;
}

/* A slow link may need longer than DIRECT_SETTLED for its queue, so during a stop only an echo counts. */
static bool is_all_confirmed(const struct br_direct *d, const struct br_direct_peer *peer)
{
    bruit_time now = d->is_stopping ? d->stop_began : bruit_host_now(d->host);
    return peer->confirmed == peer->pieces || br_time_since(peer->sent_at, now) >= DIRECT_SETTLED;
}

static uint64_t count_parcels(struct br_list *parcels)
{
    uint64_t count = 0;
    BR_LIST_EACH(item, parcels)
        count++;
    return count;
}

static uint64_t count_answers(const struct br_direct *d, struct br_direct_peer *peer)
{
    uint64_t sent = is_all_confirmed(d, peer) ? 0 : peer->answers;
    return count_parcels(&peer->unanswered) + (sent > peer->reply_load.count ? sent : peer->reply_load.count);
}

void br_direct_forget_answers(struct br_direct *d, struct br_direct_peer *peer)
{
    if (d->is_stopping)
        peer->dropped_answers += count_answers(d, peer);
    BR_LIST_EACH_SAFE(item, &peer->unanswered)
        br_parcel_free(d, BR_PARCEL_OF(item));
    peer->answers = 0;
    peer->marked = peer->confirmed = peer->pieces;
    peer->their_mark = 0;
    peer->owes_echo = peer->has_echoed = false;
}

/* A member that has ended, has left or restarts wants no answer any more. */
uint64_t br_direct_missed_answers(const struct br_direct *d, const struct br_direct_peer *peer)
{
    struct bruit_member member;
    if (peer->dropped_answers == 0 || bruit_member_get(bruit_host_engine(d->host), peer->node, &member) != 0)
        return 0;
    bool is_silent =
        member.state == BRUIT_DEAD && member.cause != BRUIT_CAUSE_CRASHED && member.cause != BRUIT_CAUSE_RESTARTED;
    return is_silent || bruit_host_is_staying(d->host, peer->node) ? peer->dropped_answers : 0;
}

/* ---- hooks ---- */

void br_direct_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_direct *d = self;
    BR_ASSERT(!d->is_stopping);
    (void)kind;
    d->is_stopping = true;
    d->stop_began = bruit_host_now(d->host);
    br_direct_refuse_inbox(d);
}

void br_direct_hand_over(void *self, struct bruit_handover *out)
{
    struct br_direct *d = self;
    BR_ASSERT(d->is_stopping);
    uint64_t held = d->dropped_answers;
    out->what = "direct messages and answers";
    out->count = d->dropped_answers;
    BR_LIST_EACH(item, &d->peers) {
        struct br_direct_peer *peer = BR_LIST_OF(item, struct br_direct_peer, link);
        forget_expired_requests(d, peer, false);
        if (peer->is_self)
            continue;
        bool is_all_sent = peer->reply_load.count == 0 && peer->call_out == NULL;
        if (is_all_sent && !is_all_confirmed(d, peer) && peer->marked != peer->pieces &&
            send_mark(d, peer, BR_DIRECT_MARK, peer->pieces))
            peer->marked = peer->pieces;
        /* A call that has arrived is no longer ours to lose, but its sender would like to hear how it ended. */
        bool are_calls_out = !peer->is_streaming && peer->call_out == NULL && is_all_confirmed(d, peer);
        uint64_t count =
            count_answers(d, peer) + count_parcels(&peer->queued) + (are_calls_out ? 0 : count_parcels(&peer->sent));
        held += count + br_direct_missed_answers(d, peer);
        if (!bruit_host_is_staying(d->host, peer->node)) /* it restarts, or its port refuses */
            continue;
        out->count += count + br_direct_missed_answers(d, peer);
        out->progress += (uint64_t)peer->pieces + peer->confirmed + peer->call_load.count;
        out->is_waiting |= count > 0 || peer->call_load.count > 0 || !is_all_confirmed(d, peer);
    }
    bruit_host_note_held(d->host, held, out->what);
}
