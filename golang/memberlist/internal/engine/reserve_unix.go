//go:build unix

package engine

import "syscall"

// moveOffHeap gives the engine's memory room to grow in, which costs nothing until it is used. On Go's heap each
// growth leaves a copy behind, and the collector allows as much garbage again. Beyond that room it returns there.
func moveOffHeap(memory *[]byte) (free func()) {
	room, err := syscall.Mmap(-1, 0, 128<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return func() {}
	}
	*memory = append(room[:0], *memory...)
	return func() { *memory = nil; syscall.Munmap(room) }
}
