// Package bruit has the functions of release 0.2, which take timeouts, for the programs that use them.
// New programs import "bruit/golang/bruit", which takes contexts and has all features.
package bruit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"bruit/golang/bruit"
)

// Error is a code of <bruit/error.h>. Compare errors with errors.Is.
type Error = bruit.Code

// The errors that programs usually handle.
const (
	ErrInvalid  = bruit.ErrInvalid
	ErrClosed   = bruit.ErrClosed
	ErrNotFound = bruit.ErrNotFound
	ErrTooBig   = bruit.ErrTooBig
	ErrTimeout  = bruit.ErrTimeout
)

// codeOf drops the explanation, because programs compare these errors with ==.
func codeOf(err error) error {
	var explained *bruit.Error
	if errors.As(err, &explained) {
		return explained.Code
	}
	return err
}

// Peer is a member of the cluster as we saw it at one moment.
type Peer struct {
	Name string
	Addr netip.AddrPort
	Tags map[string]string
}

// Event is a MemberEvent, UserEvent, Query or NameLost.
type Event interface{ isEvent() }

// Change says what happened to a member.
type Change = bruit.Change

// The changes. Updated means new tags, and Reaped that a member that failed or left is forgotten.
const (
	Joined  = bruit.Joined
	Left    = bruit.Left
	Failed  = bruit.Failed
	Updated = bruit.Updated
	Reaped  = bruit.Reaped
)

// MemberEvent reports a change of a member, which may be us.
type MemberEvent struct {
	Change Change
	Member Peer
}

// UserEvent is an event that some member has sent.
type UserEvent struct {
	Name    string
	Payload []byte
}

// Query is a question of the member Source.
type Query struct {
	Name    string
	Payload []byte
	Source  string
	query   bruit.Query
}

// NameLost means that another member keeps our name. Call CloseForRestart, which reports what stays behind.
type NameLost struct{}

func (MemberEvent) isEvent() {}
func (UserEvent) isEvent()   {}
func (Query) isEvent()       {}
func (NameLost) isEvent()    {}

// Respond sends the one response. It returns ErrTimeout after the query's deadline.
func (q Query) Respond(payload []byte) error {
	return codeOf(q.query.Respond(context.Background(), payload))
}

// Config describes a member. Its zero value is usable.
type Config struct {
	Name    string // unique in the cluster; by default the host's name
	Bind    string // "host" or "host:port"; by default 0.0.0.0:7946. Port 0 takes a free one
	Tags    map[string]string
	Key     []byte // 16, 24 or 32 bytes; nil: no encryption
	Backlog int    // the capacity of Events; by default 4,096

	Datacenter    string        // members that were given different ones refuse each other; "": joins any
	RetryInterval time.Duration // between lookups of the addresses of Join; by default 30 s. Negative: none
	TrustSeeds    bool          // Join takes "file://PATH" and "exec://COMMAND"; no stranger may choose an address

	// EventSize limits the events that we send: name, payload and up to 40 bytes of encoding.
	// By default 512, as in Serf; at most 9,216.
	EventSize int
}

// Member is one member of a cluster. Goroutines may share it.
type Member struct {
	member    *bruit.Member
	events    chan Event
	forwarded chan struct{} // closed after events
	dropped   atomic.Uint64
}

// Start opens the sockets. End the member with Leave or Close.
func Start(config Config) (*Member, error) {
	for key, value := range config.Tags {
		if strings.Contains(key, "=") || strings.ContainsRune(key+value, 0) {
			return nil, &bruit.Error{Op: "start", Code: ErrInvalid,
				Why: fmt.Sprintf("the tag %q contains a zero byte, or its name contains '='", key)}
		}
	}
	if config.Backlog <= 0 {
		config.Backlog = 4096
	}
	settings := bruit.Config{Name: config.Name, Bind: config.Bind, Tags: config.Tags, Backlog: max(config.Backlog, 4096),
		Datacenter: config.Datacenter, RetryInterval: config.RetryInterval, TrustSeeds: config.TrustSeeds,
		EventSize: config.EventSize,
		Logger:    slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelError + 1}))}
	if config.Key != nil {
		settings.Keys = [][]byte{config.Key}
	}
	member, err := bruit.Start(context.Background(), settings)
	if err != nil {
		return nil, err
	}
	m := &Member{member: member, events: make(chan Event, config.Backlog), forwarded: make(chan struct{})}
	go m.forward()
	return m, nil
}

func (m *Member) forward() {
	defer close(m.forwarded)
	defer close(m.events)
	for event := range m.member.Events() {
		if known := convert(event); known != nil {
			select {
			case m.events <- known:
			default:
				m.dropped.Add(1)
			}
		}
	}
}

