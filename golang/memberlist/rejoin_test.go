package memberlist

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

func hasty(c *Config, _ *app) {
	c.SuspicionMult, c.AwarenessMaxMultiplier, c.GossipToTheDeadTime = 2, 1, 0
}

func (a *app) awaitsCount(t *testing.T, count int) {
	t.Helper()
	eventually(t, a.config.Name+" knows the right members", func() bool {
		a.view.RLock()
		defer a.view.RUnlock()
		return len(a.view.known) == count && len(a.view.live) == count
	})
}

// border parts the members whose names begin with "east" from the others while it is closed.
type border struct {
	*NetTransport
	isEast   bool
	isClosed *atomic.Bool
}

func (b border) parts(to Address) bool {
	return b.isClosed.Load() && b.isEast != strings.HasPrefix(to.Name, "east")
}

func (b border) WriteToAddress(datagram []byte, to Address) (time.Time, error) {
	if b.parts(to) {
		return time.Now(), nil
	}
	return b.NetTransport.WriteToAddress(datagram, to)
}

func (b border) DialAddressTimeout(to Address, timeout time.Duration) (net.Conn, error) {
	if b.parts(to) {
		return nil, errors.New("no route")
	}
	return b.NetTransport.DialAddressTimeout(to, timeout)
}

// partitioned returns members that have forgotten those beyond the border. As with memberlist, they have no run IDs.
func partitioned(t *testing.T, isClosed *atomic.Bool, names ...string) (all []*app) {
	eastern := 0
	for _, name := range names {
		isEast := strings.HasPrefix(name, "east")
		eastern += int(engine.Bit(isEast))
		all = append(all, start(t, name, hasty, func(c *Config, _ *app) {
			c.Transport = border{loopbackTransport(t, 0), isEast, isClosed}
		}))
		for _, earlier := range all[:len(all)-1] {
			must(t, all[len(all)-1].join(earlier))
		}
	}
	for _, a := range all {
		a.awaitsCount(t, len(all))
	}
	isClosed.Store(true)
	for _, a := range all {
		if strings.HasPrefix(a.config.Name, "east") {
			a.awaitsCount(t, eastern)
		} else {
			a.awaitsCount(t, len(all)-eastern)
		}
	}
	return all
}

func successor(t *testing.T, old *app, changes ...func(*Config, *app)) *app {
	t.Helper()
	samePort := func(c *Config, _ *app) { c.BindPort = int(old.LocalNode().Port) }
	return start(t, old.config.Name, append(changes, samePort)...)
}

func (a *app) loses(member engine.Member) {
	a.view.Lock()
	defer a.view.Unlock()
	a.view.noteLost(member)
}

func (a *app) itself() engine.Member {
	a.view.RLock()
	defer a.view.RUnlock()
	return a.view.known[a.config.Name].Member
}

// The eastern members dial nobody, as if they were not switched.
func TestOneSideHealsAPartitionWithoutRunIDs(t *testing.T) {
	t.Parallel()
	for _, names := range []string{"west east", "west1 west2 east", "west1 west2 east1 east2"} {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			var isClosed atomic.Bool
			all := partitioned(t, &isClosed, strings.Fields(names)...)
			for _, a := range all {
				if strings.HasPrefix(a.config.Name, "east") {
					a.rejoins.Add(engine.JoinsMax)
				}
			}
			isClosed.Store(false)
			eventually(t, "one side again", func() bool {
				return all[0].NumMembers() == len(all) && all[len(all)-1].NumMembers() == len(all)
			})
		})
	}
}

func TestTheSameRunIsTakenBackAmongNewcomers(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a"), start(t, "b")
	must(t, start(t, "newcomer").join(b))
	a.loses(b.itself())
	a.awaits(t, "NotifyJoin newcomer")
}

func TestAMovedHostMergesNothing(t *testing.T) {
	t.Parallel()
	var isClosed atomic.Bool
	all := partitioned(t, &isClosed, "west", "east")
	west, old := all[0], all[1]
	old.Shutdown()
	other, moved := start(t, "other"), successor(t, old, func(_ *Config, a *app) { a.state = []byte("moved") })
	must(t, moved.join(other))
	isClosed.Store(false)
	west.awaits(t, "[WARN] memberlist: Not rejoining east")
	west.awaits(t, "call Join")
	west.has(t, 0, "MergeRemoteState moved")
	west.has(t, 0, "NotifyJoin other")
	for _, a := range []*app{moved, other} {
		a.has(t, 0, "of west")
		a.has(t, 0, "NotifyJoin west")
	}
	if _, isDue := west.view.nextLost(); isDue || len(west.view.lost) > 0 {
		t.Fatal("west would take the host when that is alone")
	}
}

