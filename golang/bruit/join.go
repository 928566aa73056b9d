package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"bruit/golang/internal/seed"
)

const (
	joinTargetsMax = 64 // of one bruit_join()
	failuresShown  = 4

	// The pause between attempts doubles: a seed that is just starting is found soon, and a dead one costs little.
	joinPauseMin = 50 * time.Millisecond
	joinPauseMax = 5 * time.Second
)

// Join contacts the seeds once, and succeeds if one of them answers; that may be this member itself. After a success
// the seeds are looked up again until the member leaves. A seed is one of:
//
//	host, host:port   every address of the host; the default port is that of Config.Bind, or 7946 for port 0
//	host:7946-7953    the members on these ports, as one seed
//	srv://NAME        the targets and ports of an SRV name
//	file://PATH       the hosts in a file, with Config.TrustSeeds
//	exec://COMMAND    the hosts that a shell command prints, with Config.TrustSeeds
//
// The error names the cause for each address. Use Config.Seeds to keep trying.
//
// In a memberlist cluster, the seeds' states are in the channel of events when Join returns. With Config.MergeState,
// the program has merged them by then.
func (m *Member) Join(ctx context.Context, seeds ...string) error {
	if len(seeds) == 0 {
		return inOp("join", fail(ErrInvalid, "name at least one seed"))
	}
	err := m.checkSeeds(seeds)
	if err == nil {
		err = m.join(ctx, seeds, false)
		if err != nil { // a refusal shows that a cluster exists
			m.input(func(now C.bruit_time) { C.bruit_kv_join_ended(m.engine, now) })
		} else {
			err = m.awaitMerges(ctx)
		}
	}
	return inOp("join", err)
}

func (m *Member) checkSeeds(seeds []string) error {
	for _, seed := range seeds {
		if err := m.resolver.Check(seed); err != nil {
			return fail(ErrInvalid, "the seed %q: %w", shown(seed), err)
		}
	}
	return nil
}

// shown is what a message may show of a seed: of a command only the first word, since the rest may be credentials.
func shown(seed string) string {
	if end := strings.IndexAny(seed, " \t\n="); end >= 0 && strings.HasPrefix(seed, "exec://") {
		return seed[:end]
	}
	return seed
}

// joinInBackground tries until a seed answers. Reads of replicated state wait meanwhile.
func (m *Member) joinInBackground(seeds []string, now C.bruit_time) {
	if len(seeds) == 0 {
		return
	}
	seeds = slices.Clone(seeds)
	m.expectSeeds(seeds)
	C.bruit_kv_expect_join(m.engine, true, now)
	m.spawn(func() {
		var lastWhy string
		for pause := joinPauseMin; ; pause = min(2*pause, joinPauseMax) {
			err := m.join(m.life, seeds, true)
			if err == nil || errors.Is(err, ErrClosed) || m.life.Err() != nil {
				return
			}
			if why := inOp("join", err).(*Error).Why; why != lastWhy {
				lastWhy = why
				m.log.add(slog.LevelWarn, "Cannot join yet: "+why, "component", "join")
			}
			if !m.sleep(m.life, pause) {
				return
			}
		}
	})
}

// join makes one attempt. In the background, the member's own answer counts only if no other seed fails, since that
// seed may have the cluster's state.
func (m *Member) join(ctx context.Context, seeds []string, isInBackground bool) error {
	var targets []netip.AddrPort
	var failures []error
	for i, found := range m.lookupSeeds(ctx, seeds) {
		if found.err != nil {
			failures = append(failures, fail(ErrNotFound, "%s: %w", shown(seeds[i]), found.err))
		}
		targets = append(targets, found.addrs...)
	}
	if m.life.Err() != nil { // without targets, nothing below would notice
		return ErrClosed
	}
	m.refreshState(ctx, true)
	var results []contactResult
	contacted := 0
	for len(targets) > 0 && contacted < 2 { // of two that have answered, one may be this member
		batch := targets[:min(len(targets), joinTargetsMax)]
		targets = targets[len(batch):]
		ended, err := m.contact(ctx, batch)
		if err != nil {
			return err
		}
		for _, result := range ended {
			if result.code == 0 {
				contacted++
			}
		}
		results = append(results, ended...)
	}
	failures = append(failures, m.failuresOf(results)...)
	hasFailed := contacted == 0
	if !hasFailed && isInBackground && len(failures) > 0 {
		m.input(func(C.bruit_time) { hasFailed = C.bruit_member_alive_count(m.engine) == 1 })
	}
	if hasFailed {
		return joinError(ctx, failures)
	}
	m.input(func(now C.bruit_time) {
		C.bruit_kv_join_ended(m.engine, now)
		if isInBackground {
			C.bruit_kv_expect_join(m.engine, false, now)
		}
		m.expectSeeds(seeds)
		m.keepSeeds(seeds, now)
	})
	return nil
}

