package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// Peer is a member of the cluster as this member saw it at one moment.
type Peer struct {
	Name     string
	Addr     netip.AddrPort
	Tags     map[string]string // nil if Meta holds no tags in a memberlist cluster
	Meta     []byte            // the metadata as it is on the wire
	Status   Status
	Life     uint32   // changes when its process restarts unannounced; 0 unless it is live, and both it and we watch
	Cause    Cause    // why it failed
	Evidence Evidence // what Cause rests on
}

// Status is the state of a member. A suspected member is still alive.
type Status string

// The states.
const (
	StatusAlive   Status = "alive"
	StatusLeaving Status = "leaving"
	StatusLeft    Status = "left"
	StatusFailed  Status = "failed"
)

// Cause says why a member failed; it is empty for other members.
type Cause string

// The causes.
const (
	Silent      Cause = "silent"      // it did not refute a suspicion
	Crashed     Cause = "crashed"     // its process has ended, and its host runs
	Unreachable Cause = "unreachable" // its host is dead, frozen, cut off or behind a firewall
	Stalled     Cause = "stalled"     // its host accepts connections, but the process does not answer
	Restarted   Cause = "restarted"   // another process has taken its place, and joins at once
)

// Evidence is a set of observations, as bits.
type Evidence uint32

// The observations.
const (
	LinkClosed        Evidence = C.BRUIT_EVIDENCE_CLOSED    // its kernel closed a watch link
	ConnectionRefused Evidence = C.BRUIT_EVIDENCE_REFUSED   // a new connection was refused
	PortUnreachable   Evidence = C.BRUIT_EVIDENCE_NO_PORT   // a ping came back with ICMP's "port unreachable"
	Witnessed         Evidence = C.BRUIT_EVIDENCE_WITNESSED // other members found the same
	Absent            Evidence = C.BRUIT_EVIDENCE_ABSENT    // we are cut off, and it did not answer our roll call
)

// String lists the observations in words.
func (e Evidence) String() string {
	var phrases []string
	for bit := Evidence(1); bit != 0 && bit <= e; bit <<= 1 {
		if phrase := C.GoString(C.bruit_evidence_text(C.uint32_t(e & bit))); phrase != "" {
			phrases = append(phrases, phrase)
		}
	}
	return strings.Join(phrases, ", ")
}

func newPeers(list core.PeerList) []Peer {
	if list.Len() == 0 {
		return nil
	}
	peers := make([]Peer, list.Len())
	for i := range peers {
		raw := list.At(i)
		peers[i] = Peer{Name: raw.Name, Addr: raw.Addr, Tags: raw.Tags, Meta: raw.Meta, Status: Status(raw.Status),
			Life: raw.Life, Cause: Cause(raw.Cause), Evidence: Evidence(raw.Evidence)}
	}
	return peers
}

// peerAt reads a member from the engine's view, which a memberlist cluster has too.
func (m *Member) peerAt(node C.bruit_node) (Peer, bool) {
	if peers := newPeers(m.peers.OfNode(unsafe.Pointer(m.engine), uint32(node))); len(peers) > 0 {
		return peers[0], true
	}
	return Peer{}, false
}

func (m *Member) listPeers(isOnlyLive bool) (peers []Peer, err error) {
	err = m.read(func() error {
		peers = newPeers(m.peers.List(unsafe.Pointer(m.engine), isOnlyLive))
		return nil
	})
	return peers, inOp("members", err)
}

// Members returns the live members by name, including this one.
func (m *Member) Members() (peers []Peer, err error) { return m.listPeers(true) }

// AllMembers also returns those that failed or left: for a day, and in a memberlist cluster for half a minute.
func (m *Member) AllMembers() (peers []Peer, err error) { return m.listPeers(false) }

// WaitMembers returns when at least count members are live, including this one.
func (m *Member) WaitMembers(ctx context.Context, count int) error {
	return inOp("wait", m.untilRead(ctx, fmt.Sprintf("fewer than %d members are live", count),
		func() (bool, error) { return int(C.bruit_member_alive_count(m.engine)) >= count, nil }))
}

// SetTags replaces the tags of this member. It does not wait until the others have them.
func (m *Member) SetTags(ctx context.Context, tags map[string]string) error {
	meta, err := encodeTags(tags)
	if err == nil {
		err = m.setMeta(ctx, meta)
	}
	return inOp("set tags", err)
}

