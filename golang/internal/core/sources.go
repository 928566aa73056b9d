package core

// #include "driver/uv/own.c"
import "C"

import (
	"net/netip"
	"os"
	"unsafe"
)

// Sources keeps a member without a secret among private addresses: see <bruit/sources.h>.
type Sources struct{ own *C.struct_br_own_addrs } // in C's memory, because the engine keeps the pointer

// Limit switches the rule on. Call Free after the engine has been freed, also after an error.
func (s *Sources) Limit(engine unsafe.Pointer, openTo []netip.Prefix, expectsTLS bool) error {
	var why reason
	var ranges []byte
	for _, prefix := range openTo {
		ranges = append(append(ranges, prefix.String()...), ',')
	}
	s.own = (*C.struct_br_own_addrs)(C.malloc(C.sizeof_struct_br_own_addrs))
	*s.own = C.struct_br_own_addrs{}
	// C's getenv() is not safe while another goroutine sets a variable.
	sources := C.struct_bruit_sources{open_to: C.CString(string(ranges)),
		variable: C.CString(os.Getenv(C.BRUIT_OPEN_TO_VARIABLE)), is_own: C.bruit_is_own_fn(C.br_own_addrs_have),
		context: unsafe.Pointer(s.own), expects_tls: C.bool(expectsTLS)}
	defer C.free(unsafe.Pointer(sources.open_to))
	defer C.free(unsafe.Pointer(sources.variable))
	return why.failure(C.bruit_sources_limit((*C.struct_bruit_engine)(engine), &sources, &why[0], C.size_t(len(why))))
}

// Free may also be called without Limit.
func (s *Sources) Free() { C.free(unsafe.Pointer(s.own)) }