// contact syncs with the addresses, and returns a result for each.
func (m *Member) contact(ctx context.Context, addrs []netip.AddrPort) (results []contactResult, err error) {
	targets := make([]C.struct_bruit_join_target, len(addrs))
	for i, addr := range addrs {
		targets[i].addr = addrToC(addr)
	}
	err = m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_JOIN_DONE,
		state: fmt.Sprintf("%v did not answer in time", addrs[:min(len(addrs), failuresShown)]),
		start: func(number *C.uint32_t, now C.bruit_time) error {
			m.advertised.Store(m.address.MeetSeeds(unsafe.Pointer(m.engine), addrs, uint64(now)))
			return check(C.bruit_join(m.engine, &targets[0], C.size_t(len(targets)), 0, number, now),
				whys{ErrFull: "16 joins are under way: try again later"})
		},
		end: func(event *C.struct_bruit_event) error {
			for _, result := range unsafe.Slice(event.join.results, event.join.count) {
				results = append(results, contactResult{addrFromC(result.addr), Code(result.error), copyText(result.text)})
			}
			if int(event.join.count) != len(addrs) {
				return ErrNoMemory
			}
			return nil
		},
	})
	return results, err
}

func contactError(addr netip.AddrPort, code Code, detail string) error {
	switch {
	case (code == ErrFormat || code == ErrKey) && detail != "": // the engine's own sentence
		return fail(code, "%v: %s", addr, detail)
	case detail != "":
		return fail(code, "%v: %s: %q", addr, code.text(), detail)
	case code == ErrRefused:
		return fail(code, "%v: connection refused: check that a member listens there", addr)
	case code == ErrReset:
		return fail(code, "%v: %s: check that both have the same label and keys", addr, code.text())
	}
	return fail(code, "%v: %s", addr, code.text())
}

func joinError(ctx context.Context, failures []error) error {
	if ctx.Err() != nil {
		return interrupted(ctx, "no seed has answered")
	}
	var texts []string
	for _, failure := range failures[:min(len(failures), failuresShown)] {
		texts = append(texts, failure.(*Error).Why)
	}
	if len(failures) > failuresShown {
		texts = append(texts, fmt.Sprintf("and %d more", len(failures)-failuresShown))
	}
	return &Error{Code: failures[0].(*Error).Code, Why: strings.Join(texts, "; "), Cause: errors.Join(failures...)}
}

type lookup struct {
	addrs []netip.AddrPort
	err   error
}

// lookupSeeds asks for several names at once, so that a slow one does not delay the others.
func (m *Member) lookupSeeds(ctx context.Context, seeds []string) []lookup {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.life, cancel)()
	found := make([]lookup, len(seeds))
	running := make(chan struct{}, 16)
	var all sync.WaitGroup
	for i := range seeds {
		running <- struct{}{}
		all.Go(func() {
			found[i] = m.lookupSeed(ctx, seeds[i])
			<-running
		})
	}
	all.Wait()
	mayHaveAddress := func(l lookup) bool { return len(l.addrs) > 0 || !seed.IsAnswer(l.err) }
	if len(found) > 0 && !slices.ContainsFunc(found, mayHaveAddress) {
		m.input(func(now C.bruit_time) {
			C.bruit_seeds_note_lookup(m.engine, borrow(""), C.BRUIT_LOOKUP_NO_ADDRESS, now)
		})
	}
	return found
}

// lookupSeed also tells the engine whether the resolver has answered.
func (m *Member) lookupSeed(ctx context.Context, name string) (found lookup) {
	note := func(outcome C.enum_bruit_lookup) {
		if !m.resolver.IsLiteral(name) {
			m.input(func(now C.bruit_time) { C.bruit_seeds_note_lookup(m.engine, borrow(shown(name)), outcome, now) })
		}
	}
	note(C.BRUIT_LOOKUP_BEGUN)
	m.input(func(C.bruit_time) { m.lastJoin.running[name]++ })
	found.addrs, found.err = m.resolver.Lookup(ctx, name)
	m.input(func(now C.bruit_time) { m.endLookup(name, found, now) })
	if seed.IsAnswer(found.err) {
		note(C.BRUIT_LOOKUP_ANSWERED)
	} else {
		note(C.BRUIT_LOOKUP_UNANSWERED)
	}
	return found
}
