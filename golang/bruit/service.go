package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"bruit/golang/internal/core"
)

// Health is the state of a check or service. A worse state is greater.
type Health int

// The states of health.
const (
	Passing  Health = C.BRUIT_HEALTH_PASSING
	Warning  Health = C.BRUIT_HEALTH_WARNING
	Critical Health = C.BRUIT_HEALTH_CRITICAL
)

func (h Health) String() string { return C.GoString(C.bruit_health_text(C.enum_bruit_health(h))) }

// Service is what a member offers. Agents serve it by DNS and by Consul's API.
type Service struct {
	Name    string
	ID      string // unique on its member; by default Name
	Address string // an IP address or host name; by default the member's address
	Port    uint16
	Weight  uint16 // for load balancers; by default 1
	Tags    []string
	Meta    map[string]string
	Checks  []Check // the program runs them, and registers the service again with each new result
	Tied    bool    // it runs in this process: a crash makes it critical without a grace; an orderly stop removes it
}

// Check is the result of a health check.
type Check struct {
	Name   string // unique in its service
	Health Health
	Output string // keep it short: every member stores it
}

// Instance is a service on one member.
type Instance struct {
	Service
	Member     string
	Health     Health // the worst of its checks; critical if the member has failed, or under a mark of maintenance
	OutOfReach bool   // it is critical because we are cut off, and may be well
	External   bool   // Member names a node that runs no agent and is in no member list
}

// HostPort returns the address to dial.
func (i Instance) HostPort() string { return net.JoinHostPort(i.Address, strconv.Itoa(int(i.Port))) }

// Register adds a service of this member, or replaces the one with its ID. It does not wait for other members.
// A service ends with the member's process.
func (m *Member) Register(ctx context.Context, service Service) error {
	var a arena
	defer a.free()
	raw, err := service.toC(&a)
	if err == nil {
		err = m.needModules()
	}
	if err == nil {
		err = m.call(ctx, func(now C.bruit_time) error {
			if code := core.CheckService(unsafe.Pointer(m.engine), unsafe.Pointer(raw.id)); code != 0 {
				return Code(code)
			}
			return check(C.bruit_service_put_sized(m.engine, raw, now, raw.struct_size), whys{
				ErrInvalid: "the Health of a check is not Passing, Warning or Critical",
				ErrTooBig:  "ID and name may have 240 bytes each, and the whole service 64 KiB",
				ErrFull:    "the replicated state is full: delete keys, or raise Config.KVMemory",
			})
		})
	}
	return inOp("register", err)
}

func (s Service) toC(a *arena) (*C.struct_bruit_service, error) {
	if s.Name == "" {
		return nil, fail(ErrInvalid, "the service has no Name")
	}
	if max(len(s.Tags), len(s.Meta), len(s.Checks)) > C.BRUIT_SERVICE_ITEMS_MAX {
		return nil, fail(ErrTooBig, "a service may have %d tags, pairs and checks each", C.BRUIT_SERVICE_ITEMS_MAX)
	}
	if s.ID == "" {
		s.ID = s.Name
	}
	var tags []*C.char
	for _, tag := range s.Tags {
		tags = append(tags, a.text(tag))
	}
	var keys []string
	for key := range s.Meta {
		keys = append(keys, key)
	}
	slices.Sort(keys) // the engine sends nothing for a service with the same bytes
	var meta []C.struct_bruit_service_pair
	for _, key := range keys {
		meta = append(meta, C.struct_bruit_service_pair{key: a.text(key), value: a.text(s.Meta[key])})
	}
	var checks []C.struct_bruit_check
	for _, c := range s.Checks {
		checks = append(checks, C.struct_bruit_check{id: a.text("service:" + s.ID + ":" + c.Name), name: a.text(c.Name),
			output: a.text(c.Output), health: C.enum_bruit_health(c.Health)})
	}
	raw := &C.struct_bruit_service{
		struct_size: C.sizeof_struct_bruit_service,
		id:          a.text(s.ID), name: a.text(s.Name), address: a.text(s.Address), port: C.uint16_t(s.Port),
		tags: array(a, tags), tag_count: C.uint16_t(len(tags)),
		meta: array(a, meta), meta_count: C.uint16_t(len(meta)),
		checks: array(a, checks), check_count: C.uint16_t(len(checks)),
		weight_passing: C.uint16_t(max(s.Weight, 1)), weight_warning: 1,
	}
	if s.Tied {
		raw.flags = C.BRUIT_SERVICE_TIED
	}
	if a.hasZero {
		return nil, fail(ErrInvalid, "a text of the service %q contains a zero byte", s.ID)
	}
	return raw, nil
}

// Deregister removes a service of this member, or returns ErrNotFound.
func (m *Member) Deregister(ctx context.Context, id string) error {
	var a arena
	defer a.free()
	return inOp("deregister", m.call(ctx, func(now C.bruit_time) error {
		if err := m.needModules(); err != nil {
			return err
		}
		result := C.int(C.BRUIT_ENOENT)
		if text := a.text(id); !a.hasZero {
			result = C.bruit_service_remove(m.engine, text, now)
		}
		return check(result, whys{ErrNotFound: fmt.Sprintf("this member has no service with the ID %q", id)})
	}))
}

