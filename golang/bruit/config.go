package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// Config describes a member. Its zero value is usable.
type Config struct {
	Name string // unique in the cluster; by default the host's name
	// Of a range, as in ":7946-7953", the member takes the first free port. Its default name is then HOST-PORT.
	Bind string // "host", "host:port" or ":port"; by default 0.0.0.0:7946. Port 0 takes a free one

	// Advertise is the "host" or "host:port" at which the others reach this member, for example through a NAT.
	// By default it is Bind, or a private address of this host if Bind has none.
	Advertise string

	// Seeds are joined in the background, and looked up again until the member leaves. They have the forms of
	// [Member.Join]. Failures go to the log.
	Seeds         []string
	TrustSeeds    bool          // admits "file://PATH" and "exec://COMMAND"; no stranger may then choose a seed
	RetryInterval time.Duration // between lookups of the seeds; by default 30 s. Negative: none

	// StartEmpty is for the first start of a cluster. Without it, a member with an empty store stays unsynced while a
	// seed refuses it, or the lookup of a seed gets no answer.
	StartEmpty bool

	Tags map[string]string // at most 512 bytes in all

	// Memberlist joins plain memberlist programs. Such a member has membership, keys, direct messages,
	// [Member.Broadcast] and [Member.SetState], and no other feature of Serf or bruit.
	Memberlist bool
	Meta       []byte // in place of Tags: metadata as it is
	State      []byte // the first [Member.SetState]; may be empty. nil: the states of others are ignored until then

	// LocalState is asked for the state before a sync, in place of State and [Member.SetState]: at each Join, and else
	// at most ten times a second. A sync waits 200 ms for it, and then carries the last result.
	LocalState func() []byte

	// MergeState gets the states of others, one at a time, in place of the events. [Member.Join] returns only after it
	// has merged the seeds' states, so it must not call Join. Both functions may call all other methods.
	MergeState func(RemoteState)

	Label      string         // members with different labels ignore each other
	Datacenter string         // members that were given different ones refuse each other; "": joins any
	Keys       [][]byte       // of 16, 24 or 32 bytes; the first one encrypts. None: no encryption
	TLS        *TLS           // our own certificate, which "bruit revoke" can revoke; nil: none
	Networks   []netip.Prefix // admits only members from these; without Keys and TLS, they replace the private ranges

	// Without Keys or required TLS, the member talks only with private addresses, and [Start] refuses to advertise a
	// public one. OpenTo adds ranges, and so does the variable BRUIT_OPEN_TO. Whoever is in them can join.
	OpenTo []netip.Prefix

	Inbox      bool       // takes direct messages and requests, which the program must [Member.Receive]
	Validators Validators // check the messages of topics

	// DataDir keeps the replicated state in the file state.db of this folder, as the agent does. It needs the system's
	// libsqlite3 at run time. "": the state is in memory, and comes from the other members after a restart.
	//
	// It also keeps the members. Unless this member has left, it joins them again after a restart, also without seeds.
	DataDir string

	// Logger is by default slog.Default(). Records below the level that it has at the start are never made.
	Logger  *slog.Logger
	Backlog int // the events that [Member.Events] holds for a slow reader; by default 4,096

	// EventSize limits the events that we send: name, payload and up to 40 bytes of encoding.
	// By default 512, as in Serf; at most 9,216.
	EventSize int

	// ServiceGrace is how long the services of a crashed member keep their health here. By default it is the shortest
	// suspicion, as in the agent. Negative: they are critical at once.
	ServiceGrace time.Duration

	// How long a cluster that shrinks waits for the members that are gone. Zero takes the default, and a negative value
	// means no time at all. Give all members of a cluster the same ones.
	CutOffTimeout    time.Duration // reads fail in a minority, if the others may have the answer; by default 15 minutes
	ReconnectTimeout time.Duration // a failed member stays listed, and its hidden values stored; by default 24 hours
	OwnerGrace       time.Duration // the ephemeral keys (owned values) of a member show after its end; by default 30 s

	// All members of a cluster should have the same timing. Zero takes the value of the profile.
	Profile        Profile
	Heartbeats     bool // detects failures by heartbeats instead of SWIM, as the agent's -detector=heartbeat
	Watching       Watching
	WatchWindow    time.Duration // the silence after which a host is unreachable
	ProbeInterval  time.Duration
	ProbeTimeout   time.Duration
	GossipInterval time.Duration
	SyncInterval   time.Duration // between full exchanges of state with a random member

	// The limits that the agent has too. Zero takes the default. Give all members of a cluster the same ones.
	KVMemory     int           // bytes of keys and values, one key for each 64; by default 64 MiB. Services get 1/16 more
	TopicMemory  int           // bytes of kept messages; by default 32 MiB
	TopicKeep    time.Duration // how long they are kept, from 1 s to 30 minutes; by default 2 minutes
	TopicFeeds   int           // pairs of a publisher and a topic; by default 4,096
	QuerySize    int           // bytes of a query that we send, with its filters and encoding; by default 1,024
	ResponseSize int           // the same for a response

	// With KVAck 1, a write without WriteOptions.Ack needs no other member: for sites that write while they are offline.
	// The variable BRUIT_KV_ACK=1 does the same.
	KVAck int

	MemoryMax int // of the engine, in bytes; by default 256 MiB, and more if the limits above need that
}

