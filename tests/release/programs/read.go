//go:build ignore

// A member that reads what its input names: read NAME ADDRESS SEED... See ../reads.py for its commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"bruit/golang/bruit"
)

var causes = map[bruit.Code]string{bruit.ErrNotFound: "none", bruit.ErrBusy: "waits", bruit.ErrTimeout: "waits",
	bruit.ErrFull: "fails: full", bruit.ErrUnreachable: "fails: cut off", bruit.ErrRevoked: "fails: revoked",
	bruit.ErrExpired: "fails: expired"}

func found[T any](all []T, err error) (string, error) {
	if len(all) == 0 {
		return "none", err
	}
	return "found", err
}

func answer(member *bruit.Member, command, name string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond) // a read tries once in any case
	defer cancel()
	switch command {
	case "hold":
		ctx = context.Background()
		return "done", errors.Join(member.Put(ctx, name, []byte("old"), &bruit.WriteOptions{Ack: 1}),
			member.Register(ctx, bruit.Service{Name: "held", Port: 80}), member.SetNumber(ctx, "held", 1))
	case "complete":
		return strconv.FormatBool(member.Complete()), nil
	case "members":
		total, err := member.Aggregate(name, bruit.Sum)
		return fmt.Sprint(total.Included, " of ", total.Members), err
	case "aggregate":
		total, err := member.Aggregate(name, bruit.Sum)
		return map[bool]string{true: "found", false: "partial"}[total.Exact], err
	case "key":
		entry, err := member.Get(ctx, name)
		return map[string]string{"old": "found"}[string(entry.Value)], err
	case "keys":
		return found(member.List(ctx, name))
	case "services":
		return found(member.Lookup(ctx, name))
	case "owners":
		return found(member.Owners(ctx, name, 1))
	}
	panic(command)
}

func main() {
	memory, _ := strconv.Atoi(os.Getenv("READ_MEMORY"))
	config := bruit.Config{Name: os.Args[1], Bind: os.Args[2], Seeds: os.Args[3:], KVMemory: memory}
	if files := os.Getenv("READ_TLS"); files != "" {
		own := files + "/" + config.Name
		config.TLS = &bruit.TLS{CAFile: files + "/ca.pem", CertFile: own + ".pem", KeyFile: own + "-key.pem",
			Name: "{name}.test"}
	}
	fmt.Println("starting")
	member, err := bruit.Start(context.Background(), config)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")
	for {
		var command, name string
		if _, err := fmt.Scanln(&command, &name); err != nil {
			return
		}
		text, err := answer(member, command, name)
		if code := bruit.Code(0); errors.As(err, &code) && causes[code] != "" {
			text = causes[code]
		} else if err != nil {
			text = strconv.Quote(err.Error())
		}
		fmt.Println(text)
	}
}
