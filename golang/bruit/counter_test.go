package bruit_test

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"bruit/golang/bruit"
)

func TestCountersSumAllAddsUntilAReset(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expect(t, must(a.GetCounter(ctx, "views")), bruit.Counter{Name: "views"})
	var adders sync.WaitGroup
	for _, member := range []*bruit.Member{a, a, b, b} {
		adders.Go(func() {
			for range 1000 {
				must(member.AddCounter("views", 3, time.Hour))
				must(member.AddCounter("views", -1, time.Hour))
			}
		})
	}
	adders.Wait()
	for _, member := range []*bruit.Member{a, b} {
		eventually(ctx, t, "all adds arrive", func() bool { return must(member.GetCounter(ctx, "views")).Count == 8000 })
	}
	must(a.AddCounter("other", 1, time.Hour))
	must(a.AddCounter("unsent", 1, time.Hour))
	listed := must(a.ListCounters(ctx, "v"))
	expect(t, []any{len(listed), listed[0].Name, listed[0].Count, listed[0].TTL > 50*time.Minute},
		[]any{1, "views", int64(8000), true})
	expect(t, len(must(a.ListCounters(ctx, ""))), 3)
	expect(t, len(must(a.List(ctx, ""))), 0)

	expect(t, a.ResetCounter(ctx, "views", nil), nil)
	expect(t, must(b.AddCounter("views", 1, time.Hour)).Count, int64(1))
	expect(t, a.ResetCounter(ctx, "none", nil), nil)
}

func TestLeaveIncludesTheLastAdds(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	for i := range 1000 {
		must(a.AddCounter(fmt.Sprint(i%200), 1, time.Hour))
	}
	expect(t, a.Leave(ctx), nil)
	var sum int64
	for _, counter := range must(b.ListCounters(ctx, "")) {
		sum += counter.Count
	}
	expect(t, sum, int64(1000))
	expectError(t, errorOf(a.AddCounter("views", 1, time.Hour)), bruit.ErrClosed, "add to counter")
}

func TestAnAddDoesNotWaitForTheSeedsButAReadDoes(t *testing.T) {
	begin(t)
	member := start(t, bruit.Config{Name: "a", Seeds: []string{mute(t)}})
	expect(t, must(member.AddCounter("views", 2, time.Hour)).Count, int64(2))
	expectError(t, errorOf(member.GetCounter(soon(t), "views")), bruit.ErrTimeout, "cluster's state")
	expectError(t, errorOf(member.ListCounters(soon(t), "")), bruit.ErrTimeout, "cluster's state")
	expect(t, member.ResetCounter(soon(t), "views", nil) != nil, true)
	expect(t, must(member.AddCounter("views", 0, time.Hour)).Count, int64(2))
}

func TestWrongCallsOnCountersSayWhy(t *testing.T) {
	ctx := begin(t)
	member := start(t, bruit.Config{Name: "a", KVMemory: 64 << 10})
	must(member.AddCounter("highest", math.MaxInt64, time.Hour))
	expectError(t, errorOf(member.AddCounter("highest", 1, time.Hour)), bruit.ErrTooBig, "64-bit")
	expectError(t, errorOf(member.AddCounter("", 1, time.Hour)), bruit.ErrInvalid, "1 to 400 bytes")
	expectError(t, errorOf(member.AddCounter("a", 1, -time.Hour)), bruit.ErrInvalid, "1 ms to 5 years")
	expectError(t, errorOf(member.GetCounter(ctx, strings.Repeat("a", 401))), bruit.ErrInvalid, "1 to 400 bytes")
	expectError(t, member.ResetCounter(ctx, "a\x00", nil), bruit.ErrInvalid, "zero byte")
	expectError(t, member.ResetCounter(ctx, "a", &bruit.WriteOptions{Owned: true}), bruit.ErrInvalid, "only the options")
	var err error
	for i := 0; err == nil && i < 10_000; i++ {
		_, err = member.AddCounter(fmt.Sprint(i), 1, time.Hour)
	}
	expectError(t, err, bruit.ErrFull, "raise Config.KVMemory")
	expect(t, member.Put(ctx, "key", make([]byte, 32<<10), nil), nil)
	plain := start(t, bruit.Config{Name: "plain", Memberlist: true})
	expectError(t, errorOf(plain.AddCounter("a", 1, time.Hour)), bruit.ErrUnsupported, "Config.Memberlist")
}
