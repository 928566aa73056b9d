package bruit

// #include <bruit/bruit.h>
import "C"

// Serf's user events and queries.

import (
	"context"
	"regexp"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// UserEvent is an event that some member has sent.
type UserEvent struct {
	Name     string
	Payload  []byte
	Replayed bool // it came with a sync, so it may be old
}

// Send sends a [UserEvent] to all members, including this one. Name and payload may have 472 bytes together, or more
// with Config.EventSize. A caller that is faster than gossip waits for its turn.
func (m *Member) Send(ctx context.Context, name string, payload []byte) error {
	return inOp("send", m.until(ctx, "the event was not sent", func(now C.bruit_time) (bool, error) {
		if err := m.needModules(); err != nil {
			return false, err
		}
		if ctx.Err() != nil || C.bruit_event_held(m.engine) > 0 {
			return false, nil
		}
		result := C.bruit_user_event(m.engine, borrow(name), borrow(payload), false, now)
		if result == C.BRUIT_ETOOBIG {
			return true, fail(ErrTooBig, "name and payload have %d bytes: keep to %d bytes, or raise Config.EventSize",
				len(name)+len(payload), m.eventSize-eventOverhead)
		}
		return true, check(result, nil)
	}))
}

func (m *Member) takeUserEvent(event *C.struct_bruit_event) {
	var user C.struct_bruit_user_event
	if C.bruit_event_read_sized(event, &user, C.sizeof_struct_bruit_user_event) == 0 {
		m.events.add(UserEvent{copyText(user.name), copyBytes(user.payload), bool(user.is_replayed)})
	}
}

// Query is a question of the member Source.
type Query struct {
	Name     string
	Payload  []byte
	Source   string
	Deadline time.Time
	member   *Member
	handle   C.uint64_t
}

func (m *Member) takeQuery(event *C.struct_bruit_event) {
	var query C.struct_bruit_query
	if C.bruit_query_read_sized(event, &query, C.sizeof_struct_bruit_query) == 0 && !query.is_internal {
		m.events.add(Query{copyText(query.name), copyBytes(query.payload), copyText(query.source),
			m.timeOf(query.deadline), m, query.handle})
	}
}

// Respond sends the one response, of about 950 bytes or as Config.ResponseSize allows.
// It returns ErrTimeout after the query's deadline.
func (q Query) Respond(ctx context.Context, payload []byte) error {
	return inOp("respond", q.member.call(ctx, func(now C.bruit_time) error {
		engine, bytes := q.member.engine, borrow(payload)
		result := C.bruit_query_respond(engine, q.handle, bytes, now)
		if result == 0 {
			return nil
		}
		return fail(Code(result), "%s", core.ExplainResponse(unsafe.Pointer(engine), uint64(q.handle), payload, int(result)))
	}))
}

// QueryOptions narrows a query. A nil *QueryOptions asks all members.
type QueryOptions struct {
	Members []string          // only members with these names
	Tags    map[string]string // only members whose tags match these regular expressions
	Timeout time.Duration     // for the responses, at most a day; by default some seconds, more in a large cluster
	Relays  uint8             // members that forward a copy of each response, for networks with much loss
}

// QueryResult has the responses by member. Members that did not respond in time are missing.
type QueryResult struct {
	Responses map[string][]byte
	Asked     int // the members that the query was for
}

// Query asks the live members, including this one, and returns when all have responded or the query's timeout has
// passed. If the context ends first, it returns the responses so far with the error.
func (m *Member) Query(ctx context.Context, name string, payload []byte, options *QueryOptions) (QueryResult, error) {
	var a arena
	defer a.free()
	result := QueryResult{Responses: map[string][]byte{}}
	params, err := queryParams(&a, options)
	if err != nil {
		return result, inOp("query", err)
	}
	params.name, params.payload = a.bytes([]byte(name)), a.bytes(payload)
	err = m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_QUERY_DONE,
		state: "not all members have responded",
		start: func(number *C.uint32_t, now C.bruit_time) error {
			if err := m.needModules(); err != nil {
				return err
			}
			result := C.bruit_query_start(m.engine, params, number, now)
			return check(result, whys{ErrTooBig: core.ExplainQuery(unsafe.Pointer(m.engine), int(result))})
		},
		answer: func(event *C.struct_bruit_event) {
			var answer C.struct_bruit_query_answer
			if C.bruit_query_answer_read_sized(event, &answer, C.sizeof_struct_bruit_query_answer) == 0 {
				result.Responses[copyText(answer.from)] = copyBytes(answer.payload)
			}
		},
		end: func(event *C.struct_bruit_event) error {
			var done C.struct_bruit_query_done
			err := check(C.bruit_query_done_read_sized(event, &done, C.sizeof_struct_bruit_query_done), nil)
			result.Asked = int(done.expected)
			return err
		},
		abandon: func(number C.uint32_t, now C.bruit_time) { C.bruit_query_stop(m.engine, number, now) },
	})
	return result, inOp("query", err)
}

func queryParams(a *arena, options *QueryOptions) (*C.struct_bruit_query_params, error) {
	if options == nil {
		options = &QueryOptions{}
	}
	var nodes []C.struct_bruit_bytes
	for _, name := range options.Members {
		nodes = append(nodes, a.bytes([]byte(name)))
	}
	var tags []C.struct_bruit_tag_filter
	for tag, pattern := range options.Tags {
		if _, err := regexp.Compile(pattern); err != nil { // the members would only ignore the query
			return nil, fail(ErrInvalid, "the filter of the tag %q: %w", tag, err)
		}
		tags = append(tags, C.struct_bruit_tag_filter{tag: a.bytes([]byte(tag)), expr: a.bytes([]byte(pattern))})
	}
	return &C.struct_bruit_query_params{
		struct_size: C.sizeof_struct_bruit_query_params,
		nodes:       array(a, nodes), node_count: C.size_t(len(nodes)),
		tags: array(a, tags), tag_count: C.size_t(len(tags)),
		relay_factor: C.uint8_t(options.Relays), timeout: nanoseconds(min(options.Timeout, 24*time.Hour)),
		until: C.BRUIT_QUERY_UNTIL_RESPONDED,
	}, nil
}
