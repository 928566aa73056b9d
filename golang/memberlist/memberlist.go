// The life of a member: its start, its metadata, its leave and its end.

package memberlist

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

var errShutdown = errors.New("memberlist: this member is shut down")

// Memberlist is the local member of a cluster. Any goroutine may call its methods, also a delegate.
type Memberlist struct {
	config    *Config
	settings  engine.Config
	logger    *log.Logger
	transport Transport
	sockets   *NetTransport // nil if the transport is the application's own
	ended     chan struct{}
	ending    sync.Once
	joining   chan struct{} // has a value for each join in the engine
	probed    chan struct{} // has a value for each probe or ack that broadcasts have yet to follow
	exclusive chan struct{} // see exclusively
	framing   sync.Mutex    // see longRequest
	warned    sync.Map
	syncs     atomic.Int32              // that wait for delegates
	rejoins   atomic.Int32              // that are under way
	joinCalls atomic.Int32              // of the application, that are under way
	passedOn  atomic.Pointer[time.Time] // when the receivers of our latest broadcast will have passed it on
	mayRejoin bool
	view      view

	// The delegates run on these, so that a slow one delays only its own kind.
	events, messages, admissions, acks worker

	driver
	metaSpread []chan struct{} // one for each change that the engine has yet to report
	left       chan struct{}   // nil before Leave
}

// Create starts a member that is alone; Join connects it with others. It keeps conf, and sets the ports in it if
// BindPort is 0, and the Keyring if there is a SecretKey.
func Create(conf *Config) (*Memberlist, error) {
	m := &Memberlist{config: conf, ended: make(chan struct{}), joining: make(chan struct{}, engine.JoinsMax),
		probed: make(chan struct{}, 16), exclusive: make(chan struct{}, 1)}
	if err := m.prepare(); err != nil {
		return nil, err
	}
	if err := m.start(); err != nil {
		m.transport.Shutdown()
		return nil, err
	}
	if take := m.takeDatagram; m.sockets != nil {
		m.sockets.receiver.Store(&take)
	}
	go m.receive()
	go m.every(time.Second, func() { m.reportCounts(); m.turn(m.dropIdleSenders) })
	go m.every(cmp.Or(max(conf.QueueCheckInterval, 0), time.Minute), m.reportQueue)
	go m.gossip()
	go m.every(m.reconnectInterval(), m.reconnect)
	m.events.flush()
	return m, nil
}

func (m *Memberlist) start() (err error) {
	if err = m.translateSettings(); err != nil {
		return err
	}
	m.view.init(engine.Identity{Name: m.config.Name, Addr: m.settings.Advertise, Meta: string(m.settings.Meta),
		Versions: [6]uint8(m.config.BuildVsnArray())})
	m.view.hidesSelf = !m.askAlive(m.view.self)[m.view.self]
	m.streams, m.senders = map[int32]*stream{}, map[netip.AddrPort]*worker{}
	m.joins, m.pings = map[int32]chan error{}, map[uint16]chan struct{}{}
	m.engine, err = engine.New(m.settings, engine.Hooks{
		Trace: m.onTrace, Changed: m.onChanged, Conflict: m.onConflict, Admits: m.admits,
		IsOwn:           new(ownAddresses).has,
		WantsStreamPing: m.wantsStreamPing, AckPayload: m.ackPayload, Acked: m.onAck, Pong: m.onPong,
		Message: m.onMessage, Sync: m.onSync, Looked: m.onLooked, MergeState: m.onState, Joined: m.onJoined,
		Spread: m.onSpread, Datagram: m.onDatagram, Open: m.onOpen, Send: m.onSend, Close: m.onClose})
	if err != nil {
		return fmt.Errorf("memberlist: invalid Config: %w", err)
	}
	if err = m.limitSources(); err != nil {
		m.engine.Free()
		return err
	}
	m.timer = time.AfterFunc(engine.Year, m.tick)
	return m.turn(func() {})
}

func (m *Memberlist) every(interval time.Duration, work func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			work()
		case <-m.ended:
			return
		}
	}
}

func (m *Memberlist) ownMeta() []byte {
	if m.config.Delegate == nil {
		return nil
	}
	meta := m.config.Delegate.NodeMeta(MetaMaxSize)
	if len(meta) > MetaMaxSize {
		panic(fmt.Sprintf("memberlist: NodeMeta has returned %d bytes, and the limit is %d", len(meta), MetaMaxSize))
	}
	return meta
}

// UpdateNode asks Delegate.NodeMeta again, and waits until gossip has spread the answer. A timeout of 0 is none.
func (m *Memberlist) UpdateNode(timeout time.Duration) error {
	meta, spread := m.ownMeta(), make(chan struct{})
	if err := m.request(func() engine.Code {
		m.adoptMeta() // so that this update also replaces what was written on the local node
		return m.setMeta(meta, spread)
	}); err != nil {
		return err
	}
	return m.awaitSpread(spread, time.Now(), timeout, "update")
}

