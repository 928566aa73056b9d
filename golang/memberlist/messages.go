// The application's messages: to one member, and by gossip.

package memberlist

import (
	"cmp"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

func (m *Memberlist) onMessage(message []byte) {
	if m.config.Delegate != nil {
		m.this.messages = append(m.this.messages, message)
	}
}

func (n *Node) addrPort() netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// SendBestEffort sends msg in one datagram, which may be lost. Delegate.NotifyMsg receives it.
func (m *Memberlist) SendBestEffort(to *Node, msg []byte) error {
	return m.sendPacked(to.addrPort(), Address{Name: to.Name}, [][]byte{msg})
}

// SendToAddress is SendBestEffort for an address, which need not be a member's.
func (m *Memberlist) SendToAddress(a Address, msg []byte) error {
	addr, _ := netip.ParseAddrPort(a.Addr) // the transport resolves any other text
	return m.sendPacked(unmapped(addr), a, [][]byte{msg})
}

// SendReliable sends up to 16 MiB over a new stream, and returns when they are written.
func (m *Memberlist) SendReliable(to *Node, msg []byte) error {
	return m.sendOverStream(to.addrPort(), to.Name, msg)
}

// Deprecated: use SendToAddress.
func (m *Memberlist) SendTo(to net.Addr, msg []byte) error {
	return m.SendToAddress(Address{Addr: to.String()}, msg)
}

// Deprecated: use SendBestEffort.
func (m *Memberlist) SendToUDP(to *Node, msg []byte) error { return m.SendBestEffort(to, msg) }

// Deprecated: use SendReliable.
func (m *Memberlist) SendToTCP(to *Node, msg []byte) error { return m.SendReliable(to, msg) }

func (m *Memberlist) sendOverStream(to netip.AddrPort, name string, msg []byte) error {
	c := m.place(newCall(to, name))
	if c.err != nil {
		return c.err
	}
	var frame []byte
	err := m.longRequest(len(msg), func() (code engine.Code) { frame, code = m.engine.Frame(to, msg); return code })
	if err != nil {
		c.conn.Close()
		return err
	}
	conn, err := m.pickUp(c)
	if err != nil {
		return err
	}
	defer conn.Close()
	return m.writeStream(conn, frame)
}

// sendPacked sends the messages in as few datagrams as hold them. A transport over TCP takes larger packets than the
// engine makes, so there a larger message gets a stream.
func (m *Memberlist) sendPacked(addr netip.AddrPort, to Address, messages [][]byte) (err error) {
	if to.Name == "" && m.config.RequireNodeNames {
		return errNameRequired
	}
	if !addr.IsValid() {
		to.Addr, err = m.checkTarget(cmp.Or(to.Addr, addr.String()))
	}
	for len(messages) > 0 && err == nil {
		var datagram []byte
		var taken int32
		var refusal error
		err = m.request(func() engine.Code {
			if addr.IsValid() {
				refusal = m.engine.CheckTarget(addr)
			}
			datagram, taken = m.engine.Pack(addr, m.view.names[addr], messages) // only turns change the map
			return taken
		})
		switch {
		case refusal != nil:
			return refusal
		case taken == engine.TooBig && m.sockets == nil && addr.IsValid():
			taken, err = 1, m.sendOverStream(addr, to.Name, messages[0])
		case err != nil:
			return err
		case m.sockets != nil && addr.IsValid():
			err = m.writeUDP(datagram, addr)
		default:
			err = m.write(datagram, Address{Addr: cmp.Or(to.Addr, addr.String()), Name: to.Name})
		}
		messages = messages[taken:]
	}
	return err
}

// gossipInterval falls back on the probes' pace, at which memberlist without gossip still sends broadcasts.
func (m *Memberlist) gossipInterval() time.Duration {
	return time.Duration(cmp.Or(m.settings.Numbers["gossip_interval"], m.settings.Numbers["probe_interval"], int64(time.Second)))
}

// gossip sends a datagram of broadcasts also for each probe and each ack, since memberlist fills those with them.
func (m *Memberlist) gossip() {
	ticker := time.NewTicker(m.gossipInterval())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			m.gossipRound()
		case <-m.probed:
			m.sendBroadcasts(1)
		case <-m.ended:
			return
		}
	}
}

func (m *Memberlist) noteProbe() {
	select {
	case m.probed <- struct{}{}:
	default: // GetBroadcasts is behind
	}
}

func (m *Memberlist) gossipRound() {
	began := time.Now()
	m.sendBroadcasts(max(m.config.GossipNodes, 1))
	m.measure(time.Since(began), "gossip")
}

// sendBroadcasts asks the application's queue once for each target, because that queue counts the transmissions.
func (m *Memberlist) sendBroadcasts(targets int) {
	const messageOverhead, compoundHead, labelHead, seal, padding = 3, 2, 2, 29, 16
	c := m.config
	for _, target := range m.view.pick(targets) {
		if c.Delegate == nil || m.hasEnded() {
			break
		}
		room := c.UDPBufferSize - compoundHead
		if c.Label != "" {
			room -= labelHead + len(c.Label)
		}
		if c.EncryptionEnabled() {
			room -= seal + padding*int(engine.Bit(c.ProtocolVersion == 1))
		}
		messages := c.Delegate.GetBroadcasts(messageOverhead, room)
		if len(messages) > 0 {
			m.passedOn.Store(new(time.Now().Add(m.gossipInterval())))
		}
		if err := m.sendPacked(target.addrPort(), Address{Name: target.Name}, messages); err != nil {
			m.logf("ERR", "Failed to send gossip to %s: %v", target.Address(), err)
		}
	}
}

// gossipLast sends as many broadcasts as memberlist's leave takes along. The engine's may end before the next round.
// It then lets the receivers pass them on. Otherwise our leave would overtake the application's own farewell, and the
// applications of other members would take us for failed.
func (m *Memberlist) gossipLast(limit time.Duration) {
	var rounds worker
	rounds.add(func() {
		for range m.config.RetransmitMult {
			m.gossipRound()
		}
		if passedOn := m.passedOn.Load(); passedOn != nil {
			await(nil, m.ended, max(time.Until(*passedOn), 1))
		}
	})
	rounds.flushWithin(limit)
}

// pick returns up to count other live members, at random.
func (v *view) pick(count int) (picked []*Node) {
	v.RLock()
	defer v.RUnlock()
	others := len(v.live)
	if own := v.known[v.self.Name]; own != nil && own.node != nil {
		others--
	}
	for len(picked) < min(count, others) {
		if node := v.live[rand.IntN(len(v.live))]; node.Name != v.self.Name && !slices.Contains(picked, node) {
			picked = append(picked, node)
		}
	}
	return picked
}
