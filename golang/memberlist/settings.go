// Turns a Config into a logger, a transport and the settings of the engine.

package memberlist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

const verdictsVariable, rejoinVariable = "BRUIT_MEMBERLIST_VERDICTS", "BRUIT_MEMBERLIST_REJOIN"

func (m *Memberlist) prepare() (err error) {
	c := m.config
	if c.Logger != nil && c.LogOutput != nil {
		return errors.New("memberlist: set Config.Logger or Config.LogOutput, but not both")
	}
	m.logger = cmp.Or(c.Logger, log.New(cmp.Or[io.Writer](c.LogOutput, os.Stderr), "", log.LstdFlags))
	m.logf("INFO", "This is bruit %s, commit %s", bruitVersion, bruitCommit)
	if len(c.SecretKey) > 0 {
		c.Keyring = cmp.Or(c.Keyring, new(Keyring))
		if err := cmp.Or(c.Keyring.AddKey(c.SecretKey), c.Keyring.UseKey(c.SecretKey)); err != nil {
			return err
		}
	}
	m.settings = engine.Config{Name: c.Name, Label: c.Label}
	if m.transport = c.Transport; m.transport == nil {
		m.transport, err = m.listen()
	}
	m.sockets, _ = m.transport.(*NetTransport)
	return err
}

// listen tries again for port 0, because a free TCP port may be taken for UDP.
func (m *Memberlist) listen() (*NetTransport, error) {
	c := m.config
	for try := 1; ; try++ {
		t, err := NewNetTransport(&NetTransportConfig{[]string{c.BindAddr}, c.BindPort, m.logger, c.MetricLabels})
		switch {
		case err == nil && c.BindPort == 0:
			c.BindPort, c.AdvertisePort = t.GetAutoBindPort(), t.GetAutoBindPort()
			return t, nil
		case err == nil:
			return t, nil
		case c.BindPort != 0 || try == 16:
			return nil, fmt.Errorf("could not set up network transport: %w", err)
		}
	}
}

func (m *Memberlist) translateSettings() error {
	c, s := m.config, &m.settings
	raw, port, err := m.transport.FinalAdvertiseAddr(c.AdvertiseAddr, c.AdvertisePort)
	if err != nil {
		return fmt.Errorf("failed to get final advertise address: %w", err)
	}
	ip, _ := netip.AddrFromSlice(raw)
	if ip != dialable(ip) {
		m.cannotHonour("BindAddr", "advertising 127.0.0.1 in place of %v; for other hosts, set AdvertiseAddr", ip)
	}
	s.Advertise, s.Meta = netip.AddrPortFrom(dialable(ip), uint16(cmp.Or(port, c.BindPort))), m.ownMeta()
	for _, network := range c.CIDRsAllowed {
		prefix, err := netip.ParsePrefix(network.String())
		if err != nil {
			return fmt.Errorf("memberlist: invalid Config.CIDRsAllowed: %w", err)
		}
		s.Allowed = append(s.Allowed, prefix)
	}
	if c.DNSConfigPath != "" && c.DNSConfigPath != "/etc/resolv.conf" {
		m.cannotHonour("DNSConfigPath", "Join uses the resolver of the system")
	}
	choice := os.Getenv(rejoinVariable)
	if m.mayRejoin = choice != "off"; !m.mayRejoin {
		m.logf("INFO", "%s=off: this member rejoins nobody, and nobody rejoins it", rejoinVariable)
	} else if choice != "" && choice != "on" {
		m.logf("WARN", "Ignoring %s=%q: write on or off", rejoinVariable, choice)
	}
	s.Numbers = m.numbers()
	return nil
}

