/*
 * Estimates: gossip-based averaging in epochs (Jelasity, Montresor and Babaoglu 2005).
 *
 * Two nodes that average their values both end up with the mean, so the sum over all nodes, the *mass*, stays the same.
 * If everybody does that with a random peer again and again, all come close to the mean over all nodes. Membership
 * knows the number of nodes, which turns means into counts and sums.
 *
 * One exchange takes three messages. ASK has the values of the node that begins. The other one changes its own to the
 * mean of both, and sends back what the first one has to add to get there, too (GIVE). It repeats that each round until
 * it is confirmed (DONE). So a lost datagram delays the exchange and loses no mass. Mass is lost only when GIVE_TRIES
 * datagrams in a row are lost, or when a node dies in between.
 *
 * To repair such errors, and to follow values that change, everybody starts again from its present values after 10 +
 * log2(n) rounds: that is an *epoch*. Answers come from the last epoch that was finished. Each round multiplies the
 * variance by about 0.3, so 20 rounds make differences a hundred thousand times smaller. (Push-flow and flow updating
 * need no epochs. But they need fixed neighbours with state for each, and estimates jump whenever a neighbour dies.)
 *
 * Messages say how long their epoch has lasted. Whoever is behind catches up, so that all finish together, whatever
 * their clocks say. Whoever hears of the next epoch in the last quarter of its own finishes its own and begins the next
 * one. New members learn the epoch from the first node that asks them, and take part from the next one on.
 */
#include "module/aggregate/state.h"

#include "base/check.h"
#include "base/time.h"

#include <bruit/error.h>

#define ROUNDS_BASE 10
#define GIVE_TRIES 5

/* A node that knows of no epoch waits for this many rounds, and up to as many more, before it begins the first one. */
#define LISTEN_ROUNDS 4

/* After so many epochs in which nobody published it, a name is forgotten. */
#define IDLE_MAX 3

/* If less than this part of all nodes publishes a name, nobody does: one node of 65,536 would be more. */
#define NO_MEMBERS 1e-7

/* The largest header of ASK and GIVE, without the names: type, kind, exchange, two numbers, two lengths. */
#define HEAD (1 + 1 + 4 + 10 + 10 + 2)

void br_aggregate_epoch_init(struct br_aggregate *a)
{
    a->epochs.round_at = a->epochs.ends = BRUIT_NEVER;
}

void br_aggregate_epoch_fini(struct br_aggregate *a)
{
    struct br_epochs *e = &a->epochs;
    for (uint32_t i = 0; i < e->count; i++)
        (void)bruit_host_resize(a->host, e->items[i], sizeof *e->items[i], 0); /* frees */
    if (e->gifts != NULL)
        (void)bruit_host_resize(a->host, e->gifts, BR_GIFTS_MAX * sizeof *e->gifts, 0);
}

bruit_time br_aggregate_epoch_deadline(const struct br_aggregate *a)
{
    return br_time_min(a->epochs.round_at, a->epochs.ends);
}

/* ------------------------------------------------------------------ names */

struct br_estimate *br_aggregate_estimate(const struct br_aggregate *a, struct bruit_bytes name)
{
    for (uint32_t i = 0; i < a->epochs.count; i++)
        if (br_bytes_equal(br_bytes(a->epochs.items[i]->name, a->epochs.items[i]->name_size), name))
            return a->epochs.items[i];
    return NULL;
}

static struct bruit_bytes estimate_name(const struct br_estimate *estimate)
{
    return br_bytes(estimate->name, estimate->name_size);
}

static int reserve_gifts(struct br_aggregate *a)
{
    struct br_epochs *e = &a->epochs;
    if (e->gifts == NULL)
        e->gifts = bruit_host_resize(a->host, NULL, 0, BR_GIFTS_MAX * sizeof *e->gifts);
    if (e->gifts == NULL)
        return BRUIT_ENOMEM;
    for (unsigned i = 0; i < BR_GIFTS_MAX && e->count == 0; i++)
        e->gifts[i].to = 0;
    return 0;
}

