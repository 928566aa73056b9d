// Carries the engine's datagrams over a Transport.

package memberlist

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

// receive goes on until the transport has shut down, which may wait until we have taken what it holds.
func (m *Memberlist) receive() {
	for packets, conns := m.transport.PacketCh(), m.transport.StreamCh(); ; {
		select {
		case packet, isOpen := <-packets:
			if !isOpen {
				packets = nil
			} else {
				m.takeDatagram(sourceOf(packet.From), packet.Buf)
			}
		case conn, isOpen := <-conns:
			if !isOpen {
				conns = nil
			} else {
				go m.accept(conn)
			}
		case <-m.ended:
			return
		}
	}
}

// sourceOf returns 0.0.0.0 if a transport knows no IP address of the sender. Pings say where their acks shall go.
func sourceOf(addr net.Addr) netip.AddrPort {
	if addr != nil {
		if source, err := netip.ParseAddrPort(addr.String()); err == nil {
			return unmapped(source)
		}
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
}

func (m *Memberlist) takeDatagram(from netip.AddrPort, borrowed []byte) {
	m.turn(func() {
		m.this.source = from
		m.engine.RecvDatagram(from, borrowed)
		if len(m.this.unasked) > 0 {
			m.repeatWhenAsked(from, borrowed, m.this.unasked)
		}
		// A queue of broadcasts gives its newest first, and applications are used to hearing the oldest first.
		for _, message := range slices.Backward(m.this.messages) {
			notify := m.whileRunning(func() { m.config.Delegate.NotifyMsg(message) })
			if !m.messages.offer(max(m.config.HandoffQueueDepth, 1)+1, notify) {
				m.afterTurn(func() { m.logf("WARN", "handler queue full, dropping message from %v", from) })
			}
		}
	})
}

func (m *Memberlist) onDatagram(d engine.Datagram) {
	switch {
	case m.sockets == nil:
		m.enqueue(d)
	case d.WantsRefusal:
		go m.sendForRefusal(d)
	default:
		m.this.datagrams = append(m.this.datagrams, d)
	}
}

// enqueue has a worker for each recipient, because an application's transport may dial a dead host in WriteTo.
func (m *Memberlist) enqueue(d engine.Datagram) {
	const recipientsMax, waitingMax = 4096, 64
	if m.senders[d.To] == nil && len(m.senders) < recipientsMax {
		m.senders[d.To] = new(worker)
	}
	if sender := m.senders[d.To]; sender != nil {
		sender.offer(waitingMax, m.whileRunning(func() { m.send(d) }))
	}
}

func (m *Memberlist) dropIdleSenders() {
	maps.DeleteFunc(m.senders, func(_ netip.AddrPort, sender *worker) bool { return sender.isIdle() })
}

// whenSent calls then when the datagrams of this turn and those of the workers are written, or stuck.
func (m *Memberlist) whenSent(then func()) {
	var all sync.WaitGroup
	for _, sender := range m.senders {
		all.Go(sender.flush)
	}
	m.afterTurn(func() { go func() { all.Wait(); then() }() })
}

// send reports only errors of our own socket to the engine, which then asks other members to probe the peer at once.
// Another transport may fail for reasons of its own, so there the probe's timeout decides.
func (m *Memberlist) send(d engine.Datagram) {
	if m.sockets == nil {
		if err := m.write(d.Bytes, m.view.addressOf(d.To, d.Name)); err != nil {
			m.logf("DEBUG", "Failed to send a packet to %v: %v", d.To, err)
		}
	} else if m.writeUDP(d.Bytes, d.To) != nil {
		m.turn(func() { m.engine.SendFailed(d.Token, engine.Unreachable) })
	}
}

func (m *Memberlist) writeUDP(datagram []byte, to netip.AddrPort) error {
	m.count(len(datagram), "udp", "sent")
	_, err := m.sockets.udp[0].WriteToUDPAddrPort(datagram, to)
	return err
}

func (m *Memberlist) write(datagram []byte, to Address) (err error) {
	m.count(len(datagram), "udp", "sent")
	if aware, ok := m.transport.(NodeAwareTransport); ok {
		_, err = aware.WriteToAddress(datagram, to)
	} else {
		_, err = m.transport.WriteTo(datagram, to.Addr)
	}
	return err
}

// sendForRefusal uses a connected socket, because only such a socket learns of ICMP's "port unreachable".
func (m *Memberlist) sendForRefusal(ping engine.Datagram) {
	from := &net.UDPAddr{IP: m.sockets.udp[0].LocalAddr().(*net.UDPAddr).IP}
	conn, err := net.DialUDP("udp", from, net.UDPAddrFromAddrPort(ping.To))
	if err == nil {
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(time.Second))
		if _, err = conn.Write(ping.Bytes); err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
	}
	if codeOf(err) == engine.Refused {
		m.turn(func() { m.engine.SendFailed(ping.Token, engine.Refused) })
	}
}
