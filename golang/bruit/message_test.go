package bruit_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"bruit/golang/bruit"
)

// large is more than the kernel takes in one write.
var large = bytes.Repeat([]byte("0123456789abcde"), 8<<20/15)

func TestARequestGetsItsAnswerOrItsError(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Inbox: true, Keys: [][]byte{key}}, "a", "b")
	a, b := members[0], members[1]
	go func() {
		for message, err := b.Receive(ctx); err == nil; message, err = b.Receive(ctx) {
			if len(message.Payload) > 0 { // the sender notices a failure
				_ = message.Respond(ctx, message.Payload)
			} else {
				_ = message.Fail(ctx, errors.New("nothing from "+message.From))
			}
		}
	}()
	echoes := make(chan bool)
	for i := 0; i < 3; i++ { // the third one waits for room
		go func() { echoes <- bytes.Equal(must(a.Request(ctx, "b", large)), large) }()
	}
	expect(t, []bool{<-echoes, <-echoes, <-echoes}, []bool{true, true, true})
	expectError(t, errorOf(a.Request(ctx, "b", nil)), bruit.ErrRemote, `"nothing from a"`)
	expect(t, a.SendTo(ctx, "b", []byte("hello")), nil)
	expectError(t, b.SendTo(soon(t), "a", nil), bruit.ErrTimeout, "may have arrived")
	expectError(t, a.SendTo(ctx, "c", nil), bruit.ErrUnreachable, "bruit: send to c: no live member")
}

func TestAMemberWithoutAnInboxRefuses(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expectError(t, a.SendTo(ctx, "b", nil), bruit.ErrRefused, "Config.Inbox")
	expectError(t, errorOf(b.Receive(ctx)), bruit.ErrInvalid, "Config.Inbox")
}

func TestASubscriptionGetsMessagesInOrderOrAGap(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Validators: bruit.Validators{
		"":          func(bruit.TopicMessage) bruit.Verdict { return bruit.Accept },
		"chat/spam": func(bruit.TopicMessage) bruit.Verdict { return bruit.Ignore },
	}}, "a", "b")
	a, b := members[0], members[1]
	chat := b.Subscribe("chat/")
	expect(t, a.Publish(ctx, "other", nil), nil)
	for i := 0; i < 100; i++ {
		expect(t, a.Publish(ctx, "chat/room", []byte(fmt.Sprint(i))), nil)
	}
	for i := 0; i < 100; i++ {
		expect(t, string(must(chat.Next(ctx)).Payload), fmt.Sprint(i))
	}
	expect(t, a.Publish(ctx, "chat/spam", nil), nil)
	var gap *bruit.Gap
	expect(t, errors.As(errorOf(chat.Next(ctx)), &gap), true)
	expect(t, *gap, bruit.Gap{Reason: "ignored", Topic: "chat/spam", Publisher: "a", Lost: 1})
	for i := 0; i < 2; i++ { // the second one waits for the first
		expect(t, a.Publish(ctx, "chat/file", large), nil)
	}
	expect(t, bytes.Equal(must(chat.Next(ctx)).Payload, large), true)
	expect(t, must(b.Replay("chat/room").Next(ctx)).Number, uint64(1))
	expect(t, len(must(a.Topics())), 4)
	expectError(t, a.Publish(ctx, "", nil), bruit.ErrInvalid, "name")
}

func TestAMemberlistClusterCarriesBareBytes(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Memberlist: true, Inbox: true, Meta: []byte("web"), State: []byte("v1")},
		"a", "b")
	a, b := members[0], members[1]
	expect(t, next[bruit.RemoteState](ctx, t, a), bruit.RemoteState{State: []byte("v1"), Join: true})
	expect(t, b.SetMeta(ctx, []byte("db")), nil)
	peer := nextChange(ctx, t, a, "b", bruit.Updated)
	expect(t, []any{string(peer.Meta), len(peer.Tags)}, []any{"db", 0})
	expect(t, b.Broadcast(ctx, []byte("news")), nil)
	expect(t, string(must(a.Receive(ctx)).Payload), "news")
	expectError(t, b.Put(ctx, "k", nil, nil), bruit.ErrUnsupported, "Config.Memberlist")
	expect(t, b.Leave(ctx), nil)
	nextChange(ctx, t, a, "b", bruit.Left)
}

