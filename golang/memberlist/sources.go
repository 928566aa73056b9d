// Keeps a member without a key among private addresses. The rule is the engine's: see <bruit/sources.h>.

package memberlist

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"
)

const openToVariable = "BRUIT_OPEN_TO"

// ownAddresses are those of this host, as of a second ago at most.
type ownAddresses struct {
	listed   []net.Addr
	listedAt time.Time
}

func (own *ownAddresses) has(ip netip.Addr) bool {
	if time.Since(own.listedAt) >= time.Second {
		own.listed, _ = net.InterfaceAddrs() // without them, the host has no public address
		own.listedAt = time.Now()
	}
	return slices.ContainsFunc(own.listed, func(addr net.Addr) bool {
		network, ok := addr.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}

// limitSources precedes the first turn. The addresses of an application's own Transport may mean anything, so there
// the application decides whom it serves.
func (m *Memberlist) limitSources() error {
	if m.sockets == nil {
		return nil
	}
	if err := m.followKeyring(); err != nil { // without the keys, the engine would refuse our own public address
		return err
	}
	if err := m.engine.LimitSources(os.Getenv(openToVariable)); err != nil {
		return fmt.Errorf("memberlist: %w", err)
	}
	return nil
}

// checkTarget applies the rule to a connection or datagram that the engine does not send itself. A Transport would
// resolve a name later, so the result is the address that has been checked.
func (m *Memberlist) checkTarget(addr string) (string, error) {
	if m.sockets == nil {
		return addr, nil
	}
	target, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return "", err
	}
	var refusal error
	err = m.turn(func() { refusal = m.engine.CheckTarget(target.AddrPort()) })
	return target.String(), errors.Join(err, refusal)
}
