// Package engine gives Go's types to bruit's engine, which the generated package internal/wasm holds.
//
// <bruit/engine.h> and <bruit/module.h> describe the calls. One goroutine at a time may use an Engine, and it must
// call Pull after its other calls.
package engine

import (
	"crypto/cipher"
	"errors"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist/internal/wasm"
)

// Code is a result of <bruit/error.h>.
type Code = int32

const OK, TooBig, Timeout, Refused, Unreachable, Reset, WrongKey, IO Code = 0, -6, -10, -11, -12, -13, -15, -17

// The values of enum bruit_watch.
const WatchOff, WatchOn, WatchCrashes = 0, 1, 3

// The largest datagram, message on a stream and state of a sync, in bytes; and the longest time.
const DatagramMax, MessageMax, StateMax, Year = 65507, 16 << 20, 20 << 20, 365 * 24 * time.Hour

// JoinsMax joins may be under way.
const JoinsMax = 16

// Config has the fields of struct bruit_config.
type Config struct {
	Name, Label string
	Advertise   netip.AddrPort
	Meta        []byte
	Allowed     []netip.Prefix
	Numbers     map[string]int64 // those that wasm/glue.c asks for, by their names in C
}

// Engine is one member of a cluster, without input or output.
type Engine struct {
	hooks                Hooks
	numbers              map[string]int64
	born                 time.Time
	code                 *wasm.Module
	memory               *[]byte
	room                 []byte // the mapping that holds the memory; nil on Go's heap
	engine, host, packet pointer
	arguments            []pointer
	described            []Member
	keys                 map[pointer]cipher.AEAD
	lastKey              pointer
	state, frame         []byte // during Resume, and during Frame
	counts               Counts
}

// New starts an engine, which calls hooks at once.
func New(c Config, hooks Hooks) (*Engine, error) {
	e := &Engine{hooks: hooks, numbers: c.Numbers, born: time.Now(), keys: map[pointer]cipher.AEAD{}}
	e.code = wasm.New(imports{e})
	e.memory = e.code.Xmemory().Slice()
	e.makeRoom()
	e.code.X_initialize()
	e.packet = e.code.Xmalloc(DatagramMax + 8)
	var cidrs []byte
	for _, prefix := range c.Allowed {
		cidr := [18]byte{17: byte(prefix.Bits())}
		cidr[16] = byte(copy(cidr[:], prefix.Addr().AsSlice()))
		cidrs = append(cidrs, cidr[:]...)
	}
	if why := e.code.Xstart(e.putBytes([]byte(c.Name)), e.putAddr(c.Advertise), e.putBytes(c.Meta),
		e.putBytes([]byte(c.Label)), e.put(cidrs), int32(len(c.Allowed)), e.now()); why != 0 {
		defer e.Free()
		return nil, errors.New(e.stringAt(why))
	}
	return e, nil
}

// LimitSources switches the rule of <bruit/sources.h> on, with the value of its variable.
func (e *Engine) LimitSources(variable string) error {
	return e.errorAt(e.code.Xlimit_sources(e.put([]byte(variable + "\x00"))))
}

// CheckTarget returns an error if that rule forbids the address.
func (e *Engine) CheckTarget(to netip.AddrPort) error {
	return e.errorAt(e.code.Xrefusal(e.putAddr(to)))
}

func (e *Engine) errorAt(why pointer) error {
	if why == 0 {
		return nil
	}
	return errors.New(e.stringAt(why))
}

// Free gives the memory back. No call may follow.
func (e *Engine) Free() {
	*e.memory = nil
	unmap(e.room)
}

func (e *Engine) now() int64 { return int64(time.Since(e.born)) }

// Err returns nil for OK.
func (e *Engine) Err(code Code) error {
	if code >= OK {
		return nil
	}
	return errors.New(e.stringAt(e.code.Xbruit_strerror(code)))
}

// Pull passes all outputs to the hooks, and returns the time for Tick.
func (e *Engine) Pull() time.Time {
	due := uint64(e.code.Xpull(e.packet, DatagramMax+8, e.now()))
	for _, p := range e.arguments {
		e.code.Xrelease(p)
	}
	if e.arguments = e.arguments[:0]; e.room != nil && len(*e.memory) > len(e.room)/2 {
		e.makeRoom()
	}
	return e.born.Add(time.Duration(min(due, uint64(100*Year))))
}

