package memberlist

import (
	"bytes"
	"testing"
)

// An operator changes the key, and makes each mistake on the way. The driver must notice each change.
func TestKeyringThroughAChangeOfKey(t *testing.T) {
	a, b, c := bytes.Repeat([]byte("a"), 16), bytes.Repeat([]byte("b"), 24), bytes.Repeat([]byte("c"), 32)
	if _, err := NewKeyring([][]byte{a}, nil); err == nil {
		t.Fatal("keys without a primary were accepted")
	}
	ring, err := NewKeyring([][]byte{b, a}, a)
	if err != nil {
		t.Fatal(err)
	}
	before := "ab"
	for i, step := range []struct {
		call  func([]byte) error
		key   []byte
		fails bool
		want  string
	}{
		{ring.UseKey, c, true, "ab"},
		{ring.AddKey, c[:31], true, "ab"},
		{ring.AddKey, c, false, "abc"},
		{ring.AddKey, c, false, "abc"},
		{ring.RemoveKey, a, true, "abc"},
		{ring.UseKey, c, false, "cab"},
		{ring.RemoveKey, a, false, "cb"},
		{ring.RemoveKey, a, false, "cb"},
	} {
		version := ring.version.Load()
		err, got := step.call(step.key), ""
		for _, key := range ring.GetKeys() {
			got += string(key[:1])
			clear(key) // must not reach the ring
		}
		if (err != nil) != step.fails || got != step.want || got != before && ring.version.Load() == version {
			t.Fatalf("step %d: keys %q, version %d, error %v", i, got, ring.version.Load(), err)
		}
		before = got
	}
}