func TestAHostThatIsAboutToJoinAnotherClusterIsNotTaken(t *testing.T) {
	t.Parallel()
	a, other, moved := start(t, "a"), start(t, "other"), start(t, "moved")
	a.loses(engine.Member{Identity: moved.itself().Identity})
	moved.awaits(t, "LocalState false")
	eventually(t, "the answer to the look", func() bool { return moved.syncs.Load() == 0 })
	must(t, moved.join(other))
	a.awaits(t, "Not rejoining moved")
	moved.has(t, 0, "of a")
}

func TestAMemberWhoseJoinIsUnderWayDoesNotPassForAlone(t *testing.T) {
	t.Parallel()
	pit, ended := tarpit{loopbackTransport(t, 0), new(atomic.Int32), make(chan struct{})}, make(chan struct{})
	a, moved := start(t, "a"), start(t, "moved", func(c *Config, _ *app) { c.Transport = pit })
	go func() { moved.Join([]string{"127.0.0.1:1"}); close(ended) }()
	eventually(t, "the dial", func() bool { return pit.held.Load() == 1 })
	during := a.belongs(moved.itself())
	close(pit.release)
	if <-ended; during || !a.belongs(moved.itself()) {
		t.Fatal("taken during Join:", during)
	}
}

// answersAccusation passes accuser's suspicion to a, and returns when accuser has read the answer.
func (a *app) answersAccusation(t *testing.T, accuser *app) {
	t.Helper()
	a.takeDatagram(accuser.LocalNode().addrPort(), fmt.Appendf(nil, "\x03\x83\xabIncarnation\x01\xa4Node%s\xa4From%s",
		packed(a.config.Name), packed(accuser.config.Name)))
	eventually(t, "a round trip", func() bool { return accuser.ping(a) == nil })
	accuser.admissions.flush()
}

func packed(text string) []byte { return append([]byte{0xa0 | byte(len(text))}, text...) }

// aliveOf is the claim that an unswitched member at a port of 127.0.0.1 is alive.
func aliveOf(name string, port uint16) []byte {
	return fmt.Appendf(nil, "\x04\x85\xabIncarnation\x01\xa4Node%s\xa4Addr\xa4\x7f\x00\x00\x01\xa4Port\xcd%s%s",
		packed(name), binary.BigEndian.AppendUint16(nil, port), "\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00")
}

// Link monitoring pings a member that has just failed, and tells it so. Its successor in another cluster answers that.
func TestANewProcessDoesNotReplaceAFailedMemberByItsOwnWord(t *testing.T) {
	for _, story := range []string{"crash on", "crash off", "silence on", "silence off"} {
		t.Run(story, func(t *testing.T) {
			failure, rejoins, _ := strings.Cut(story, " ")
			t.Setenv(rejoinVariable, rejoins)
			var isClosed atomic.Bool
			behindBorder := func(c *Config, _ *app) {
				if failure == "silence" {
					t.Setenv(verdictsVariable, "bruit")
					c.Transport, c.SuspicionMult = border{loopbackTransport(t, 0), c.Name == "east", &isClosed}, 2
				}
			}
			west, old, other := start(t, "west", behindBorder), start(t, "east", behindBorder), start(t, "other")
			must(t, old.join(west))
			west.awaitsLinks(t, old)
			isClosed.Store(true)
			old.Shutdown()
			west.awaits(t, "NotifyLeave east")
			moved := successor(t, old)
			must(t, moved.join(other))
			isClosed.Store(false)
			eventually(t, "the answer to link monitoring's own ping", func() bool {
				west.view.RLock()
				defer west.view.RUnlock()
				return failure != "crash" || len(west.view.lost) == 0 || time.Until(west.view.lost[0].due) > 0
			})
			moved.answersAccusation(t, west)
			if rejoins == "on" && west.NumMembers() == 1 {
				west.awaits(t, "Not rejoining east")
			}
			west.takeDatagram(moved.LocalNode().addrPort(), aliveOf("stranger", 1)) // memberlist's acks carry news
			if moved.answersAccusation(t, west); west.NumMembers() != 1 || moved.NumMembers() != 2 {
				t.Fatal(west.Members(), moved.Members())
			}
			moved.has(t, 0, "of west")
			moved.has(t, 0, "[ERR]")
			must(t, moved.join(west))
			eventually(t, "a join that was asked for", func() bool { return len(west.noted("NotifyJoin east")) == 2 })
		})
	}
}