// SetMeta replaces the metadata of this member, and with it the tags; see Config.Meta.
func (m *Member) SetMeta(ctx context.Context, meta []byte) error {
	return inOp("set meta", m.setMeta(ctx, meta))
}

func checkWeight(meta []byte) error {
	if core.HasValidWeight(meta) {
		return nil
	}
	return fail(ErrInvalid, "%s", core.InvalidWeight)
}

func (m *Member) setMeta(ctx context.Context, meta []byte) error {
	if err := checkWeight(meta); err != nil {
		return err
	}
	return m.call(ctx, func(now C.bruit_time) error {
		return check(C.bruit_set_meta(m.engine, borrow(meta), now),
			whys{ErrTooBig: fmt.Sprintf("the metadata has %d bytes: keep to %d", len(meta), C.BRUIT_META_MAX)})
	})
}

// ForceLeave marks a failed member as left in the whole cluster. With prune, all members also forget it at once.
func (m *Member) ForceLeave(ctx context.Context, name string, prune bool) error {
	const unheard = "some members may not have heard of it"
	return inOp("force leave", m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_FORCE_LEAVE,
		state: unheard,
		start: func(number *C.uint32_t, now C.bruit_time) error {
			if err := m.needModules(); err != nil {
				return err
			}
			return check(C.bruit_force_leave(m.engine, borrow(name), C.bool(prune), number, now),
				whys{ErrInvalid: "a name has 1 to 255 bytes"})
		},
		end: func(event *C.struct_bruit_event) error { return check(event.error, whys{ErrTimeout: unheard}) },
	}))
}

// Reach says how much of the cluster a member reaches. Members that left or crashed do not count.
type Reach struct {
	Reached, Total int
	CutOff         bool      // it reaches at most half, so members that seem failed may be well
	Since          time.Time // when it was cut off
}

// Reach returns how much of the cluster this member reaches. The event [CutOff] reports changes.
func (m *Member) Reach() (reach Reach, err error) {
	err = m.read(func() error {
		var raw C.struct_bruit_reach
		C.bruit_reach_get_sized(m.engine, &raw, C.sizeof_struct_bruit_reach)
		reach = Reach{Reached: int(raw.reached), Total: int(raw.total), CutOff: bool(raw.is_cut_off)}
		if reach.CutOff {
			reach.Since = m.timeOf(raw.since)
		}
		return m.needModules()
	})
	return reach, inOp("reach", err)
}

// RoundTrip estimates the round-trip time between two members from their network coordinates.
func (m *Member) RoundTrip(from, to string) (estimate time.Duration, err error) {
	err = m.read(func() error {
		if err := m.needModules(); err != nil {
			return err
		}
		positions := make([]C.struct_bruit_coordinate, 2)
		for i, name := range []string{from, to} {
			if C.bruit_coord_get(m.engine, borrow(name), &positions[i]) != 0 {
				return fail(ErrNotFound, "%q is no member, or has not answered a probe yet", name)
			}
		}
		estimate = time.Duration(C.bruit_coord_distance(&positions[0], &positions[1]))
		return nil
	})
	return estimate, inOp("round trip", err)
}

// Owners returns up to count live members that own the key, the first owner first. Members with the same view give
// the same answer. The tags "weight" and "zone" set a member's share, and keep the owners of a key apart.
// Members that are leaving own nothing, unless all are leaving.
// Owners waits as [Member.WaitSynced] does, because a member that has not joined yet would own everything.
func (m *Member) Owners(ctx context.Context, key string, count int) (owners []Peer, err error) {
	return m.OwnersAmong(ctx, key, count, nil)
}

// OwnersAmong is like [Member.Owners], but chooses only among the members that have all these tags, with exactly these
// values. If no member has them, there are no owners.
func (m *Member) OwnersAmong(ctx context.Context, key string, count int, tags map[string]string) ([]Peer, error) {
	if count < 1 || count > C.BRUIT_OWNERS_MAX {
		return nil, inOp("owners", fail(ErrInvalid, "count is %d: write 1 to %d", count, C.BRUIT_OWNERS_MAX))
	}
	var owners []Peer
	err := m.untilRead(ctx, unsynced, func() (bool, error) {
		if err := m.needModules(); err != nil {
			return false, err
		}
		found, code := m.peers.Owners(unsafe.Pointer(m.engine), key, count, tags)
		if code == C.BRUIT_EBUSY {
			return false, nil
		}
		owners = newPeers(found)
		return true, check(C.int(code), nil)
	})
	return owners, inOp("owners", err)
}