func TestABroadcastReplacesTheWaitingOneOfItsName(t *testing.T) {
	ctx, config := begin(t), bruit.Config{Memberlist: true, Inbox: true}
	a, b := cluster(ctx, t, config, "a")[0], cluster(ctx, t, config, "b")[0]
	expect(t, b.BroadcastNamed(ctx, "color", []byte("outdated")), nil)
	expect(t, b.BroadcastNamed(ctx, "color", []byte("red")), nil)
	expect(t, b.Join(ctx, a.Addr().String()), nil)
	expect(t, string(must(a.Receive(ctx)).Payload), "red")
}

// As in memberlist, the program is asked for its state, and has merged that of the seed when Join returns.
func TestAJoinReturnsWithTheSeedsStateMerged(t *testing.T) {
	ctx := begin(t)
	var own, merged atomic.Value
	own.Store("at the start")
	seed := start(t, bruit.Config{Name: "seed", Memberlist: true, State: []byte("of the seed")})
	member := start(t, bruit.Config{Name: "member", Memberlist: true,
		LocalState: func() []byte { return []byte(own.Load().(string)) },
		MergeState: func(remote bruit.RemoteState) {
			time.Sleep(50 * time.Millisecond)
			merged.Store(string(remote.State))
		}})
	own.Store("at the join")
	expect(t, member.Join(ctx, seed.Addr().String()), nil)
	expect(t, merged.Load(), "of the seed")
	expect(t, string(next[bruit.RemoteState](ctx, t, seed).State), "at the join")
	own.Store("when another one joins")
	eventually(ctx, t, "the newer state", func() bool {
		expect(t, seed.Join(ctx, member.Addr().String()), nil)
		return string(next[bruit.RemoteState](ctx, t, seed).State) == "when another one joins"
	})
}

// Waiting subscriptions are found by their name. The small memory makes the messages of others leave the log meanwhile.
func TestAWaitingSubscriptionGetsExactlyItsTopics(t *testing.T) {
	ctx := begin(t)
	member := start(t, bruit.Config{Name: "a", TopicMemory: 64 << 10})
	topics := make(chan string)
	for name, isExact := range map[string]bool{"room/1": true, "room/2": false, "room/23": true} {
		go func(name string, s *bruit.Subscription) {
			for message, err := s.Next(ctx); err == nil; message, err = s.Next(ctx) {
				topics <- name + " has " + message.Topic
			}
		}(name, member.SubscribeWith(name, bruit.SubscribeOptions{Exact: isExact}))
	}
	for i := 0; i < 200; i++ {
		expect(t, member.Publish(ctx, "room/12", make([]byte, 1000)), nil)
	}
	for _, topic := range []string{"room/1", "room/21", "room/1"} {
		expect(t, member.Publish(ctx, topic, nil), nil)
		expect(t, <-topics, topic[:6]+" has "+topic)
	}
}

// The first burst needs a link and a session, and the second only a neighbour's request.
func TestMessagesOnANewTopicLeaveBeforeAClose(t *testing.T) {
	ctx := begin(t)
	for bursts := [][]string{{"prices"}, {"status", "prices"}}; len(bursts) > 0; expect(t, ctx.Err(), nil) {
		// With link monitoring, the reader could declare the crash and close its link before it has read the bytes.
		members := cluster(ctx, t, bruit.Config{Keys: [][]byte{key}, Watching: bruit.WatchOff}, "a", "b")
		job, prices := members[0], members[1].Subscribe("prices")
		began := time.Now()
		for _, topic := range bursts[0] {
			for range 20 {
				expect(t, job.Publish(ctx, topic, []byte("result")), nil)
			}
		}
		job.Close()
		if time.Since(began) > 800*time.Millisecond {
			continue // this process was paused, and Publish waits for less than a second
		}
		for range 20 {
			expect(t, string(must(prices.Next(ctx)).Payload), "result")
		}
		bursts = bursts[1:]
	}
}
