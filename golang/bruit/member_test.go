package bruit_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bruit/golang/bruit"
)

func TestEventsTellTheLifeOfAMember(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expect(t, nextChange(ctx, t, a, "b", bruit.Joined).Addr, b.Addr())
	tags := map[string]string{"role": "web", "long": strings.Repeat("x", 300)}
	expect(t, b.SetTags(ctx, tags), nil)
	expect(t, nextChange(ctx, t, a, "b", bruit.Updated).Tags, tags)
	expectError(t, b.SetTags(ctx, map[string]string{"a": strings.Repeat("x", 600)}), bruit.ErrInvalid, "512 bytes")
	expect(t, b.Leave(ctx), nil)
	expect(t, nextChange(ctx, t, a, "b", bruit.Left).Status, bruit.StatusLeft)
	expect(t, len(must(a.Members())), 1)
	expect(t, must(a.AllMembers())[1].Status, bruit.StatusLeft)
	expectError(t, b.Send(ctx, "late", nil), bruit.ErrClosed, "bruit: send: the member is stopping, has left")
}

func TestACrashComesWithItsEvidence(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Keys: [][]byte{key}}, "a", "b", "c")
	a, c := members[0], members[2]
	// A socket that is closed with unread bytes is reset, which proves no crash. So all must have read their greetings.
	for _, member := range members {
		eventually(ctx, t, "watch links", func() bool { return member.Stats().WatchLinks == 2 })
	}
	expect(t, must(a.Members())[2].Life != 0, true)
	c.Close()
	failed := nextChange(ctx, t, a, "c", bruit.Failed)
	expect(t, failed.Cause, bruit.Crashed)
	if !strings.Contains(failed.Evidence.String(), "connection refused") {
		t.Fatalf("the evidence is %q", failed.Evidence)
	}
	expect(t, must(a.Reach()), bruit.Reach{Reached: 2, Total: 2})
	expect(t, a.ForceLeave(ctx, "c", false), nil)
	nextChange(ctx, t, members[1], "c", bruit.Left)
}

func TestHeartbeatsFindACrashAndKeepSwimOut(t *testing.T) {
	ctx := begin(t)
	members := cluster(ctx, t, bruit.Config{Heartbeats: true}, "a", "b")
	err := start(t, bruit.Config{Name: "c"}).Join(ctx, members[0].Addr().String())
	if err == nil || !strings.Contains(err.Error(), "detector") {
		t.Fatalf("a member with SWIM joins with %v", err)
	}
	members[1].Close()
	nextChange(ctx, t, members[0], "b", bruit.Failed)
}

func TestAMinorityKnowsThatItIsCutOff(t *testing.T) {
	ctx := begin(t)
	// Without watching, members that stop are silent, as they are behind a cut.
	members := cluster(ctx, t, bruit.Config{Watching: bruit.WatchOff, ProbeInterval: 200 * time.Millisecond,
		ProbeTimeout: 100 * time.Millisecond}, "a", "b", "c")
	a := members[0]
	expect(t, members[1].Register(ctx, bruit.Service{Name: "db", Port: 1}), nil)
	eventually(ctx, t, "the service", func() bool { return len(must(a.Lookup(ctx, "db"))) == 1 })
	members[1].Close()
	members[2].Close()
	for reach := must(a.Reach()); !reach.CutOff; reach = must(a.Reach()) {
		next[bruit.CutOff](ctx, t, a)
	}
	expectError(t, errorOf(a.Lookup(ctx, "db")), bruit.ErrUnreachable, "cut off")
}

