/*
 * Secrecy: no key reaches a member that its maker knew to be revoked.
 *
 * The stand-in for TLS shows what each engine writes into its connections, and which key it seals with. So this check
 * also knows who has a key, and has three more rules. A member seals nothing with a key that a member has whom it knows
 * to be revoked. It writes nothing to that member but a hello, a refusal and the note that bans it. And while it
 * requires TLS, it sends no datagram without its own seal.
 *
 * A member that drops an authority writes nothing more to its certificates either. Their hosts may have each key that
 * it has had, so after 3 s it neither seals nor opens a datagram with one of these.
 *
 * The exception is C132 of docs/spec/tls.md: the rules about keys hold as long as all members trust the CA
 * that signed the revocation record.
 */
#include "base/time.h"
#include "codec/tls/control.h"
#include "codec/tls/envelope.h"
#include "sim/scenario/tls/state.h"
#include "sim/scenario/truth.h"

#include <stdlib.h>

/* The keys of an update come first. */
#define KEYS_END (BR_CONTROL_HEAD + 1 + BR_UPDATE_KEYS_MAX * BR_KEY_SIZE_MAX)
#define DROPPING (3 * BRUIT_SECOND)

struct key {
    uint8_t secret[BR_KEY_SECRET_SIZE];
    uint32_t maker;
    uint32_t bans;                     /* that the maker knew of */
    uint32_t told[BR_TRUTH_NODES_MAX]; /* by node: the serial number under which it was first told the key, or 0 */
    uint64_t holders;                  /* the nodes whose present processes have had it */
    uint64_t droppers;                 /* those of them that have dropped an authority since */
    bruit_time dropped_at[BR_TRUTH_NODES_MAX]; /* when they first did */
};

struct secrecy {
    struct key *keys;
    uint32_t count;
    uint32_t capacity;
};

static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL || run->tls == NULL)
        return 0;
    *state = calloc(1, sizeof(struct secrecy));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static void end(void *state)
{
    if (state != NULL)
        free(((struct secrecy *)state)->keys);
}

static struct secrecy *secrecy_of(const struct br_run *run)
{
    return br_run_is_checking(run, br_check_id_secrecy) ? run->check_state[br_check_id_secrecy] : NULL;
}

/* Whoever has a key first has made it. */
uint32_t br_tls_note_key(struct br_run *run, uint32_t node, struct bruit_bytes secret)
{
    struct secrecy *secrecy = secrecy_of(run);
    if (secrecy == NULL)
        return UINT32_MAX;
    for (uint32_t i = secrecy->count; i-- > 0;)
        if (br_bytes_equal(secret, br_bytes(secrecy->keys[i].secret, BR_KEY_SECRET_SIZE))) {
            secrecy->keys[i].holders |= UINT64_C(1) << node;
            return i;
        }
    if (secrecy->count == secrecy->capacity) {
        struct key *keys = realloc(secrecy->keys, (2 * (size_t)secrecy->capacity + 8) * sizeof *keys);
        if (keys == NULL) {
            br_run_stop_for_memory(run);
            return UINT32_MAX;
        }
        secrecy->keys = keys;
        secrecy->capacity = 2 * secrecy->capacity + 8;
    }
    struct key *key = &secrecy->keys[secrecy->count];
    *key = (struct key){.maker = node, .bans = br_tls_bans_of(run, node), .holders = UINT64_C(1) << node};
    memcpy(key->secret, secret.data, sizeof key->secret);
    return secrecy->count++;
}

static void forget_keys_of(struct br_run *run, void *state, uint32_t node)
{
    struct secrecy *secrecy = state;
    (void)run;
    for (uint32_t i = 0; secrecy != NULL && i < secrecy->count; i++) {
        secrecy->keys[i].holders &= ~(UINT64_C(1) << node);
        secrecy->keys[i].droppers &= ~(UINT64_C(1) << node);
    }
}

void br_tls_note_drop(struct br_run *run, uint32_t node)
{
    struct secrecy *secrecy = secrecy_of(run);
    for (uint32_t i = 0; secrecy != NULL && i < secrecy->count; i++)
        if ((secrecy->keys[i].holders & ~secrecy->keys[i].droppers) >> node & 1) {
            secrecy->keys[i].droppers |= UINT64_C(1) << node;
            secrecy->keys[i].dropped_at[node] = br_run_now(run);
        }
}

static void judge_use_after_drop(struct br_run *run, uint32_t node, uint32_t number, const char *verb)
{
    const struct secrecy *secrecy = secrecy_of(run);
    if (secrecy == NULL || number >= secrecy->count || !(secrecy->keys[number].droppers >> node & 1))
        return;
    bruit_time dropped_at = secrecy->keys[number].dropped_at[node];
    const struct br_truth_node *truth = &run->truth->nodes[node];
    br_run_applies(run, &br_check_secrecy);
    if (truth->is_sound && br_truth_has_lasted(run, br_time_max(dropped_at, truth->sound_since), DROPPING))
        br_run_find(run, &br_check_secrecy, "n%u dropped an authority %.1f s ago, and %s with a key from before",
                    (unsigned)node, (double)(br_run_now(run) - dropped_at) / 1e9, verb);
}

