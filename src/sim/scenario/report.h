/* The report of a run: its configuration before the start, and its findings at the end. */
#ifndef BR_SIM_SCENARIO_REPORT_H
#define BR_SIM_SCENARIO_REPORT_H

#include "sim/report/document.h"
#include "sim/scenario/run.h"

/* Fills in seed, revision and the whole configuration. */
void br_run_describe(struct br_report *report, const struct br_scenario *scenario);
/* The tables of what was found and counted. `is_whole` false: it was ended early. */
void br_run_summarize(struct br_report *report, const struct br_run *run, bool is_whole);
/* Adds the table "findings", which br_run_summarize() leaves out if it is empty. */
void br_run_list_findings(struct br_report *report, const struct br_run *run);
/* "nothing wrong", ... */
const char *br_outcome_name(enum br_outcome outcome);

/* Signals that say the program is broken end it with BR_OUTCOME_CRASH, after `line` was written. */
void br_catch_crashes(const char *line);

#endif
