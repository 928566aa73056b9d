package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"log/slog"
	"runtime/cgo"
	"sync/atomic"
	"time"
)

// LevelTrace is the level of the records about every single message.
const LevelTrace = slog.LevelDebug - 4

// levels is indexed by enum bruit_trace_level.
var levels = [...]slog.Level{
	C.BRUIT_TRACE_ERROR: slog.LevelError, C.BRUIT_TRACE_WARN: slog.LevelWarn, C.BRUIT_TRACE_INFO: slog.LevelInfo,
	C.BRUIT_TRACE_DEBUG: slog.LevelDebug, C.BRUIT_TRACE_TRACE: LevelTrace,
}

// logQueue passes records to the handler on a goroutine of its own. A slow handler would otherwise stall the member,
// and the cluster would suspect it.
type logQueue struct {
	handler slog.Handler
	handle  cgo.Handle
	level   C.int
	records chan slog.Record
	dropped atomic.Uint64
	done    chan struct{}
}

func newLogQueue(logger *slog.Logger) *logQueue {
	q := &logQueue{handler: logger.Handler(), records: make(chan slog.Record, 512), done: make(chan struct{})}
	for q.level < C.BRUIT_TRACE_TRACE && q.handler.Enabled(context.Background(), levels[q.level+1]) {
		q.level++
	}
	q.handle = cgo.NewHandle(q)
	go q.run()
	return q
}

func (q *logQueue) run() {
	defer close(q.done)
	for record := range q.records {
		q.write(record)
		if len(q.records) == 0 && q.dropped.Load() > 0 {
			notice := slog.NewRecord(time.Now(), slog.LevelWarn, "The log was too slow, and lost records", 0)
			notice.Add("count", q.dropped.Swap(0))
			q.write(notice)
		}
	}
}

func (q *logQueue) write(record slog.Record) {
	if q.handler.Enabled(context.Background(), record.Level) {
		_ = q.handler.Handle(context.Background(), record) // slog.Logger ignores this error too
	}
}

// close returns when the handler has all records.
func (q *logQueue) close() {
	q.handle.Delete()
	close(q.records)
	<-q.done
}

func (q *logQueue) add(level slog.Level, message string, attrs ...any) {
	record := slog.NewRecord(time.Now(), level, message, 0)
	record.Add(attrs...)
	select {
	case q.records <- record:
	default:
		q.dropped.Add(1)
	}
}

func (q *logQueue) trace(record *C.struct_bruit_trace_record) {
	text := make([]C.char, 1024)
	attrs := []any{"component", C.GoString(C.bruit_trace_component(record)),
		"event", C.GoString(C.bruit_trace_name(record))}
	for i := C.size_t(0); ; i++ {
		name := C.bruit_trace_field_name(record, i)
		if name == nil {
			break
		}
		C.bruit_trace_field_text(record, name, &text[0], C.size_t(len(text)))
		attrs = append(attrs, C.GoString(name), C.GoString(&text[0]))
	}
	C.bruit_trace_text(record, &text[0], C.size_t(len(text)))
	q.add(levels[record.level], C.GoString(&text[0]), attrs...)
}
