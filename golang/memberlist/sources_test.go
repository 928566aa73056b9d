package memberlist

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

func mustSay(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want an error with %q", err, words)
	}
}

// A member that is alone sends nothing, so no packet leaves this host.
func TestAPublicAddressNeedsAKeyAnOpenedRangeOrAnOwnTransport(t *testing.T) {
	t.Setenv(openToVariable, "")
	try := func(change func(*Config)) error {
		c := DefaultLANConfig()
		c.Name, c.BindAddr, c.BindPort, c.AdvertiseAddr, c.LogOutput = "a", "127.0.0.1", 0, "203.0.113.1", io.Discard
		change(c)
		m, err := Create(c)
		if err == nil {
			m.Shutdown()
		}
		return err
	}
	key := []byte("0123456789abcdef")
	mustSay(t, try(func(*Config) {}), "203.0.113.1 is a public address")
	mustSay(t, try(func(c *Config) { c.Transport = loopbackTransport(t, 0) }), "is a public address")
	mustSay(t, try(func(c *Config) { c.SecretKey, c.GossipVerifyIncoming = key, false }), "is a public address")
	must(t, try(func(c *Config) { c.SecretKey = key }))
	must(t, try(func(c *Config) { c.CIDRsAllowed, _ = ParseCIDRs([]string{"203.0.113.0/24"}) }))
	must(t, try(func(c *Config) { overCable(t, new(atomic.Bool))(c, nil) }))
	t.Setenv(openToVariable, "203.0.113.0/24")
	must(t, try(func(*Config) {}))
}

func TestAMemberNeitherServesNorDialsOutsideItsRanges(t *testing.T) {
	t.Setenv(openToVariable, "")
	const outside = "outside the allowed addresses"
	a := start(t, "a", func(c *Config, _ *app) {
		c.BindAddr = "127.0.0.2"
		c.CIDRsAllowed, _ = ParseCIDRs([]string{"127.0.0.2/32"})
	})
	b := start(t, "b")
	_, port, _ := net.SplitHostPort(b.LocalNode().Address())
	mustSay(t, b.join(a), outside)
	mustSay(t, a.join(b), outside)
	mustSay(t, a.SendReliable(b.LocalNode(), []byte("secret")), outside)
	mustSay(t, a.SendBestEffort(b.LocalNode(), []byte("secret")), outside)
	mustSay(t, a.SendToAddress(Address{Addr: "localhost:" + port}, []byte("secret")), outside)
	b.has(t, 0, "MergeRemoteState")
	a.has(t, 0, "MergeRemoteState")
}
