package bruit_test

import (
	"fmt"
	"testing"
	"time"

	"bruit/golang/bruit"
)

func TestEachLimitThatAnErrorNamesCanBeRaised(t *testing.T) {
	ctx := begin(t)
	low := start(t, bruit.Config{Name: "low", KVMemory: 64 << 10, TopicFeeds: 1})
	high := start(t, bruit.Config{Name: "high", QuerySize: 1300, ResponseSize: 1300})
	expectError(t, low.Put(ctx, "k", make([]byte, 70_000), nil), bruit.ErrFull, "raise Config.KVMemory")
	expect(t, low.Publish(ctx, "a", nil), nil)
	expectError(t, low.Publish(ctx, "b", nil), bruit.ErrBusy, "raise Config.TopicFeeds")
	payload, options := make([]byte, 1100), &bruit.QueryOptions{Timeout: time.Minute}
	expectError(t, errorOf(low.Query(ctx, "q", payload, options)), bruit.ErrTooBig, "raise Config.QuerySize")
	go low.Query(ctx, "q", nil, options)
	expectError(t, next[bruit.Query](ctx, t, low).Respond(ctx, payload), bruit.ErrTooBig, "raise Config.ResponseSize")
	go high.Query(ctx, "q", payload, options)
	expect(t, next[bruit.Query](ctx, t, high).Respond(ctx, payload), nil)
	expectError(t, errorOf(bruit.Start(ctx, bruit.Config{Bind: bind, TopicKeep: -1})), bruit.ErrInvalid, "Config.TopicKeep")
}

func TestAMemberThatCannotHoldTheStoreSaysSo(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	for i := 0; i < 3; i++ {
		expect(t, seed.Put(ctx, fmt.Sprint("k", i), make([]byte, 60_000), nil), nil)
	}
	small := start(t, bruit.Config{Name: "small", KVMemory: 64 << 10, Seeds: []string{seed.Addr().String()}})
	for _, err := range []error{small.WaitSynced(ctx), errorOf(small.Get(ctx, "other")), errorOf(small.List(ctx, "")),
		errorOf(small.Lookup(ctx, "web")), errorOf(small.Watch("").Next(ctx))} {
		expectError(t, err, bruit.ErrFull, "raise Config.KVMemory")
	}
	expect(t, small.Synced(), false)
}

func TestAMemberThatHoldsOnlySomeInstancesSaysSo(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	small := start(t, bruit.Config{Name: "small", KVMemory: 64 << 10, Seeds: []string{seed.Addr().String()}})
	expect(t, small.Register(ctx, bruit.Service{Name: "web"}), nil)
	services, keys := small.WatchService("web"), small.Watch("")
	expect(t, len(must(services.Next(ctx))), 1)
	expect(t, must(keys.Next(ctx)).All, true)
	expect(t, seed.Put(ctx, "large", make([]byte, 100_000), nil), nil)
	for _, err := range []error{errorOf(services.Next(ctx)), errorOf(keys.Next(ctx)),
		errorOf(small.Lookup(ctx, "web")), errorOf(small.Instances(ctx, "web"))} {
		expectError(t, err, bruit.ErrFull, "raise Config.KVMemory")
	}
	expect(t, seed.Delete(ctx, "large", nil), nil)
	expect(t, len(must(services.Next(ctx))), 1)
	expect(t, must(keys.Next(ctx)).All, true)
}
