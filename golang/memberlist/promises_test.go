// What programs rely on, although memberlist does not document it.

package memberlist

import (
	"bytes"
	"compress/lzw"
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

func TestMetaThatIsWrittenOnTheLocalNodeReachesOthers(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a"), start(t, "b")
	local := b.LocalNode()
	local.Meta = []byte("first")
	must(t, b.join(a))
	eventually(t, "the join", func() bool { return a.NumMembers() == 2 })
	if meta := string(a.Members()[1].Meta); meta != "first" {
		t.Fatal(meta)
	}
	b.turn(func() { local.Meta = []byte("second") }) // the race detector does not see the order that sockets give
	must(t, a.join(b))
	a.awaits(t, "NotifyUpdate b second")
	b.has(t, 0, "NotifyUpdate")

	b.turn(func() { local.Meta = make([]byte, MetaMaxSize+1) })
	must(t, b.join(a))
	b.has(t, 1, "Ignoring LocalNode().Meta")
	must(t, b.UpdateNode(0))
	local = b.LocalNode()
	b.turn(func() { local.Meta = []byte("third") })
	must(t, b.UpdateNode(0))
	if meta := b.LocalNode().Meta; len(meta) > 0 {
		t.Fatalf("NodeMeta has not replaced %q", meta)
	}
}

func TestMetaThatIsWrittenJustAfterAJoinReachesOthersWithoutASync(t *testing.T) {
	t.Parallel()
	slow := func(c *Config, _ *app) { c.GossipInterval = time.Second } // a loaded machine gets four seconds to write
	a, b := start(t, "a", slow), start(t, "b", slow)
	must(t, b.join(a))
	for _, each := range []*app{a, b} {
		local := each.LocalNode()
		each.turn(func() { local.Meta = []byte("late") })
	}
	a.awaits(t, "NotifyUpdate b late")
	b.awaits(t, "NotifyUpdate a late")
}

func TestMetaThatIsWrittenOnAnEarlierLocalNodeReachesOthers(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a"), start(t, "b")
	local := b.LocalNode()
	b.meta.Store("updated")
	must(t, b.UpdateNode(0))
	local.Meta = []byte("written")
	must(t, b.join(a))
	eventually(t, "the join", func() bool { return a.NumMembers() == 2 })
	if theirs, own := string(a.Members()[1].Meta), string(b.LocalNode().Meta); theirs != "written" || own != theirs {
		t.Fatal(theirs, own)
	}
	must(t, b.UpdateNode(0))
	if must(t, b.join(a)); string(b.LocalNode().Meta) != "updated" {
		t.Fatal("an old write has replaced a later update")
	}
}

func TestADatagramCostsNoMoreInALargeCluster(t *testing.T) {
	a := start(t, "a", over(t, oddTransport{passes: func([]byte) bool { return false }}), func(c *Config, _ *app) {
		c.ProbeInterval, c.GossipInterval, c.EnableCompression = 0, time.Hour, false
		c.Alive, c.Events, c.Delegate, c.Ping = nil, nil, nil, nil
	})
	costAmong := func(count int) time.Duration {
		for n := a.NumMembers(); n < count; n++ {
			a.takeDatagram(netip.MustParseAddrPort("127.0.0.1:1"), aliveOf(fmt.Sprint("n", n), uint16(n)))
		}
		least, members := time.Hour, a.Members()
		for range 20 {
			began := time.Now()
			for i := range 50 {
				must(t, a.SendBestEffort(members[1+i*(count-1)/50], []byte("hello")))
			}
			least = min(least, time.Since(began)/50)
		}
		return least
	}
	small, large := costAmong(2), costAmong(5000)
	if t.Log(small, large); large > 5*small {
		t.Fail()
	}
}

func TestADamagedMessageIsDropped(t *testing.T) {
	t.Parallel()
	b, a := start(t, "b"), start(t, "a", over(t, oddTransport{passes: func(datagram []byte) bool {
		if at := bytes.Index(datagram, []byte("sum=1")); at >= 0 {
			datagram[at+4] = '9'
		}
		return true
	}}))
	must(t, a.join(b))
	must(t, a.SendBestEffort(b.LocalNode(), []byte("sum=1")))
	must(t, a.SendBestEffort(b.LocalNode(), []byte("whole")))
	must(t, a.SendBestEffort(b.LocalNode(), []byte(strings.Repeat("m", engine.DatagramMax-1))))
	b.awaits(t, "NotifyMsg whole")
	b.awaits(t, "NotifyMsg mmm")
	b.has(t, 0, "sum=")
}

func TestBroadcastsFollowProbesAndAcks(t *testing.T) {
	t.Parallel()
	noRounds := func(c *Config, _ *app) { c.GossipInterval = time.Hour }
	prober, answerer := start(t, "prober", noRounds), start(t, "answerer", noRounds, func(c *Config, _ *app) {
		c.ProbeInterval = 0
	})
	must(t, prober.join(answerer))
	prober.queue.QueueBroadcast(news("ping"))
	answerer.queue.QueueBroadcast(news("ack"))
	answerer.awaits(t, "NotifyMsg ping")
	prober.awaits(t, "NotifyMsg ack")
}

func TestUpdateNodeAndLeaveKeepTheirTimeoutsBehindSlowEvents(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	must(t, a.join(start(t, "b")))
	for range 300 {
		a.events.add(a.whileRunning(func() { time.Sleep(100 * time.Millisecond) }))
	}
	a.UpdateNode(200 * time.Millisecond)
	if a.Leave(200 * time.Millisecond); a.events.isIdle() {
		t.Fatal("a call has waited for all events")
	}
	must(t, start(t, "alone").Leave(1))
}

func TestAPacketMayExpandToUDPBufferSize(t *testing.T) {
	t.Parallel()
	var small bytes.Buffer
	writer := lzw.NewWriter(&small, lzw.LSB, 8)
	writer.Write(append([]byte{8}, strings.Repeat("u", 3<<20-1)...))
	writer.Close()
	packet := binary.BigEndian.AppendUint32([]byte("\x09\x82\xa4Algo\x00\xa3Buf\xdb"), uint32(small.Len()))
	packet = append(packet, small.Bytes()...)
	large, usual := start(t, "large", func(c *Config, _ *app) { c.UDPBufferSize = 3 << 20 }), start(t, "usual")
	for _, a := range []*app{large, usual} {
		a.takeDatagram(netip.MustParseAddrPort("127.0.0.1:1"), packet)
	}
	large.awaits(t, "NotifyMsg uuu")
	usual.has(t, 1, "[ERR]")
}

func TestNotifyAliveAndTheEventsRunOneAtATime(t *testing.T) {
	t.Parallel()
	var running, overlaps atomic.Int32
	a := start(t, "a")
	inside := func(delegate string) {
		if delegate == "NotifyAlive" || delegate == "NotifyJoin" {
			began, isSecond := time.Now(), running.Add(1) > 1
			time.Sleep(5 * time.Millisecond)
			if running.Add(-1); isSecond && time.Since(began) < time.Second/2 { // else the machine has stalled
				overlaps.Add(1)
			}
		}
	}
	a.inside.Store(&inside)
	var others []*app
	for i := range 6 {
		others = append(others, start(t, fmt.Sprint("n", i)))
	}
	for _, other := range others {
		go other.join(a)
	}
	eventually(t, "all joins", func() bool { return len(a.noted("NotifyJoin n")) == 6 })
	if overlaps.Load() > 0 {
		t.Fatal(overlaps.Load(), "calls began during another")
	}
}

func TestAnEventThatBlocksDelaysAJoinOnlyOnce(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a", func(c *Config, _ *app) { c.TCPTimeout = 4 * time.Second }), start(t, "b")
	release := make(chan struct{})
	defer close(release)
	for i := range 6 {
		must(t, start(t, fmt.Sprint("n", i)).join(b))
	}
	withinDelegate(t, "NotifyJoin", a, func() { <-release })
	must(t, a.join(b))
}

func TestNotifyLeaveTellsLeftFromFailed(t *testing.T) {
	t.Parallel()
	a, leaver, crasher := start(t, "a", forgetful), start(t, "leaver"), start(t, "crasher")
	must(t, a.join(leaver))
	node := a.Members()[1]
	must(t, leaver.Leave(0))
	a.awaits(t, fmt.Sprint("NotifyLeave leaver ", StateLeft))
	if leaver.has(t, 1, fmt.Sprint("NotifyLeave leaver ", StateLeft)); node.State != StateLeft {
		t.Fatal("the event had another Node")
	}
	must(t, a.join(crasher))
	crash(t, crasher, a)
	a.awaits(t, fmt.Sprint("NotifyLeave crasher ", StateDead))
}

// tarpit holds each dial to a port below 100 until it is released, and then fails it.
type tarpit struct {
	Transport
	held    *atomic.Int32
	release chan struct{}
}

func (p tarpit) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if netip.MustParseAddrPort(addr).Port() >= 100 {
		return p.Transport.DialTimeout(addr, timeout)
	}
	p.held.Add(1)
	<-p.release
	return nil, errors.New("silence")
}

