package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"

	"bruit/golang/internal/core"
)

// Watcher follows the keys with a prefix. One goroutine at a time may use it. It needs no closing.
type Watcher struct {
	member  *Member
	prefix  string
	cursor  C.uint64_t
	wasFull bool

	isCurrent bool // its last look has read all changes, so the cursor counts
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
	interest := core.Interest{Subject: core.Key, Name: w.prefix, IsPrefix: true}
	err = m.watch(ctx, "no key has changed", interest, &w.cursor, func() (bool, error) {
		mayAnswer, err := m.watchMayAnswer(C.BRUIT_READ_KEYS, w.prefix, 0, &w.wasFull)
		if !w.isCurrent {
			w.cursor = 0
		}
		if w.isCurrent = mayAnswer && bool(C.bruit_kv_is_synced(m.engine)); !w.isCurrent { // our disk will not do
			return false, err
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
