/*
 * Rekeying: members that send TLS and are in touch (truth.h) end with one datagram key and the same notes, as far as
 * they trust the same authorities. And the key of a sound member is replaced in time.
 */
#include "base/time.h"
#include "sim/scenario/tls/state.h"
#include "sim/scenario/truth.h"

#include <stdlib.h>

/* A member that has missed a key finds out when that is used, 10 s after it was made. As much again is for losses. */
#define SETTLING (20 * BRUIT_SECOND)

/* By pair: when they last had nothing to repair. */
static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL || run->tls == NULL)
        return 0;
    *state = calloc((size_t)run->capacity * run->capacity, sizeof(bruit_time));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static bool takes_part(const struct br_run *run, uint32_t node)
{
    return br_run_is_member(run, node) && run->truth->nodes[node].is_sound &&
           run->tls->hosts[node].mode >= BRUIT_TLS_SEND;
}

static struct bruit_tls_status status_of(const struct br_run *run, uint32_t node)
{
    struct bruit_tls_status status;
    bruit_tls_status_get(bruit_sim_engine(run->sim, node), &status);
    return status;
}

/* NULL if they agree. */
static const char *find_difference(const struct br_run *run, uint32_t a, uint32_t b)
{
    const struct br_tls_host *hosts = run->tls->hosts;
    struct bruit_tls_status one = status_of(run, a), other = status_of(run, b);
    if ((br_tls_notes_of(run, a) ^ br_tls_notes_of(run, b)) &
        br_tls_notes_signed_by(run, hosts[a].provider.trusted & hosts[b].provider.trusted))
        return "notes";
    return one.has_key && other.has_key && one.key_id == other.key_id ? NULL : "keys";
}

static void look_at_pair(struct br_run *run, bruit_time *agreed, uint32_t a, uint32_t b)
{
    bruit_time limit = SETTLING + 2 * (bruit_time)run->count * run->limits.probe_interval;
    bool is_owed = takes_part(run, a) && takes_part(run, b) && br_truth_known_since(run, a, b) != BRUIT_NEVER &&
                   br_truth_known_since(run, b, a) != BRUIT_NEVER;
    const char *difference = is_owed ? find_difference(run, a, b) : NULL;
    if (is_owed && br_truth_has_lasted(run, br_truth_known_since(run, a, b), limit))
        br_run_applies(run, &br_check_rekeying);
    if (difference == NULL)
        *agreed = br_run_now(run);
    else if (br_truth_has_lasted(run, *agreed, limit))
        br_run_find(run, &br_check_rekeying, "n%u and n%u are in touch, and have had different %s for %.0f s",
                    (unsigned)a, (unsigned)b, difference, (double)limit / 1e9);
}

/* Anybody replaces a key after two lifetimes, and looks once in a lifetime whether it has to. */
static void look_at_age(struct br_run *run, uint32_t node)
{
    bruit_time lifetime = run->scenario->key_lifetime;
    if (!takes_part(run, node) || !br_truth_has_lasted(run, run->truth->nodes[node].sound_since, lifetime + SETTLING))
        return;
    bruit_time age_max = 3 * lifetime + SETTLING;
    if (status_of(run, node).key_age > age_max)
        br_run_find(run, &br_check_rekeying, "the key of n%u is over %.0f s old, and its lifetime is %.0f s",
                    (unsigned)node, (double)age_max / 1e9, (double)lifetime / 1e9);
}

static void look(struct br_run *run, void *state)
{
    for (uint32_t a = 0; state != NULL && a < run->capacity; a++) {
        for (uint32_t b = 0; b < a; b++) {
            bruit_time *agreed = (bruit_time *)state + (size_t)a * run->capacity + b;
            if (a < run->count)
                look_at_pair(run, agreed, a, b);
            else
                *agreed = br_run_now(run);
        }
        if (a < run->count)
            look_at_age(run, a);
    }
}

const struct br_check br_check_rekeying = {
    .name = "rekeying",
    .sentence = "connected members end with one key and the same revocations",
    .is_liveness = true,
    .needs_tls = true,
    .begin = begin,
    .look = look,
};
