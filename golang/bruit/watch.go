package bruit

// #include <bruit/bruit.h>
import "C"

import "context"

// Watcher follows the keys with a prefix. One goroutine at a time may use it. It needs no closing.
type Watcher struct {
	member  *Member
	prefix  string
	cursor  C.uint64_t
	wasFull bool
}

// Changes are the keys that have changed, each with its present value.
type Changes struct {
	Entries []Entry
	Deleted []string
	All     bool // Entries has all keys, so forget the others: at first, and after a watcher has fallen behind
}

// Watch returns a watcher for the keys that begin with prefix.
func (m *Member) Watch(prefix string) *Watcher { return &Watcher{member: m, prefix: prefix} }

// Next waits for changes. The first call returns all keys, after the first sync. When the cluster's state stops
// fitting into Config.KVMemory, one call returns ErrFull; the next waits until it fits, and returns all keys again.
func (w *Watcher) Next(ctx context.Context) (changes Changes, err error) {
	m := w.member
	err = m.until(ctx, "no key has changed", func(C.bruit_time) (bool, error) {
		if mayAnswer, err := m.watchMayAnswer(C.BRUIT_READ_KEYS, w.prefix, 0, &w.wasFull); !mayAnswer {
			if w.wasFull {
				w.cursor = 0
			}
			return false, err
		}
		if !C.bruit_kv_is_synced(m.engine) { // the keys on our disk will not do
			return false, nil
		}
		changes = w.collect()
		return changes.All || len(changes.Entries)+len(changes.Deleted) > 0, nil
	})
	return changes, inOp("watch", err)
}

func (w *Watcher) collect() (changes Changes) {
	m, prefix, isListed := w.member, borrow(w.prefix), map[string]bool{}
	var change C.struct_bruit_kv_change
	for {
		isFound := C.bruit_kv_next_change_sized(m.engine, w.cursor, prefix, &change, C.sizeof_struct_bruit_kv_change)
		w.cursor = change.cursor
		if !isFound {
			return changes
		}
		if change.is_gap {
			return Changes{Entries: m.entriesOf(w.prefix), All: true}
		}
		key := copyText(change.key)
		if isListed[key] {
			continue
		}
		isListed[key] = true
		if entry, ok := m.entryOf(key); ok {
			changes.Entries = append(changes.Entries, entry)
		} else {
			changes.Deleted = append(changes.Deleted, key)
		}
	}
}
