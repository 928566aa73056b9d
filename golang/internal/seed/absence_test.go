package seed

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// serveNames refuses the queries for refused.one.test, and says of all other names that they do not exist.
func serveNames(server net.PacketConn) {
	const nxdomain, refused = 3, 5
	message := make([]byte, 1500)
	for {
		size, from, err := server.ReadFrom(message)
		if err != nil {
			return
		}
		message[2], message[3] = 0x81, 0x80|nxdomain
		if bytes.Contains(message[:size], []byte("\x07refused\x03one\x04test\x00")) {
			message[3] = 0x80 | refused
		}
		_, _ = server.WriteTo(message[:size], from) // a lost answer fails the test
	}
}

func TestAFailingSearchDomainIsNoAnswer(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go serveNames(server)

	resolver, config := net.DefaultResolver, resolverConfig
	defer func() { net.DefaultResolver, resolverConfig = resolver, config }()
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", server.LocalAddr().String())
	}}
	resolverConfig = filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolverConfig, []byte("search one.test two.test. .\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for name, isAnswer := range map[string]bool{"absent": true, "refused": false, "refused.": true} {
		if _, err := LookupHost(context.Background(), name, 1); IsAnswer(err) != isAnswer {
			t.Errorf("the host %s: %v", name, err)
		}
		if _, err := (Resolver{}).lookupService(context.Background(), name); IsAnswer(err) != isAnswer {
			t.Errorf("the SRV name %s: %v", name, err)
		}
	}
}
