/* Writes the wrapper's messages without waiting for their reader; see notes.h. */
#include "cli/service/notes.h"

#include "text/quote.h"
#include "text/spelling.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#define CLOSE_PATIENCE_MS 1000

/* The wrapper's end of the queue, or -1, and the thread's. */
static int queue[2] = {-1, -1};

static void write_to_stderr(const char *text, size_t size)
{
    while (size > 0) {
        ssize_t written = write(STDERR_FILENO, text, size);
        if (written > 0) {
            text += written;
            size -= (size_t)written;
        } else if (written < 0 && errno == EAGAIN) { /* the command shares stderr, and may make it non-blocking */
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        } else {
            return;
        }
    }
}

static void *copy_notes(void *unused)
{
    char text[4096];
    for (ssize_t size; (size = read(queue[1], text, sizeof text)) > 0;)
        write_to_stderr(text, (size_t)size);
    (void)close(queue[1]); /* tells br_notes_close() */
    return unused;
}

void br_notes_open(void)
{
    pthread_t thread;
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, queue) != 0) {
        queue[0] = -1;
        return;
    }
    /* With stderr closed, an end of the queue may have its number. */
    if (queue[0] != STDERR_FILENO && queue[1] != STDERR_FILENO && fcntl(queue[0], F_SETFL, O_NONBLOCK) == 0 &&
        pthread_create(&thread, NULL, copy_notes, NULL) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    (void)close(queue[0]);
    (void)close(queue[1]);
    queue[0] = -1;
}

void br_note(const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY, line = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&message, format);
    br_blob_text(&line, BR_SPELLED("bruit service run: "));
    br_quote_plain(&line, br_blob_bytes(&message));
    br_blob_printf(&line, "\n");
    struct bruit_bytes bytes = br_blob_bytes(&line);
    ssize_t size = write(queue[0] >= 0 ? queue[0] : STDERR_FILENO, bytes.data, bytes.size);
    (void)size; /* there is nobody to tell */
    br_blob_release(&message);
    br_blob_release(&line);
}

void br_notes_close(void)
{
    if (queue[0] >= 0 && shutdown(queue[0], SHUT_WR) == 0)
        (void)poll(&(struct pollfd){.fd = queue[0], .events = POLLIN}, 1, CLOSE_PATIENCE_MS);
}
