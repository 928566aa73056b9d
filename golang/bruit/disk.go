package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"errors"
	"log/slog"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

const (
	batchBytesMax = 4 << 20 // some tens of milliseconds of a plain disk
	diskPause     = time.Second
)

// disk collects the engine's writes in a batch, which one goroutine writes. A failed batch is repeated with newer
// writes behind it, so the file always holds a prefix of all writes. A batch without room is dropped instead, because
// the deletes that would make room must not wait behind it. The store then writes its whole state again.
type disk struct {
	file      *core.Disk // nil without Config.DataDir
	wake      chan struct{}
	isWriting bool // the batch belongs to the goroutine
	hasGap    bool // a batch was dropped, and the engine may still hold writes that depend on it
	ops       []C.struct_bruit_store_op
	memory    arena // of ops, because the engine frees a failed write
	bytes     int
}

func (d *disk) open(folder string) (err error) {
	d.file, err = core.OpenDisk(folder)
	d.wake = make(chan struct{}, 1)
	return err
}

func (m *Member) pullStoreOps() {
	d := &m.disk
	if d.file == nil || d.isWriting {
		return
	}
	if d.pull(m.engine, batchBytesMax); len(d.ops) > 0 {
		d.isWriting = true
		d.wake <- struct{}{}
	}
}

func (d *disk) pull(engine *C.struct_bruit_engine, bytesMax int) {
	for op := new(C.struct_bruit_store_op); d.bytes < bytesMax && C.bruit_next_store_op(engine, op); {
		d.bytes += int(op.space.size + op.key.size + op.value.size)
		d.ops = append(d.ops, C.struct_bruit_store_op{token: op.token, is_delete: op.is_delete,
			space: d.memory.bytes(view(op.space)), key: d.memory.bytes(view(op.key)), value: d.memory.bytes(view(op.value))})
	}
}

func (d *disk) write() error {
	err := d.file.Write(unsafe.Pointer(&d.ops[0]), len(d.ops))
	var failure *core.Failure
	d.hasGap = errors.As(err, &failure) && failure.Code == C.BRUIT_EFULL
	if err == nil || d.hasGap {
		d.ops, d.bytes = nil, 0
		d.memory.free()
	}
	return err
}

func (m *Member) writeDisk() {
	d := &m.disk
	var reported C.uint64_t
	var wasFailing bool
	for {
		select {
		case <-d.wake:
		case <-m.life.Done():
			return
		}
		token, status := d.ops[len(d.ops)-1].token, 0
		if failure, ok := errors.AsType[*core.Failure](d.write()); ok {
			if status = failure.Code; !wasFailing {
				m.log.add(slog.LevelError, failure.Why, "component", "disk")
			}
		}
		wasFailing = status != 0
		if token > reported {
			reported = token
			m.input(func(now C.bruit_time) { C.bruit_stored(m.engine, token, C.int(status), now) })
		}
		if wasFailing && !m.sleep(m.life, diskPause) {
			return
		}
		m.input(func(C.bruit_time) { d.isWriting, d.hasGap = false, false })
	}
}

// closeDisk writes what the stopped engine has left.
func (m *Member) closeDisk(engine *C.struct_bruit_engine) {
	d := &m.disk
	if d.file == nil {
		return
	}
	if engine != nil && !d.hasGap {
		d.pull(engine, 2*C.BRUIT_STORE_QUEUE_MAX)
	}
	if len(d.ops) > 0 {
		if err := d.write(); err != nil {
			m.log.add(slog.LevelError, err.Error(), "component", "disk")
		}
	}
	d.memory.free()
	d.file.Close()
}
