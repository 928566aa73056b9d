//go:build ignore

// A member with memberlist's defaults, which bench/memberlist.py builds with both libraries. It prints a line when it
// listens, and answers each command on its standard input with a report in JSON:
//
//	join ADDRESS   syncs with that member
//	send COUNT     sends so many datagrams to the other members in turn
//	report         does nothing else
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	messageSize = 400
	burstSize   = 20
	burstPeriod = 10 * time.Millisecond // memberlist with compression still keeps up
)

type failure struct {
	Name string
	Time float64 // in seconds since 1970
}

// application is the delegate. Its exported fields are the report.
type application struct {
	lock                      sync.Mutex
	state                     []byte
	Members, Messages, States int
	Failures                  []failure
}

func (a *application) locked(action func()) {
	a.lock.Lock()
	defer a.lock.Unlock()
	action()
}

func (a *application) NodeMeta(int) []byte             { return nil }
func (a *application) GetBroadcasts(int, int) [][]byte { return nil }
func (a *application) LocalState(bool) []byte          { return slices.Clone(a.state) }
func (a *application) NotifyMsg([]byte)                { a.locked(func() { a.Messages++ }) }
func (a *application) NotifyJoin(*memberlist.Node)     { a.locked(func() { a.Members++ }) }
func (a *application) NotifyUpdate(*memberlist.Node)   {}

func (a *application) NotifyLeave(node *memberlist.Node) {
	a.locked(func() {
		a.Members--
		a.Failures = append(a.Failures, failure{node.Name, float64(time.Now().UnixMicro()) / 1e6})
	})
}

func (a *application) MergeRemoteState(state []byte, _ bool) {
	if slices.Equal(state, a.state) {
		a.locked(func() { a.States++ })
	}
}

// ownTransport is foreign to the library. It reaches some addresses through a proxy.
type ownTransport struct {
	memberlist.Transport
	detours *strings.Replacer
}

func (t ownTransport) WriteTo(datagram []byte, addr string) (time.Time, error) {
	return t.Transport.WriteTo(datagram, t.detours.Replace(addr))
}

func (t ownTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.Transport.DialTimeout(t.detours.Replace(addr), timeout)
}

func main() {
	config := memberlist.DefaultLANConfig()
	flag.StringVar(&config.Name, "name", "", "")
	flag.StringVar(&config.BindAddr, "ip", "", "")
	flag.IntVar(&config.BindPort, "port", 0, "")
	flag.IntVar(&config.AdvertisePort, "advertise", 0, "the port that others use")
	flag.BoolVar(&config.EnableCompression, "compress", true, "")
	stateSize := flag.Int("state", 0, "the bytes of the application's state")
	hasOwnTransport := flag.Bool("transport", false, "bring a Transport; arguments are pairs of target and detour")
	flag.Parse()

	app := &application{state: records(*stateSize), Failures: []failure{}}
	config.AdvertiseAddr, config.Delegate, config.Events = config.BindAddr, app, app
	if *hasOwnTransport {
		sockets := must(memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{config.BindAddr}, BindPort: config.BindPort, Logger: log.Default()}))
		config.Transport = ownTransport{sockets, strings.NewReplacer(flag.Args()...)}
	}
	list := must(memberlist.Create(config))
	fmt.Println("listening")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		switch command, argument, _ := strings.Cut(input.Text(), " "); command {
		case "join":
			must(list.Join([]string{argument}))
		case "send":
			send(list, must(strconv.Atoi(argument)))
		}
		app.locked(func() { fmt.Printf("%s\n", must(json.Marshal(app))) })
	}
}

func send(list *memberlist.Memberlist, count int) {
	others := slices.DeleteFunc(list.Members(), func(n *memberlist.Node) bool { return n.Name == list.LocalNode().Name })
	message, ticker := records(messageSize), time.NewTicker(burstPeriod)
	defer ticker.Stop()
	for i := 0; i < count; i++ {
		if i%burstSize == 0 {
			<-ticker.C
		}
		if err := list.SendBestEffort(others[i%len(others)], message); err != nil {
			log.Fatal(err)
		}
	}
}

// records returns the same text each time, with repeated keys and random values, so compression gains something.
func records(size int) []byte {
	random, text := rand.New(rand.NewSource(1)), make([]byte, 0, size+64)
	for len(text) < size {
		text = fmt.Appendf(text, `{"id":"%x","state":"active"}`, random.Uint64())
	}
	return text[:size]
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