// Instances returns the instances of a service in any health, by member and ID; with an empty name, of all services.
// It waits for the first sync.
func (m *Member) Instances(ctx context.Context, name string) (instances []Instance, err error) {
	err = m.untilRead(ctx, unsynced, func() (bool, error) {
		held := m.instancesOf(name)
		mayAnswer, err := m.mayAnswer(C.BRUIT_READ_SERVICES, "", emptyIf(len(held) == 0))
		if mayAnswer {
			instances = held
		}
		return mayAnswer, err
	})
	return instances, inOp("instances", err)
}

// Lookup returns the instances of a service that are not critical. It waits for the first sync. An empty result means
// that there is none. If this member is cut off from all that were healthy, the error is ErrUnreachable.
func (m *Member) Lookup(ctx context.Context, name string) (healthy []Instance, err error) {
	err = m.untilRead(ctx, unsynced, func() (bool, error) {
		held := m.instancesOf(name)
		wasHealthy := slices.ContainsFunc(held, func(i Instance) bool { return i.OutOfReach })
		held = slices.DeleteFunc(held, func(i Instance) bool { return i.Health == Critical })
		found := emptyIf(len(held) == 0)
		if len(held) == 0 && wasHealthy {
			found = C.BRUIT_READ_OUT_OF_REACH
		}
		mayAnswer, err := m.mayAnswer(C.BRUIT_READ_SERVICES, "", found)
		if errors.Is(err, ErrUnreachable) {
			err = fail(ErrUnreachable, "this member is cut off from all healthy instances of %q", name)
		}
		if mayAnswer {
			healthy = held
		}
		return mayAnswer, err
	})
	return healthy, inOp("lookup", err)
}

func (m *Member) instancesOf(name string) (instances []Instance) {
	if strings.ContainsRune(name, 0) { // C would cut the name there
		return nil
	}
	text := (*C.char)(unsafe.Pointer(unsafe.StringData(name + "\x00")))
	next := func(raw *C.struct_bruit_instance) *C.struct_bruit_instance {
		if name == "" {
			return C.bruit_service_next(m.engine, C.struct_bruit_bytes{}, raw)
		}
		return C.bruit_service_next_named(m.engine, text, raw)
	}
	for raw := next(nil); raw != nil; raw = next(raw) {
		if *raw.service.name != 0 {
			instances = append(instances, newInstance(raw))
		}
	}
	slices.SortStableFunc(instances, func(a, b Instance) int { return strings.Compare(a.Member, b.Member) })
	return instances
}

func newInstance(raw *C.struct_bruit_instance) Instance {
	s := raw.service
	service := Service{Name: C.GoString(s.name), ID: C.GoString(s.id), Address: C.GoString(s.address),
		Port: uint16(s.port), Weight: uint16(s.weight_passing), Meta: map[string]string{},
		Tied: s.flags&C.BRUIT_SERVICE_TIED != 0}
	if service.Address == "" {
		service.Address = addrFromC(raw.member_addr).Addr().String()
	}
	for _, tag := range unsafe.Slice(s.tags, s.tag_count) {
		service.Tags = append(service.Tags, C.GoString(tag))
	}
	for _, pair := range unsafe.Slice(s.meta, s.meta_count) {
		service.Meta[C.GoString(pair.key)] = C.GoString(pair.value)
	}
	for _, c := range unsafe.Slice(s.checks, s.check_count) {
		service.Checks = append(service.Checks, Check{C.GoString(c.name), Health(c.health), C.GoString(c.output)})
	}
	return Instance{Service: service, Member: copyText(raw.member), Health: Health(raw.health),
		External:   bool(raw.is_external),
		OutOfReach: raw.health == C.BRUIT_HEALTH_CRITICAL && raw.last_health != C.BRUIT_HEALTH_CRITICAL}
}

// takeServiceChanges empties the engine's list. Only then does it report the next change, or that the store is full.
func (m *Member) takeServiceChanges() {
	for member := new(C.struct_bruit_bytes); C.bruit_service_next_change(m.engine, member); {
	}
}

// ServiceWatcher follows the instances of a service. One goroutine at a time may use it. It needs no closing.
type ServiceWatcher struct {
	member    *Member
	name      string
	hasResult bool
	wasFull   bool
	last      []Instance
}

// WatchService returns a watcher for the instances that [Member.Instances] returns for name.
func (m *Member) WatchService(name string) *ServiceWatcher {
	return &ServiceWatcher{member: m, name: name}
}

// Next returns the instances when they differ from its last result. The first call waits only for the first sync.
// When instances find no room in Config.KVMemory, one call returns ErrFull; the next waits until they do.
func (w *ServiceWatcher) Next(ctx context.Context) (instances []Instance, err error) {
	m := w.member
	interest := core.Interest{Subject: core.Service, Name: w.name, IsPrefix: w.name == ""}
	err = m.watch(ctx, "no instance has changed", interest, new(C.uint64_t), func() (bool, error) {
		present := m.instancesOf(w.name)
		if mayAnswer, err := m.watchMayAnswer(C.BRUIT_READ_SERVICES, "", emptyIf(len(present) == 0), &w.wasFull); !mayAnswer {
			w.hasResult = w.hasResult && !w.wasFull // otherwise the last list stands
			return false, err
		}
		isNew := !w.hasResult || !reflect.DeepEqual(present, w.last)
		w.hasResult, w.last = true, present
		if isNew {
			instances = m.instancesOf(w.name) // the caller may change its copy
		}
		return isNew, nil
	})
	return instances, inOp("watch service", err)
}
