# shellcheck shell=sh
# The tests of the image, for run.sh. buildah builds it; run_container stands in for a container engine.

private_buildah() { buildah --root "$PWD/storage" --runroot "$PWD/run" --storage-driver vfs "$@"; }
image_setting() { private_buildah inspect --format "{{.OCIv1.Config.$1}}" bruit | tr -d '[]'; }

# build_image CONTEXT [TARGET]
build_image() {
    private_buildah build --isolation chroot -t bruit --target "${2:-agent}" -f "${top:?}/packaging/Containerfile" \
        "$1" >buildah.log 2>&1
}

# Also makes the bridge 10.9.0.1, to which the containers connect.
mount_image() {
    mount -t tmpfs tmpfs /run # for the names of network namespaces
    image=$(private_buildah mount "$(private_buildah from --pull-never bruit)")
    user=$(image_setting User) environment=$(image_setting Env) entrypoint=$(image_setting Entrypoint)
    ip link add bridge0 type bridge
    ip address add 10.9.0.1/24 dev bridge0
    ip link set bridge0 up
    echo '127.0.0.1 localhost' >hosts
}

# new_container NAME NUMBER: unpacks the image into NAME/, and makes a network with the address 10.9.0.NUMBER.
new_container() {
    cp -a "$image" "$1"
    mkdir -p "$1/dev" "$1/proc" "$1/etc"
    touch "$1/dev/null" "$1/etc/hosts"
    mount --bind /dev/null "$1/dev/null"
    mount --bind hosts "$1/etc/hosts"
    ip netns add "$1"
    ip link add "veth$2" master bridge0 up type veth peer name eth0 netns "$1"
    ip -n "$1" address add "10.9.0.$2/24" dev eth0
    ip -n "$1" link set eth0 up
    ip -n "$1" link set lo up
}

# run_container NAME NETWORK COMMAND...: as PID 1, with the image's user and environment. Sets $pid.
run_container() {
    root=$1 network=$2
    shift 2
    # shellcheck disable=SC2086 # a list of variables
    nsenter --net="/run/netns/$network" unshare --pid --fork --mount-proc="$root/proc" \
        env -i --default-signal $environment "$(command -v chroot)" --userspec="$user" "$root" "$@" >>"$root.log" 2>&1 &
    await pgrep -P $!
    pid=$(cat await.log)
}

# exec_in NAME COMMAND...
exec_in() { nsenter --net="/run/netns/$1" chroot --userspec="$user" "$@"; }

get() { curl --noproxy '*' -fsS --max-time 10 "$@"; }
# has TEXT COMMAND...: the command prints the text.
has() { wanted=$1 && shift && "$@" | grep -F -- "$wanted"; }

# ---------------------------------------------------------------------------------------------------- the image

test_static_container() {
    need buildah
    isolated use_static_image
    echo "the static program runs as pid 1"
}

use_static_image() {
    build_image "$top/build/static/root"
    mount_image
    new_container agent 2
    # shellcheck disable=SC2046,SC2086 # the words of the command
    run_container agent agent $entrypoint $(image_setting Cmd)
    await exec_in agent /bin/bruit kv put color red
    kill -INT "$pid"
    wait $! || fail "the stop signal did not make the agent leave"
}

test_container() {
    for tool in buildah curl dig openssl; do need $tool; done
    isolated use_built_image
    echo "the image serves discovery, HTTPS checks, metrics and the page"
}

use_built_image() {
    build_image "$top/build/container/root"
    use_image
}

test_images() {
    for tool in buildah podman curl dig openssl; do need $tool; done
    isolated use_loaded_images
    echo "podman loads both images, with the settings of the Containerfile, and they serve"
}

private_podman() {
    podman --root "$PWD/storage" --runroot "$PWD/run" --tmpdir "$PWD/run" --storage-driver vfs \
        --events-backend none "$@"
}

settings_of() { private_podman image inspect "$1" | jq -S '.[0].Config | del(.Labels["io.buildah.version"])'; }

use_loaded_images() {
    mount -t tmpfs tmpfs /dev/shm # for podman's locks
    : "${version:?}" "${machine:?}"
    for pair in bruit-consul:consul bruit:agent; do
        private_podman load -q -i "$top/build/packages/${pair%:*}-image-$version-$machine.tar" >podman.log
        build_image "$top/build/images/$machine/root" "${pair#*:}"
        [ "$(settings_of "${pair%:*}:$version")" = "$(settings_of bruit)" ] || fail "$pair is not the Containerfile's"
    done
    private_podman tag "bruit:$version" bruit
    use_image
    use_stand_in "bruit-consul:$version"
}

