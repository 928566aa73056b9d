// Package bruit makes a Go program a member of a bruit, Serf or memberlist cluster.
//
//	member, err := bruit.Start(ctx, bruit.Config{Name: "web1", Seeds: []string{"10.0.0.2"}})
//	defer member.Leave(context.Background())
//	for event := range member.Events() { ... }
//
// The package compiles bruit's engine with cgo, and runs it on Go's sockets, timers and cipher.
//
// Goroutines may share a [Member]. Calls that change something or may wait take a context. A call that changes
// something has no effect if its context has already ended; a read that needs no wait succeeds all the same.
//
// Errors are of type [*Error]. Test them with errors.Is against a [Code] or the error of a context.
package bruit