func TestAFailedJoinNamesEachCause(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a", Datacenter: "prod"})
	labelled := start(t, bruit.Config{Name: "b", Label: "other"})
	staging := start(t, bruit.Config{Name: "c", Datacenter: "staging"})
	err := a.Join(ctx, "127.63.0.3:1", labelled.Addr().String(), staging.Addr().String())
	for _, words := range []string{"127.63.0.3:1: connection refused", "label", "does not merge"} {
		expectError(t, err, bruit.ErrRefused, words)
	}
	expectError(t, a.Join(soon(t), mute(t)), context.DeadlineExceeded, "bruit: join: ")
	expectError(t, a.Join(ctx, "host:http"), bruit.ErrInvalid, "port")
	expectError(t, a.Join(ctx, "exec://true"), bruit.ErrInvalid, "TrustSeeds")
	missing := "file://" + filepath.Join(t.TempDir(), "seeds")
	b := start(t, bruit.Config{Name: "d", TrustSeeds: true})
	b.Close()
	expectError(t, b.Join(ctx, missing), bruit.ErrClosed, "")
}

func TestSeedsAreTriedUntilOneAnswers(t *testing.T) {
	ctx := begin(t)
	list := filepath.Join(t.TempDir(), "seeds")
	a := start(t, bruit.Config{Name: "a", Seeds: []string{"file://" + list, "exec://exit 3"}, TrustSeeds: true})
	expect(t, a.Synced(), false)
	expectError(t, errorOf(a.Get(soon(t), "color")), bruit.ErrTimeout, "not got the cluster's state")
	expectError(t, errorOf(a.Lookup(soon(t), "web")), bruit.ErrTimeout, "not got the cluster's state")
	b := start(t, bruit.Config{Name: "b"})
	expect(t, b.Put(ctx, "color", []byte("red"), nil), nil)
	expect(t, os.WriteFile(list, []byte("\ufeff# seeds\r"+b.Addr().String()+",\r\n"), 0o600), nil)
	expect(t, string(must(a.Get(ctx, "color")).Value), "red")
	next[bruit.Synced](ctx, t, a)
	expectError(t, errorOf(a.Get(ctx, "size")), bruit.ErrNotFound, `there is no key "size"`)
	expect(t, a.Join(ctx, "exec://echo "+b.Addr().String()), nil)
	expectError(t, a.Join(ctx, "exec://exit 3"), bruit.ErrNotFound, "exit: the command failed: exit status 3")
}

func TestItsOwnAnswerCountsOnlyIfNoOtherSeedFails(t *testing.T) {
	ctx := begin(t)
	const own = "127.63.0.5:17946"
	a := start(t, bruit.Config{Name: "a", Bind: own, Seeds: []string{own, "127.63.0.3:1"}})
	brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	expectError(t, errorOf(a.Get(brief, "color")), bruit.ErrTimeout, "not got the cluster's state")
	const other = "127.63.0.5:17947" // after a Close, a child that another test has forked may still hold the first port
	expect(t, start(t, bruit.Config{Name: "a", Bind: other, Seeds: []string{other}}).WaitSynced(ctx), nil)
}

func TestTwoOfThreeSeedsServeWithoutTheThird(t *testing.T) {
	ctx, cancel := context.WithTimeout(begin(t), 20*time.Second) // a lone member waits for 30 s
	defer cancel()
	seeds := []string{"127.63.0.6:17946", "127.63.0.7:17946", "127.63.0.3:1"}
	a := start(t, bruit.Config{Name: "a", Bind: seeds[0], Seeds: seeds})
	expectError(t, errorOf(a.Owners(soon(t), "job", 1)), bruit.ErrTimeout, "not got the cluster's state")
	b := start(t, bruit.Config{Name: "b", Bind: seeds[1], Seeds: seeds})
	expectError(t, errorOf(a.Get(ctx, "color")), bruit.ErrNotFound, "there is no key")
	expect(t, must(a.Owners(ctx, "job", 1))[0].Name, must(b.Owners(ctx, "job", 1))[0].Name)
}

