package memberlist

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

// oddTransport lets a test replace each connection, and delay or drop each datagram.
type oddTransport struct {
	Transport
	wrap   func(net.Conn) net.Conn
	passes func(datagram []byte) bool
}

func (o oddTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	conn, err := o.Transport.DialTimeout(addr, timeout)
	if err == nil && o.wrap != nil {
		conn = o.wrap(conn)
	}
	return conn, err
}

func (o oddTransport) WriteTo(datagram []byte, addr string) (time.Time, error) {
	if o.passes != nil && !o.passes(datagram) {
		return time.Now(), nil
	}
	return o.Transport.WriteTo(datagram, addr)
}

func over(t *testing.T, o oddTransport) func(*Config, *app) {
	o.Transport = loopbackTransport(t, 0)
	return func(c *Config, _ *app) { c.Transport, c.EnableCompression, c.TCPTimeout = o, false, time.Hour }
}

func TestHungPeersHoldUpNoOtherMessage(t *testing.T) {
	t.Parallel()
	var dials atomic.Int32
	b := start(t, "b")
	a := start(t, "a", over(t, oddTransport{wrap: func(conn net.Conn) net.Conn {
		if dials.Add(1) <= 70 {
			conn.Close()
			conn, _ = net.Pipe()
			t.Cleanup(func() { conn.Close() })
		}
		return conn
	}}))
	for range 70 {
		go a.SendReliable(b.LocalNode(), []byte("stuck"))
	}
	eventually(t, "all dials", func() bool { return dials.Load() == 70 })
	go a.SendReliable(b.LocalNode(), []byte("healthy"))
	b.awaits(t, "healthy")
}

type resetting struct{ net.Conn }

func (r resetting) Read(buffer []byte) (int, error) {
	size, _ := io.ReadFull(r.Conn, buffer)
	return size, syscall.ECONNRESET
}

func TestAResetBehindTheAnswerFailsNoJoin(t *testing.T) {
	t.Parallel()
	must(t, start(t, "a", over(t, oddTransport{wrap: func(c net.Conn) net.Conn { return resetting{c} }})).join(start(t, "b")))
}

func TestAcksDoNotWaitBehindBroadcasts(t *testing.T) {
	t.Parallel()
	isStuck, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	b, a := start(t, "b"), start(t, "a", over(t, oddTransport{passes: func(datagram []byte) bool {
		if strings.Contains(string(datagram), "slow news") {
			close(isStuck)
			<-release
		}
		return true
	}}))
	must(t, a.join(b))
	a.queue.QueueBroadcast(news("slow news"))
	<-isStuck
	eventually(t, "an ack", func() bool { return b.ping(a) == nil })
}

func TestALeaveTakesTheLastBroadcastsAlong(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a", func(c *Config, _ *app) { c.GossipInterval = time.Hour }), start(t, "b")
	must(t, a.join(b))
	a.queue.QueueBroadcast(news("last"))
	must(t, errors.Join(a.Leave(0), a.Shutdown()))
	b.awaits(t, "NotifyMsg last")
}

// Docker's networkdb counts a member as failed if NotifyLeave comes before that member's own farewell.
func TestALeaveGivesTheLastBroadcastsARoundsLead(t *testing.T) {
	t.Parallel()
	const interval = 400 * time.Millisecond
	a, b := start(t, "a", func(c *Config, _ *app) { c.GossipInterval = interval }), start(t, "b")
	must(t, a.join(b))
	b.awaits(t, "NotifyJoin a")
	left := make(chan time.Time, 1)
	inside := func(delegate string) {
		if delegate == "NotifyLeave" {
			left <- time.Now()
		}
	}
	b.inside.Store(&inside)
	queued := time.Now()
	a.queue.QueueBroadcast(news("farewell"))
	must(t, a.Leave(0))
	b.awaits(t, "NotifyLeave a")
	if lead := (<-left).Sub(queued); lead < interval {
		t.Fatalf("the leave came %v after the farewell was queued", lead)
	}
}

func TestAQuickRestartShowsItsVersion(t *testing.T) {
	t.Parallel()
	version := func(number uint8, port uint16) func(*Config, *app) {
		return func(c *Config, _ *app) {
			c.DelegateProtocolVersion, c.DelegateProtocolMax = number, 2
			c.Transport = oddTransport{Transport: loopbackTransport(t, int(port))}
		}
	}
	a, b := start(t, "a", version(1, 0)), start(t, "b", version(1, 0))
	must(t, errors.Join(a.join(b), b.Shutdown()))
	must(t, start(t, "b", version(2, b.LocalNode().Port)).join(a))
	eventually(t, "the new version", func() bool { return a.Members()[1].DCur == 2 })
	a.has(t, 0, "NotifyUpdate")
}

