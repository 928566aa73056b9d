package core

/*
#include "base/bytes.h"
#include "driver/readers/parking.h"
#include <stdlib.h>

static struct br_parked *park_reader(struct br_parking *parking, struct bruit_engine *engine, int subject,
		_GoString_ name, bool is_prefix, uint64_t cursor, uint64_t ticket) {
	return br_park(parking, engine, subject, br_bytes(_GoStringPtr(name), _GoStringLen(name)), is_prefix, cursor, ticket);
}
*/
import "C"

import "unsafe"

// Subject is the kind of news that a reader waits for.
type Subject int

// The subjects.
const (
	Topic   Subject = C.BR_PARK_TOPIC
	Key     Subject = C.BR_PARK_KEY
	Service Subject = C.BR_PARK_SERVICE
)

// Interest is what a reader waits for.
type Interest struct {
	Subject  Subject
	Name     string
	IsPrefix bool
}

// Parking has the readers that wait: see driver/readers/parking.h. Its callers hold the lock of the engine.
type Parking struct {
	native     *C.struct_br_parking // in C's memory, because it points into itself
	byTicket   map[C.uint64_t]*Parked
	lastTicket C.uint64_t
}

// Parked is a reader that waits.
type Parked struct {
	Woken  chan struct{} // closed when it should look again
	native *C.struct_br_parked
	ticket C.uint64_t
}

// Park returns nil without memory.
func (p *Parking) Park(engine unsafe.Pointer, interest Interest, cursor uint64) *Parked {
	if p.native == nil {
		p.native = (*C.struct_br_parking)(C.malloc(C.sizeof_struct_br_parking))
		clear(unsafe.Slice((*byte)(unsafe.Pointer(p.native)), C.sizeof_struct_br_parking))
		p.byTicket = map[C.uint64_t]*Parked{}
	}
	p.lastTicket++
	native := C.park_reader(p.native, (*C.struct_bruit_engine)(engine), C.int(interest.Subject), interest.Name,
		C.bool(interest.IsPrefix), C.uint64_t(cursor), p.lastTicket)
	if interest.Subject != Topic {
		p.wake()
	}
	if native == nil {
		return nil
	}
	parked := &Parked{make(chan struct{}), native, p.lastTicket}
	p.byTicket[parked.ticket] = parked
	return parked
}

// Unpark returns the cursor of br_unpark().
func (p *Parking) Unpark(parked *Parked) uint64 {
	delete(p.byTicket, parked.ticket)
	return uint64(C.br_unpark(parked.native))
}

// Follow takes a struct bruit_event, and wakes the readers that it concerns.
func (p *Parking) Follow(engine, event unsafe.Pointer) {
	if len(p.byTicket) > 0 {
		C.br_parking_follow(p.native, (*C.struct_bruit_engine)(engine), (*C.struct_bruit_event)(event))
		p.wake()
	}
}

func (p *Parking) wake() {
	for ticket := C.br_parking_next(p.native); ticket != 0; ticket = C.br_parking_next(p.native) {
		close(p.byTicket[ticket].Woken)
	}
}

// Free also frees the readers.
func (p *Parking) Free() {
	if p.native != nil {
		C.br_parking_fini(p.native)
		C.free(unsafe.Pointer(p.native))
	}
	*p = Parking{}
}
