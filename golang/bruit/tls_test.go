package bruit_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bruit/golang/bruit"
)

const (
	pattern = "{name}.test"
	day     = 24 * time.Hour
)

// identity is an authority or a member, made by Go's own cryptography.
type identity struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
}

// issue makes an authority if issuer is nil.
func issue(issuer *identity, name string, lasts time.Duration) *identity {
	own := &identity{must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lasts),
		DNSNames: []string{name + ".test"}, IsCA: issuer == nil, BasicConstraintsValid: true}}
	if issuer == nil {
		issuer = own
	}
	der := must(x509.CreateCertificate(rand.Reader, own.certificate, issuer.certificate, &own.key.PublicKey, issuer.key))
	own.certificate = must(x509.ParseCertificate(der))
	return own
}

func (i *identity) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.certificate.Raw})
}

func (i *identity) write(t *testing.T, files *bruit.TLS, authorities ...*identity) {
	var trusted []byte
	for _, authority := range authorities {
		trusted = append(trusted, authority.pem()...)
	}
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(i.key))})
	for path, text := range map[string][]byte{files.CAFile: trusted, files.CertFile: i.pem(), files.KeyFile: key} {
		expect(t, os.WriteFile(path, text, 0o600), nil)
	}
}

// filesOf gives the member a certificate of the first authority.
func filesOf(t *testing.T, name string, authorities ...*identity) *bruit.TLS {
	folder := t.TempDir()
	files := &bruit.TLS{CAFile: filepath.Join(folder, "ca"), CertFile: filepath.Join(folder, "cert"),
		KeyFile: filepath.Join(folder, "key"), Name: pattern}
	issue(authorities[0], name, 100*day).write(t, files, authorities...)
	return files
}

// ban returns the authority's note against a name, as docs/spec/wire/tls.md describes it.
func (i *identity) ban(name string) []byte {
	order := append(make([]byte, 16), byte(len(pattern)))
	order = append(append(order, pattern...), byte(len(name)))
	order = append(append(order, name...), 0, 0, 0)
	mark := sha256.Sum256(must(i.key.PublicKey.ECDH()).Bytes())
	note := append([]byte("bruit note 1\n\x00"), mark[:]...)
	note = append(binary.BigEndian.AppendUint32(note, uint32(len(order))), order...)
	digest := sha256.Sum256(note)
	signature := must(ecdsa.SignASN1(rand.Reader, i.key, digest[:]))
	note = append(binary.BigEndian.AppendUint16(note, uint16(len(signature))), signature...)
	return append(note, i.certificate.Raw...)
}

func expectRefusal(ctx context.Context, t *testing.T, member, seed *bruit.Member, cause string) {
	t.Helper()
	expectError(t, member.Join(ctx, seed.Addr().String()), bruit.ErrKey, cause)
	eventually(ctx, t, "the seed knows why", func() bool { return strings.Contains(seed.TLSStatus().Refusal, cause) })
}

func share(ctx context.Context, t *testing.T, member *bruit.Member, key string) {
	t.Helper()
	expect(t, member.Put(ctx, key, []byte("v"), &bruit.WriteOptions{Ack: 2}), nil)
}

func TestWrongFilesNameTheirCause(t *testing.T) {
	ctx, authority := begin(t), issue(nil, "ca", 900*day)
	files := filesOf(t, "a", authority)
	try := func(name string, files bruit.TLS, keys ...[]byte) error {
		return errorOf(bruit.Start(ctx, bruit.Config{Name: name, Bind: bind, Logger: quiet, TLS: &files, Keys: keys}))
	}
	expectError(t, try("b", *files), bruit.ErrInvalid, "lacks the name")
	expectError(t, try("a", *files, key), bruit.ErrInvalid, "its TLS needs a mode")
	expectError(t, try("a", bruit.TLS{CAFile: files.CAFile}), bruit.ErrInvalid, "TLS needs TLS.CertFile")
	expectError(t, try("a", bruit.TLS{Mode: 4}), bruit.ErrInvalid, "write TLSAccept")
	issue(authority, "a", -time.Minute).write(t, files, authority)
	expectError(t, try("a", *files), bruit.ErrKey, "our certificate has expired")
	odd := issue(authority, "a", day)
	odd.key = must(ecdsa.GenerateKey(elliptic.P224(), rand.Reader)) // OpenSSL loads it, but TLS 1.3 lacks the curve
	odd.certificate.Raw = must(x509.CreateCertificate(rand.Reader, odd.certificate, authority.certificate,
		&odd.key.PublicKey, authority.key))
	odd.write(t, files, authority)
	expectError(t, try("a", *files), bruit.ErrKey, "no TLS 1.3 handshake works")
}