func convert(event bruit.Event) Event {
	switch event := event.(type) {
	case bruit.MemberEvent:
		return MemberEvent{event.Change, Peer{event.Member.Name, event.Member.Addr, event.Member.Tags}}
	case bruit.UserEvent:
		return UserEvent{event.Name, event.Payload}
	case bruit.Query:
		return Query{event.Name, event.Payload, event.Source, event}
	case bruit.NameLost:
		return NameLost{}
	}
	return nil
}

// within gives even a timeout of 0 the time to begin its call.
func within(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), max(timeout, 10*time.Millisecond))
}

// Leave tells the cluster that we leave, within twice the timeout, and closes. Waiting calls return ErrClosed.
// A later Leave waits for the first.
func (m *Member) Leave(timeout time.Duration) error {
	ctx, cancel := within(2 * min(timeout, 24*time.Hour))
	defer cancel()
	err := m.member.Leave(ctx)
	if !errors.Is(err, bruit.ErrBusy) { // Close would abort the first Leave
		m.Close()
	}
	return codeOf(err)
}

// Close stops the member. The others then detect a failure.
func (m *Member) Close() {
	m.member.Close()
	<-m.forwarded
}

// Addr returns the bound address as "ip:port".
func (m *Member) Addr() string { return m.member.Bound().String() }

// Events returns the channel of events, which closes with the member. A full channel drops events.
func (m *Member) Events() <-chan Event { return m.events }

// Dropped returns the number of events that found the channel full.
func (m *Member) Dropped() uint64 { return m.dropped.Load() + m.member.Stats().MissedEvents }

// Join tries to join through "host", "host:port" or "srv://NAME" until the timeout. After a success the address stays
// a seed: it is looked up again until the member leaves. A join that reaches only this member succeeds; see Alone.
// Within the timeout, Join also waits until this member has the replicated state.
func (m *Member) Join(address string, timeout time.Duration) error {
	ctx, cancel := within(timeout)
	defer cancel()
	var last *bruit.Error
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := m.member.Join(ctx, address)
		if err == nil {
			_ = m.member.WaitSynced(ctx) // the join has succeeded in any case
			return nil
		}
		if errors.Is(err, ErrInvalid) || errors.Is(err, ErrClosed) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			errors.As(err, &last)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return &bruit.Error{Op: "join", Code: ErrTimeout, Why: last.Why}
		}
	}
}

// Alone reports whether no other member is live.
func (m *Member) Alone() bool { return m.member.WaitMembers(ended, 2) != nil }

// ended makes a call return in place of waiting.
var ended = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// Wait returns when at least count members are live, including us.
func (m *Member) Wait(count int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return codeOf(m.member.WaitMembers(ctx, count))
}

// Members returns the live members by name, including us.
func (m *Member) Members() (peers []Peer, err error) {
	members, err := m.member.Members()
	for _, member := range members {
		peers = append(peers, Peer{member.Name, member.Addr, member.Tags})
	}
	return peers, codeOf(err)
}

// Send sends a UserEvent to all members, including us. Name and payload may have 472 bytes together, or more with
// Config.EventSize. A caller that is faster than gossip waits for its turn.
func (m *Member) Send(name string, payload []byte) error {
	ctx, cancel := within(time.Minute)
	defer cancel()
	err := m.member.Send(ctx, name, payload)
	if errors.Is(err, ErrTooBig) {
		return err
	}
	return codeOf(err)
}

// Query asks all members, including us. It returns the responses by member when all have come, or after the timeout.
func (m *Member) Query(name string, payload []byte, timeout time.Duration) (map[string][]byte, error) {
	result, err := m.member.Query(context.Background(), name, payload, &bruit.QueryOptions{Timeout: max(timeout, 1)})
	return result.Responses, codeOf(err)
}

// Put writes a key, and waits until ack members hold the write, including us. After ErrTimeout it still spreads.
func (m *Member) Put(key string, value []byte, ack uint32, timeout time.Duration) error {
	options := &bruit.WriteOptions{Ack: int(ack), AckTimeout: max(timeout, 1)}
	return codeOf(m.member.Put(context.Background(), key, value, options))
}

// Delete deletes a key and waits as Put does, or returns ErrNotFound.
func (m *Member) Delete(key string, ack uint32, timeout time.Duration) error {
	if _, err := m.Get(key); err != nil {
		return err
	}
	options := &bruit.WriteOptions{Ack: int(ack), AckTimeout: max(timeout, 1)}
	return codeOf(m.member.Delete(context.Background(), key, options))
}

// Get returns the value in our copy of the state, or ErrNotFound.
func (m *Member) Get(key string) ([]byte, error) {
	entry, err := m.member.Get(ended, key)
	if errors.Is(err, context.Canceled) {
		return nil, ErrNotFound
	}
	return entry.Value, codeOf(err)
}
