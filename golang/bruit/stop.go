package bruit

// #include <bruit/bruit.h>
import "C"

// The ends of a member. Only the first stop drives the engine, and closes the member. Each end passes through abort,
// which finds out what is unsent, so that all callers report the same.

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"time"
)

// ending is written with the member's lock, or before stopped is closed. Nothing in it changes after that.
type ending struct {
	stopped chan struct{}          // nil before the first stop; closed when that has closed the member
	stopErr error                  // of the first stop
	unsent  string                 // what was unsent when the member was closed
	engine  *C.struct_bruit_engine // for Close to free
}

// Leave hands the last writes, messages and answers to a member that stays, tells the cluster that this member leaves,
// and closes it in any case. The hand-over lasts while it makes progress: for at most half of the time until the
// context's deadline, or 30 seconds without one. If the hand-over fails, the error matches ErrUnsent and says what
// stays behind. The leave of the last member succeeds, and logs a warning with what ends with it. After another error,
// some members may see a failure instead of a leave.
//
// A member that has not joined yet first tries its seeds, if it holds messages or lasting writes. If none answers
// within 8 seconds, the error is ErrUnsent, unless the member is a seed itself, or its disk has everything.
//
// During another Leave or CloseForRestart, Leave only waits for that stop, and succeeds with it. If that stop fails or
// this context ends first, the error matches ErrBusy. After the end it matches ErrClosed. Both errors also match
// ErrUnsent if something is unsent.
//
// Do not pass the context whose end made the program stop. Leave then acts as Close, and returns the context's error,
// which also matches ErrUnsent if Close has something to log.
func (m *Member) Leave(ctx context.Context) error {
	const unheard = "some members may not have heard of it, and will see a failure"
	return inOp("leave", m.stop(ctx, C.BRUIT_STOP_LEAVE, unheard, func(now C.bruit_time) C.int {
		if _, hasDeadline := ctx.Deadline(); hasDeadline {
			return C.bruit_leave(m.engine, timeLeft(ctx, 0)/2, now) // which takes twice its timeout at most
		}
		return C.bruit_stop(m.engine, C.BRUIT_STOP_LEAVE, C.BRUIT_STOP_LIMIT, nanoseconds(5*time.Second), now)
	}))
}

// CloseForRestart hands over as Leave does, announces that another process will soon take this member's place, and
// closes it in any case. The hand-over may last until shortly before the context's deadline. If the successor starts
// before a suspicion ends, the others see neither a failure nor a join. During another stop, or with a context that
// has ended, it acts as Leave does.
func (m *Member) CloseForRestart(ctx context.Context) error {
	const unheard = "some members may not have heard of it, and will see a crash"
	return inOp("close for restart", m.stop(ctx, C.BRUIT_STOP_RESTART, unheard, func(now C.bruit_time) C.int {
		const reserve = 2 * C.BRUIT_RESTART_LEAD
		left := timeLeft(ctx, C.BRUIT_STOP_LIMIT+reserve)
		return C.bruit_stop(m.engine, C.BRUIT_STOP_RESTART, left-min(left/2, reserve), 0, now)
	}))
}

// stop chooses its case and acts on it under one lock. Otherwise a second call could slip in between.
func (m *Member) stop(ctx context.Context, kind C.enum_bruit_stop_kind, unheard string,
	begin func(now C.bruit_time) C.int) error {
	e := &m.ending
	m.lock.Lock()
	switch {
	case m.engine == nil:
		m.lock.Unlock()
		m.Close() // another goroutine may still be writing the disk
		if e.unsent == "" {
			return ErrClosed
		}
		return &Error{Code: ErrClosed, Why: stoppedBefore(e.unsent), Cause: ErrUnsent}
	case e.stopped != nil:
		m.lock.Unlock()
		return m.awaitFirstStop(ctx)
	case ctx.Err() != nil:
		m.abort(kind)
		m.lock.Unlock()
		m.Close()
		return e.withUnsent(interrupted(ctx, "the member is closed without a word, so the others will see a crash"))
	}
	key := requestKey{kind: C.BRUIT_EVENT_STOP_DONE}
	r := &request{
		kind:    key.kind,
		state:   unheard,
		end:     func(event *C.struct_bruit_event) error { return check(event.error, whys{ErrTimeout: unheard}) },
		abandon: func(_ C.uint32_t, now C.bruit_time) { C.bruit_stop_hurry(m.engine, now) },
		result:  make(chan error, 1),
	}
	m.requests[key], e.stopped = r, make(chan struct{})
	defer close(e.stopped)
	err := check(begin(m.now()), nil)
	m.turn()
	m.lock.Unlock()
	if err == nil {
		err = m.awaitEnd(ctx, key, r)
	}
	m.Close()
	e.stopErr = inOp("stop", err)
	return e.withUnsent(e.stopErr)
}

