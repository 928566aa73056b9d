package memberlist

import (
	"fmt"
	"net"
	"testing"
)

// A list with mistakes names them all, and its valid networks still restrict the members.
func TestParseCIDRsKeepsTheValidNetworks(t *testing.T) {
	networks, err := ParseCIDRs([]string{"10.0.0.1", " 10.1.0.0/16 ", "x", "fd00::/8"})
	if fmt.Sprint(err) != "invalid cidr: 10.0.0.1\ninvalid cidr: x" {
		t.Fatal(err)
	}
	restricted, open := Config{CIDRsAllowed: networks}, Config{}
	for text, isAllowed := range map[string]bool{"10.1.255.255": true, "10.2.0.0": false, "fd00::1": true, "::1": false} {
		if ip := net.ParseIP(text); (restricted.IPAllowed(ip) == nil) != isAllowed || open.IPAllowed(ip) != nil {
			t.Error(text)
		}
	}
}
