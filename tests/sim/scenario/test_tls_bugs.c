/*
 * Each check of TLS finds the bug that it is there for, in a story that expects nothing by itself.
 *
 * docs/spec/promises.md says which promise each bug breaks.
 */
#include "engine/tls/state.h"
#include "sim/scenario/swarm/swarm.h"
#include "support/planted.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum bug {
    NO_BUG,
    KEEPS_OLD_KEY,     /* a note does not drop the key that the revoked member has */
    ADMITS_THE_BANNED, /* a ban ends the open connections, but new ones are not checked */
    TAKES_NO_KEY,      /* a member that has a key takes no other */
    NEVER_REPLACES,    /* a key is used for ever */
    FORGETS_NOTES,     /* the notes on the disk are not loaded */
    STAYS_FAILED,      /* a member that had failed before its revocation does not leave */
    IGNORES_LIFTS,     /* a note that undoes another has no effect */
    BANS_EVERYBODY,    /* a member with any note refuses all new connections */
    REFUSES_RENEWED,   /* so does one that has a new certificate */
    KEEPS_THE_DROPPED, /* the connections of a dropped authority last until they are renewed */
    NO_URGENT_KEY,     /* a dropped authority does not replace the key */
    READS_OLD_KEY,     /* an urgent key does not end the one before it */
    SENDS_NO_PROOF,    /* a refusal lacks the note */
};

/* ------------------------------------------------------------------ the bugs */

PLANT(void, br_keys_after_notes, struct br_tls *tls)
{
    if (planted_bug != KEEPS_OLD_KEY)
        __real_br_keys_after_notes(tls);
}

PLANT(bool, br_bans_cover_peer, const struct br_tunnel *tunnel)
{
    return planted_bug != ADMITS_THE_BANNED && __real_br_bans_cover_peer(tunnel);
}

PLANT(const struct br_buf *, br_bans_find_for_peer, const struct br_tunnel *tunnel)
{
    return planted_bug == SENDS_NO_PROOF ? NULL : __real_br_bans_find_for_peer(tunnel);
}

PLANT(bool, br_keys_take, struct br_tls *tls, const struct br_tls_update *update, struct bruit_bytes trusted)
{
    return (planted_bug != TAKES_NO_KEY || tls->newest == NULL) && __real_br_keys_take(tls, update, trusted);
}

PLANT(void, br_keys_replace, struct br_tls *tls)
{
    if (planted_bug == NEVER_REPLACES)
        tls->replace_at = BRUIT_NEVER - 1;
    else
        __real_br_keys_replace(tls);
}

PLANT(int, br_notes_load, struct br_tls *tls, struct bruit_bytes id, struct bruit_bytes bytes)
{
    return planted_bug == FORGETS_NOTES ? 0 : __real_br_notes_load(tls, id, bytes);
}

PLANT(bool, br_host_is_revoked, const struct bruit_host *host, struct bruit_bytes name)
{
    return planted_bug != STAYS_FAILED && __real_br_host_is_revoked(host, name);
}

PLANT(int, br_tls_note_decode, struct br_tls_note *out, struct bruit_bytes bytes)
{
    int status = __real_br_tls_note_decode(out, bytes);
    if (planted_bug == IGNORES_LIFTS)
        out->order.lift = 0;
    return status;
}

PLANT(void, br_opening_begin, struct br_tunnel *tunnel)
{
    const struct br_tls *tls = tunnel->tls;
    if ((planted_bug == BANS_EVERYBODY && tls->note_count > 0) || (planted_bug == REFUSES_RENEWED && tls->epoch > 1))
        br_opening_refuse(tunnel, BR_REFUSAL_REVOKED);
    else
        __real_br_opening_begin(tunnel);
}

PLANT(bool, br_opening_refuse_stranger, struct br_tunnel *tunnel)
{
    return planted_bug != KEEPS_THE_DROPPED && __real_br_opening_refuse_stranger(tunnel);
}

PLANT(void, br_keys_after_narrowing, struct br_tls *tls, bruit_time until)
{
    if (planted_bug != NO_URGENT_KEY)
        __real_br_keys_after_narrowing(tls, until);
}

PLANT(struct br_datagram_key *, br_keys_in_use, struct br_tls *tls)
{
    struct br_datagram_key *used = __real_br_keys_in_use(tls);
    for (unsigned i = 0; i < BR_TLS_KEYS_MAX && planted_bug == READS_OLD_KEY; i++)
        if (tls->keys[i].prepared != NULL && tls->keys[i].read_until == 0)
            tls->keys[i].read_until = tls->core->now + BRUIT_SECOND;
    return used;
}

/* ------------------------------------------------------------------ finding them */

