// The default transport: UDP and TCP on one port, with one goroutine for each socket.

package memberlist

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	sockaddr "github.com/hashicorp/go-sockaddr"
	"github.com/hashicorp/memberlist/internal/metrics"
)

// NetTransportConfig holds the settings of a [NetTransport].
type NetTransportConfig struct {
	BindAddrs    []string    // at least one; a text that is no IP address stands for all interfaces
	BindPort     int         // 0 picks a free port
	Logger       *log.Logger // nil selects the standard logger
	MetricLabels []metrics.Label
}

// NetTransport is the [NodeAwareTransport] over UDP and TCP.
type NetTransport struct {
	arrivals
	config  NetTransportConfig
	tcp     []*net.TCPListener
	udp     []*net.UDPConn // The first one sends.
	readers sync.WaitGroup

	// A receiver takes the datagrams of the sockets in place of PacketCh, which saves a copy and a switch of
	// goroutines. The bytes are borrowed for the call. IngestPacket still uses PacketCh.
	receiver atomic.Pointer[func(from netip.AddrPort, datagram []byte)]
}

// NewNetTransport listens on all the addresses, or on none if it fails.
func NewNetTransport(config *NetTransportConfig) (*NetTransport, error) {
	if len(config.BindAddrs) == 0 {
		return nil, errors.New("at least one bind address is required")
	}
	t := &NetTransport{arrivals: newArrivals(), config: *config}
	if t.config.Logger == nil {
		t.config.Logger = log.Default()
	}
	for _, host := range config.BindAddrs {
		if err := t.listen(host); err != nil {
			t.Shutdown()
			return nil, err
		}
	}
	return t, nil
}

// listen serves one address. The first listener fixes the port for all later sockets.
func (t *NetTransport) listen(host string) error {
	const failure = "failed to start %s listener on %q port %d: %w"
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host), Port: t.config.BindPort})
	if err != nil {
		return fmt.Errorf(failure, "TCP", host, t.config.BindPort, err)
	}
	t.tcp = append(t.tcp, listener)
	t.config.BindPort = listener.Addr().(*net.TCPAddr).Port
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(host), Port: t.config.BindPort})
	if err != nil {
		return fmt.Errorf(failure, "UDP", host, t.config.BindPort, err)
	}
	t.udp = append(t.udp, socket)

	// A burst waits in the kernel's buffer. Linux caps a large request, but the BSDs refuse it.
	buffer := make([]byte, 64<<10)
	for size := 2 << 20; size > len(buffer) && socket.SetReadBuffer(size) != nil; {
		size /= 2
	}
	t.readers.Go(func() { t.repeat("accepting TCP connection", func() error { return t.accept(listener) }) })
	t.readers.Go(func() { t.repeat("reading UDP packet", func() error { return t.read(socket, buffer) }) })
	return nil
}

// repeat runs step until its socket is closed. Errors in a row slow the loop down, since a process that is out of
// file descriptors would otherwise spin and flood its log.
func (t *NetTransport) repeat(activity string, step func() error) {
	for failures := 0; ; {
		switch err := step(); {
		case err == nil:
			failures = 0
		case errors.Is(err, net.ErrClosed):
			return
		default:
			t.config.Logger.Printf("[ERR] memberlist: Error %s: %v", activity, err)
			select {
			case <-time.After(4 * time.Millisecond << min(failures, 8)):
			case <-t.ended:
			}
			failures++
		}
	}
}

func (t *NetTransport) accept(listener net.Listener) error {
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	return t.IngestStream(conn)
}

func (t *NetTransport) read(socket *net.UDPConn, buffer []byte) error {
	size, from, err := socket.ReadFromUDPAddrPort(buffer)
	if err != nil || size == 0 {
		return err
	}
	metrics.Count([]string{"memberlist", "udp", "received"}, float32(size), t.config.MetricLabels)

	// A socket on all interfaces reports an IPv4 sender as ::ffff:a.b.c.d.
	from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
	if receive := t.receiver.Load(); receive != nil {
		(*receive)(from, buffer[:size])
	} else {
		t.deliver(&Packet{bytes.Clone(buffer[:size]), net.UDPAddrFromAddrPort(from), time.Now()})
	}
	return nil
}

// GetAutoBindPort returns the port in use, also if BindPort was 0.
func (t *NetTransport) GetAutoBindPort() int { return t.config.BindPort }

// FinalAdvertiseAddr returns ip and port if ip is given, and otherwise the first address that is bound.
// For "0.0.0.0" that is a private address of the host.
func (t *NetTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip != "" {
		parsed, err := netip.ParseAddr(ip)
		if err != nil || parsed.Zone() != "" {
			return nil, 0, fmt.Errorf("failed to parse advertise address %q", ip)
		}
		return parsed.Unmap().AsSlice(), port, nil
	}
	bound := t.tcp[0].Addr().(*net.TCPAddr)
	if t.config.BindAddrs[0] != "0.0.0.0" {
		return bound.IP, bound.Port, nil
	}
	switch private, err := sockaddr.GetPrivateIP(); {
	case err != nil:
		return nil, 0, fmt.Errorf("failed to get interface addresses: %w", err)
	case private == "":
		return nil, 0, errors.New("no private IP address found, and explicit IP not provided")
	default:
		// This form has 16 bytes even for IPv4, as memberlist's has here. memberlist compares addresses byte by
		// byte, and would take a member that returns with 4 bytes for a rival to its name.
		return net.ParseIP(private), bound.Port, nil
	}
}

// WriteTo implements [Transport].
func (t *NetTransport) WriteTo(datagram []byte, addr string) (time.Time, error) {
	target, err := net.ResolveUDPAddr("udp", addr)
	if err == nil {
		_, err = t.udp[0].WriteToUDP(datagram, target)
	}
	return time.Now(), err
}

// WriteToAddress is WriteTo, and ignores the name.
func (t *NetTransport) WriteToAddress(datagram []byte, to Address) (time.Time, error) {
	return t.WriteTo(datagram, to.Addr)
}

// DialTimeout implements [Transport].
func (t *NetTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", addr, timeout)
}

// DialAddressTimeout is DialTimeout, and ignores the name.
func (t *NetTransport) DialAddressTimeout(to Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(to.Addr, timeout)
}

// Shutdown frees the port, and returns when the readers have ended. It never fails, and may be repeated.
func (t *NetTransport) Shutdown() error {
	t.end()
	for _, socket := range t.udp {
		socket.Close()
	}
	for _, listener := range t.tcp {
		listener.Close()
	}
	t.readers.Wait()
	return nil
}
