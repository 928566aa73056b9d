// Package memberlist has the API of HashiCorp's memberlist 0.6.0, on bruit's engine and without cgo.
//
// A program takes it by a replace line, and can be in one cluster with memberlist. In bruit's source,
// `packaging/build go-memberlist` makes the module, and docs/library/memberlist.md says what differs.
package memberlist