// awaitFirstStop leaves the member to the first stop, also if our context ends.
func (m *Member) awaitFirstStop(ctx context.Context) error {
	e := &m.ending
	select {
	case <-e.stopped:
	case <-ctx.Done():
	}
	select {
	case <-e.stopped:
		if e.stopErr == nil {
			return nil
		}
		return e.withUnsent(fail(ErrBusy, "another stop was under way: %s", e.stopErr.(*Error).Why))
	default:
	}
	const state = "another stop is under way"
	ended := inOp("stop", interrupted(ctx, state)).(*Error)
	busy := &Error{Op: "stop", Code: ErrBusy, Why: ended.Why, Cause: ended}
	m.lock.Lock()
	defer m.lock.Unlock()
	unsent := e.unsent
	if m.engine != nil {
		unsent = m.remains()
	}
	if unsent == "" {
		return busy
	}
	return &Error{Code: ErrUnsent, Why: unconfirmed(unsent) + ", and " + busy.Why, Cause: busy}
}

// withUnsent is for a member that is closed.
func (e *ending) withUnsent(err error) error {
	if e.unsent == "" {
		return err
	}
	return &Error{Code: ErrUnsent, Why: stoppedBefore(e.unsent), Cause: err}
}

func stoppedBefore(unsent string) string { return fmt.Sprintf("%s (%s)", ErrUnsent.text(), unsent) }

// Close stops the member without a word, so the others see a crash. It waits for no other member, aborts a Leave or
// CloseForRestart, and logs what no other member has confirmed. Waiting calls return ErrClosed. When Close returns, the
// ports are free, and the disk and the log are written. Further calls do nothing.
func (m *Member) Close() {
	m.closing.Do(func() {
		m.lock.Lock()
		if m.engine != nil {
			m.abort(C.BRUIT_STOP_FAIL)
		}
		m.lock.Unlock()
		m.workers.Wait()
		m.closeDisk(m.ending.engine)
		C.bruit_engine_free(m.ending.engine)
		m.sources.Free()
		if m.trust != nil {
			m.trust.Free()
		}
		m.log.close()
	})
}

// abort notes what is unsent, and halts. No turn follows, so the others hear nothing. The caller holds the lock.
//
// Outside a stop, we ask a flush without time. A stop without time would also count what the others have long had,
// because it trusts only a new receipt.
func (m *Member) abort(kind C.enum_bruit_stop_kind) {
	defer m.halt()
	e := &m.ending
	f, err := m.beginFlush(0, m.now())
	if err != nil { // a stop has begun, and the engine logs its result
		C.bruit_stop_hurry(m.engine, m.now())
		e.unsent = m.remains()
		return
	}
	m.hurryFlush(f)
	if e.unsent = f.unsent; e.unsent != "" {
		m.log.add(slog.LevelWarn, "This member is closed, and "+unconfirmed(e.unsent)+
			": call Flush first, or Leave with a context that has not ended", "component", "stop")
	}
	if kind == C.BRUIT_STOP_RESTART && onlyKeptWrites.MatchString(e.unsent) {
		e.unsent = ""
	}
}

// A restart does not fail for the writes that its disk keeps (H4). A flush tells them apart only in its text.
var onlyKeptWrites = regexp.MustCompile(`^writes, which this member's disk keeps[^;]*$`)

// halt takes the engine from all goroutines, and ends all waits. The caller holds the lock.
func (m *Member) halt() {
	m.closeSockets()
	m.endLife()
	m.clock.stop()
	m.parking.Free()
	m.peers.Free()
	m.ending.engine, m.engine = m.engine, nil
	close(m.events.channel)
	for f := range m.flushes {
		m.endFlush(f, m.ending.unsent)
	}
}
