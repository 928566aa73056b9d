/* Text from others on stdout and stderr; see print.h. */
#include "cli/print.h"

#include "base/check.h"
#include "text/quote.h"

#include <stdlib.h>
#include <unistd.h>

/* A listing of a million keys must not ask the kernel for each line. */
static bool is_terminal(FILE *file)
{
    static int stdout_answer = -1;
    if (file != stdout)
        return isatty(fileno(file));
    if (stdout_answer < 0)
        stdout_answer = isatty(STDOUT_FILENO);
    return stdout_answer != 0;
}

/* A command that went on would end with 0, although a part of its output is missing. */
static void exit_without_memory(const struct br_blob *text)
{
    if (!text->failed)
        return;
    (void)fputs("bruit: out of memory\n", stderr);
    exit(1);
}

void br_print_bytes(FILE *file, struct bruit_bytes text)
{
    BR_ASSERT(file == stdout || file == stderr);
    if (text.size == 0)
        return;
    if (!is_terminal(file)) {
        (void)fwrite(text.data, 1, text.size, file);
        return;
    }
    struct br_blob shown = BR_BLOB_EMPTY;
    br_quote_lines(&shown, text);
    exit_without_memory(&shown);
    br_blob_flush(&shown, file);
}

void br_print_blob(struct br_blob *blob, FILE *file)
{
    br_print_bytes(file, br_blob_bytes(blob));
    br_blob_release(blob);
}

void br_print(const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    BR_BLOB_FORMAT(&text, format);
    exit_without_memory(&text);
    br_print_blob(&text, stdout);
}
