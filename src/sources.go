// Package src makes the C sources a part of the Go module.
//
// The go command does not see what a C file includes from other folders. It does see embedded files: it rebuilds
// their importers after a change, and `go mod vendor` copies them. The linker leaves them out of the program.
package src

import "embed"

//go:embed abi base cipher codec detect driver engine link member module spread text
var _ embed.FS
