package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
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
	sources    core.Sources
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

	writeTurns chan struct{} // has an element for each write under way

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
	parking   core.Parking
	peers     core.PeerReader
	requests  map[requestKey]*request
	flushes   map[*flush]struct{}
	ending    ending
	changed   chan struct{} // closed at the next event; nil if no call waits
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
		events: newEventQueue(config.Backlog), requests: map[requestKey]*request{}, flushes: map[*flush]struct{}{},
		peers: core.PeerReader{IsPlain: config.Memberlist}, writeTurns: make(chan struct{}, writesMax),
	}
	m.lastJoin = lastJoin{running: map[string]int{}, awaited: map[string]bool{}}
	m.life, m.endLife = context.WithCancel(context.Background())
	if err := m.open(ctx, &config, hasName); err != nil {
		m.lock.Lock()
		m.halt()
		m.lock.Unlock()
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
	wanted, hasSecret := advertise, len(config.Keys) > 0 || config.requiresTLS()
	if advertise, err = core.Advertise(m.bound, advertise, hasSecret); err != nil {
		return err
	}
	m.advertised.Store(unmapped(advertise))
	m.address = core.WatchAddress(m.bound, wanted, advertise, hasSecret)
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
	if err := m.sources.Limit(unsafe.Pointer(m.engine), config.OpenTo, config.requiresTLS()); err != nil {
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
	if settings.has_store {
		if err := m.disk.file.KeepKeys(unsafe.Pointer(m.engine)); err != nil {
			return err
		}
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
func (m *Member) spawn(work func()) { m.workers.Go(work) }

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