/* Adds a name that is new here. In this epoch we have no mass of it, just like other nodes that do not publish it. */
static int add_estimate(struct br_aggregate *a, struct bruit_bytes name, bool is_text)
{
    struct br_epochs *e = &a->epochs;
    if (e->count == BR_ESTIMATES_MAX)
        return BRUIT_EFULL;
    if (reserve_gifts(a) != 0)
        return BRUIT_ENOMEM;
    struct br_estimate *estimate = bruit_host_resize(a->host, NULL, 0, sizeof *estimate);
    if (estimate == NULL)
        return BRUIT_ENOMEM;
    memset(estimate, 0, sizeof *estimate);
    estimate->name_size = (uint8_t)name.size;
    memcpy(estimate->name, name.data, name.size);
    br_mass_clear(&estimate->now, is_text);
    e->items[e->count++] = estimate;
    if (e->round_at != BRUIT_NEVER)
        return 0;
    bruit_time round = a->options.epoch_round;
    bruit_time now = bruit_host_now(a->host);
    e->round_at = br_time_add(now, bruit_host_random_below(a->host, round));
    e->began = now;
    e->ends =
        br_time_add(now, LISTEN_ROUNDS * round + bruit_host_random_below(a->host, LISTEN_ROUNDS * round));
    return 0;
}

static void remove_estimate(struct br_aggregate *a, uint32_t at)
{
    struct br_epochs *e = &a->epochs;
    (void)bruit_host_resize(a->host, e->items[at], sizeof *e->items[at], 0); /* frees */
    e->count--;
    for (uint32_t i = at; i < e->count; i++)
        e->items[i] = e->items[i + 1];
}

/* Makes room for a name of ours by dropping one that only others publish. There is room for all of ours. */
static void make_room(struct br_aggregate *a)
{
    for (uint32_t i = a->epochs.count; i-- > 0 && a->epochs.count == BR_ESTIMATES_MAX;)
        if (br_aggregate_find_own(a, estimate_name(a->epochs.items[i])) == NULL)
            remove_estimate(a, i);
}

int br_aggregate_estimate_begin(struct br_aggregate *a, struct bruit_bytes name)
{
    const struct br_aggregate_own *own = br_aggregate_find_own(a, name);
    if (br_aggregate_estimate(a, name) != NULL)
        return 0; /* its next epoch begins with what we publish then */
    make_room(a);
    return add_estimate(a, name, own != NULL && own->kind == BR_AGGREGATE_TEXT);
}

/* ------------------------------------------------------------------ epochs */

static bruit_time length_of(const struct br_aggregate *a)
{
    uint32_t rounds = ROUNDS_BASE;
    for (uint32_t n = a->store.count; n > 1; n = n / 2 + n % 2)
        rounds++;
    return rounds * a->options.epoch_round;
}

static void begin_mass(struct br_aggregate *a, struct br_estimate *estimate)
{
    const struct bruit_engine *engine = bruit_host_engine(a->host);
    const struct br_aggregate_own *own = br_aggregate_find_own(a, estimate_name(estimate));
    bool is_ours = own != NULL && !own->is_exact;
    if (is_ours && own->kind == BR_AGGREGATE_NUMBER)
        br_mass_begin_number(&estimate->now, bruit_member_name(engine, bruit_member_self(engine)),
                             own->number);
    else if (is_ours)
        br_mass_begin_text(&estimate->now, br_bytes(own->text, own->text_size));
    else
        br_mass_clear(&estimate->now, estimate->now.is_text);
    memset(estimate->outstanding, 0, sizeof estimate->outstanding);
    estimate->spread_next = 0;
}

static void forget_gifts(struct br_aggregate *a)
{
    for (unsigned i = 0; i < BR_GIFTS_MAX && a->epochs.gifts != NULL; i++)
        a->epochs.gifts[i].to = 0;
}

