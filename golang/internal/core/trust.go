package core

/*
#include "driver/thread/trust.h"
#include <stdlib.h>

// One call logs at most a line about the files, one about the expiry and one about the revocations.
struct logged_trust {
	struct br_member_trust trust;
	int count, levels[3];
	char lines[3][BRUIT_THREAD_TLS_WHY_MAX + 32];
};

static void keep_line(void *context, int level, const char *line) {
	struct logged_trust *t = context;
	if (t->count == 3)
		return;
	t->levels[t->count] = level;
	snprintf(t->lines[t->count++], sizeof t->lines[0], "%s", line);
}

static struct logged_trust *new_trust(bool has_gossip_key) {
	struct logged_trust *t = calloc(1, sizeof *t);
	if (t != NULL)
		t->trust = (struct br_member_trust){.log = keep_line, .context = t, .has_gossip_key = has_gossip_key};
	return t;
}
*/
import "C"

import (
	"strings"
	"time"
	"unsafe"
)

// LookInterval is the time between two looks at the files of TLS.
const LookInterval = C.BR_TRUST_LOOK_INTERVAL_MS * time.Millisecond

// The sentences of driver/thread/trust.c name the fields of C.
var tlsNames = strings.NewReplacer(" ca_file", " TLS.CAFile", " cert_file", " TLS.CertFile", " key_file", " TLS.KeyFile")

var errNoMemory = &Failure{C.BRUIT_ENOMEM, "out of memory"}

// Look holds the files of TLS, as driver/thread/trust.h describes.
type Look struct{ raw *C.struct_br_member_look }

// ReadLook reads the files of new settings.
func ReadLook(caFile, certFile, keyFile, name string, mode int) (Look, error) {
	settings := C.struct_bruit_thread_tls{ca_file: C.CString(caFile), cert_file: C.CString(certFile),
		key_file: C.CString(keyFile), name: C.CString(name), mode: C.enum_bruit_tls_mode(mode)}
	look := Look{C.br_member_look_new(&settings)}
	for _, text := range []*C.char{settings.ca_file, settings.cert_file, settings.key_file, settings.name} {
		C.free(unsafe.Pointer(text))
	}
	if look.raw == nil {
		return look, errNoMemory
	}
	look.Read()
	return look, nil
}

// Read may block.
func (l Look) Read() { C.br_member_look_read(unsafe.Pointer(l.raw)) }

// Free is for a look that no Trust has taken over.
func (l Look) Free() { C.br_member_look_free(l.raw) }

// Trust is the TLS of one member, on the system's OpenSSL. The member's lock guards it.
type Trust struct {
	raw *C.struct_logged_trust
	log func(level int, line string)
}

// NewTrust loads nothing yet. The levels of log are those of <bruit/trace.h>.
func NewTrust(hasGossipKey bool, log func(level int, line string)) (*Trust, error) {
	raw := C.new_trust(C.bool(hasGossipKey))
	if raw == nil {
		return nil, errNoMemory
	}
	return &Trust{raw, log}, nil
}

func (t *Trust) passLines() {
	for i := 0; i < int(t.raw.count); i++ {
		t.log(int(t.raw.levels[i]), tlsNames.Replace(C.GoString(&t.raw.lines[i][0])))
	}
	t.raw.count = 0
}

// Change takes over the look, and puts its settings in force. The zero Look switches TLS off.
func (t *Trust) Change(look Look, engine unsafe.Pointer, now uint64) error {
	var why [C.BRUIT_THREAD_TLS_WHY_MAX]C.char
	code := C.br_member_trust_change(&t.raw.trust, look.raw, (*C.struct_bruit_engine)(engine), C.bruit_time(now), &why[0])
	t.passLines()
	if code != 0 {
		return &Failure{int(code), tlsNames.Replace(C.GoString(&why[0]))}
	}
	return nil
}

// LookAgain returns a look at the files in force, which is not read yet; or false.
func (t *Trust) LookAgain() (Look, bool) {
	raw := C.br_member_look_again(&t.raw.trust)
	return Look{raw}, raw != nil
}

// Follow takes over a look of LookAgain.
func (t *Trust) Follow(look Look, engine unsafe.Pointer, now uint64) {
	C.br_member_trust_follow(&t.raw.trust, look.raw, (*C.struct_bruit_engine)(engine), C.bruit_time(now))
	t.passLines()
}

// TrustStatus is a struct bruit_thread_tls_status.
type TrustStatus struct {
	Mode, Notes         int
	Handshakes, Lasts   uint64
	Refusal, FilesError string
}

// Status reads the engine and the certificate.
func (t *Trust) Status(engine unsafe.Pointer) TrustStatus {
	var raw C.struct_bruit_thread_tls_status
	C.br_member_trust_status(&t.raw.trust, (*C.struct_bruit_engine)(engine), &raw)
	return TrustStatus{int(raw.mode), int(raw.notes), uint64(raw.handshakes), uint64(raw.lasts),
		C.GoString(raw.refusal), tlsNames.Replace(C.GoString(&raw.files_error[0]))}
}

// Free comes after the engine's end.
func (t *Trust) Free() {
	C.br_member_trust_fini(&t.raw.trust)
	C.free(unsafe.Pointer(t.raw))
}

// ExplainNote returns the sentence for an error of bruit_tls_add_note().
func ExplainNote(code int) string { return C.GoString(C.br_member_trust_explain_note(C.int(code))) }
