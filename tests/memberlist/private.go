//go:build ignore

// Many tests of memberlist use a private name only for convenience, such as m.config for the port that Create chose.
// This file provides those names on top of the exported API, so that these tests compile too.
package memberlist

import library "github.com/hashicorp/memberlist"

type Memberlist struct {
	*library.Memberlist
	config *Config
}

func Create(config *Config) (*Memberlist, error) {
	m, err := library.Create(config)
	if err != nil {
		return nil, err
	}
	return &Memberlist{m, config}, nil
}

func (m *Memberlist) estNumNodes() int { return m.NumMembers() }

// The first bytes of messages on the wire.
type messageType uint8
type encryptionVersion uint8

const pingMsg, errMsg, hasLabelMsg messageType = 0, 13, 244
const maxEncryptionVersion encryptionVersion = 1

// The tests of the queue fill it with these.
type memberlistBroadcast struct {
	name     string
	message  []byte
	finished chan struct{}
}

func (b *memberlistBroadcast) Name() string               { return b.name }
func (b *memberlistBroadcast) Message() []byte            { return b.message }
func (b *memberlistBroadcast) Invalidates(Broadcast) bool { panic("the name decides") }

func (b *memberlistBroadcast) Finished() {
	if len(b.finished) < cap(b.finished) {
		b.finished <- struct{}{}
	}
}