/* Begins an epoch that has lasted for `elapsed` at the node from which we heard of it. */
static void begin_epoch(struct br_aggregate *a, uint64_t epoch, bruit_time elapsed)
{
    struct br_epochs *e = &a->epochs;
    e->epoch = epoch;
    /* Later it is too late for our values to spread. News of the very first epoch takes longer to get around. */
    e->is_in = elapsed <= length_of(a) / (epoch == 1 ? 2 : 4);
    e->has_met = false;
    e->began = br_time_since(elapsed, bruit_host_now(a->host));
    e->ends = br_time_add(e->began, length_of(a));
    forget_gifts(a);
    for (uint32_t i = 0; i < e->count; i++)
        begin_mass(a, e->items[i]);
}

static double highest(const double *spreads)
{
    double most = 0;
    for (unsigned i = 0; i < BR_SPREADS; i++)
        most = spreads[i] > most ? spreads[i] : most;
    return most;
}

static void finish(struct br_aggregate *a, struct br_estimate *estimate)
{
    estimate->result = estimate->now;
    estimate->result_began = a->epochs.began;
    estimate->result_members = a->store.count;
    estimate->has_result = true;
    estimate->mean_error = highest(estimate->mean_spread);
    estimate->has_error = highest(estimate->has_spread);
}

/*
 * From now on answers come from this epoch, if we took part in it. Names that nobody publishes are dropped. Without any
 * exchange, though there are others, we only know our own values: an older result is better.
 */
static void finish_epoch(struct br_aggregate *a)
{
    struct br_epochs *e = &a->epochs;
    if (!e->is_in || (!e->has_met && a->store.count > 1))
        return;
    a->stats.epochs++;
    for (uint32_t i = e->count; i-- > 0;) {
        struct br_estimate *estimate = e->items[i];
        finish(a, estimate);
        bool is_idle =
            estimate->now.has < NO_MEMBERS && br_aggregate_find_own(a, estimate_name(estimate)) == NULL;
        estimate->idle = is_idle ? (uint8_t)(estimate->idle + 1) : 0;
        if (estimate->idle >= IDLE_MAX)
            remove_estimate(a, i);
    }
}

/* ------------------------------------------------------------------ a round */

static struct br_gift *free_gift(struct br_aggregate *a)
{
    for (unsigned i = 0; i < BR_GIFTS_MAX; i++)
        if (a->epochs.gifts[i].to == 0)
            return &a->epochs.gifts[i];
    return NULL;
}

static void send_gift(struct br_aggregate *a, struct br_gift *gift)
{
    struct br_writer w;
    br_writer_init(&w, gift->bytes, sizeof gift->bytes);
    (void)br_write_space(&w, gift->size); /* as it stands there */
    gift->tries++;
    br_aggregate_send(a, gift->to, &w);
}

static void repeat_gifts(struct br_aggregate *a)
{
    for (unsigned i = 0; i < BR_GIFTS_MAX && a->epochs.gifts != NULL; i++) {
        struct br_gift *gift = &a->epochs.gifts[i];
        if (gift->to == 0)
            continue;
        if (gift->tries < GIVE_TRIES && bruit_host_is_peer(a->host, gift->to)) {
            send_gift(a, gift);
            continue;
        }
        a->stats.exchanges_lost++;
        gift->to = 0;
    }
}

/* The room for the mass in a datagram about this name. */
static size_t mass_room(const struct br_aggregate *a, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(a->host);
    return a->room - HEAD - bruit_member_name(engine, bruit_member_self(engine)).size - name.size;
}

static uint64_t elapsed_ms(const struct br_aggregate *a)
{
    return br_time_since(a->epochs.began, bruit_host_now(a->host)) / BRUIT_MILLISECOND;
}

static void ask(struct br_aggregate *a, struct br_estimate *estimate)
{
    struct br_epochs *e = &a->epochs;
    bruit_node to = br_aggregate_draw(a, 0);
    size_t room = mass_room(a, estimate_name(estimate));
    struct br_writer w;
    if (to == 0)
        return;
    e->next_exchange = e->next_exchange == UINT32_MAX ? 1 : e->next_exchange + 1; /* 0 is none */
    br_aggregate_begin_ours(a, &w, a->buffer, a->room, BR_AGGREGATE_ASK);
    br_aggregate_write_exchange(&w, e->next_exchange, e->epoch, elapsed_ms(a), estimate_name(estimate));
    br_mass_fit(&estimate->now, room);
    br_mass_write(&estimate->now, &w, room);
    BR_ASSERT(!w.failed);
    estimate->outstanding[estimate->outstanding_next++ % BR_OUTSTANDING_MAX] = e->next_exchange;
    br_aggregate_send(a, to, &w);
}

