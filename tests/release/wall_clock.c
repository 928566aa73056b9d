/* For LD_PRELOAD: shifts the wall clock by WALL_CLOCK_SHIFT seconds, so that stored data has the same age every day. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *out)
{
    int status = (int)syscall(SYS_clock_gettime, clock, out);
    if (status == 0 && clock == CLOCK_REALTIME)
        out->tv_sec += (time_t)strtoll(getenv("WALL_CLOCK_SHIFT"), NULL, 10);
    return status;
}
