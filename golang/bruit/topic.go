package bruit

// #include <bruit/bruit.h>
//
// // Returns 1 if the message waits for a neighbour. One function, because each call from Go has its cost.
// static int publish_and_ask(struct bruit_engine *engine, struct bruit_bytes topic, struct bruit_bytes payload,
//                            bruit_time now) {
//     int error = bruit_topic_publish(engine, topic, payload, now);
//     return error != 0 ? error : bruit_topic_awaits_neighbour(engine, topic, now);
// }
import "C"

import (
	"context"
	"fmt"
	"strings"
	"time"

	"bruit/golang/internal/core"
)

// TopicMessage is a message that some member has published.
type TopicMessage struct {
	Topic     string
	Publisher string
	Payload   []byte
	Feed      uint64 // identifies one life of the publisher on this topic; order holds within a feed
	Number    uint64 // in the feed, from 1
	Age       time.Duration
}

// Gap is the error with which a subscription says that it has missed messages. The subscription goes on after it.
type Gap struct {
	Reason    string // "expired", "refused", "ignored", "overrun" or "unknown"
	Topic     string // empty if any topic may have lost messages
	Publisher string
	Lost      uint64 // 0 if the number is unknown
}

func (g *Gap) Error() string {
	if g.Topic == "" {
		return fmt.Sprintf("bruit: messages were missed (%s)", g.Reason)
	}
	return fmt.Sprintf("bruit: messages of %q on %q were missed (%s)", g.Publisher, g.Topic, g.Reason)
}

// Publish sends up to 8 MiB to the subscriptions of all members, including this one. Each running member gets each
// message once and in order, or a [*Gap]. A caller that is faster than the network waits.
//
// On a new topic, Publish also waits until a neighbour has asked for it, for a second at most: a Go program gets no turn
// at its end, and would take the first messages with it.
func (m *Member) Publish(ctx context.Context, topic string, payload []byte) error {
	if err := m.needModules(); err != nil {
		return inOp("publish", err)
	}
	name, bytes := borrow(topic), borrow(payload)
	isPublished := false
	err := m.until(ctx, "the message was not published", func(now C.bruit_time) (bool, error) {
		if isPublished {
			return !bool(C.bruit_topic_awaits_neighbour(m.engine, name, now)), nil
		}
		if ctx.Err() != nil {
			return false, nil
		}
		result := C.publish_and_ask(m.engine, name, bytes, now)
		isPublished = result >= 0
		if isPublished || result == C.BRUIT_EFULL {
			return result == 0, nil
		}
		return true, fail(Code(result), "%s", core.ExplainPublish(int(result)))
	})
	if isPublished {
		return nil
	}
	return inOp("publish", err)
}

// Subscription reads the topics with a prefix. One goroutine at a time may use it. It needs no closing, and a slow one
// delays nobody. One that waits costs nothing when other topics have messages.
type Subscription struct {
	member   *Member
	interest core.Interest
	reader   *C.struct_bruit_topic_reader
	err      error // of subscribing; Next reports it
}

// SubscribeOptions say which messages a subscription gets besides those that are published from now on.
type SubscribeOptions struct {
	Exact  bool // only the topic with exactly this name, instead of all that begin with it
	Replay bool // also all older messages that are kept
	Newest bool // also the newest older message of each topic, if it is kept
}

// Subscribe returns a subscription to the topics that begin with prefix. It gets nothing whose age shows that it was
// published before, also if this member has just started.
func (m *Member) Subscribe(prefix string) *Subscription {
	return m.SubscribeWith(prefix, SubscribeOptions{})
}

// Replay is Subscribe, but begins with the oldest message that is kept: see Config.TopicKeep.
func (m *Member) Replay(prefix string) *Subscription {
	return m.SubscribeWith(prefix, SubscribeOptions{Replay: true})
}

// SubscribeWith is Subscribe with options. Next reports a mistake in them.
func (m *Member) SubscribeWith(name string, options SubscribeOptions) *Subscription {
	var flags C.uint32_t
	if options.Exact {
		flags |= C.BRUIT_TOPIC_EXACT
	}
	if options.Replay {
		flags |= C.BRUIT_TOPIC_REPLAY
	}
	if options.Newest {
		flags |= C.BRUIT_TOPIC_NEWEST
	}
	s := &Subscription{member: m, reader: new(C.struct_bruit_topic_reader),
		interest: core.Interest{Subject: core.Topic, Name: name, IsPrefix: !options.Exact}}
	s.err = m.read(func() error {
		if err := m.needModules(); err != nil {
			return err
		}
		return check(C.bruit_topic_subscribe(m.engine, s.reader, borrow(name), flags, m.now()), whys{
			ErrInvalid: "a name has at most 255 bytes, Exact needs one, and Replay and Newest exclude each other",
		})
	})
	return s
}

