package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

func checkKey(key []byte) error {
	if size := len(key); size != 16 && size != 24 && size != 32 {
		return fail(ErrInvalid, "a key has %d bytes: use 16, 24 or 32, and decode base64 first", size)
	}
	return nil
}

// Keys returns this member's keys, the one that encrypts first. A member with Config.DataDir keeps a change of
// the cluster's keys over a restart. Without it, and in a memberlist cluster, pass these to the next Start.
func (m *Member) Keys() (keys [][]byte, err error) {
	err = m.read(func() error {
		for key := C.bruit_key_get(m.engine, 0); key.size > 0; key = C.bruit_key_get(m.engine, C.size_t(len(keys))) {
			keys = append(keys, copyBytes(key))
		}
		return nil
	})
	return keys, inOp("keys", err)
}

// InstallKey lets all members decrypt with the key. To replace a key, install the new one, use it, and remove the old
// one; begin each step only after the one before has succeeded. In a memberlist cluster, these three calls change only
// this member.
func (m *Member) InstallKey(ctx context.Context, key []byte) error {
	return inOp("install key", m.changeKeys(ctx, C.BRUIT_KEYS_INSTALL, key))
}

// UseKey makes all members encrypt with an installed key.
func (m *Member) UseKey(ctx context.Context, key []byte) error {
	return inOp("use key", m.changeKeys(ctx, C.BRUIT_KEYS_USE, key))
}

// RemoveKey removes a key that is not in use from all members.
func (m *Member) RemoveKey(ctx context.Context, key []byte) error {
	return inOp("remove key", m.changeKeys(ctx, C.BRUIT_KEYS_REMOVE, key))
}

// ListKeys returns the names of the members that have each key. The map's keys are in base64.
func (m *Member) ListKeys(ctx context.Context) (map[string][]string, error) {
	holders := map[string][]string{}
	err := m.askAboutKeys(ctx, C.BRUIT_KEYS_LIST, nil, func(answer *C.struct_bruit_keys_answer) {
		for key := new(C.struct_bruit_bytes); C.bruit_keys_next(answer, key); {
			holders[copyText(*key)] = append(holders[copyText(*key)], copyText(answer.from))
		}
	})
	for _, names := range holders {
		slices.Sort(names)
	}
	return holders, inOp("list keys", err)
}

func (m *Member) changeKeys(ctx context.Context, command C.enum_bruit_keys_command, key []byte) error {
	if err := checkKey(key); err != nil {
		return err
	}
	if !m.isPlain {
		return m.askAboutKeys(ctx, command, key, func(*C.struct_bruit_keys_answer) {})
	}
	return m.call(ctx, func(C.bruit_time) error {
		switch command {
		case C.BRUIT_KEYS_INSTALL:
			return check(C.bruit_key_add(m.engine, borrow(key)), whys{ErrFull: "this member has 64 keys: remove one"})
		case C.BRUIT_KEYS_USE:
			return check(C.bruit_key_use(m.engine, borrow(key)), whys{ErrNotFound: "install the key first"})
		}
		return check(C.bruit_key_remove(m.engine, borrow(key)), whys{ErrInvalid: "the key is in use: use another first"})
	})
}

func (m *Member) askAboutKeys(ctx context.Context, command C.enum_bruit_keys_command, key []byte,
	take func(*C.struct_bruit_keys_answer)) error {
	var answers int
	var refusals []string
	return m.await(ctx, &request{
		kind:  C.BRUIT_EVENT_KEYS_DONE,
		state: "not all members have answered",
		start: func(number *C.uint32_t, now C.bruit_time) error {
			if err := m.needModules(); err != nil {
				return err
			}
			return check(C.bruit_keys_ask(m.engine, command, borrow(key), number, now),
				whys{ErrBusy: "another request about keys is under way"})
		},
		answer: func(event *C.struct_bruit_event) {
			var answer C.struct_bruit_keys_answer
			if C.bruit_keys_answer_read(event, &answer) != 0 {
				return
			}
			if answers++; answer.is_good {
				take(&answer)
			} else {
				refusals = append(refusals, fmt.Sprintf("%q: %q", copyText(answer.from), copyText(answer.message)))
			}
		},
		end: func(event *C.struct_bruit_event) error {
			if len(refusals) > 0 {
				return fail(ErrRemote, "%d of %d members refuse: %s", len(refusals), event.changes,
					strings.Join(refusals[:min(len(refusals), failuresShown)], "; "))
			}
			if answers < int(event.changes) {
				return fail(ErrTimeout, "only %d of %d members have answered: try again", answers, event.changes)
			}
			return nil
		},
	})
}
