// A copy of the engine's members, which the application reads without waiting for a turn, and the events about them.

package memberlist

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist/internal/engine"
)

type view struct {
	sync.RWMutex
	self      engine.Identity
	hidesSelf bool // Config.Alive has refused this member itself
	known     map[string]*entry
	live      []*Node
	names     map[netip.AddrPort]string
	lost      []lostMember         // the oldest first
	seeds     []netip.AddrPort     // that the application has given to Join, the oldest first
	changes   []change             // that Config.Events has yet to hear of
	lent      atomic.Pointer[Node] // what LocalNode has returned last
	former    map[*Node]string     // what it has returned before updates, with the Meta that a turn has seen there last
}

// memberlist has one local Node, so programs keep it and go on writing its Meta. We cannot update ours in place, since
// that would race with programs that read it. So adoptMeta also reads this many of the earlier ones.
const formerMax = 64

// change is a join if before is nil, and a leave if after is.
type change struct {
	before, after *Node
	end           NodeStateType // of a leave
}

type entry struct {
	engine.Member
	node         *Node // nil unless it is in the list of live members
	noStreamPing bool
}

func (v *view) init(self engine.Identity) {
	v.self, v.known, v.names, v.former = self, map[string]*entry{}, map[netip.AddrPort]string{}, map[*Node]string{}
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

// LocalNode returns this member. What the application writes into its Meta reaches others with the next join or sync,
// or by gossip if it is written just after a join.
func (m *Memberlist) LocalNode() *Node {
	m.view.RLock()
	defer m.view.RUnlock()
	if own := m.view.known[m.view.self.Name]; own != nil && own.node != nil {
		m.view.lent.Store(own.node)
		return own.node
	}
	return nodeOf(m.view.self)
}

// Members returns those that are alive or suspect, with this one. An update makes a new Node.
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
		if unmapped(v.lost[i].Addr) == addr {
			name = v.lost[i].Name
		}
	}
	return Address{Addr: addr.String(), Name: name}
}

// record returns the entry of the member, and what the member was before.
func (v *view) record(member engine.Member, isForgotten bool) (e *entry, before engine.Member) {
	if e = v.known[member.Name]; e == nil {
		e = new(entry)
		v.known[member.Name] = e
	}
	before, e.Member = e.Member, member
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
		m.notify(change{after: node})
		if !isSelf {
			v.dropLost(member.Name)
			m.renewPayload()
			m.renewStreamPing(e)
		}
		if NodeStateType(before.State) == StateDead && m.mayRejoin && m.config.PushPullInterval > 0 && v.isOurTurn(1) {
			member.RunID = before.RunID
			m.rejoin(member) // it may be a new process, which knows nobody
		}
	case isSelf && m.this.isAdopting: // the application keeps its Node, and needs no event about its own write
	case isLive && before.Identity != member.Identity:
		if before.Meta != member.Meta {
			m.notify(change{before: e.node, after: node})
		}
		if e.node == v.lent.Load() && len(v.former) < formerMax {
			v.former[e.node] = before.Meta
		}
		v.live[slices.Index(v.live, e.node)], e.node = node, node
	case !isLive && e.node != nil:
		m.notify(change{before: e.node, end: max(NodeStateType(member.State), StateDead)})
		v.live = slices.DeleteFunc(v.live, func(other *Node) bool { return other == e.node })
		if e.node = nil; NodeStateType(member.State) == StateDead {
			v.noteLost(member)
		}
	}
}

// notify combines the changes of a member once the delegate is far behind. That bounds the backlog, and the list that
// the application builds from its events still ends right.
func (m *Memberlist) notify(c change) {
	v := &m.view
	if m.config.Events == nil {
		return
	}
	for i := len(v.changes) - 1; i >= backlogMax && c.before != nil; i-- {
		if older := v.changes[i]; older.after != nil && older.after.Name == c.before.Name {
			c.before, v.changes = older.before, slices.Delete(v.changes, i, i+1)
			break
		}
	}
	if c.before != nil || c.after != nil {
		v.changes = append(v.changes, c)
		// The limit leaves a job for each change, beside the conflicts and the running job.
		m.events.offer(len(v.changes)+backlogMax+1, func() { m.exclusively(m.reportChange) })
	}
}

func (m *Memberlist) reportChange() {
	var c change
	m.view.Lock()
	if len(m.view.changes) > 0 {
		c, m.view.changes = m.view.changes[0], m.view.changes[1:]
	}
	m.view.Unlock()
	switch {
	case c.before != nil && c.after != nil:
		m.config.Events.NotifyUpdate(c.after)
	case c.after != nil:
		m.config.Events.NotifyJoin(c.after)
	case c.before != nil:
		c.before.State = c.end // no earlier event may see it
		m.config.Events.NotifyLeave(c.before)
	}
}

func (m *Memberlist) onConflict(holder engine.Identity, claimant netip.AddrPort) {
	if delegate := m.config.Conflict; delegate != nil {
		other := nodeOf(engine.Identity{Name: holder.Name, Addr: claimant})
		m.events.offer(backlogMax, func() { m.exclusively(func() { delegate.NotifyConflict(nodeOf(holder), other) }) })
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
