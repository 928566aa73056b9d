package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"math"
	"strings"
	"time"
	"unsafe"

	"bruit/golang/internal/core"
)

// TLS gives a member its own certificate, as "bruit tls" makes them. The files are in PEM, and renewed ones take effect
// within seconds. It needs the system's libssl, version 3 or 4, at run time.
type TLS struct {
	CAFile   string // the authorities that we trust
	CertFile string // our certificate, and then any intermediates
	KeyFile  string // its key, without a password
	Name     string // the DNS name or URI that each member's certificate must have, such as "{name}.prod.example"

	// Mode is the step on the way from a shared key. Zero keeps the present one, and is TLSRequire at first; but a member
	// that has Config.Keys, or has joined others, must give its first step.
	Mode TLSMode
}

// TLSMode is a step from a shared key to TLS. Take each on all members before the next; each can be taken back.
type TLSMode int

// The steps.
const (
	TLSAccept  TLSMode = C.BRUIT_TLS_ACCEPT  // sends as without TLS, and accepts both
	TLSSend    TLSMode = C.BRUIT_TLS_SEND    // sends TLS, and accepts both
	TLSRequire TLSMode = C.BRUIT_TLS_REQUIRE // only now does a revocation keep anybody out
)

// TLSStatus describes the TLS of a member.
type TLSStatus struct {
	Mode       TLSMode // zero while TLS is off
	Notes      int     // the revocations in force
	Handshakes uint64
	ExpiresIn  time.Duration // for our certificate, or one above it
	Refusal    string        // the cause of the latest refusal by either side, or ""
	FilesError string        // why renewed files are not taken, or ""
}

// read returns the zero Look for nil.
func (t *TLS) read() (core.Look, error) {
	switch {
	case t == nil:
		return core.Look{}, nil
	case t.Mode < 0 || t.Mode > TLSRequire:
		return core.Look{}, fail(ErrInvalid, "TLS.Mode is %d: write TLSAccept, TLSSend or TLSRequire", t.Mode)
	case strings.ContainsRune(t.CAFile+t.CertFile+t.KeyFile+t.Name, 0):
		return core.Look{}, fail(ErrInvalid, "a text of TLS contains a zero byte")
	}
	return core.ReadLook(t.CAFile, t.CertFile, t.KeyFile, t.Name, int(t.Mode))
}

// openTrust comes after the stored notes, so that no connection is made without them.
func (m *Member) openTrust(config *Config) (err error) {
	m.trust, err = core.NewTrust(len(config.Keys) > 0, func(level int, line string) {
		m.log.add(levels[level], "tls: "+line, "component", "tls")
	})
	if err != nil || config.TLS == nil {
		return err
	}
	look, err := config.TLS.read()
	if err != nil {
		return err
	}
	return m.trust.Change(look, unsafe.Pointer(m.engine), uint64(m.now()))
}

// followFiles starts the looks once. Close does not wait for them, because a file system may hang.
func (m *Member) followFiles() {
	m.following.Do(func() {
		go func() {
			for m.sleep(m.life, core.LookInterval) {
				m.lookAtFiles()
			}
		}()
	})
}

func (m *Member) lookAtFiles() {
	var look core.Look
	var isOn bool
	m.input(func(C.bruit_time) { look, isOn = m.trust.LookAgain() })
	if !isOn {
		return
	}
	look.Read()
	if !m.input(func(now C.bruit_time) { m.trust.Follow(look, unsafe.Pointer(m.engine), uint64(now)) }) {
		look.Free()
	}
}

// SetTLS takes another step or other files, and reads them at once. nil switches TLS off. After an error the old
// settings stay in force.
func (m *Member) SetTLS(ctx context.Context, settings *TLS) error {
	look, err := settings.read()
	if err != nil {
		return inOp("set TLS", err)
	}
	isTaken := false
	err = m.call(ctx, func(now C.bruit_time) error {
		isTaken = true
		return m.trust.Change(look, unsafe.Pointer(m.engine), uint64(now))
	})
	if !isTaken {
		look.Free()
	}
	if err == nil && settings != nil {
		m.followFiles()
	}
	return inOp("set TLS", err)
}

// TLSStatus returns the state of TLS. After Close it is zero.
func (m *Member) TLSStatus() TLSStatus {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return TLSStatus{}
	}
	s := m.trust.Status(unsafe.Pointer(m.engine))
	return TLSStatus{TLSMode(s.Mode), s.Notes, s.Handshakes, time.Duration(min(s.Lasts, math.MaxInt64)), s.Refusal,
		s.FilesError}
}

// AddNote puts a revocation of "bruit revoke -out" in force, stores it, and spreads it. If no authority that this
// member trusts has signed it, and no administrator of one, the error is ErrKey.
func (m *Member) AddNote(ctx context.Context, note []byte) error {
	var a arena
	defer a.free()
	return inOp("add note", m.call(ctx, func(now C.bruit_time) error {
		if code := C.bruit_tls_add_note(m.engine, a.bytes(note), now); code != 0 {
			return fail(Code(code), "%s", core.ExplainNote(int(code)))
		}
		return nil
	}))
}

// Standing returns nil, or while this member is shut out of its cluster an error with ErrExpired or ErrRevoked.
func (m *Member) Standing() error {
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.engine == nil {
		return inOp("standing", ErrClosed)
	}
	return inOp("standing", check(C.bruit_tls_standing(m.engine), nil))
}
