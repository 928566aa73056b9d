// Package bruit makes a Go program a member of a bruit or Serf cluster, through cgo and <bruit/thread.h>.
package bruit

/*
#cgo pkg-config: bruit-uv bruit-openssl
#include <bruit/thread.h>
#include <stdlib.h>

// cgo cannot expand macros or convert a handle to a pointer, so these functions do it.

void bruitOnEvent(uintptr_t, struct bruit_event *);
void bruitOnMember(uintptr_t, struct bruit_member *);
void bruitOnAnswer(uintptr_t, struct bruit_query_answer *);

static void on_event(struct bruit_thread *thread, void *handle, const struct bruit_event *event) {
	bruitOnEvent((uintptr_t)handle, (struct bruit_event *)event);
}
static void on_member(void *handle, const struct bruit_member *member) {
	bruitOnMember((uintptr_t)handle, (struct bruit_member *)member);
}
static void on_answer(void *handle, const struct bruit_query_answer *answer) {
	bruitOnAnswer((uintptr_t)handle, (struct bruit_query_answer *)answer);
}

static int start_thread(struct bruit_thread **out, struct bruit_bytes name, const char *bind, const char **tags,
		struct bruit_bytes key, struct bruit_cipher *cipher, struct bruit_bytes datacenter, int64_t retry_interval,
		bool trusts_seeds, uintptr_t handle, char *why, size_t why_size) {
	struct bruit_config config;
	bruit_config_lan(&config);
	config.name = name;
	config.datacenter = datacenter;
	if (retry_interval != 0)
		config.retry_interval = retry_interval < 0 ? 0 : (bruit_time)retry_interval;
	config.keys = &key;
	config.key_count = cipher != NULL;
	struct bruit_env env = {.cipher = cipher};
	struct bruit_thread_options options = {.bind = *bind ? bind : NULL, .tags = tags, .config = &config, .env = &env,
		.on_event = on_event, .context = (void *)handle, .trusts_seeds = trusts_seeds};
	return bruit_thread_start(out, &options, why, why_size);
}
static int configure_events(void *size_limit, struct bruit_engine *engine, bruit_time now) {
	struct bruit_event_options options;
	bruit_event_options_default(&options);
	options.size_limit = (uint32_t)(uintptr_t)size_limit;
	return bruit_event_configure(engine, &options);
}
static int set_event_size(struct bruit_thread *thread, uintptr_t size_limit) {
	return bruit_thread_call(thread, configure_events, (void *)size_limit);
}
static int list_members(struct bruit_thread *thread, uintptr_t handle) {
	return bruit_thread_members(thread, on_member, (void *)handle);
}
static int ask_members(struct bruit_thread *thread, const char *name, struct bruit_bytes payload, bruit_time timeout,
		uintptr_t handle) {
	return bruit_thread_ask(thread, name, payload, timeout, on_answer, (void *)handle);
}
*/
import "C"

