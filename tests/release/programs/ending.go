//go:build ignore

// A program that sends its last data and ends: ending NAME ADDRESS SEED. See ../endings.py.
package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"bruit/golang/bruit"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(3)
	}
}

func raise(signal syscall.Signal) {
	check(syscall.Kill(os.Getpid(), signal))
	time.Sleep(time.Hour) // another thread may get the signal
}

func main() {
	ctx := context.Background()
	fmt.Println("starting")
	member, err := bruit.Start(ctx, bruit.Config{Name: os.Args[1], Bind: os.Args[2], DataDir: os.Getenv("ENDING_DISK")})
	check(err)
	check(member.Join(ctx, os.Args[3]))
	check(member.Register(ctx, bruit.Service{Name: "web", Port: 80}))
	check(member.Publish(ctx, "log", []byte("first")))
	fmt.Println("started")
	var ending string
	_, err = fmt.Scanln(&ending)
	check(err)

	for i := 0; i < 10; i++ {
		check(member.Put(ctx, fmt.Sprint("last/", i), []byte("stored"), nil))
	}
	for i := 0; i < 3; i++ {
		check(member.Send(ctx, "last", []byte("sent")))
	}
	for i := 0; i < 100; i++ {
		check(member.Publish(ctx, "log", []byte("last")))
	}

	switch ending {
	case "leave":
		check(member.Leave(ctx))
	case "restart":
		check(member.CloseForRestart(ctx))
	case "close":
		member.Close()
	case "exception":
		panic("a bug")
	case "SIGTERM":
		raise(syscall.SIGTERM)
	case "SIGKILL":
		raise(syscall.SIGKILL)
	case "flush+SIGKILL":
		check(member.Flush(ctx))
		raise(syscall.SIGKILL)
	}
}
