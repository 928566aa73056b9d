package bruit

// #include <bruit/bruit.h>
import "C"

// What a memberlist program does in its Delegate.

import (
	"context"
	"fmt"
)

// RemoteState is the state of another member of a memberlist cluster, from a sync. Merge it into yours. It comes only
// to a member that has a state itself; see Config.State.
type RemoteState struct {
	State []byte
	Join  bool // the sync was a join
}

func (RemoteState) isEvent() {}

// SetState replaces the state that syncs carry to the other members of a memberlist cluster, up to 20 MiB.
func (m *Member) SetState(ctx context.Context, state []byte) error {
	return inOp("set state", m.call(ctx, func(C.bruit_time) error { return m.setState(state) }))
}

func (m *Member) setState(state []byte) error {
	return check(C.bruit_delegate_set_state(m.engine, borrow(state)), whys{
		ErrTooBig:   "the state may have 20 MiB",
		ErrNotFound: "only a member with Config.Memberlist has such a state: use Put",
	})
}

// Broadcast gossips a message of up to some 1,300 bytes to a few members of a memberlist cluster. As in memberlist, it
// may arrive several times or never, and reaches a large cluster only if each program broadcasts what is new to it.
// Broadcasts of others come through [Member.Receive].
func (m *Member) Broadcast(ctx context.Context, message []byte) error {
	return m.BroadcastNamed(ctx, "", message)
}

// BroadcastNamed is [Member.Broadcast] for a message that replaces a waiting one with the same name, as
// memberlist's Invalidates does. The name is not sent.
func (m *Member) BroadcastNamed(ctx context.Context, name string, message []byte) error {
	return inOp("broadcast", m.call(ctx, func(now C.bruit_time) error {
		return check(C.bruit_delegate_broadcast(m.engine, borrow(name), borrow(message), now), whys{
			ErrInvalid:  "the message is empty",
			ErrTooBig:   fmt.Sprintf("%d bytes do not fit into a datagram: use SendTo", len(message)),
			ErrFull:     "4,096 broadcasts wait for gossip: try again later",
			ErrNotFound: "only a member with Config.Memberlist broadcasts: use Publish or Send",
		})
	}))
}