void br_aggregate_epoch_on_time(struct br_aggregate *a)
{
    struct br_epochs *e = &a->epochs;
    bruit_time now = bruit_host_now(a->host);
    if (e->count == 0) {
        e->round_at = e->ends = BRUIT_NEVER;
        e->epoch = 0;
        e->is_in = false;
        return;
    }
    if (e->ends <= now) {
        finish_epoch(a);
        begin_epoch(a, e->epoch + 1, 0);
    }
    if (e->round_at > now)
        return;
    e->round_at = br_time_add(now, a->options.epoch_round);
    repeat_gifts(a);
    for (uint32_t i = 0; e->is_in && i < e->count; i++)
        ask(a, e->items[i]);
}

/* ------------------------------------------------------------------ whose epoch */

/* The sender is further on in our epoch: catches up, so that all finish together. */
static void keep_step(struct br_aggregate *a, bruit_time elapsed)
{
    struct br_epochs *e = &a->epochs;
    bruit_time ours = br_time_since(e->began, bruit_host_now(a->host));
    if (elapsed <= ours || elapsed - ours > length_of(a) / 4)
        return;
    e->began = br_time_since(elapsed - ours, e->began); /* not before all time */
    e->ends = br_time_add(e->began, length_of(a));
}

static bool is_early(const struct br_aggregate *a)
{
    bruit_time left = br_time_since(bruit_host_now(a->host), a->epochs.ends);
    return a->epochs.is_in && left > length_of(a) / 4;
}

/*
 * Is one epoch later than another? Their numbers are a circle, of which half is ahead of us and half behind. So there
 * is no last epoch to which a forged message could take us, and any two nodes agree on which one of theirs is later.
 */
static bool is_later(uint64_t epoch, uint64_t than)
{
    return (epoch - than) >> 63 == 0 && epoch != than;
}

/*
 * Are we in the epoch of this message? Begins that epoch if it is time for it. False for a message of a former epoch,
 * and of a next one that has begun too early.
 */
static bool is_in_epoch(struct br_aggregate *a, uint64_t epoch, uint64_t elapsed_ms)
{
    struct br_epochs *e = &a->epochs;
    bruit_time elapsed = br_time_min(br_time_mul(BRUIT_MILLISECOND, elapsed_ms), length_of(a));
    if (epoch == e->epoch) {
        keep_step(a, elapsed);
        return e->is_in;
    }
    if (e->epoch != 0 && !is_later(epoch, e->epoch))
        return false;
    if (epoch == e->epoch + 1 && is_early(a))
        return false;
    if (epoch == e->epoch + 1)
        finish_epoch(a);
    begin_epoch(a, epoch, elapsed);
    return e->is_in;
}

/* ------------------------------------------------------------------ exchanges */

static double difference(double x, double y)
{
    return x > y ? x - y : y - x;
}

/* Remembers how far apart the two estimates are: that is how wrong either may be. */
static void note_spread(struct br_estimate *estimate, const struct br_mass *theirs)
{
    const struct br_mass *mine = &estimate->now;
    uint32_t at = estimate->spread_next++ % BR_SPREADS;
    estimate->has_spread[at] = difference(mine->has, theirs->has);
    estimate->mean_spread[at] =
        mine->has > 0 && theirs->has > 0 ? difference(br_mass_mean(mine), br_mass_mean(theirs)) : 0;
}

/*
 * Texts and numbers cannot be averaged. If we have nothing under this name, we switch to the kind that the other has.
 */
static bool is_of_a_kind(struct br_mass *mine, const struct br_mass *theirs)
{
    if (mine->is_text != theirs->is_text && br_mass_is_empty(mine))
        br_mass_clear(mine, theirs->is_text);
    return mine->is_text == theirs->is_text;
}

