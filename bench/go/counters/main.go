// The process in Go that counters.py times: a member of bruit, or a client of Redis. It takes that file's orders.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"bruit/golang/bruit"

	"github.com/redis/go-redis/v9"
)

const slice = 10 * time.Millisecond

var ctx = context.Background()

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func open(system, name, seed string) (add, get func(string) int64) {
	if system == "Redis" {
		client := redis.NewClient(&redis.Options{Addr: seed, ReadTimeout: time.Minute})
		must(client.Ping(ctx).Result())
		return func(name string) int64 { return must(client.Incr(ctx, name).Result()) },
			func(name string) int64 { count, _ := client.Get(ctx, name).Int64(); return count }
	}
	config := bruit.Config{Name: name, Bind: seed, KVMemory: 512 << 20, Logger: slog.New(slog.DiscardHandler)}
	if name != "0" {
		config.Bind, config.Seeds = "127.0.0.1:0", []string{seed}
	}
	member := must(bruit.Start(ctx, config))
	must(0, member.WaitSynced(ctx))
	return func(name string) int64 { return must(member.AddCounter(name, 1, time.Hour)).Count },
		func(name string) int64 { return must(member.GetCounter(ctx, name)).Count }
}

func main() {
	add, get := open(os.Args[1], os.Args[2], os.Args[3])
	names := make([]string, 100_000)
	for i := range names {
		names[i] = fmt.Sprint("views/", i)
	}
	fmt.Println(0)
	for {
		var word string
		var count, counters, rate int
		if _, err := fmt.Scan(&word, &count, &counters, &rate); err != nil {
			return
		}
		operation, step, began := add, count, time.Now()
		if word == "get" {
			operation = get
		}
		if rate > 0 {
			step = max(1, rate/int(time.Second/slice))
		}
		var sum int64
		for done := 0; done < count; done += step {
			for i := done; i < min(done+step, count); i++ {
				sum += operation(names[i*7919%counters])
			}
			if rate > 0 {
				time.Sleep(time.Until(began.Add(time.Duration(done+step) * time.Second / time.Duration(rate))))
			}
		}
		fmt.Println(sum)
	}
}