func (e *Engine) Tick() { e.code.Xbruit_tick(e.engine, e.now()) }
func (e *Engine) SendFailed(token int64, why Code) {
	e.code.Xbruit_send_failed(e.engine, token, why, e.now())
}
func (e *Engine) Opened(stream int32) { e.code.Xbruit_stream_opened(e.engine, stream, e.now()) }
func (e *Engine) Sent(stream int32)   { e.code.Xbruit_stream_sent(e.engine, stream, e.now()) }
func (e *Engine) Closed(stream int32, why Code) {
	e.code.Xbruit_stream_closed(e.engine, stream, why, e.now())
}
func (e *Engine) SetMeta(meta []byte) Code {
	return e.code.Xbruit_set_meta(e.engine, e.putBytes(meta), e.now())
}
func (e *Engine) AddKey(key []byte) Code { return e.code.Xbruit_key_add(e.engine, e.putBytes(key)) }
func (e *Engine) UseKey(key []byte) Code { return e.code.Xbruit_key_use(e.engine, e.putBytes(key)) }
func (e *Engine) RemoveKey(key []byte) Code {
	return e.code.Xbruit_key_remove(e.engine, e.putBytes(key))
}

// Leave has nothing to hand over, and no timeout.
func (e *Engine) Leave() Code { return e.code.Xbruit_stop(e.engine, 0, 0, int64(Year), e.now()) }

func (e *Engine) RecvDatagram(from netip.AddrPort, datagram []byte) {
	e.code.Xbruit_recv_datagram(e.engine, e.putAddr(from), e.putBytes(datagram), e.now())
}

func (e *Engine) RecvStream(stream int32, chunk []byte) {
	e.code.Xbruit_recv_stream(e.engine, stream, e.putBytes(chunk), e.now())
}

func (e *Engine) Accepted(from netip.AddrPort) (stream int32, code Code) {
	out := e.reserve(4)
	code = e.code.Xbruit_stream_accepted(e.engine, e.putAddr(from), out, e.now())
	return e.wordAt(out), code
}

func (e *Engine) Join(to netip.AddrPort) (request int32, code Code) {
	result := e.code.Xjoin(e.putAddr(to), e.now())
	return int32(result), Code(min(result, 0))
}

// Look asks the named member for its list, for Hooks.Looked. Neither side merges anything.
func (e *Engine) Look(to netip.AddrPort, name string) Code {
	return e.code.Xlook(e.putAddr(to), e.putBytes([]byte(name)), e.now())
}

// Resume answers Hooks.Sync. A sync that has ended meanwhile is no error.
func (e *Engine) Resume(stream int32, state []byte, refusal string) {
	var why pointer
	if refusal != "" {
		why = e.put([]byte(refusal + "\x00"))
	}
	e.state = state
	e.code.Xbruit_sync_resume(e.engine, stream, why, e.now())
	e.state = nil
}

func (e *Engine) Ping(to netip.AddrPort, name string, number uint16) Code {
	e.code.Xbruit_host_input(e.host, e.now())
	return e.code.Xbruit_host_ping(e.host, e.putAddr(to), e.putBytes([]byte(name)), int32(number))
}

// Frame returns all bytes of a stream that carries the message. It plays a connection that takes them at once, so
// that slow peers cannot use up the few streams that the engine allows for messages.
func (e *Engine) Frame(to netip.AddrPort, message []byte) ([]byte, Code) {
	if len(message) > MessageMax {
		return nil, TooBig
	}
	now := e.now() // the clock stands still, so that the engine begins nothing else meanwhile
	e.code.Xbruit_host_input(e.host, now)
	e.code.Xpull(e.packet, DatagramMax+8, now)
	e.frame = make([]byte, 0, len(message)+512)
	code := e.code.Xframe(e.putAddr(to), e.putBytes(message), now)
	frame := e.frame
	e.frame = nil
	return frame, code
}

// Pack returns a datagram with the first messages and their number, or a Code in place of the number.
// It has a checksum if name is a member that reads one, unless the first message fits only without.
func (e *Engine) Pack(to netip.AddrPort, name string, messages [][]byte) ([]byte, int32) {
	messages = messages[:min(len(messages), 255)] // a compound has no more parts
	list, size, who := e.reserve(8*len(messages)), e.reserve(4), e.putBytes([]byte(name))
	for i, message := range messages {
		e.setBytes(list+8*int32(i), message[:min(len(message), DatagramMax)]) // a cut message does not fit either
	}
	taken := e.code.Xpack(e.putAddr(to), who, list, int32(len(messages)), e.packet, DatagramMax, size)
	if taken < 0 {
		return nil, taken
	}
	return own(e.at(e.packet, e.wordAt(size))), taken
}

func (e *Engine) Counts() Counts {
	e.code.Xcount()
	return e.counts
}
