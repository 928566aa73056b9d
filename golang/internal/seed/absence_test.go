package seed

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// serveNames refuses the queries for refused.one.test. six.test and half.test have an IPv6 address, and the other
// queries for half.test are refused. All other names do not exist.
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
		if end := bytes.Index(message[:size], []byte("\x04test\x00\x00\x1c")); end >= 0 && hasIPv6(message[:size]) {
			record := [28]byte{0xc0, 12, 0, 28, 0, 1, 0, 0, 0, 1, 0, 16, 0xfd, 27: 1}
			message[3], message[7], message[11] = 0x80, 1, 0
			size = end + 10 + copy(message[end+10:], record[:])
		} else if bytes.Contains(message[:size], []byte("\x04half")) {
			message[3] = 0x80 | refused
		}
		_, _ = server.WriteTo(message[:size], from) // a lost answer fails the test
	}
}

func hasIPv6(query []byte) bool {
	return bytes.Contains(query, []byte("\x04half")) || bytes.Contains(query, []byte("\x03six"))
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
	for name, isAnswer := range map[string]bool{"six.test.": true, "half.test.": false} {
		if addrs, err := (Resolver{}).lookupAll(context.Background(), []string{name + ":1"}); len(addrs) != 1 || IsAnswer(err) != isAnswer {
			t.Errorf("the seed %s: %v, %v", name, addrs, err)
		}
	}
}
