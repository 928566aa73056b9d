/*
 * What holds back a store that catches up (catchup.c), and how it says why.
 *
 * An empty store is *held back* while it or a peer has an obstacle (module/search.h). Neither time nor other newcomers
 * end its wait then: if it were ready, a rolling update would go on and end the members that have the state.
 * A peer that has given up and has no obstacle *accepts* it, and then the wait of 30 s applies.
 */
#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"
#include "module/kv/initial_sync/contacts.h"
#include "module/kv_hidden.h"
#include "module/search.h"

/* How long a peer's BR_KV_HELD_BACK holds us back. The peer repeats it in each round, but is silent while it
 * restarts. */
#define HELD_PEER_TIME (30 * BRUIT_SECOND)
/* If the store of a seed is silent for so long, we hold other newcomers back. They might give up before we are
 * overdue, and would then accept us. */
#define SEED_STORE_TIME (2 * BRUIT_SECOND)
#define HELD_WARNING_INTERVAL (60 * BRUIT_SECOND)

#define NO_SERVER "it has met no other server, but bootstrap_expect is above 1: 1 lets it run alone"
#define NO_SEED                                                                                                       \
    "it reaches none of its seeds, and is no seed itself: start a seed, or check the seeds' addresses, the route to " \
    "the addresses that they advertise, and the firewall"

/* Does the disk say that the store has been complete, among other members? Then its cluster had no keys. */
static bool has_served_cluster(const struct br_kv *kv)
{
    return br_kv_is_last_member(kv) ||
           (kv->is_loaded && kv->catchup->search != BR_KV_SEARCH_NONE && !kv->catchup->was_incomplete);
}

/* Stores that have failed before any has answered us do not count as met: we may have no route to their addresses. */
static bool has_met_nobody(const struct br_kv *kv)
{
    return !br_host_has_met_anybody(kv->host) ||
           (!kv->catchup->has_any_answer && !br_kv_knows_others(kv) && (br_kv_doubt_flags(kv) & BR_KV_LOST_SOURCE));
}

static bool awaits_founder(const struct br_kv *kv)
{
    return br_kv_catchup_is_awaited(kv) && has_met_nobody(kv) && !has_served_cluster(kv) &&
           br_host_leaves_founding_to_seeds(kv->host);
}

/* Once our store serves, only a recent obstacle counts. Otherwise one old refusal by a seed would make us hold
 * newcomers back for ever. */
static struct br_obstacle own_obstacle(const struct br_kv *kv)
{
    struct br_obstacle own =
        br_kv_catchup_is_awaited(kv) ? br_host_lasting_obstacle(kv->host) : br_host_obstacle(kv->host);
    if (!kv->catchup->needs_server && !awaits_founder(kv))
        return own;
    if (own.until <= br_kv_now(kv))
        own = (struct br_obstacle){.why = br_bytes_string(kv->catchup->needs_server ? NO_SERVER : NO_SEED)};
    own.until = BRUIT_NEVER;
    return own;
}

/*
 * Does the store lack the state of its cluster? A disk that has never been complete counts as empty: it may hold
 * only what clients wrote meanwhile. That does not apply if it is incomplete for lack of room, because all stores
 * of the cluster may be as full, and none could end our wait.
 */
static bool has_no_state(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    return c->is_ignorant || (c->was_incomplete && kv->disk.marked_limit == 0 && br_kv_is_newcomer(kv));
}

bool br_kv_prolong_wait(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL || !br_kv_catchup_is_awaited(kv) || !has_no_state(kv))
        return false;
    bruit_host_input(kv->host, now);
    br_kv_catchup_on_progress(kv);
    return true;
}

static bool heeds_obstacles(const struct br_kv *kv)
{
    return (kv->catchup->acceptor == 0 || kv->catchup->needs_server) && has_no_state(kv);
}

bool br_kv_obstacle_stands(const struct br_kv *kv)
{
    return has_no_state(kv) && br_time_max(own_obstacle(kv).until, kv->catchup->held_until) > br_kv_now(kv);
}