# use_stand_in IMAGE: as a Compose file with `user: consul` does, and a Dockerfile that copies the program out.
use_stand_in() {
    image=$(private_buildah mount "$(private_buildah from --pull-never "$1")")
    user=consul:consul
    new_container stand-in 4
    run_container stand-in stand-in docker-entrypoint.sh agent -server -node=own
    await has own exec_in stand-in consul members
    [ "$(stat -c %u:%g stand-in/data/bruit)" = 100:1000 ] || fail "the user is not the one of Consul's volumes"
    exec_in stand-in touch /consul/config/more.hcl || fail "the user cannot add settings"
    grep -q pkg:deb/debian/openssl "$image"/licenses/consul/*.cdx.json || fail "scanners miss the static libraries"
    mkdir copied
    cp "$image/bin/consul" copied
    has own nsenter --net=/run/netns/stand-in chroot copied /consul members >/dev/null ||
        fail "/bin/consul needs more of the image"
}

# serve_https NAME PORT: with a certificate that signs itself.
serve_https() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$1" \
        -addext "subjectAltName=DNS:$1" -keyout "$1.key" -out "$1.pem" 2>/dev/null
    echo "10.9.0.1 $1" >>hosts
    openssl s_server -www -accept "10.9.0.1:$2" -key "$1.key" -cert "$1.pem" >"$1.log" 2>&1 &
}

use_image() {
    mount_image
    for package in $(cut -d' ' -f1 "$image/licenses/packages") bruit libmicrohttpd12; do
        [ -s "$image/licenses/$package" ] || fail "the licence of $package is missing"
    done
    grep -qx ID=debian "$image/etc/os-release" || fail "scanners do not see the release"
    while read -r package _; do
        grep -q ^Version: "$image/var/lib/dpkg/status.d/$package" || fail "scanners do not see $package"
    done <"$image/licenses/packages"
    [ "$(grep -c BEGIN "$image/etc/ssl/certs/ca-certificates.crt")" -gt 100 ] || fail "the authorities are missing"
    new_container agent 2
    serve_https trusted 8443
    serve_https stranger 8444
    cat trusted.pem >>agent/etc/ssl/certs/ca-certificates.crt
    echo secret | iconv -t UTF-16 >agent/etc/tokens # the image needs a module of glibc for that
    mkfifo -m 666 agent/release
    # shellcheck disable=SC2046,SC2086 # the words of the command
    run_container agent agent $entrypoint $(image_setting Cmd) -encrypt=AQEBAQEBAQEBAQEBAQEBAQ== \
        -http-addr=0.0.0.0:8500 -http-token-file=/etc/tokens -dns-addr=0.0.0.0:8600 \
        -event-handler='user=sh -c "read orphan </release" >/dev/null 2>&1 &'
    use_discovery
    use_handlers
    kill -INT "$pid"
    wait $! || fail "the stop signal did not make the agent leave"
    [ "$(stat -c %u agent/data/state.db)" = "${user%:*}" ] || fail "the state is not the user's"
    use_as_consul
}

api() { get -H 'X-Consul-Token: secret' "http://10.9.0.2:8500$1"; }

use_discovery() {
    await exec_in agent bruit service register -name=web -port=8443 -http=https://trusted:8443/ -interval=1s
    exec_in agent bruit service register -name=forged -port=8444 -http=https://stranger:8444/ -interval=1s
    await has '"Port":8443' api '/v1/health/service/web?passing'
    await has certificate api /v1/health/checks/forged
    has '"Status":"critical"' api /v1/health/checks/forged >/dev/null || fail "a foreign certificate has passed"
    await has ' 8443 ' dig +short @10.9.0.2 -p 8600 web.service.consul SRV
    await has '# TYPE bruit_' api /metrics
    await has '<title>' get http://10.9.0.2:8500/
    exec_in agent bruit kv put color red
}

use_handlers() {
    exec_in agent bruit event start
    await pgrep -P "$pid" -f 'sh -c read orphan'
    orphan=$(cat await.log)
    echo >agent/release
    await test ! -e "/proc/$orphan"
}

use_as_consul() {
    new_container consul 3
    run_container consul consul consul agent -server -node=dropin -client=0.0.0.0
    await has dropin exec_in consul wget -qO- http://localhost:8500/v1/catalog/nodes
    await has dropin exec_in consul consul members
    [ -n "$(ls consul/data)" ] || fail "consul does not use the data folder"
}
