// A network inside one process, for the tests of applications.

package memberlist

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

// MockNetwork connects the transports that it has made. The zero value is ready for use.
type MockNetwork struct {
	transports []*MockTransport // The port of each is its index plus 1.
}

// mockLock guards all networks. A lock inside MockNetwork would make go vet refuse programs that copy an empty one.
var mockLock sync.RWMutex

// MockAddress is the sender of a datagram in a [MockNetwork].
type MockAddress struct{ port int }

func (a *MockAddress) Network() string { return "mock" }
func (a *MockAddress) String() string  { return fmt.Sprint("127.0.0.1:", a.port) }

// MockTransport is a [NodeAwareTransport] without sockets. A sender waits until the recipient reads, or shuts down.
type MockTransport struct {
	arrivals
	network *MockNetwork
	address MockAddress
	name    string
}

// NewTransport adds a transport. The first is at 127.0.0.1:1, the second at 127.0.0.1:2, and so on.
func (n *MockNetwork) NewTransport(name string) *MockTransport {
	mockLock.Lock()
	defer mockLock.Unlock()
	t := &MockTransport{newArrivals(), n, MockAddress{len(n.transports) + 1}, name}
	n.transports = append(n.transports, t)
	return t
}

// route finds the newest transport with the name, and uses the address only if no name is given.
func (n *MockNetwork) route(to Address) (*MockTransport, error) {
	mockLock.RLock()
	defer mockLock.RUnlock()
	for i := len(n.transports) - 1; i >= 0; i-- {
		t := n.transports[i]
		if to.Name != "" && to.Name == t.name || to.Name == "" && to.Addr == t.address.String() {
			return t, nil
		}
	}
	return nil, fmt.Errorf("no route to %v", to)
}

// FinalAdvertiseAddr returns the address from NewTransport, whatever is asked for.
func (t *MockTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), t.address.port, nil
}

// WriteTo implements [Transport].
func (t *MockTransport) WriteTo(datagram []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(datagram, Address{Addr: addr})
}

// WriteToAddress implements [NodeAwareTransport].
func (t *MockTransport) WriteToAddress(datagram []byte, to Address) (time.Time, error) {
	sent := time.Now()
	recipient, err := t.network.route(to)
	if err == nil {
		recipient.deliver(&Packet{bytes.Clone(datagram), &t.address, sent})
	}
	return sent, err
}

// DialTimeout implements [Transport].
func (t *MockTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements [NodeAwareTransport]. A timeout of 0 means none.
func (t *MockTransport) DialAddressTimeout(to Address, timeout time.Duration) (net.Conn, error) {
	recipient, err := t.network.route(to)
	if err != nil {
		return nil, err
	}
	var expired <-chan time.Time
	if timeout > 0 {
		expired = time.After(timeout)
	}
	near, far := net.Pipe()
	select {
	case recipient.streams <- far:
		return near, nil
	case <-recipient.ended:
		return nil, net.ErrClosed
	case <-expired:
		return nil, os.ErrDeadlineExceeded
	}
}

// Shutdown ends the transport for good: datagrams for it are lost, and dials fail.
func (t *MockTransport) Shutdown() error {
	t.end()
	return nil
}
