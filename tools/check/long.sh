# shellcheck shell=sh
# The parts that only `./check --all` runs. Needs steps.sh.
: "${logs:?}" "${jobs:?}" "${is_ci:?}" "${parts?}"

# fuzz_all SECONDS: of fuzzing in all, shared evenly by the targets, two at a time. Findings stay in build/check/.
fuzz_all() {
    fuzz_total=${BRUIT_FUZZ_SECONDS:-$1}
    set -- build/fuzz/fuzz/fuzz_*
    [ -x "$1" ] || { echo "there is no fuzz target"; return 1; }
    fuzz_each=$((fuzz_total / $#))
    [ $fuzz_each -gt 0 ] || fuzz_each=1
    printf '%s\n' "$@" | xargs -P 2 -n 1 sh tools/fuzz-one $fuzz_each "$logs" || return 1
    echo "$# targets, $fuzz_each s each"
}

# The program that prints the trace hash, built four ways: all say the same.
determinism() {
    rm -f "$logs"/hash-*
    for compiler in gcc clang; do
        for optimum in 0 3; do
            folder=build/determinism-$compiler-O$optimum
            cmake -S . -B "$folder" -G Ninja -DCMAKE_C_COMPILER=$compiler -DCMAKE_BUILD_TYPE=None \
                -DCMAKE_C_FLAGS=-O$optimum -DBRUIT_AGENT=OFF -DBRUIT_UV=OFF -DBRUIT_WERROR=ON &&
                cmake --build "$folder" --target determinism --parallel "$jobs" &&
                "$folder/determinism" >"$logs/hash-$compiler-O$optimum" || return 1
        done
    done
    [ -s "$logs/hash-gcc-O0" ] || { echo "it printed nothing"; return 1; }
    for other in gcc-O3 clang-O0 clang-O3; do
        diff "$logs/hash-gcc-O0" "$logs/hash-$other" || { echo "gcc -O0 and $other differ"; return 1; }
    done
    echo "four builds, one trace: $(wc -l <"$logs/hash-gcc-O0") lines"
}

# foreign_hash PROCESSOR DEBIAN_NAME: the same on another processor, emulated. The story is shorter, and does without
# the cipher, whose library is not there.
foreign_hash() {
    cpu=$1 compiler=$1-linux-gnu-gcc libraries=/usr/$1-linux-gnu emulator=qemu-$2
    if ! { command -v "$compiler" && command -v "$emulator" && [ -e "$libraries/include/stdio.h" ]; } >/dev/null; then
        echo "needs gcc-$1-linux-gnu, libc6-dev-$2-cross and qemu-user"
        if [ "$is_ci" = yes ]; then return 1; else return 77; fi
    fi
    folder=$PWD/build/determinism-$cpu
    cmake -S . -B "$folder" -G Ninja -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_C_COMPILER="$compiler" -DCMAKE_BUILD_TYPE=None \
        -DCMAKE_C_FLAGS=-O1 -DBRUIT_AGENT=OFF -DBRUIT_UV=OFF -DBRUIT_TESTS=OFF -DBRUIT_WERROR=ON &&
        cmake --build "$folder" --target br-sim br-cipher --parallel "$jobs" || return 1
    (cd "$folder" && $compiler -std=c17 -O1 -static -D_GNU_SOURCE= -I../../include -I../../src -I../../tests \
        -o determinism ../../tests/determinism/*.c ../../tests/support/world.c ../../tests/support/memory.c \
        ../../tests/support/mirror.c ../../tests/support/rehearsal.c \
        libbr-sim.a libbr-engine.a libbr-detect.a libbr-spread.a libbr-module.a libbr-link.a libbr-member.a \
        libbr-codec.a libbr-cipher.a libbr-base.a) || return 1
    set -- compressed "heartbeats and state"
    build/dev/determinism "$@" >"$logs/hash-short" &&
        $emulator "$folder/determinism" "$@" >"$logs/hash-$cpu" &&
        diff "$logs/hash-short" "$logs/hash-$cpu" || return 1
    echo "$cpu says the same: $(wc -l <"$logs/hash-$cpu") lines"
}

# Reads of uninitialised memory, which the sanitizers do not see: what reaches the wire or a hash must be written.
under_valgrind() {
    # Not those of uv, agent and cli, which run in real time. Random tests make two runs instead of hundreds, but for
    # those of kv_store, which would still take minutes: the other tests of module/kv run the same code.
    find build/dev/tests/base build/dev/tests/codec build/dev/tests/member build/dev/tests/detect \
        build/dev/tests/spread build/dev/tests/module build/dev/tests/engine -name 'test-*' \
        -not -name test-module-kv-store-map 2>/dev/null | sort |
        BRUIT_TEST_RUNS=2 xargs -P "$jobs" -n 1 timeout 900 \
        valgrind --quiet --error-exitcode=9 --leak-check=full || return 1
    echo "clean"
}

# Each world takes some two minutes of CPU. With --minutes, the simulator would pass if only one of them ended.
largest_worlds() {
    timeout --foreground 1800 build/release/bruit-sim state --nodes 1000 --keys 1000 --writes 200 --seeds 4
    largest_rc=$?
    [ $largest_rc != 124 ] || echo "the worlds did not end within 30 minutes"
    return $largest_rc
}

# agent_tests names the ordinary program first, and run.py takes the last --bruit.
agents_with_static_program() {
    for static_folder in discovery interop; do
        agent_tests $static_folder "$static_folder, static program" --bruit build/static/bruit/bruit --long
    done
}

packages_for_arm64() {
    for package in static images; do
        step "arm64: $package" env BRUIT_MACHINE=aarch64 tests/packaging/emulated sh tests/packaging/run.sh $package
    done
    for static_folder in discovery interop; do
        step "arm64: $static_folder" tests/packaging/emulated python3 tests/$static_folder/run.py --short \
            --bruit build/static-aarch64/bruit/bruit
    done
}

part_packages() {
    step "build from source, as the manual says" python3 tests/docs/from_source.py
    step "build lean static program" packaging/build static --lean
    step "build static program" packaging/build static amd64
    step "build images" packaging/build images
    step "build wheel" packaging/build wheel
    step "build debian packages" packaging/build debian
    if step "build release" packaging/build release; then
        for package in release debian wheel images static static_container reproducible; do
            step "packages: $package" sh tests/packaging/run.sh $package
        done
        agents_with_static_program
        packages_for_arm64
    fi
    if step "build container" packaging/build container; then
        step "container image" sh tests/packaging/run.sh container
    fi
    step "rotation of backups" sh tests/packaging/run.sh backups
}

part_documents() {
    for suite in bookworm trixie; do
        step "documents in a bare $suite" python3 tests/bare/run.py documents $suite
    done
}

part_surroundings() {
    step "kubernetes manifests" python3 tests/surroundings/run.py manifests
    sh tools/needs surroundings
    for trial in systemd wrapper production groups new-ca backups tarball compose chart kubernetes certificates; do
        step "real surroundings: $trial" python3 tests/surroundings/run.py $trial
    done
}

part_compilers() {
    step "demo and check with the newest gcc, without root" python3 tools/test-newest-compilers readme
    step "every file with the newest clang" python3 tools/test-newest-compilers clang
    step "syntax of every file with the newest gcc" python3 tools/test-newest-compilers syntax
}

part_ports() {
    step "port to musl" tools/test-ports musl
    step "port to arm64" tools/test-ports arm64
    step "port to armhf" tools/test-ports armhf
    step "port to macos" tools/test-ports macos
    step "port to freebsd" tools/test-ports freebsd
}

part_releases() {
    is_among languages "$parts" || step "install the python package" sh tools/test-python install
    step "grown structs, mixed releases" python3 tests/release/run.py build/release --long
    step "old programs with their own release" python3 tests/release/run.py build/release --only ordinary.OwnRelease
    step "endings beside the last release" python3 tests/release/run.py build/release --only endings.LastRelease
    for suite in python go memberlist commands simulator outputs interop discovery; do
        step "the last release's tests: $suite" python3 tests/release/old_tests.py build/release $suite
    done
    step "plain memberlist" sh tests/memberlist/run.sh build/release
    step "newest libcurl and libmicrohttpd" sh tools/test-newest-libraries build/release/bruit build/dev
}

part_applications() {
    step "module with memberlist's API" sh tools/test-memberlist --all || return 0
    step "the API equals memberlist's" python3 tests/memberlist/api.py
    step "stories on memberlist and on bruit" python3 tests/memberlist/stories.py
    for suite in alertmanager serf memberlist networkdb ckit; do
        step "tests of $suite on bruit" python3 tests/memberlist/suites.py --suite $suite
    done
    step "Alertmanagers switch over and back" python3 tests/memberlist/switch.py
    step "Alertmanagers with TLS switch over and back" python3 tests/memberlist/switch.py --tls
}

part_memory() {
    if build asan; then
        units "virtual time" asan -LE realtime
        units "real time" asan -L realtime -j 1
        step "swarm under asan" at_fixed_addresses build/asan/bruit-sim swarm --seeds 1000 --into "$logs"
    fi
    if build tsan; then units "driver" tsan -R '^driver/' -j 1; fi
    step "valgrind" under_valgrind
}

part_determinism() {
    step "determinism" determinism
    step "determinism, big endian" foreign_hash s390x s390x
    step "determinism, 32 bits" foreign_hash i686 i386
}

part_fuzzing() {
    if build fuzz; then step "fuzzing" fuzz_all 600; fi
}

part_worlds() {
    step "state, worlds of 1000 nodes" largest_worlds
}
