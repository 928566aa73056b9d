package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// Entry is a key of the replicated state with its value.
type Entry struct {
	Key      string
	Value    []byte        // of concurrent writes, the one that all members choose
	Siblings [][]byte      // the values of the other concurrent writes
	Version  uint64        // of the key on this member, never 0
	Written  time.Time     // roughly, on the writer's clock
	TTL      time.Duration // the remaining time; 0 if the value does not expire
	Owner    string        // the member with which the value ends, if any
	Index    uint64        // higher than that of each value that this one has replaced, on every member
	seen     []byte
}

// WriteOptions changes a Put or Delete. A nil *WriteOptions replaces all values, and waits for a second member.
type WriteOptions struct {
	// Ack is the number of members that must hold the write before the call returns, including this one; at most 64.
	// With 0 it is any second member, if there is one: see [Member.Put]. With 1 the write needs no other member.
	// AckTimeout bounds the wait: by default the context's deadline does, or 5 s. A write that was made spreads in any case.
	Ack        int
	AckTimeout time.Duration

	TTL   time.Duration // the value expires after this
	Owned bool          // an ephemeral key: hidden 30 s after this member has failed or left, or once it is replaced

	// IfVersion writes only if the key has this version here, or with 0 no value; otherwise the result is ErrChanged.
	// It waits for the first sync. It is no lock: two members can both succeed, and their values become siblings.
	IfVersion *uint64

	// Replaces writes over exactly the values of an earlier read, for example with their merge. Newer ones remain.
	Replaces *Entry

	// AckZones is like Ack, but counts the different values of the holders' tag "zone". In a zone that has a live
	// member with a disk, only such a member counts.
	AckZones int
}

const unsynced = "this member has not got the cluster's state yet"

// explain adds to the state of a wait for the first sync what holds that back.
func (m *Member) explain(state string) string {
	m.lock.Lock()
	defer m.lock.Unlock()
	var why [C.BRUIT_KV_WHY_MAX]C.char
	if state != unsynced || m.engine == nil || !C.bruit_kv_is_held_back(m.engine, &why[0], C.BRUIT_KV_WHY_MAX) {
		return state
	}
	return state + ": " + C.GoString(&why[0]) + " (Config.StartEmpty)"
}

// WaitSynced returns when this member has the replicated state of the cluster that it joins. A member without seeds
// is synced at once. One with an empty store goes on waiting while a seed refuses it, or while it reaches nobody and is
// no seed itself: see [Config.StartEmpty]. Reads of state, services and owners wait in the same way.
//
// If the state does not fit into Config.KVMemory, the error is ErrFull. So is that of each read that might be wrong for
// this reason: a key that is missing or outdated here, a listing, or a service that may lack instances. A member that is shut out returns
// ErrExpired or ErrRevoked, as do its reads that find nothing.
func (m *Member) WaitSynced(ctx context.Context) error {
	return inOp("wait", m.untilRead(ctx, unsynced, func() (bool, error) { return m.hasState() }))
}

// hasState reports whether a key that this member lacks does not exist. It fails if waiting does not help.
func (m *Member) hasState() (bool, error) { return m.askGate(C.BRUIT_READ_KEY, "", C.BRUIT_READ_EMPTY) }

// mayAnswer asks the engine's gate. Without an error, false means that the read must wait.
func (m *Member) mayAnswer(read C.enum_bruit_read, name string, flags C.uint32_t) (bool, error) {
	if err := m.needModules(); err != nil {
		return false, err
	}
	return m.askGate(read, name, flags)
}

func (m *Member) askGate(read C.enum_bruit_read, name string, flags C.uint32_t) (bool, error) {
	if C.bruit_gate(m.engine, read, borrow(name), flags) == 0 {
		return true, nil
	}
	code, why := core.Gate(unsafe.Pointer(m.engine), int(read), name, uint32(flags))
	if code == 0 || Code(code) == ErrBusy {
		return code == 0, nil
	}
	return false, fail(Code(code), "%s", why)
}

func emptyIf(isEmpty bool) C.uint32_t {
	if isEmpty {
		return C.BRUIT_READ_EMPTY
	}
	return 0
}

// watchMayAnswer is mayAnswer for a watcher, which gets only ErrFull, and that once for each time that it begins.
func (m *Member) watchMayAnswer(read C.enum_bruit_read, name string, flags C.uint32_t, wasFull *bool) (bool, error) {
	mayAnswer, err := m.mayAnswer(read, name, flags)
	isNews := errors.Is(err, ErrFull) && !*wasFull
	if *wasFull = errors.Is(err, ErrFull); !isNews {
		err = m.needModules()
	}
	return mayAnswer, err
}

