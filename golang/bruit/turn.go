package bruit

// #include <bruit/bruit.h>
// #include <time.h>
//
// static uint64_t read_wall_clock(void *context) {
// 	struct timespec wall;
// 	if (clock_gettime(CLOCK_REALTIME, &wall) != 0 || wall.tv_sec <= 0)
// 		return 0;
// 	return (uint64_t)wall.tv_sec * BRUIT_SECOND + (uint64_t)wall.tv_nsec;
// }
//
// static void lend_wall_clock(struct bruit_engine *engine) {
// 	(void)bruit_kv_set_wall_clock(engine, read_wall_clock, NULL); // it fails without a store
// }
import "C"

// The driver has no loop. Each goroutine with an input takes the lock, passes the input, and pulls the outputs in a
// turn. <bruit/engine.h> has the rules.

import (
	"context"
	"time"
)

const (
	// What remains after so many rounds of pulling is left to the timer, so that other goroutines get the lock.
	turnRoundsMax = 256

	// A later tick follows a stall. It waits once for the readers, or the engine would miss the answers that wait in
	// the sockets.
	lateTick     = 10 * time.Millisecond
	readersGrace = 2 * time.Millisecond

	wallTimeInterval = time.Minute // as <bruit/kv.h> recommends
)

type clock struct {
	timer     *time.Timer
	due       C.bruit_time // when the timer fires; 0 if it has fired
	hasWaited bool         // for the readers
	sleep     hostSleep
}

func (c *clock) stop() {
	if c.timer != nil {
		c.timer.Stop()
	}
}

// now also counts the time for which the host was suspended, which Go's clock leaves out. The caller holds the lock.
func (m *Member) now() C.bruit_time {
	awake := time.Since(m.origin)
	m.clock.sleep.look(m.origin, awake)
	return C.bruit_time(awake + m.clock.sleep.total)
}

func (m *Member) timeOf(moment C.bruit_time) time.Time {
	return m.origin.Add(time.Duration(moment) - m.clock.sleep.total)
}

// input runs pass with the lock, and then a turn. It returns false if the member is closed.
func (m *Member) input(pass func(now C.bruit_time)) bool {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return false
	}
	pass(m.now())
	m.turn()
	return true
}

func (m *Member) turn() {
	defer m.pullStoreOps() // at the end, so that the writes of a turn share a batch
	for round := 0; round < turnRoundsMax; round++ {
		m.pullDatagrams()
		hadOps := m.pullStreamOps()
		if hadEvents := m.pullEvents(); !hadOps && !hadEvents {
			m.arm(C.bruit_deadline(m.engine))
			return
		}
	}
	m.arm(m.now())
}

// arm moves the timer only forward. A timer that fires early costs less than a reset in each turn.
func (m *Member) arm(deadline C.bruit_time) {
	c := &m.clock
	if deadline == C.BRUIT_NEVER || c.due != 0 && (c.due <= deadline || c.hasWaited) {
		return
	}
	c.due = max(deadline, 1)
	wait := time.Until(m.timeOf(deadline))
	if c.hasWaited {
		wait = readersGrace
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(wait, func() { m.input(m.tick) })
	} else {
		c.timer.Reset(wait)
	}
}

func (m *Member) tick(now C.bruit_time) {
	deadline := C.bruit_deadline(m.engine)
	isLate := deadline < now && now-deadline > nanoseconds(lateTick)
	m.clock.due, m.clock.hasWaited = 0, isLate && !m.clock.hasWaited
	if deadline <= now && !m.clock.hasWaited {
		C.bruit_tick(m.engine, now)
	}
}

// startWallClock lets the store read the clock before each write, so that it notices a rollback of the machine in time.
func (m *Member) startWallClock() {
	C.lend_wall_clock(m.engine)
	m.setWallTime(m.now())
}

func (m *Member) setWallTime(now C.bruit_time) {
	wall := C.uint64_t(max(time.Now().UnixNano(), 0))
	C.bruit_kv_wall_time(m.engine, wall, now)
	C.bruit_status_keep(m.engine, wall, now) // it has no effect without Config.DataDir
}

func (m *Member) keepWallTime() {
	for m.sleep(m.life, wallTimeInterval) {
		m.input(m.setWallTime)
	}
}

// sleep returns false if the context or the member ends first.
func (m *Member) sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
	case <-m.life.Done():
	}
	return false
}
