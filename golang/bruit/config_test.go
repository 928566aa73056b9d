package bruit

import (
	"testing"
	"time"
)

// Without the wall clock, old news of an earlier process could outrank this one.
func TestTheEngineIsToldTheWallClock(t *testing.T) {
	var memory arena
	defer memory.free()
	before := time.Now().UnixNano()
	config, err := (&Config{Name: "a"}).toC(&memory)
	if err != nil {
		t.Fatal(err)
	}
	if got := int64(config.wall_clock); got < before || got > time.Now().UnixNano() {
		t.Fatalf("the wall clock is %d, and the test began at %d", got, before)
	}
}
