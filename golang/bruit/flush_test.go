package bruit_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"bruit/golang/bruit"
)

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func inBackground(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

// gatedSeed returns a seed whose lookup lasts until open is called.
func gatedSeed(t *testing.T, seed *bruit.Member) (name string, open func()) {
	gate := t.TempDir() + "/gate"
	name = fmt.Sprintf("exec://until [ -e '%s' ]; do sleep 0.02; done; echo %s", gate, seed.Addr())
	return name, func() { expect(t, os.WriteFile(gate, nil, 0o600), nil) }
}

// stranded starts a member that holds one write, and whose seed never answers.
func stranded(ctx context.Context, t *testing.T, config bruit.Config) *bruit.Member {
	config.Name, config.Seeds = "job", []string{mute(t)}
	job := start(t, config)
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	return job
}

func TestFlushesOfManyGoroutinesEachDeliverTheirOwn(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	var results []<-chan error
	for worker := 0; worker < 8; worker++ {
		results = append(results, inBackground(func() (err error) {
			for task := 0; task < 5 && err == nil; task++ {
				name := fmt.Sprint(worker, "/", task)
				err = errors.Join(b.Put(ctx, name, make([]byte, 20000), atOnce), b.Flush(ctx), errorOf(a.Get(ctx, name)))
			}
			return err
		}))
	}
	for _, result := range results {
		expect(t, <-result, nil)
	}
	expect(t, b.Flush(ended()), nil)
	expect(t, len(must(a.Members())), 2)
}

func TestAFlushWaitsForTheJoinAndACrashThenLosesNothing(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	reports := seed.Subscribe("reports")
	name, open := gatedSeed(t, seed)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{name}, TrustSeeds: true})
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	expect(t, job.Publish(ctx, "reports", []byte("done")), nil)
	expect(t, job.Send(ctx, "done", nil), nil)
	flushed := inBackground(func() error { return job.Flush(context.Background()) })
	err := job.Flush(soon(t))
	for _, words := range []string{"writes: 1", "messages on topics: 1", "user events: 1"} {
		expectError(t, err, bruit.ErrUnsent, words)
	}
	open()
	expect(t, <-flushed, nil)
	job.Close()
	expect(t, errorOf(seed.Get(ctx, "report")), nil)
	expect(t, string(must(reports.Next(ctx)).Payload), "done")
	expect(t, next[bruit.UserEvent](ctx, t, seed).Name, "done")
}

func TestAFailedFlushNamesWhatIsUnsentAndTheMemberStays(t *testing.T) {
	ctx := begin(t)
	job := stranded(ctx, t, bruit.Config{})
	for try := 0; try < 10; try++ { // the timers of the engine and of the context race
		err := job.Flush(soon(t))
		expectError(t, err, bruit.ErrUnsent, "bruit: flush: no other member has confirmed")
		expectError(t, err, context.DeadlineExceeded, "writes: 1; this member could not join")
	}
	err := job.Flush(ended())
	expectError(t, err, bruit.ErrUnsent, "writes: 1")
	expectError(t, err, context.Canceled, "canceled")
	expect(t, strings.Contains(err.Error(), "stop"), false)
	expect(t, job.Put(ctx, "more", nil, atOnce), nil)
}

func TestAFlushWithNothingAtStakeNeedsNoTime(t *testing.T) {
	ctx := begin(t)
	expect(t, start(t, bruit.Config{Name: "idle", Seeds: []string{mute(t)}}).Flush(ended()), nil)
	expect(t, start(t, bruit.Config{Name: "plain", Memberlist: true}).Flush(ended()), nil)
	last := start(t, bruit.Config{Name: "last", DataDir: t.TempDir()})
	expect(t, last.Put(ctx, "color", []byte("red"), nil), nil)
	expect(t, last.Flush(ended()), nil)
}

