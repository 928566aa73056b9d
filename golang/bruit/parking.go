package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"unsafe"

	"bruit/golang/internal/core"
)

// watch is untilRead, but repeats look only after news of the interest, so that an idle reader costs nothing. cursor is
// the reader's place among the messages or the changes of keys; watch moves it past those that came for others.
func (m *Member) watch(ctx context.Context, state string, interest core.Interest, cursor *C.uint64_t,
	look func() (bool, error)) error {
	var parked *core.Parked
	unpark := func() {
		if parked != nil {
			*cursor = max(*cursor, C.uint64_t(m.parking.Unpark(parked)))
		}
	}
	for {
		var woken <-chan struct{}
		err := m.read(func() error {
			unpark()
			if isDone, err := look(); isDone || err != nil {
				return err
			}
			if parked = m.parking.Park(unsafe.Pointer(m.engine), interest, uint64(*cursor)); parked == nil {
				return Code(C.BRUIT_ENOMEM)
			}
			woken = parked.Woken
			return nil
		})
		if woken == nil {
			return err
		}
		if err := m.waitFor(ctx, woken, state); err != nil {
			_ = m.read(func() error { unpark(); return nil }) // a closed member frees its readers itself
			return err
		}
	}
}
