/* What befalls the host of a node in a scenario: `firewall`, `suspend`, `wall`, and `replace` by a new host. */
#ifndef BR_SIM_SCENARIO_HOSTS_H
#define BR_SIM_SCENARIO_HOSTS_H

#include "sim/scenario/run.h"
#include "sim/scenario/words.h"

/* What stands behind the verbs; see struct br_form. br_read_renew() finds the node read already. */
void br_read_firewall(struct br_words *w, struct br_statement *s);
void br_read_wall(struct br_words *w, struct br_statement *s);
void br_read_renew(struct br_words *w, struct br_statement *s);

/* Carries out one of these actions, and records the fault. */
void br_run_host_act(struct br_run_statement *st, uint32_t node);

/*
 * Before any process starts: sets the wall clocks that are wrong from time 0, and sees to it that processes read theirs
 * once a minute. Returns 0 or BRUIT_ENOMEM.
 */
int br_run_set_up_wall_clocks(struct br_run *run);
/* Gives the wall time to the kv module of a running node, as an agent does at its start and before each write. */
void br_run_tell_wall_time(struct br_run *run, uint32_t node);
/* A member takes a jump ahead for a stall, and reads the wall clock before it dates another record. */
void br_run_read_wall_after_jump(struct br_run *run, uint32_t node);

#endif
