/* What operators are told of the marks of maintenance (docs/reference/maintenance.md). */
#ifndef BR_AGENT_MAINTENANCE_REPORT_H
#define BR_AGENT_MAINTENANCE_REPORT_H

#include "agent/maintenance/target.h"

/* Writes "Marks": all of them. */
void br_marks_write_list(struct br_agent *agent, struct br_blob *out);

/* Writes "Lagging" and "LaggingCount": the live members that store marks, but do not apply them. */
void br_marks_write_lagging(const struct br_agent *agent, struct br_blob *out);

/*
 * Writes "Holds" and "HoldCount": a sentence for each mark or check that keeps an instance of the target out. The first
 * "MarkCount" are about marks.
 */
void br_marks_write_holds(struct br_agent *agent, const struct br_mark *target, struct br_blob *out);

/* Writes the map "marks" of `stats`, if some are older than a day. */
void br_marks_write_stats(const struct br_agent *agent, struct br_blob *out);

#endif
