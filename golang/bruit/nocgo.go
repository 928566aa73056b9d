//go:build !cgo

package bruit

// Without cgo, the go command leaves out all files that use C, and a program would only learn that Start is undefined.
// This import fails first, with a message that says what to do.
import _ "bruit/golang/internal/core"
