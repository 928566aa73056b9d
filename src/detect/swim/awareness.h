/*
 * Local health (Lifeguard: Dadgar, Phillips, Currey 2018, section 4.1): how reliable our own accusations are.
 *
 * The score is 0 (healthy) to config.awareness_max - 1. It increases when our probes fail in a way that suggests a
 * local problem, and when we had to refute a suspicion. It only stretches the probe interval.
 * docs/spec/wire/memberlist.md 7.4 lists the changes of the score; probe.h applies all of them except the
 * refutation.
 */
#ifndef BR_DETECT_SWIM_AWARENESS_H
#define BR_DETECT_SWIM_AWARENESS_H

#include "member/core.h"

/* What a refutation costs. */
#define BR_AWARENESS_REFUTED 1

struct br_awareness {
    struct br_core *core;
    uint32_t score;
};

void br_awareness_init(struct br_awareness *a, struct br_core *core);

/* Adds `delta`, within the bounds. */
void br_awareness_apply(struct br_awareness *a, int32_t delta);

/* interval * (score + 1) */
bruit_time br_awareness_scale(const struct br_awareness *a, bruit_time interval);

#endif
