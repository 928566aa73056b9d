package bruit_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"bruit/golang/bruit"
)

var onBoth = &bruit.WriteOptions{Ack: 2}

func TestAWatcherSeesAllKeysAndThenEachChange(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expect(t, a.Put(ctx, "app/color", []byte("red"), onBoth), nil)
	watcher := b.Watch("app/")
	changes := must(watcher.Next(ctx))
	expect(t, []any{changes.All, len(changes.Entries), changes.Entries[0].Key}, []any{true, 1, "app/color"})
	expect(t, a.Put(ctx, "other", nil, onBoth), nil)
	expectError(t, errorOf(watcher.Next(soon(t))), bruit.ErrTimeout, "no key has changed")
	expect(t, a.Delete(ctx, "app/color", nil), nil)
	expect(t, must(watcher.Next(ctx)), bruit.Changes{Deleted: []string{"app/color"}})
	expect(t, a.Put(ctx, "app/lease", nil, &bruit.WriteOptions{TTL: time.Hour}), nil)
	expect(t, must(watcher.Next(ctx)).Entries[0].TTL > 59*time.Minute, true)
	expect(t, a.Put(ctx, "app/leader", nil, &bruit.WriteOptions{Owned: true}), nil)
	expect(t, must(watcher.Next(ctx)).Entries[0].Owner, "a")
	expect(t, len(must(b.List(ctx, "app/"))), 2)
}

func TestConcurrentWritesAreSiblingsUntilTheyAreMerged(t *testing.T) {
	ctx := begin(t)
	a, b := start(t, bruit.Config{Name: "a"}), start(t, bruit.Config{Name: "b"})
	expect(t, a.Put(ctx, "k", []byte("a"), nil), nil)
	expect(t, b.Put(ctx, "k", []byte("b"), nil), nil)
	stale := must(b.Get(ctx, "k")).Version
	expect(t, b.Join(ctx, a.Addr().String()), nil)
	eventually(ctx, t, "siblings", func() bool { return len(must(b.Get(ctx, "k")).Siblings) == 1 })
	expectError(t, b.Put(ctx, "k", nil, &bruit.WriteOptions{IfVersion: &stale}), bruit.ErrChanged, "read it again")
	entry := must(b.Get(ctx, "k"))
	expect(t, b.Put(ctx, "k", []byte("ab"), &bruit.WriteOptions{Replaces: &entry, Ack: 2}), nil)
	entry = must(a.Get(ctx, "k"))
	expect(t, []any{string(entry.Value), len(entry.Siblings)}, []any{"ab", 0})
	expectError(t, a.Put(ctx, "k", nil, &bruit.WriteOptions{Ack: 3, AckTimeout: time.Millisecond}), bruit.ErrTimeout,
		"of 3 members hold the write")
	expectError(t, a.Put(ctx, "k", make([]byte, 1<<20), nil), bruit.ErrTooBig, "value")
}

func TestWriteWaitsForZones(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a", Tags: map[string]string{"zone": "eu"}})
	b := start(t, bruit.Config{Name: "b", Tags: map[string]string{"zone": "us"}})
	expect(t, b.Join(ctx, a.Addr().String()), nil)
	expect(t, b.Put(ctx, "k", []byte("v"), &bruit.WriteOptions{AckZones: 2}), nil)
	expect(t, string(must(a.Get(ctx, "k")).Value), "v")
	expectError(t, b.Delete(ctx, "k", &bruit.WriteOptions{AckZones: 3, AckTimeout: time.Millisecond}), bruit.ErrTimeout,
		"of 3 zones hold the write")
	expectError(t, b.Put(ctx, "k", nil, &bruit.WriteOptions{AckZones: -1}), bruit.ErrInvalid, "AckZones")
}

func TestStateOutlivesItsMemberOnTheDisk(t *testing.T) {
	ctx := begin(t)
	config := bruit.Config{Name: "a", Bind: bind, DataDir: t.TempDir(), Logger: quiet}
	a := start(t, config)
	value := bytes.Repeat([]byte{0, 1}, 30_000)
	for i := 0; i < 5; i++ {
		expect(t, a.Put(ctx, fmt.Sprint("k", i), value, nil), nil)
	}
	expect(t, a.Delete(ctx, "k0", nil), nil)
	expectError(t, errorOf(bruit.Start(ctx, config)), bruit.ErrBusy, "another member")
	a.Close()
	a = start(t, config)
	entries := must(a.List(ctx, ""))
	expect(t, []any{len(entries), entries[0].Key, entries[0].Value}, []any{4, "k1", value})
	a.Close()
	expect(t, os.WriteFile(filepath.Join(config.DataDir, "state.db"), value, 0o600), nil)
	expectError(t, errorOf(bruit.Start(ctx, config)), bruit.ErrFormat, "state.db")
}