func TestWritesGoOnWithoutTheOnlyDiskAndTheSeedIsFoundAgain(t *testing.T) {
	ctx := begin(t)
	const address = "127.63.0.8:17946"
	seed := start(t, bruit.Config{Name: "seed", Bind: address, DataDir: t.TempDir()})
	config := bruit.Config{Seeds: []string{address}, RetryInterval: time.Hour}
	var web *bruit.Member
	for _, config.Name = range []string{"web1", "web2"} {
		web = start(t, config)
		expect(t, web.WaitSynced(ctx), nil)
	}
	expect(t, web.WaitMembers(ctx, 3), nil)
	seed.Close()
	expect(t, web.Put(ctx, "color", []byte("red"), &bruit.WriteOptions{Ack: 2}), nil)
	seed = start(t, bruit.Config{Name: "successor", Bind: address})
	expect(t, seed.WaitMembers(ctx, 3), nil)
}

func TestOthersSeeTheAdvertisedAddress(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a"})
	b := start(t, bruit.Config{Name: "b", Advertise: "127.63.0.4", Seeds: []string{a.Addr().String()}})
	want := netip.AddrPortFrom(netip.MustParseAddr("127.63.0.4"), b.Bound().Port())
	expect(t, b.Addr(), want)
	expect(t, nextChange(ctx, t, a, "b", bruit.Joined).Addr, want)
}

func TestAFailedStartExplainsItself(t *testing.T) {
	ctx := begin(t)
	taken := start(t, bruit.Config{Name: "a"}).Bound().String()
	for words, config := range map[string]bruit.Config{
		"16, 24 or 32":         {Bind: bind, Keys: [][]byte{[]byte("c2VjcmV0")}},
		`Bind is "127.0.0.1:x`: {Bind: "127.0.0.1:x"},
		"cannot be advertised": {Bind: bind, Advertise: "0.0.0.0"},
		"Tags and Meta":        {Bind: bind, Tags: map[string]string{}, Meta: []byte{1}},
		`the seed "http://a"`:  {Bind: bind, Seeds: []string{"http://a"}},
		"name":                 {Bind: bind, Name: strings.Repeat("n", 256)},
	} {
		expectError(t, errorOf(bruit.Start(ctx, config)), bruit.ErrInvalid, words)
	}
	expectError(t, errorOf(bruit.Start(ctx, bruit.Config{Bind: taken})), bruit.ErrExists, "another port")
}

func TestAnEndedContextChangesNothingAndCloseEndsWaits(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a"})
	ended, cancel := context.WithCancel(ctx)
	cancel()
	expectError(t, a.Put(ended, "k", nil, nil), context.Canceled, "nothing was done")
	expectError(t, errorOf(a.Get(ended, "k")), bruit.ErrNotFound, "no key")
	results := make(chan error)
	go func() { results <- a.WaitMembers(ctx, 2) }()
	go func() { results <- a.Put(ctx, "k", nil, &bruit.WriteOptions{Ack: 2}) }()
	eventually(ctx, t, "the write", func() bool { return errorOf(a.Get(ctx, "k")) == nil })
	a.Close()
	expectError(t, <-results, bruit.ErrClosed, "closed")
	expectError(t, <-results, bruit.ErrClosed, "closed")
}

func TestAFullChannelReportsWhatItMissed(t *testing.T) {
	ctx := begin(t)
	a := start(t, bruit.Config{Name: "a", Backlog: 2})
	for _, name := range []string{"kept", "lost", "lost"} {
		expect(t, a.Send(ctx, name, nil), nil)
	}
	expect(t, next[bruit.UserEvent](ctx, t, a).Name, "kept")
	expect(t, <-a.Events(), bruit.Missed{})
	expect(t, a.Stats().MissedEvents, uint64(2))
	expect(t, a.Send(ctx, "later", nil), nil)
	expect(t, next[bruit.UserEvent](ctx, t, a).Name, "later")
}

// blockedWriter takes nothing until its gate opens.
type blockedWriter struct {
	gate chan struct{}
	bytes.Buffer
}

func (w *blockedWriter) Write(line []byte) (int, error) {
	<-w.gate
	return w.Buffer.Write(line)
}

