/* What presence.c builds on. The other files of the module need only core.h. */
#ifndef BR_MODULE_SERVICE_PRESENCE_H
#define BR_MODULE_SERVICE_PRESENCE_H

#include "module/service/core.h"

/* A member whose life is unknown, or that is unheard, is pinged this often. Its probe may be a whole round away. */
#define BR_SERVICE_ASK_INTERVAL BRUIT_SECOND

/* ------------------------------------------------------------------ presence.c */

void br_service_enter_phase(struct br_services *services, struct br_absence *absence, enum br_absence_phase phase,
                            bruit_time duration);
void br_service_await_fresh_records(struct br_services *services, struct br_absence *absence);

/* ------------------------------------------------------------------ unheard.c */

/* As leaving, left or pruned. */
bool br_service_is_listed_as_gone(const struct br_services *services, struct bruit_bytes name);
bool br_service_is_written_off(const struct br_services *services, struct bruit_bytes name);
/* The evidence about a live member has changed. */
void br_service_follow_reach(struct br_services *services, const struct bruit_member *member);
/* Enters the phase UNHEARD. */
void br_service_await_answer(struct br_services *services, struct br_absence *absence, bruit_node node);
/* In that phase: at each ping, and when its time is over. */
void br_service_ask_around(struct br_services *services, const struct br_absence *absence, bruit_node node);
void br_service_review_silence(struct br_services *services, struct br_absence *absence);

/* ------------------------------------------------------------------ absences.c */

/* Sets `index`, which may be NULL, to the place that the name has or would have. */
struct br_absence *br_service_find_absence(const struct br_services *services, struct bruit_bytes name,
                                           uint32_t *index);

/* NULL without memory: the member's status alone then decides, and its records stay. */
struct br_absence *br_service_add_absence(struct br_services *services, struct bruit_bytes name, uint32_t index);

void br_service_remove_absence(struct br_services *services, struct br_absence *absence);

/* ------------------------------------------------------------------ renewal.c */

bool br_service_has_records(const struct br_services *services, struct bruit_bytes name);

/* A store that expected no join is synced at once, and gets the records of its cluster only when it meets that. */
bool br_service_awaits_first_records(const struct br_services *services);

uint64_t br_service_newest_stamp(const struct br_services *services, struct bruit_bytes name);

/* May an earlier process of the member have written one of its records? That includes those that we still lack. */
bool br_service_has_old_records(const struct br_services *services, const struct br_absence *absence);

/* Only members that have a life know that they must rewrite equal records. Serf relays a return without the life. */
bool br_service_may_be_new_life(const struct br_services *services, const struct br_absence *absence,
                                const struct bruit_member *member);

bool br_service_needs_renewal(const struct br_services *services, const struct br_absence *absence,
                              const struct bruit_member *member);

/* The life that the member's records name, or 0. Of several, one that another is known to have replaced. */
uint32_t br_service_recorded_life(const struct br_services *services, const struct bruit_member *member);

/* ------------------------------------------------------------------ cut.c */

void br_service_anticipate_cut(struct br_services *services, struct bruit_bytes failed);
/* Are we cut off, and have we neither seen this member crash nor had it confirmed as failed before the cut? */
bool br_service_may_cut_explain(const struct br_services *services, const struct br_absence *absence);
/* The suspects that make a cut may come after the first failure. */
void br_service_follow_suspicion(struct br_services *services);
void br_service_follow_cut(struct br_services *services);
/* Has the member returned from a cut, and are its records still to come? */
bool br_service_is_awaited_after_cut(const struct br_absence *absence);
/* Ends the healing time of a cut early when all members are in reach, none has failed, and their records have come. */
void br_service_follow_return(struct br_services *services);

/* Ends a cut whose time is over. */
void br_service_review_cut(struct br_services *services);

bool br_service_is_hidden_by_cut(const struct br_services *services, const struct bruit_status_member *member,
                                 const struct br_absence *absence);

#endif
