#!/bin/sh
# Tries the results of packaging/build as a user would.
#
#   tests/packaging/run.sh unit|release|reproducible|backups|debian|static|static_container|container|images|wheel
#
# All but the first three need root. They install only into a temporary folder, and agents run in network and PID
# namespaces of their own. With BRUIT_MACHINE=aarch64 and inside `emulated`, `static` and `images` try those for arm64.
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
version=$(sed -n 's/.*BRUIT_VERSION_STRING "\(.*\)"/\1/p' "$top/include/bruit/version.h")
machine=${BRUIT_MACHINE:-$(uname -m)}

fail() { tail -n 20 ./*.log 2>/dev/null || true; echo "$1"; exit 1; }
need() { command -v "$1" >/dev/null || { echo "needs $1"; exit 77; }; }

# await COMMAND...: repeats the command until it succeeds.
await() {
    for _ in $(seq 600); do
        if "$@" >await.log 2>&1; then return; fi
        sleep 0.5
    done
    fail "never succeeded: $*"
}

# isolated FUNCTION: runs it as PID 1, so that all its processes and mounts end with it.
isolated() { unshare --net --pid --kill-child --mount-proc sh "$top/tests/packaging/run.sh" --inside "$1"; }

# expect_lessons BRUIT: the package in the folder root has the lessons, if they are built.
expect_lessons() {
    if [ ! -e "$top/build/web/engine.js" ]; then return; fi
    address=$(DISPLAY='' WAYLAND_DISPLAY='' "$1" sim page) || fail "the package lacks the lessons"
    folder=${address#file://}
    diff -r "$top/build/web" "${folder%/index.html}" || fail "the package has other lessons than build/web"
}

test_unit() {
    need systemd-analyze
    sed 's,=/usr/bin/bruit,=/bin/true,' "$top/packaging/systemd/bruit.service" >bruit.service
    sed 's,=/usr/libexec/[^ ]*,=/bin/true,' "$top/packaging/systemd/bruit-backup.service" >bruit-backup.service
    cp "$top/packaging/systemd/bruit-backup.timer" .
    if systemd-analyze verify --man=no --recursive-errors=no ./bruit* 2>&1 | grep .; then fail "invalid unit"; fi
    grep -qx RestartKillSignal=SIGTERM bruit.service || fail "a restart would leave the cluster"
    grep -qx 'RestartSec=[12]s' bruit.service || fail "a restart would spin, or miss the 4 s of -service-grace"
    systemd-analyze security --offline=yes --threshold=17 ./bruit.service
}

test_debian() {
    need debootstrap
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' "Release: $release" 'Origin: Debian' | head -n 1)
    unshare --mount debootstrap --variant=minbase --include=systemd,libuv1-dev,libjansson4,libsqlite3-0 "$release" \
        root "$mirror" >debootstrap.log || fail "debootstrap failed"
    cp "$top"/build/packages/*_"$version"_*.deb root/tmp
    isolated use_debian_packages
    echo "installed, ran, reinstalled, purged"
}

use_debian_packages() {
    chroot root sh -c 'dpkg -i /tmp/*.deb'
    chroot root systemd-analyze verify --man=no /lib/systemd/system/bruit.service
    [ "$(systemctl --root=root is-enabled bruit)" = disabled ] || fail "an agent without a key would start"
    expect_lessons root/usr/bin/bruit
    chroot root install -d -o bruit /var/lib/bruit
    # shellcheck disable=SC2046 # the words of the command
    chroot --userspec=bruit root $(sed -n 's/^ExecStart=//p' root/lib/systemd/system/bruit.service) >agent.log &
    await chroot root bruit kv put color red
    kill -INT $!
    wait $! || fail "systemctl stop would leave the unit failed"
    id=$(readelf -n root/usr/bin/bruit | sed -n 's,.*Build ID: \(..\),\1/,p')
    readelf -S "root/usr/lib/debug/.build-id/$id.debug" 2>/dev/null | grep -q debug_line || fail "no debug symbols"
    cc -Iroot/usr/include "$top/examples/hello_engine.c" root/usr/lib/*/libbruit.so -o root/tmp/hello
    chroot root /tmp/hello
    chroot root sh -c 'dpkg -i /tmp/*.deb && dpkg --purge bruit-dbgsym libbruit0-dbgsym bruit libbruit-dev libbruit0'
    [ -s root/var/lib/bruit/state.db ] || fail "the data is gone"
}

