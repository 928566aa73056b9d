// What the engine calls: the functions of wasm/glue.h.

package engine

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"net/netip"
	"time"
)

// Hooks run inside the calls of an Engine. They must not block or call it. They may keep their arguments.
type Hooks struct {
	Trace           func(level int32, record, text string)
	Changed         func(member Member, isForgotten bool)
	Conflict        func(holder Identity, claimant netip.AddrPort)
	Admits          func(Member) bool
	IsOwn           func(netip.Addr) bool
	WantsStreamPing func(name string) bool
	AckPayload      func() []byte
	Acked           func(by Identity, roundTrip time.Duration, payload []byte)
	Pong            func(number uint16)
	Message         func([]byte)
	Sync            func(stream int32, join, wantsState bool, theirs []Member)
	Looked          func(stream int32, runID int32, theirs []Member)
	MergeState      func(state []byte, join bool)
	Joined          func(request int32, err error)
	Spread          func(isLeave bool) // gossip has spread our metadata or our leave
	Datagram        func(Datagram)
	Open            func(stream int32, to netip.AddrPort)
	Send            func(stream int32, chunk []byte, isWatched bool)
	Close           func(stream int32)
}

// Identity is what a member says of itself.
type Identity struct {
	Name, Meta string
	Addr       netip.AddrPort
	Versions   [6]uint8
}

// Member has the fields of struct bruit_member that the driver needs.
type Member struct {
	Identity
	State      int32
	HasCrashed bool
	RunID      int32 // 0 unless both it and we monitor links
}

// Datagram is struct bruit_datagram.
type Datagram struct {
	Bytes        []byte
	To           netip.AddrPort
	Name         string
	Token        int64
	WantsRefusal bool
}

// Counts are those of the engine's statistics that memberlist has too.
type Counts struct{ Health, Rumours, Alive, Suspect, Dead, SlowProbes, SlowTimeouts, LocalState, RemoteState int64 }

type imports struct{ *Engine }

// own copies bytes out of the engine's memory. The copy of none is nil.
func own(borrowed []byte) []byte { return append([]byte(nil), borrowed...) }

// Bit returns a truth value as C has it.
func Bit(is bool) int32 {
	if is {
		return 1
	}
	return 0
}

func (e imports) Xgo_panic(file pointer, line int32, expression pointer) {
	panic(fmt.Sprintf("bruit: %s:%d: cannot happen, yet it did: not %s", e.stringAt(file), line, e.stringAt(expression)))
}

func (e imports) Xgo_discard(block pointer, size int32) { e.discard(int(block), int(size)) }

func (e imports) Xgo_setting(name pointer) int64 {
	number, isSet := e.numbers[e.stringAt(name)]
	if !isSet {
		panic("bruit: the driver has not set " + e.stringAt(name))
	}
	return number
}

func (e imports) Xgo_member(name, addr, meta, versions pointer, state, hasCrashed, runID int32) {
	identity := Identity{string(e.bytesAt(name)), string(e.bytesAt(meta)), e.addrAt(addr), [6]uint8(e.at(versions, 6))}
	e.described = append(e.described, Member{identity, state, hasCrashed != 0, runID})
}

func (e imports) members() (all []Member) {
	all, e.described = e.described, nil
	return all
}

func (e imports) identity() Identity { return e.members()[0].Identity }

func (e imports) Xgo_started(engine, host pointer) { e.engine, e.host = engine, host }
func (e imports) Xgo_changed(isForgotten int32)    { e.hooks.Changed(e.members()[0], isForgotten != 0) }
func (e imports) Xgo_conflict(claimant pointer)    { e.hooks.Conflict(e.identity(), e.addrAt(claimant)) }
func (e imports) Xgo_admits() int32                { return Bit(e.hooks.Admits(e.members()[0])) }
func (e imports) Xgo_is_own(_, addr pointer) int32 { return Bit(e.hooks.IsOwn(e.addrAt(addr).Addr())) }
func (e imports) Xgo_looked(stream, runID int32)   { e.hooks.Looked(stream, runID, e.members()) }
func (e imports) Xgo_frame(chunk pointer)          { e.frame = append(e.frame, e.bytesAt(chunk)...) }
func (e imports) Xgo_spread(isLeave int32)         { e.hooks.Spread(isLeave != 0) }
func (e imports) Xgo_pong(_, number int32)         { e.hooks.Pong(uint16(number)) }
func (e imports) Xgo_export_state(out, _ pointer)  { e.setBytes(out, e.state) }
func (e imports) Xgo_ack_payload(out, _, _ int32)  { e.setBytes(out, e.hooks.AckPayload()) }

