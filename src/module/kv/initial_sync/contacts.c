/*
 * Whom a store asks while it catches up, and when it has asked enough.
 *
 * It pings its seeds first, and a round later all other peers, a part in each round. A seed that stays silent is waited
 * for as long as it lives: the others may be newcomers like us.
 *
 * A newcomer waits for each live member, because it may have the keys. If no member reaches all others, none could
 * found the cluster then. So a store that misses an answer *vouches*, in its own answers, for the peers that have
 * nothing more for it. Whoever then compares with that store has their keys too, and vouches for them in turn. Nobody
 * vouches for a complete store or a dead one, so no cluster is founded beside them (decision 0188).
 *
 * Newcomers also know only a part of the members, and records of unknown members are hidden. So a store that may have
 * its list of members from a newcomer takes that of its source too, before it counts as synced.
 */
#include "module/kv/initial_sync/contacts.h"

#include "base/array.h"
#include "base/check.h"

#define PINGS_A_ROUND 64
/* A peer counts as out of reach after so many pings. Gossip needs about that long to tell it that we exist. */
#define PINGS_MAX 5

struct br_kv_contact *br_kv_contact_of(struct br_kv *kv, bruit_node node)
{
    BR_ASSERT(br_kv_catchup_is_active(kv));
    struct br_kv_catchup *c = kv->catchup;
    struct br_kv_contact *contacts =
        br_array_reserve(kv->alloc, c->contacts, &c->contact_count, node + 1, sizeof *contacts);
    if (contacts == NULL)
        return NULL;
    c->contacts = contacts;
    return &c->contacts[node];
}

struct br_kv_contact br_kv_contact_peek(const struct br_kv *kv, bruit_node node)
{
    return node < kv->catchup->contact_count ? kv->catchup->contacts[node] : (struct br_kv_contact){0};
}

/*
 * May a source that lists so many members know some that we do not? If we have met a newcomer, our list may come
 * from it, and an equal count proves nothing: later joins may make up for the missing members. Once we have a
 * source's list, we ask again only for a higher count than before, because counts may differ for long.
 */
static bool may_source_know_more(const struct br_kv *kv, uint32_t members)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool lists_more = members > bruit_member_alive_count(bruit_host_engine(kv->host));
    return c->has_required_list ? lists_more && members > c->members_required : lists_more || c->has_met_newcomer;
}

/* A comparison with a peer that is no source withdraws our demand for a list. Otherwise we would wait for ever if
 * all sources ended before their list arrived. */
void br_kv_contacts_require_list(struct br_kv *kv, bool is_source)
{
    BR_ASSERT(br_kv_catchup_is_active(kv));
    struct br_kv_catchup *c = kv->catchup;
    uint32_t members = br_kv_contact_peek(kv, kv->sync.node).members;
    if (br_host_knows_only_rumours(kv->host)) /* this demand replaces an earlier one that is still open */
        c->has_required_list = false;
    bool is_required = br_host_awaits_state(kv->host) && is_source && may_source_know_more(kv, members);
    c->has_required_list |= is_required;
    c->members_required = is_required ? members : c->members_required;
    br_host_require_list(kv->host, is_required);
}

static bool is_silent_contact(struct br_kv_contact contact)
{
    return !contact.has_answered && contact.pings > PINGS_MAX;
}

/* Has the peer neither keys nor members that we lack, or is it out of reach? */
static bool is_exhausted(const struct br_kv *kv, const struct br_kv_contact *contact)
{
    if (contact->has_answered)
        return contact->is_compared && !contact->is_synced && !contact->has_source &&
               contact->members <= bruit_member_alive_count(bruit_host_engine(kv->host));
    if (contact->via != 0 && contact->is_compared)
        return true;
    return !br_kv_shares_doubt(kv, BR_KV_IN_DOUBT) && !contact->is_seed && contact->pings > PINGS_MAX;
}