// Profile is a set of timing values, which are memberlist's.
type Profile int

// The profiles.
const (
	LAN Profile = iota
	WAN
	Local
)

// Watching says whether members keep idle connections, whose end reveals a crash in milliseconds.
type Watching int

// The ways to watch. WatchFast also finds a dead host within a second, and pings five times a second for that.
const (
	WatchOn Watching = iota
	WatchOff
	WatchFast
)

const (
	defaultPort   = 7946
	eventOverhead = 40 // what the encoding adds to the name and payload of an event at most
)

// complete fills in the defaults, and refuses what the engine would refuse in the words of C.
func (c *Config) complete() (err error) {
	if c.Name == "" {
		if c.Name, err = os.Hostname(); err != nil {
			return fail(ErrIO, "set Config.Name: %w", err)
		}
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Backlog <= 0 {
		c.Backlog = 4096
	}
	if c.EventSize == 0 {
		c.EventSize = C.BRUIT_USER_EVENT_SIZE_LIMIT
	}
	hasDelegate := c.LocalState != nil || c.MergeState != nil
	if hasDelegate && c.State == nil {
		c.State = []byte{} // without a state, the engine would ignore those of others
	}
	switch {
	case c.EventSize <= eventOverhead || c.EventSize > C.BRUIT_USER_EVENT_SIZE_MAX:
		return fail(ErrInvalid, "EventSize is %d: write %d to %d", c.EventSize, eventOverhead+1,
			C.BRUIT_USER_EVENT_SIZE_MAX)
	case c.Meta != nil && c.Tags != nil:
		return fail(ErrInvalid, "Tags and Meta fill the same field: set one of them")
	case !c.Memberlist && c.State != nil:
		return fail(ErrInvalid, "State, LocalState and MergeState are for a memberlist cluster: set Memberlist, or use Put")
	case c.Memberlist && c.Heartbeats:
		return fail(ErrInvalid, "a memberlist cluster uses SWIM: leave Heartbeats off")
	case c.Memberlist && c.DataDir != "":
		return fail(ErrInvalid, "a memberlist cluster has no replicated state: leave DataDir empty")
	case strings.ContainsRune(c.DataDir, 0):
		return fail(ErrInvalid, "DataDir contains a zero byte")
	case c.Profile < LAN || c.Profile > Local:
		return fail(ErrInvalid, "Profile is %d: write LAN, WAN or Local", c.Profile)
	case c.Watching < WatchOn || c.Watching > WatchFast:
		return fail(ErrInvalid, "Watching is %d: write WatchOn, WatchOff or WatchFast", c.Watching)
	case min(c.WatchWindow, c.ProbeInterval, c.ProbeTimeout, c.GossipInterval, c.SyncInterval) < 0 || c.MemoryMax < 0:
		return fail(ErrInvalid, "a timing value or MemoryMax is negative: write 0 for the default")
	}
	if err := c.limits().Check(); err != nil {
		return err
	}
	for i, prefix := range c.OpenTo {
		if !prefix.IsValid() {
			return fail(ErrInvalid, "OpenTo[%d] is not a valid prefix", i)
		}
	}
	for _, key := range c.Keys {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	if c.Tags != nil || c.Meta == nil && !c.Memberlist { // agents show empty metadata as "role="
		c.Meta, err = encodeTags(c.Tags)
	}
	if err == nil {
		err = checkWeight(c.Meta)
	}
	return err
}

// requiresTLS is also true without a mode, since the member then requires TLS or does not start.
func (c *Config) requiresTLS() bool {
	return c.TLS != nil && (c.TLS.Mode == 0 || c.TLS.Mode == TLSRequire)
}

func (c *Config) limits() core.Limits {
	return core.Limits{KVMemory: c.KVMemory, TopicMemory: c.TopicMemory, TopicFeeds: c.TopicFeeds, TopicKeep: c.TopicKeep,
		EventSize: c.EventSize, QuerySize: c.QuerySize, ResponseSize: c.ResponseSize,
		CutOffTimeout: c.CutOffTimeout, ReconnectTimeout: c.ReconnectTimeout, OwnerGrace: c.OwnerGrace, KVAck: c.KVAck}
}

func encodeTags(tags map[string]string) ([]byte, error) {
	if _, ok := tags[""]; ok {
		return nil, fail(ErrInvalid, "the name of a tag is empty")
	}
	meta, fits := core.EncodeTags(tags)
	if !fits {
		return nil, fail(ErrInvalid, "the tags take more than %d bytes: shorten them", C.BRUIT_META_MAX)
	}
	return meta, nil
}

// toC returns the engine's configuration, without its addresses.
func (c *Config) toC(a *arena) (*C.struct_bruit_config, error) {
	out := new(C.struct_bruit_config)
	c.setTiming(out)
	if c.Memberlist {
		C.bruit_config_memberlist(out)
		modules := []*C.struct_bruit_module{&C.bruit_direct_module, &C.bruit_delegate_module}
		out.modules, out.module_count = array(a, modules), C.size_t(len(modules))
	} else {
		C.bruit_config_standard_modules(out)
	}
	out.name, out.meta = a.bytes([]byte(c.Name)), a.bytes(c.Meta)
	out.label, out.datacenter = a.bytes([]byte(c.Label)), a.bytes([]byte(c.Datacenter))
	out.start_empty = C.bool(c.StartEmpty)
	out.memory_max = C.size_t(c.limits().MemoryMax(uint64(out.memory_max)))
	if c.MemoryMax != 0 {
		out.memory_max = C.size_t(c.MemoryMax)
	}
	keys := make([]C.struct_bruit_bytes, len(c.Keys))
	for i, key := range c.Keys {
		keys[i] = a.bytes(key)
	}
	out.keys, out.key_count = array(a, keys), C.size_t(len(keys))
	cidrs := make([]C.struct_bruit_cidr, len(c.Networks))
	for i, network := range c.Networks {
		if !network.IsValid() {
			return nil, fail(ErrInvalid, "Networks[%d] is not a valid prefix", i)
		}
		cidrs[i].size = C.uint8_t(copy((*[16]byte)(unsafe.Pointer(&cidrs[i].ip))[:], network.Masked().Addr().AsSlice()))
		cidrs[i].bits = C.uint8_t(network.Bits())
	}
	out.cidrs, out.cidr_count = array(a, cidrs), C.size_t(len(cidrs))
	var seed uint64
	if err := binary.Read(rand.Reader, binary.BigEndian, &seed); err != nil {
		return nil, fail(ErrIO, "the operating system gives no random numbers: %w", err)
	}
	out.seed = C.uint64_t(seed)
	out.wall_clock = C.uint64_t(max(time.Now().UnixNano(), 0))
	return out, nil
}

func (c *Config) setTiming(out *C.struct_bruit_config) {
	switch c.Profile {
	case LAN:
		C.bruit_config_lan_sized(out, C.sizeof_struct_bruit_config)
	case WAN:
		C.bruit_config_wan_sized(out, C.sizeof_struct_bruit_config)
	case Local:
		C.bruit_config_local_sized(out, C.sizeof_struct_bruit_config)
	}
	if c.Heartbeats {
		out.detector = C.BRUIT_DETECTOR_HEARTBEAT
	}
	out.watch = [...]C.enum_bruit_watch{
		WatchOn: C.BRUIT_WATCH_ON, WatchOff: C.BRUIT_WATCH_OFF, WatchFast: C.BRUIT_WATCH_FAST}[c.Watching]
	for field, value := range map[*C.bruit_time]time.Duration{
		&out.watch_window: c.WatchWindow, &out.probe_interval: c.ProbeInterval, &out.probe_timeout: c.ProbeTimeout,
		&out.gossip_interval: c.GossipInterval, &out.push_pull_interval: c.SyncInterval,
		&out.retry_interval: c.RetryInterval,
	} {
		if value != 0 {
			*field = nanoseconds(value)
		}
	}
}

func (c *Config) configureModules(engine *C.struct_bruit_engine) {
	c.limits().Configure(unsafe.Pointer(engine))
	if c.ServiceGrace != 0 {
		C.bruit_service_set_grace(engine, nanoseconds(c.ServiceGrace))
	}
}
