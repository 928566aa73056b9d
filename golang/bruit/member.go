package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
	"bruit/golang/internal/seed"
)

// Member is one member of a cluster.
type Member struct {
	name       string
	bound      netip.AddrPort
	advertised atomic.Value // netip.AddrPort
	address    *core.AddressWatch
	isPlain    bool // Config.Memberlist
	hasInbox   bool
	eventSize  int
	resolver   seed.Resolver
	delegate   delegate
	log        *logQueue
	udp        *net.UDPConn
	listener   *net.TCPListener
	origin     time.Time // of the engine's clock

	life    context.Context // ends when Close begins
	endLife context.CancelFunc
	workers sync.WaitGroup
	closing sync.Once

	following sync.Once // the files of TLS

	// The lock guards the engine and all fields below. Its holder never waits for the network, the disk or the program.
	lock      sync.Mutex
	engine    *C.struct_bruit_engine // nil after Close
	trust     *core.Trust
	clock     clock
	datagrams datagrams
	streams   streams
	disk      disk
	seeds     seeds
	lastJoin  lastJoin
	events    eventQueue
	parking   parking
	requests  map[requestKey]*request
	changed   chan struct{} // closed at the next event; nil if no call waits

	serviceChanges uint64
}

// Start opens the sockets and returns a running member. End it with Leave or Close. The context bounds only the start.
func Start(ctx context.Context, config Config) (*Member, error) {
	if ctx.Err() != nil {
		return nil, inOp("start", interrupted(ctx, "no member was started"))
	}
	hasName := config.Name != ""
	if err := config.complete(); err != nil {
		return nil, inOp("start", err)
	}
	m := &Member{
		name: config.Name, isPlain: config.Memberlist, hasInbox: config.Inbox,
		eventSize: config.EventSize, log: newLogQueue(config.Logger),
		origin: time.Now().Add(-time.Hour), // the engine gives the time 0 other meanings
		events: newEventQueue(config.Backlog), requests: map[requestKey]*request{},
		parking: parking{byName: map[string]map[*Subscription]struct{}{}},
	}
	m.lastJoin = lastJoin{running: map[string]int{}, awaited: map[string]bool{}}
	m.life, m.endLife = context.WithCancel(context.Background())
	if err := m.open(ctx, &config, hasName); err != nil {
		m.Close()
		return nil, inOp("start", err)
	}
	m.input(func(now C.bruit_time) {
		m.startDelegate(&config)
		m.spawn(m.receiveDatagrams)
		m.spawn(m.sendDatagrams)
		m.spawn(m.acceptStreams)
		m.spawn(m.keepWallTime)
		m.spawn(m.followAddress)
		if m.disk.file != nil {
			m.spawn(m.writeDisk)
		}
		m.joinInBackground(config.Seeds, now)
		if m.disk.file != nil { // the first tick ends the values of a crashed process, and no read may come before it
			C.bruit_tick(m.engine, now)
		}
	})
	if config.TLS != nil {
		m.followFiles()
	}
	if len(config.Validators) > 0 {
		go m.validate(maps.Clone(config.Validators))
	}
	return m, nil
}

func (m *Member) open(ctx context.Context, config *Config, hasName bool) error {
	first, lastPort, err := seed.SplitRange(config.Bind)
	if err != nil {
		return fail(ErrInvalid, "Bind is %q: %w", config.Bind, err)
	}
	bind, err := lookupOwn(ctx, "Bind", first, defaultPort)
	if err != nil {
		return err
	}
	advertise, err := lookupOwn(ctx, "Advertise", config.Advertise, 0)
	if err != nil {
		return err
	}
	m.resolver = seed.Resolver{Port: bind.Port(), LastPort: lastPort, IsTrusted: config.TrustSeeds, OnRange: m.addRange}
	if bind.Port() == 0 { // no seed listens on a port that the kernel has chosen for us
		m.resolver.Port = defaultPort
	}
	if err := m.checkSeeds(config.Seeds); err != nil {
		return err
	}
	if err := m.listenInRange(bind, lastPort); err != nil {
		return err
	}
	if lastPort != 0 && !hasName {
		m.name += "-" + strconv.Itoa(int(m.bound.Port()))
		config.Name = m.name
	}
	wanted := advertise
	if advertise, err = core.Advertise(m.bound, advertise, len(config.Keys) > 0); err != nil {
		return err
	}
	m.advertised.Store(unmapped(advertise))
	m.address = core.WatchAddress(m.bound, wanted, advertise, len(config.Keys) > 0)
	return m.openEngine(config, advertise)
}

