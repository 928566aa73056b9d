package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"
)

const (
	batchMax    = 64
	refusalsMax = 32                     // a member has four neighbours, and each gets three such pings
	refusalWait = 500 * time.Millisecond // the engine does without ICMP after 200 ms
)

type datagram struct {
	bytes []byte
	to    netip.AddrPort
	token C.uint64_t
}

// datagrams hands batches to one goroutine, because a write blocks while the kernel's buffer is full.
type datagrams struct {
	buffer    []byte
	pulled    *C.struct_bruit_datagram
	batches   chan []datagram
	isSending bool // a pulled datagram counts as sent, so none is pulled while a batch waits
	refusals  int
}

func newDatagrams(packetSize int) datagrams {
	return datagrams{buffer: make([]byte, packetSize+8), pulled: new(C.struct_bruit_datagram),
		batches: make(chan []datagram, 1)}
}

func (m *Member) receiveDatagrams() {
	buffer := make([]byte, 1<<16)
	for {
		size, source, err := m.udp.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil { // any other error is about an earlier datagram
			from := addrToC(unmapped(source))
			m.input(func(now C.bruit_time) { C.bruit_recv_datagram(m.engine, &from, lend(buffer[:size]), now) })
		}
	}
}

func (m *Member) pullDatagrams() {
	d := &m.datagrams
	var batch []datagram
	for !d.isSending && len(batch) < batchMax && bool(C.bruit_next_datagram_sized(m.engine, (*C.uint8_t)(&d.buffer[0]),
		C.size_t(len(d.buffer)), d.pulled, m.now(), C.sizeof_struct_bruit_datagram)) {
		next := datagram{append([]byte{}, d.buffer[:d.pulled.size]...), addrFromC(d.pulled.to), d.pulled.token}
		if d.pulled.wants_refusal && d.refusals < refusalsMax {
			d.refusals++
			m.spawn(func() { m.sendForRefusal(next) })
		} else {
			batch = append(batch, next)
		}
	}
	if len(batch) > 0 {
		d.isSending = true
		d.batches <- batch
	}
}

func (m *Member) sendDatagrams() {
	for {
		select {
		case batch := <-m.datagrams.batches:
			for _, next := range batch {
				if _, err := m.udp.WriteToUDPAddrPort(next.bytes, next.to); err != nil {
					m.input(func(now C.bruit_time) { C.bruit_send_failed(m.engine, next.token, sendCode(err), now) })
				}
			}
			m.input(func(C.bruit_time) { m.datagrams.isSending = false })
		case <-m.life.Done():
			return
		}
	}
}

// sendCode never returns BRUIT_EREFUSED, which on the shared socket could be about any earlier datagram.
func sendCode(err error) C.int {
	if code := socketCode(err); code == C.BRUIT_EUNREACHABLE || code == C.BRUIT_ETOOBIG {
		return code
	}
	return C.BRUIT_EIO
}

// sendForRefusal uses a connected socket, because only such a socket learns of ICMP's "port unreachable". The peer
// answers to the address in the ping. After a local error the datagram is lost like any other.
func (m *Member) sendForRefusal(ping datagram) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(ping.to))
	if err == nil {
		defer conn.Close()
		defer m.closeWithMember(conn)()
		_ = conn.SetDeadline(time.Now().Add(refusalWait)) // fails only if the socket is closed
		if _, err = conn.Write(ping.bytes); err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
	}
	m.input(func(now C.bruit_time) {
		m.datagrams.refusals--
		if errors.Is(err, syscall.ECONNREFUSED) {
			C.bruit_send_failed(m.engine, ping.token, C.BRUIT_EREFUSED, now)
		}
	})
}
