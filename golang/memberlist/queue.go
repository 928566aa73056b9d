// The queue of an application's broadcasts. The engine has its own for the rumours about members.
//
// Broadcasts that have been sent equally often share a tier, which is sorted by size and then by age. So a binary
// search finds the largest and newest one that still fits into a datagram.

package memberlist

import (
	"slices"
	"sort"
	"sync"
)

// Broadcast is a message that waits in a [TransmitLimitedQueue]. Only Finished may call the queue.
type Broadcast interface {
	// Invalidates reports whether this new broadcast replaces the queued one.
	Invalidates(queued Broadcast) bool
	// Message returns the bytes to send.
	Message() []byte
	// Finished is called once, when the broadcast leaves the queue for any reason.
	Finished()
}

// NamedBroadcast replaces the queued broadcast of the same name. The queue does not ask Invalidates.
type NamedBroadcast interface {
	Broadcast
	Name() string
}

// UniqueBroadcast neither replaces nor is replaced. The queue does not ask Invalidates.
type UniqueBroadcast interface {
	Broadcast
	UniqueBroadcast() // marks the type, and is never called
}

// TransmitLimitedQueue hands out each broadcast RetransmitMult times for each digit of the cluster's size, and at
// least once. The least sent go first, of these the largest, and of these the newest. Any goroutine may use it.
type TransmitLimitedQueue struct {
	NumNodes       func() int // returns the cluster's size
	RetransmitMult int

	lock     sync.Mutex
	tiers    []queueTier // by the number of sends
	named    map[string]*queueEntry
	count    int
	serial   uint64      // of the newest entry
	finished []Broadcast // have left under the lock, and are told by unlock
}

type queueEntry struct {
	broadcast   Broadcast
	name        string
	isPlain     bool // neither named nor unique, so Invalidates decides what replaces the entry
	size, sends int
	serial      uint64
}

// queueTier ends with the entry that goes first.
type queueTier []*queueEntry

// position returns the index at which the entry stands, or belongs.
func (t queueTier) position(entry *queueEntry) int {
	return sort.Search(len(t), func(i int) bool {
		return t[i].size > entry.size || t[i].size == entry.size && t[i].serial >= entry.serial
	})
}

// best returns the entry that goes first among those of at most room bytes, or nil.
func (t queueTier) best(room int) (*queueEntry, []byte) {
	for i := sort.Search(len(t), func(i int) bool { return t[i].size > room }) - 1; i >= 0; i-- {
		// An application may have let the message grow since it was queued.
		if message := t[i].broadcast.Message(); len(message) <= room {
			return t[i], message
		}
	}
	return nil, nil
}

// QueueBroadcast adds b, and removes what b replaces.
func (q *TransmitLimitedQueue) QueueBroadcast(b Broadcast) {
	q.lock.Lock()
	defer q.unlock()
	q.serial++
	named, isNamed := b.(NamedBroadcast)
	_, isUnique := b.(UniqueBroadcast)
	entry := &queueEntry{broadcast: b, isPlain: !isNamed && !isUnique, size: len(b.Message()), serial: q.serial}
	if isNamed {
		entry.name = named.Name()
	}
	if entry.name != "" {
		q.takeName(entry)
	} else if isNamed || !isUnique {
		q.finishIf(func(old *queueEntry) bool { return old.isPlain && b.Invalidates(old.broadcast) })
	}
	q.place(entry)
	q.count++
}

// GetBroadcasts returns the messages for one datagram, as [Delegate] describes, and counts them as sent.
func (q *TransmitLimitedQueue) GetBroadcasts(overhead, limit int) [][]byte {
	if q.NumQueued() == 0 {
		return nil
	}
	sendsMax := 0
	for members := q.NumNodes(); members > 0; members /= 10 {
		sendsMax += q.RetransmitMult
	}

	q.lock.Lock()
	defer q.unlock()
	var messages [][]byte
	var chosen []*queueEntry
	for sends := range q.tiers {
		for limit > overhead {
			entry, message := q.tiers[sends].best(limit - overhead)
			if entry == nil {
				break
			}
			q.lift(entry)
			chosen, messages = append(chosen, entry), append(messages, message)
			limit -= overhead + len(message)
		}
	}
	// The entries move up only now, or the loop above would choose them again for the same datagram.
	for _, entry := range chosen {
		if entry.sends++; entry.sends < sendsMax {
			q.place(entry)
		} else {
			q.finish(entry)
		}
	}
	return messages
}

// NumQueued returns how many broadcasts wait.
func (q *TransmitLimitedQueue) NumQueued() int {
	q.lock.Lock()
	defer q.lock.Unlock()
	return q.count
}

// Prune keeps the maxRetain broadcasts that would go first, and removes the others.
func (q *TransmitLimitedQueue) Prune(maxRetain int) {
	q.lock.Lock()
	defer q.unlock()
	if q.count > maxRetain {
		q.finishIf(func(*queueEntry) bool { return q.count > maxRetain })
	}
}

// Reset removes all broadcasts.
func (q *TransmitLimitedQueue) Reset() { q.Prune(0) }

func (q *TransmitLimitedQueue) takeName(entry *queueEntry) {
	if old := q.named[entry.name]; old != nil {
		q.lift(old)
		q.finish(old)
	}
	if q.named == nil {
		q.named = map[string]*queueEntry{}
	}
	q.named[entry.name] = entry
}

// place puts an entry into its tier.
func (q *TransmitLimitedQueue) place(entry *queueEntry) {
	if entry.sends == len(q.tiers) {
		q.tiers = append(q.tiers, nil)
	}
	tier := q.tiers[entry.sends]
	q.tiers[entry.sends] = slices.Insert(tier, tier.position(entry), entry)
}

// lift takes an entry out of its tier. The caller then places or finishes the entry.
func (q *TransmitLimitedQueue) lift(entry *queueEntry) {
	tier := q.tiers[entry.sends]
	index := tier.position(entry)
	q.tiers[entry.sends] = slices.Delete(tier, index, index+1)
}

func (q *TransmitLimitedQueue) finish(entry *queueEntry) {
	delete(q.named, entry.name)
	q.count--
	q.finished = append(q.finished, entry.broadcast)
}

// finishIf asks about each entry once, beginning with the one that would go last.
func (q *TransmitLimitedQueue) finishIf(isDone func(*queueEntry) bool) {
	for sends := len(q.tiers) - 1; sends >= 0; sends-- {
		q.tiers[sends] = slices.DeleteFunc(q.tiers[sends], func(entry *queueEntry) bool {
			if !isDone(entry) {
				return false
			}
			q.finish(entry)
			return true
		})
	}
}

// unlock calls Finished only after it has released the lock, so that Finished may queue the next broadcast.
func (q *TransmitLimitedQueue) unlock() {
	finished := q.finished
	q.finished = nil
	q.lock.Unlock()
	for _, b := range finished {
		b.Finished()
	}
}