func (m *Memberlist) setMeta(meta []byte, spread chan struct{}) engine.Code {
	code := m.engine.SetMeta(meta)
	if code == engine.OK {
		m.metaSpread = append(m.metaSpread, spread)
	}
	return code
}

// adoptMetaAfterJoin reads LocalNode().Meta when memberlist would: there, the gossip rounds after a join bring a member
// its own announcement, which it compares with that field. Our gossip is over before Join returns.
func (m *Memberlist) adoptMetaAfterJoin() {
	for round := range time.Duration(echoRounds) {
		time.AfterFunc((round+1)*m.config.GossipInterval, func() { m.turn(m.adoptMeta) })
	}
}

// How often memberlist repeats a rumour in a small cluster, by default.
const echoRounds = 4

// adoptMeta takes what the application has written into LocalNode().Meta. It writes without a lock, so we read only
// where memberlist does: a steady timer would race with programs that have no race there.
func (m *Memberlist) adoptMeta() {
	adopt := func(meta []byte) {
		if m.setMeta(meta, make(chan struct{})) == engine.TooBig {
			m.afterTurn(func() { m.warnOnce("Meta", "Ignoring LocalNode().Meta: it has over %d bytes", MetaMaxSize) })
		}
	}
	own := m.view.known[m.view.self.Name] // only turns change the view's members
	if own.node != nil && string(own.node.Meta) != own.Meta {
		m.this.isAdopting = true
		adopt(own.node.Meta)
		m.this.isAdopting = false
	}
	for former, seen := range m.view.former {
		if string(former.Meta) != seen {
			m.view.former[former] = string(former.Meta)
			adopt(former.Meta)
		}
	}
	// memberlist reads under the lock that LocalNode takes. So a write after a later call of LocalNode is no race.
	m.view.Lock()
	defer m.view.Unlock()
}

// Leave tells the cluster that this member goes, and waits until gossip has spread that. A timeout of 0 is none.
// The application's latest broadcasts get a lead of one gossip interval, or of 1 s or half the timeout if that is less.
// The member goes on answering until Shutdown. Further calls do nothing.
func (m *Memberlist) Leave(timeout time.Duration) error {
	began := time.Now()
	m.gossipLast(timeout - timeout/2)
	var spread chan struct{}
	if err := m.request(func() engine.Code {
		if m.left != nil {
			return engine.OK
		}
		m.left = make(chan struct{})
		spread = m.left
		return m.engine.Leave()
	}); err != nil || spread == nil {
		return err
	}
	return m.awaitSpread(spread, began, timeout, "leave")
}

// awaitSpread waits until gossip has spread our change, and then until the EventDelegate has heard of it. Both share
// the timeout, but the delegate gets at least 100 ms. Only late gossip is an error, and as in memberlist only if there
// is another member to tell.
func (m *Memberlist) awaitSpread(spread chan struct{}, began time.Time, timeout time.Duration, what string) error {
	rest := func(least time.Duration) time.Duration {
		if timeout <= 0 {
			return 0
		}
		return max(timeout-time.Since(began), least)
	}
	isSpread := await(spread, m.ended, rest(1)) || (!m.hasEnded() && len(m.view.pick(1)) == 0)
	if m.events.flushWithin(rest(100 * time.Millisecond)); !isSpread {
		return fmt.Errorf("timeout waiting for %s broadcast", what)
	}
	return nil
}

// onSpread lets the caller go on only when the datagrams are written, because Shutdown may be its next call.
func (m *Memberlist) onSpread(isLeave bool) {
	spread := m.left
	if !isLeave {
		spread, m.metaSpread = m.metaSpread[0], m.metaSpread[1:]
	}
	m.whenSent(func() { close(spread) })
}

// Shutdown ends the member and its transport. Without an earlier Leave, the others report a failure. It does not wait
// for a delegate that is running. Further calls do nothing.
func (m *Memberlist) Shutdown() error {
	m.ending.Do(func() {
		// The ports close first: a member whose link with us ends must find them closed, or it sees no crash.
		if err := m.transport.Shutdown(); err != nil {
			m.logf("ERR", "Failed to shut the transport down: %v", err)
		}
		m.lock.Lock()
		defer m.lock.Unlock()
		close(m.ended)
		m.timer.Stop()
		for number := range m.streams {
			m.onClose(number)
		}
		m.engine.Free()
		m.engine = nil
	})
	return nil
}

func (m *Memberlist) hasEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

// GetHealthScore returns Lifeguard's local health: 0 is best, and more means that this member is slow to answer.
func (m *Memberlist) GetHealthScore() (score int) {
	m.turn(func() { score = int(m.engine.Counts().Health) })
	return score
}

// ProtocolVersion returns the version that this member speaks.
func (m *Memberlist) ProtocolVersion() uint8 { return m.config.ProtocolVersion }