func TestABlockedLogDoesNotStallTheMember(t *testing.T) {
	ctx := begin(t)
	log := &blockedWriter{gate: make(chan struct{})}
	a := start(t, bruit.Config{Name: "a", Logger: slog.New(slog.NewJSONHandler(log, nil))})
	err := start(t, bruit.Config{Name: "guest"}).Join(ctx, a.Addr().String())
	if err == nil {
		err = a.WaitMembers(ctx, 2)
	}
	close(log.gate)
	expect(t, err, nil)
	a.Close()
	for _, words := range []string{`"level":"INFO"`, `"component":"serf"`, `"guest"`} {
		if !strings.Contains(log.String(), words) {
			t.Fatalf("the log lacks %s: %s", words, log)
		}
	}
}

func TestAQueryReachesTheMembersThatMatch(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	expect(t, b.SetTags(ctx, map[string]string{"role": "web"}), nil)
	nextChange(ctx, t, a, "b", bruit.Updated)
	results := make(chan bruit.QueryResult)
	go func() {
		results <- must(a.Query(ctx, "echo", []byte("to "),
			&bruit.QueryOptions{Tags: map[string]string{"role": "^w"}, Timeout: time.Minute}))
	}()
	query := next[bruit.Query](ctx, t, b)
	expectError(t, query.Respond(ctx, make([]byte, 2000)), bruit.ErrTooBig, "1024")
	expect(t, query.Respond(ctx, append(query.Payload, query.Source...)), nil)
	expect(t, <-results, bruit.QueryResult{Responses: map[string][]byte{"b": []byte("to a")}, Asked: 1})
	expectError(t, errorOf(a.Query(soon(t), "silence", nil, nil)), context.DeadlineExceeded, "bruit: query: ")
	expectError(t, errorOf(a.Query(ctx, "q", nil, &bruit.QueryOptions{Tags: map[string]string{"role": "("}})),
		bruit.ErrInvalid, `"role"`)
}

func TestAllMembersChangeTheirKey(t *testing.T) {
	ctx := begin(t)
	a, b := pair(ctx, t)
	fresh := bytes.Repeat([]byte{7}, 32)
	expectError(t, a.UseKey(ctx, fresh), bruit.ErrRemote, "members refuse")
	expect(t, a.InstallKey(ctx, fresh), nil)
	expect(t, a.UseKey(ctx, fresh), nil)
	expect(t, a.RemoveKey(ctx, key), nil)
	expect(t, must(b.Keys()), [][]byte{fresh})
	expect(t, must(b.ListKeys(ctx)), map[string][]string{base64.StdEncoding.EncodeToString(fresh): {"a", "b"}})
	stranger := start(t, bruit.Config{Name: "c", Keys: [][]byte{key}})
	expectError(t, stranger.Join(ctx, a.Addr().String()), bruit.ErrKey, "another key")
}

func TestADiskKeepsAChangedKeyAndDemandsOne(t *testing.T) {
	ctx, fresh := begin(t), bytes.Repeat([]byte{7}, 32)
	config := bruit.Config{Name: "a", Bind: bind, Logger: quiet, Keys: [][]byte{key}, DataDir: t.TempDir()}
	a := start(t, config)
	expect(t, a.InstallKey(ctx, fresh), nil)
	expect(t, a.UseKey(ctx, fresh), nil)
	expect(t, a.RemoveKey(ctx, key), nil)
	a.Close()
	a = start(t, config)
	expect(t, must(a.Keys()), [][]byte{fresh})
	a.Close()
	config.Keys = nil
	expectError(t, errorOf(bruit.Start(ctx, config)), bruit.ErrKey, "has run with a gossip key")
}

func TestAMemberThatHasLostItsNameAnswersForNoKey(t *testing.T) {
	ctx := begin(t)
	_, b := pair(ctx, t)
	twin := start(t, bruit.Config{Name: "a", Keys: [][]byte{key}})
	expect(t, twin.Put(ctx, "order", []byte("old"), nil), nil)
	go func() { _ = twin.Join(ctx, b.Addr().String()) }() // it may wait for a sync that never comes
	next[bruit.NameLost](ctx, t, twin)
	expect(t, errorOf(twin.Get(soon(t), "order")) != nil, true)
}
