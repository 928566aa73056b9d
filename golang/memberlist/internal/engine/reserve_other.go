//go:build !unix

package engine

func moveOffHeap(*[]byte) (free func()) { return func() {} }
