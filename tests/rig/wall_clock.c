/*
 * For LD_PRELOAD: shifts the wall clock by WALL_CLOCK_SHIFT seconds, so that stored data has the same age every day.
 * If WALL_CLOCK_LINK names a symbolic link, its target is the shift, and a test may replace it while the program runs.
 */
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static time_t shift_seconds(void)
{
    char target[32] = "";
    const char *link = getenv("WALL_CLOCK_LINK"), *text = getenv("WALL_CLOCK_SHIFT");
    if (link != NULL && readlink(link, target, sizeof target - 1) > 0)
        text = target;
    return text == NULL ? 0 : (time_t)strtoll(text, NULL, 10);
}

int clock_gettime(clockid_t clock, struct timespec *out)
{
    int status = (int)syscall(SYS_clock_gettime, clock, out);
    if (status == 0 && clock == CLOCK_REALTIME)
        out->tv_sec += shift_seconds();
    return status;
}

/* The C library answers the other calls for the wall clock by itself, and not through clock_gettime(). */

int timespec_get(struct timespec *out, int base)
{
    return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, out) == 0 ? base : 0;
}

int gettimeofday(struct timeval *out, void *zone)
{
    (void)zone;
    struct timespec now;
    if (clock_gettime(CLOCK_REALTIME, &now) != 0)
        return -1;
    *out = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *out)
{
    struct timespec now;
    time_t seconds = clock_gettime(CLOCK_REALTIME, &now) == 0 ? now.tv_sec : -1;
    if (out != NULL)
        *out = seconds;
    return seconds;
}
