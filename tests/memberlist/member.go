//go:build ignore

// A program on plain memberlist with its defaults. It prints its address, and the coming and going of one other member.
// It sends two user messages of that member back.
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/hashicorp/memberlist"
)

// Answers the first ack with a change of our metadata, for which the other member waits.
type delegate struct {
	acks     chan bool
	messages chan []byte
	meta     []byte
}

func (d *delegate) NodeMeta(int) []byte             { return d.meta }
func (d *delegate) NotifyMsg(b []byte)              { d.messages <- bytes.Clone(b) }
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (d *delegate) LocalState(bool) []byte          { return nil }
func (d *delegate) MergeRemoteState([]byte, bool)   { fmt.Println("unexpected user state") }
func (d *delegate) AckPayload() []byte              { return nil }
func (d *delegate) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	d.acks <- true
}

func main() {
	events := make(chan memberlist.NodeEvent, 100)
	hooks := &delegate{acks: make(chan bool, 1000), messages: make(chan []byte, 10)}
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.BindPort = "go", os.Args[1], 0
	config.Delegate, config.Ping = hooks, hooks
	config.Events = &memberlist.ChannelEventDelegate{Ch: events}
	list, err := memberlist.Create(config)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(list.LocalNode().Address())
	for event := range events {
		if event.Event == memberlist.NodeLeave {
			fmt.Println("gone", event.Node.Name)
			return
		}
		if event.Node.Name != "go" {
			fmt.Println("joined", event.Node.Name, string(event.Node.Meta))
			<-hooks.acks
			hooks.meta = []byte("probed")
			if err := list.UpdateNode(time.Millisecond); err != nil {
				log.Print(err) // the news spreads anyway
			}
			for range 2 {
				message := <-hooks.messages
				fmt.Println("message", len(message))
				if err := list.SendReliable(event.Node, message); err != nil {
					log.Fatal(err)
				}
			}
		}
	}
}
