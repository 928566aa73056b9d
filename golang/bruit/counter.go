package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// Counter is a replicated counter, as this member knows it. The names of counters are apart from those of keys.
type Counter struct {
	Name  string
	Count int64
	TTL   time.Duration // until the counter ends; 0 if there is no such counter
}

func newCounter(name string, raw *C.struct_bruit_counter) Counter {
	return Counter{Name: name, Count: int64(raw.count), TTL: time.Duration(raw.ttl)}
}

// AddCounter adds n, which may be negative, and returns the new count. It neither waits nor fails for the first sync or a
// partition. The first add begins a counter, which ends after ttl; later adds keep that end. A name has 1 to 400 bytes.
//
// Adds leave in batches, which [Member.Flush] and [Member.Leave] include. The error is ErrFull if counters have used up
// their share of the store, and this member has not added to this one yet.
func (m *Member) AddCounter(name string, n int64, ttl time.Duration) (counter Counter, err error) {
	err = m.read(func() error { // an add has no output but the deadline, so it needs no turn
		if err := m.needModules(); err != nil {
			return err
		}
		var raw C.struct_bruit_counter
		result := C.bruit_counter_add(m.engine, borrow(name), C.int64_t(n), nanoseconds(ttl), &raw, m.now())
		if result != 0 {
			return m.explainCounter(result)
		}
		if raw.starts_batch {
			m.arm(C.bruit_deadline(m.engine))
		}
		counter = newCounter(name, &raw)
		return nil
	})
	return counter, inOp("add to counter", err)
}

// GetCounter reads a counter. One that does not exist has the Count 0 and the TTL 0. It waits for the first sync.
func (m *Member) GetCounter(ctx context.Context, name string) (counter Counter, err error) {
	err = m.untilRead(ctx, unsynced, func() (bool, error) {
		if err := m.needModules(); err != nil {
			return false, err
		}
		var raw C.struct_bruit_counter
		if result := C.bruit_counter_get(m.engine, borrow(name), &raw, m.now()); result != 0 {
			return false, m.explainCounter(result)
		}
		mayAnswer, err := m.askGate(C.BRUIT_READ_KEYS, "", emptyIf(raw.entries == 0))
		if mayAnswer {
			counter = newCounter(name, &raw)
		}
		return mayAnswer, err
	})
	return counter, inOp("get counter", err)
}

// ListCounters returns the counters whose names begin with prefix, in byte order. It waits for the first sync.
func (m *Member) ListCounters(ctx context.Context, prefix string) (counters []Counter, err error) {
	err = m.until(ctx, unsynced, func(now C.bruit_time) (bool, error) {
		if mayAnswer, err := m.mayAnswer(C.BRUIT_READ_KEYS, "", 0); !mayAnswer {
			return false, err
		}
		core.SendNewCounters(unsafe.Pointer(m.engine), uint64(now))
		found, err := m.countersOf(prefix)
		if err != nil {
			return false, err
		}
		counters = found
		return m.askGate(C.BRUIT_READ_KEYS, "", emptyIf(len(counters) == 0))
	})
	return counters, inOp("list counters", err)
}

func (m *Member) countersOf(prefix string) (counters []Counter, err error) {
	var name C.struct_bruit_bytes
	var raw C.struct_bruit_counter
	for start, now := borrow(prefix), m.now(); ; {
		switch result := C.bruit_counter_next(m.engine, start, &name, &raw, now); result {
		case 0:
			counters = append(counters, newCounter(copyText(name), &raw))
		case C.BRUIT_ENOENT:
			return counters, nil
		default:
			return nil, m.explainCounter(result)
		}
	}
}

// ResetCounter takes back the adds that this member has seen. All others still count, and the counter keeps its end.
// It waits and fails as [Member.Put] does. Of the options it takes Ack, AckZones and AckTimeout.
func (m *Member) ResetCounter(ctx context.Context, name string, options *WriteOptions) error {
	if options != nil && (options.TTL != 0 || options.Owned || options.IfVersion != nil || options.Replaces != nil) {
		return inOp("reset counter", fail(ErrInvalid, "a reset takes only the options Ack, AckZones and AckTimeout"))
	}
	return inOp("reset counter", m.write(ctx, name, nil, resetCounter, options))
}

func (m *Member) explainCounter(result C.int) error {
	if result == 0 {
		return nil
	}
	if why := core.ExplainCounter(unsafe.Pointer(m.engine), int(result)); why != "" {
		return fail(Code(result), "%s", why)
	}
	return check(result, nil)
}
