package bruit

// #include <bruit/bruit.h>
import "C"

// The engine calls these functions while the member is locked, so none of them runs code of the program.

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"runtime/cgo"
	"unsafe"
)

func bytesAt(data *C.uint8_t, size int) []byte { return unsafe.Slice((*byte)(data), size) }

//export bruitKeyNew
func bruitKeyNew(key *C.uint8_t, size C.size_t) C.uintptr_t {
	block, err := aes.NewCipher(bytesAt(key, int(size)))
	if err != nil {
		return 0
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return 0
	}
	return C.uintptr_t(cgo.NewHandle(gcm))
}

//export bruitKeyFree
func bruitKeyFree(key C.uintptr_t) { cgo.Handle(key).Delete() }

//export bruitSeal
func bruitSeal(key C.uintptr_t, nonce *C.uint8_t, aad, in C.struct_bruit_bytes, out *C.uint8_t) {
	gcm := cgo.Handle(key).Value().(cipher.AEAD)
	gcm.Seal(bytesAt(out, int(in.size)+gcm.Overhead())[:0], bytesAt(nonce, gcm.NonceSize()), view(in), view(aad))
}

//export bruitOpen
func bruitOpen(key C.uintptr_t, nonce *C.uint8_t, aad, in C.struct_bruit_bytes, out *C.uint8_t) C.int {
	gcm := cgo.Handle(key).Value().(cipher.AEAD)
	plain := bytesAt(out, max(int(in.size)-gcm.Overhead(), 0))
	if _, err := gcm.Open(plain[:0], bytesAt(nonce, gcm.NonceSize()), view(in), view(aad)); err != nil {
		return C.BRUIT_EKEY
	}
	return 0
}

//export bruitEntropy
func bruitEntropy(out *C.uint8_t, size C.size_t) C.int {
	if _, err := rand.Read(bytesAt(out, int(size))); err != nil {
		return C.BRUIT_EIO
	}
	return 0
}

//export bruitTrace
func bruitTrace(log C.uintptr_t, record *C.struct_bruit_trace_record) {
	cgo.Handle(log).Value().(*logQueue).trace(record)
}
