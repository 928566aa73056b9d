package core

/*
#cgo linux LDFLAGS: -ldl
#cgo darwin LDFLAGS: -liconv
#include "driver/disk/key_record.h"
#include "driver/disk/load.h"
#include <bruit/error.h>
#include <stdlib.h>

static int open_disk(struct br_sqlite **out, const char *folder, char *why) {
	return br_sqlite_open(out, folder, (struct br_sqlite_words){"Config.DataDir", "member"}, why);
}
*/
import "C"

import "unsafe"

// Disk is the agent's state.db. One goroutine at a time may use it.
type Disk struct {
	store  *C.struct_br_sqlite
	folder string
	keys   *C.struct_br_key_record // in C's memory, because the engine points to it
}

// OpenDisk loads the system's SQLite, and opens or creates the file in the folder.
func OpenDisk(folder string) (*Disk, error) {
	path := C.CString(folder)
	defer C.free(unsafe.Pointer(path))
	var why reason
	var store *C.struct_br_sqlite
	if err := why.failure(C.open_disk(&store, path, &why[0])); err != nil {
		return nil, err
	}
	return &Disk{store: store, folder: folder}, nil
}

// Load passes the stored records to a new struct bruit_engine.
func (d *Disk) Load(engine unsafe.Pointer) error {
	var why reason
	var counts C.struct_br_disk_counts
	code := C.br_disk_load(d.store, (*C.struct_bruit_engine)(engine), &counts, &why[0])
	if code == C.BRUIT_EFULL {
		return &Failure{int(code), C.GoString(&why[0]) + ": raise Config.KVMemory"}
	}
	return why.failure(code)
}

// KeepKeys gives a new struct bruit_engine the gossip keys that it had before a restart, and has it save each change.
// It fails if the member would run with a removed key, or has lost its key. Call it once TLS is configured.
func (d *Disk) KeepKeys(engine unsafe.Pointer) error {
	path := C.CString(d.folder)
	defer C.free(unsafe.Pointer(path))
	if d.keys = (*C.struct_br_key_record)(C.calloc(1, C.sizeof_struct_br_key_record)); d.keys == nil {
		return &Failure{C.BRUIT_ENOMEM, "out of memory"}
	}
	var why reason
	return why.failure(C.br_key_record_keep(d.keys, path, (*C.struct_bruit_engine)(engine), &why[0]))
}

// Write makes an array of struct bruit_store_op durable: all operations or none.
func (d *Disk) Write(ops unsafe.Pointer, count int) error {
	var why reason
	return why.failure(C.br_sqlite_write(d.store, (*C.struct_bruit_store_op)(ops), C.size_t(count), &why[0]))
}

// Close closes the file. The engine of KeepKeys must take no more input.
func (d *Disk) Close() {
	C.br_sqlite_close(d.store)
	C.free(unsafe.Pointer(d.keys))
}
