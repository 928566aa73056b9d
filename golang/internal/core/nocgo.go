//go:build !cgo

package core

// The compiler's message about this name tells the user what to do.
var _ = bruit_needs_a_C_compiler_and_CGO_ENABLED_1