func TestJoinDialsSixteenSeedsTogetherAndSyncsInOrder(t *testing.T) {
	t.Parallel()
	pit := tarpit{loopbackTransport(t, 0), new(atomic.Int32), make(chan struct{})}
	a := start(t, "a", func(c *Config, _ *app) { c.Transport, c.TCPTimeout = pit, 10*time.Second })
	b, c, joined := start(t, "b", func(c *Config, _ *app) { c.TCPTimeout = time.Hour }), start(t, "c"), make(chan int)
	seeds := []string{"127.0.0.1:1", c.LocalNode().Address(), b.LocalNode().Address()}
	for port := 2; port < 40; port++ {
		seeds = append(seeds, fmt.Sprint("127.0.0.1:", port))
	}
	go func() { count, _ := a.Join(append(seeds, "/nameless")); joined <- count }()
	for _, count := range []int{1, 0} { // the call that waits is hung up
		eventually(t, "a call to b", func() (holds bool) { b.turn(func() { holds = len(b.streams) == count }); return holds })
	}
	eventually(t, "the dials", func() bool { return pit.held.Load() == dialsMax-2 })
	a.has(t, 0, "LocalState")
	close(pit.release)
	order := []string{"MergeRemoteState of c/4 true\n", "MergeRemoteState of b/4 true\n"}
	if count := <-joined; count != 2 || !slices.Equal(a.noted("MergeRemoteState"), order) {
		t.Fatal(count, a.noted("MergeRemoteState"))
	}
}