func TestFlushesBesideLeaveAndCloseNeverClaimTooMuch(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	for round := 0; round < 6; round++ {
		job := start(t, bruit.Config{Name: fmt.Sprint("job", round), Seeds: []string{seed.Addr().String()}})
		var results []<-chan error
		for worker := 0; worker < 4; worker++ {
			prefix := fmt.Sprint(round, "/", worker, "/")
			results = append(results, inBackground(func() error {
				for task := 0; ; task++ {
					name := fmt.Sprint(prefix, task)
					if err := errors.Join(job.Put(ctx, name, nil, nil), job.Flush(ctx)); err != nil {
						return err
					}
					if err := errorOf(seed.Get(ctx, name)); err != nil {
						return err
					}
				}
			}))
		}
		eventually(ctx, t, "the work", func() bool {
			select {
			case err := <-results[0]:
				t.Fatalf("round %d: the worker has ended early: %v", round, err)
			default:
			}
			return errorOf(seed.Get(ctx, fmt.Sprint(round, "/0/2"))) == nil
		})
		if round%2 == 0 {
			expect(t, job.Leave(ctx), nil)
		}
		job.Close()
		for _, result := range results {
			expectError(t, <-result, bruit.ErrClosed, "")
		}
	}
}

func TestAnEventFromBeforeTheJoinRunsOnceOnEachSide(t *testing.T) {
	ctx := begin(t)
	founder := start(t, bruit.Config{Name: "founder"})
	for n := 0; n < 3; n++ { // a member that joins after these refuses events with an earlier time
		expect(t, founder.Send(ctx, "old", nil), nil)
	}
	seed := start(t, bruit.Config{Name: "seed"})
	expect(t, seed.Join(ctx, founder.Addr().String()), nil)
	name, open := gatedSeed(t, seed)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{name}, TrustSeeds: true})
	expect(t, job.Send(ctx, "early", nil), nil)
	expect(t, next[bruit.UserEvent](ctx, t, job), bruit.UserEvent{Name: "early", Payload: []byte{}})
	open()
	expect(t, job.Flush(ctx), nil)
	expect(t, job.Send(ctx, "last", nil), nil)
	for member, want := range map[*bruit.Member]int{job: 0, seed: 1, founder: 1} {
		counts := map[string]int{}
		for counts["last"] == 0 || counts["early"] < want {
			counts[next[bruit.UserEvent](ctx, t, member).Name]++
		}
		expect(t, counts["early"], want)
	}
}

// isInOwnNetwork returns false after it has run the test again in a new network namespace.
func isInOwnNetwork(t *testing.T) bool {
	if os.Getenv("BRUIT_TEST_OWN_NETWORK") != "" {
		return true
	}
	if exec.Command("unshare", "-rn", "sh", "-c", "ip link set lo up && nft add table ip t").Run() != nil {
		t.Skip("needs network namespaces, ip and nft")
	}
	again := exec.Command("unshare", "-rn", "sh", "-c", `ip link set lo up && exec "$@"`, "sh",
		os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), "BRUIT_TEST_OWN_NETWORK=1")
	if output, err := again.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return false
}

// The peer runs, so the job is not the last member, whose flush would succeed.
func TestAFirewallsRejectionIsNoProofThatThePeerIsDown(t *testing.T) {
	ctx := begin(t)
	if !isInOwnNetwork(t) {
		return
	}
	members := cluster(ctx, t, bruit.Config{Watching: bruit.WatchOff, ProbeInterval: 200 * time.Millisecond,
		ProbeTimeout: 100 * time.Millisecond}, "peer", "job")
	job := members[1]
	expect(t, job.WaitSynced(ctx), nil)
	const rules = "add table ip t; add chain ip t in { type filter hook input priority 0; }; " +
		"add rule ip t in tcp flags syn reject; add rule ip t in meta l4proto { tcp, udp } drop"
	expect(t, exec.Command("nft", rules).Run(), nil)
	nextChange(ctx, t, job, "peer", bruit.Failed)
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	for _, flush := range []func(context.Context) error{job.Flush, job.Leave} {
		brief, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		expectError(t, flush(brief), bruit.ErrUnsent, "writes: 1")
	}
}