func (m *Member) openEngine(config *Config, advertise netip.AddrPort) error {
	var a arena
	defer a.free()
	settings, err := config.toC(&a)
	if err != nil {
		return err
	}
	settings.advertise, settings.bind_port = addrToC(advertise), C.uint16_t(m.bound.Port())
	if settings.has_store = config.DataDir != ""; settings.has_store {
		if err := m.disk.open(config.DataDir); err != nil {
			return err
		}
	}
	if m.engine, err = newEngine(settings, m.log, m.now()); err != nil {
		return err
	}
	m.datagrams = newDatagrams(int(settings.packet_size_max))
	m.streams = streams{open: map[C.uint32_t]*stream{}, linger: time.Duration(settings.stream_timeout)}
	m.seeds.isOn = settings.retry_interval != 0
	config.configureModules(m.engine)
	m.startWallClock()
	if settings.has_store {
		if err := m.disk.file.Load(unsafe.Pointer(m.engine)); err != nil {
			m.disk.file.Close() // an engine with only some of the records must write nothing
			m.disk.file = nil
			return err
		}
	}
	if err := m.openTrust(config); err != nil {
		return err
	}
	if config.State != nil {
		if err := m.setState(config.State); err != nil {
			return err
		}
	}
	m.takeServiceChanges()
	C.bruit_direct_listen(m.engine, C.bool(config.Inbox), m.now())
	return config.Validators.register(m.engine, m.now())
}

// spawn runs work on a goroutine for which Close waits. The caller holds the lock.
func (m *Member) spawn(work func()) {
	m.workers.Add(1)
	go func() {
		defer m.workers.Done()
		work()
	}()
}

// Leave hands the last writes, messages and answers to a member that stays, tells the cluster that this member leaves,
// and closes it in any case. The hand-over lasts while it makes progress: for at most half of the time until the
// context's deadline, or 30 seconds without one. If the hand-over fails, the error matches ErrUnsent and says what
// stays behind. The leave of the last member succeeds, and logs a warning with what ends with it. After another error,
// some members may see a failure instead of a leave.
//
// A member that has not joined yet first tries its seeds, if it holds messages or lasting writes. If none answers
// within 8 seconds, the error is ErrUnsent, unless the member is a seed itself, or its disk has everything.
//
// Do not pass the context whose end made the program stop.
func (m *Member) Leave(ctx context.Context) error {
	const unheard = "some members may not have heard of it, and will see a failure"
	return inOp("leave", m.stop(ctx, unheard, func(now C.bruit_time) C.int {
		if _, hasDeadline := ctx.Deadline(); hasDeadline {
			return C.bruit_leave(m.engine, timeLeft(ctx, 0)/2, now) // which takes twice its timeout at most
		}
		return C.bruit_stop(m.engine, C.BRUIT_STOP_LEAVE, C.BRUIT_STOP_LIMIT, nanoseconds(5*time.Second), now)
	}))
}

// CloseForRestart hands over as Leave does, announces that another process will soon take this member's place, and
// closes it in any case. The hand-over may last until shortly before the context's deadline. If the successor starts
// before a suspicion ends, the others see neither a failure nor a join.
func (m *Member) CloseForRestart(ctx context.Context) error {
	const unheard = "some members may not have heard of it, and will see a crash"
	return inOp("close for restart", m.stop(ctx, unheard, func(now C.bruit_time) C.int {
		const reserve = 2 * C.BRUIT_RESTART_LEAD
		left := timeLeft(ctx, C.BRUIT_STOP_LIMIT+reserve)
		return C.bruit_stop(m.engine, C.BRUIT_STOP_RESTART, left-min(left/2, reserve), 0, now)
	}))
}

