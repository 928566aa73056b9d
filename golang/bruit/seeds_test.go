package bruit_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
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