test_static() {
    need dig
    mkdir root
    tar -C root --strip-components=1 -xf "$top/build/packages/bruit-$version-linux-$machine.tar.gz"
    readelf -h root/bin/bruit | grep -q DYN || fail "the program is not position-independent"
    isolated use_empty_root
    mkdir -p lone/bin lone/etc
    (cd lone/bin && cmake -E tar xf "$top/build/packages/bruit-$version-linux-$machine-consul.zip" consul)
    chroot lone /bin/consul version | grep -q '^Consul v' || fail "the zip does not stand in for Consul's"
    mv lone/bin/consul lone/bin/bruit
    isolated use_one_file
    root/bin/bruit sim spread --nodes 10 >sim.log || fail "the simulator does not run"
    expect_lessons root/bin/bruit
    echo "gossip keys, a data directory, TLS, HTTPS, DNS and checks work in an empty root"
}

static_bruit() { chroot root /bin/bruit "$@"; }

# The root has no /dev, /proc, /etc or library. The peer is the normal build, with the system's libcrypto.
use_empty_root() {
    peer=${BRUIT:-$top/build/release/bruit}
    key=$(static_bruit keygen)
    static_bruit version | grep 'lacks NSS' || fail "the program does not say what it lacks"
    echo '{}' | iconv -t UTF-16 >root/wide.json
    static_bruit validate /wide.json || fail "the program needs a module to read UTF-16"
    chroot root /bin/bruit agent -node=static -bind=127.0.0.1 -encrypt="$key" -data-dir=/data >static.log &
    static=$!
    "$peer" agent -node=peer -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373 -encrypt="$key" -retry-join=127.0.0.1 >peer.log &
    static_bruit wait -members=2 -timeout=120s || fail "no cluster"
    await static_bruit kv put -ack=2 color red
    kill -KILL $static $!
    wait
    chroot root /bin/bruit agent -node=static -bind=127.0.0.1 -encrypt="$key" -data-dir=/data >static.log &
    await static_bruit info
    [ "$(static_bruit kv get color)" = red ] || fail "the write did not survive the crash"
}

on_host() {
    host=$1
    shift
    BRUIT_RPC_ADDR=127.0.0.$host:7373 BRUIT_TOKEN_FILE=/$host/tokens chroot lone /bin/bruit "$@"
}

# The root has the program and /etc/hosts. curl and dig judge from outside.
use_one_file() {
    echo '127.0.0.1 web1' >lone/etc/hosts
    on_host 1 init -node=web1 -config-dir=/1 127.0.0.1 >init.log
    for n in 1 2 3; do
        [ $n = 1 ] || on_host 1 invite web$n 2>>init.log | on_host $n accept -node=web$n -config-dir=/$n >>init.log
        SSL_CERT_FILE=/$n/ca.pem on_host $n agent -config-dir=/$n -bind=127.0.0.$n -rpc-addr=127.0.0.$n:7373 \
            -http-addr=127.0.0.$n:8500 -dns-addr=127.0.0.$n:8600 -https-addr=127.0.0.$n:8501 \
            -https-cert-file=/$n/member.pem -https-key-file=/$n/member-key.pem >web$n.log &
        on_host $n wait -members=$n -timeout=120s >>init.log || fail "no cluster"
    done
    on_host 2 service register -name=shop -port=80 -http=https://web1:8501/v1/bruit/ready -interval=1s >>init.log
    on_host 3 wait -service=shop -timeout=120s >>init.log || fail "the check by HTTPS does not pass"
    [ "$(dig +short @127.0.0.3 -p 8600 shop.service.consul)" = 127.0.0.2 ] || fail "DNS does not have the service"
    curl -fsS --noproxy '*' --cacert lone/3/ca.pem --resolve web3:8501:127.0.0.3 https://web3:8501/v1/catalog/services \
        -H "X-Consul-Token: $(awk '/^write/ { print $2 }' lone/3/tokens)" | grep -q shop || fail "HTTPS does not answer"
    use_bundles_of_hosts
    use_weak_server
}

