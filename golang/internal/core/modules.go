package core

// #include "driver/thread/modules.h"
// #include "module/kv_hidden.h"
import "C"

import (
	"strings"
	"time"
	"unsafe"
)

// Limits are those of struct bruit_thread_options. Zero takes the default.
type Limits struct {
	KVMemory, TopicMemory, TopicFeeds  int
	TopicKeep                          time.Duration
	EventSize, QuerySize, ResponseSize int
	KVAck                              int

	CutOffTimeout, ReconnectTimeout, OwnerGrace time.Duration // negative: no time at all
}

// The sentences of driver/thread/modules.c name the options of C.
var goNames = strings.NewReplacer("With ack=1", "With WriteOptions.Ack=1", "kv_ack", "Config.KVAck",
	"kv_memory", "Config.KVMemory", "topic_memory", "Config.TopicMemory",
	"topic_keep", "Config.TopicKeep", "topic_feeds", "Config.TopicFeeds", "user_event_size_limit", "Config.EventSize",
	"query_size_limit", "Config.QuerySize", "query_response_size_limit", "Config.ResponseSize")

// toC turns a negative limit into one that is too high.
func (l Limits) toC() *C.struct_bruit_thread_options {
	return &C.struct_bruit_thread_options{takes_large_values: true, kv_ack: C.uint64_t(l.KVAck),
		kv_memory: C.uint64_t(l.KVMemory), topic_memory: C.uint64_t(l.TopicMemory),
		topic_keep: C.bruit_time(l.TopicKeep), topic_feeds: C.uint64_t(l.TopicFeeds),
		user_event_size_limit: C.uint64_t(l.EventSize), query_size_limit: C.uint64_t(l.QuerySize),
		query_response_size_limit: C.uint64_t(l.ResponseSize), cut_off_timeout: waitToC(l.CutOffTimeout),
		reconnect_timeout: waitToC(l.ReconnectTimeout), owner_grace: waitToC(l.OwnerGrace)}
}

func waitToC(wait time.Duration) C.bruit_time {
	if wait < 0 {
		return 1
	}
	return C.bruit_time(wait)
}

// Check names the first limit that is out of its range. The other methods need limits that have passed.
func (l Limits) Check() error {
	if wrong := C.br_thread_check_limits(l.toC()); wrong != nil {
		return &Failure{C.BRUIT_EINVAL, goNames.Replace(C.GoString(wrong))}
	}
	return nil
}

// MemoryMax returns the profiles' limit of memory, raised by what these limits need beyond their defaults.
func (l Limits) MemoryMax(ofProfile uint64) uint64 {
	config := C.struct_bruit_config{memory_max: C.size_t(ofProfile)}
	C.br_thread_fit_memory(&config, l.toC())
	return uint64(config.memory_max)
}

// Configure gives the modules of a new struct bruit_engine these limits and the agent's settings.
func (l Limits) Configure(engine unsafe.Pointer) {
	C.br_thread_configure_modules((*C.struct_bruit_engine)(engine), l.toC())
}

type explanation [C.BR_THREAD_WHY_MAX]C.char

func (why *explanation) String() string { return goNames.Replace(C.GoString(&why[0])) }

// borrow copies, because cgo refuses a slice of a struct that also holds pointers.
func borrow(data []byte) C.struct_bruit_bytes {
	bytes := append(make([]byte, 0, len(data)+1), data...)
	return C.struct_bruit_bytes{data: (*C.uint8_t)(unsafe.SliceData(bytes)), size: C.size_t(len(bytes))}
}

// Gate returns the code and the sentence of br_thread_gate().
func Gate(engine unsafe.Pointer, read int, name string, flags uint32) (int, string) {
	var why explanation
	code := C.br_thread_gate((*C.struct_bruit_engine)(engine), C.enum_bruit_read(read), borrow([]byte(name)),
		C.uint32_t(flags), &why[0])
	return int(code), why.String()
}

// ExplainWrite returns the sentence for the result of a write, or "".
func ExplainWrite(engine unsafe.Pointer, key string, value []byte, code int) string {
	var why explanation
	C.br_thread_explain_write((*C.struct_bruit_engine)(engine), borrow([]byte(key)), borrow(value), C.int(code), &why[0])
	return why.String()
}

// ExplainCounter returns the sentence for an error of a call on a counter, or "".
func ExplainCounter(engine unsafe.Pointer, code int) string {
	var why explanation
	C.br_thread_explain_counter((*C.struct_bruit_engine)(engine), C.int(code), &why[0])
	return why.String()
}

// SendNewCounters is the input br_counter_send_new().
func SendNewCounters(engine unsafe.Pointer, now uint64) {
	C.br_counter_send_new((*C.struct_bruit_engine)(engine), C.bruit_time(now))
}

// ExplainPublish returns the sentence for an error of publishing.
func ExplainPublish(code int) string {
	var why explanation
	C.br_thread_explain_publish(C.int(code), &why[0])
	return why.String()
}

// ExplainQuery returns the sentence for an error at the start of a query.
func ExplainQuery(engine unsafe.Pointer, code int) string {
	var why explanation
	C.br_thread_explain_query((*C.struct_bruit_engine)(engine), C.int(code), &why[0])
	return why.String()
}

// ExplainResponse returns the sentence for an error of a response.
func ExplainResponse(engine unsafe.Pointer, handle uint64, payload []byte, code int) string {
	var why explanation
	C.br_thread_explain_response((*C.struct_bruit_engine)(engine), C.uint64_t(handle), borrow(payload), C.int(code),
		&why[0])
	return why.String()
}

// CheckService returns the code of br_thread_check_service(). id is a text of C.
func CheckService(engine, id unsafe.Pointer) int {
	return int(C.br_thread_check_service((*C.struct_bruit_engine)(engine), (*C.char)(id)))
}