func TestTheBacklogOfEventsIsBoundedAndEndsRight(t *testing.T) {
	t.Parallel()
	a, release := start(t, "a"), make(chan struct{})
	a.events.add(func() { <-release })
	report := func(name, meta string, state NodeStateType) {
		a.turn(func() {
			a.onChanged(engine.Member{Identity: engine.Identity{Name: name, Meta: meta}, State: int32(state)}, false)
		})
	}
	for i := range 5000 {
		report("lasting", fmt.Sprint(i), StateAlive)
		report(fmt.Sprint("brief", i), "", StateAlive)
		report(fmt.Sprint("brief", i), "", StateLeft)
	}
	if len(a.view.changes) > backlogMax+2 || len(a.events.jobs) > 3*backlogMax {
		t.Error(len(a.view.changes), len(a.events.jobs))
	}
	close(release)
	a.awaits(t, "NotifyUpdate lasting 4999")
	a.has(t, len(a.noted("NotifyJoin brief")), "NotifyLeave brief")
}

func TestAnEmptyBindAddrNeedsNoIPv6(t *testing.T) {
	a := start(t, "a", func(c *Config, _ *app) { c.BindAddr = "" })
	if must(t, start(t, "b").join(a)); a.LocalNode().Addr.String() != "127.0.0.1" {
		t.Fatal(a.LocalNode().Addr)
	}
}

func TestALoneMemberDoesNotJoinACallerThatItRefuses(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a", func(_ *Config, a *app) { a.bans = "b" }), start(t, "b")
	must(t, b.join(a))
	eventually(t, "three seconds of probes", func() bool { return len(b.noted("NotifyPingComplete")) > 15 })
	a.has(t, 1, "MergeRemoteState of b/4 true") // on a busy machine b may also sync, but that is no join
}

func TestAMessageOutlastsALongWaitForTheEngine(t *testing.T) {
	t.Parallel()
	dialled, result := make(chan net.Conn, 2), make(chan error)
	impatient := func(c *Config, _ *app) { c.TCPTimeout = 2 * time.Second }
	b := start(t, "b", impatient)
	a := start(t, "a", over(t, oddTransport{wrap: func(c net.Conn) net.Conn { dialled <- c; return c }}), impatient)
	a.framing.Lock()
	go func() {
		result <- a.SendReliable(b.LocalNode(), append([]byte("late"), make([]byte, engine.DatagramMax)...))
	}()
	io.Copy(io.Discard, <-dialled) // until b gives the connection up
	must(t, b.join(a))             // a small sync waits for no large message
	a.framing.Unlock()
	must(t, <-result)
	b.awaits(t, "NotifyMsg late")
}

func TestJoinsBeyondTheEnginesPlacesWaitForSlowDelegates(t *testing.T) {
	t.Parallel()
	const joins = engine.JoinsMax + 4
	var merges atomic.Int32
	a, b := start(t, "a", over(t, oddTransport{})), start(t, "b")
	release, results := make(chan struct{}), make(chan error)
	inside := func(delegate string) {
		if delegate == "NotifyMerge" {
			merges.Add(1)
			<-release
		}
	}
	a.inside.Store(&inside)
	join := func() { results <- a.join(b) }
	for range engine.JoinsMax {
		go join()
	}
	eventually(t, "the end of all connections", func() (isDone bool) {
		a.turn(func() { isDone = merges.Load() == engine.JoinsMax && len(a.streams) == 0 })
		return isDone
	})
	for range joins - engine.JoinsMax {
		go join()
	}
	eventually(t, "the further dials", func() (isDone bool) {
		b.turn(func() { isDone = len(b.streams) >= joins-engine.JoinsMax })
		return isDone
	})
	close(release)
	for range joins {
		must(t, <-results)
	}
}

func TestALostMemberThatIsRefusedByNowGetsNoSync(t *testing.T) {
	t.Parallel()
	a, b := start(t, "a", func(_ *Config, a *app) { a.bans = "b" }), start(t, "b")
	a.view.Lock()
	a.view.noteLost(engine.Member{Identity: b.view.self})
	a.view.Unlock()
	eventually(t, "two refusals", func() bool { return len(a.noted("NotifyAlive b")) > 1 })
	a.has(t, 0, "MergeRemoteState")
	b.has(t, 0, "MergeRemoteState")
}

// swallowing counts its first write, and passes nothing on.
type swallowing struct {
	net.Conn
	first  sync.Once
	writes *atomic.Int32
}

func (s *swallowing) Write(bytes []byte) (int, error) {
	s.first.Do(func() { s.writes.Add(1) })
	return len(bytes), nil
}

func TestDatagramsGetTheirTurnsBetweenLargeSyncs(t *testing.T) {
	const syncs = 12
	var compressed atomic.Int32
	var ready sync.WaitGroup
	b := start(t, "b")
	a := start(t, "a", over(t, oddTransport{wrap: func(c net.Conn) net.Conn { return &swallowing{Conn: c, writes: &compressed} }}),
		func(c *Config, a *app) { c.EnableCompression, a.state = true, make([]byte, 4<<20) })
	rand.Read(a.state)
	together := func(delegate string) {
		if delegate == "LocalState" {
			ready.Done()
			ready.Wait()
		}
	}
	a.inside.Store(&together)
	ready.Add(syncs)
	for range syncs {
		go a.join(b)
	}
	eventually(t, "the first sync", func() bool { return compressed.Load() > 0 })
	for range 2 * syncs {
		a.turn(func() {})
	}
	if compressed.Load() == syncs {
		t.Fatal("a few turns have waited for all syncs")
	}
}
