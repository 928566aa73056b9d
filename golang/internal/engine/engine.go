// Package engine compiles the C sources of the engine and its modules. Each other file is one translation unit, which
// tools/amalgamate --go writes. They compile in parallel.
//
// -g1 keeps the lines for stack traces, and spares the compiler the tracking of variables. cgo needs full debug
// information to call C, so the calls are in other packages.
package engine

// #cgo CFLAGS: -g1 -std=gnu2x -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64
// #cgo CFLAGS: -I${SRCDIR}/../../../include -I${SRCDIR}/../../../src
// #cgo 386 CFLAGS: -msse2 -mfpmath=sse
import "C"

import (
	_ "bruit/include"
	_ "bruit/src"
)
