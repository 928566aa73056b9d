// What a member needs from a network, and the receiving side that both of the package's transports share.

package memberlist

import (
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// Transport carries datagrams, which may be lost, and streams. An address is "HOST:PORT".
type Transport interface {
	// FinalAdvertiseAddr turns AdvertiseAddr, which may be empty, and AdvertisePort into what the member announces.
	FinalAdvertiseAddr(ip string, port int) (net.IP, int, error)
	// WriteTo sends one datagram, and returns the time at which it left.
	WriteTo(datagram []byte, addr string) (time.Time, error)
	// PacketCh yields the datagrams that arrive.
	PacketCh() <-chan *Packet
	// DialTimeout opens a stream.
	DialTimeout(addr string, timeout time.Duration) (net.Conn, error)
	// StreamCh yields the streams that others open.
	StreamCh() <-chan net.Conn
	// Shutdown stops listening. Memberlist.Shutdown calls it.
	Shutdown() error
}

// NodeAwareTransport is a [Transport] that is also told the recipient's name.
type NodeAwareTransport interface {
	Transport
	WriteToAddress(datagram []byte, addr Address) (time.Time, error)
	DialAddressTimeout(addr Address, timeout time.Duration) (net.Conn, error)
}

// IngestionAwareTransport takes input that the application has received on a listener of its own.
//
// Deprecated: nothing in the package asks for this interface.
type IngestionAwareTransport interface {
	IngestPacket(conn net.Conn, addr net.Addr, now time.Time, shouldClose bool) error
	IngestStream(conn net.Conn) error
}

// Packet is a datagram that has arrived.
type Packet struct {
	Buf       []byte
	From      net.Addr
	Timestamp time.Time // of the arrival
}

// Address is a recipient.
type Address struct {
	Addr string // "HOST:PORT"
	Name string // empty if unknown
}

// String returns "NAME (HOST:PORT)", or Addr alone if there is no name.
func (a *Address) String() string {
	if a.Name == "" {
		return a.Addr
	}
	return a.Name + " (" + a.Addr + ")"
}

// LogStringAddress formats a sender for a line of the log.
func LogStringAddress(addr string) string {
	if addr == "" {
		addr = "<unknown address>"
	}
	return "from=" + addr
}

// LogAddress is [LogStringAddress] for an address that may be nil.
func LogAddress(addr net.Addr) string {
	if addr != nil {
		return LogStringAddress(addr.String())
	}
	return LogStringAddress("")
}

// LogConn is [LogStringAddress] for the far end of a connection that may be nil.
func LogConn(conn net.Conn) string {
	if conn != nil {
		return LogAddress(conn.RemoteAddr())
	}
	return LogStringAddress("")
}

// arrivals hands a transport's input to the member. A sender waits for the member, but not beyond the shutdown.
type arrivals struct {
	packets chan *Packet
	streams chan net.Conn
	ended   chan struct{}
	endOnce sync.Once
}

func newArrivals() arrivals {
	return arrivals{packets: make(chan *Packet), streams: make(chan net.Conn), ended: make(chan struct{})}
}

func (a *arrivals) end() { a.endOnce.Do(func() { close(a.ended) }) }

// PacketCh implements [Transport].
func (a *arrivals) PacketCh() <-chan *Packet { return a.packets }

// StreamCh implements [Transport].
func (a *arrivals) StreamCh() <-chan net.Conn { return a.streams }

// IngestPacket reads conn to its end, and delivers the bytes as one datagram from addr. The caller must limit conn.
func (a *arrivals) IngestPacket(conn net.Conn, addr net.Addr, now time.Time, shouldClose bool) error {
	if shouldClose {
		defer conn.Close()
	}
	switch datagram, err := io.ReadAll(conn); {
	case err != nil:
		return fmt.Errorf("failed to read packet: %w", err)
	case len(datagram) == 0:
		return fmt.Errorf("packet too short (0 bytes) %s", LogAddress(addr))
	default:
		a.deliver(&Packet{datagram, addr, now})
		return nil
	}
}

func (a *arrivals) deliver(packet *Packet) {
	select {
	case a.packets <- packet:
	case <-a.ended:
	}
}

// IngestStream delivers conn as a stream that another member has opened. After Shutdown it closes conn and fails.
func (a *arrivals) IngestStream(conn net.Conn) error {
	select {
	case a.streams <- conn:
		return nil
	case <-a.ended:
		conn.Close()
		return net.ErrClosed
	}
}
