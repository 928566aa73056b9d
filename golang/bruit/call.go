package bruit

// #include <bruit/bruit.h>
import "C"

// The ways in which a method of Member uses the engine: read, call, until and await.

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
		m.input(func(now C.bruit_time) {
			var isDone bool
			if isDone, err = try(now); isDone || err != nil {
				return
			}
			if m.changed == nil {
				m.changed = make(chan struct{})
			}
			changed = m.changed
		})
		if changed == nil {
			return err
		}
		select {
		case <-changed:
		case <-m.life.Done():
		case <-ctx.Done():
			return interrupted(ctx, m.explain(state))
		}
	}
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
