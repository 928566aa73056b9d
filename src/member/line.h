/* The two directions of the line to a member. Links and modules both name them. */
#ifndef BR_MEMBER_LINE_H
#define BR_MEMBER_LINE_H

enum br_line_way { BR_LINE_IN, BR_LINE_OUT };

#endif
