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
	"time"

	"bruit/golang/internal/core"
	"unsafe"
)

const (
	readSize    = 32 << 10
	acceptPause = 50 * time.Millisecond // after an error, such as a lack of descriptors
)

type streams struct {
	open   map[C.uint32_t]*stream // those that the engine knows
	linger time.Duration          // for the unsent bytes of a closed stream
	op     *C.struct_bruit_stream_op
}

// stream is one connection. A goroutine dials and reads; a second one runs while the kernel's buffer is full.
type stream struct {
	number    C.uint32_t
	conn      *net.TCPConn // nil while it dials
	raw       syscall.RawConn
	cancel    context.CancelFunc // ends the dial
	unsent    []byte
	isWriting bool
	isLink    bool
}

// isOpen is false once the engine has forgotten the stream, whose number may then belong to another.
func (m *Member) isOpen(s *stream) bool { return m.streams.open[s.number] == s }

func (m *Member) closeWithMember(conn io.Closer) (undo func() bool) {
	return context.AfterFunc(m.life, func() { conn.Close() })
}

func (m *Member) acceptStreams() {
	for {
		conn, err := m.listener.AcceptTCP()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !m.sleep(m.life, acceptPause) {
				return
			}
			continue
		}
		isTaken := false
		if peer, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
			m.input(func(now C.bruit_time) { isTaken = m.takeStream(conn, peer.AddrPort(), now) })
		}
		if !isTaken {
			conn.Close()
		}
	}
}

func (m *Member) takeStream(conn *net.TCPConn, peer netip.AddrPort, now C.bruit_time) bool {
	var number C.uint32_t
	from := addrToC(unmapped(peer))
	m.advertised.Store(m.address.MeetPeer(unsafe.Pointer(m.engine), unmapped(peer), uint64(now)))
	if C.bruit_stream_accepted(m.engine, &from, &number, now) != 0 {
		return false
	}
	s := &stream{number: number}
	s.attach(conn)
	m.streams.open[number] = s
	m.spawn(func() {
		m.refreshStateForStream()
		m.readStream(s)
	})
	return true
}

func (s *stream) attach(conn *net.TCPConn) {
	s.conn = conn
	s.raw, _ = conn.SyscallConn() // fails only for a nil connection
}

func (m *Member) pullStreamOps() (hadAny bool) {
	if m.streams.op == nil {
		m.streams.op = new(C.struct_bruit_stream_op)
	}
	for op := m.streams.op; C.bruit_next_stream_op_sized(m.engine, op, C.sizeof_struct_bruit_stream_op); {
		hadAny = true
		switch s := m.streams.open[op.stream]; {
		case op._type == C.BRUIT_STREAM_OPEN:
			m.openStream(op.stream, addrFromC(op.to))
		case s == nil: // it has ended meanwhile
		case op._type == C.BRUIT_STREAM_SEND:
			m.sendOnStream(s, op)
		default:
			m.closeStream(s)
		}
	}
	return hadAny
}

func (m *Member) openStream(number C.uint32_t, to netip.AddrPort) {
	ctx, cancel := context.WithCancel(m.life)
	s := &stream{number: number, cancel: cancel}
	m.streams.open[number] = s
	isFlushing := bool(C.bruit_is_flushing(m.engine))
	m.spawn(func() {
		conn, err := dial(ctx, to, isFlushing)
		cancel()
		if err == nil {
			m.refreshStateForStream()
		}
		m.input(func(now C.bruit_time) {
			if err != nil {
				m.endStream(s, err, now)
			} else if m.isOpen(s) {
				s.attach(conn.(*net.TCPConn))
				m.advertised.Store(m.address.MeetPeer(unsafe.Pointer(m.engine), unmapped(to), uint64(now)))
				C.bruit_stream_opened(m.engine, number, now)
			}
		})
		if s.conn != nil {
			m.readStream(s)
		} else if err == nil {
			conn.Close()
		}
	})
}

func (m *Member) readStream(s *stream) {
	buffer := make([]byte, readSize)
	for {
		size, err := s.conn.Read(buffer)
		isRunning := m.input(func(now C.bruit_time) {
			if err != nil {
				m.endStream(s, err, now)
			} else if m.isOpen(s) { // the engine closes a stream whose bytes it refuses
				C.bruit_recv_stream(m.engine, s.number, lend(buffer[:size]), now)
			}
		})
		if err != nil || !isRunning {
			return
		}
	}
}

// sendOnStream writes what the kernel takes at once, and leaves the rest to writeRest.
func (m *Member) sendOnStream(s *stream, op *C.struct_bruit_stream_op) {
	rest := view(op.bytes)
	if bool(op.is_link) && !s.isLink {
		s.isLink = true
		_ = s.raw.Control(func(fd uintptr) { core.MakeLink(fd, bool(op.is_watched)) }) // the write fails too
	}
	if !s.isWriting {
		size, err := s.tryWrite(rest)
		if err != nil {
			m.endStream(s, err, m.now())
			return
		}
		if rest = rest[size:]; len(rest) == 0 {
			C.bruit_stream_sent(m.engine, s.number, m.now())
			return
		}
		s.isWriting = true
		m.spawn(func() { m.writeRest(s) })
	}
	s.unsent = append(s.unsent, rest...)
}

func (s *stream) tryWrite(bytes []byte) (size int, err error) {
	if closed := s.raw.Control(func(fd uintptr) { size, err = syscall.Write(int(fd), bytes) }); closed != nil {
		return 0, closed
	}
	if err == syscall.EAGAIN || err == syscall.EINTR {
		return 0, nil
	}
	return size, err
}

func (m *Member) writeRest(s *stream) {
	defer m.closeWithMember(s.conn)()
	var bytes []byte
	var err error
	for m.input(func(now C.bruit_time) {
		if bytes, s.unsent = s.unsent, nil; err == nil && len(bytes) > 0 {
			return
		}
		bytes, s.isWriting = nil, false
		switch {
		case !m.isOpen(s):
			s.conn.Close()
		case err != nil:
			m.endStream(s, err, now)
		default:
			C.bruit_stream_sent(m.engine, s.number, now)
		}
	}) {
		if bytes == nil {
			return
		}
		_, err = s.conn.Write(bytes)
	}
	s.conn.Close()
}

// closeStream carries out the engine's CLOSE.
func (m *Member) closeStream(s *stream) {
	delete(m.streams.open, s.number)
	switch {
	case s.conn == nil:
		s.cancel()
	case s.isWriting:
		_ = s.conn.SetWriteDeadline(time.Now().Add(m.streams.linger)) // fails only if the socket is closed
	default:
		s.conn.Close()
	}
}

// endStream tells the engine why the stream has ended.
func (m *Member) endStream(s *stream, err error, now C.bruit_time) {
	if !m.isOpen(s) {
		return
	}
	delete(m.streams.open, s.number)
	if s.conn != nil {
		s.conn.Close()
	}
	C.bruit_stream_closed(m.engine, s.number, socketCode(err), now)
}