func TestTheFirstReadAfterACrashLacksTheOwnedValue(t *testing.T) {
	ctx, config := begin(t), bruit.Config{Name: "a", DataDir: t.TempDir()}
	for i := 0; i < 10; i++ { // the read races with the first tick
		a := start(t, config)
		expect(t, len(must(a.List(ctx, ""))), 0)
		expect(t, a.Put(ctx, "job", nil, &bruit.WriteOptions{Owned: true}), nil)
		a.Close()
	}
}

func TestTheLastMemberStopsAndLogsItsKeys(t *testing.T) {
	ctx := begin(t)
	for _, isRemoved := range []bool{false, true} {
		folder, log, words := t.TempDir(), &bytes.Buffer{}, "keys, which its disk keeps: 1"
		a := start(t, bruit.Config{Name: "a", DataDir: folder, Logger: slog.New(slog.NewTextHandler(log, nil))})
		start(t, bruit.Config{Name: "b", Seeds: []string{a.Addr().String()}}).Close()
		expect(t, a.Put(ctx, "only", []byte("here"), nil), nil)
		if isRemoved {
			expect(t, os.Remove(filepath.Join(folder, "state.db")), nil)
			words = "keys, which may end with it"
		}
		expect(t, a.CloseForRestart(ctx), nil)
		if !strings.Contains(log.String(), words) {
			t.Fatalf("the log lacks %q: %s", words, log)
		}
	}
}

func TestAValueWithALifetimeWaitsForTheValueThatItReplaces(t *testing.T) {
	ctx, list := begin(t), filepath.Join(t.TempDir(), "seeds")
	seed := start(t, bruit.Config{Name: "seed"})
	expect(t, seed.Put(ctx, "k", []byte("old"), nil), nil)
	a := start(t, bruit.Config{Name: "a", Seeds: []string{"file://" + list}, TrustSeeds: true})
	expect(t, os.WriteFile(list, []byte(seed.Addr().String()), 0o600), nil)
	expect(t, a.Put(ctx, "k", []byte("brief"), &bruit.WriteOptions{TTL: time.Hour}), nil)
	entry := must(a.Get(ctx, "k"))
	expect(t, []any{string(entry.Value), len(entry.Siblings)}, []any{"brief", 0})
}

func TestServicesFollowTheirChecksAndTheirMember(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	watcher := a.WatchService("web")
	expect(t, len(must(watcher.Next(ctx))), 0)
	web := bruit.Service{Name: "web", ID: "web-1", Port: 8080, Weight: 3, Tags: []string{"v2"},
		Meta: map[string]string{"zone": "a"}, Checks: []bruit.Check{{Name: "db", Output: "ok"}}}
	expect(t, b.Register(ctx, web), nil)
	found := must(watcher.Next(ctx))
	web.Address = "127.63.0.2"
	expect(t, found, []bruit.Instance{{Service: web, Member: "b"}})
	expect(t, must(a.Lookup(ctx, "web"))[0].HostPort(), "127.63.0.2:8080")
	web.Checks[0].Health = bruit.Critical
	expect(t, b.Register(ctx, web), nil)
	expect(t, must(watcher.Next(ctx))[0].Health, bruit.Critical)
	expect(t, len(must(a.Lookup(ctx, "web"))), 0)
	expectError(t, b.Register(ctx, bruit.Service{Name: "a\x00b"}), bruit.ErrInvalid, "zero byte")
	expectError(t, b.Deregister(ctx, "web"), bruit.ErrNotFound, `ID "web"`)
	expect(t, b.Leave(ctx), nil)
	expect(t, len(must(watcher.Next(ctx))), 0)
}

// The records are those that agents write: src/codec/catalog has their formats.
func TestExternalServicesAndMarksAreNoKeys(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	put := func(key, value string) {
		expect(t, b.Put(ctx, ".consul-flags/.consul-flags/"+key, []byte(value), nil), nil)
	}
	watcher := a.WatchService("db")
	expect(t, len(must(watcher.Next(ctx))), 0)
	put("catalog/rds/db/", "\x01\x00\x00\x00\x00db\x00db\x00\x00\x15\x38\x00\x01\x00\x01\x00")
	put("catalog/rds//", "\x01\x00\x00\x00\x01\x00\x00db.example\x00\x00\x00\x00\x00\x00\x00\x00bruit:node\x00RDS\x00\x00\x00")
	db := bruit.Service{Name: "db", ID: "db", Address: "db.example", Port: 5432, Weight: 1, Meta: map[string]string{}}
	expect(t, must(watcher.Next(ctx)), []bruit.Instance{{Service: db, Member: "RDS", External: true}})
	expect(t, must(a.Lookup(ctx, "db"))[0].HostPort(), "db.example:5432")
	put("live/marks/node/rds/db/db", "\x01"+strings.Repeat("\x00", 16)+"RDS\x00db\x00db\x00\x00b\x00upgrade\x00")
	db.Checks = []bruit.Check{{Name: "Service Maintenance Mode", Health: bruit.Critical, Output: "Marked by b"}}
	expect(t, must(watcher.Next(ctx)), []bruit.Instance{{Service: db, Member: "RDS", Health: bruit.Critical, External: true}})
	expect(t, len(must(a.Lookup(ctx, "db"))), 0)
	expect(t, len(must(a.List(ctx, ""))), 0)
}

