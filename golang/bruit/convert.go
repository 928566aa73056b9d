package bruit

/*
#cgo CFLAGS: -I${SRCDIR}/../../include
#include <bruit/bruit.h>
#include <stdlib.h>
*/
import "C"

// cgo does not expand macros with arguments, so this package calls the `_sized` function where there is one. The plain
// name would compile too, but not link.

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// lend passes a buffer of this package to C without a copy.
func lend(data []byte) C.struct_bruit_bytes {
	return C.struct_bruit_bytes{data: (*C.uint8_t)(unsafe.SliceData(data)), size: C.size_t(len(data))}
}

// borrow copies data, because cgo refuses a slice of a struct that also holds pointers.
func borrow[T string | []byte](data T) C.struct_bruit_bytes {
	return lend(append(make([]byte, 0, len(data)+1), data...))
}

// view is valid only as long as the C memory.
func view(bytes C.struct_bruit_bytes) []byte { return unsafe.Slice((*byte)(bytes.data), bytes.size) }

func copyBytes(bytes C.struct_bruit_bytes) []byte { return append([]byte{}, view(bytes)...) }

func copyText(bytes C.struct_bruit_bytes) string { return string(view(bytes)) }

// arena owns C memory for structs with pointers, which may not point into Go's memory.
type arena struct {
	blocks  []unsafe.Pointer
	hasZero bool // a text had a zero byte, at which C would cut it
}

func (a *arena) free() {
	for _, block := range a.blocks {
		C.free(block)
	}
	a.blocks = nil
}

// array copies items into the arena.
func array[T any](a *arena, items []T) *T {
	var item T
	size := len(items)*int(unsafe.Sizeof(item)) + 1
	block := C.malloc(C.size_t(size))
	clear(unsafe.Slice((*byte)(block), size)) // the write barrier must not take old contents for pointers
	a.blocks = append(a.blocks, block)
	copy(unsafe.Slice((*T)(block), len(items)), items)
	return (*T)(block)
}

func (a *arena) bytes(data []byte) C.struct_bruit_bytes {
	return C.struct_bruit_bytes{data: (*C.uint8_t)(array(a, data)), size: C.size_t(len(data))}
}

func (a *arena) text(text string) *C.char {
	a.hasZero = a.hasZero || strings.ContainsRune(text, 0)
	return (*C.char)(unsafe.Pointer(array(a, []byte(text))))
}

func nanoseconds(duration time.Duration) C.bruit_time { return C.bruit_time(max(duration, 0)) }

// timeLeft returns the time until the context's deadline, at least a nanosecond; or fallback if it has none.
func timeLeft(ctx context.Context, fallback time.Duration) C.bruit_time {
	if deadline, ok := ctx.Deadline(); ok {
		return nanoseconds(max(time.Until(deadline), 1))
	}
	return nanoseconds(fallback)
}

// addrToC keeps the mapped form of an IPv4 address, because peers compare addresses byte for byte.
func addrToC(addr netip.AddrPort) C.struct_bruit_addr {
	out := C.struct_bruit_addr{port: C.uint16_t(addr.Port())}
	out.size = C.uint8_t(copy((*[16]byte)(unsafe.Pointer(&out.ip))[:], addr.Addr().AsSlice()))
	if zone := addr.Addr().Zone(); zone != "" {
		index, err := strconv.Atoi(zone)
		if err != nil {
			if link, err := net.InterfaceByName(zone); err == nil {
				index = link.Index
			}
		}
		out.scope = C.uint32_t(index)
	}
	return out
}

func addrFromC(addr C.struct_bruit_addr) netip.AddrPort {
	return core.AddrPortOf(unsafe.Pointer(&addr))
}

func unmapped(addr netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}
