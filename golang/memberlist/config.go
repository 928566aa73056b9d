// The settings of a member, and their three sets of defaults.

package memberlist

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist/internal/metrics"
)

// The versions of the wire protocol. Members announce version 2 by default, and understand the whole range.
const (
	ProtocolVersionMin         uint8 = 1
	ProtocolVersion2Compatible       = 2
	ProtocolVersionMax               = 5
)

// Config holds the settings of one member. Start from [DefaultLANConfig], and change nothing after [Create].
// Create names in the log each setting that the engine cannot honour.
type Config struct {
	Name      string    // unique in the cluster
	Transport Transport // nil selects a NetTransport on BindAddr and BindPort

	Label                 string // members with different labels ignore each other
	SkipInboundLabelCheck bool   // the Transport has already removed the label from what arrives

	BindAddr      string
	BindPort      int    // for both UDP and TCP; 0 picks a free port
	AdvertiseAddr string // the IP address at which others reach this member; empty derives it from BindAddr
	AdvertisePort int    // counts only with AdvertiseAddr

	ProtocolVersion uint8         // from ProtocolVersionMin to ProtocolVersionMax
	TCPTimeout      time.Duration // limits a dial, and an exchange on a stream
	IndirectChecks  int           // how many members relay a probe that got no answer
	RetransmitMult  int           // a rumour is sent this many times for each digit of the cluster's size

	SuspicionMult           int // a confirmed suspicion lasts this many probe intervals, times log10(members) if more
	SuspicionMaxTimeoutMult int // an unconfirmed suspicion lasts this many times longer

	PushPullInterval time.Duration // between two syncs of the whole state; 0 means never
	ProbeInterval    time.Duration // between two probes
	ProbeTimeout     time.Duration // until relays are asked

	DisableTcpPings        bool                       // a probe without answer is not repeated over TCP
	DisableTcpPingsForNode func(nodeName string) bool // the same, for single members
	AwarenessMaxMultiplier int                        // a member in poor health probes up to this many times slower

	GossipInterval       time.Duration // between two rounds of gossip; 0 leaves rumours to the probes
	GossipNodes          int           // the recipients of one round
	GossipToTheDeadTime  time.Duration // a failed member still gets gossip for so long, and so can refute
	GossipVerifyIncoming bool          // with a key, refuse plain text; off while a cluster turns encryption on
	GossipVerifyOutgoing bool          // with a key, send no plain text; likewise

	EnableCompression bool     // concerns what is sent; compressed input is always understood
	SecretKey         []byte   // becomes the primary key of Keyring; see ValidateKey
	Keyring           *Keyring // its keys may change while the member runs

	// The application's hooks, each of which may be nil, and the versions of the application's own protocol.
	Delegate                Delegate
	DelegateProtocolVersion uint8
	DelegateProtocolMin     uint8
	DelegateProtocolMax     uint8
	Events                  EventDelegate
	Conflict                ConflictDelegate
	Merge                   MergeDelegate
	Ping                    PingDelegate
	Alive                   AliveDelegate

	DNSConfigPath string // has no effect: Join uses the resolver of the system

	// Set at most one of these two. Without either, the log goes to standard error.
	LogOutput io.Writer
	Logger    *log.Logger

	HandoffQueueDepth   int           // how many messages may wait for the Delegate before some are dropped
	UDPBufferSize       int           // the bytes to which a datagram is filled
	DeadNodeReclaimTime time.Duration // until another address may take a failed member's name; 0 means never
	RequireNodeNames    bool          // refuse to contact an Address that has no Name
	CIDRsAllowed        []net.IPNet   // the networks that members may be in; empty allows all

	MetricLabels            []metrics.Label // added to each metric
	QueueCheckInterval      time.Duration   // between two samples of the number of queued rumours
	MsgpackUseNewTimeFormat bool            // has no effect, because no message holds a time
}

