/* The scene of the rule tests of watching: n0 watches, and the test plays the other members and their kernels. */
#ifndef BR_TEST_ENGINE_ACTORS_H
#define BR_TEST_ENGINE_ACTORS_H

#include "codec/addr.h"
#include "engine/engine.h"
#include "link/parts.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define WINDOW (2 * S)
#define STEP (100 * MS)
#define LIFE (7u << 8 | BR_TRAIT_LINKS | BR_TRAIT_WATCH)
#define RARELY (3600 * S) /* between probes; without any, patience and absence would have no length */
#define MEMBERS 8
#define ACTORS_MAX 150
#define NOTE_KINDS (BR_NOTE_BEACON + 1)
#define HANGS 1 /* as the result of a dial */

static struct actor {
    char name[2];
    struct bruit_addr addr;
    bool acks;
    int dial_result;  /* 0: it opens */
    uint8_t finding;  /* the member reports this as a witness */
    uint32_t silence; /* in milliseconds */
    size_t link;      /* the line of n0's watch link, plus 1 */
    unsigned pings, relayed, suspicions, alives, dials, counts[NOTE_KINDS], verdicts;
    unsigned relayed_to; /* how often n0 has asked another member to ping this one */
    struct actor *relay; /* the last of those */
    bool acks_relays;    /* it answers those pings */
    uint32_t seq;
    struct br_note notes[NOTE_KINDS]; /* the newest, without their bytes */
} actors[ACTORS_MAX];

static struct world *w;
static struct bruit_engine *engine;
static struct peer *peer;
static unsigned actor_count;
static size_t lines_seen;
static struct actor *subject, *asker;

static inline struct actor *actor_at(const struct bruit_addr *addr)
{
    return &actors[addr->ip[3] - 1];
}

static inline void say(const struct actor *from, struct br_note note)
{
    uint8_t bytes[1024];
    struct br_writer out;
    note.from = bruit_text(from->name);
    br_writer_init(&out, bytes, sizeof bytes);
    br_note_encode(&out, &note);
    br_write_bytes(&out, note.verdicts);
    br_write_bytes(&out, note.hashes);
    peer_raw(peer, br_writer_bytes(&out));
}

static inline void hear_note(struct actor *a, struct bruit_bytes body)
{
    struct br_note note;
    struct br_reader r;
    struct br_dead verdict;
    assert_int_equal(br_note_decode(&note, body), 0);
    a->counts[note.kind]++;
    a->notes[note.kind] = note;
    br_reader_init(&r, note.verdicts);
    for (a->verdicts = note.kind == BR_NOTE_VERDICTS ? 0 : a->verdicts; br_verdict_read(&r, &verdict);)
        a->verdicts++;
    if (note.kind == BR_NOTE_ASK && a->finding != BR_FOUND_NO_REPORT)
        say(a, (struct br_note){.kind = BR_NOTE_REPORT,
                                .number = note.number,
                                .subject = note.subject,
                                .flag = a->finding,
                                .silence_ms = a->silence});
}

static inline void hear_indirect_ping(struct actor *relay, struct bruit_bytes body)
{
    struct br_indirect_ping ping;
    assert_int_equal(br_indirect_ping_decode(&ping, body), 0);
    struct actor *target = &actors[ping.target.data[ping.target.size - 1] - 1];
    relay->relayed++;
    target->relayed_to++;
    target->relay = relay;
    if (relay->acks && target->acks_relays)
        peer_ack(peer, ping.seq);
}

static inline void hear_leaf(const struct peer_leaf *leaf)
{
    struct actor *a = actor_at(&leaf->to);
    struct br_ping ping;
    a->suspicions += leaf->type == BR_SUSPECT;
    a->alives += leaf->type == BR_ALIVE;
    if (leaf->type == BR_INDIRECT_PING)
        hear_indirect_ping(a, leaf->body);
    if (leaf->type == BR_WATCH)
        hear_note(a, leaf->body);
    if (leaf->type != BR_PING || br_ping_decode(&ping, leaf->body) != 0)
        return;
    a->pings++;
    a->seq = ping.seq;
    if (a->acks)
        peer_ack(peer, ping.seq);
}

static inline void take_dial(size_t index)
{
    uint8_t bytes[256], nonce[BR_LINK_NONCE_SIZE] = {0};
    struct br_writer out;
    struct actor *a = actor_at(&w->lines[index].to);
    a->dials++;
    if (a->dial_result < 0)
        world_line_close(w, &w->lines[index], a->dial_result);
    if (a->dial_result != 0)
        return;
    world_line_opened(w, &w->lines[index]);
    if (w->lines[index].size == 0 || w->lines[index].bytes[0] != BR_LINK)
        return;
    br_writer_init(&out, bytes, sizeof bytes);
    br_link_hello_encode(&out, &(struct br_link_hello){.from = bruit_text(a->name), .nonce = {nonce, sizeof nonce}});
    world_line_write(w, &w->lines[index], br_writer_bytes(&out));
    world_line_write(w, &w->lines[index], br_bytes((const uint8_t[]){0, 0, 0, 5, BR_LINK_WANT, 0, 0, 1, 0}, 9));
    a->link = index + 1;
}

/* The actors answer at once. */
static inline void play(bruit_time duration)
{
    for (bruit_time end = w->now + duration;; world_run(w, 10 * MS)) {
        while (peer->count > 0 || w->letter_count > 0 || lines_seen < w->line_count) {
            assert_true(peer->count == 0 || peer_send(peer) == 0);
            peer_hear_at(peer, NULL);
            for (size_t i = 0; i < peer->leaf_count; i++)
                hear_leaf(&peer->leaves[i]);
            if (lines_seen < w->line_count && w->lines[lines_seen++].is_open[0])
                take_dial(lines_seen - 1);
        }
        if (w->now >= end)
            return;
    }
}