// stop begins an orderly stop, waits for its end, and closes the member.
func (m *Member) stop(ctx context.Context, unheard string, begin func(now C.bruit_time) C.int) error {
	defer m.Close()
	var unsent error
	err := m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_STOP_DONE,
		state: unheard,
		start: func(_ *C.uint32_t, now C.bruit_time) error {
			return check(begin(now), whys{ErrBusy: "another stop is under way"})
		},
		end: func(event *C.struct_bruit_event) error {
			unsent = m.remains()
			return check(event.error, whys{ErrTimeout: unheard})
		},
		abandon: func(_ C.uint32_t, now C.bruit_time) {
			C.bruit_stop_hurry(m.engine, now)
			unsent = m.remains()
		},
	})
	if unsent != nil {
		return &Error{Code: ErrUnsent, Why: unsent.Error(), Cause: err}
	}
	return err
}

// remains says what the stop leaves behind, or returns nil.
func (m *Member) remains() error {
	var text [400]C.char
	if C.bruit_stop_remains(m.engine, &text[0], C.size_t(len(text))) == 0 {
		return nil
	}
	return fmt.Errorf("%s (%s)", ErrUnsent.text(), C.GoString(&text[0]))
}

// Close stops the member without a word, so the others see a crash. Waiting calls return ErrClosed. When Close
// returns, the ports are free, and the disk and the log are written. Further calls do nothing.
func (m *Member) Close() {
	m.closing.Do(func() {
		m.lock.Lock()
		m.closeSockets()
		m.endLife()
		m.clock.stop()
		engine := m.engine
		m.engine = nil
		close(m.events.channel)
		m.lock.Unlock()
		m.workers.Wait()
		m.closeDisk(engine)
		C.bruit_engine_free(engine)
		if m.trust != nil {
			m.trust.Free()
		}
		m.log.close()
	})
}

// Name returns the name of this member.
func (m *Member) Name() string { return m.name }

// Addr returns the address at which the others reach this member. It follows the host's address, unless
// [Config] has given one.
func (m *Member) Addr() netip.AddrPort { return m.advertised.Load().(netip.AddrPort) }

func (m *Member) followAddress() {
	const interval = 5 * time.Second
	for m.sleep(m.life, interval) {
		m.input(func(now C.bruit_time) { m.advertised.Store(m.address.Check(unsafe.Pointer(m.engine), uint64(now))) })
	}
}

// Bound returns the address of this member's sockets.
func (m *Member) Bound() netip.AddrPort { return m.bound }

// Stats counts what the member has done since its start.
type Stats struct {
	DatagramsIn, DatagramsOut uint64
	BytesIn, BytesOut         uint64            // of datagrams and streams
	Stalls                    uint64            // times that this process was stopped or starved
	Health                    int               // Lifeguard's local health; 0 is best
	Memory                    uint64            // bytes that the engine holds, outside Go's heap
	WatchLinks                int               // connections through which it watches others at present
	MissedEvents              uint64            // see [Missed]
	Drops                     map[string]uint64 // refused input, by reason
}

// Stats returns the counters. After Close, only MissedEvents is set.
func (m *Member) Stats() Stats {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return Stats{MissedEvents: m.events.missed}
	}
	var raw C.struct_bruit_stats
	C.bruit_stats_get_sized(m.engine, &raw, C.sizeof_struct_bruit_stats)
	stats := Stats{
		DatagramsIn: uint64(raw.datagrams_in), DatagramsOut: uint64(raw.datagrams_out),
		BytesIn: uint64(raw.bytes_in + raw.stream_bytes_in), BytesOut: uint64(raw.bytes_out + raw.stream_bytes_out),
		Stalls: uint64(raw.stalls), Health: int(raw.health), Memory: uint64(raw.memory),
		MissedEvents: m.events.missed, Drops: map[string]uint64{},
	}
	for reason, count := range raw.drops {
		if count > 0 {
			stats.Drops[C.GoString(C.bruit_drop_name(C.enum_bruit_drop(reason)))] = uint64(count)
		}
	}
	var link C.struct_bruit_link
	for i := C.size_t(0); C.bruit_link_get_sized(m.engine, i, &link, C.sizeof_struct_bruit_link); i++ {
		if link.is_watch && link.is_up {
			stats.WatchLinks++
		}
	}
	return stats
}