import (
	"fmt"
	"runtime/cgo"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// Config describes a member. Its zero value is usable.
type Config struct {
	Name    string // unique in the cluster; by default the host's name
	Bind    string // "host" or "host:port"; by default 0.0.0.0:7946. Port 0 takes a free one
	Tags    map[string]string
	Key     []byte // 16, 24 or 32 bytes; nil: no encryption
	Backlog int    // the capacity of Events; by default 4,096

	Datacenter    string        // members that were given different ones refuse each other; "": joins any
	RetryInterval time.Duration // between lookups of the addresses of Join; by default 30 s. Negative: none
	TrustSeeds    bool          // Join takes "file://PATH" and "exec://COMMAND"; no stranger may choose an address

	// EventSize limits the events that we send: name, payload and up to 40 bytes of encoding.
	// By default 512, as in Serf; at most 9,216.
	EventSize int
}

// eventOverhead is what the encoding adds to the name and payload of an event at most.
const eventOverhead = 40

// Member is one member of a cluster. Goroutines may share it.
type Member struct {
	addr      string
	events    chan Event
	eventSize int
	dropped   atomic.Uint64
	handle    cgo.Handle
	cipher    *C.struct_bruit_cipher

	lock   sync.Mutex
	thread *C.struct_bruit_thread // nil after Close
	calls  sync.WaitGroup
}

// Start opens the sockets. End the member with Leave or Close.
func Start(config Config) (*Member, error) {
	texts := []string{config.Bind}
	for key, value := range config.Tags {
		if strings.Contains(key, "=") {
			return nil, &explained{ErrInvalid, fmt.Sprintf("the name of the tag %q contains '='", key)}
		}
		texts = append(texts, key+"="+value)
	}
	if config.Backlog <= 0 {
		config.Backlog = 4096
	}
	if config.EventSize == 0 {
		config.EventSize = C.BRUIT_USER_EVENT_SIZE_LIMIT
	}
	if config.EventSize <= eventOverhead || config.EventSize > C.BRUIT_USER_EVENT_SIZE_MAX {
		return nil, &explained{ErrInvalid, fmt.Sprintf("EventSize is %d: write %d to %d", config.EventSize,
			eventOverhead+1, C.BRUIT_USER_EVENT_SIZE_MAX)}
	}
	m := &Member{events: make(chan Event, config.Backlog), eventSize: config.EventSize}
	m.handle = cgo.NewHandle(m)
	err := withStrings(texts, func(c []*C.char) error {
		if config.Key != nil {
			if err := m.openCipher(); err != nil {
				return err
			}
		}
		var thread *C.struct_bruit_thread
		var why reason
		code := C.start_thread(&thread, borrow([]byte(config.Name)), c[0], &c[1], borrow(config.Key), m.cipher,
			borrow([]byte(config.Datacenter)), C.int64_t(config.RetryInterval), C.bool(config.TrustSeeds),
			C.uintptr_t(m.handle), &why[0], C.size_t(len(why)))
		m.thread = thread
		return why.explain(errorOf(code))
	})
	if err != nil {
		m.release()
		return nil, err
	}
	if err := errorOf(C.set_event_size(m.thread, C.uintptr_t(config.EventSize))); err != nil {
		m.Close()
		return nil, err
	}
	m.addr = C.GoString(C.bruit_thread_address(m.thread))
	return m, nil
}

// The engine keeps a pointer to the cipher, so the cipher lies in C's memory.
func (m *Member) openCipher() error {
	cipher := (*C.struct_bruit_cipher)(C.malloc(C.sizeof_struct_bruit_cipher))
	if err := errorOf(C.bruit_cipher_openssl(cipher)); err != nil {
		C.free(unsafe.Pointer(cipher))
		return &explained{err, C.GoString(C.bruit_cipher_openssl_hint())}
	}
	m.cipher = cipher
	return nil
}

func (m *Member) release() {
	if m.cipher != nil {
		C.bruit_cipher_openssl_close(m.cipher)
		C.free(unsafe.Pointer(m.cipher))
	}
	m.handle.Delete()
	close(m.events)
}

// call keeps Close from freeing the thread during a C function.
func (m *Member) call(function func(*C.struct_bruit_thread) C.int) error {
	m.lock.Lock()
	thread := m.thread
	if thread == nil {
		m.lock.Unlock()
		return ErrClosed
	}
	m.calls.Add(1)
	m.lock.Unlock()
	defer m.calls.Done()
	return errorOf(function(thread))
}

// Leave tells the cluster that we leave, within twice the timeout, and closes. Waiting calls return ErrClosed.
func (m *Member) Leave(timeout time.Duration) error {
	defer m.Close()
	return m.call(func(t *C.struct_bruit_thread) C.int { return C.bruit_thread_leave(t, nanoseconds(timeout)) })
}

// Close stops the member when its running calls have ended. The others then detect a failure.
func (m *Member) Close() {
	m.lock.Lock()
	thread := m.thread
	m.thread = nil
	m.lock.Unlock()
	if thread != nil {
		m.calls.Wait()
		C.bruit_thread_free(thread)
		m.release()
	}
}

// Addr returns the bound address as "ip:port".
func (m *Member) Addr() string { return m.addr }

// Events returns the channel of events, which closes with the member. A full channel drops events.
func (m *Member) Events() <-chan Event { return m.events }

// Dropped returns the number of events that found the channel full.
func (m *Member) Dropped() uint64 { return m.dropped.Load() }

// Join tries to join through "host", "host:port" or "srv://NAME" until the timeout. After a success the address stays
// a seed: it is looked up again until the member leaves. A join that reaches only this member succeeds; see Alone.
// Within the timeout, Join also waits until this member has the replicated state.
func (m *Member) Join(address string, timeout time.Duration) error {
	var why reason
	return withStrings([]string{address}, func(c []*C.char) error {
		return why.explain(m.call(func(t *C.struct_bruit_thread) C.int {
			return C.bruit_thread_join(t, c[0], nanoseconds(timeout), &why[0], C.size_t(len(why)))
		}))
	})
}

// Alone reports whether no other member is live.
func (m *Member) Alone() bool {
	var live C.int
	_ = m.call(func(t *C.struct_bruit_thread) C.int { // a closed member is alone
		live = C.bruit_thread_members(t, nil, nil)
		return live
	})
	return live <= 1
}

// Wait returns when at least count members are live, including us.
func (m *Member) Wait(count int, timeout time.Duration) error {
	return m.call(func(t *C.struct_bruit_thread) C.int {
		return C.bruit_thread_wait(t, C.size_t(max(count, 0)), nanoseconds(timeout))
	})
}

// Members returns the live members by name, including us.
func (m *Member) Members() ([]Peer, error) {
	var peers []Peer
	handle := cgo.NewHandle(&peers)
	defer handle.Delete()
	err := m.call(func(t *C.struct_bruit_thread) C.int { return C.list_members(t, C.uintptr_t(handle)) })
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Name, b.Name) })
	return peers, err
}

