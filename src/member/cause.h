/* The evidence for a member's failure as one phrase, for logs and people. */
#ifndef BR_MEMBER_CAUSE_H
#define BR_MEMBER_CAUSE_H

#include <bruit/member.h>

#define BR_EVIDENCE_TEXT_MAX 128

/* Returns the phrases of all bits with commas between, in `text`; without a bit, a static phrase for the cause. */
const char *br_evidence_format(enum bruit_cause cause, uint32_t evidence, char text[BR_EVIDENCE_TEXT_MAX]);

#endif
