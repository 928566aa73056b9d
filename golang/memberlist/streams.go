// Carries the engine's streams over the connections of a Transport.

package memberlist

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

var errNameRequired = errors.New("memberlist: node names are required by configuration but one was not provided")

type stream struct {
	number    int32
	peer      netip.AddrPort
	began     time.Time // zero if the peer has opened it
	writer    worker    // dials, writes and closes
	conn      net.Conn  // belongs to the writer; nil until the dial has succeeded
	keepAlive sync.Once
	answer    chan answer // only for a look; closed with the stream
}

func (m *Memberlist) dial(to Address) (conn net.Conn, err error) {
	if m.hasEnded() {
		return nil, errShutdown
	}
	if to.Addr, err = m.checkTarget(to.Addr); err != nil {
		return nil, err
	}
	if aware, ok := m.transport.(NodeAwareTransport); ok {
		conn, err = aware.DialAddressTimeout(to, m.streamTimeout())
	} else {
		conn, err = m.transport.DialTimeout(to.Addr, m.streamTimeout())
	}
	if err != nil {
		return nil, err
	}
	m.count(1, "tcp", "connect")
	return conn, nil
}

// onOpen takes the connection that Join has dialled, or dials one.
func (m *Memberlist) onOpen(number int32, to netip.AddrPort) {
	s := m.this.dialled
	if s == nil || s.number != 0 || s.peer != to {
		s = &stream{peer: to}
	}
	s.number, s.began, m.streams[number] = number, time.Now(), s
	s.writer.add(func() {
		var err error
		if s.conn == nil {
			s.conn, err = m.dial(m.view.addressOf(to, ""))
		}
		if err != nil {
			m.turn(func() { m.end(number, codeOf(err)) })
		} else if m.turn(func() { m.engine.Opened(number) }) == nil {
			go m.read(s)
		}
	})
}

func (m *Memberlist) accept(conn net.Conn) {
	m.count(1, "tcp", "accept")
	s, code := &stream{conn: conn, peer: sourceOf(conn.RemoteAddr())}, engine.IO
	m.turn(func() {
		if s.number, code = m.engine.Accepted(s.peer); code == engine.OK {
			m.streams[s.number] = s
		}
	})
	if code != engine.OK {
		conn.Close()
		return
	}
	m.read(s)
}

var readBuffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

// read gives a user message to the delegate itself: no queue may drop what was sent reliably.
func (m *Memberlist) read(s *stream) {
	buffer := readBuffers.Get().(*[16 << 10]byte)
	defer readBuffers.Put(buffer)
	for isOpen := true; isOpen; {
		var messages [][]byte
		size, err := s.conn.Read(buffer[:])
		isOpen = err == nil
		m.turn(func() {
			if size > 0 {
				m.engine.RecvStream(s.number, buffer[:size])
			}
			if messages = m.this.messages; err == io.EOF {
				m.end(s.number, engine.OK)
			} else if err != nil {
				m.end(s.number, codeOf(err))
			}
		})
		for _, message := range messages {
			m.config.Delegate.NotifyMsg(message)
		}
	}
}

func (m *Memberlist) onSend(number int32, chunk []byte, isWatched bool) {
	s := m.streams[number]
	s.writer.add(func() {
		if isWatched && m.settings.Numbers["watch"] == engine.WatchOn {
			s.keepAlive.Do(func() { hastenKeepAlive(s.conn) })
		}
		err := m.writeStream(s.conn, chunk)
		m.turn(func() {
			if err != nil {
				m.end(number, codeOf(err))
			} else {
				m.engine.Sent(number)
			}
		})
	})
}

func (m *Memberlist) writeStream(conn net.Conn, bytes []byte) error {
	conn.SetWriteDeadline(time.Now().Add(m.streamTimeout()))
	size, err := conn.Write(bytes)
	m.count(size, "tcp", "sent")
	return err
}

// end reports the end of a connection. The engine ignores streams that it has closed itself.
func (m *Memberlist) end(number int32, why engine.Code) {
	if m.streams[number] != nil {
		m.engine.Closed(number, why)
		m.onClose(number)
	}
}

func (m *Memberlist) onClose(number int32) {
	s := m.streams[number]
	delete(m.streams, number)
	if s.answer != nil {
		close(s.answer)
	}
	s.writer.add(func() {
		if s.conn != nil {
			s.conn.Close()
		}
	})
}

// hastenKeepAlive lets the kernel break the link with a silent host in two seconds.
func hastenKeepAlive(conn net.Conn) {
	if tls, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = tls.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 1})
	}
}

// codeOf returns engine.IO for an unknown error, which the engine takes for no evidence about the peer.
func codeOf(err error) engine.Code {
	var network net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return engine.Refused
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.ErrUnexpectedEOF):
		return engine.Reset
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return engine.Unreachable
	case errors.As(err, &network) && network.Timeout():
		return engine.Timeout
	}
	return engine.IO
}
