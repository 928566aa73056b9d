/* The tags of flags; see tags.h. */
#include "cli/tags.h"

bool br_cli_parse_tags(struct br_cli *cli, const struct br_values *pairs, struct br_tag_set *out)
{
    int code = 0;
    out->count = 0;
    for (size_t i = 0; i < pairs->count && code == 0; i++) {
        struct bruit_bytes key, value;
        if (!br_pair_split(pairs->items[i], &key, &value))
            code = br_cli_error(cli, "Error: Invalid tag: '%s'", pairs->items[i]);
        else if (br_tag_set_put(out, key, value) != 0)
            code = br_cli_error(cli, "Error: more than %d tags", BR_TAGS_MAX);
    }
    return code == 0;
}

void br_cli_pack_tags(struct br_cli *cli, const struct br_tag_set *tags)
{
    BR_ASSERT(tags->count <= BR_TAGS_MAX);
    br_pack_map(&cli->request, "Tags", tags->count);
    for (size_t i = 0; i < tags->count; i++) {
        br_pack_text(&cli->request, NULL, tags->tags[i].key);
        br_pack_text(&cli->request, NULL, tags->tags[i].value);
    }
}
