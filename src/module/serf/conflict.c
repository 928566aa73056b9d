/*
 * Name conflicts: a module that asks the cluster who has our name, when another address claims it
 * (docs/spec/wire/serf.md, section 8.1).
 *
 * Serf quits without a majority of its own, so a tie ends both members. We quit for a majority of the rival. If neither
 * has one, we vote again while the rival lives, and then the two apply the same order, which ends only one.
 *
 * There is one question at a time, although the engine may report several claims a second. When we are asked about
 * another member we answer with what the engine knows. Serf would also answer for members that failed within the last
 * day, but nobody asks about those.
 */
#include "base/time.h"
#include "codec/addr.h"
#include "codec/serf.h"
#include "module/host.h"

#include <bruit/conflict.h>

/* A rival that is a Serf agent quits after its first tie. It gets this long for its vote. */
#define UNDECIDED_PATIENCE (20 * BRUIT_SECOND)
#define UNDECIDED_PAUSE (3 * BRUIT_SECOND)
/* An undecided vote that is this old belongs to another conflict. */
#define UNDECIDED_MEMORY (120 * BRUIT_SECOND)

struct conflict {
    struct bruit_host *host;
    const struct br_tracer *tracer;
    uint32_t ask; /* of the question that is under way, or 0 */
    uint32_t responses;
    uint32_t matching;
    uint32_t opposing;          /* for the rival */
    struct bruit_addr rival;    /* whose claim has begun the vote; IPv4 in 4 bytes */
    bruit_time undecided_since; /* or BRUIT_NEVER */
    bruit_time voted_at;
    bruit_time recheck_at; /* of the rival, or BRUIT_NEVER */
    bool is_outvoted;      /* by the last vote, and not reported yet */
    bool resolves;
};

/* ------------------------------------------------------------------ asking */

/* Returns whether the last vote has cost us the name. It has not until the rival has answered once more. */
static bool report_loss(struct conflict *c)
{
    if (!c->is_outvoted || !br_host_has_lost_name(c->host))
        return false;
    c->is_outvoted = false;
    BR_TRACE(c->tracer, name_lost, .matching = c->matching, .responses = c->responses);
    struct bruit_event event = {.type = BRUIT_EVENT_NAME_LOST, .changes = c->matching, .request = c->responses};
    if (br_host_conclude(c->host, &event) != 0)
        BR_TRACE(c->tracer, event_lost, .name = br_host_self(c->host).name);
    return true;
}

static void on_name_claimed(void *self, bruit_node node, const struct bruit_addr *claimant)
{
    struct conflict *c = self;
    if (node != bruit_member_self(bruit_host_engine(c->host)))
        return;
    BR_TRACE(c->tracer, name_conflict, .addr = *claimant, .resolves = c->resolves);
    if (report_loss(c) || !c->resolves || c->ask != 0)
        return;
    c->is_outvoted = false;
    c->responses = c->matching = c->opposing = 0;
    c->rival = br_addr_unmapped(claimant);
    if (bruit_host_ask(c->host, "conflict", br_host_self(c->host).name, false, &c->ask) != 0)
        c->ask = 0; /* the next claim asks again */
}

static struct bruit_addr own_address(const struct conflict *c)
{
    struct bruit_member self = br_host_self(c->host);
    return br_addr_unmapped(&self.addr);
}

/* A nil member or a third address counts as an answer for neither. */
static void count(struct conflict *c, struct bruit_bytes payload)
{
    struct br_serf_member member;
    struct bruit_addr addr, own = own_address(c);
    if (payload.size == 0 || payload.data[0] != BR_SERF_CONFLICT_RESPONSE ||
        br_serf_member_decode(&member, br_bytes(payload.data + 1, payload.size - 1)) != 0)
        return;
    c->responses++;
    if (br_addr_make(&addr, member.addr, member.port) != 0)
        return;
    addr = br_addr_unmapped(&addr);
    if (br_addr_equal(&addr, &own))
        c->matching++;
    else if (br_addr_equal(&addr, &c->rival))
        c->opposing++;
}

/* More votes go first, and then the lower address. Nobody yields to a rival without a vote. */
static bool does_rival_go_first(const struct conflict *c)
{
    if (c->opposing != c->matching || c->opposing == 0)
        return c->opposing > c->matching;
    struct bruit_addr own = own_address(c);
    int order = br_bytes_compare(br_addr_ip(&c->rival), br_addr_ip(&own));
    return order != 0 ? order < 0 : c->rival.port < own.port;
}

static void count_votes(struct conflict *c)
{
    uint32_t majority = c->responses / 2 + 1;
    c->ask = 0;
    /* Without a response Serf's agent quits. But the rightful owner of the name may get none either, so we stay. */
    if (c->responses == 0) {
        BR_TRACE(c->tracer, name_unjudged, .responses = 0);
        return;
    }
    bruit_time now = bruit_host_now(c->host);
    bool is_decided = c->matching >= majority || c->opposing >= majority;
    if (is_decided || br_time_since(c->voted_at, now) > UNDECIDED_MEMORY)
        c->undecided_since = BRUIT_NEVER;
    if (!is_decided)
        c->undecided_since = br_time_min(c->undecided_since, now);
    bool is_patient = !is_decided && br_time_since(c->undecided_since, now) < UNDECIDED_PATIENCE;
    c->voted_at = now;
    c->recheck_at = is_patient ? br_time_min(c->recheck_at, br_time_add(now, UNDECIDED_PAUSE)) : BRUIT_NEVER;
    if (c->matching >= majority) {
        BR_TRACE(c->tracer, name_kept, .matching = c->matching, .responses = c->responses);
        return;
    }
    if (is_patient || (!is_decided && !does_rival_go_first(c))) {
        BR_TRACE(c->tracer, name_undecided, .matching = c->matching, .responses = c->responses);
        return;
    }
    c->is_outvoted = true;
    br_host_note_vote_lost(c->host, &c->rival);
    (void)report_loss(c);
}

