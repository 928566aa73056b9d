package released_test

import (
	"net/netip"
	"time"

	"bruit"
)

// The names and types of release 0.2. The tests do not compile without them.
var (
	_ func(bruit.Config) (*bruit.Member, error) = bruit.Start

	_ interface {
		Leave(time.Duration) error
		Close()
		Addr() string
		Events() <-chan bruit.Event
		Dropped() uint64
		Join(string, time.Duration) error
		Wait(int, time.Duration) error
		Members() ([]bruit.Peer, error)
		Send(string, []byte) error
		Query(string, []byte, time.Duration) (map[string][]byte, error)
		Put(string, []byte, uint32, time.Duration) error
		Delete(string, uint32, time.Duration) error
		Get(string) ([]byte, error)
	} = (*bruit.Member)(nil)

	_ interface{ Respond([]byte) error } = bruit.Query{}

	_ = bruit.Config{Name: "", Bind: "", Tags: map[string]string{}, Key: []byte{}, Backlog: int(0)}
	_ = []bruit.Change{bruit.Joined, bruit.Left, bruit.Failed, bruit.Updated, bruit.Reaped}
	_ = []bruit.Error{bruit.ErrInvalid, bruit.ErrClosed, bruit.ErrNotFound, bruit.ErrTooBig, bruit.ErrTimeout}
	_ = []bruit.Event{
		bruit.MemberEvent{
			Change: bruit.Joined,
			Member: bruit.Peer{Name: "", Addr: netip.AddrPort{}, Tags: map[string]string{}},
		},
		bruit.UserEvent{Name: "", Payload: []byte{}},
		bruit.Query{Name: "", Payload: []byte{}, Source: ""},
		bruit.NameLost{},
	}
)