// Synced reports whether WaitSynced would succeed at once.
func (m *Member) Synced() bool {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return false
	}
	isSynced, _ := m.hasState()
	return isSynced
}

// Complete is like Synced, but also false after the member has given up waiting for a silent seed that may hold keys.
func (m *Member) Complete() bool {
	m.lock.Lock()
	defer m.lock.Unlock()
	return m.engine != nil && bool(C.bruit_kv_is_complete(m.engine))
}

// Get reads a key from this member's copy of the state, or returns ErrNotFound. Before the first sync, it waits if the
// key is missing, because the cluster may well have it. If a newer value has found no room here, the error is ErrFull.
func (m *Member) Get(ctx context.Context, key string) (Entry, error) {
	entry, err := m.get(ctx, key, 0)
	return entry, inOp("get", err)
}

func (m *Member) get(ctx context.Context, key string, flags C.uint32_t) (entry Entry, err error) {
	err = m.untilRead(ctx, unsynced, func() (bool, error) {
		held, isFound := m.entryOf(key)
		if mayAnswer, err := m.mayAnswer(C.BRUIT_READ_KEY, key, flags|emptyIf(!isFound)); !mayAnswer {
			return false, err
		}
		if entry = held; !isFound {
			return false, fail(ErrNotFound, "there is no key %q", key)
		}
		return true, nil
	})
	return entry, err
}

// List returns the entries whose keys begin with prefix, in byte order.
func (m *Member) List(ctx context.Context, prefix string) (entries []Entry, err error) {
	err = m.untilRead(ctx, unsynced, func() (bool, error) {
		if mayAnswer, err := m.mayAnswer(C.BRUIT_READ_KEYS, prefix, 0); !mayAnswer {
			return false, err
		}
		entries = m.entriesOf(prefix)
		return m.mayAnswer(C.BRUIT_READ_KEYS, prefix, emptyIf(len(entries) == 0))
	})
	return entries, inOp("list", err)
}

func (m *Member) entryOf(key string) (Entry, bool) {
	var raw C.struct_bruit_kv_entry
	if C.bruit_kv_get_sized(m.engine, borrow(key), 0, &raw, C.sizeof_struct_bruit_kv_entry) != 0 {
		return Entry{}, false
	}
	return m.newEntry(&raw), true
}

func (m *Member) entriesOf(prefix string) (entries []Entry) {
	var raw C.struct_bruit_kv_entry
	for start := borrow(prefix); C.bruit_kv_list_sized(m.engine, start, raw.key, &raw, C.sizeof_struct_bruit_kv_entry); {
		entries = append(entries, m.newEntry(&raw))
	}
	return entries
}

func (m *Member) newEntry(raw *C.struct_bruit_kv_entry) Entry {
	entry := Entry{Key: copyText(raw.key), Value: copyBytes(raw.value), Version: uint64(raw.version),
		Written: time.Unix(0, int64(raw.stamp)), Owner: copyText(raw.owner), Index: uint64(raw.index),
		seen: copyBytes(raw.seen)}
	if raw.lifetime == C.BRUIT_KV_EXPIRES {
		entry.TTL = time.Duration(raw.ttl)
	}
	for i := C.uint32_t(1); i < raw.sibling_count; i++ {
		var sibling C.struct_bruit_kv_entry
		if C.bruit_kv_get_sized(m.engine, raw.key, i, &sibling, C.sizeof_struct_bruit_kv_entry) == 0 {
			entry.Siblings = append(entry.Siblings, copyBytes(sibling.value))
		}
	}
	return entry
}

// Put writes a key of 1 to 512 bytes with a value of up to 512 KiB, or 64 KiB beside members that hold no more.
// It waits for the first sync, so that it replaces the cluster's value, and returns when a second member holds the write.
// With Config.DataDir the write is on the disk too. Nothing was written after ErrBusy, which says that the sync has not
// come, or after ErrUnreachable, at a member that is cut off or has lost its seeds. After ErrTimeout it may take effect.
//
// An ephemeral key, or a write with Ack 1, needs no other member. The former waits up to 3 seconds for the first sync.
func (m *Member) Put(ctx context.Context, key string, value []byte, options *WriteOptions) error {
	return inOp("put", m.write(ctx, key, value, putKey, options))
}