func TestTheRunIDOfAReturningMemberIsComparedWithTheOldOne(t *testing.T) {
	t.Parallel()
	a, moved := start(t, "a", func(c *Config, _ *app) { c.PushPullInterval = time.Hour }), start(t, "moved")
	must(t, moved.join(start(t, "other")))
	old := engine.Member{Identity: moved.itself().Identity, State: int32(StateDead), RunID: moved.itself().RunID + 1}
	a.turn(func() { a.onChanged(old, false); a.onChanged(moved.itself(), false) })
	eventually(t, "the look", func() bool { return len(a.noted("Not rejoining"))+len(a.noted("MergeRemoteState")) > 0 })
	a.has(t, 0, "MergeRemoteState")
}

// Neither is the seed, so only link monitoring's pings find them. The second joins the first, and nobody else.
func TestCrashedMembersThatRestartSoonAreTakenBack(t *testing.T) {
	t.Parallel()
	for _, names := range []string{"a", "a b"} {
		t.Run(names, func(t *testing.T) {
			t.Parallel()
			seed := start(t, "seed")
			var all []*app
			for _, name := range strings.Fields(names) {
				old := start(t, name)
				must(t, old.join(seed))
				seed.awaitsLinks(t, old)
				old.Shutdown()
				seed.awaits(t, "NotifyLeave "+name)
				all = append(all, old)
			}
			for i, old := range all {
				if all[i] = successor(t, old); i > 0 {
					must(t, all[i].join(all[0]))
				}
			}
			for _, a := range append(all, seed) {
				a.awaitsCount(t, len(all)+1)
			}
		})
	}
}

// awaitsLinks also outlasts the gossip about the join, which would reach a successor at the same address.
func (a *app) awaitsLinks(t *testing.T, other *app) {
	t.Helper()
	eventually(t, "three probes", func() bool { return len(a.noted("NotifyPingComplete "+other.config.Name)) > 2 })
	a.awaits(t, "The watch link with "+other.config.Name+" is up")
	other.awaits(t, "The watch link with "+a.config.Name+" is up")
}

// crash ends gone, and returns when a has forgotten it.
func crash(t *testing.T, gone, a *app) {
	a.awaitsLinks(t, gone)
	gone.Shutdown()
	a.awaitsCount(t, 1)
}

func forgetful(c *Config, _ *app) { c.GossipToTheDeadTime = 0 }

func TestACrashedSeedThatIsAloneIsTakenBack(t *testing.T) {
	t.Parallel()
	seed, a := start(t, "seed"), start(t, "a", forgetful)
	must(t, a.join(seed))
	crash(t, seed, a)
	successor(t, seed).awaits(t, "MergeRemoteState of a")
}

func TestNoOtherCrashedMemberIsTakenBack(t *testing.T) {
	t.Parallel()
	seed, a := start(t, "seed", forgetful), start(t, "a")
	must(t, a.join(seed))
	crash(t, a, seed)
	if _, isDue := seed.view.nextLost(); isDue {
		t.Fatal("the seed seeks a member whose address it was never given")
	}
	again := successor(t, a)
	must(t, again.join(start(t, "other")))
	seed.view.noteSeed(unmapped(again.itself().Addr))
	seed.awaits(t, "Not rejoining a")
	again.has(t, 0, "of seed")
}

func TestCrashesDisplaceNoPartition(t *testing.T) {
	var v view
	v.noteLost(engine.Member{Identity: engine.Identity{Name: "silent"}})
	for range 2 * lostMax {
		v.noteLost(engine.Member{HasCrashed: true})
		v.noteSeed(netip.MustParseAddrPort("127.0.0.1:1"))
	}
	if len(v.lost) != lostMax || len(v.seeds) != 1 || !slices.ContainsFunc(v.lost, v.isSought) {
		t.Fatal(len(v.lost), len(v.seeds))
	}
}

func TestTheVariableTurnsRejoinsOff(t *testing.T) {
	t.Setenv(rejoinVariable, "off")
	off := start(t, "off")
	t.Setenv(rejoinVariable, "never")
	on, lost := start(t, "on"), start(t, "lost")
	on.has(t, 1, "write on or off")
	for _, a := range []*app{off, on} {
		a.loses(lost.itself())
		a.reconnect() // a try begins with NotifyAlive, in this call
	}
	off.has(t, 0, "NotifyAlive lost")
	lost.awaits(t, "NotifyJoin on")
	on.has(t, 1, "[INFO] memberlist: Rejoining lost")
	off.has(t, 1, rejoinVariable+"=off")
	if on.belongs(off.itself()) {
		t.Fatal("others would rejoin the member")
	}
	off.has(t, 0, "[ERR]")
	t.Setenv(rejoinVariable, "off")
	must(t, start(t, "periodic", func(c *Config, _ *app) { c.PushPullInterval = 50 * time.Millisecond }).join(off))
	off.awaits(t, "MergeRemoteState of period/11 false")
}
