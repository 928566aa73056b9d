/* The faults that lie on a node until they are set right. Several statements of one kind may lie on the same node. */
#ifndef BR_SIM_SCENARIO_FAULTS_H
#define BR_SIM_SCENARIO_FAULTS_H

#include "sim/scenario/run.h"

/* Makes a node slow or odd, as the statement says. */
void br_faults_impair(struct br_run_statement *st, uint32_t node);
/* Lets the proxy of a node die, or starts one, which ends the earlier deaths that have no end of their own. */
void br_faults_set_proxy(struct br_run_statement *st, uint32_t node);
/* The statement's turn has come for a node that does not exist, so there will be nothing to set right. */
void br_faults_spare(struct br_run_statement *st, uint32_t node);

/* Ends what this statement did and has not been set right yet. */
void br_faults_undo_all(struct br_run_statement *st);
/* A pause is of the process, so it ends with it. The other faults are of the host. */
void br_faults_end_pauses(struct br_run *run, uint32_t node);
/* Ends the pauses of a node, and the suspensions of its host. */
void br_faults_resume(struct br_run *run, uint32_t node);
/* Ends what lies between the nodes: rules, other links, firewalls, narrow lines and dead proxies. */
void br_faults_heal(struct br_run *run);
/* Ends every fault. */
void br_faults_calm(struct br_run *run);

/* Whether the statement is a lasting fault that has hit `node`, and has not ended there. */
bool br_faults_lies_on(const struct br_run_statement *st, uint32_t node);

#endif
