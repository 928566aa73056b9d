package bruit_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"bruit/golang/bruit"
)

// Each second job has to look its seed up, so its stop overtakes its join.
func runJobs(t *testing.T, count int) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	defer cancel()
	seed := start(t, bruit.Config{Name: "seed"})
	reports := seed.Subscribe("reports")
	for n := 0; n < count; n++ {
		name, form := fmt.Sprint("job", n), []string{"", "exec://sleep 0.05; echo "}[n%2]
		job := start(t, bruit.Config{Name: name, Seeds: []string{form + seed.Addr().String()}, TrustSeeds: true})
		expect(t, job.Put(ctx, name, []byte("done"), atOnce), nil)
		expect(t, job.Publish(ctx, "reports", []byte(name)), nil)
		expect(t, job.Leave(ctx), nil)
		expect(t, errorOf(seed.Get(ctx, name)), nil)
		expect(t, string(must(reports.Next(ctx)).Payload), name)
	}
}

func TestJobsInARowLoseNothing(t *testing.T) { runJobs(t, 4) }

func TestBurstOfJobsLosesNothing(t *testing.T) { runJobs(t, 200) }

func TestJobFailsIfItsSeedIsDown(t *testing.T) {
	ctx := begin(t)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{"127.63.0.2:9"}})
	expectError(t, job.Put(soon(t), "report", []byte("done"), nil), context.DeadlineExceeded, "nothing was written")
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	expectError(t, job.Leave(ctx), bruit.ErrUnsent, "could not join")
}

// Each job writes before it has joined, and ends without a flush.
func TestAJobReplacesTheValueOfTheLastOne(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	for _, name := range []string{"first", "second"} {
		job := start(t, bruit.Config{Name: name, Seeds: []string{seed.Addr().String()}})
		expect(t, job.Put(ctx, "password", []byte(name), nil), nil)
		job.Close()
		entry := must(seed.Get(ctx, "password"))
		expect(t, len(entry.Siblings), 0)
		expect(t, string(entry.Value), name)
	}
}

func TestAJobThatHasLostItsSeedWritesOnlyWithKVAck(t *testing.T) {
	ctx := begin(t)
	for ack, wanted := range []error{bruit.ErrUnreachable, nil} {
		seed := start(t, bruit.Config{Name: "seed"})
		job := start(t, bruit.Config{Name: "job", Seeds: []string{seed.Addr().String()}, KVAck: ack})
		expect(t, job.WaitSynced(ctx), nil)
		expect(t, seed.Leave(ctx), nil)
		nextChange(ctx, t, job, "seed", bruit.Left)
		expect(t, errors.Is(job.Put(ctx, "report", nil, nil), wanted), true)
		expect(t, errorOf(job.Get(ctx, "report")) == nil, wanted == nil)
	}
}

func TestJobWithNothingToDeliverDoesNotWait(t *testing.T) {
	ctx := begin(t)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{mute(t)}})
	expect(t, job.Put(ctx, "online/job", nil, &bruit.WriteOptions{Owned: true}), nil)
	begun := time.Now()
	expect(t, job.Leave(ctx), nil)
	expect(t, time.Since(begun) < 6*time.Second, true)
}
