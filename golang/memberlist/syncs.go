// The delegates that decide what the engine may merge, and those that carry the application's state.
//
// The engine pauses a sync while they run. It cannot pause a datagram: it ignores the members without a verdict, and
// gets the datagram again when Config.Alive has answered.

package memberlist

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

// So many syncs may wait for the delegates. The engine's own limit forgets those that have timed out.
const syncsMax = 256

// exclusively runs what memberlist calls under one lock, so that those delegates may share data without their own.
// The next one waits for at most a second, because the running one may block, or wait for it in a call of ours. A join
// in such a call must still have time to end.
func (m *Memberlist) exclusively(call func()) {
	if m.config.Alive != nil { // else the worker of the events runs them all
		m.exclusive <- struct{}{}
		release := sync.OnceFunc(func() { <-m.exclusive })
		defer release()
		defer time.AfterFunc(min(time.Second, m.streamTimeout()/4*3), release).Stop()
	}
	m.whileRunning(call)()
}

// askAlive asks about many members in one go, or a sync would wait for a slow event before each of them.
func (m *Memberlist) askAlive(ids ...engine.Identity) (verdicts map[engine.Identity]bool) {
	verdicts = map[engine.Identity]bool{}
	for len(ids) > 0 && !m.hasEnded() {
		m.exclusively(func() {
			for began := time.Now(); len(ids) > 0 && time.Since(began) < 10*time.Millisecond; ids = ids[1:] {
				verdicts[ids[0]] = m.config.Alive == nil || m.isAlive(ids[0])
			}
		})
	}
	return verdicts
}

func (m *Memberlist) isAlive(id engine.Identity) bool {
	err := m.config.Alive.NotifyAlive(nodeOf(id))
	if err != nil {
		m.logf("WARN", "Ignoring that %q is alive: %v", id.Name, err)
	}
	return err == nil
}

func (m *Memberlist) admits(member engine.Member) bool {
	if m.needsLook(member, m.this.source) {
		return false
	}
	if m.config.Alive == nil || m.engine == nil { // Create has asked about this member itself
		return true
	}
	id := member.Identity
	verdict, isKnown := m.this.verdicts[id]
	if !isKnown {
		m.this.unasked = append(m.this.unasked, id)
	}
	return verdict
}

// repeatWhenAsked passes a datagram to the engine a second time, as a network may. Its user messages are left out.
func (m *Memberlist) repeatWhenAsked(from netip.AddrPort, borrowed []byte, unasked []engine.Identity) {
	datagram := bytes.Clone(borrowed)
	m.admissions.offer(backlogMax, m.whileRunning(func() {
		verdicts := m.askAlive(unasked...)
		if slices.ContainsFunc(unasked, func(id engine.Identity) bool { return verdicts[id] }) {
			m.turn(func() { m.this.source, m.this.verdicts = from, verdicts; m.engine.RecvDatagram(from, datagram) })
		}
	}))
}

// onSync leaves a sync beyond syncsMax to its timeout.
func (m *Memberlist) onSync(number int32, join, wantsState bool, theirs []engine.Member) {
	if m.syncs.Load() >= syncsMax {
		return
	}
	s := m.streams[number]
	if wantsState && !join && len(theirs) == 0 && m.withholdsState(s) {
		go m.turn(func() { m.end(number, engine.OK) })
		return
	}
	if join {
		m.adoptMetaAfterJoin()
	}
	m.syncs.Add(1)
	go m.whileRunning(func() {
		defer m.syncs.Add(-1)
		var state []byte
		if wantsState && m.config.Delegate != nil {
			state = m.config.Delegate.LocalState(join)
		}
		verdicts, refusal := m.judge(theirs, join)
		if len(state) > engine.StateMax {
			m.logf("ERR", "LocalState has %d bytes, and a sync carries at most %d", len(state), engine.StateMax)
			m.turn(func() { m.end(number, engine.TooBig) })
			return
		}
		m.longRequest(len(state), func() engine.Code {
			if m.this.verdicts = verdicts; wantsState {
				m.adoptMeta()
			}
			m.engine.Resume(number, state, refusal)
			return engine.OK
		})
		m.reportSync(time.Since(s.began), !wantsState, len(theirs) > 0)
	})()
}

func (m *Memberlist) judge(theirs []engine.Member, join bool) (verdicts map[engine.Identity]bool, refusal string) {
	if join && m.config.Merge != nil && len(theirs) > 0 {
		nodes := make([]*Node, len(theirs))
		for i, member := range theirs {
			nodes[i] = nodeOf(member.Identity)
			nodes[i].State = NodeStateType(member.State)
		}
		if err := m.config.Merge.NotifyMerge(nodes); err != nil {
			return nil, cmp.Or(err.Error(), "NotifyMerge has refused")
		}
	}
	var ids []engine.Identity
	for _, member := range theirs {
		if m.config.Alive != nil && NodeStateType(member.State) == StateAlive {
			if member.Addr.Port() == 0 || m.config.ProtocolVersion == 1 { // the engine will ask with our own port
				member.Addr = netip.AddrPortFrom(member.Addr.Addr(), uint16(m.config.BindPort))
			}
			ids = append(ids, member.Identity)
		}
	}
	return m.askAlive(ids...), ""
}

// onState merges after the events, because the state may speak of the members that the same sync has brought.
func (m *Memberlist) onState(state []byte, join bool) {
	if delegate := m.config.Delegate; delegate != nil {
		m.afterTurn(m.events.flush)
		m.afterTurn(m.whileRunning(func() { delegate.MergeRemoteState(state, join) }))
	}
}
