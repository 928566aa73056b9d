package bruit_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bruit/golang/bruit"
)

func TestASeedThatIsDownIsDialledWithoutItsCommand(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{}, "a", "b", "c", "d", "e")
	down := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 63, 0, 1)}))
	defer down.Close()
	runs := filepath.Join(t.TempDir(), "runs")
	command := fmt.Sprintf("exec://echo >>%s; echo %v %v", runs, members[0].Addr(), down.Addr())
	start(t, bruit.Config{Name: "f", Seeds: []string{command}, TrustSeeds: true, RetryInterval: 400 * time.Millisecond})
	deadline, _ := ctx.Deadline()
	expect(t, down.SetDeadline(deadline), nil)
	for dials := 0; dials < 12; dials++ {
		must(down.Accept()).Close()
	}
	if count := len(must(os.ReadFile(runs))); count > 8 {
		t.Fatalf("12 dials took %d runs of the command", count)
	}
}

func TestWorkersShareARangeOfPorts(t *testing.T) {
	ctx, cancel := context.WithTimeout(begin(t), 20*time.Second) // a member that misses a seed waits for 30 s
	defer cancel()
	config := bruit.Config{Bind: "127.63.0.21:17946-17948", Seeds: []string{"127.63.0.21"}}
	first := start(t, config)
	expect(t, first.WaitSynced(ctx), nil)
	expect(t, first.Put(ctx, "color", []byte("red"), nil), nil)
	for port := 17947; port <= 17948; port++ {
		worker := start(t, config)
		expect(t, worker.Name(), fmt.Sprintf("%s-%d", must(os.Hostname()), port))
		expect(t, string(must(worker.Get(ctx, "color")).Value), "red")
	}
	expectError(t, errorOf(bruit.Start(ctx, config)), bruit.ErrExists, "all ports of the range")
	expect(t, first.Leave(ctx), nil)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{config.Bind}})
	expect(t, string(must(job.Get(ctx, "color")).Value), "red")
	expectError(t, job.Join(ctx, "127.63.0.21:9-8"), bruit.ErrInvalid, "range")
	expect(t, strings.Count(job.Join(ctx, "127.63.0.21:1-8").Error(), "refused"), 1)
}
