/* A program that sends its last data and ends: ending NAME ADDRESS SEED. See ../endings.py. */
#include <bruit/thread.h>

#include <err.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#define TIMEOUT (60 * BRUIT_SECOND)

static void check(int error)
{
    if (error != 0)
        errx(3, "%s", bruit_thread_strerror(error));
}

static int offer_service(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct bruit_service service = {.struct_size = sizeof service, .id = "web", .name = "web", .port = 80};
    (void)context;
    return bruit_service_put(engine, &service, now);
}

static void send_last_data(struct bruit_thread *member)
{
    char key[20];
    for (int i = 0; i < 10; i++) {
        (void)snprintf(key, sizeof key, "last/%d", i);
        check(bruit_thread_put(member, bruit_text(key), bruit_text("stored"), 0, TIMEOUT));
    }
    for (int i = 0; i < 3; i++)
        check(bruit_thread_send(member, "last", bruit_text("sent")));
    for (int i = 0; i < 100; i++)
        check(bruit_thread_publish(member, "log", bruit_text("last"), TIMEOUT));
}

static void end(struct bruit_thread *member, const char *ending)
{
    if (strcmp(ending, "return") == 0)
        return;
    if (strcmp(ending, "exception") == 0)
        abort();
    if (strcmp(ending, "flush+SIGKILL") == 0)
        check(bruit_thread_flush(member, TIMEOUT, NULL, 0));
    if (strstr(ending, "SIG") != NULL)
        (void)raise(strcmp(ending, "SIGTERM") == 0 ? SIGTERM : SIGKILL);
    if (strcmp(ending, "leave") == 0)
        check(bruit_thread_stop(member, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT, NULL, 0));
    if (strcmp(ending, "restart") == 0)
        check(bruit_thread_stop(member, BRUIT_STOP_RESTART, BRUIT_STOP_LIMIT, NULL, 0));
    bruit_thread_free(member);
}

int main(int argc, char **argv)
{
    char why[300], ending[20];
    struct bruit_thread *member;
    /* abort() shall leave no core file. */
    if (argc != 4 || setvbuf(stdout, NULL, _IOLBF, 0) != 0 || prctl(PR_SET_DUMPABLE, 0) != 0)
        return 3;
    struct bruit_thread_options options = {
        .name = argv[1], .bind = argv[2], .data_dir = getenv("ENDING_DISK"), .expects_join = true};
    puts("starting");
    if (bruit_thread_start(&member, &options, why, sizeof why) != 0 ||
        bruit_thread_join(member, argv[3], TIMEOUT, why, sizeof why) != 0)
        errx(3, "%s", why);
    check(bruit_thread_call(member, offer_service, NULL));
    check(bruit_thread_publish(member, "log", bruit_text("first"), TIMEOUT));
    puts("started");
    if (scanf("%19s", ending) != 1)
        return 3;
    send_last_data(member);
    end(member, ending);
    return 0;
}
