module github.com/hashicorp/memberlist

go 1.27

// These are the versions that memberlist 0.5.2 requires, so that a replace line upgrades nothing else in a program.
require (
	github.com/armon/go-metrics v0.4.1
	github.com/hashicorp/go-metrics v0.5.4
	github.com/hashicorp/go-sockaddr v1.0.0
)

require (
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/golang-lru v0.5.0 // indirect
)
