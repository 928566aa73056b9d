// Joins: those of the application, and those that end a partition.

package memberlist

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist/internal/engine"
)

// Join syncs with each of the members in turn, written as [NAME/]HOST[:PORT], and returns how many have answered.
// It fails only if none has. When it returns, the delegates have heard of the members and their states.
func (m *Memberlist) Join(existing []string) (int, error) {
	var failures []error
	joined := 0
	for _, seed := range existing {
		name, addrs, err := m.resolve(seed)
		if err != nil {
			failures = append(failures, fmt.Errorf("failed to resolve %s: %w", seed, err))
			m.logf("WARN", "%v", failures[len(failures)-1])
		}
		for _, addr := range addrs {
			if err := m.joinOne(addr, name); err != nil {
				failures = append(failures, fmt.Errorf("failed to join %s: %w", addr, err))
				m.logf("DEBUG", "%v", failures[len(failures)-1])
			} else {
				joined++
			}
		}
	}
	if joined == 0 {
		return 0, errors.Join(failures...)
	}
	m.events.flush()
	return joined, nil
}

func (m *Memberlist) resolve(seed string) (name string, addrs []netip.AddrPort, err error) {
	if before, after, hasName := strings.Cut(seed, "/"); hasName {
		if name, seed = before, after; name == "" {
			return "", nil, errors.New("empty node name provided")
		}
	}
	host, portText, err := net.SplitHostPort(seed)
	if err != nil {
		host, portText = strings.Trim(seed, "[]"), strconv.Itoa(m.config.BindPort)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return "", nil, fmt.Errorf("%q is no port", portText)
	}
	ips, err := net.DefaultResolver.LookupNetIP(context.Background(), "ip", host)
	for _, ip := range ips {
		addrs = append(addrs, netip.AddrPortFrom(dialable(ip).Unmap(), uint16(port)))
	}
	return name, addrs, err
}

// joinOne dials first. So the caller gets the transport's own error, and dead hosts take no place in the engine.
func (m *Memberlist) joinOne(addr netip.AddrPort, name string) (err error) {
	if name == "" && m.config.RequireNodeNames {
		return errNameRequired
	}
	to, result := Address{Addr: addr.String(), Name: name}, make(chan error, 1)
	s := &stream{peer: netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port())}
	if s.conn, err = m.dial(to); err != nil {
		return err
	}
	dialled := time.Now()
	select {
	case m.joining <- struct{}{}:
	case <-m.ended:
		s.conn.Close()
		return errShutdown
	}
	if s.conn, err = m.redialIfIdle(s.conn, to, dialled); err != nil {
		<-m.joining
		return err
	}
	if err = m.beginJoin(addr, "", s, result); err != nil {
		s.conn.Close()
		return err
	}
	select {
	case err = <-result:
		return err
	case <-m.ended:
		return errShutdown
	}
}

// beginJoin takes over the caller's place in m.joining. Without a dialled stream, onOpen dials.
func (m *Memberlist) beginJoin(addr netip.AddrPort, expected string, dialled *stream, result chan error) error {
	err := m.request(func() engine.Code {
		request, code := m.engine.Join(addr, expected)
		if code == engine.OK {
			m.joins[request], m.this.dialled = result, dialled
		}
		return code
	})
	if err != nil {
		<-m.joining
	}
	return err
}

func (m *Memberlist) onJoined(request int32, err error) {
	if result := m.joins[request]; result != nil {
		delete(m.joins, request)
		<-m.joining
		m.afterTurn(func() { result <- err }) // behind MergeRemoteState
	}
}

// lostMember has failed in silence, so it may run beyond a partition. The engine forgets it after GossipToTheDeadTime.
type lostMember struct {
	engine.Identity
	since, due time.Time
}

const lostMax, lostFor = 1024, 24 * time.Hour

func (v *view) noteLost(id engine.Identity) {
	v.lost = append(v.lost[max(0, len(v.lost)+1-lostMax):], lostMember{id, time.Now(), time.Now()})
}

func (v *view) noteFound(name string) {
	v.lost = slices.DeleteFunc(v.lost, func(l lostMember) bool { return l.Name == name })
}

// isOurTurn lets about three members of a large cluster join each target.
func (v *view) isOurTurn(targets int) bool { return rand.IntN(len(v.live)+1) <= 3*targets }

// nextLost prefers recent failures, and waits a tenth of a failure's age between its tries, so that the hosts of
// earlier rollouts do not delay the end of a partition.
func (v *view) nextLost() (lostMember, bool) {
	v.Lock()
	defer v.Unlock()
	v.lost = slices.DeleteFunc(v.lost, func(l lostMember) bool { return time.Since(l.since) > lostFor })
	isOurTurn := v.isOurTurn(len(v.lost))
	for i := len(v.lost) - 1; isOurTurn && i >= 0; i-- {
		if l := &v.lost[i]; time.Since(l.due) >= 0 {
			l.due = time.Now().Add(time.Since(l.since) / 10)
			return *l, true
		}
	}
	return lostMember{}, false
}

func (m *Memberlist) reconnectInterval() time.Duration {
	return 5 * max(time.Duration(m.settings.Numbers["probe_interval"]), 200*time.Millisecond)
}

// reconnect asks Config.Alive first, because a sync would exchange states also with a member that it refuses.
func (m *Memberlist) reconnect() {
	if lost, isDue := m.view.nextLost(); isDue && m.askAlive(lost.Identity) {
		m.rejoin(unmapped(lost.Addr), lost.Name)
	}
}

// rejoin expects the name, because the address may belong to a member of another cluster by now.
func (m *Memberlist) rejoin(addr netip.AddrPort, name string) {
	select {
	case m.joining <- struct{}{}:
		m.beginJoin(addr, name, nil, make(chan error, 1))
	default: // a later try or a periodic sync makes up for it
	}
}
