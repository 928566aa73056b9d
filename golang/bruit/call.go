package bruit

// #include <bruit/bruit.h>
import "C"

// The ways in which a method of Member uses the engine: read, call, untilRead, until and await; parking.go adds watch.

import (
	"context"
	"errors"
)

// read runs look with the lock. It may not pass an input.
func (m *Member) read(look func() error) error {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return ErrClosed
	}
	return look()
}

// call makes a request that is done at once.
func (m *Member) call(ctx context.Context, do func(now C.bruit_time) error) error {
	if ctx.Err() != nil {
		return interrupted(ctx, "nothing was done")
	}
	var err error = ErrClosed
	m.input(func(now C.bruit_time) { err = do(now) })
	return err
}

// until repeats try after each event of the engine until it is done. state explains an end of the context.
func (m *Member) until(ctx context.Context, state string, try func(now C.bruit_time) (bool, error)) error {
	for {
		var err error = ErrClosed
		var changed chan struct{}
		m.input(func(now C.bruit_time) { changed, err = m.unlessDone(try(now)) })
		if changed == nil {
			return err
		}
		if err := m.waitFor(ctx, changed, state); err != nil {
			return err
		}
	}
}

// untilRead is until for a look that passes no input, and so needs no turn.
func (m *Member) untilRead(ctx context.Context, state string, look func() (bool, error)) error {
	for {
		var changed chan struct{}
		err := m.read(func() (err error) {
			changed, err = m.unlessDone(look())
			return err
		})
		if changed == nil {
			return err
		}
		if err := m.waitFor(ctx, changed, state); err != nil {
			return err
		}
	}
}

// unlessDone returns the channel that the next event closes, or nil if the call has ended.
func (m *Member) unlessDone(isDone bool, err error) (chan struct{}, error) {
	if isDone || err != nil {
		return nil, err
	}
	if m.changed == nil {
		m.changed = make(chan struct{})
	}
	return m.changed, nil
}

// waitFor returns nil also when the member closes, which the caller's next attempt reports.
func (m *Member) waitFor(ctx context.Context, news <-chan struct{}, state string) error {
	select {
	case <-news:
	case <-m.life.Done():
	case <-ctx.Done():
		return interrupted(ctx, m.explain(state))
	}
	return nil
}

// request is a call that the engine ends with an event. Its functions run with the lock.
type request struct {
	kind    C.uint32_t // the type of that event
	state   string     // explains an end of the context
	start   func(number *C.uint32_t, now C.bruit_time) error
	answer  func(event *C.struct_bruit_event) // takes the events before the end; may be nil
	end     func(event *C.struct_bruit_event) error
	abandon func(number C.uint32_t, now C.bruit_time) // may be nil
	result  chan error
}

// errNoRoom from request.start repeats the start after the next event.
var errNoRoom = errors.New("no room")

type requestKey struct{ kind, number C.uint32_t }

// await starts the request and waits for its end.
func (m *Member) await(ctx context.Context, r *request) error {
	key := requestKey{kind: r.kind}
	r.result = make(chan error, 1)
	if err := m.until(ctx, "nothing was done", func(now C.bruit_time) (bool, error) {
		if ctx.Err() != nil {
			return false, nil
		}
		err := r.start(&key.number, now)
		if err == errNoRoom {
			return false, nil
		}
		if err == nil {
			m.requests[key] = r
		}
		return true, err
	}); err != nil {
		return err
	}
	return m.awaitEnd(ctx, key, r)
}

// awaitEnd waits for the end of a request that is in m.requests.
func (m *Member) awaitEnd(ctx context.Context, key requestKey, r *request) error {
	var err error = ErrClosed
	select {
	case err := <-r.result:
		return err
	case <-m.life.Done():
	case <-ctx.Done():
		err = interrupted(ctx, r.state)
	}
	m.input(func(now C.bruit_time) {
		if m.requests[key] == r {
			delete(m.requests, key)
			if r.abandon != nil {
				r.abandon(key.number, now)
			}
		}
	})
	select {
	case err = <-r.result: // it ended meanwhile
	default:
	}
	return err
}

// passToRequest gives the event to the request that waits for it, if there is one.
func (m *Member) passToRequest(event *C.struct_bruit_event) {
	key := requestKey{event._type, event.request}
	switch event._type {
	case C.BRUIT_EVENT_QUERY_RESPONSE:
		key.kind = C.BRUIT_EVENT_QUERY_DONE
	case C.BRUIT_EVENT_KEYS_ANSWER:
		key.kind = C.BRUIT_EVENT_KEYS_DONE
	case C.BRUIT_EVENT_KV_DONE:
		key.number = writeResult(event).request
	}
	switch r := m.requests[key]; {
	case r == nil:
	case event._type != r.kind:
		r.answer(event)
	default:
		delete(m.requests, key)
		r.result <- r.end(event)
	}
}

// needModules refuses a feature of Serf or bruit in a memberlist cluster.
func (m *Member) needModules() error {
	if m.isPlain {
		return fail(ErrUnsupported, "a member with Config.Memberlist lacks this feature")
	}
	return nil
}
