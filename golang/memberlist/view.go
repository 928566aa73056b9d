// A copy of the engine's members, which the application reads without waiting for a turn, and the events about them.

package memberlist

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist/internal/engine"
)

type view struct {
	sync.RWMutex
	self      engine.Identity
	hidesSelf bool // Config.Alive has refused this member itself
	known     map[string]*entry
	live      []*Node
	names     map[netip.AddrPort]string
	lost      []lostMember
}

type entry struct {
	engine.Member
	node         *Node // nil unless it is in the list of live members
	noStreamPing bool
}

func (v *view) init(self engine.Identity) {
	v.self, v.known, v.names = self, map[string]*entry{}, map[netip.AddrPort]string{}
}

// nodeOf leaves State at StateAlive, as memberlist does everywhere but in NotifyMerge. An application that filters by
// it would otherwise drop members that are only suspected. The engine marks its processes in a higher PMax.
func nodeOf(id engine.Identity) *Node {
	v := id.Versions
	return &Node{Name: id.Name, Addr: id.Addr.Addr().AsSlice(), Port: id.Addr.Port(), Meta: append([]byte(nil), id.Meta...),
		PMin: v[0], PMax: min(v[1], ProtocolVersionMax), PCur: v[2], DMin: v[3], DMax: v[4], DCur: v[5]}
}

func unmapped(addr netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// LocalNode returns this member.
func (m *Memberlist) LocalNode() *Node {
	m.view.RLock()
	defer m.view.RUnlock()
	if own := m.view.known[m.view.self.Name]; own != nil && own.node != nil {
		return own.node
	}
	return nodeOf(m.view.self)
}

// Members returns those that are alive or suspect, with this one. A Node never changes: an update makes a new one.
func (m *Memberlist) Members() []*Node {
	m.view.RLock()
	defer m.view.RUnlock()
	return append([]*Node{}, m.view.live...)
}

// NumMembers returns the length of Members.
func (m *Memberlist) NumMembers() (alive int) {
	m.view.RLock()
	defer m.view.RUnlock()
	return len(m.view.live)
}

// addressOf adds the name that a NodeAwareTransport may need.
func (v *view) addressOf(addr netip.AddrPort, name string) Address {
	v.RLock()
	defer v.RUnlock()
	if name == "" {
		name = v.names[addr]
	}
	for i := len(v.lost) - 1; name == "" && i >= 0; i-- {
		if v.lost[i].addr == addr {
			name = v.lost[i].name
		}
	}
	return Address{Addr: addr.String(), Name: name}
}

// record returns the entry of the member, and what the member was before.
func (v *view) record(member engine.Member, isForgotten bool) (e *entry, before engine.Identity) {
	if e = v.known[member.Name]; e == nil {
		e = new(entry)
		v.known[member.Name] = e
	}
	before, e.Member = e.Identity, member
	if v.names[unmapped(before.Addr)] == member.Name && (isForgotten || before.Addr != member.Addr) {
		delete(v.names, unmapped(before.Addr))
	}
	if isForgotten {
		delete(v.known, member.Name)
	} else if NodeStateType(member.State) == StateAlive {
		v.names[unmapped(member.Addr)] = member.Name
	}
	if member.Name == v.self.Name {
		v.self = member.Identity
	}
	return e, before
}

func (m *Memberlist) onChanged(member engine.Member, isForgotten bool) {
	v := &m.view
	v.Lock()
	defer v.Unlock()
	e, before := v.record(member, isForgotten)
	isSelf := member.Name == v.self.Name
	isLive := NodeStateType(member.State) <= StateSuspect && !isForgotten && !(isSelf && v.hidesSelf)
	switch node := nodeOf(member.Identity); {
	case isLive && e.node == nil:
		e.node, v.live = node, append(v.live, node)
		m.notify(EventDelegate.NotifyJoin, node)
		if !isSelf {
			v.noteFound(member.Name)
			m.renewPayload()
			m.renewStreamPing(e)
		}
	case isLive && before.Meta != member.Meta:
		v.live[slices.Index(v.live, e.node)], e.node = node, node
		m.notify(EventDelegate.NotifyUpdate, node)
	case !isLive && e.node != nil:
		m.notify(EventDelegate.NotifyLeave, e.node)
		v.live = slices.DeleteFunc(v.live, func(other *Node) bool { return other == e.node })
		if e.node = nil; NodeStateType(member.State) == StateDead && !member.HasCrashed {
			v.noteLost(member.Identity)
		}
	}
}

// notify never drops an event, because the application builds its own list from them.
func (m *Memberlist) notify(method func(EventDelegate, *Node), node *Node) {
	if delegate := m.config.Events; delegate != nil {
		m.events.add(m.whileRunning(func() { method(delegate, node) }))
	}
}

func (m *Memberlist) onConflict(holder engine.Identity, claimant netip.AddrPort) {
	if delegate := m.config.Conflict; delegate != nil {
		other := nodeOf(engine.Identity{Name: holder.Name, Addr: claimant})
		m.events.offer(backlogMax, m.whileRunning(func() { delegate.NotifyConflict(nodeOf(holder), other) }))
	}
}

// whileRunning keeps a backlog from reaching an application that has shut its member down.
func (m *Memberlist) whileRunning(job func()) func() {
	return func() {
		if !m.hasEnded() {
			job()
		}
	}
}
