package bruit_test

import (
	"context"
	"net/netip"
	"testing"

	"bruit/golang/bruit"
)

// A member that is alone sends nothing, so no packet leaves this host.
func TestAPublicAddressNeedsASecretOrAnOpenedRange(t *testing.T) {
	t.Setenv("BRUIT_OPEN_TO", "")
	try := func(config bruit.Config) error {
		config.Name, config.Bind, config.Advertise, config.Logger = "a", bind, "203.0.113.1", quiet
		member, err := bruit.Start(context.Background(), config)
		if err == nil {
			member.Close()
		}
		return err
	}
	public := []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}
	files := filesOf(t, "a", issue(nil, "ca", day))
	expectError(t, try(bruit.Config{}), bruit.ErrInvalid, "203.0.113.1 is a public address")
	expectError(t, try(bruit.Config{OpenTo: []netip.Prefix{{}}}), bruit.ErrInvalid, "OpenTo[0]")
	for _, config := range []bruit.Config{{Keys: [][]byte{key}}, {TLS: files}, {OpenTo: public}, {Networks: public}} {
		expect(t, try(config), nil)
	}
	files.Mode = bruit.TLSSend
	expectError(t, try(bruit.Config{TLS: files}), bruit.ErrInvalid, "is a public address")
	t.Setenv("BRUIT_OPEN_TO", "0.0.0.0/0")
	expect(t, try(bruit.Config{}), nil)
}

func TestAMemberOutsideTheNetworksLearnsNothing(t *testing.T) {
	t.Setenv("BRUIT_OPEN_TO", "")
	own := []netip.Prefix{netip.MustParsePrefix("127.63.0.3/32")}
	a, b := start(t, bruit.Config{Name: "a", Bind: "127.63.0.3:0", Networks: own}), start(t, bruit.Config{Name: "b"})
	for _, pair := range [][2]*bruit.Member{{a, b}, {b, a}} {
		if err := pair[0].Join(soon(t), pair[1].Addr().String()); err == nil {
			t.Fatal("the join has succeeded")
		}
	}
	expect(t, len(must(a.Members()))+len(must(b.Members())), 2)
}
