/*
 * Phi accrual (Hayashibara, Defago, Yared, Katayama: "The phi accrual failure detector", 2004): has a member been
 * silent for longer than can be chance?
 *
 * The paper assumes that the times between heartbeats are normally distributed, and takes their mean and deviation from
 * a window of the latest ones. Phi says how unlikely a silence is: with phi = 8, one silence in 10^8 lasts longer and
 * still ends. A member is convicted when phi reaches a threshold.
 *
 * We differ from the paper in three ways:
 *
 *   no window       mean and variance are moving averages, in which each arrival weighs 1/window. That takes 16 bytes
 *                   for each pair of members, so that 10,000 members that all know each other fit into one machine.
 *   a limit         for a given mean and deviation, the threshold is reached after a silence of mean + z * deviation.
 *                   So a verdict costs one comparison; phi itself is computed for people only.
 *   large clusters  the paper judges one pair. In a cluster everybody judges everybody: ten times the members mean a
 *                   hundred times the chances of a false verdict. So beyond BR_ACCRUAL_MEMBERS members the threshold
 *                   grows by 2 with each tenfold.
 *
 * BRUIT_HEARTBEAT_ROUNDS is the plain rule instead: a member is convicted after a fixed number of intervals of silence.
 */
#ifndef BR_DETECT_HEARTBEAT_ACCRUAL_H
#define BR_DETECT_HEARTBEAT_ACCRUAL_H

#include <bruit/config.h>

#define BR_ACCRUAL_MEMBERS 100

/* What one member knows of the heartbeats of another. */
struct br_accrual {
    float mean;     /* of the times between arrivals, in seconds */
    float variance; /* in seconds squared */
    bruit_time
        last; /* when the last one arrived, on a clock that stands still while this process is stalled */
};

/* The rule by which an engine judges all others. */
struct br_accrual_rule {
    bool is_plain;
    bruit_time silence;    /* plain: the limit */
    double threshold;      /* phi, as configured */
    double z;              /* of the threshold for the present number of members */
    size_t members;        /* that number */
    double deviation_min;  /* in seconds: a smaller deviation counts as this */
    double first_interval; /* in seconds: the mean before the second arrival */
    double cycle;          /* in seconds: see br_accrual_rule_set_cycle() */
    double weight;         /* of one arrival in the averages */
};

void br_accrual_rule_init(struct br_accrual_rule *rule, const struct bruit_heartbeat_config *config);

/* How many members there are now. Cheap when the number is the same as before. */
void br_accrual_rule_set_members(struct br_accrual_rule *rule, size_t members);

/*
 * How long it takes until heartbeat gossip has mentioned every member once; 0: each round mentions all. With a small
 * budget a round has room for some members only, and heartbeats arrive rarely and unevenly. So the mean begins with two
 * cycles at least, and the least deviation is one cycle longer.
 */
void br_accrual_rule_set_cycle(struct br_accrual_rule *rule, bruit_time cycle);

/* The first heartbeat has arrived. */
void br_accrual_begin(struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now);
/*
 * Another one has arrived. If the silence before it was over the limit, it counts as twice the limit at most: one long
 * interruption must not make us patient for ever.
 */
void br_accrual_beat(struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now);

/* How long a silence has to be to reach the threshold; and whether the present one is. */
bruit_time br_accrual_limit(const struct br_accrual *pair, const struct br_accrual_rule *rule);
bool br_accrual_is_over(const struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now);

/* Phi of the present silence, also when the plain rule judges. */
double br_accrual_phi(const struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now);

#endif
