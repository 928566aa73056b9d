package bruit

// #include <bruit/bruit.h>
import "C"

import "unsafe"

// Event is one of the types below, or a [UserEvent], [Query] or [RemoteState]. Later releases may add types.
type Event interface{ isEvent() }

// Change says what happened to a member.
type Change string

// The changes. Updated means new tags, and Reaped that a member that failed or left is forgotten.
const (
	Joined  Change = "joined"
	Left    Change = "left"
	Failed  Change = "failed"
	Updated Change = "updated"
	Reaped  Change = "reaped"
)

// MemberEvent reports a change of a member, which may be this one. After a failure, Member has the cause.
type MemberEvent struct {
	Change Change
	Member Peer
}

// CutOff reports that this member was cut off from the cluster, or that this has ended; see [Reach].
type CutOff struct{ IsCutOff bool }

// Synced reports that this member has got the replicated state; see [Member.WaitSynced].
type Synced struct{}

// NameLost means that another member keeps our name. Call CloseForRestart: it hands over what this member has
// accepted, or reports what stays behind.
type NameLost struct{}

// Missed stands in the place of events that found the channel full. Read [Member.Members] again.
type Missed struct{}

func (MemberEvent) isEvent() {}
func (UserEvent) isEvent()   {}
func (Query) isEvent()       {}
func (CutOff) isEvent()      {}
func (Synced) isEvent()      {}
func (NameLost) isEvent()    {}
func (Missed) isEvent()      {}

// Events returns the channel of events, which closes with the member. The first event is this member's own join.
// A program need not read the channel.
func (m *Member) Events() <-chan Event { return m.events.channel }

type eventQueue struct {
	channel      chan Event // its last place is for Missed
	pulled       *C.struct_bruit_event
	missed       uint64
	endsWithMiss bool
}

func newEventQueue(backlog int) eventQueue {
	return eventQueue{channel: make(chan Event, backlog+1), pulled: new(C.struct_bruit_event)}
}

func (q *eventQueue) add(event Event) {
	isFull := len(q.channel) >= cap(q.channel)-1
	switch {
	case !isFull:
		q.channel <- event
	case !q.endsWithMiss:
		q.channel <- Missed{}
	}
	if q.endsWithMiss = isFull; isFull {
		q.missed++
	}
}

func (m *Member) pullEvents() (hadAny bool) {
	hasChanged := false // a message of a topic must cost nothing for the calls that wait for something else
	for event := m.events.pulled; C.bruit_next_event_sized(m.engine, event, C.sizeof_struct_bruit_event); {
		hadAny, hasChanged = true, hasChanged || event._type != C.BRUIT_EVENT_TOPIC
		m.parking.Follow(unsafe.Pointer(m.engine), unsafe.Pointer(event))
		m.passToRequest(event)
		m.takeEvent(event)
	}
	if hasChanged && m.changed != nil {
		close(m.changed)
		m.changed = nil
	}
	return hadAny
}

var statusChanges = map[C.uint32_t]Change{
	C.BRUIT_MEMBER_JOIN: Joined, C.BRUIT_MEMBER_LEAVE: Left, C.BRUIT_MEMBER_FAILED: Failed,
	C.BRUIT_MEMBER_UPDATE: Updated, C.BRUIT_MEMBER_REAP: Reaped,
}

func (m *Member) takeEvent(event *C.struct_bruit_event) {
	switch event._type {
	case C.BRUIT_EVENT_STATUS:
		for _, peer := range newPeers(m.peers.OfEvent(unsafe.Pointer(m.engine), unsafe.Pointer(event))) {
			m.events.add(MemberEvent{statusChanges[event.changes], peer})
		}
	case C.BRUIT_EVENT_MEMBER:
		if m.isPlain {
			m.takePlainChanges(event.node, event.changes)
		}
	case C.BRUIT_EVENT_USER:
		m.takeUserEvent(event)
	case C.BRUIT_EVENT_QUERY:
		m.takeQuery(event)
	case C.BRUIT_EVENT_DELEGATE_STATE:
		m.takeRemoteState(RemoteState{copyBytes(event.data), event.changes != 0})
	case C.BRUIT_EVENT_CUT_OFF:
		m.events.add(CutOff{event.changes != 0})
	case C.BRUIT_EVENT_KV_SYNCED:
		m.events.add(Synced{})
	case C.BRUIT_EVENT_NAME_LOST:
		m.events.add(NameLost{})
	case C.BRUIT_EVENT_SEEDS_DUE:
		if C.bruit_is_stopping(m.engine) {
			m.beginLastJoin()
		} else {
			m.refreshSeeds(m.now())
		}
	case C.BRUIT_EVENT_FLUSH_DONE:
		m.takeFlushDone(event)
	case C.BRUIT_EVENT_SERVICE_CHANGED:
		m.takeServiceChanges()
	}
}

// takePlainChanges splits the engine's combined changes, in the order that ends with the member's present state.
func (m *Member) takePlainChanges(node C.bruit_node, bits C.uint32_t) {
	peer, ok := m.peerAt(node)
	if !ok {
		return
	}
	report := func(bit C.uint32_t, change Change) {
		if bits&bit != 0 {
			m.events.add(MemberEvent{change, peer})
		}
	}
	if bits&C.BRUIT_CHANGE_JOINED != 0 {
		bits &^= C.BRUIT_CHANGE_UPDATED
	}
	if peer.Status != StatusAlive {
		report(C.BRUIT_CHANGE_JOINED, Joined)
	}
	report(C.BRUIT_CHANGE_UPDATED, Updated)
	report(C.BRUIT_CHANGE_FAILED, Failed)
	report(C.BRUIT_CHANGE_LEFT, Left)
	if peer.Status == StatusAlive {
		report(C.BRUIT_CHANGE_JOINED, Joined)
	}
	report(C.BRUIT_CHANGE_FORGOTTEN, Reaped)
}
