package bruit_test

import (
	"context"
	"testing"

	"bruit/golang/bruit"
)

// waitingContext tells when a call has begun to wait, because only a wait asks for Done.
type waitingContext struct {
	context.Context
	waits chan struct{}
}

func (c waitingContext) Done() <-chan struct{} {
	c.waits <- struct{}{}
	return c.Context.Done()
}

func TestAQuietWatcherSleepsThroughOtherWritesAndDoesNotFallBehind(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a"})
	watcher, counted := a.Watch("quiet/"), waitingContext{ctx, make(chan struct{}, 10000)}
	expect(t, must(watcher.Next(ctx)).All, true)
	result := make(chan bruit.Changes)
	go func() { result <- must(watcher.Next(counted)) }()
	<-counted.waits
	for i := 0; i < 5000; i++ { // more than the engine's log of changes holds
		expect(t, a.Put(ctx, "other", []byte{byte(i)}, nil), nil)
	}
	expect(t, a.Put(ctx, "quiet/key", nil, nil), nil)
	changes := <-result
	expect(t, []any{changes.All, len(changes.Entries), len(counted.waits)}, []any{false, 1, 0})
}

func TestAServiceWatcherSleepsThroughChangesOfOtherServices(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a"})
	watcher, all, counted := a.WatchService("db"), a.WatchService(""), waitingContext{ctx, make(chan struct{}, 1000)}
	expect(t, len(must(watcher.Next(ctx)))+len(must(all.Next(ctx))), 0)
	result := make(chan []bruit.Instance)
	go func() { result <- must(watcher.Next(counted)) }()
	<-counted.waits
	for port := uint16(1); port < 50; port++ {
		expect(t, a.Register(ctx, bruit.Service{Name: "web", Port: port}), nil)
		expect(t, must(all.Next(ctx))[0].Port, port)
	}
	expect(t, a.Register(ctx, bruit.Service{Name: "db"}), nil)
	expect(t, []int{len(<-result), len(counted.waits)}, []int{1, 0})
	expect(t, len(must(a.Lookup(ctx, "db\x00x"))), 0)
}

func TestACallerMayChangeItsCopyOfAPeer(t *testing.T) {
	ctx := begin(t)
	tags := map[string]string{"role": "web", "empty": ""}
	a := start(t, bruit.Config{Name: "a", Tags: tags})
	first, owner := must(a.Members())[0], must(a.OwnersAmong(ctx, "key", 1, tags))[0]
	clear(owner.Meta)
	expect(t, []any{owner.Name, owner.Tags}, []any{"a", tags})
	clear(owner.Tags)
	expect(t, must(a.AllMembers()), []bruit.Peer{first})
	expect(t, len(must(a.OwnersAmong(ctx, "key", 1, map[string]string{"": ""}))), 0)
}
