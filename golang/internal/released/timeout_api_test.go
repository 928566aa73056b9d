// Tests of the package "bruit" of release 0.2. tests/go/run.sh also runs this file in modules outside the checkout.

package released_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"bruit"
)

const (
	bind     = "127.63.0.1:0"
	patience = time.Minute // only ends a test that hangs
)

func expect(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func start(t *testing.T, config bruit.Config) *bruit.Member {
	config.Bind, config.Key = bind, make([]byte, 32)
	member, err := bruit.Start(config)
	expect(t, err, nil)
	t.Cleanup(member.Close)
	return member
}

func pair(t *testing.T) (a, b *bruit.Member) {
	a = start(t, bruit.Config{Name: "a"})
	b = start(t, bruit.Config{Name: "b", Tags: map[string]string{"role": "x=y"}})
	expect(t, b.Join(a.Addr(), patience), nil)
	expect(t, a.Wait(2, patience), nil)
	return a, b
}

func TestALongEventIsExplainedOrArrives(t *testing.T) {
	a, _ := pair(t)
	expect(t, a.Send("e", make([]byte, 471)), nil)
	err := a.Send("e", make([]byte, 500))
	expect(t, errors.Is(err, bruit.ErrTooBig), true)
	expect(t, strings.Contains(err.Error(), "keep to 472 bytes, or raise Config.EventSize"), true)
	c := start(t, bruit.Config{Name: "c", EventSize: 9216})
	expect(t, c.Join(a.Addr(), patience), nil)
	expect(t, c.Send("long", make([]byte, 9000)), nil)
	for event := range a.Events() {
		if user, ok := event.(bruit.UserEvent); ok && user.Name == "long" {
			expect(t, len(user.Payload), 9000)
			break
		}
	}
}

func TestEveryEventOfABurstArrives(t *testing.T) {
	a, b := pair(t)
	for i := 0; i < 2000; i++ {
		expect(t, a.Send("e", make([]byte, 400)), nil)
	}
	for count := 0; count < 2000; {
		if _, ok := (<-b.Events()).(bruit.UserEvent); ok {
			count++
		}
	}
}

func TestEventsTellTheLifeOfAMember(t *testing.T) {
	a, b := pair(t)
	peers, err := a.Members()
	expect(t, err, nil)
	expect(t, peers[1].Addr.String(), b.Addr())
	expect(t, peers[1].Tags["role"], "x=y")
	for _, peer := range peers {
		expect(t, <-a.Events(), bruit.MemberEvent{Change: bruit.Joined, Member: peer})
	}
	expect(t, b.Send("deploy", []byte("v2")), nil)
	expect(t, <-a.Events(), bruit.UserEvent{Name: "deploy", Payload: []byte("v2")})
	expect(t, b.Leave(patience), nil)
	expect(t, <-a.Events(), bruit.MemberEvent{Change: bruit.Left, Member: peers[1]})
}

func TestAllMembersRespondToAQuery(t *testing.T) {
	respond := func(member *bruit.Member) {
		for event := range member.Events() {
			if query, ok := event.(bruit.Query); ok {
				_ = query.Respond(append(query.Payload, query.Source...)) // the asker notices a failure
			}
		}
	}
	a, b := pair(t)
	go respond(a)
	go respond(b)
	responses, err := a.Query("echo", []byte("to "), patience)
	expect(t, err, nil)
	expect(t, responses, map[string][]byte{"a": []byte("to a"), "b": []byte("to a")})
}

func TestAnAcknowledgedWriteIsOnTheOtherMember(t *testing.T) {
	a, b := pair(t)
	for _, value := range [][]byte{{}, bytes.Repeat([]byte{0, 1}, 30_000)} {
		expect(t, a.Put("k", value, 2, patience), nil)
		got, _ := b.Get("k")
		expect(t, got, value)
	}
	expect(t, b.Delete("k", 2, patience), nil)
	_, err := a.Get("k")
	expect(t, err, bruit.ErrNotFound)
	expect(t, a.Put("k", nil, 3, time.Millisecond), bruit.ErrTimeout)
}

func TestALeaveEndsWaitsAndAFullChannelDropsEvents(t *testing.T) {
	a := start(t, bruit.Config{Name: "a", Backlog: 1})
	result := make(chan error)
	go func() { result <- a.Wait(2, time.Hour) }()
	expect(t, a.Send("dropped", nil), nil)
	expect(t, a.Leave(patience), nil)
	expect(t, <-result, bruit.ErrClosed)
	expect(t, a.Send("late", nil), bruit.ErrClosed)
	expect(t, a.Dropped(), uint64(2)) // also our own leave
}

func TestAnImpatientLeaveLetsTheFirstFinish(t *testing.T) {
	_, b := pair(t)
	first := make(chan error)
	go func() { first <- b.Leave(patience) }()
	for b.Put("k", nil, 0, patience) == nil {
		time.Sleep(time.Millisecond)
	}
	_ = b.Leave(0) // its result depends on how far the first has come
	expect(t, <-first, nil)
}

func TestAFailedStartExplainsItself(t *testing.T) {
	for words, config := range map[string]bruit.Config{
		"16, 24 or 32": {Bind: bind, Key: []byte{}},
		"port":         {Bind: "127.63.0.1:x"},
		"zero byte":    {Bind: bind, Tags: map[string]string{"a": "\x00"}},
	} {
		if _, err := bruit.Start(config); !errors.Is(err, bruit.ErrInvalid) || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want an error with %q", err, words)
		}
	}
}

func TestAMemberThatReachesOnlyItselfKeepsLooking(t *testing.T) {
	a := start(t, bruit.Config{Name: "a", TrustSeeds: true, RetryInterval: 100 * time.Millisecond})
	b := start(t, bruit.Config{Name: "b"})
	seeds := filepath.Join(t.TempDir(), "seeds")
	expect(t, os.WriteFile(seeds, []byte(a.Addr()), 0o600), nil)
	expect(t, errors.Is(b.Join("file://"+seeds, patience), bruit.ErrInvalid), true)
	expect(t, a.Join("file://"+seeds, patience), nil)
	expect(t, a.Alone(), true)
	expect(t, os.WriteFile(seeds, []byte(b.Addr()), 0o600), nil)
	expect(t, a.Wait(2, patience), nil)
	expect(t, a.Alone(), false)
}

func TestDatacentersRefuseEachOther(t *testing.T) {
	a := start(t, bruit.Config{Name: "a", Datacenter: "prod"})
	b := start(t, bruit.Config{Name: "b", Datacenter: "staging"})
	expect(t, strings.Contains(b.Join(a.Addr(), time.Second).Error(), "does not merge"), true)
}
