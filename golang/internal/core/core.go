// Package core compiles the C drivers that need no libuv, and wraps the few functions that have no public header.
package core

/*
#cgo CFLAGS: -std=gnu2x -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -I${SRCDIR}/../../../include -I${SRCDIR}/../../../src
#cgo 386 CFLAGS: -msse2 -mfpmath=sse
#include "base/bytes.h"
#include "codec/serf.h"
#include "driver/uv/advertise.h"
#include "driver/uv/sock.h"
#include "text/value.h"

static int encode_tags(uint8_t *meta, const uint8_t *texts, const size_t *sizes, size_t count) {
	struct br_serf_tag tags[BRUIT_META_MAX];
	struct br_writer writer;
	for (size_t i = 0; i < count; i++) {
		tags[i].key = br_bytes(texts, sizes[2 * i]);
		tags[i].value = br_bytes(texts + sizes[2 * i], sizes[2 * i + 1]);
		texts += sizes[2 * i] + sizes[2 * i + 1];
	}
	br_writer_init(&writer, meta, BRUIT_META_MAX);
	return br_serf_tags_encode(&writer, tags, count) != 0 ? -1 : (int)br_writer_size(&writer);
}
*/
import "C"

import (
	"net/netip"
	"slices"
	"syscall"
	"unsafe"

	_ "bruit/golang/internal/engine"
	_ "bruit/include"
	_ "bruit/src"
)

// Failure is a code of <bruit/error.h> with a sentence that explains it.
type Failure struct {
	Code int
	Why  string
}

func (f *Failure) Error() string { return f.Why }

// reason is the buffer in which a C function explains its error.
type reason [C.BR_WHY_MAX]C.char

func (why *reason) failure(code C.int) error {
	if code == 0 {
		return nil
	}
	return &Failure{int(code), C.GoString(&why[0])}
}

// EncodeTags returns Serf's metadata for the tags, or false if they do not fit.
func EncodeTags(tags map[string]string) ([]byte, bool) {
	if len(tags) > C.BRUIT_META_MAX {
		return nil, false
	}
	keys := make([]string, 0, len(tags))
	for key := range tags {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	texts, sizes := make([]byte, 0, 1), make([]C.size_t, 0, 1)
	for _, key := range keys {
		texts = append(append(texts, key...), tags[key]...)
		sizes = append(sizes, C.size_t(len(key)), C.size_t(len(tags[key])))
	}
	meta := make([]byte, C.BRUIT_META_MAX)
	size := C.encode_tags((*C.uint8_t)(&meta[0]), (*C.uint8_t)(unsafe.SliceData(texts)), unsafe.SliceData(sizes),
		C.size_t(len(keys)))
	return meta[:max(size, 0)], size >= 0
}

// Advertise chooses the address that a member announces, as bruit_uv_advertise() does.
func Advertise(bound, wanted netip.AddrPort, isEncrypted bool) (netip.AddrPort, error) {
	var why reason
	var out C.struct_bruit_addr
	bind, advertise := addrOf(bound), addrOf(wanted)
	code := C.br_advertise_find(&bind, &advertise, C.bool(isEncrypted), nil, 0, &out, &why[0], C.size_t(len(why)))
	ip, _ := netip.AddrFromSlice(C.GoBytes(unsafe.Pointer(&out.ip), C.int(out.size)))
	return netip.AddrPortFrom(ip, uint16(out.port)), why.failure(code)
}

// AddressWatch follows the advertised address, which DHCP or another network may replace.
type AddressWatch struct{ state C.struct_br_address_watch }

// WatchAddress takes the arguments of Advertise and its result.
func WatchAddress(bound, wanted, advertised netip.AddrPort, isEncrypted bool) *AddressWatch {
	watch := new(AddressWatch)
	bind, own := addrOf(bound), addrOf(advertised)
	C.br_address_watch_init(&watch.state, &bind, &own, C.bool(wanted.Addr().IsValid()), C.bool(isEncrypted))
	return watch
}

// Check tells the engine of a change, and returns the address that is advertised now.
func (w *AddressWatch) Check(engine unsafe.Pointer, now uint64) netip.AddrPort {
	C.br_address_watch_check(&w.state, (*C.struct_bruit_engine)(engine), C.bruit_time(now))
	return w.advertised()
}

// MeetSeeds precedes a join. It moves the member to a local bridge that has one of the seeds, and returns as Check.
func (w *AddressWatch) MeetSeeds(engine unsafe.Pointer, seeds []netip.AddrPort, now uint64) netip.AddrPort {
	addrs := make([]C.struct_bruit_addr, len(seeds))
	for i, seed := range seeds {
		addrs[i] = addrOf(seed)
	}
	C.br_address_watch_meet_seeds(&w.state, (*C.struct_bruit_engine)(engine), unsafe.SliceData(addrs),
		C.size_t(len(addrs)), C.bruit_time(now))
	return w.advertised()
}

// MeetPeer is MeetSeeds for the other end of a new connection, which counts only for a member without seeds.
func (w *AddressWatch) MeetPeer(engine unsafe.Pointer, peer netip.AddrPort, now uint64) netip.AddrPort {
	addr := addrOf(peer)
	C.br_address_watch_meet_peer(&w.state, (*C.struct_bruit_engine)(engine), &addr, C.bruit_time(now))
	return w.advertised()
}

func (w *AddressWatch) advertised() netip.AddrPort {
	own := &w.state.advertised
	ip, _ := netip.AddrFromSlice(C.GoBytes(unsafe.Pointer(&own.ip), C.int(own.size)))
	return netip.AddrPortFrom(ip.Unmap(), uint16(own.port))
}

func addrOf(addr netip.AddrPort) C.struct_bruit_addr {
	out := C.struct_bruit_addr{port: C.uint16_t(addr.Port())}
	out.size = C.uint8_t(copy((*[16]byte)(unsafe.Pointer(&out.ip))[:], addr.Addr().AsSlice()))
	return out
}

// MakeLink sets the options of a socket that carries a link.
func MakeLink(fd uintptr, isWatched bool) { C.br_socket_make_link(C.int(fd), C.bool(isWatched)) }

// WasRejected reports whether the refusal of a connection came by ICMP, and so from a firewall.
func WasRejected(fd int) bool { return bool(C.br_socket_was_rejected(C.int(fd))) }

// SocketError returns the code of <bruit/error.h> for the error of a socket.
func SocketError(number syscall.Errno) int { return int(C.br_uv_error(-C.int(number))) }
