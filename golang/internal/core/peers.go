package core

// #include "peers.h"
import "C"

import (
	"net/netip"
	"slices"
	"strconv"
	"unsafe"
)

// Peer is a copy of a member, which shares no memory with another.
type Peer struct {
	Name, Status, Cause string
	Addr                netip.AddrPort
	Tags                map[string]string
	Meta                []byte
	Life, Evidence      uint32
}

// PeerReader reads members from an engine. Its callers hold the engine's lock.
type PeerReader struct {
	IsPlain bool               // the engine is in a memberlist cluster
	native  *C.struct_go_peers // in C's memory, so that cgo need not search it for pointers
	texts   []byte
	sizes   []C.size_t
}

// PeerList is valid until the next input, or the next call of its reader.
type PeerList struct {
	peers []*C.struct_go_peer
	tags  []C.struct_br_serf_tag
}

func (r *PeerReader) open() *C.struct_go_peers {
	if r.native == nil {
		r.native = (*C.struct_go_peers)(C.malloc(C.sizeof_struct_go_peers))
		clear(unsafe.Slice((*byte)(unsafe.Pointer(r.native)), C.sizeof_struct_go_peers))
	}
	return r.native
}

// Free gives the reader's memory back.
func (r *PeerReader) Free() {
	C.br_blob_release(&r.open().peers)
	C.br_blob_release(&r.native.tags)
	C.br_blob_release(&r.native.order)
	C.free(unsafe.Pointer(r.native))
	r.native = nil
}

func itemsOf[T any](blob *C.struct_br_blob) []T {
	var item T
	if blob.failed {
		panic("bruit: out of memory") // as Go's own allocator would
	}
	return unsafe.Slice((*T)(unsafe.Pointer(blob.data)), uintptr(blob.size)/unsafe.Sizeof(item))
}

func (r *PeerReader) result() PeerList {
	_ = itemsOf[byte](&r.native.peers)
	return PeerList{itemsOf[*C.struct_go_peer](&r.native.order), itemsOf[C.struct_br_serf_tag](&r.native.tags)}
}

// List reads the members by name.
func (r *PeerReader) List(engine unsafe.Pointer, isOnlyLive bool) PeerList {
	C.br_go_read_all_peers(r.open(), (*C.struct_bruit_engine)(engine), C.bool(isOnlyLive), C.bool(r.IsPlain))
	return r.result()
}

// OfNode reads one member, or none.
func (r *PeerReader) OfNode(engine unsafe.Pointer, node uint32) PeerList {
	C.br_go_read_one_peer(r.open(), (*C.struct_bruit_engine)(engine), C.bruit_node(node), C.bool(r.IsPlain))
	return r.result()
}

// OfEvent reads the member of a BRUIT_EVENT_STATUS.
func (r *PeerReader) OfEvent(engine, event unsafe.Pointer) PeerList {
	C.br_go_read_event_peer(r.open(), (*C.struct_bruit_engine)(engine), (*C.struct_bruit_event)(event))
	return r.result()
}

// Owners also returns the result of bruit_owner_find_among().
func (r *PeerReader) Owners(engine unsafe.Pointer, key string, count int, tags map[string]string) (PeerList, int) {
	names := make([]string, 0, 4)
	for name := range tags {
		names = append(names, name)
	}
	slices.Sort(names) // the engine keeps a table for each order of the tags
	r.texts, r.sizes = append(r.texts[:0], 0)[:0], r.sizes[:0]
	for _, name := range names {
		r.texts = append(append(r.texts, name...), tags[name]...)
		r.sizes = append(r.sizes, C.size_t(len(name)), C.size_t(len(tags[name])))
	}
	code := C.br_go_read_owner_peers(r.open(), (*C.struct_bruit_engine)(engine),
		(*C.char)(unsafe.Pointer(unsafe.StringData(key))), C.size_t(len(key)), C.size_t(count),
		(*C.uint8_t)(unsafe.SliceData(r.texts)), unsafe.SliceData(r.sizes), C.size_t(len(names)))
	return r.result(), int(code)
}

var statusTexts, causeTexts = func() (statuses, causes [16]string) {
	for i := range statuses {
		statuses[i] = C.GoString(C.bruit_status_text(C.enum_bruit_status(i)))
		causes[i] = C.GoString(C.bruit_cause_text(C.enum_bruit_cause(i)))
	}
	return statuses, causes
}()

// Len returns the number of members.
func (l PeerList) Len() int { return len(l.peers) }

// At copies a member. One block holds its name, the texts of its tags, and the bytes of Meta.
func (l PeerList) At(index int) Peer {
	raw := l.peers[index]
	member := &raw.member
	name, meta := view(member.name), view(member.meta)
	textSize := len(name) + len(meta)
	block := append(append(append(make([]byte, 0, textSize+len(meta)), name...), meta...), meta...)
	text := unsafe.String(unsafe.SliceData(block), textSize)
	peer := Peer{Name: text[:len(name)], Status: statusTexts[member.status], Cause: causeTexts[member.cause],
		Addr: AddrPortOf(unsafe.Pointer(&member.addr)), Meta: block[textSize:], Life: uint32(raw.life),
		Evidence: uint32(member.evidence)}
	if !raw.has_tags {
		return peer
	}
	textOf := func(part C.struct_bruit_bytes) string {
		if at := uintptr(unsafe.Pointer(part.data)) - uintptr(unsafe.Pointer(member.meta.data)); at < uintptr(len(meta)) {
			return text[len(name):][at:][:part.size]
		}
		return string(view(part)) // the key "role" of metadata that is no map
	}
	peer.Tags = make(map[string]string, raw.tag_count)
	for _, tag := range l.tags[raw.first_tag:][:raw.tag_count] {
		peer.Tags[textOf(tag.key)] = textOf(tag.value)
	}
	return peer
}

func view(bytes C.struct_bruit_bytes) []byte { return unsafe.Slice((*byte)(bytes.data), bytes.size) }

// AddrPortOf converts a struct bruit_addr.
func AddrPortOf(raw unsafe.Pointer) netip.AddrPort {
	addr := (*C.struct_bruit_addr)(raw)
	ip, _ := netip.AddrFromSlice((*[16]byte)(unsafe.Pointer(&addr.ip))[:addr.size])
	if addr.scope != 0 {
		ip = ip.WithZone(strconv.Itoa(int(addr.scope)))
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(addr.port))
}
