/* The tags of flags such as -tag key=value, on their way into a request. */
#ifndef BR_CLI_TAGS_H
#define BR_CLI_TAGS_H

#include "agent/config/tags.h"
#include "cli/command.h"

/* Parses the pairs into `out`; the last value of a key wins. On failure it prints the error and returns false. */
bool br_cli_parse_tags(struct br_cli *cli, const struct br_values *pairs, struct br_tag_set *out);

/* Appends the field "Tags" to the request. */
void br_cli_pack_tags(struct br_cli *cli, const struct br_tag_set *tags);

#endif
