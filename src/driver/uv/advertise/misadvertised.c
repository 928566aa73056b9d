/*
 * Finds out that the others cannot use the advertised address, and says so; see advertise.h. It changes nothing.
 *
 * A member that is listed at our address is usually our predecessor under another name, so only the sender of a join
 * counts. Restarts and pauses cause accusations too, so a warning takes two without a ping between them.
 */
#include "driver/uv/advertise.h"

#include "base/text.h"
#include "codec/addr.h"

#include <bruit/seeds.h>
#include <bruit/status.h>

static bool is_same_endpoint(const struct bruit_addr *a, const struct bruit_addr *b)
{
    return a->port == b->port && br_addr_same_host(a, b);
}

/* Returns the name of another member that is listed at `addr`, or no bytes. */
static struct bruit_bytes find_member_at(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct bruit_member member;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 && !member.is_self && is_same_endpoint(&member.addr, addr))
            return member.name;
    /* The view forgets a failed member after 30 s, and the operator asks later than that. */
    struct bruit_status_member known;
    for (size_t position = 0; bruit_status_next(engine, &position, &known);)
        if (known.status == BRUIT_STATUS_FAILED && is_same_endpoint(&known.addr, addr))
            return known.name;
    return (struct bruit_bytes){NULL, 0};
}

/* Members on one host share its addresses. So another port than ours is a sign only while nobody reaches us. */
static bool is_claim_wrong(const struct br_address_watch *watch, const struct br_candidate *candidates, size_t count,
                           const struct bruit_addr *claimed, bool is_unreached)
{
    bool is_our_port = claimed->port == watch->bind.port && br_addr_is_unspecified(&watch->bind);
    return is_same_endpoint(claimed, &watch->advertised) ||
           ((is_our_port || is_unreached) && br_candidates_find(candidates, count, claimed) != NULL);
}

static void describe_fault(struct br_text *out, const struct br_address_watch *watch, const struct bruit_engine *engine,
                           const struct br_candidate *candidates, size_t count)
{
    struct bruit_addr peer, claimed;
    struct bruit_bytes claimant = {NULL, 0};
    bool is_unreached =
        bruit_address_evidence(engine, &peer, &claimed) && br_candidates_find(candidates, count, &peer) == NULL;
    if (claimed.size != 0 && is_claim_wrong(watch, candidates, count, &claimed, is_unreached))
        claimant = find_member_at(engine, &claimed);
    if (claimant.size == 0 && !is_unreached)
        return;
    const struct br_candidate *own = br_candidates_find(candidates, count, &watch->advertised);
    const struct br_candidate *route = br_candidates_route(candidates, count, &peer);
    if (claimant.size > 0) {
        br_text_escaped(out, claimant);
        br_text_string(out, " advertises ");
        br_text_addr(out, &claimed);
        br_text_string(out, ", which is an address of this host");
    }
    if (own == NULL || route == NULL || route->is_loopback || route->interface == own->interface)
        return;
    char own_ip[BRUIT_ADDR_TEXT_MAX], route_ip[BRUIT_ADDR_TEXT_MAX], sentence[320];
    (void)br_addr_format_ip(&own->addr, own_ip);
    (void)br_addr_format_ip(&route->addr, route_ip);
    (void)snprintf(sentence, sizeof sentence,
                   "%sthis member advertises %s of %s, but reaches the cluster from %s of %s",
                   claimant.size > 0 ? "; " : "", own_ip, own->name, route_ip, route->name); /* fits */
    br_text_string(out, sentence);
}

void br_address_watch_diagnose(struct br_address_watch *watch, struct bruit_engine *engine)
{
    struct br_candidate candidates[BR_CANDIDATES_MAX];
    struct bruit_addr peer, claimed;
    struct br_text text;
    bool was_told = watch->fault[0] != 0;
    br_text_init(&text, watch->fault, sizeof watch->fault);
    if (bruit_address_evidence(engine, &peer, &claimed) || claimed.size != 0)
        describe_fault(&text, watch, engine, candidates, br_candidates_list(candidates));
    (void)br_text_end(&text); /* Cut is fine. */
    if (watch->fault[0] != 0 && !was_told)
        bruit_address_warn(engine, bruit_text(watch->fault));
}
