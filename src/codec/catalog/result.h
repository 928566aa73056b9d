/*
 * The result of an external check, and the announcement of an agent that runs such checks
 * (docs/internals/decisions/0185-external-checks.md).
 *
 * An announcement is an ephemeral key without a value: BR_CHECKER_PREFIX and the agent's name.
 *
 * A result has the key of its check, with BR_RESULT_PREFIX in the place of BR_KV_EXTERNAL. Its value is
 *
 *     u8 1, u64 hash of the target, u8 verdict, u8 flags (1: nobody can run it), output, u8 0, u8 reports
 *     each report:   u64 hash of an agent's name, u8 outcome, u8 flags (1: it has seen the check pass)
 *
 * Further bytes and flags are ignored, so that a later release can add fields.
 */
#ifndef BR_CODEC_CATALOG_RESULT_H
#define BR_CODEC_CATALOG_RESULT_H

#include "codec/catalog/external.h"

#define BR_CHECKER_PREFIX BR_KV_LIVE "checkers/"
#define BR_RESULT_PREFIX BR_KV_LIVE "rs/"
_Static_assert(sizeof BR_RESULT_PREFIX == sizeof BR_KV_EXTERNAL, "each check has room for the key of its result");

/* Is it a result or an announcement? Agents write those again by themselves, so no stop waits for them. */
static inline bool br_is_key_of_checkers(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_RESULT_PREFIX)) ||
           br_bytes_has_prefix(key, br_bytes_text(BR_CHECKER_PREFIX));
}

/* Twice the candidates of a check, so that agents which are away for a while are remembered. */
#define BR_RESULT_REPORTS_MAX 64
#define BR_RESULT_OUTPUT_MAX 700
#define BR_RESULT_SIZE_MAX (13 + BR_RESULT_OUTPUT_MAX + 10 * BR_RESULT_REPORTS_MAX)

/* Those before BR_RESULT_NONE are the values of enum bruit_health. Without a verdict, the registered status counts. */
enum br_result_verdict { BR_RESULT_PASSING, BR_RESULT_WARNING, BR_RESULT_CRITICAL, BR_RESULT_NONE };

/* What one run has found. The last two are failures. */
enum br_outcome {
    BR_OUTCOME_NONE,
    BR_OUTCOME_PASSED,
    BR_OUTCOME_WARNED,    /* a pass with a warning */
    BR_OUTCOME_REFUSED,   /* the target has refused the connection, or answered with an error */
    BR_OUTCOME_UNREACHED, /* any other failure, which may as well be that of the agent or its network */
};

struct br_result_report {
    uint64_t agent; /* br_result_hash() of its name */
    enum br_outcome outcome;
    bool has_seen_pass;
};

struct br_result {
    uint64_t target; /* br_result_hash_target() */
    enum br_result_verdict verdict;
    bool is_unrun; /* all candidates have tried, and none has reached the target */
    const char *output;
    size_t report_count;
    struct br_result_report reports[BR_RESULT_REPORTS_MAX];
};

uint64_t br_result_hash(struct bruit_bytes bytes);

/*
 * Hashes the kind and the public target of a definition in JSON. With more of it, a reader could test guesses of its
 * credentials, and a new interval would make the agents forget that the check has passed.
 */
uint64_t br_result_hash_target(const char *definition);

/* The output must not exceed BR_RESULT_OUTPUT_MAX. BR_RESULT_SIZE_MAX bytes are enough. */
void br_result_encode(struct br_writer *w, const struct br_result *result);

/*
 * Returns whether `value` is a valid result for the target of this definition. The output then points into `value`.
 * Otherwise `out` is the result of a check that has never run.
 */
bool br_result_decode(struct bruit_bytes value, const char *definition, struct br_result *out);

/* Gives the check the health and the output of `value`, if that is a result for its target. */
void br_result_apply(struct bruit_bytes value, struct br_external_check *check);

#endif
