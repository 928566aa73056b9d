package bruit

// #include <stdint.h>
// #include <time.h>
//
// static int64_t boot_time(void)
// {
// #ifdef CLOCK_BOOTTIME
//     struct timespec now;
//     if (clock_gettime(CLOCK_BOOTTIME, &now) == 0)
//         return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
// #endif
//     return 0;
// }
import "C"

import "time"

const (
	sleepMin          = 100 * time.Millisecond // less is not worth a jump of the clock
	sleepLookInterval = time.Millisecond
)

// hostSleep measures how long the host has been suspended, by a clock that goes on meanwhile.
type hostSleep struct {
	total  time.Duration
	before time.Duration // how far that clock was ahead at the start
	due    time.Duration // of the next look; 0 before the first
}

// look may be preempted between two readings, so they are ordered to err only towards a shorter sleep.
func (s *hostSleep) look(origin time.Time, awake time.Duration) {
	if awake < s.due {
		return
	}
	boot := time.Duration(C.boot_time())
	if s.due == 0 {
		s.before = boot - awake
	} else if total := boot - time.Since(origin) - s.before; total >= s.total+sleepMin {
		s.total = total
	}
	s.due = awake + sleepLookInterval
}
