package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"unsafe"

	"bruit/golang/internal/seed"
)

const seedNamesMax = 1024 // beyond this, the oldest kept seeds are dropped

// seeds are the names that the member goes on looking up (<bruit/seeds.h>).
type seeds struct {
	isOn   bool
	kept   []*keptSeed        // the newest first, since there may be more addresses than the engine takes
	cancel context.CancelFunc // ends the running lookup; nil without one
}

type keptSeed struct {
	name       string
	addrs      []netip.AddrPort
	isFresh    bool // a lookup of this round gave the addresses
	isFailing  bool // its last lookup failed, and the log has the reason
	lookups    int
	lookedUpAt C.bruit_time
}

func (m *Member) keepSeeds(names []string, now C.bruit_time) {
	if !m.seeds.isOn {
		return
	}
	var kept []*keptSeed
	for _, name := range names {
		kept = append(kept, &keptSeed{name: name})
	}
	for _, older := range m.seeds.kept {
		if !slices.Contains(names, older.name) {
			kept = append(kept, older)
		}
	}
	m.seeds.kept = kept[:min(len(kept), seedNamesMax)]
	if m.seeds.cancel != nil {
		m.seeds.cancel()
		m.seeds.cancel = nil
	}
	m.refreshSeeds(now)
}

// lookupPause is 0 for a seed that is looked up in each round. A command may call the API of a cloud, which has a quota.
func (m *Member) lookupPause(s *keptSeed) C.bruit_time {
	if s.lookups == 0 || !strings.HasPrefix(s.name, "exec://") || bool(C.bruit_kv_is_held_back(m.engine, nil, 0)) {
		return 0
	}
	return C.bruit_seeds_lookup_pause(m.engine, s.lookups == 1)
}

// refreshSeeds begins a round of lookups, unless one is running.
func (m *Member) refreshSeeds(now C.bruit_time) {
	if len(m.seeds.kept) == 0 || m.seeds.cancel != nil {
		return
	}
	var due []*keptSeed
	var names []string
	for _, s := range m.seeds.kept {
		s.isFresh = false
		if now-s.lookedUpAt >= m.lookupPause(s) {
			due, names = append(due, s), append(names, s.name)
		}
	}
	ctx, cancel := context.WithCancel(m.life)
	m.seeds.cancel = cancel
	m.spawn(func() {
		defer cancel()
		found := m.lookupSeeds(ctx, names)
		m.input(func(now C.bruit_time) {
			if ctx.Err() != nil {
				return
			}
			m.seeds.cancel = nil
			for i, s := range due {
				m.takeLookup(s, found[i], now)
			}
			m.setSeeds(now)
		})
	})
}

// takeLookup leaves a failed command its addresses, or a throttled API would cost us the seeds for a whole pause.
func (m *Member) takeLookup(s *keptSeed, found lookup, now C.bruit_time) {
	if found.err != nil && !s.isFailing {
		C.bruit_seeds_lookup_failed(m.engine, borrow(shown(s.name)), borrow(found.err.Error()))
	}
	s.isFailing, s.lookups, s.lookedUpAt = found.err != nil, s.lookups+1, now
	if len(found.addrs) > 0 || seed.IsAnswer(found.err) || m.lookupPause(s) == 0 {
		s.addrs, s.isFresh = found.addrs, true
	}
}

func (m *Member) setSeeds(now C.bruit_time) {
	var addrs []C.struct_bruit_seed
	for _, s := range m.seeds.kept {
		isLiteral := !s.isFresh || m.resolver.IsLiteral(s.name)
		for _, addr := range s.addrs {
			addrs = append(addrs, C.struct_bruit_seed{addr: addrToC(addr), is_literal: C.bool(isLiteral)})
		}
	}
	// Without memory this round is lost, and the next one comes.
	C.bruit_seeds_set(m.engine, unsafe.SliceData(addrs), C.size_t(min(len(addrs), C.BRUIT_SEEDS_MAX)), 0, now)
}

// addRange ignores a lack of room: the engine then takes each port for a seed.
func (m *Member) addRange(first, last uint16) {
	m.input(func(C.bruit_time) { C.bruit_seeds_add_range(m.engine, C.uint16_t(first), C.uint16_t(last)) })
}

// contactResult is the end of a join at one address.
type contactResult struct {
	addr   netip.AddrPort
	code   Code // 0 after a success
	detail string
}

// failuresOf leaves out a port of a range if another has answered where it is closed, or has failed in the same way.
func (m *Member) failuresOf(results []contactResult) (failures []error) {
	for _, result := range results {
		saysMore := func(other contactResult) (isOne bool) {
			if other.addr.Addr() != result.addr.Addr() || other.addr == result.addr ||
				other.code == result.code && other.addr.Port() >= result.addr.Port() ||
				other.code != result.code && result.code != ErrRefused {
				return false
			}
			a, b := addrToC(other.addr), addrToC(result.addr)
			m.input(func(C.bruit_time) { isOne = bool(C.bruit_seeds_are_one(m.engine, &a, &b)) })
			return isOne
		}
		if result.code != 0 && !slices.ContainsFunc(results, saysMore) {
			failures = append(failures, contactError(result.addr, result.code, result.detail))
		}
	}
	return failures
}