/*
 * A seed may answer at a public address, and advertise one to which we have no route. Its members then fail in our
 * view, and return with the next join, so at times we list none of them. The seed's answers show that they still run.
 * A seed for which a peer vouches is merely in another part of the network.
 */
static bool find_unreached_seed(const struct br_kv *kv, struct br_answering_seed *seed)
{
    if (!heeds_obstacles(kv) || kv->catchup->source != 0)
        return false;
    for (uint32_t position = 0; br_host_next_answering_seed(kv->host, &position, seed);) {
        struct br_kv_contact contact = br_kv_contact_peek(kv, seed->node);
        if (seed->node == 0 ? kv->catchup->has_lost_store
                            : bruit_host_is_peer(kv->host, seed->node) && !contact.has_answered && contact.via == 0)
            return true;
    }
    return false;
}

bool br_kv_obstacle_is_at_seed(const struct br_kv *kv)
{
    return find_unreached_seed(kv, &(struct br_answering_seed){0});
}

/* Until the usual wait is over, the seed's store may only be slow. */
static bool is_held_at_seed(const struct br_kv *kv)
{
    return br_kv_catchup_is_awaited(kv) && kv->catchup->give_up_at <= br_kv_now(kv) && br_kv_obstacle_is_at_seed(kv);
}

/*
 * A member that is still listed as alive answers our probes, at least indirectly. If its store never answers us,
 * the member cannot reach our address. Returns the part of a message that says so, or NULL.
 */
static const char *explain_silent_stores(const struct br_kv *kv)
{
    const struct bruit_config *config = bruit_host_config(kv->host);
    bool finds_failures = config->probe_interval > 0 || config->detector == BRUIT_DETECTOR_HEARTBEAT;
    if (!finds_failures)
        return NULL;
    if (is_held_at_seed(kv) || (!kv->catchup->has_any_answer && br_kv_next_peer(kv, 0) != 0))
        return "the members that it has joined do not reach it: see to -advertise and the firewall";
    return br_host_is_anybody_unmet(kv->host)
               ? "only Serf agents reach a member that may have the state: \"bruit doctor\" names it"
               : NULL;
}

/* The obstacle as far as it concerns this store. */
static struct br_obstacle obstacle_of(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    if (!br_kv_catchup_is_awaited(kv) || !heeds_obstacles(kv))
        return (struct br_obstacle){.until = 0};
    struct br_obstacle own = own_obstacle(kv);
    bool is_overdue = own.until <= br_kv_now(kv) && c->give_up_at <= br_kv_now(kv);
    const char *silence = is_overdue ? explain_silent_stores(kv) : NULL;
    if (silence != NULL)
        return (struct br_obstacle){.until = br_time_add(br_kv_now(kv), BR_KV_HELD_ROUND),
                                    .why = br_bytes_string(silence)};
    if (own.until > br_kv_now(kv) || own.until >= c->held_until)
        return own;
    return (struct br_obstacle){.until = c->held_until,
                                .why = br_bytes_text("a member that it has joined cannot ask its own seeds, or is a "
                                                     "server that has met no other server")};
}

static bool is_held_back(const struct br_kv *kv)
{
    return obstacle_of(kv).until > br_kv_now(kv);
}

bruit_time br_kv_obstacle_until(const struct br_kv *kv)
{
    return obstacle_of(kv).until;
}

/* ------------------------------------------------------------------ between peers */

/* Only our own obstacle counts, or two peers would hold each other back for ever. */
bool br_kv_obstacle_holds_peers(const struct br_kv *kv)
{
    bool is_seed_late = br_time_since(kv->catchup->begun_at, br_kv_now(kv)) >= SEED_STORE_TIME;
    return (heeds_obstacles(kv) && own_obstacle(kv).until > br_kv_now(kv)) ||
           (is_seed_late && br_kv_catchup_is_awaited(kv) && br_kv_obstacle_is_at_seed(kv));
}

