/* bruit version: prints the versions of bruit and of Serf's protocol. */
#include "cli/command.h"

enum { PROTOCOL_MIN = 2, PROTOCOL_MAX = 5 };

static int show_version(struct br_cli *cli)
{
    br_cli_line(cli, "bruit %s", BRUIT_VERSION);
    br_cli_line(cli, "Agent Protocol: %d (Understands back to: %d)", PROTOCOL_MAX, PROTOCOL_MIN);
    br_json_string(&cli->json, "version", BRUIT_VERSION);
#ifdef BRUIT_STATIC
#ifdef BRUIT_LEAN
    const char *lacks = "the HTTP server (-http-addr), and NSS plugins for host names";
#else
    const char *lacks = "NSS plugins for host names";
#endif
    br_cli_line(cli, "This static build lacks %s", lacks);
    br_json_string(&cli->json, "lacks", lacks);
#endif
    br_json_object(&cli->json, "protocol");
    br_json_uint(&cli->json, "max", PROTOCOL_MAX);
    br_json_uint(&cli->json, "min", PROTOCOL_MIN);
    return 0;
}

const struct br_command br_command_version = {
    .name = "version",
    .synopsis = "Prints the version",
    .usage = "Usage: bruit version [options]\n\n"
             "  Prints the version of the program and of its protocol.\n",
    .example = "bruit version",
    .traits = BR_COMMAND_FORMAT,
    .run = show_version,
};