func (e imports) Xgo_trace(level int32, record, text pointer) {
	e.hooks.Trace(level, e.stringAt(record), e.stringAt(text))
}

func (e imports) Xgo_counts(health, rumours, alive, suspect, dead, slowProbes, slowTimeouts, local, remote int64) {
	e.counts = Counts{health, rumours, alive, suspect, dead, slowProbes, slowTimeouts, local, remote}
}

func (e imports) Xgo_wants_stream_ping(name pointer) int32 {
	return Bit(e.hooks.WantsStreamPing(string(e.bytesAt(name))))
}

func (e imports) Xgo_acked(roundTrip int64, payload pointer) {
	e.hooks.Acked(e.identity(), time.Duration(roundTrip), own(e.bytesAt(payload)))
}

func (e imports) Xgo_message(_, message, _ pointer) int32 {
	e.hooks.Message(own(e.bytesAt(message)))
	return 1
}

func (e imports) Xgo_sync(stream, join, wantsState int32) {
	e.hooks.Sync(stream, join != 0, wantsState != 0, e.members())
}

func (e imports) Xgo_merge_state(_, state pointer, join int32) {
	e.hooks.MergeState(own(e.bytesAt(state)), join != 0)
}

func (e imports) Xgo_joined(request int32, code Code, text pointer) {
	err := e.Err(code)
	if reason := e.bytesAt(text); err != nil && len(reason) > 0 {
		err = fmt.Errorf("%s (%w)", reason, err)
	}
	if code == WrongKey { // programs look for these words of memberlist
		err = fmt.Errorf("no installed keys could decrypt the message: %w", err)
	}
	e.hooks.Joined(request, err)
}

func (e imports) Xgo_datagram(size int32, to, name pointer, token int64, wantsRefusal int32) {
	e.hooks.Datagram(Datagram{own(e.at(e.packet, size)), e.addrAt(to), string(e.bytesAt(name)), token, wantsRefusal != 0})
}

func (e imports) Xgo_stream(operation, stream int32, to, chunk pointer, isWatched int32) {
	const open, send = 0, 1
	switch operation {
	case open:
		e.hooks.Open(stream, e.addrAt(to))
	case send:
		e.hooks.Send(stream, own(e.bytesAt(chunk)), isWatched != 0)
	default:
		e.hooks.Close(stream)
	}
}

// The rest is the engine's entropy and struct bruit_cipher, from Go's own library.

const nonceSize, tagSize = 12, 16

func (e imports) Xgo_entropy(_, out pointer, size int32) Code {
	_, err := rand.Read(e.at(out, size))
	return Bit(err != nil) * IO
}

func (e imports) Xgo_key_new(_, key pointer, size int32) pointer {
	e.lastKey++
	block, err := aes.NewCipher(e.at(key, size))
	if err == nil {
		e.keys[e.lastKey], err = cipher.NewGCM(block)
	}
	return Bit(err == nil) * e.lastKey
}

func (e imports) Xgo_key_free(_, key pointer) { delete(e.keys, key) }

func (e imports) Xgo_seal(_, key, nonce, aad, in pointer, size int32, out pointer) Code {
	e.keys[key].Seal(e.at(out, size+tagSize)[:0], e.at(nonce, nonceSize), e.at(in, size), e.bytesAt(aad))
	return OK
}

func (e imports) Xgo_unseal(_, key, nonce, aad, in pointer, size int32, out pointer) Code {
	_, err := e.keys[key].Open(e.at(out, max(size-tagSize, 0))[:0], e.at(nonce, nonceSize), e.at(in, size), e.bytesAt(aad))
	return Bit(err != nil) * WrongKey
}
