package bruit_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"bruit/golang/bruit"
)

var stops = map[string]func(*bruit.Member, context.Context) error{
	"Leave": (*bruit.Member).Leave, "CloseForRestart": (*bruit.Member).CloseForRestart,
}

// beginLeave returns when the member refuses messages.
func beginLeave(ctx context.Context, t *testing.T, member *bruit.Member) <-chan error {
	result := inBackground(func() error { return member.Leave(ctx) })
	eventually(ctx, t, "the stop", func() bool { return errors.Is(member.Publish(ctx, "probe", nil), bruit.ErrClosed) })
	return result
}

func warnings(log *bytes.Buffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func expectLogged(t *testing.T, log *bytes.Buffer, words string) {
	t.Helper()
	if !strings.Contains(log.String(), words) {
		t.Fatalf("the log lacks %q: %s", words, log)
	}
}

func TestALaterStopWaitsForTheFirstWithinItsOwnContext(t *testing.T) {
	ctx := begin(t)
	seed := start(t, bruit.Config{Name: "seed"})
	name, open := gatedSeed(t, seed)
	job := start(t, bruit.Config{Name: "job", Seeds: []string{name}, TrustSeeds: true})
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	first := beginLeave(ctx, t, job)
	patient := inBackground(func() error { return job.CloseForRestart(ctx) })
	for _, stop := range stops {
		for _, brief := range []context.Context{ended(), soon(t)} {
			err := stop(job, brief)
			for _, kind := range []error{bruit.ErrUnsent, bruit.ErrBusy, brief.Err()} {
				expectError(t, err, kind, "writes: 1")
			}
		}
	}
	open()
	expect(t, <-patient, nil)
	expect(t, errorOf(seed.Get(ctx, "report")), nil)
	expect(t, <-first, nil)
	nextChange(ctx, t, seed, "job", bruit.Left)
	err := job.Leave(ctx)
	expectError(t, err, bruit.ErrClosed, "has left")
	expect(t, errors.Is(err, bruit.ErrUnsent), false)
}

func TestEveryStopHearsOfALoss(t *testing.T) {
	ctx := begin(t)
	job := stranded(ctx, t, bruit.Config{})
	firstCtx, cancel := context.WithCancel(ctx)
	first := beginLeave(firstCtx, t, job)
	later := inBackground(func() error { return job.Leave(ctx) })
	expectError(t, job.Leave(soon(t)), bruit.ErrUnsent, "writes: 1")
	cancel()
	expectError(t, <-first, bruit.ErrUnsent, "writes: 1")
	expectError(t, <-later, bruit.ErrUnsent, "writes: 1")
	expectError(t, job.Leave(ctx), bruit.ErrUnsent, "writes: 1")
	expectError(t, job.Leave(ctx), bruit.ErrClosed, "")
}

func TestAStopWithAnEndedContextReportsALoss(t *testing.T) {
	ctx := begin(t)
	for _, stop := range stops {
		err := stop(stranded(ctx, t, bruit.Config{}), ended())
		expectError(t, err, bruit.ErrUnsent, "writes: 1")
		expectError(t, err, context.Canceled, "")
	}
}

func TestAStopWithAnEndedContextInventsNoLoss(t *testing.T) {
	ctx := begin(t)
	var log bytes.Buffer
	seed := start(t, bruit.Config{Name: "seed"})
	job := start(t, bruit.Config{Name: "job", Seeds: []string{seed.Addr().String()}, Logger: warnings(&log)})
	expect(t, job.Put(ctx, "report", []byte("done"), atOnce), nil)
	expect(t, job.Publish(ctx, "reports", nil), nil)
	expect(t, job.Flush(ctx), nil)
	server := start(t, bruit.Config{Name: "server", Seeds: []string{seed.Addr().String()}, DataDir: t.TempDir()})
	expect(t, server.WaitSynced(ctx), nil)
	expect(t, job.Flush(ctx), nil)
	left := job.Leave(ended())
	expect(t, strings.Contains(log.String(), "confirmed"), false)
	expect(t, server.Put(ctx, "kept", make([]byte, 20000), nil), nil)
	for _, err := range []error{left, server.CloseForRestart(ended())} {
		expectError(t, err, context.Canceled, "will see a crash")
		expect(t, errors.Is(err, bruit.ErrUnsent), false)
	}
	nextChange(ctx, t, seed, "job", bruit.Failed)
}

func TestCloseLogsWhatIsUnsentAndEndsAFlush(t *testing.T) {
	ctx := begin(t)
	var log bytes.Buffer
	job := stranded(ctx, t, bruit.Config{Logger: warnings(&log)})
	flushed := inBackground(func() error { return job.Flush(ctx) })
	expectError(t, job.Flush(soon(t)), bruit.ErrUnsent, "")
	job.Close()
	expectLogged(t, &log, "writes: 1")
	expectError(t, <-flushed, bruit.ErrClosed, "")
}

func TestCloseAbortsAStopWhichReportsTheLoss(t *testing.T) {
	ctx := begin(t)
	var log bytes.Buffer
	job := stranded(ctx, t, bruit.Config{Logger: warnings(&log)})
	first := beginLeave(ctx, t, job)
	job.Close()
	expectLogged(t, &log, "writes: 1")
	err := <-first
	expectError(t, err, bruit.ErrUnsent, "writes: 1")
	expectError(t, err, bruit.ErrClosed, "")
}
