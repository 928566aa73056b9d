//go:build ignore

// A proxy for TCP and UDP, for bench/memberlist.py. Its arguments are pairs of a target and the address that leads
// there. It prints a line when it listens. When it is killed, the kernel resets its connections.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"os"
)

func main() {
	for pairs := os.Args[1:]; len(pairs) >= 2; pairs = pairs[2:] {
		go forwardStreams(must(net.Listen("tcp", pairs[1])), pairs[0])
		go forwardDatagrams(must(net.ListenPacket("udp", pairs[1])), pairs[0])
	}
	fmt.Println("listening")
	select {}
}

func forwardStreams(listener net.Listener, target string) {
	for {
		client := must(listener.Accept()).(*net.TCPConn)
		server := must(net.Dial("tcp", target)).(*net.TCPConn)
		go pipe(client, server)
		go pipe(server, client)
	}
}

// pipe leaves the closing to the garbage collector, which waits for both directions.
func pipe(source, target *net.TCPConn) {
	target.SetLinger(0)
	io.Copy(target, source)
	target.SetLinger(-1)
	target.CloseWrite()
}

// forwardDatagrams has a socket for each client, so that answers find their way back.
func forwardDatagrams(front net.PacketConn, target string) {
	backs := map[string]net.Conn{}
	for buffer := make([]byte, 65536); ; {
		size, client, err := front.ReadFrom(buffer)
		if err != nil {
			log.Fatal(err)
		}
		if backs[client.String()] == nil {
			backs[client.String()] = must(net.Dial("udp", target))
			go forwardAnswers(backs[client.String()], front, client)
		}
		backs[client.String()].Write(buffer[:size])
	}
}

func forwardAnswers(back net.Conn, front net.PacketConn, client net.Addr) {
	for buffer := make([]byte, 65536); ; {
		front.WriteTo(buffer[:must(back.Read(buffer))], client)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
