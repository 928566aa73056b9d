/* bruit keygen: creates an encryption key. */
#include "cli/command.h"

#include <bruit/cipher.h>

#define KEY_SIZE 32 /* AES-256 */

static int generate_key(struct br_cli *cli)
{
    uint8_t key[KEY_SIZE];
    char text[4 * ((KEY_SIZE + 2) / 3) + 1];
    if (bruit_entropy_os(NULL, key, sizeof key) != 0)
        return br_cli_error(cli, "Error reading random data: the operating system gave none");
    br_base64_encode(br_bytes(key, sizeof key), text);
    br_cli_line(cli, "%s", text);
    br_json_string(&cli->json, "key", text);
    return 0;
}

const struct br_command br_command_keygen = {
    .name = "keygen",
    .synopsis = "Makes a new encryption key",
    .usage = "Usage: bruit keygen [options]\n\n"
             "  Prints a new random key for \"bruit agent -encrypt\" or \"serf agent -encrypt\".\n",
    .example = "bruit keygen",
    .traits = BR_COMMAND_FORMAT,
    .run = generate_key,
};
