/* bruit tags: changes the tags of an agent. */
#include "cli/tags.h"

struct options {
    struct br_values set, removed;
};

static const struct br_flag flags[] = {
    {"delete", BR_FLAG_LIST, offsetof(struct options, removed), "key", NULL, "Remove a tag; may be repeated."},
    {"set", BR_FLAG_LIST, offsetof(struct options, set), "key=value", NULL, "Set a tag; may be repeated."},
};

static int change_tags(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_tag_set tags;
    if (options->set.count == 0 && options->removed.count == 0)
        return br_cli_usage_error(cli, "");
    /* Serf reports a missing agent before an invalid tag. */
    if (!br_cli_connect(cli) || !br_cli_parse_tags(cli, &options->set, &tags))
        return 1;
    br_pack_map(&cli->request, NULL, 2);
    br_pack_strings(&cli->request, "DeleteTags", options->removed.items, options->removed.count);
    br_cli_pack_tags(cli, &tags);
    if (!br_cli_call(cli, "tags", NULL))
        return 1;
    br_cli_line(cli, "Successfully updated agent tags");
    br_tag_set_write_json(&cli->json, "set", &tags);
    br_json_array(&cli->json, "deleted");
    for (size_t i = 0; i < options->removed.count; i++)
        br_json_string(&cli->json, NULL, options->removed.items[i]);
    return 0;
}

const struct br_command br_command_tags = {
    .name = "tags",
    .synopsis = "Changes the tags of an agent",
    .usage = "Usage: bruit tags [options]\n\n"
             "  Changes the tags of a running agent.\n",
    .example = "bruit tags -set role=web -delete canary",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER,
    .arity = {.too_many = "Too many command line arguments: repeat -set or -delete for each tag."},
    BR_COMMAND_FLAGS(flags),
    .failure = "Error setting tags",
    .run = change_tags,
};
