/*
 * A member on <bruit/thread.h> that publishes or reads bursts of messages, for costs.py.
 *
 *     thread_node COUNT BYTES ADDRESS [SEED]
 *
 * For each byte of input it publishes COUNT messages, or without a seed reads as many. It prints "done" when it is
 * ready, and after each burst.
 */
#include <bruit/thread.h>

#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT (20 * BRUIT_SECOND)

static void require(int status, const char *what)
{
    if (status == 0)
        return;
    (void)fprintf(stderr, "thread_node: %s (error %d)\n", what, status);
    exit(1);
}

int main(int argc, char **argv)
{
    static const unsigned char zeros[65536];
    require(argc < 4, "usage: thread_node COUNT BYTES ADDRESS [SEED]");
    unsigned long count = strtoul(argv[1], NULL, 10);
    struct bruit_bytes payload = {zeros, strtoul(argv[2], NULL, 10)};
    struct bruit_thread_options options = {.name = argv[3], .bind = argv[3]};
    const char *seed = argv[4];
    struct bruit_thread *member;
    struct bruit_topic_reader reader;
    char why[200] = "";
    require(payload.size > sizeof zeros, "BYTES is above 65536");
    require(bruit_thread_start(&member, &options, why, sizeof why), why);
    require(bruit_thread_topic_subscribe(member, &reader, "t", 0), "cannot subscribe");
    if (seed != NULL)
        require(bruit_thread_join(member, seed, TIMEOUT, why, sizeof why), why);
    while (puts("done") >= 0 && fflush(stdout) == 0 && getchar() != EOF) {
        for (unsigned long i = 0; i < count; i++) {
            struct bruit_topic_message *message = NULL;
            if (seed != NULL)
                require(bruit_thread_publish(member, "t", payload, TIMEOUT), "cannot publish");
            else
                require(bruit_thread_topic_read(member, &reader, TIMEOUT, &message), "cannot read");
            free(message);
        }
    }
    return 0;
}