// Next waits for the next message. If messages were missed, the error is a [*Gap].
func (s *Subscription) Next(ctx context.Context) (message TopicMessage, err error) {
	if s.err != nil {
		return message, inOp("subscription", s.err)
	}
	err = s.member.watch(ctx, "no message has come", s.interest, &s.reader.cursor, func() (isFound bool, err error) {
		message, isFound, err = s.read()
		return isFound, err
	})
	return message, inOp("subscription", err)
}

func (s *Subscription) read() (message TopicMessage, isFound bool, err error) {
	m := s.member
	var raw C.struct_bruit_topic_message
	switch {
	case !bool(C.bruit_topic_read_sized(m.engine, s.reader, &raw, m.now(), C.sizeof_struct_bruit_topic_message)):
		return message, false, nil
	case raw.gap != C.BRUIT_GAP_NONE:
		return message, true, &Gap{C.GoString(C.bruit_gap_text(raw.gap)), copyText(raw.topic), copyText(raw.publisher),
			uint64(raw.lost)}
	}
	return newTopicMessage(&raw), true, nil
}

func newTopicMessage(raw *C.struct_bruit_topic_message) TopicMessage {
	return TopicMessage{Topic: copyText(raw.topic), Publisher: copyText(raw.publisher), Payload: copyBytes(raw.payload),
		Feed: uint64(raw.feed), Number: uint64(raw.number), Age: time.Duration(raw.age)}
}

// Verdict decides about another member's message before subscriptions and further members get it.
type Verdict int

// The verdicts.
const (
	Accept Verdict = C.BRUIT_TOPIC_ACCEPT
	Ignore Verdict = C.BRUIT_TOPIC_IGNORE // they get a gap in its place
	Reject Verdict = C.BRUIT_TOPIC_REJECT // it may be forged: fetch it from another member, and else ignore it
)

// Validators are functions by the prefix of the topics that they check. The longest prefix that matches counts.
// They run one at a time on a goroutine of the member, and may call the member.
type Validators map[string]func(TopicMessage) Verdict

func (v Validators) register(engine *C.struct_bruit_engine, now C.bruit_time) error {
	for prefix, validate := range v {
		if validate == nil {
			return fail(ErrInvalid, "the validator of %q is nil", prefix)
		}
		if err := check(C.bruit_topic_check(engine, borrow(prefix), true, now), whys{
			ErrInvalid:  "the prefix of a validator may have 255 bytes",
			ErrFull:     "a member may have 64 validators",
			ErrNotFound: "a memberlist cluster has no topics: leave Validators empty",
		}); err != nil {
			return err
		}
	}
	return nil
}

func (v Validators) judge(message TopicMessage) Verdict {
	longest := ""
	for prefix := range v {
		if strings.HasPrefix(message.Topic, prefix) && len(prefix) > len(longest) {
			longest = prefix
		}
	}
	if verdict := v[longest](message); verdict == Accept || verdict == Reject {
		return verdict
	}
	return Ignore
}

// validate runs until the member closes. Close does not wait for it, because a validator may be the caller.
func (m *Member) validate(validators Validators) {
	var message TopicMessage
	var raw C.struct_bruit_topic_message
	for m.until(m.life, "", func(C.bruit_time) (bool, error) {
		if !C.bruit_topic_next_unchecked_sized(m.engine, &raw, C.sizeof_struct_bruit_topic_message) {
			return false, nil
		}
		message = newTopicMessage(&raw)
		return true, nil
	}) == nil {
		verdict := C.enum_bruit_topic_verdict(validators.judge(message))
		m.input(func(now C.bruit_time) { C.bruit_topic_judge(m.engine, raw.cursor, verdict, now) })
	}
}

// TopicInfo describes a topic since this member heard of it.
type TopicInfo struct {
	Name            string
	Publishers      int
	Messages, Bytes uint64
	Lost            uint64        // messages in gaps
	Lag             time.Duration // for how long this member has been behind
	Rate            float64       // messages a second
}

// Topics returns the topics that had a message in the last hour, in no particular order.
func (m *Member) Topics() (topics []TopicInfo, err error) {
	err = m.read(func() error {
		var raw C.struct_bruit_topic_info
		for C.bruit_topic_get_sized(m.engine, C.size_t(len(topics)), &raw, C.sizeof_struct_bruit_topic_info) {
			topics = append(topics, TopicInfo{copyText(raw.name), int(raw.publishers), uint64(raw.messages),
				uint64(raw.bytes), uint64(raw.lost), time.Duration(raw.lag), float64(raw.rate)})
		}
		return m.needModules()
	})
	return topics, inOp("topics", err)
}