void br_tls_note_open(struct br_run *run, uint32_t node, uint32_t number)
{
    judge_use_after_drop(run, node, number, "opens a datagram");
}

void br_tls_note_seal(struct br_run *run, uint32_t node, uint32_t number)
{
    const struct secrecy *secrecy = secrecy_of(run);
    judge_use_after_drop(run, node, number, "seals a datagram");
    uint32_t bans = secrecy == NULL || number >= secrecy->count ? 0 : br_tls_bans_of(run, node) & ~run->tls->disputed;
    if (bans == 0)
        return;
    const struct key *key = &secrecy->keys[number];
    br_run_applies(run, &br_check_secrecy);
    for (uint32_t holder = 0; holder < run->count; holder++) {
        struct br_sim_certificate told = {.node = holder, .serial = key->told[holder]};
        if (holder == key->maker && br_tls_may_use_earlier_certificate(run, holder) &&
            !br_tls_is_banned(run, bans, &told)) /* a ban of the name also hits the earlier certificate */
            continue;
        const struct br_sim_certificate *its = holder == key->maker ? &run->tls->hosts[holder].provider.own : &told;
        if (holder != node && its->serial != 0 && br_tls_is_banned(run, bans, its))
            br_run_find(run, &br_check_secrecy, "n%u knows that n%u is revoked, and seals with a key that n%u has",
                        (unsigned)node, (unsigned)holder, (unsigned)holder);
    }
}

static bool has_secret(struct bruit_bytes plain, const struct key *key)
{
    for (size_t at = 0; at + sizeof key->secret <= plain.size && at < KEYS_END; at++)
        if (plain.data[at] == key->secret[0] && memcmp(plain.data + at, key->secret, sizeof key->secret) == 0)
            return true;
    return false;
}

static bool is_proof_against(const struct br_run *run, uint32_t node, const struct br_sim_certificate *peer,
                             struct bruit_bytes plain)
{
    const struct bruit_tls_provider *provider = &run->tls->hosts[node].provider.provider;
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    struct br_tls_note note;
    if (plain.data[0] != BR_CONTROL_PROOF || plain.size < BR_CONTROL_HEAD ||
        br_tls_note_decode(&note, br_bytes(plain.data + BR_CONTROL_HEAD, plain.size - BR_CONTROL_HEAD)) != 0)
        return false;
    provider->sha256(provider->context, note.text, id);
    for (uint32_t i = 0; i < run->tls->note_count; i++)
        if (memcmp(run->tls->notes[i].id, id, sizeof id) == 0)
            return br_tls_is_banned(run, run->tls->notes[i].bans, peer);
    return false;
}

void br_tls_note_write(struct br_run *run, uint32_t node, const struct br_sim_certificate *peer,
                       struct bruit_bytes plain)
{
    struct secrecy *secrecy = secrecy_of(run);
    if (secrecy == NULL || plain.data[0] == BR_CONTROL_HELLO || plain.data[0] == BR_CONTROL_REFUSAL ||
        is_proof_against(run, node, peer, plain))
        return;
    for (uint32_t i = 0; i < secrecy->count && plain.data[0] == BR_CONTROL_UPDATE; i++) {
        struct key *key = &secrecy->keys[i];
        if (key->told[peer->node] != 0 || !has_secret(plain, key))
            continue;
        key->told[peer->node] = peer->serial;
        if (br_tls_is_banned(run, key->bans & ~run->tls->disputed, peer))
            br_run_find(run, &br_check_secrecy, "n%u tells n%u a key that n%u made when it knew n%u to be revoked",
                        (unsigned)node, (unsigned)peer->node, (unsigned)key->maker, (unsigned)peer->node);
    }
    if (br_tls_is_banned(run, br_tls_bans_of(run, node), peer))
        br_run_find(run, &br_check_secrecy, "n%u knows that n%u is revoked, and writes %zu bytes to it", (unsigned)node,
                    (unsigned)peer->node, plain.size);
    const struct br_tls_host *host = &run->tls->hosts[node];
    if (host->mode != BRUIT_TLS_OFF && !(host->provider.trusted >> peer->authority & 1))
        br_run_find(run, &br_check_secrecy, "n%u has dropped the authority of n%u, and writes %zu bytes to it",
                    (unsigned)node, (unsigned)peer->node, plain.size);
}

static void on_packet(struct br_run *run, void *state, const struct bruit_sim_packet *packet)
{
    if (state != NULL && run->tls->hosts[packet->from].mode == BRUIT_TLS_REQUIRE && !br_envelope_begins(packet->bytes))
        br_run_find(run, &br_check_secrecy, "n%u requires TLS, and sends a datagram without the members' key",
                    (unsigned)packet->from);
}

const struct br_check br_check_secrecy = {
    .name = "secrecy",
    .sentence = "no key reaches a member that its maker knew to be revoked",
    .needs_tls = true,
    .begin = begin,
    .end = end,
    .on_start = forget_keys_of,
    .on_packet = on_packet,
};
