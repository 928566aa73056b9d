#!/bin/sh
# Tries the results of packaging/build as a user would.
#
#   tests/packaging/run.sh unit|debian|static|container|kubernetes
#
# All but `unit` need root. They install only into a temporary folder, and agents run in network and PID namespaces of
# their own.
set -eu
top=$(cd "$(dirname "$0")/../.." && pwd)
version=$(sed -n 's/.*BRUIT_VERSION_STRING "\(.*\)"/\1/p' "$top/include/bruit/version.h")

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

test_unit() {
    need systemd-analyze
    sed 's,=/usr/bin/bruit,=/bin/true,' "$top/packaging/systemd/bruit.service" >bruit.service
    if systemd-analyze verify --man=no --recursive-errors=no ./bruit.service 2>&1 | grep .; then fail "invalid unit"; fi
    grep -qx RestartKillSignal=SIGTERM bruit.service || fail "a restart would leave the cluster"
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
    chroot root install -d -o bruit /var/lib/bruit
    # shellcheck disable=SC2046 # the words of the command
    chroot --userspec=bruit root $(sed -n 's/^ExecStart=//p' root/lib/systemd/system/bruit.service) >agent.log &
    await chroot root bruit kv put color red
    kill -INT $!
    wait $! || fail "systemctl stop would leave the unit failed"
    cc -Iroot/usr/include "$top/examples/hello_engine.c" root/usr/lib/*/libbruit.so -o root/tmp/hello
    chroot root /tmp/hello
    chroot root sh -c 'dpkg -i /tmp/*.deb && dpkg --purge bruit libbruit-dev libbruit0'
    [ -s root/var/lib/bruit/state.db ] || fail "the data is gone"
}

test_static() {
    mkdir root
    tar -C root --strip-components=1 -xf "$top/build/packages/bruit-$version-linux-$(uname -m).tar.gz"
    readelf -h root/bin/bruit | grep -q DYN || fail "the program is not position-independent"
    isolated use_empty_root
    echo "encryption and data directory work in an empty root"
}

static_bruit() { chroot root /bin/bruit "$@"; }

# The root has no /dev, /proc, /etc or library. The peer is the normal build, with the system's libcrypto.
use_empty_root() {
    peer=${BRUIT:-$top/build/release/bruit}
    key=$(static_bruit keygen)
    static_bruit version | grep 'lacks.*HTTP' || fail "the program does not say what it lacks"
    chroot root /bin/bruit agent -node=static -bind=127.0.0.1 -encrypt="$key" -data-dir=/data >static.log &
    static=$!
    "$peer" agent -node=peer -bind=127.0.0.2 -rpc-addr=127.0.0.2:7373 -encrypt="$key" -retry-join=127.0.0.1 >peer.log &
    static_bruit wait -members=2 -timeout=120s || fail "no cluster"
    await static_bruit kv put -ack=2 color red
    kill -KILL $static $!
    wait
    chroot root /bin/bruit agent -node=static -bind=127.0.0.1 -data-dir=/data >static.log &
    await static_bruit info
    [ "$(static_bruit kv get color)" = red ] || fail "the write did not survive the crash"
}

private_buildah() { buildah --root "$PWD/storage" --runroot "$PWD/run" --storage-driver vfs "$@"; }

test_container() {
    need buildah
    need busybox
    isolated use_image
    echo "the image runs as pid 1 and reaps orphans"
}

# Starts the image's command as a runtime would: its user, its files, PID 1. A shell is added,
# as docs/operating/install.md says.
use_image() {
    private_buildah build --isolation chroot -t bruit -f "$top/packaging/Containerfile" "$top/build/static/root"
    root=$(private_buildah mount "$(private_buildah from --pull-never bruit)")
    user=$(private_buildah inspect --format '{{.OCIv1.Config.User}}' bruit)
    command=$(private_buildah inspect --format '{{.OCIv1.Config.Entrypoint}} {{.OCIv1.Config.Cmd}}' bruit | tr -d '[]')
    cp "$(command -v busybox)" "$root/bin/sh"
    install -D -m 666 /dev/null "$root/dev/null"
    mkfifo -m 666 "$root/release"
    # shellcheck disable=SC2086 # the words of the command
    unshare --pid --fork chroot --userspec="$user" "$root" $command \
        -event-handler='user=/bin/sh -c "read orphan </release" >/dev/null 2>&1 &' >agent.log &
    await "$root/bin/bruit" event start
    agent=$(pgrep -P $!)
    await pgrep -P "$agent" -f '^/bin/sh -c read orphan'
    orphan=$(cat await.log)
    echo >"$root/release"
    await test ! -e "/proc/$orphan"
    kill -INT "$agent"
    wait $! || fail "the stop signal did not make the agent leave"
}

test_kubernetes() {
    for tool in kube-apiserver etcd kubectl openssl; do need $tool; done
    grep -q "/bruit:$version\$" "$top/packaging/kubernetes.yaml" || fail "the manifest names another version"
    isolated use_manifests
    echo "accepted by the api server, and two pods form a cluster"
}

private_kubectl() {
    kubectl --kubeconfig=/dev/null --cache-dir=cache --server=https://127.0.0.1:6443 --token=test --namespace=default \
        --certificate-authority=certificates/apiserver.crt --warnings-as-errors "$@"
}

# A real API server checks the manifests, also against the strictest pod security standard. No kubelet runs here.
use_manifests() {
    openssl ecparam -name prime256v1 -genkey -noout -out key
    echo test,test,1,system:masters >tokens
    etcd --data-dir=etcd >etcd.log 2>&1 &
    kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=10.0.0.1 \
        --cert-dir=certificates --token-auth-file=tokens --service-cluster-ip-range=10.1.0.0/24 \
        --service-account-issuer=test --service-account-key-file=key --service-account-signing-key-file=key \
        >server.log 2>&1 &
    await grep -q 'Serving securely' server.log
    await private_kubectl label namespace default pod-security.kubernetes.io/warn=restricted
    private_kubectl apply --validate=strict -f "$top/packaging/kubernetes.yaml"
    start_pod 1
    start_pod 2
    pod1/bin/bruit wait -members=2 -timeout=120s || fail "the pods do not find each other"
    for probe in startup readiness liveness; do
        container_field "${probe}Probe.exec.command" | xargs chroot pod1 >/dev/null
    done
}

container_field() { private_kubectl get daemonset bruit -o "jsonpath={.spec.template.spec.containers[0].$1[*]}"; }

# start_pod NUMBER: the manifest's arguments, a secret with the kubelet's links, and the service's name in /etc/hosts.
start_pod() {
    cp -R "$top/build/static/root" "pod$1"
    mkdir -p "pod$1/etc/bruit/..data"
    echo '{"encrypt_key": "AAAAAAAAAAAAAAAAAAAAAA=="}' >"pod$1/etc/bruit/..data/key.json"
    ln -s ..data/key.json "pod$1/etc/bruit"
    printf '127.0.0.%s bruit\n' 1 2 >"pod$1/etc/hosts"
    arguments=$(container_field args | sed "s/\$(POD_IP)/127.0.0.$1/; s/\$([A-Z]*_NAME)/pod$1/g")
    echo "$arguments -bind=127.0.0.$1 -rpc-addr=127.0.0.$1:7373" | xargs chroot "pod$1" /bin/bruit >"pod$1.log" &
    await grep -q 'Encrypted: true' "pod$1.log"
}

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
unit) ;;
debian | static | container | kubernetes) unshare --net --pid --fork true || { echo "needs root"; exit 77; } ;;
*) sed -n '2,7s/^# \{0,1\}//p' "$0"; exit 1 ;;
esac
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
cd "$work"
"test_$1"