# The ordinary program refuses RSA with 1024 bits, as Debian's OpenSSL does.
use_weak_server() {
    openssl req -x509 -newkey rsa:1024 -nodes -subj /CN=web1 -keyout weak.key -out lone/weak.pem 2>/dev/null
    openssl s_server -www -accept 8443 -cipher DEFAULT@SECLEVEL=0 -key weak.key -cert lone/weak.pem >weak.log &
    await grep ACCEPT weak.log
    chroot lone /bin/bruit consul catalog services -http-addr=https://web1:8443 -ca-file=/weak.pem 2>&1 |
        grep -q 'too weak' || fail "the program takes a weak key"
}

# Where Debian, Fedora and Alpine keep their CAs.
use_bundles_of_hosts() {
    unset SSL_CERT_FILE SSL_CERT_DIR
    awk '/^write/ { print $2 }' lone/1/tokens >lone/1/write-token
    for bundle in ssl/certs/ca-certificates.crt pki/tls/certs/ca-bundle.crt ssl/cert.pem; do
        rm -rf lone/etc/ssl lone/etc/pki
        install -D lone/1/ca.pem lone/etc/$bundle
        chroot lone /bin/bruit agent -node=checker -in-memory -bind=127.0.0.4 -rpc-addr=127.0.0.4:7373 \
            >checker.log &
        set -- env BRUIT_RPC_ADDR=127.0.0.4:7373 chroot lone /bin/bruit
        await "$@" service register -name=shop -port=80 -http=https://web1:8501/v1/bruit/ready -interval=1s
        "$@" wait -service=shop -timeout=120s >>init.log || fail "the agent does not find /etc/$bundle"
        "$@" consul catalog services -http-addr=https://web1:8501 -token-file=/1/write-token >>init.log ||
            fail "a command does not find /etc/$bundle"
        kill -KILL $!
        wait $! 2>/dev/null || true
    done
}

test_wheel() {
    python3 -m venv venv
    PATH=$PWD/venv/bin pip install --quiet --only-binary=:all: "$top"/build/packages/bruit-"$version"-*manylinux*.whl
    # RHEL 9 and Amazon Linux 2023 have glibc 2.34. A newer Debian than 12 binds a build to newer functions.
    ! grep -q '^12' /etc/debian_version || venv/bin/pip install --quiet --no-index --no-deps --only-binary=:all: \
        --platform "manylinux_2_34_$machine" --target old "$top"/build/packages/bruit-"$version"-*manylinux*.whl ||
        fail "the wheel needs a newer glibc than 2.34"
    for package in libuv1 libjansson4; do
        grep -q 'Permission is hereby granted' venv/lib/*/*/bruit-*.dist-info/licenses/$package ||
            fail "no licence of $package"
        grep -qx "License-File: $package" venv/lib/*/*/bruit-*.dist-info/METADATA || fail "METADATA lacks $package"
    done
    isolated use_wheel
    echo "the wheel installs without a compiler, and brings its libraries and their licences"
}

use_wheel() {
    for name in libuv.so.1 libjansson.so.4; do mount --bind /dev/null "/usr/lib/$(cc -print-multiarch)/$name"; done
    venv/bin/bruit agent -bind=127.0.0.1 -data-dir=data >agent.log &
    await venv/bin/bruit info
    venv/bin/python -c 'import bruit
with bruit.BlockingMember("python", bind="127.0.0.1:0", join=["127.0.0.1:7946"]) as member:
    member.kv.put("color", "red", ack=2)'
    [ "$(venv/bin/bruit kv get color)" = red ] || fail "the agent lacks the key of the member"
    venv/bin/bruit sim --help >sim.log || fail "the simulator does not start"
}

# shellcheck source=tests/packaging/containers.sh
. "$top/tests/packaging/containers.sh"
# shellcheck source=tests/packaging/backups.sh
. "$top/tests/packaging/backups.sh"
# shellcheck source=tests/packaging/release.sh
. "$top/tests/packaging/release.sh"

case ${1:-} in
--inside)
    [ $$ = 1 ] || fail "--inside is only for isolated()"
    ip link set lo up
    ip link add eth0 type veth peer name eth1
    ip address add 10.0.0.1/24 dev eth0
    ip link set eth0 up
    ip link set eth1 up
    "$2"
    exit ;;
unit | release | reproducible) ;;
backups | debian | static | static_container | container | images | wheel)
    unshare --net --pid --fork true || { echo "needs root"; exit 77; } ;;
*) sed -n '2,7s/^# \{0,1\}//p' "$0"; exit 1 ;;
esac
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"
"test_$1"