// Delete removes the values of a key that this member has seen, or returns ErrNotFound. Before the first sync it
// waits as Get does.
func (m *Member) Delete(ctx context.Context, key string, options *WriteOptions) error {
	_, err := m.get(ctx, key, C.BRUIT_READ_STALE)
	if err == nil {
		err = m.write(ctx, key, nil, deleteKey, options)
	}
	return inOp("delete", err)
}

type writeKind int

const (
	putKey writeKind = iota
	deleteKey
	resetCounter
)

// writesMax keeps the writes under way below the engine's limit. Each event would wake all those that wait there.
const writesMax = 1000

func (m *Member) write(ctx context.Context, key string, value []byte, kind writeKind, options *WriteOptions) error {
	select {
	case m.writeTurns <- struct{}{}:
		defer func() { <-m.writeTurns }()
	case <-ctx.Done():
		return interrupted(ctx, "nothing was done")
	}
	var a arena
	defer a.free()
	began := time.Now()
	how, err := writeParams(ctx, &a, options)
	if err != nil {
		return err
	}
	if how.mode == C.BRUIT_KV_COMPARE {
		// A full store can still compare the version of a key that it holds.
		err := m.untilRead(ctx, unsynced, func() (bool, error) {
			_, isHeld := m.entryOf(key)
			mayAnswer, err := m.mayAnswer(C.BRUIT_READ_KEY, key, C.BRUIT_READ_STALE|emptyIf(!isHeld))
			return mayAnswer && bool(C.bruit_kv_is_synced(m.engine)), err
		})
		if err != nil {
			return err
		}
	}
	return m.makeWrite(ctx, key, value, kind, how, began)
}

// errWritten from request.start ends a write that has nothing to wait for.
var errWritten = errors.New("written")

// makeWrite repeats the write for as long as the engine says, and waits for its confirmation.
func (m *Member) makeWrite(ctx context.Context, key string, value []byte, kind writeKind, how *C.struct_bruit_kv_write,
	began time.Time) error {
	r := &request{
		kind:    C.BRUIT_EVENT_KV_DONE,
		end:     func(event *C.struct_bruit_event) error { return m.writeError(writeResult(event)) },
		abandon: func(number C.uint32_t, _ C.bruit_time) { C.bruit_kv_forget(m.engine, number) },
		state:   "the write is made and spreads, but is not acknowledged",
	}
	var isMade, isUnsynced bool
	r.start = func(number *C.uint32_t, now C.bruit_time) error {
		if err := m.needModules(); err != nil {
			return err
		}
		how.waited = nanoseconds(time.Since(began))
		var result C.int
		switch kind {
		case putKey:
			result = C.bruit_kv_put(m.engine, borrow(key), borrow(value), how, number, now)
		case deleteKey:
			result = C.bruit_kv_delete(m.engine, borrow(key), how, number, now)
		case resetCounter:
			result = C.bruit_counter_reset(m.engine, borrow(key), how, number, now)
		}
		isMade, isUnsynced = result == 0, result == C.BRUIT_KV_AGAIN && !bool(C.bruit_kv_is_synced(m.engine))
		switch {
		case result == C.BRUIT_KV_AGAIN:
			return errNoRoom
		case isMade && *number == 0:
			return errWritten
		case kind == resetCounter:
			return m.explainCounter(result)
		}
		return m.explainWrite(result, key, value)
	}
	err := m.await(ctx, r)
	if err == errWritten {
		return nil
	}
	if how.ack == 0 && how.ack_zones == 0 && how.lifetime != C.BRUIT_KV_OWNED && errors.Is(err, ctx.Err()) && err != nil {
		return m.explainInterrupted(ctx, err, isMade, isUnsynced)
	}
	// The engine's timer has the context's deadline, and may beat the timer of the context.
	deadline, hasDeadline := ctx.Deadline()
	if late, ok := err.(*Error); ok && (late.Code == ErrBusy || late.Code == ErrTimeout) && late.Cause == nil &&
		hasDeadline && time.Until(deadline) < time.Millisecond {
		<-ctx.Done()
		late.Cause = ctx.Err()
	}
	return err
}

