package memberlist

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"
)

func loopbackTransport(t *testing.T, port int) *NetTransport {
	t.Helper()
	transport, err := NewNetTransport(&NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, BindPort: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { transport.Shutdown() })
	return transport
}

func advertisedBy(transport Transport) string {
	ip, port, _ := transport.FinalAdvertiseAddr("", 0)
	return fmt.Sprint(ip, ":", port)
}

func TestTransportsCarryDatagramsAndStreams(t *testing.T) {
	var network MockNetwork
	for _, pair := range [][2]NodeAwareTransport{
		{loopbackTransport(t, 0), loopbackTransport(t, 0)},
		{network.NewTransport("a"), network.NewTransport("b")},
	} {
		a, b := pair[0], pair[1]
		go func() {
			a.WriteTo([]byte("one"), advertisedBy(b))
			a.WriteToAddress([]byte("two"), Address{advertisedBy(b), "b"})
			if conn, err := a.DialTimeout(advertisedBy(b), time.Minute); err == nil {
				conn.Write([]byte("three"))
				conn.Close()
			}
		}()
		one, two := <-b.PacketCh(), <-b.PacketCh()
		three, _ := io.ReadAll(<-b.StreamCh())
		if got := fmt.Sprintf("%s %s %s %v", one.Buf, two.Buf, three, one.From); got != "one two three "+advertisedBy(a) {
			t.Errorf("%T: %s", a, got)
		}
	}
}

// The receiver gets what the socket reads, and PacketCh still gets what the application ingests.
func TestReceiverTakesOnlyTheSocketsDatagrams(t *testing.T) {
	transport, received := loopbackTransport(t, 0), make(chan string, 1)
	receive := func(from netip.AddrPort, datagram []byte) { received <- string(datagram) + from.String() }
	transport.receiver.Store(&receive)
	transport.WriteTo([]byte("from "), advertisedBy(transport))
	near, far := net.Pipe()
	go transport.IngestPacket(far, nil, time.Now(), true)
	near.Write([]byte("ingested"))
	near.Close()
	if got := string((<-transport.PacketCh()).Buf) + " " + <-received; got != "ingested from "+advertisedBy(transport) {
		t.Fatal(got)
	}
}

func TestTransportShutsDownWithUnreadInput(t *testing.T) {
	transport := loopbackTransport(t, 0)
	for i := 0; i < 10; i++ {
		transport.WriteTo([]byte("unread"), advertisedBy(transport))
		conn, err := transport.DialTimeout(advertisedBy(transport), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	}
	<-transport.PacketCh()
	(<-transport.StreamCh()).Close()
	transport.Shutdown()

	// The second address is taken by the first. That failure must free the port too.
	port := transport.GetAutoBindPort()
	twice := NetTransportConfig{BindAddrs: []string{"127.0.0.1", "127.0.0.1"}, BindPort: port}
	if _, err := NewNetTransport(&twice); err == nil {
		t.Fatal("one address was bound twice")
	}
	loopbackTransport(t, port)
}

func TestMockDialFailsWithoutAListener(t *testing.T) {
	var network MockNetwork
	a, b := network.NewTransport("a"), network.NewTransport("b")
	_, unknown := a.DialAddressTimeout(Address{advertisedBy(b), "c"}, 0)
	_, busy := a.DialTimeout(advertisedBy(b), time.Millisecond)
	b.Shutdown()
	_, ended := a.DialTimeout(advertisedBy(b), 0)
	if unknown == nil || !errors.Is(busy, os.ErrDeadlineExceeded) || !errors.Is(ended, net.ErrClosed) {
		t.Fatal(unknown, busy, ended)
	}
}