static struct br_estimate *asked_estimate(struct br_aggregate *a, const struct br_aggregate_message *message)
{
    struct br_estimate *estimate = br_aggregate_estimate(a, message->name);
    if (estimate != NULL)
        return estimate;
    if (add_estimate(a, message->name, message->mass.is_text) != 0) {
        bruit_host_drop(a->host, BRUIT_DROP_AGGREGATE_FULL);
        return NULL;
    }
    return br_aggregate_estimate(a, message->name);
}

/* Have we answered this ASK already? The answer is repeated until it is confirmed. */
static bool is_answered(const struct br_aggregate *a, bruit_node sender, uint32_t exchange)
{
    for (unsigned i = 0; i < BR_GIFTS_MAX; i++)
        if (a->epochs.gifts[i].to == sender && a->epochs.gifts[i].exchange == exchange)
            return true;
    return false;
}

void br_aggregate_on_ask(struct br_aggregate *a, const struct br_aggregate_message *message,
                         bruit_node sender)
{
    if (message->mass.has > NO_MEMBERS)
        br_aggregate_go_along(a, message->name);
    struct br_estimate *estimate = asked_estimate(a, message);
    struct br_gift *gift;
    struct br_writer w;
    if (estimate == NULL || !is_in_epoch(a, message->epoch, message->elapsed) ||
        is_answered(a, sender, message->number) || (gift = free_gift(a)) == NULL)
        return;
    estimate = br_aggregate_estimate(a, message->name); /* an epoch that ended may have dropped it */
    if (estimate == NULL)
        return;
    br_mass_read(&a->theirs, &message->mass);
    if (!is_of_a_kind(&estimate->now, &a->theirs))
        return;
    br_aggregate_begin_ours(a, &w, gift->bytes, a->room, BR_AGGREGATE_GIVE);
    br_aggregate_write_exchange(&w, message->number, message->epoch, elapsed_ms(a), message->name);
    size_t room = mass_room(a, message->name);
    note_spread(estimate, &a->theirs);
    br_mass_average(&estimate->now, &a->theirs, &a->gift, room);
    a->epochs.has_met = true;
    br_mass_write(&a->gift, &w, room);
    BR_ASSERT(!w.failed); /* made to fit, and taken from ours already */
    a->stats.exchanges++;
    gift->to = sender;
    gift->exchange = message->number;
    gift->tries = 0;
    gift->size = (uint32_t)br_writer_size(&w);
    send_gift(a, gift);
}

/* Is this the answer to an ASK of ours that is still open? Closes it. */
static bool is_outstanding(struct br_estimate *estimate, uint32_t exchange)
{
    for (unsigned i = 0; i < BR_OUTSTANDING_MAX; i++)
        if (exchange != 0 && estimate->outstanding[i] == exchange) {
            estimate->outstanding[i] = 0;
            return true;
        }
    return false;
}

void br_aggregate_on_give(struct br_aggregate *a, const struct br_aggregate_message *message,
                          bruit_node sender)
{
    struct br_estimate *estimate = br_aggregate_estimate(a, message->name);
    struct br_writer w;
    if (estimate != NULL && message->epoch == a->epochs.epoch && is_outstanding(estimate, message->number)) {
        br_mass_read(&a->theirs, &message->mass);
        if (is_of_a_kind(&estimate->now, &a->theirs)) {
            br_mass_add(&estimate->now, &a->theirs, mass_room(a, message->name));
            a->epochs.has_met = true;
            a->stats.exchanges++;
        }
    }
    /* Also confirmed if it came before or its epoch is over; otherwise it would be repeated. */
    br_aggregate_begin_ours(a, &w, a->buffer, a->room, BR_AGGREGATE_DONE);
    br_write_u32(&w, message->number);
    br_aggregate_send(a, sender, &w);
}

void br_aggregate_on_done(struct br_aggregate *a, const struct br_aggregate_message *message,
                          bruit_node sender)
{
    for (unsigned i = 0; i < BR_GIFTS_MAX && a->epochs.gifts != NULL; i++)
        if (a->epochs.gifts[i].to == sender && a->epochs.gifts[i].exchange == message->number)
            a->epochs.gifts[i].to = 0;
}
