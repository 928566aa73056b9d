#!/bin/sh
# Tries bruit_config_memberlist() against real memberlist: join, probe, metadata and user messages in both directions,
# leave.
#
#   tests/memberlist/run.sh BUILD
set -eu
build=$(cd "${1:?usage: tests/memberlist/run.sh BUILD}" && pwd)
here=$(cd "$(dirname "$0")" && pwd)
version=v0.7.0
command -v go >/dev/null || { echo "needs go"; exit 77; }
work=$(mktemp -d)
trap 'kill ${peer:-} 2>/dev/null || true; rm -rf "$work"' EXIT
cd "$work"

cp "$here/member.go" .
go mod init member
go get github.com/hashicorp/memberlist@$version
CGO_ENABLED=0 go build -o go-member member.go
cc -Wall -Wextra -Werror -I"$here/../../include" "$here/member.c" "$build/libbruit-uv.a" "$build/libbruit.a" -luv \
    -o c-member

mkfifo output
timeout 200 ./go-member 127.113.0.1 >output 2>log &
peer=$!
{
    read -r address
    timeout 200 ./c-member 127.113.0.2:0 "$address"
    cat >seen
} <output
printf 'joined c hello\nmessage 5\nmessage 8388608\ngone c\n' | diff - seen
if grep 'Marking c as failed' log; then exit 1; fi
echo "memberlist $version: joined, probed, exchanged messages, left"