static bruit_time conflict_deadline(const void *self)
{
    return ((const struct conflict *)self)->recheck_at;
}

/* The next claim may take minutes, because only a sync with the other side brings one. */
static void conflict_on_time(void *self)
{
    struct conflict *c = self;
    if (c->recheck_at > bruit_host_now(c->host))
        return;
    c->recheck_at = BRUIT_NEVER;
    br_host_recheck_rival(c->host, &c->rival);
}

static void conflict_on_answer(void *self, const struct bruit_answer *answer)
{
    struct conflict *c = self;
    if (answer->ask != c->ask)
        return;
    if (answer->is_last)
        count_votes(c);
    else
        count(c, answer->payload);
}

/* ------------------------------------------------------------------ being asked */

/* More than the largest response takes: type byte, map of eleven keys, name, address, tags. */
#define RESPONSE_SIZE_MAX (BRUIT_NAME_MAX + 2 * BRUIT_META_MAX + 256)

static int64_t serf_status_of(enum bruit_state state)
{
    static const int64_t statuses[] = {
        [BRUIT_ALIVE] = 1, [BRUIT_SUSPECT] = 1, [BRUIT_DEAD] = 4, [BRUIT_LEFT] = 3};
    return statuses[state];
}

/* The tags of a member as the pairs of a map. */
static struct br_mp_list tags_of(struct bruit_bytes meta, struct br_writer *w)
{
    struct br_serf_tags tags;
    struct br_serf_tag tag;
    uint32_t tag_count = 0;
    br_serf_tags_open(&tags, meta);
    while (br_serf_tags_next(&tags, &tag)) {
        br_mp_write_str(w, tag.key);
        br_mp_write_str(w, tag.value);
        tag_count++;
    }
    return (struct br_mp_list){br_writer_bytes(w), tag_count};
}

static void write_member(struct br_writer *w, const struct bruit_member *member)
{
    uint8_t pairs[2 * BRUIT_META_MAX];
    struct br_writer tags;
    br_writer_init(&tags, pairs, sizeof pairs);
    br_serf_member_encode(w, &(struct br_serf_member){
                                 .known = true,
                                 .name = member->name,
                                 .addr = br_addr_ip(&member->addr),
                                 .port = member->addr.port,
                                 .tags = tags_of(member->meta, &tags),
                                 .status = serf_status_of(member->state),
                                 .protocol_min = member->versions[0],
                                 .protocol_max = member->versions[1],
                                 .protocol_current = member->versions[2],
                                 .delegate_min = member->versions[3],
                                 .delegate_max = member->versions[4],
                                 .delegate_current = member->versions[5],
                             });
}

/* A member is asked for by name. We do not answer about ourselves: that is for others to say. */
static void conflict_on_question(void *self, const struct bruit_question *question)
{
    struct conflict *c = self;
    const struct bruit_engine *engine = bruit_host_engine(c->host);
    uint8_t buffer[RESPONSE_SIZE_MAX];
    struct bruit_member member;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    if (br_bytes_equal(question->payload, br_host_self(c->host).name))
        return;
    if (bruit_member_get(engine, bruit_member_find(engine, question->payload), &member) == 0)
        write_member(&w, &member);
    else
        br_serf_member_encode(&w, &(struct br_serf_member){.known = false});
    int status = w.failed ? BRUIT_ETOOBIG : bruit_host_answer(c->host, question->id, br_writer_bytes(&w));
    if (status != 0)
        BR_TRACE(c->tracer, answer_failed, .name = question->name, .why = bruit_strerror(status));
}

/* ------------------------------------------------------------------ life */

static int conflict_init(void *self, struct bruit_host *host)
{
    struct conflict *c = self;
    *c = (struct conflict){.host = host, .tracer = br_host_tracer(host), .resolves = true};
    c->undecided_since = c->recheck_at = BRUIT_NEVER;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_conflict = on_name_claimed});
}

int bruit_conflict_resolve(struct bruit_engine *engine, bool on)
{
    struct conflict *c = bruit_engine_module(engine, &bruit_conflict_module);
    if (c == NULL)
        return BRUIT_ENOENT;
    c->resolves = on;
    return 0;
}

static const char *const conflict_questions[] = {"conflict"};

const struct bruit_module bruit_conflict_module = {
    .struct_size = sizeof bruit_conflict_module,
    .name = "conflict",
    .state_size = sizeof(struct conflict),
    .questions = conflict_questions,
    .question_count = sizeof conflict_questions / sizeof conflict_questions[0],
    .init = conflict_init,
    .deadline = conflict_deadline,
    .on_time = conflict_on_time,
    .on_question = conflict_on_question,
    .on_answer = conflict_on_answer,
};