void br_kv_obstacle_note_peer(struct br_kv *kv, bruit_node from, bool is_held)
{
    if (is_held || kv->catchup->held_peer == from) {
        kv->catchup->held_peer = is_held ? from : 0;
        kv->catchup->held_until = br_time_add(br_kv_now(kv), is_held ? HELD_PEER_TIME : BR_KV_HELD_ROUND);
    }
}

uint8_t br_kv_obstacle_acceptance(const struct br_kv *kv)
{
    bool serves = kv->catchup->phase == BR_KV_PHASE_GAVE_UP;
    return serves && own_obstacle(kv).until <= br_kv_now(kv) ? BR_KV_ACCEPTS : 0;
}

/* A peer that accepts us may not have asked its own seeds lately. So our wait starts anew, which gives the peer
 * time to find an obstacle and withdraw BR_KV_ACCEPTS. */
void br_kv_obstacle_note_acceptance(struct br_kv *kv, bruit_node from, bool accepts)
{
    struct br_kv_catchup *c = kv->catchup;
    BR_ASSERT(br_kv_catchup_is_awaited(kv));
    if (!accepts && c->acceptor == from)
        c->acceptor = 0;
    if (!accepts || c->acceptor != 0)
        return;
    if (is_held_back(kv))
        br_kv_catchup_on_progress(kv);
    c->acceptor = from;
    c->wants_next = true;
}

/* ------------------------------------------------------------------ telling why */

/* An obstacle that may still pass, such as a lookup under way, is reported only when the usual wait is over. */
bruit_time br_kv_obstacle_told_from(const struct br_kv *kv)
{
    return !is_held_back(kv) ? BRUIT_NEVER : obstacle_of(kv).is_certain ? 0 : kv->catchup->give_up_at;
}

static void write_obstacle(const struct br_kv *kv, struct br_text *text)
{
    struct br_answering_seed seed;
    struct bruit_bytes clause = obstacle_of(kv).why;
    if (own_obstacle(kv).until > br_kv_now(kv) || !is_held_at_seed(kv) || !find_unreached_seed(kv, &seed) ||
        br_addr_equal(&seed.addr, &seed.advertised)) {
        for (size_t i = 0; i < clause.size; i++)
            br_text_char(text, (char)clause.data[i]);
        return;
    }
    br_text_string(text, "its seed answers at ");
    br_text_addr(text, &seed.addr);
    br_text_string(text, ", but not at the address that it advertises, ");
    br_text_addr(text, &seed.advertised);
    br_text_string(text, ": this host probably has no route to the members' addresses, so add one, or give them "
                         "another -advertise");
}

bool bruit_kv_is_held_back(const struct bruit_engine *engine, char *why, size_t why_size)
{
    const struct br_kv *kv = br_kv_of(engine);
    struct br_text text;
    if (kv == NULL || br_kv_obstacle_told_from(kv) > br_kv_now(kv))
        return false;
    br_text_init(&text, why, why_size);
    br_text_string(&text, "this member has an empty or incomplete store, and ");
    write_obstacle(kv, &text);
    br_text_string(&text, ". A cluster may exist, so it waits until that is mended. -start-empty (start_empty under "
                          "consul agent or in a library) lets it into no cluster, and is only for founding one");
    (void)br_text_end(&text); /* a short buffer truncates the sentence */
    return true;
}

bruit_time br_kv_obstacle_next_warning(const struct br_kv *kv)
{
    return br_time_max(br_kv_obstacle_told_from(kv), kv->catchup->warn_at);
}

void br_kv_obstacle_warn(struct br_kv *kv)
{
    char why[BRUIT_KV_WHY_MAX];
    if (br_kv_obstacle_next_warning(kv) > br_kv_now(kv) ||
        !bruit_kv_is_held_back(bruit_host_engine(kv->host), why, sizeof why))
        return;
    kv->catchup->warn_at = br_time_add(br_kv_now(kv), HELD_WARNING_INTERVAL);
    BR_TRACE(kv->tracer, kv_waiting, .why = why);
}
