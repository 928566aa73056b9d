package bruit_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"bruit/golang/bruit"
)

const bind = "127.63.0.2:0"

var (
	key   = []byte("0123456789abcdef")
	quiet = slog.New(slog.NewTextHandler(io.Discard, nil))
)

// begin returns a context whose deadline only ends a test that hangs.
func begin(t *testing.T) context.Context {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// soon returns a context for a call that must wait.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

// atOnce makes a write that waits for no other member, so that a flush or a stop has to deliver it.
var atOnce = &bruit.WriteOptions{Ack: 1}

func expect(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func expectError(t *testing.T, err, kind error, words string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want %q with %q", err, kind, words)
	}
}

// must fails the test with a panic, because a function cannot take t beside the two results of a call.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

// start labels the member with the test's name, because a port may go to another test when its member has ended.
func start(t *testing.T, config bruit.Config) *bruit.Member {
	t.Helper()
	if config.Bind == "" {
		config.Bind = bind
	}
	if config.Logger == nil {
		config.Logger = quiet
	}
	config.Label += t.Name()
	member, err := bruit.Start(context.Background(), config)
	expect(t, err, nil)
	t.Cleanup(member.Close)
	return member
}

// cluster starts members that know each other.
func cluster(ctx context.Context, t *testing.T, config bruit.Config, names ...string) []*bruit.Member {
	t.Helper()
	var members []*bruit.Member
	for _, config.Name = range names {
		member := start(t, config)
		for _, other := range members {
			expect(t, member.Join(ctx, other.Addr().String()), nil)
		}
		members = append(members, member)
	}
	for _, member := range members {
		expect(t, member.WaitMembers(ctx, len(names)), nil)
	}
	return members
}

func pair(ctx context.Context, t *testing.T) (a, b *bruit.Member) {
	members := cluster(ctx, t, bruit.Config{Keys: [][]byte{key}}, "a", "b")
	return members[0], members[1]
}

// next returns the next event of type T.
func next[T bruit.Event](ctx context.Context, t *testing.T, member *bruit.Member) T {
	t.Helper()
	for {
		select {
		case event := <-member.Events():
			if wanted, ok := event.(T); ok {
				return wanted
			}
		case <-ctx.Done():
			t.Fatalf("%s got no %T", member.Name(), *new(T))
		}
	}
}

func nextChange(ctx context.Context, t *testing.T, member *bruit.Member, name string, change bruit.Change) bruit.Peer {
	t.Helper()
	for {
		if event := next[bruit.MemberEvent](ctx, t, member); event.Member.Name == name && event.Change == change {
			return event.Member
		}
	}
}

func eventually(ctx context.Context, t *testing.T, what string, holds func() bool) {
	t.Helper()
	for !holds() {
		if ctx.Err() != nil {
			t.Fatalf("never: %s", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// mute returns the address of a listener that never answers.
func mute(t *testing.T) string {
	listener := must(net.Listen("tcp", bind))
	t.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}
