//go:build ignore

// A program for the last release: member NAME ADDRESS SEED... See ../ordinary.py for its commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"bruit/golang/bruit"
)

func answer(ctx context.Context, member *bruit.Member, words []string) (string, error) {
	switch words[0] {
	case "members":
		peers, err := member.Members()
		return strconv.Itoa(len(peers)), err
	case "put":
		ack, err := strconv.Atoi(words[2])
		return "done", errors.Join(err, member.Put(ctx, words[1], []byte("stored"), &bruit.WriteOptions{Ack: ack}))
	}
	entry, err := member.Get(ctx, words[1])
	if errors.Is(err, bruit.ErrNotFound) {
		return "none", nil
	}
	return string(entry.Value), err
}

func main() {
	ctx := context.Background()
	fmt.Println("starting")
	member, err := bruit.Start(ctx, bruit.Config{Name: os.Args[1], Bind: os.Args[2], Seeds: os.Args[3:]})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		text, err := answer(ctx, member, strings.Fields(lines.Text()))
		if err != nil {
			text = err.Error()
		}
		fmt.Println(text)
	}
	if err := member.Leave(ctx); err != nil {
		log.Fatal(err)
	}
}
