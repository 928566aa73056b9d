#!/bin/sh
# Runs the Go programs of the manual as a user would: in new modules outside the checkout.
#
#   tests/go/run.sh BUILD [clone|git|worker|static|memberlist]...
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
agent=$(cd "${1:?usage: tests/go/run.sh BUILD [CASE...]}" && pwd)/bruit
shift
[ $# -gt 0 ] || set -- clone git worker static memberlist
work=$(mktemp -d)
pids=
# shellcheck disable=SC2086 # a list of numbers
trap 'kill -KILL $pids 2>/dev/null || true; chmod -R u+w "$work"; rm -rf "$work"' EXIT

fail() { tail -n 20 ./*.log 2>/dev/null || true; echo "$1"; exit 1; }

# await FILE PATTERN: waits for a line.
await() {
    for _ in $(seq 600); do
        if grep -qs "$2" "$1"; then return; fi
        sleep 0.1
    done
    fail "$1 never had: $2"
}

# new_module NAME REPLACEMENT
new_module() {
    mkdir "$work/$1"
    cd "$work/$1"
    go mod init example 2>/dev/null
    go mod edit -require bruit@v0.0.0 -replace "bruit=$2"
}

# extract FILE: the program of the page whose first line names this file.
extract() {
    sed -n "/^\/\/ $1:/,/^\`\`\`/p" "$top/docs/library/go.md" "$top/docs/reference/recipes.md" | sed '$d' >"$1"
    if [ ! -s "$1" ] || [ -n "$(gofmt -l "$1")" ]; then fail "the page lacks $1, or it needs gofmt"; fi
}

# launch NAME COMMAND...: a shell would start it with SIGINT ignored.
launch() {
    log=$1.log
    shift
    env --default-signal=INT "$@" >"$log" 2>&1 &
    pids="$pids $!"
}

run_first_example() {
    go vet .
    go build -o first .
    if ldd first | grep -E 'bruit|libuv|crypto'; then fail "the program needs a library"; fi
    launch agent "$agent" agent -node=agent -bind=127.63.1.1 -rpc-addr=127.63.1.1:7373
    others=$!
    launch a ./first a 127.63.1.2 127.63.1.1
    others="$others $!"
    launch b ./first b 127.63.1.3 127.63.1.2
    await a.log '^b joined'
    await a.log '^agent joined'
    kill -INT $!
    await a.log '^b left'
    launch c ./first c 127.63.1.4 127.63.1.2
    await a.log '^c joined'
    await c.log '^agent joined'
    sleep 1 # the example does not show when its watch links are up
    kill -KILL $!
    await a.log '^c failed crashed .*connection refused'
    # shellcheck disable=SC2086 # a list of numbers
    kill -KILL $others
    wait
}

# A change of a C file must reach the next build, and a vendor folder must do without the clone.
try_clone() {
    git clone -q "$work/bruit.git" "$work/checkout"
    new_module clone "$work/checkout"
    extract first.go
    run_first_example
    echo '#error changed' >>"$work/checkout/src/base/error.c"
    go build -o first . 2>&1 | grep -q 'error changed' || fail "the build has missed a change of the engine"
    git -C "$work/checkout" checkout -q .
    go mod vendor
    rm -rf "$work/checkout"
    go build -o first .
}

# The go command packs the repository as a module zip, as a proxy does. This case has a user's compiler and flags.
try_git() (
    unset CC CGO_CFLAGS
    export GOPROXY=off GOPRIVATE=git.example GOMODCACHE="$work/modules"
    export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$work/.insteadOf" GIT_CONFIG_VALUE_0=https://git.example/
    new_module git "git.example/bruit.git@$(git -C "$work/bruit.git" rev-parse HEAD)"
    extract first.go
    go mod tidy
    go build -o first . >build.log 2>&1 || fail "the build has failed"
    [ ! -s build.log ] || fail "the build has warnings"
)

try_worker() {
    new_module worker "$top"
    extract worker.go
    sed -i 's/"10\.0\.0\./"127.63.2./g' worker.go
    go vet .
    go build -o worker .
    launch a ./worker a 127.63.2.1
    first=$!
    launch b ./worker b 127.63.2.2
    await a.log '^online: 2'
    await b.log '^online: 2'
    shares=$(grep -h -m 1 '^online: 2' a.log b.log | grep -oE 'backup|billing|mail|report' | sort | xargs)
    [ "$shares" = "backup billing mail report" ] || fail "not each job has one owner: $shares"
    kill -INT $!
    await a.log '^online: 2 jobs: .backup billing mail report.'
    kill -INT $first
    wait
}

# The program runs encrypted in a root folder that holds nothing else, as in an image FROM scratch.
try_static() {
    new_module static "$top"
    extract first.go
    sed -i 's/bruit.Config{/&Keys: [][]byte{[]byte("0123456789abcdef")}, /' first.go
    sh -c "$(grep '^    go build' "$top/docs/library/web.md")" 2>build.log || fail "the static build has failed"
    mkdir root
    mv app root
    if unshare -r true 2>/dev/null; then set -- unshare -r --root=root /app; else set -- root/app; fi
    if ldd root/app 2>/dev/null | grep '\.so'; then fail "the program needs a library"; fi
    launch a "$@" a 127.63.3.1
    first=$!
    await a.log '^a joined'
    launch b "$@" b 127.63.3.2 127.63.3.1
    await a.log '^b joined'
    kill -INT $!
    await a.log '^b left'
    kill -INT $first
    wait
}

try_memberlist() {
    new_module memberlist "$top"
    extract before.go
    extract after.go
    go get github.com/hashicorp/memberlist@v0.7.0
    for program in before after; do
        go vet $program.go
        go build $program.go
        mkfifo $program.in
    done
    ./before old 127.63.1.5 <before.in >old.log 2>&1 &
    pids="$pids $!"
    exec 3>before.in
    await old.log '^joined old'
    ./after new 127.63.1.6 127.63.1.5 <after.in >new.log 2>&1 3>&- &
    pids="$pids $!"
    exec 4>after.in
    for pair in old:new new:old; do
        for line in "joined ${pair#*:} web" "state ${pair#*:} has started" "message hello from ${pair#*:}"; do
            await "${pair%:*}.log" "^$line$"
        done
    done
    echo red >&3
    await new.log '^message red$'
    echo blue >&4
    await old.log '^message blue$'
    await old.log '^state blue$'
    exec 4>&-
    await old.log '^gone new$'
    exec 3>&-
    wait
    if grep -E '\[(ERR|WARN)\]|as failed' old.log; then fail "memberlist has complained"; fi
}

# The repository has the files of the checkout, also those that are not committed yet.
git init -q --bare "$work/bruit.git"
(cd "$top" && git ls-files -z --cached --others --exclude-standard |
    git --git-dir="$work/bruit.git" --work-tree=. update-index --add --remove -z --stdin)
git --git-dir="$work/bruit.git" --work-tree="$top" -c user.name=test -c user.email=test@example.com commit -qm test
for case in "$@"; do
    "try_$case"
    echo "$case: ok"
done
