package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"net/netip"
	"time"
)

// Message is a direct message or a request. In a memberlist cluster, it may also be a broadcast.
type Message struct {
	From     string // empty from a plain memberlist program, which does not name itself
	Addr     netip.AddrPort
	Payload  []byte
	Deadline time.Time // when the sender of a request gives up
	member   *Member
	handle   C.uint64_t
}

// SendTo sends up to 8 MiB to one member, and returns when that member's program has received them. Nothing arrives
// twice. After ErrUnreachable, ErrRefused and ErrFull the message has not arrived; after other errors it may have.
// A plain memberlist program gets it as a reliable user message.
func (m *Member) SendTo(ctx context.Context, member string, payload []byte) error {
	_, err := m.sendDirect(ctx, member, payload, false)
	return inOp("send to "+member, err)
}

// Request is SendTo, and also waits for the answer. The error is ErrRemote after [Message.Fail].
func (m *Member) Request(ctx context.Context, member string, payload []byte) ([]byte, error) {
	answer, err := m.sendDirect(ctx, member, payload, true)
	return answer, inOp("request to "+member, err)
}

const directTooBig = "a message or answer may have 8 MiB"

var (
	directStartWhys = whys{
		ErrUnreachable: "no live member has this name",
		ErrUnsupported: "Serf agents and members with heartbeats take no messages, and memberlist programs no requests",
		ErrTooBig:      directTooBig,
		ErrInvalid:     "a memberlist program would ignore an empty message",
	}
	directEndWhys = whys{
		ErrUnreachable: "the member has failed or left, or takes no connection; nothing has arrived",
		ErrRefused:     "the member has no inbox (Config.Inbox); nothing has arrived",
		ErrFull:        "the member's inbox is full; nothing has arrived",
		ErrReset:       "the connection has ended; the message may have arrived",
		ErrTimeout:     "no reply in time; the message may have arrived",
	}
)

func (m *Member) sendDirect(ctx context.Context, to string, payload []byte, isRequest bool) (answer []byte, err error) {
	name, bytes := borrow(to), borrow(payload)
	err = m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_DIRECT_DONE,
		state: "no reply yet; the message may have arrived",
		start: func(number *C.uint32_t, now C.bruit_time) error {
			var result C.int
			if timeout := timeLeft(ctx, 24*time.Hour); isRequest {
				result = C.bruit_direct_request(m.engine, name, bytes, timeout, number, now)
			} else {
				result = C.bruit_direct_send(m.engine, name, bytes, timeout, number, now)
			}
			if result == C.BRUIT_EFULL {
				return errNoRoom
			}
			return check(result, directStartWhys)
		},
		end: func(event *C.struct_bruit_event) error {
			if event.error == C.BRUIT_EREMOTE {
				return fail(ErrRemote, "the member answers %q", copyText(event.data))
			}
			if event.error == 0 {
				answer = copyBytes(event.data)
			}
			return check(event.error, directEndWhys)
		},
		abandon: func(number C.uint32_t, now C.bruit_time) { C.bruit_direct_cancel(m.engine, number, now) },
	})
	return answer, err
}

// Receive waits for the next message or request. It needs Config.Inbox. Several goroutines may receive; each message
// goes to one of them.
func (m *Member) Receive(ctx context.Context) (message Message, err error) {
	if !m.hasInbox {
		return message, inOp("receive", fail(ErrInvalid, "this member has no inbox: set Config.Inbox"))
	}
	err = m.until(ctx, "no message has come", func(now C.bruit_time) (bool, error) {
		var raw C.struct_bruit_direct_message
		if ctx.Err() != nil || !C.bruit_direct_next_sized(m.engine, &raw, now, C.sizeof_struct_bruit_direct_message) {
			return false, nil
		}
		message = Message{From: copyText(raw.from), Addr: addrFromC(raw.addr), Payload: copyBytes(raw.payload),
			member: m, handle: raw.handle}
		if message.IsRequest() {
			message.Deadline = m.timeOf(raw.deadline)
		}
		return true, nil
	})
	return message, inOp("receive", err)
}

// IsRequest reports whether the sender waits for Respond or Fail.
func (message Message) IsRequest() bool { return message.handle != 0 }

// Respond answers a request with up to 8 MiB.
func (message Message) Respond(ctx context.Context, answer []byte) error {
	bytes := borrow(answer)
	return message.reply(ctx, func(engine *C.struct_bruit_engine, now C.bruit_time) C.int {
		return C.bruit_direct_respond(engine, message.handle, bytes, now)
	})
}

// Fail answers a request with the text of an error.
func (message Message) Fail(ctx context.Context, failure error) error {
	text := borrow(fmt.Sprint(failure))
	return message.reply(ctx, func(engine *C.struct_bruit_engine, now C.bruit_time) C.int {
		return C.bruit_direct_fail(engine, message.handle, text, now)
	})
}

func (message Message) reply(ctx context.Context, send func(*C.struct_bruit_engine, C.bruit_time) C.int) error {
	if !message.IsRequest() {
		return inOp("respond", fail(ErrInvalid, "the message is no request"))
	}
	return inOp("respond", message.member.call(ctx, func(now C.bruit_time) error {
		return check(send(message.member.engine, now), whys{
			ErrReset:  "the connection has ended, and the sender has an error",
			ErrTooBig: directTooBig,
			ErrFull:   "too many answers wait for the network: try again later",
		})
	}))
}