// Send sends a UserEvent to all members, including us. Name and payload may have 472 bytes together, or more with
// Config.EventSize. A caller that is faster than gossip waits for its turn.
func (m *Member) Send(name string, payload []byte) error {
	err := withStrings([]string{name}, func(c []*C.char) error {
		return m.call(func(t *C.struct_bruit_thread) C.int { return C.bruit_thread_send(t, c[0], borrow(payload)) })
	})
	if err == ErrTooBig {
		return &explained{err, fmt.Sprintf("the event's name and payload have %d bytes, and its encoding adds up to %d, "+
			"but the limit is %d: keep to %d bytes, or raise Config.EventSize", len(name)+len(payload), eventOverhead,
			m.eventSize, m.eventSize-eventOverhead)}
	}
	return err
}

// Query asks all members, including us. It returns the responses by member when all have come, or after the timeout.
func (m *Member) Query(name string, payload []byte, timeout time.Duration) (map[string][]byte, error) {
	responses := map[string][]byte{}
	handle := cgo.NewHandle(responses)
	defer handle.Delete()
	return responses, withStrings([]string{name}, func(c []*C.char) error {
		return m.call(func(t *C.struct_bruit_thread) C.int {
			return C.ask_members(t, c[0], borrow(payload), nanoseconds(timeout), C.uintptr_t(handle))
		})
	})
}

// Put writes a key, and waits until ack members hold the write, including us. After ErrTimeout it still spreads.
func (m *Member) Put(key string, value []byte, ack uint32, timeout time.Duration) error {
	return m.call(func(t *C.struct_bruit_thread) C.int {
		return C.bruit_thread_put(t, borrow([]byte(key)), borrow(value), C.uint32_t(ack), nanoseconds(timeout))
	})
}

// Delete deletes a key and waits as Put does, or returns ErrNotFound.
func (m *Member) Delete(key string, ack uint32, timeout time.Duration) error {
	return m.call(func(t *C.struct_bruit_thread) C.int {
		return C.bruit_thread_delete(t, borrow([]byte(key)), C.uint32_t(ack), nanoseconds(timeout))
	})
}

// Get returns the value in our copy of the state, or ErrNotFound.
func (m *Member) Get(key string) ([]byte, error) {
	for size := C.int(256); ; {
		value := make([]byte, size)
		if err := m.call(func(t *C.struct_bruit_thread) C.int {
			size = C.bruit_thread_get(t, borrow([]byte(key)), unsafe.Pointer(&value[0]), C.size_t(len(value)))
			return size
		}); err != nil {
			return nil, err
		}
		if int(size) <= len(value) {
			return value[:size], nil
		}
	}
}
