/*
 * The names of services that have lost their last instance within a day. Their metrics stay, at zero, because an alert
 * cannot fire for a series that is absent.
 */
#ifndef BR_AGENT_CATALOG_VANISHED_H
#define BR_AGENT_CATALOG_VANISHED_H

#include <bruit/types.h>

#define BR_VANISHED_FOR (86400 * BRUIT_SECOND)
/* Any member can invent names, and each is three series on every agent. The oldest gives way. */
#define BR_VANISHED_MAX 1000

/* Zero at first. */
struct br_vanished {
    bruit_time now; /* set by the owner before a change */
    struct br_vanished_service {
        char *name; /* owned */
        bruit_time at;
    } *services; /* the oldest first; no two names differ only in case */
    size_t count;
};

/* Copies the name. Without memory it is not remembered. */
void br_vanished_add(struct br_vanished *vanished, const char *name);

/* Forgets those that vanished BR_VANISHED_FOR or longer before `vanished->now`. */
void br_vanished_expire(struct br_vanished *vanished);

void br_vanished_fini(struct br_vanished *vanished);

#endif
