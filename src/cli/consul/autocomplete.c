/*
 * consul -autocomplete-install and -autocomplete-uninstall: the line in a shell's files that has it ask this program
 * for completions. Provisioning scripts run them again and again, so both also succeed if there is nothing to do.
 */
#include "cli/consul/invocation.h"

#include "agent/disk/file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

/* The shell finds the program as it does for the user. A path would lead to bruit, past the link named consul. */
#define COMPLETE "complete -o default -C consul consul"

/* Whether the line is ours, or the one that Consul has written. */
static bool is_completion_line(struct bruit_bytes line)
{
    static const char end[] = "consul consul";
    return line.size > sizeof end && memcmp(line.data, "complete ", 9) == 0 &&
           memcmp(line.data + line.size - (sizeof end - 1), end, sizeof end - 1) == 0;
}

/* Copies the other lines to `rest`. Returns whether there was such a line. */
static bool remove_completion(struct bruit_bytes text, struct br_blob *rest)
{
    for (size_t at = 0, size; at < text.size; at += size) {
        const uint8_t *end = memchr(text.data + at, '\n', text.size - at);
        size = end == NULL ? text.size - at : (size_t)(end - text.data) - at + 1;
        if (!is_completion_line(br_bytes(text.data + at, size - (end != NULL))))
            br_blob_add(rest, br_bytes(text.data + at, size));
    }
    return rest->size < text.size;
}

/* A file that does not exist is of a shell that the user does not use. The file stays the same, as it may be a link. */
static bool edit_shell_file(const char *path, const char *lines, bool is_wanted, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY, rest = BR_BLOB_EMPTY;
    int error = br_read_raw_file(&text, path, why);
    if (error == 0 && remove_completion(br_blob_bytes(&text), &rest) != is_wanted) {
        bool lacks_newline = rest.size > 0 && rest.data[rest.size - 1] != '\n';
        br_blob_printf(&rest, "%s%s", is_wanted && lacks_newline ? "\n" : "", is_wanted ? lines : "");
        int fd = rest.failed ? -1 : open(path, O_WRONLY | O_CLOEXEC);
        if (fd < 0 || !br_file_replace(fd, br_blob_bytes(&rest)))
            error = br_why_errno(why, "write", path);
        if (fd >= 0)
            (void)close(fd);
    }
    br_blob_release(&rest);
    br_blob_release(&text);
    return error == 0 || error == BRUIT_ENOENT;
}

int br_autocomplete_set(bool is_wanted)
{
    static const char *const shells[][2] = {
        {".bashrc", COMPLETE "\n"},
        {".zshrc", "autoload -U +X bashcompinit && bashcompinit\n" COMPLETE "\n"},
    };
    char path[PATH_MAX], why[BR_WHY_MAX];
    const char *home = getenv("HOME");
    for (size_t i = 0; home != NULL && i < sizeof shells / sizeof shells[0]; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", home, shells[i][0]);
        if (!edit_shell_file(path, shells[i][1], is_wanted, why))
            return br_invocation_fail("Error executing CLI: %s", why);
    }
    return 0;
}
