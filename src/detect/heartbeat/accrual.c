/*
 * Phi accrual: see accrual.h.
 */
#include "detect/heartbeat/accrual.h"

#include "base/check.h"
#include "base/num.h"
#include "base/time.h"

/* The largest phi for which br_num_normal_quantile() is exact. */
#define PHI_MAX 30.0

static double accrual_seconds(bruit_time duration)
{
    return (double)duration / 1e9;
}

void br_accrual_rule_init(struct br_accrual_rule *rule, const struct bruit_heartbeat_config *config)
{
    *rule = (struct br_accrual_rule){
        .is_plain = config->rule == BRUIT_HEARTBEAT_ROUNDS,
        .silence = br_time_mul(config->interval, config->rounds),
        .threshold = (double)config->threshold / 1000.0,
        .deviation_min = accrual_seconds(config->deviation_min),
        .first_interval = accrual_seconds(config->first_interval),
        .weight = 1.0 / (double)config->window,
    };
    br_accrual_rule_set_members(rule, 1);
}

void br_accrual_rule_set_members(struct br_accrual_rule *rule, size_t members)
{
    if (members == rule->members)
        return;
    double times = (double)(members < BR_ACCRUAL_MEMBERS ? BR_ACCRUAL_MEMBERS : members) / BR_ACCRUAL_MEMBERS;
    double phi = rule->threshold + 2.0 * br_num_log10(times);
    rule->z = br_num_normal_quantile(phi < PHI_MAX ? phi : PHI_MAX);
    rule->members = members;
}

void br_accrual_rule_set_cycle(struct br_accrual_rule *rule, bruit_time cycle)
{
    rule->cycle = accrual_seconds(cycle);
}

void br_accrual_begin(struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now)
{
    double mean = rule->first_interval > 2.0 * rule->cycle ? rule->first_interval : 2.0 * rule->cycle;
    double deviation = mean / 4.0;
    *pair = (struct br_accrual){(float)mean, (float)(deviation * deviation), now};
}

void br_accrual_beat(struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now)
{
    bruit_time silence = br_time_since(pair->last, now);
    if (BR_UNLIKELY(br_accrual_is_over(pair, rule, now)))
        silence = br_time_min(silence, br_time_mul(br_accrual_limit(pair, rule), 2));
    double distance = accrual_seconds(silence) - (double)pair->mean;
    double step = rule->weight * distance;
    pair->variance = (float)((1.0 - rule->weight) * ((double)pair->variance + step * distance));
    pair->mean = (float)((double)pair->mean + step);
    pair->last = now;
}

static double least_deviation(const struct br_accrual_rule *rule)
{
    return rule->deviation_min + rule->cycle;
}

static double deviation_of(const struct br_accrual *pair, const struct br_accrual_rule *rule)
{
    double deviation = br_num_sqrt((double)pair->variance);
    double least = least_deviation(rule);
    return deviation > least ? deviation : least;
}

bruit_time br_accrual_limit(const struct br_accrual *pair, const struct br_accrual_rule *rule)
{
    if (rule->is_plain)
        return rule->silence;
    double limit = (double)pair->mean + rule->z * deviation_of(pair, rule);
    return limit <= 0.0 ? 0 : limit > 1e9 ? BRUIT_NEVER : (bruit_time)(limit * 1e9);
}

bool br_accrual_is_over(const struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now)
{
    bruit_time silence = br_time_since(pair->last, now);
    /* Nearly always the silence is short even for the least deviation, and no square root is needed. */
    if (!rule->is_plain && accrual_seconds(silence) <= (double)pair->mean + rule->z * least_deviation(rule))
        return false;
    return silence > br_accrual_limit(pair, rule);
}

double br_accrual_phi(const struct br_accrual *pair, const struct br_accrual_rule *rule, bruit_time now)
{
    double silence = accrual_seconds(br_time_since(pair->last, now));
    double deviation = deviation_of(pair, rule);
    return br_num_normal_digits((silence - (double)pair->mean) / (deviation > 0.0 ? deviation : 1e-9));
}