// explainInterrupted gives the engine's sentence for a plain write whose context has ended before the engine's timeout.
func (m *Member) explainInterrupted(ctx context.Context, err error, isMade, isUnsynced bool) error {
	code := C.int(C.BRUIT_ETIMEOUT)
	if isUnsynced {
		code = C.BRUIT_EBUSY
	}
	_ = m.read(func() error { // without an engine the first error stays
		if isUnsynced || (isMade && C.bruit_member_alive_count(m.engine) > 1) {
			err = interrupted(ctx, core.ExplainWrite(unsafe.Pointer(m.engine), "", nil, int(code)))
		}
		return nil
	})
	return err
}

func writeParams(ctx context.Context, a *arena, options *WriteOptions) (*C.struct_bruit_kv_write, error) {
	if options == nil {
		options = &WriteOptions{}
	}
	how := &C.struct_bruit_kv_write{struct_size: C.sizeof_struct_bruit_kv_write, ack: C.uint32_t(options.Ack),
		ack_zones: C.uint32_t(options.AckZones), ack_timeout: nanoseconds(options.AckTimeout),
		ttl: nanoseconds(options.TTL), policy: C.BRUIT_KV_SAFE}
	if how.ack_timeout == 0 {
		how.ack_timeout = timeLeft(ctx, 0)
	}
	how.ack_timeout = min(how.ack_timeout, nanoseconds(24*time.Hour))
	switch {
	case options.Ack < 0 || options.Ack > C.BRUIT_KV_ACK_MAX:
		return nil, fail(ErrInvalid, "Ack is %d: write 0 to %d", options.Ack, C.BRUIT_KV_ACK_MAX)
	case options.AckZones < 0 || options.AckZones > C.BRUIT_KV_ACK_MAX:
		return nil, fail(ErrInvalid, "AckZones is %d: write 0 to %d", options.AckZones, C.BRUIT_KV_ACK_MAX)
	case options.TTL != 0 && (options.TTL < time.Millisecond || options.TTL > 10*365*24*time.Hour):
		return nil, fail(ErrInvalid, "TTL is %v: write 1 ms to 10 years", options.TTL)
	case options.TTL != 0 && options.Owned:
		return nil, fail(ErrInvalid, "a value has a TTL or an owner: set one of them")
	case options.IfVersion != nil && options.Replaces != nil:
		return nil, fail(ErrInvalid, "IfVersion and Replaces exclude each other: set one of them")
	}
	if options.TTL != 0 {
		how.lifetime = C.BRUIT_KV_EXPIRES
	} else if options.Owned {
		how.lifetime = C.BRUIT_KV_OWNED
	}
	if options.IfVersion != nil {
		how.mode, how.version = C.BRUIT_KV_COMPARE, C.uint64_t(*options.IfVersion)
	} else if options.Replaces != nil {
		how.mode, how.seen = C.BRUIT_KV_SEEN, a.bytes(options.Replaces.seen)
	}
	return how, nil
}

func (m *Member) explainWrite(result C.int, key string, value []byte) error {
	if result == 0 {
		return nil
	}
	if why := core.ExplainWrite(unsafe.Pointer(m.engine), key, value, int(result)); why != "" {
		return fail(Code(result), "%s", why)
	}
	return check(result, whys{
		ErrNotFound: fmt.Sprintf("there is no key %q", key),
		ErrChanged:  fmt.Sprintf("the key %q has another version: read it again", key),
		ErrFull:     "too many writes are unfinished, or the key has too many siblings: try again later",
	})
}

func writeResult(event *C.struct_bruit_event) (done C.struct_bruit_kv_done) {
	C.bruit_kv_done_read_sized(event, &done, C.sizeof_struct_bruit_kv_done)
	return done
}

func (m *Member) writeError(done C.struct_bruit_kv_done) error {
	switch code := Code(done.error); code {
	case 0:
		return nil
	case ErrTimeout:
		if done.is_plain != 0 {
			return fail(code, "%s", core.ExplainWrite(unsafe.Pointer(m.engine), "", nil, int(code)))
		}
		if done.zones_held < done.zones_wanted {
			return fail(code, "%d of %d zones hold the write; it goes on spreading (a member counts only with "+
				`the tag "zone", and with a disk if its zone has a live one)`, done.zones_held, done.zones_wanted)
		}
		return fail(code, "%d of %d members hold the write; it goes on spreading "+
			"(none counts in the place of a live member with a disk)", done.held, done.wanted)
	case ErrBusy:
		return fail(code, "the disk has not answered in time; the write spreads if it does")
	default:
		return fail(code, "the disk has failed, as the log explains; the write spreads from memory")
	}
}
