/* bruit accept: reads an invitation, and gives this host its files. */
#include "cli/invite/job.h"

#include "agent/invitation/pem.h"

#include <errno.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

/* What follows a pasted invitation within this time, such as the rest of a mail, must not reach the shell. */
#define PASTE_PAUSE_MS 300
#define CONTROL_C 3
#define CONTROL_D 4
#define REMEDY "If this invitation is the current one, repeat the command as \"bruit accept -replace\"."

struct options {
    const char *config_dir, *node;
    bool replaces;
};

static const struct br_flag flags[] = {
    {"config-dir", BR_FLAG_TEXT, offsetof(struct options, config_dir), "path", BR_HOST_FOLDER, BR_HOST_FOLDER_HELP},
    {"node", BR_FLAG_TEXT, offsetof(struct options, node), "name", NULL,
     "The name that the invitation must have. With a group's, the member is NAME.GROUP. "
     "Default: that of the settings, or the host name."},
    {"replace", BR_FLAG_SWITCH, offsetof(struct options, replaces), NULL, NULL,
     "Renew the CAs, certificate, key, name and seeds where they differ from the invitation. Other settings stay."},
};

/* Appends one burst of input. Returns false at the end of the input. */
static bool read_burst(struct br_blob *text)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    do {
        uint8_t *place = br_blob_reserve(text, BUFSIZ);
        ssize_t size = place == NULL ? 0 : read(STDIN_FILENO, place, BUFSIZ);
        if (size <= 0 || text->size > BR_INVITATION_TEXT_MAX)
            return size < 0 && errno == EINTR;
        text->size += (size_t)size;
    } while (poll(&input, 1, PASTE_PAUSE_MS) > 0);
    return true;
}

/* A slow connection may pause within a paste. So only Enter by itself, or Ctrl-D, ends an incomplete one. */
static int read_paste(struct br_invitation *out, char *why)
{
    struct br_blob text = BR_BLOB_EMPTY;
    int error = BRUIT_ENOENT;
    for (bool is_over = false; error == BRUIT_ENOENT && !is_over;) {
        size_t before = text.size;
        is_over = !read_burst(&text);
        uint8_t last = text.size > before ? text.data[text.size - 1] : 0;
        is_over |= last == CONTROL_D || (text.size == before + 1 && (last == '\n' || last == '\r'));
        br_invitation_release(out);
        error = last == CONTROL_C ? br_why(why, BRUIT_ECLOSED, "interrupted, and nothing has changed")
                                  : br_invitation_parse(out, br_blob_bytes(&text), why);
        if (error == BRUIT_ENOENT && !is_over && last == '\n')
            (void)fputs("\nThat is no whole invitation. Paste the rest, or press Enter to give up: ", stderr);
    }
    br_secret_release(&text);
    return error;
}

/* A terminal would show the secret, and would cut a line off at 4,095 characters. */
static int read_from_terminal(struct br_invitation *out, const struct termios *before, char *why)
{
    struct termios raw = *before;
    raw.c_lflag &= ~(tcflag_t)(ECHO | ICANON | ISIG);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    if (tcsetattr(STDIN_FILENO, TCSANOW, &raw) != 0)
        return br_why_errno(why, "read", "the terminal");
    (void)fputs("Paste the invitation. It will not be shown: ", stderr);
    int error = read_paste(out, why);
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, before); /* it fails only if the terminal has gone */
    (void)fputs("\n", stderr);
    return error;
}

static int read_invitation(const struct br_cli *cli, struct br_invitation *out, char *why)
{
    struct termios terminal;
    if (cli->word_count > 0 && strcmp(cli->words[0], "-") != 0)
        return br_invitation_read_file(out, cli->words[0] + (cli->words[0][0] == '@'), why);
    return tcgetattr(STDIN_FILENO, &terminal) == 0 ? read_from_terminal(out, &terminal, why)
                                                   : br_invitation_read(out, STDIN_FILENO, why);
}

static void tell_difference(struct br_cli *cli, bool differs, const char *word, const char *sentence)
{
    if (!differs)
        return;
    br_json_string(&cli->json, NULL, word);
    br_cli_warn(cli, "%s", sentence);
}