static inline void announce(const struct actor *a, uint32_t incarnation, uint32_t life)
{
    struct br_alive alive = peer_other(peer, a->name, a->addr.ip[3], incarnation);
    alive.life = life;
    peer_add_alive(peer, &alive);
}

static inline bool is_watched(const struct actor *a)
{
    return a->link != 0 && w->lines[a->link - 1].is_open[0];
}

/* The subject is one of n0's successors. The asker is none, if there are enough members. */
static inline void begin(unsigned count)
{
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "peer", 1);
    for (actor_count = 0; actor_count < count; actor_count++) {
        actors[actor_count] =
            (struct actor){.name = {(char)('a' + actor_count)},
                           .addr = {.size = 4, .ip = {10, 8, 0, (uint8_t)(actor_count + 1)}, .port = 7946},
                           .acks = true,
                           .silence = 60000};
        announce(&actors[actor_count], 1, LIFE);
    }
    play(2 * S);
    for (struct actor *a = asker = actors; a < actors + count; a++) {
        *(is_watched(a) ? &subject : &asker) = a;
        a->pings = a->dials = 0;
    }
}

static inline int set_up(void **state)
{
    (void)state;
    w = world_new(6);
    w->config.watch = BRUIT_WATCH_ON;
    w->config.watch_window = WINDOW;
    w->config.probe_interval = w->config.push_pull_interval = w->config.gossip_interval = 0;
    w->config.early_sync_delay = 3600 * S;
    w->config.suspicion_mult = 10;
    w->latency = 0;
    lines_seen = 0;
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    peer_free(peer);
    world_free(w);
    return 0;
}

static inline struct bruit_member member(const struct actor *a)
{
    struct bruit_member out;
    assert_int_equal(bruit_member_get(engine, bruit_member_find(engine, bruit_text(a->name)), &out), 0);
    return out;
}

static inline uint8_t cause_of(const struct actor *a)
{
    return engine->core.view.cause[bruit_member_find(engine, bruit_text(a->name))];
}

static inline void silence(struct actor *a, int dial_result)
{
    a->acks = false;
    a->dial_result = dial_result;
}

static inline void let_witnesses_find(enum br_prober_finding finding)
{
    for (unsigned i = 0; i < actor_count; i++)
        actors[i].finding = (uint8_t)finding;
}

/* An error of 0 is a FIN. */
static inline void lose_subject(int dial_result, int error)
{
    silence(subject, dial_result);
    world_line_close(w, &w->lines[subject->link - 1], error);
    play(0);
}

static inline void report_no_port(void)
{
    uint64_t token = (uint64_t)BR_SEND_WATCH_PING << 56 | subject->seq;
    assert_int_equal(bruit_send_failed(engine, token, BRUIT_EREFUSED, w->now), 0);
    world_settle(w, 0);
}

static inline bruit_time time_until(const struct actor *a, enum bruit_state state, bruit_time most)
{
    bruit_time start = w->now;
    for (; member(a).state != state; play(10 * MS))
        if (w->now - start >= most)
            return BRUIT_NEVER;
    return w->now - start;
}

/* How many notes of this kind all actors have got since the last call; *receivers: how many actors got one. */
static inline unsigned notes_of(enum br_note_kind kind, unsigned *receivers)
{
    unsigned count = 0, ignored;
    receivers = receivers == NULL ? &ignored : receivers;
    *receivers = 0;
    for (unsigned i = 0; i < actor_count; i++) {
        count += actors[i].counts[kind];
        *receivers += actors[i].counts[kind] > 0;
        actors[i].counts[kind] = 0;
    }
    return count;
}

static inline void ask(bool was_refused)
{
    say(asker,
        (struct br_note){.kind = BR_NOTE_ASK, .number = 77, .subject = bruit_text(subject->name), .flag = was_refused});
    play(0);
}

#define EXPECT_REPORT(finding)                                                                                        \
    (assert_true(notes_of(BR_NOTE_REPORT, NULL) > 0), assert_int_equal(asker->notes[BR_NOTE_REPORT].flag, (finding)), \
     assert_int_equal(asker->notes[BR_NOTE_REPORT].number, 77))

static inline void tell_verdict(const struct actor *about, enum bruit_cause cause)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_verdict_write(&out, &(struct br_dead){.incarnation = 1,
                                             .life = LIFE,
                                             .node = bruit_text(about->name),
                                             .from = bruit_text("accuser"),
                                             .cause = br_cause_make(cause, BRUIT_EVIDENCE_WITNESSED)});
    say(subject, (struct br_note){.kind = BR_NOTE_VERDICTS, .number = 5, .verdicts = br_writer_bytes(&out)});
    play(0);
}

/* Returns in the moment in which n0 has taken the verdict. */
static inline void fail_by_verdict(const struct actor *about, enum bruit_cause cause)
{
    tell_verdict(about, cause);
    assert_true(time_until(about, BRUIT_DEAD, WINDOW) != BRUIT_NEVER);
}

/* The subject and so many further members fall silent. */
static inline void cut_off(unsigned more)
{
    let_witnesses_find(BR_FOUND_SILENT);
    for (struct actor *a = actors; more > 0; a++) {
        if (a == subject || a == asker)
            continue;
        silence(a, HANGS);
        a->finding = BR_FOUND_NO_REPORT;
        more--;
    }
    lose_subject(HANGS, BRUIT_ETIMEOUT);
}

static inline unsigned count_members(enum bruit_state state, uint32_t evidence)
{
    unsigned count = 0;
    for (struct actor *a = actors; a < actors + actor_count; a++)
        count += member(a).state == state && (br_cause_evidence(cause_of(a)) & evidence) == evidence;
    return count;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
