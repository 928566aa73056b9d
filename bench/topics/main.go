// A node of bench/topics.py on NATS or gossipsub. bench/topic_node.c describes the arguments, commands and rows.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"log"
	mathrand "math/rand"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/nats-io/nats.go"
)

const (
	firstPort = 21000
	rowSize   = 1 << 18
	dialCount = 8 // so a node has about 15 connections, among which the router chooses its mesh
)

var order = binary.NativeEndian

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

type system struct {
	connect func()
	publish func([]byte) error
}

func startNats(arrive func([]byte)) system {
	server := must(nats.Connect(fmt.Sprintf("127.0.0.1:%d", firstPort-1), nats.NoEcho()))
	must(server.Subscribe("t", func(message *nats.Msg) { arrive(message.Data) }))
	return system{
		connect: func() { check(server.Flush()) },
		publish: func(payload []byte) error { return server.Publish("t", payload) },
	}
}

// Each node can compute the identity of every other.
func keyOf(index int) crypto.PrivKey {
	key, _, err := crypto.GenerateEd25519Key(bytes.NewReader(bytes.Repeat([]byte{byte(index)}, 32)))
	check(err)
	return key
}

func addressOf(index int) string {
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", firstPort+index)
}

// The router has its defaults, with signatures, but takes messages of 1 MiB.
func startGossipsub(index, count int, arrive func([]byte)) system {
	ctx := context.Background()
	host := must(libp2p.New(libp2p.Identity(keyOf(index)), libp2p.ListenAddrStrings(addressOf(index)),
		libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()), libp2p.Security(noise.ID, noise.New),
		libp2p.DisableRelay(), libp2p.DisableMetrics(), libp2p.ResourceManager(&network.NullResourceManager{})))
	topic := must(must(pubsub.NewGossipSub(ctx, host, pubsub.WithMaxMessageSize(2<<20))).Join("t"))
	subscription := must(topic.Subscribe())
	go func() {
		for {
			if message := must(subscription.Next(ctx)); message.GetFrom() != host.ID() {
				arrive(message.Data)
			}
		}
	}()
	connect := func() {
		for _, distance := range mathrand.Perm(count - 1)[:min(dialCount, count-1)] {
			other := (index + 1 + distance) % count
			address := addressOf(other) + "/p2p/" + must(peer.IDFromPrivateKey(keyOf(other))).String()
			check(host.Connect(ctx, *must(peer.AddrInfoFromString(address))))
		}
	}
	return system{connect, func(payload []byte) error { return topic.Publish(ctx, payload) }}
}

func publish(s system, noise []byte, first, count, size, rate int) {
	began := time.Now()
	for i := range count {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(rate))))
		payload := bytes.Clone(noise[:size]) // gossipsub keeps it
		order.PutUint64(payload, uint64(time.Now().UnixNano()))
		order.PutUint32(payload[8:], uint32(first+i))
		check(s.publish(payload))
	}
}

func main() {
	index, count := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	rows := must(os.OpenFile(os.Args[4], os.O_RDWR, 0))
	row := must(syscall.Mmap(int(rows.Fd()), int64(index*rowSize), rowSize, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_SHARED))
	arrive := func(payload []byte) {
		delay := (uint64(time.Now().UnixNano()) - order.Uint64(payload)) / 10
		order.PutUint32(row[4*(2+order.Uint32(payload[8:])):], uint32(min(delay+1, 1<<32-1)))
		order.PutUint32(row, order.Uint32(row)+1)
	}
	var s system
	if os.Args[1] == "nats" {
		s = startNats(arrive)
	} else {
		s = startGossipsub(index, count, arrive)
	}
	noise := make([]byte, 1<<20)
	must(rand.Read(noise))
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var first, count, size, rate int
		if lines.Text() == "connect" {
			s.connect()
			fmt.Println("ready")
			continue
		}
		must(fmt.Sscanf(lines.Text(), "publish %d %d %d %d", &first, &count, &size, &rate))
		publish(s, noise, first, count, size, rate)
	}
}