/* A bug often trips several checks, and the first would end the run. So only one is heard. */
static struct br_judgement judge(enum bug bug, const char *check, const char *story)
{
    char text[BR_SWARM_TEXT_MAX];
    struct br_judgement verdict;
    uint64_t others = 0;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        others |= (uint64_t)(strcmp(br_checks[i]->name, check) != 0) << i;
    (void)snprintf(text, sizeof text, "nodes 4\nlike agent\ntls require lifetime 1m\nat 0s seed all with all\n%s%s\n",
                   strncmp(story, "for ", 4) == 0 || strstr(story, "\nfor ") != NULL ? "" : "for 100s\n", story);
    planted_bug = (int)bug;
    br_swarm_judge_without(br_bytes_string(text), bug == NO_BUG ? 0 : others, &verdict);
    return verdict;
}

static void expect_found(enum bug bug, const char *check, const char *words, const char *story)
{
    struct br_judgement usual = judge(NO_BUG, check, story), verdict = judge(bug, check, story);
    assert_string_equal(usual.text, "");
    if (strcmp(check, "accuracy") == 0 && verdict.outcome == BR_OUTCOME_GOOD) { /* the story's faults overlap */
        assert_int_equal(usual.coverage.checks[br_check_id_accuracy].wrong_seconds, 0);
        assert_int_not_equal(verdict.coverage.checks[br_check_id_accuracy].wrong_seconds, 0);
        return;
    }
    printf("%s\n", verdict.text);
    assert_string_equal(verdict.check, check);
    assert_non_null(strstr(verdict.text, words));
}

static void test_finds_a_key_that_a_revoked_member_has(void **state)
{
    (void)state;
    expect_found(KEEPS_OLD_KEY, "secrecy", "seals with a key", "at 12s revoke n3 by n0");
    expect_found(ADMITS_THE_BANNED, "secrecy", "tells n3 a key", "at 12s revoke n3 by n0 crl");
}

static void test_finds_a_dropped_authority_that_stays_in(void **state)
{
    static const char story[] =
        "at 11s trust all both\nat 12s certify all but n3 by ca2\nat 20s trust all but n3 ca2\nfor 30s";
    (void)state;
    expect_found(KEEPS_THE_DROPPED, "secrecy", "has dropped the authority of n3", story);
    expect_found(NO_URGENT_KEY, "secrecy", "with a key from before", story);
    expect_found(READS_OLD_KEY, "secrecy", "opens a datagram with a key from before", story);
}

static void test_finds_keys_that_differ_or_last(void **state)
{
    (void)state;
    expect_found(TAKES_NO_KEY, "rekeying", "different keys", "");
    expect_found(NEVER_REPLACES, "rekeying", "its lifetime is 60 s", "for 220s");
}

static void test_finds_a_revocation_without_effect(void **state)
{
    (void)state;
    expect_found(ADMITS_THE_BANNED, "exclusion", "has what n1 wrote",
                 "at 12s revoke n3 by n0 key\nat 13s put n1 password new");
    expect_found(FORGETS_NOTES, "exclusion", "has forgotten", "at 12s revoke n3 by n0\nat 30s restart all after 1s");
    expect_found(STAYS_FAILED, "exclusion", "shows it as failed", "at 12s kill n3\nat 20s revoke n3 by n0");
}

static void test_finds_a_revocation_that_cannot_be_undone(void **state)
{
    (void)state;
    expect_found(IGNORES_LIFTS, "readmission", "still apart",
                 "at 12s revoke n3 by n0\nat 20s unrevoke n3 by n1\nfor 400s");
}

static void test_finds_a_revoked_majority_that_takes_writes(void **state)
{
    (void)state;
    expect_found(SENDS_NO_PROOF, "exclusion", "takes writes", "at 12s revoke n1..n3 by n0 crl\nfor 400s");
}

static void test_takes_neither_a_revocation_nor_a_renewal_as_an_excuse(void **state)
{
    (void)state;
    expect_found(BANS_EVERYBODY, "accuracy", "which runs", "at 12s revoke n3 by n0\nat 13s certify n0\nfor 200s");
    expect_found(REFUSES_RENEWED, "accuracy", "which runs", "at 12s certify n0\nfor 200s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_finds_a_key_that_a_revoked_member_has),
        cmocka_unit_test(test_finds_a_dropped_authority_that_stays_in),
        cmocka_unit_test(test_finds_keys_that_differ_or_last),
        cmocka_unit_test(test_finds_a_revocation_without_effect),
        cmocka_unit_test(test_finds_a_revocation_that_cannot_be_undone),
        cmocka_unit_test(test_finds_a_revoked_majority_that_takes_writes),
        cmocka_unit_test(test_takes_neither_a_revocation_nor_a_renewal_as_an_excuse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