/* Compares what the agent will use, so it also finds a later file of settings that names other CAs. */
static bool tell_differences(struct br_cli *cli, const struct br_host *host, const struct br_invitation *invitation)
{
    char text[BR_WHY_MAX];
    struct br_blob trusted = BR_BLOB_EMPTY;
    struct br_host now;
    if (br_host_open(&now, host->folder, NULL, false, text) == 0 && now.options.tls_ca_file != NULL)
        br_pem_read_certificates(now.options.tls_ca_file, &trusted);
    bool has_extra = br_items_subtract(br_blob_bytes(&trusted), invitation->authorities, NULL) > 0;
    bool lacks_ca = br_items_subtract(invitation->authorities, br_blob_bytes(&trusted), NULL) > 0;
    bool is_foreign = host->is_foreign && !host->replaces, differs = has_extra || lacks_ca || is_foreign;
    (void)snprintf(text, sizeof text, "this host is %s, but has the name and key of %s, as from an image of that host",
                   host->own_name, host->name);
    br_json_array(&cli->json, "differences");
    tell_difference(cli, is_foreign, "host_name", text);
    tell_difference(cli, has_extra, "extra_ca", "this host trusts a CA that the invitation lacks");
    tell_difference(cli, lacks_ca, "missing_ca", "this host does not trust a CA that the invitation has");
    br_json_close(&cli->json);
    const char *remedy = host->replaces ? "Another file of settings overrides " BR_MEMBER_SETTINGS ": change that file."
                         : is_foreign   ? REMEDY " To keep the name, add it as -node."
                                        : REMEDY;
    if (differs) {
        br_cli_line(cli, "The files in %s differ from the invitation.\n%s", host->folder, remedy);
        br_json_string(&cli->json, "remedy", remedy);
        br_json_text(&cli->json, "name", invitation->name);
        br_json_string(&cli->json, "config_dir", host->folder);
    }
    br_blob_release(&trusted);
    br_host_close(&now);
    return differs;
}

static int run_accept(struct br_cli *cli)
{
    char why[BR_WHY_MAX];
    const struct options *options = cli->options;
    struct br_invitation invitation = {.decoded = BR_BLOB_EMPTY};
    struct br_host host;
    int result = br_host_open(&host, options->config_dir, options->node, options->replaces, why);
    if (result == 0)
        result = read_invitation(cli, &invitation, why);
    bool may_replace = result == 0 && host.is_member && !options->replaces;
    if (result == 0)
        result = br_host_name_member(&host, &invitation, why);
    if (result == 0) {
        br_host_choose_interface(&host, invitation.seeds);
        result = br_host_settle(&host, &invitation, why);
    }
    if (result == BR_UNPACKED_OTHER)
        result = br_why(why, BRUIT_EINVAL, "%.300s has another certificate of this member already", host.folder);
    if (result >= 0) {
        if (!tell_differences(cli, &host, &invitation))
            br_host_tell(&host, &invitation, cli);
        if (may_replace && invitation.group[0] != 0)
            br_cli_line(cli, "This host keeps its certificate, and so its expiry. With a later invitation,\n"
                             "-replace renews it.");
        if (result == BR_UNPACKED_NOW && host.is_member)
            br_cli_line(cli, "The files were replaced. A running agent takes new certificates at a reload,\n"
                             "and a new name or new seeds at a restart.");
        br_blob_text(&cli->text, "\nThe invitation has the seeds ");
        br_host_list_seeds(&invitation, cli, &cli->text);
        br_cli_line(cli, ".");
        br_json_bool(&cli->json, "changed", result == BR_UNPACKED_NOW);
    }
    br_invitation_release(&invitation);
    br_host_close(&host);
    return result >= 0 ? 0 : br_cli_error(cli, "Error: %s%s", why, may_replace ? BR_SPELLED(". " REMEDY) : "");
}

const struct br_command br_command_accept = {
    .name = "accept",
    .synopsis = "Takes an invitation, and writes the files of this host",
    .usage = "Usage: bruit accept [options] [file]\n\n"
             "  Reads the line of \"bruit invite\" from the terminal, a pipe or the file, and\n"
             "  writes the certificate, token and settings of this host. It may be repeated,\n"
             "  and then says what differs from the invitation; only -replace changes that.\n"
             "  With a group's invitation, it makes the host's own key, and stores no secret\n"
             "  of the group.\n",
    .example = "bruit accept -node=web-2 -config-dir=web-2 invitation.txt",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. Run it without any, and paste the invitation."},
    .completes = "path",
    .run = run_accept,
};