func TestOnlyATiedServiceGoesAtOnceWhenItsMemberCrashes(t *testing.T) {
	ctx := begin(t)
	var a *bruit.Member
	// A socket that is closed with unread bytes is reset, which proves no crash. We cannot see those bytes, so we try again.
	eventually(ctx, t, "a crash", func() bool {
		members := cluster(ctx, t, bruit.Config{ServiceGrace: time.Hour}, "a", "b")
		b := members[1]
		a = members[0]
		expect(t, b.Register(ctx, bruit.Service{Name: "web", ID: "beside"}), nil)
		expect(t, b.Register(ctx, bruit.Service{Name: "web", ID: "inside", Tied: true}), nil)
		eventually(ctx, t, "both instances", func() bool { return len(must(a.Lookup(ctx, "web"))) == 2 })
		expect(t, must(a.Lookup(ctx, "web"))[1].Tied, true)
		eventually(ctx, t, "the watch link", func() bool { return a.Stats().WatchLinks == 1 })
		b.Close()
		return nextChange(ctx, t, a, "b", bruit.Failed).Cause == bruit.Crashed
	})
	eventually(ctx, t, "the tied instance goes", func() bool { return len(must(a.Lookup(ctx, "web"))) < 2 })
	left := must(a.Lookup(ctx, "web"))
	expect(t, len(left), 1)
	expect(t, left[0].ID, "beside")
}

func TestAggregatesCoverAllMembers(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expectError(t, errorOf(a.Aggregate("load", bruit.Mean)), bruit.ErrNotFound, `"load"`)
	expect(t, a.SetNumber(ctx, "load", 1), nil)
	expect(t, b.SetNumber(ctx, "load", 4), nil)
	eventually(ctx, t, "both values", func() bool { return must(a.Aggregate("load", bruit.Sum)).Value == 5 })
	expect(t, must(a.Aggregate("load", bruit.Quantile(0.5))).Value, 2.5)
	expect(t, must(a.Top("load", 1)), []bruit.TopItem{{Count: 1, Number: 4, Member: "b"}})
	expect(t, a.SetText(ctx, "version", "2"), nil)
	expect(t, must(a.Top("version", 9)), []bruit.TopItem{{Text: "2", Count: 1}})
	expect(t, a.Withdraw(ctx, "version"), nil)
	expect(t, must(a.Aggregate("version", bruit.Count)).Value, 0.0)
}

func TestOwnersAreChosenAmongTheMembersWithTheTags(t *testing.T) {
	ctx := begin(t)
	_, b := pair(ctx, t)
	tags := map[string]string{"pool": "mail", "spare": ""}
	expect(t, len(must(b.OwnersAmong(ctx, "key", 2, tags))), 0)
	expect(t, b.SetTags(ctx, tags), nil)
	owners := must(b.OwnersAmong(ctx, "key", 2, tags))
	expect(t, []any{len(owners), owners[0].Name}, []any{1, "b"})
}

func TestAMemberOfWeightZeroOwnsNothing(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expect(t, must(a.Owners(ctx, "key", 3)), must(b.Owners(ctx, "key", 2)))
	expect(t, errors.Is(b.SetTags(ctx, map[string]string{"weight": "0.0"}), bruit.ErrInvalid), true)
	expect(t, b.SetTags(ctx, map[string]string{"weight": "0"}), nil)
	owners := must(b.Owners(ctx, "key", 2))
	expect(t, []any{len(owners), owners[0].Name}, []any{1, "a"})
}

func TestAMemberThatIsLeavingOwnsNothing(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	left := make(chan error, 1)
	go func() { left <- b.Leave(ctx) }()
	eventually(ctx, t, "the leave", func() bool {
		return slices.ContainsFunc(must(a.AllMembers()), func(p bruit.Peer) bool { return p.Status != bruit.StatusAlive })
	})
	owners := must(a.Owners(ctx, "key", 2))
	expect(t, []any{len(owners), owners[0].Name}, []any{1, "a"})
	expect(t, <-left, nil)
}

// The lock of SQLite, which the sqlite3 program takes, must be refused after the program has closed a copy of the file.
func TestADataDirectoryStaysLockedAfterItWasRead(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems may have only SQLite's own lock")
	}
	folder := t.TempDir()
	start(t, bruit.Config{Name: "a", DataDir: folder})
	must(os.ReadFile(filepath.Join(folder, "state.db")))
	file := must(os.Open(filepath.Join(folder, "state.db")))
	defer file.Close()
	lock := syscall.Flock_t{Type: syscall.F_RDLCK, Start: 1 << 30, Len: 1}
	expect(t, syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &lock), error(syscall.EAGAIN))
}
