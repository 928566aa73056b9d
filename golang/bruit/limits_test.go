package bruit_test

import (
	"errors"
	"fmt"
	"strings"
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

func TestTheDoubtOfAMinorityEndsAfterCutOffTimeout(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Watching: bruit.WatchOff, ProbeInterval: 200 * time.Millisecond,
		ProbeTimeout: 100 * time.Millisecond, CutOffTimeout: 2 * time.Second}, "a", "b", "c")
	members[1].Close()
	members[2].Close()
	eventually(ctx, t, "the doubt", func() bool { return must(members[0].Reach()).CutOff })
	eventually(ctx, t, "its end", func() bool { return !must(members[0].Reach()).CutOff })
}

func TestACrashedMemberGoesAfterOwnerGraceAndReconnectTimeout(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{OwnerGrace: -1, ReconnectTimeout: time.Second}, "a", "b", "c")
	a, c := members[0], members[2]
	expect(t, c.Put(ctx, "online/c", nil, &bruit.WriteOptions{Owned: true, Ack: 3}), nil)
	c.Close()
	nextChange(ctx, t, a, "c", bruit.Failed)
	failedAt := time.Now()
	eventually(ctx, t, "the end of the key", func() bool {
		return errors.Is(errorOf(a.Get(ctx, "online/c")), bruit.ErrNotFound)
	})
	expect(t, time.Since(failedAt) < 25*time.Second, true)
	nextChange(ctx, t, a, "c", bruit.Reaped)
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
	expect(t, seed.Put(ctx, "large", make([]byte, 100_000), atOnce), nil)
	expectError(t, errorOf(keys.Next(ctx)), bruit.ErrFull, "raise Config.KVMemory")
	expect(t, len(must(small.Lookup(ctx, "web"))), 1) // a key that does not fit hides no instance
	for n := 0; n < 40; n++ {
		expect(t, seed.Register(ctx, bruit.Service{Name: "db", ID: fmt.Sprint(n), Meta: map[string]string{
			"a": strings.Repeat("x", 500), "b": strings.Repeat("x", 500), "c": strings.Repeat("x", 500),
			"d": strings.Repeat("x", 500)}}), nil)
	}
	for _, err := range []error{errorOf(services.Next(ctx)),
		errorOf(small.Lookup(ctx, "web")), errorOf(small.Instances(ctx, "web"))} {
		expectError(t, err, bruit.ErrFull, "raise Config.KVMemory")
	}
	expect(t, seed.Delete(ctx, "large", nil), nil)
	for n := 0; n < 40; n++ {
		expect(t, seed.Deregister(ctx, fmt.Sprint(n)), nil)
	}
	expect(t, len(must(services.Next(ctx))), 1)
	expect(t, must(keys.Next(ctx)).All, true)
}
