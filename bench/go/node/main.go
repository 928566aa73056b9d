// The member in Go that matrix.py times, and its peers in Go. rows/lab.py describes the orders that it takes.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"bruit/golang/bruit"

	"github.com/cespare/xxhash/v2"
	"github.com/dgryski/go-rendezvous"
	"github.com/hashicorp/memberlist"
)

type operations map[string]func() int

var (
	ctx          = context.Background()
	filler       = bytes.Repeat([]byte("abcdefghijklmnopqrstuvwxyz"), 40000)
	keys, names  []string
	seed         uint32
	turn, number int
	text         string
)

func done(err error) int {
	if err != nil {
		panic(err)
	}
	return 1
}

func must[T any](result T, err error) T {
	done(err)
	return result
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

func mix(i int) int   { return int(uint32(i)*2654435761 + seed) }
func key() string     { return keys[turn%number] }
func payload() []byte { return filler[turn%26:][:number] }

func draw() int {
	for i := range number {
		keys, names = append(keys, fmt.Sprintf("app/%02d/%08x", i%100, mix(i))), append(names, fmt.Sprint("app", i))
	}
	turn = -1
	return 1
}

func next[T bruit.Event](m *bruit.Member) T {
	for {
		if event, ok := (<-m.Events()).(T); ok {
			return event
		}
	}
}

func keepReading[T any](read func(context.Context) (T, error)) int {
	must(read(ctx))
	go func() {
		for {
			must(read(ctx))
		}
	}()
	return 1
}

func startBruit(name, address string) operations {
	config := bruit.Config{Name: name, Bind: address, DataDir: os.Getenv("NODE_DATA_DIR"),
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
	switch os.Getenv("NODE_MODE") {
	case "memberlist":
		config.Memberlist, config.State = true, []byte{}
	case "validating":
		config.Validators = bruit.Validators{"t": func(bruit.TopicMessage) bruit.Verdict { return bruit.Accept }}
	default:
		config.Inbox, config.KVMemory = true, 512<<20
	}
	if key := os.Getenv("NODE_KEY"); key != "" {
		config.Keys = [][]byte{must(base64.StdEncoding.DecodeString(key))}
	}
	if ca := os.Getenv("NODE_CA"); ca != "" {
		config.TLS = &bruit.TLS{CAFile: ca, CertFile: os.Getenv("NODE_CERT"), KeyFile: os.Getenv("NODE_CERT_KEY"),
			Name: "{name}.bench.example"}
	}
	m := must(bruit.Start(ctx, config))
	var subscription *bruit.Subscription
	var watcher *bruit.Watcher
	var original []bruit.Peer
	var ring *rendezvous.Rendezvous
	subscribe := func() int { subscription = m.Subscribe("t"); return 1 }
	workers := map[string]string{"role": "worker"}
	return operations{
		"draw":    draw,
		"members": func() int { return len(must(m.AllMembers())) },
		"alive":   func() int { return oneIf(len(must(m.Members())) > number*9/10) },
		"copy-alive": func() int {
			if original == nil {
				original = must(m.Members())
			}
			copies := slices.Clone(original)
			for i := range copies {
				copies[i].Tags, copies[i].Meta = maps.Clone(copies[i].Tags), slices.Clone(copies[i].Meta)
			}
			return oneIf(len(copies) > number*9/10)
		},
		"join":    func() int { return done(m.Join(ctx, text)) },
		"leave":   func() int { return done(m.Leave(ctx)) },
		"restart": func() int { return done(m.CloseForRestart(ctx)) },
		"flush": func() int {
			return done(m.Put(ctx, "app/k", payload(), &bruit.WriteOptions{Ack: 1})) * done(m.Flush(ctx))
		},
		"tags": func() int { return done(m.SetTags(ctx, map[string]string{"t": string(payload())})) },
		"follow": func() int {
			for {
				if event := next[bruit.MemberEvent](m); event.Change == bruit.Updated {
					return oneIf(len(event.Member.Tags["t"]) == number)
				}
			}
		},
		"force-leave": func() int { return done(m.ForceLeave(ctx, text, false)) },
		"reach":       func() int { return oneIf(must(m.Reach()).Total > 0) },
		"rtt":         func() int { _, err := m.RoundTrip(name, text); return oneIf(err == nil) },
		"stats":       func() int { return oneIf(m.Stats().Memory > 0) },
		"install":     func() int { return done(m.InstallKey(ctx, filler[:32])) },
		"note":        func() int { return done(m.AddNote(ctx, must(os.ReadFile(text)))) },
		"event":       func() int { return done(m.Send(ctx, "e", payload())) },
		"hear":        func() int { return oneIf(len(next[bruit.UserEvent](m).Payload) == number) },
		"ask": func() int {
			result := must(m.Query(ctx, "q", payload(), &bruit.QueryOptions{Members: []string{text}}))
			return oneIf(len(result.Responses[text]) == number)
		},
		"answer":     func() int { query := next[bruit.Query](m); return done(query.Respond(ctx, query.Payload)) },
		"subscribe":  subscribe,
		"validate":   subscribe,
		"publish":    func() int { return done(m.Publish(ctx, "t", payload())) },
		"read":       func() int { return oneIf(len(must(subscription.Next(ctx)).Payload) == number) },
		"open-topic": func() int { return done(m.Publish(ctx, key(), filler[:100])) },
		"topics":     func() int { return len(must(m.Topics())) },
		"request":    func() int { return oneIf(len(must(m.Request(ctx, text, payload()))) == number) },
		"serve":      func() int { request := must(m.Receive(ctx)); return done(request.Respond(ctx, request.Payload)) },
		"get":        func() int { return len(must(m.Get(ctx, key())).Value) },
		"put":        func() int { return done(m.Put(ctx, key(), filler[:100], nil)) },
		"list":       func() int { return len(must(m.List(ctx, "app/07/"))) },
		"watch":      func() int { watcher = m.Watch("app/"); return oneIf(must(watcher.Next(ctx)).All) },
		"changed":    func() int { return oneIf(len(must(watcher.Next(ctx)).Entries[0].Value) == number) },
		"register": func() int {
			service := bruit.Service{Name: names[turn%number/3], ID: key()[7:], Port: uint16(1 + turn/number)}
			return done(m.Register(ctx, service))
		},
		"change": func() int { return done(m.Register(ctx, bruit.Service{Name: "other", Port: uint16(1 + turn%60000)})) },
		"find":   func() int { return len(must(m.Lookup(ctx, names[mix(turn)%(number/3)]))) },
		"owner":  func() int { return len(must(m.Owners(ctx, key(), 1))) },
		"among":  func() int { return len(must(m.OwnersAmong(ctx, key(), 2, workers))) },
		"rendezvous": func() int {
			if ring == nil {
				ring = rendezvous.New(names, xxhash.Sum64String)
			}
			return oneIf(ring.Lookup(key()) != "")
		},
		"zones":     func() int { return int(must(m.Aggregate("tag:zone", bruit.Distinct)).Value + 0.5) },
		"state":     func() int { return done(m.SetState(ctx, payload())) },
		"broadcast": func() int { return done(m.BroadcastNamed(ctx, "b", payload())) },

		"watch-idle-key":     func() int { return keepReading(m.Watch(fmt.Sprint("idle/", turn, "/")).Next) },
		"watch-idle-service": func() int { return keepReading(m.WatchService(names[turn%(number/3)]).Next) },
	}
}

type named []byte

func (n named) Invalidates(memberlist.Broadcast) bool { return true }
func (n named) Message() []byte                       { return n }
func (n named) Finished()                             {}
func (n named) Name() string                          { return "b" }

func startMemberlist(name, address string) operations {
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.LogOutput = name, address, io.Discard
	config.DelegateProtocolMin, config.DelegateProtocolVersion, config.DelegateProtocolMax = 2, 4, 5 // as Serf's
	list := must(memberlist.Create(config))
	queue := memberlist.TransmitLimitedQueue{NumNodes: list.NumMembers, RetransmitMult: config.RetransmitMult}
	return operations{
		"draw":      draw,
		"members":   func() int { return len(list.Members()) },
		"join":      func() int { return must(list.Join([]string{text})) },
		"leave":     func() int { return done(list.Leave(20 * time.Second)) },
		"broadcast": func() int { queue.QueueBroadcast(named(payload())); return 1 },
	}
}

func main() {
	seed = uint32(must(strconv.ParseUint(os.Args[3], 10, 32)))
	start := startBruit
	if os.Getenv("NODE_KIND") == "memberlist" {
		start = startMemberlist
	}
	known := start(os.Args[1], os.Args[2])
	fmt.Println(0)
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		var word string
		var count, sum int
		must(fmt.Sscan(orders.Text(), &word, &count, &number, &text))
		for operation := known[word]; count > 0; count, turn = count-1, turn+1 {
			sum += operation()
		}
		fmt.Println(sum)
	}
}