// DefaultLANConfig suits the hosts of one data centre. The member is named after its host.
func DefaultLANConfig() *Config {
	c := &Config{BindAddr: "0.0.0.0", BindPort: 7946, AdvertisePort: 7946, DNSConfigPath: "/etc/resolv.conf"}
	c.Name, _ = os.Hostname() // On failure the name stays empty, for the application to set.
	c.ProtocolVersion, c.UDPBufferSize = ProtocolVersion2Compatible, 1400
	c.EnableCompression, c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true, true
	c.HandoffQueueDepth, c.QueueCheckInterval = 1024, 30*time.Second
	c.IndirectChecks, c.RetransmitMult, c.GossipNodes = 3, 4, 3
	c.SuspicionMult, c.SuspicionMaxTimeoutMult, c.AwarenessMaxMultiplier = 4, 6, 8
	return c.paced(pace{gossip: 200, ack: 500, probe: 1_000, stream: 10_000, sync: 30_000})
}

// DefaultWANConfig suits members in several regions.
func DefaultWANConfig() *Config {
	c := DefaultLANConfig()
	c.GossipNodes, c.SuspicionMult = 4, 6
	return c.paced(pace{gossip: 500, ack: 3_000, probe: 5_000, stream: 30_000, sync: 60_000})
}

// DefaultLocalConfig suits members on one host.
func DefaultLocalConfig() *Config {
	c := DefaultLANConfig()
	c.IndirectChecks, c.RetransmitMult, c.SuspicionMult = 1, 2, 3
	return c.paced(pace{gossip: 100, ack: 200, probe: 1_000, stream: 1_000, sync: 15_000})
}

// pace holds the times in which the defaults differ, in milliseconds.
type pace struct{ gossip, ack, probe, stream, sync int }

func (c *Config) paced(p pace) *Config {
	ms := func(count int) time.Duration { return time.Duration(count) * time.Millisecond }
	c.GossipInterval, c.ProbeTimeout, c.ProbeInterval = ms(p.gossip), ms(p.ack), ms(p.probe)
	c.TCPTimeout, c.PushPullInterval, c.GossipToTheDeadTime = ms(p.stream), ms(p.sync), ms(p.sync)
	return c
}

// BuildVsnArray returns the six versions that the member announces, in the order of the fields of [Node].
func (c *Config) BuildVsnArray() []uint8 {
	wire := []uint8{ProtocolVersionMin, ProtocolVersionMax, c.ProtocolVersion}
	return append(wire, c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion)
}

// EncryptionEnabled reports whether Keyring holds a key. SecretKey counts only after [Create].
func (c *Config) EncryptionEnabled() bool {
	return c.Keyring != nil && c.Keyring.GetPrimaryKey() != nil
}

// IPMustBeChecked reports whether CIDRsAllowed restricts the addresses of members.
func (c *Config) IPMustBeChecked() bool { return len(c.CIDRsAllowed) != 0 }

// IPAllowed returns an error if CIDRsAllowed excludes ip.
func (c *Config) IPAllowed(ip net.IP) error {
	holdsIP := func(network net.IPNet) bool { return network.Contains(ip) }
	if c.IPMustBeChecked() && !slices.ContainsFunc(c.CIDRsAllowed, holdsIP) {
		return fmt.Errorf("%s is not allowed", ip)
	}
	return nil
}

// ParseCIDRs reads texts such as "10.0.0.0/8", for CIDRsAllowed. The valid networks are returned even with an error,
// which names all the others.
func ParseCIDRs(texts []string) ([]net.IPNet, error) {
	networks := []net.IPNet{}
	var mistakes []error
	for _, text := range texts {
		if _, network, err := net.ParseCIDR(strings.TrimSpace(text)); err == nil {
			networks = append(networks, *network)
			continue
		}
		mistakes = append(mistakes, errors.New("invalid cidr: "+text))
	}
	return networks, errors.Join(mistakes...)
}
