/* A program for the last release: member NAME ADDRESS SEED... See ../ordinary.py for its commands. */
#include <bruit/thread.h>

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT (10 * BRUIT_SECOND)

static struct bruit_thread *start(char **words)
{
    struct bruit_thread_options options = {.name = words[0], .bind = words[1], .expects_join = true};
    struct bruit_thread *member;
    char why[300];
    bool has_started =
        bruit_thread_start(&member, &options, why, sizeof why) == 0 &&
        bruit_thread_join_in_background(member, (const char *const *)words + 2, NULL, NULL, why, sizeof why) == 0;
    if (!has_started)
        errx(1, "%s", why);
    return member;
}

static void get(struct bruit_thread *member, const char *key)
{
    char value[20] = "";
    (void)bruit_thread_wait_synced(member, BRUIT_NEVER); /* the read tells of a failure */
    int size = bruit_thread_get(member, bruit_text(key), value, sizeof value - 1);
    puts(size >= 0 ? value : size == BRUIT_ENOENT ? "none" : bruit_strerror(size));
}

static void put(struct bruit_thread *member, const char *key, const char *ack)
{
    int error =
        bruit_thread_put(member, bruit_text(key), bruit_text("stored"), (uint32_t)strtoul(ack, NULL, 10), TIMEOUT);
    puts(error == 0 ? "done" : bruit_strerror(error));
}

int main(int argc, char **argv)
{
    char line[100], key[50], ack[10];
    if (argc < 4 || setvbuf(stdout, NULL, _IOLBF, 0) != 0)
        return 2;
    puts("starting");
    struct bruit_thread *member = start(argv + 1);
    puts("started");
    while (fgets(line, sizeof line, stdin) != NULL) {
        if (sscanf(line, "put %49s %9s", key, ack) == 2)
            put(member, key, ack);
        else if (sscanf(line, "get %49s", key) == 1)
            get(member, key);
        else
            printf("%d\n", bruit_thread_members(member, NULL, NULL));
    }
    int error = bruit_thread_leave(member, TIMEOUT);
    bruit_thread_free(member);
    if (error != 0)
        errx(1, "%s", bruit_strerror(error));
    return 0;
}