/* We begin at a random peer, because an answer holds only some of the names. */
void br_kv_catchup_write_vouched(struct br_kv *kv, struct br_writer *w)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool is_stuck = c->held_until > br_kv_now(kv); /* the peer that holds us back may miss the answer of a seed */
    for (bruit_node node = 1; node < c->contact_count && !is_stuck; node++)
        is_stuck = is_silent_contact(c->contacts[node]);
    if (!is_stuck || c->contact_count == 0)
        return;
    uint64_t first = bruit_host_random_below(kv->host, c->contact_count);
    for (uint32_t i = 0; i < c->contact_count && br_writer_size(w) < BR_KV_VOUCHED_BYTES; i++) {
        bruit_node node = (bruit_node)((first + i) % c->contact_count);
        const struct br_kv_contact *contact = &c->contacts[node];
        if (contact->is_compared && (contact->has_answered || contact->via != 0) && is_exhausted(kv, contact) &&
            bruit_host_is_peer(kv->host, node)) {
            br_write_short(w, bruit_member_name(bruit_host_engine(kv->host), node));
            br_write_u8(w, contact->doubt);
        }
    }
}

/*
 * Only a comparison that begins after this answer is sure to bring the peer's keys. Its doubt can end here, but not
 * return, or stores would pass it round for ever. A later doubt is about a failed member, which we see ourselves.
 */
void br_kv_catchup_on_vouched(struct br_kv *kv, bruit_node from, bruit_node node, uint8_t doubt)
{
    struct br_kv_contact *contact = br_kv_contact_of(kv, node);
    if (contact == NULL || contact->has_answered || !br_kv_contact_peek(kv, from).has_answered)
        return;
    contact->doubt = doubt & (contact->via != 0 ? contact->doubt : BR_KV_DOUBTS);
    br_kv_obstacle_note_peer(kv, node, contact->doubt & BR_KV_HELD_BACK);
    bool is_settled = contact->via != 0 && (contact->is_compared || bruit_host_is_peer(kv->host, contact->via));
    if (is_settled || (kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.node == from))
        return;
    contact->via = from;
    kv->catchup->contacts[from].is_compared = false;
}

/* `has_answered` stays as it is: only a pong tells the peer's doubts. */
void br_kv_contacts_note_compared(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    (void)br_kv_contact_of(kv, kv->sync.node); /* without memory, we compare again */
    for (bruit_node node = 1; node < c->contact_count; node++)
        c->contacts[node].is_compared |= node == kv->sync.node || c->contacts[node].via == kv->sync.node;
}

bool br_kv_contacts_has_compared_any(const struct br_kv *kv)
{
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (br_kv_contact_peek(kv, node).is_compared)
            return true;
    return false;
}

bool br_kv_contacts_are_compared(const struct br_kv *kv)
{
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        struct br_kv_contact contact = br_kv_contact_peek(kv, node);
        if (!is_exhausted(kv, &contact))
            return false;
    }
    return br_kv_contacts_has_compared_any(kv);
}

bool br_kv_contacts_compare_next(struct br_kv *kv)
{
    BR_ASSERT(br_kv_catchup_is_active(kv));
    bool shares_doubt = false;
    bruit_node next = 0;
    uint64_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        const struct br_kv_contact *contact = br_kv_contact_of(kv, node);
        if (contact == NULL)
            continue;
        shares_doubt = shares_doubt || br_kv_shares_doubt(kv, contact->doubt);
        if (contact->has_answered && !contact->is_compared && !contact->is_synced && !contact->has_source &&
            bruit_host_random_below(kv->host, ++count) == 0)
            next = node;
    }
    /* The schedule may have drawn a peer out of reach, which would hold us up for half a minute. */
    bool is_in_vain = kv->sync.state == BR_KV_SYNC_DIGEST && is_silent_contact(br_kv_contact_peek(kv, kv->sync.node));
    if (next != 0 && (kv->sync.state == BR_KV_SYNC_IDLE || is_in_vain))
        br_kv_sync_with(kv, next);
    return !shares_doubt && br_kv_contacts_are_compared(kv);
}

void br_kv_contacts_ping_round(struct br_kv *kv)
{
    BR_ASSERT(br_kv_catchup_is_active(kv));
    struct br_kv_catchup *c = kv->catchup;
    uint32_t left = c->seeds_go_first ? 0 : PINGS_A_ROUND;
    bruit_node from = c->cursor;
    c->seeds_go_first = false;
    c->cursor = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        struct br_kv_contact *contact = br_kv_contact_of(kv, node);
        from = from == node ? 0 : from;
        if (contact == NULL || (!contact->is_seed && from != 0))
            continue;
        if (!contact->is_seed && left == 0) {
            c->cursor = c->cursor == 0 ? node : c->cursor;
            continue;
        }
        left -= !contact->is_seed;
        if (contact->pings <= PINGS_MAX)
            contact->pings++;
        br_kv_ping(kv, node);
    }
}