// dialable replaces 0.0.0.0 and ::, which the engine refuses. Go listens for IPv4 on both, and IPv6 may be off.
func dialable(ip netip.Addr) netip.Addr {
	if ip.Unmap().IsUnspecified() {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return ip
}

func (m *Memberlist) numbers() map[string]int64 {
	c, bit := m.config, func(is bool) int64 { return int64(engine.Bit(is)) }
	probe := within(m, "ProbeInterval", c.ProbeInterval, 0, engine.Year)
	return map[string]int64{
		"bind_port": int64(c.BindPort), "protocol": int64(c.ProtocolVersion), "watch": m.watch(),
		"delegate_min": int64(c.DelegateProtocolMin), "delegate_max": int64(c.DelegateProtocolMax),
		"delegate_current": int64(c.DelegateProtocolVersion), "label_skip_inbound": bit(c.SkipInboundLabelCheck),
		"verify_incoming": bit(c.GossipVerifyIncoming), "verify_outgoing": bit(c.GossipVerifyOutgoing),
		"compression": bit(c.EnableCompression), "stream_pings": bit(!c.DisableTcpPings),
		"seed": rand.Int64(), "wall_clock": time.Now().UnixNano(), "memory_max": 1 << 30, "streams_max": 4096,

		"probe_interval":     probe,
		"probe_timeout":      within(m, "ProbeTimeout", c.ProbeTimeout, 1, cmp.Or(time.Duration(probe), engine.Year)-1),
		"stream_timeout":     within(m, "TCPTimeout", cmp.Or(c.TCPTimeout, 10*time.Second), 1, engine.Year),
		"gossip_interval":    within(m, "GossipInterval", c.GossipInterval, 0, engine.Year),
		"gossip_to_the_dead": within(m, "GossipToTheDeadTime", c.GossipToTheDeadTime, 0, engine.Year),
		"push_pull_interval": within(m, "PushPullInterval", c.PushPullInterval, 0, engine.Year),
		"dead_reclaim":       within(m, "DeadNodeReclaimTime", c.DeadNodeReclaimTime, 0, engine.Year),
		"indirect_checks":    within(m, "IndirectChecks", c.IndirectChecks, 0, 16),
		"gossip_nodes":       within(m, "GossipNodes", c.GossipNodes, 0, 32),
		"suspicion_mult":     within(m, "SuspicionMult", c.SuspicionMult, 1, 1000),
		"suspicion_max_mult": within(m, "SuspicionMaxTimeoutMult", c.SuspicionMaxTimeoutMult, 1, 1000),
		"awareness_max":      within(m, "AwarenessMaxMultiplier", c.AwarenessMaxMultiplier, 1, 1000),
		"retransmit_mult":    within(m, "RetransmitMult", c.RetransmitMult, 1, 1000),
		"packet_size_max":    within(m, "UDPBufferSize", c.UDPBufferSize, 1152, engine.DatagramMax),
		// A member that is not switched fills its packets up to UDPBufferSize before it compresses them.
		"packet_inflate_max": int64(min(max(c.UDPBufferSize, 0), 1<<28) + 1<<20),
	}
}

func within[T int | time.Duration](m *Memberlist, field string, value, least, most T) int64 {
	used := min(max(value, least), most)
	if used != value {
		m.cannotHonour(field, "it is %v, and the engine uses %v", value, used)
	}
	return int64(used)
}

func (m *Memberlist) cannotHonour(field, format string, values ...any) {
	m.warnOnce(field, "bruit cannot honour Config.%s: %s", field, fmt.Sprintf(format, values...))
}

func (m *Memberlist) warnOnce(topic, format string, values ...any) {
	if _, isLogged := m.warned.LoadOrStore(topic, true); !isLogged {
		m.logf("WARN", format, values...)
	}
}

// watch chooses the link monitoring. A closed port proves a crash only if it was the port of the process itself: a
// proxy that restarts gives the same signs. Nobody monitors a member that does not monitor others.
func (m *Memberlist) watch() int64 {
	mode, effect := int64(engine.WatchCrashes), "a crash is known at once, and probes judge silence"
	choice := os.Getenv(verdictsVariable)
	switch {
	case choice == "bruit":
		mode, effect = engine.WatchOn, "link monitoring judges crashes and silence"
	case m.sockets == nil || !slices.ContainsFunc(m.sockets.tcp, m.isAdvertised):
		mode, effect = engine.WatchOff, "only probes judge, since a Transport or a proxy is in front of this member"
	case m.config.ProbeInterval <= 0:
		mode, effect = engine.WatchOff, "ProbeInterval turns failure detection off"
	}
	if choice != "" && choice != "bruit" && choice != "memberlist" {
		m.logf("WARN", "Ignoring %s=%q: write memberlist or bruit", verdictsVariable, choice)
	}
	m.logf("INFO", "Running on bruit's engine: %s", effect)
	return mode
}

func (m *Memberlist) isAdvertised(listener *net.TCPListener) bool {
	bound, advertised := listener.Addr().(*net.TCPAddr), net.TCPAddrFromAddrPort(m.settings.Advertise)
	if bound.Port != advertised.Port || !bound.IP.IsUnspecified() {
		return bound.Port == advertised.Port && bound.IP.Equal(advertised.IP)
	}
	local, _ := net.InterfaceAddrs() // without them we assume a proxy
	return slices.ContainsFunc(local, func(addr net.Addr) bool {
		network, ok := addr.(*net.IPNet)
		return ok && network.IP.Equal(advertised.IP)
	})
}

func (m *Memberlist) streamTimeout() time.Duration {
	return time.Duration(m.settings.Numbers["stream_timeout"])
}
