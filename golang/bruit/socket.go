package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"

	"bruit/golang/internal/core"
	"bruit/golang/internal/seed"
)

const (
	portTries     = 16 // for a free UDP port that is free for TCP too; two tries are rare
	receiveBuffer = 2 << 20
)

// lookupOwn resolves an address of this member, IPv4 first. Without a host, the result has only a port.
func lookupOwn(ctx context.Context, field, text string, port uint16) (netip.AddrPort, error) {
	host, port, err := seed.SplitHost(text, port)
	if err != nil {
		return netip.AddrPort{}, fail(ErrInvalid, "%s is %q: %w", field, text, err)
	}
	if host == "" {
		return netip.AddrPortFrom(netip.Addr{}, port), nil
	}
	addrs, err := seed.LookupHost(ctx, host, port)
	if err != nil {
		return netip.AddrPort{}, fail(ErrNotFound, "%s is %q: %w", field, text, err)
	}
	for _, addr := range addrs {
		if addr.Addr().Is4() {
			return addr, nil
		}
	}
	return addrs[0], nil
}

// listenInRange takes the first free port from that of bind to last, which is 0 without a range.
func (m *Member) listenInRange(bind netip.AddrPort, last uint16) error {
	for port := bind.Port(); ; port++ {
		err := m.listen(netip.AddrPortFrom(bind.Addr(), port))
		if last == 0 || !errors.Is(err, ErrExists) {
			return err
		}
		if port >= last {
			return fail(ErrExists, "all ports of the range %d-%d are in use: give it room for all workers, "+
				"also for those that are being replaced", bind.Port(), last)
		}
	}
}

// listen opens the UDP socket and the TCP listener on one port.
func (m *Member) listen(bind netip.AddrPort) error {
	if !bind.Addr().IsValid() {
		bind = netip.AddrPortFrom(netip.IPv4Unspecified(), bind.Port())
	}
	for try := 1; ; try++ {
		udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(bind))
		if err != nil {
			return explainBind(err)
		}
		m.bound = netip.AddrPortFrom(bind.Addr(), uint16(udp.LocalAddr().(*net.UDPAddr).Port))
		if m.listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(m.bound)); err == nil {
			m.udp = udp
			_ = udp.SetReadBuffer(receiveBuffer) // the system's own size will do
			return nil
		}
		udp.Close()
		if bind.Port() != 0 || try == portTries || !errors.Is(err, syscall.EADDRINUSE) {
			return explainBind(err)
		}
	}
}

func explainBind(err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fail(ErrExists, "%w: end the other program, or bind to another port", err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fail(ErrIO, "%w: bind to an address of this host, and put a public one into Config.Advertise", err)
	case errors.Is(err, syscall.EACCES):
		return fail(ErrIO, "%w: bind to a port above 1023", err)
	}
	return fail(ErrIO, "%w", err)
}

// dial connects. A flush takes a refusal for proof that a member is down, which that of a firewall is not (D26). At
// other times both count alike, because a first member must take a Kubernetes service without pods for down.
func dial(ctx context.Context, to netip.AddrPort, isFlushing bool) (net.Conn, error) {
	if !isFlushing {
		return new(net.Dialer).DialContext(ctx, "tcp", to.String())
	}
	kept := -1 // Go closes a socket that has failed, before we can ask it why
	release := func() {
		if kept >= 0 {
			syscall.Close(kept)
		}
	}
	defer release()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		release() // Go may try several sockets
		return raw.Control(func(fd uintptr) { kept = duplicate(int(fd)) })
	}}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if errors.Is(err, syscall.ECONNREFUSED) && kept >= 0 && core.WasRejected(kept) {
		return nil, syscall.EHOSTUNREACH
	}
	return conn, err
}

// duplicate returns a second descriptor that no child inherits, or -1.
func duplicate(fd int) int {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	second, err := syscall.Dup(fd)
	if err != nil {
		return -1
	}
	syscall.CloseOnExec(second)
	return second
}

// closeSockets closes the ports first, so that a watcher whose link ends finds them closed.
func (m *Member) closeSockets() {
	if m.udp != nil {
		m.udp.Close()
		m.listener.Close()
	}
	for _, s := range m.streams.open {
		if s.conn != nil {
			s.conn.Close()
		}
	}
}

// socketCode returns the engine's code for the error of a socket; 0 for the end of a stream.
func socketCode(err error) C.int {
	var number syscall.Errno
	var family *net.AddrError
	switch {
	case errors.Is(err, io.EOF):
		return 0
	case errors.As(err, &number):
		if code := Code(core.SocketError(number)); code != ErrNoMemory && code != ErrExists {
			return C.int(code)
		}
	case errors.As(err, &family):
		return C.BRUIT_EUNREACHABLE
	}
	return C.BRUIT_EIO
}
