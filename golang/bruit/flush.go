package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"time"
)

const (
	flushLimit = time.Duration(C.BRUIT_STOP_LIMIT)

	// The engine counts only for the flush that runs, so it may not know yet what a later one owes.
	uncounted = "perhaps the latest writes, events or messages"
)

// flush is one request of bruit_flush(). Several may have the same number.
type flush struct {
	number C.uint32_t
	done   chan struct{}
	unsent string // after done: what no other member has confirmed; empty after a success
}

// Flush returns when another member holds the writes, user events and messages on topics that this member has accepted
// so far. The member stays, and accepts more meanwhile. If nothing waits, or if this is the last member, Flush succeeds,
// even with a context that has ended.
//
// Flush waits for the join, and then while it makes progress: until the context ends, or for 30 seconds without a
// deadline. It fails where Leave would. The error then matches ErrUnsent and names what is unsent, which the member
// goes on spreading. It also matches the error of a context that has ended, and ErrClosed after Close.
//
// A Flush that waits gets the result of a stop that begins. A later one returns ErrClosed.
func (m *Member) Flush(ctx context.Context) error {
	var f *flush
	var err error = ErrClosed
	m.input(func(now C.bruit_time) {
		limit := timeLeft(ctx, flushLimit)
		if ctx.Err() != nil {
			limit = 0
		}
		f, err = m.beginFlush(limit, now)
	})
	if err != nil {
		return inOp("flush", err)
	}
	deadline, hasDeadline := ctx.Deadline()
	limited := ctx // the engine goes on beyond our limit if another caller has more time
	if !hasDeadline {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, flushLimit)
		defer cancel()
	}
	select {
	case <-f.done:
	case <-limited.Done():
		m.input(func(C.bruit_time) { m.hurryFlush(f) }) // without an engine, halt has ended it
	}
	if f.unsent == "" {
		return nil
	}
	if hasDeadline && time.Until(deadline) < time.Millisecond { // the engine's timer may beat that of the context
		<-ctx.Done()
	}
	failure := &Error{Op: "flush", Code: ErrUnsent, Why: unconfirmed(f.unsent)}
	if ctx.Err() != nil {
		failure.Cause = inOp("flush", interrupted(ctx, failure.Why))
		failure.Why += fmt.Sprintf(": %v", context.Cause(ctx))
	} else if m.life.Err() != nil {
		failure.Cause = ErrClosed
	}
	return failure
}

func unconfirmed(unsent string) string {
	return fmt.Sprintf("no other member has confirmed all that this member has accepted (%s)", unsent)
}

// beginFlush needs the lock, as do the functions below.
func (m *Member) beginFlush(limit, now C.bruit_time) (*flush, error) {
	var number C.uint32_t
	if err := check(C.bruit_flush(m.engine, limit, &number, now), nil); err != nil {
		return nil, err
	}
	f := &flush{number: number, done: make(chan struct{})}
	m.flushes[f] = struct{}{}
	return f, nil
}

func (m *Member) takeFlushDone(event *C.struct_bruit_event) {
	unsent := copyText(event.data)
	if event.error != 0 && unsent == "" { // the engine had no memory for the text
		unsent = uncounted
	}
	for f := range m.flushes {
		if f.number <= event.request {
			m.endFlush(f, unsent)
		}
	}
}

// hurryFlush ends a request whose caller waits no longer. If the engine's limit has passed too, a tick gets its result,
// which may be a success, as for a lone member. Otherwise the engine goes on, and we report what it has counted so far.
func (m *Member) hurryFlush(f *flush) {
	m.pullEvents()
	if _, isWaiting := m.flushes[f]; isWaiting {
		C.bruit_tick(m.engine, m.now())
		m.pullEvents()
	}
	if _, isWaiting := m.flushes[f]; !isWaiting {
		return
	}
	unsent := m.remains()
	if unsent == "" {
		unsent = uncounted
	}
	m.endFlush(f, unsent)
}

func (m *Member) endFlush(f *flush, unsent string) {
	delete(m.flushes, f)
	f.unsent = unsent
	close(f.done)
}

// remains says what fails the present or the last flush or stop. It is empty if nothing does.
func (m *Member) remains() string {
	var text [400]C.char
	if C.bruit_stop_remains(m.engine, &text[0], C.size_t(len(text))) == 0 {
		return ""
	}
	return C.GoString(&text[0])
}
