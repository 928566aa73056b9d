/* bruit topic, the group of commands, and bruit topic publish. */
#include "agent/rpc/write.h"
#include "cli/command.h"

#include <bruit/topic.h>

#include <errno.h>
#include <unistd.h>

/* Reads one byte beyond the limit, to tell a message that is too long. Returns 0, or errno. */
static int read_payload(const char *path, struct br_blob *payload)
{
    FILE *file = path == NULL ? stdin : fopen(path, "rb");
    if (file == NULL)
        return errno;
    uint8_t *place = br_blob_reserve(payload, BRUIT_TOPIC_MESSAGE_MAX + 1);
    payload->size = place == NULL ? 0 : fread(place, 1, BRUIT_TOPIC_MESSAGE_MAX + 1, file);
    int error = place == NULL ? ENOMEM : ferror(file) ? errno : 0;
    if (path != NULL)
        (void)fclose(file);
    return error;
}

static int publish_message(struct br_cli *cli)
{
    const char *path = cli->word_count > 1 && strcmp(cli->words[1], "-") != 0 ? cli->words[1] : NULL;
    struct bruit_bytes topic = br_bytes_string(cli->words[0]);
    struct br_blob payload = BR_BLOB_EMPTY;
    if (!br_cli_connect(cli)) /* before standard input is consumed */
        return 1;
    if (path == NULL && isatty(STDIN_FILENO))
        br_cli_warn(cli, "type the message, and end it with Ctrl-D");
    int error = read_payload(path, &payload);
    size_t size = payload.size;
    br_pack_map(&cli->request, NULL, 2);
    br_rpc_write_bytes(&cli->request, "Payload", br_blob_bytes(&payload));
    br_pack_text(&cli->request, "Topic", topic);
    br_blob_release(&payload);
    if (error != 0)
        return br_cli_error(
            cli, "Error reading %s: %s%s", path == NULL ? "standard input" : path, strerror(error),
            error == ENOENT ? BR_SPELLED(". To publish a text, pipe it in: echo TEXT | bruit topic publish NAME") : "");
    if (size > BRUIT_TOPIC_MESSAGE_MAX)
        return br_cli_error(cli, "Error publishing: a message has at most 8 MiB (%d bytes): split it",
                            BRUIT_TOPIC_MESSAGE_MAX);
    if (!br_cli_call(cli, "topic-publish", NULL))
        return 1;
    br_blob_printf(&cli->text, "Published %zu byte%s on ", size, size == 1 ? "" : "s");
    br_quote(&cli->text, topic);
    br_blob_text(&cli->text, "\n");
    br_json_bytes(&cli->json, "topic", topic);
    br_json_uint(&cli->json, "size", size);
    return 0;
}

const struct br_command br_command_topic_publish = {
    .name = "topic publish",
    .synopsis = "Publishes a file or standard input to all members",
    .usage = "Usage: bruit topic publish [options] name [file]\n\n"
             "  Publishes the file, or without one standard input, as one message of up to\n"
             "  8 MiB. It returns when the agent has the message, and waits while the other\n"
             "  members are far behind.\n",
    .example = "bruit topic publish cache/users message.json",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_CLUSTER | BR_COMMAND_LATE_FLAGS,
    .arity = {1, 2, "A topic name must be specified.",
              "Too many command line arguments. Only a name and a file may be specified."},
    .completes = "path",
    .failure = "Error publishing",
    .run = publish_message,
};

const struct br_command br_command_topic = {
    .name = "topic",
    .synopsis = "Publishes messages to all members, and subscribes",
    .usage = "Usage: bruit topic <command> [options] [arguments]\n\n"
             "  Publishes messages to all bruit members, without a broker. Each running member\n"
             "  gets each message once, in its publisher's order, or is told that it missed\n"
             "  some.\n",
    .completes = "list|publish|subscribe",
};