func TestARevokedMemberLearnsNothingAlsoAfterARestart(t *testing.T) {
	ctx, authority := begin(t), issue(nil, "ca", 900*day)
	stored := bruit.Config{Name: "b", TLS: filesOf(t, "b", authority), DataDir: t.TempDir()}
	a, b := start(t, bruit.Config{Name: "a", TLS: filesOf(t, "a", authority)}), start(t, stored)
	c := start(t, bruit.Config{Name: "c", TLS: filesOf(t, "c", authority)})
	expect(t, b.Join(ctx, a.Addr().String()), nil)
	expect(t, c.Join(ctx, a.Addr().String()), nil)
	expect(t, c.WaitSynced(ctx), nil) // a member that is revoked before its initial sync can list nothing
	share(ctx, t, a, "before")
	eventually(ctx, t, "c has the key", func() bool { return errorOf(c.Get(ctx, "before")) == nil })
	expectError(t, a.AddNote(ctx, issue(nil, "thief", day).ban("b")), bruit.ErrKey, "no authority that this member trusts")
	expect(t, a.AddNote(ctx, authority.ban("c")), nil)
	eventually(ctx, t, "b has the note", func() bool { return b.TLSStatus().Notes == 1 })
	share(ctx, t, a, "after")
	expectRefusal(ctx, t, c, a, "revoked")
	expect(t, b.CloseForRestart(ctx), nil)
	a.Close()
	expectRefusal(ctx, t, c, start(t, stored), "revoked")
	expect(t, errorOf(c.Get(ctx, "before")), nil)
	expect(t, len(must(c.List(ctx, ""))), 1)
	for _, err := range []error{c.Standing(), errorOf(c.Get(ctx, "after")), errorOf(c.List(ctx, "none/")),
		errorOf(c.Lookup(ctx, "web")), c.Put(ctx, "key", nil, nil), c.Delete(ctx, "before", nil),
		c.Publish(ctx, "topic", nil), c.Send(ctx, "event", nil), c.Register(ctx, bruit.Service{Name: "web"})} {
		expectError(t, err, bruit.ErrRevoked, "has been revoked")
	}
}

func TestAnExpiredMemberFailsReadsThatFindNothingUntilItIsRenewed(t *testing.T) {
	ctx, authority := begin(t), issue(nil, "ca", 900*day)
	files := filesOf(t, "a", authority)
	issue(authority, "a", 3*time.Second).write(t, files, authority)
	a := start(t, bruit.Config{Name: "a", TLS: files})
	eventually(ctx, t, "a has expired", func() bool { return a.Standing() != nil })
	expect(t, a.Put(ctx, "held", nil, nil), nil)
	expect(t, errorOf(a.Get(ctx, "held")), nil)
	expectError(t, errorOf(a.Get(ctx, "none")), bruit.ErrExpired, "has expired")
	expectError(t, errorOf(a.Instances(ctx, "web")), bruit.ErrExpired, "has expired")
	issue(authority, "a", day).write(t, files, authority)
	expect(t, a.SetTLS(ctx, files), nil)
	expectError(t, errorOf(a.Get(ctx, "none")), bruit.ErrNotFound, "no key")
}

func TestRenewedFilesAndASecondAuthorityNeedNoRestart(t *testing.T) {
	ctx, old, next := begin(t), issue(nil, "old", 900*day), issue(nil, "next", 900*day)
	renewed, spoiled := filesOf(t, "a", old), filesOf(t, "b", old, next)
	a, b := start(t, bruit.Config{Name: "a", TLS: renewed}), start(t, bruit.Config{Name: "b", TLS: spoiled})
	c := start(t, bruit.Config{Name: "c", TLS: filesOf(t, "c", next, old)})
	expect(t, b.Join(ctx, a.Addr().String()), nil)
	expectRefusal(ctx, t, c, a, "unknown authority")
	issue(next, "a", 200*day).write(t, renewed, old, next)
	expect(t, os.Remove(spoiled.KeyFile), nil)
	eventually(ctx, t, "a is renewed", func() bool { return a.TLSStatus().ExpiresIn > 100*day })
	eventually(ctx, t, "b says why not", func() bool { return strings.Contains(b.TLSStatus().FilesError, "TLS.KeyFile") })
	share(ctx, t, b, "key")
	expect(t, c.Join(ctx, a.Addr().String()), nil)
}

func TestTheStepsFromASharedKeyAndBack(t *testing.T) {
	ctx, authority := begin(t), issue(nil, "ca", 900*day)
	a, b := pair(ctx, t)
	files := map[*bruit.Member]*bruit.TLS{a: filesOf(t, "a", authority), b: filesOf(t, "b", authority)}
	for _, mode := range []bruit.TLSMode{bruit.TLSAccept, bruit.TLSSend, bruit.TLSRequire, bruit.TLSSend, bruit.TLSAccept, 0} {
		for member, settings := range files {
			if settings.Mode = mode; mode == 0 {
				settings = nil
			}
			expect(t, member.SetTLS(ctx, settings), nil)
			expect(t, member.TLSStatus().Mode, mode)
			share(ctx, t, member, "key")
		}
	}
	expect(t, a.TLSStatus().Handshakes > 0, true)
}
