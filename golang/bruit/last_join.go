package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"slices"
	"unsafe"
)

// lastJoin looks up the seeds for the stop of a member that has not joined yet (bruit_seeds_expect).
type lastJoin struct {
	names   []string
	running map[string]int  // lookups under way, by name; the stop waits for these instead of repeating them
	awaited map[string]bool // the names whose addresses the stop still lacks
}

// expectSeeds says that the member has these seeds. The caller holds the lock, as for all functions of this file.
func (m *Member) expectSeeds(names []string) {
	for _, name := range names {
		if len(m.lastJoin.names) < seedNamesMax && !slices.Contains(m.lastJoin.names, name) {
			m.lastJoin.names = append(m.lastJoin.names, name)
		}
	}
	C.bruit_seeds_expect(m.engine)
}

func (m *Member) beginLastJoin() {
	var idle []string
	for _, name := range m.lastJoin.names {
		m.lastJoin.awaited[name] = true
		if m.lastJoin.running[name] == 0 {
			idle = append(idle, name)
		}
	}
	m.spawn(func() { m.lookupSeeds(m.life, idle) })
}

// endLookup passes the result of any lookup to a stop that waits for it.
func (m *Member) endLookup(name string, found lookup, now C.bruit_time) {
	last := &m.lastJoin
	if last.running[name]--; last.running[name] == 0 {
		delete(last.running, name)
	}
	if !last.awaited[name] || (len(found.addrs) == 0 && last.running[name] > 0) {
		return
	}
	delete(last.awaited, name)
	var addrs []C.struct_bruit_addr
	for _, addr := range found.addrs {
		addrs = append(addrs, addrToC(addr))
	}
	C.bruit_seeds_offer(m.engine, unsafe.SliceData(addrs), C.size_t(len(addrs)), len(last.awaited) == 0, now)
}
