# The parts that only `./check --all` runs, in its order.
set(part releases)
each(all "${release}" "--long, --only ordinary.OwnRelease, --only endings.LastRelease" NEEDS "pip install")
each(all "python3 tests/release/old_tests.py build/release"
    "python, go, memberlist, commands, simulator, outputs, interop, discovery")
step(all "plain memberlist" "sh tests/memberlist/run.sh build/release")
step(all "newest libcurl and libmicrohttpd" "sh tools/test-newest-libraries ${bruit} build/dev")

set(part applications)
step(all "the module, in full" "sh tools/test-memberlist --all")
set(built NEEDS "the module, in full")
each(all python3 "tests/memberlist/api.py, tests/memberlist/stories.py" ${built})
each(all "python3 tests/memberlist/suites.py --suite" "alertmanager, serf, memberlist, networkdb, ckit" ${built})
each(all python3 "tests/memberlist/switch.py, tests/memberlist/switch.py --tls" ${built})

set(part packages)
step(all "build from source, as the manual says" "python3 tests/docs/from_source.py")
each(all packaging/build "static --lean, static amd64, images, wheel, debian, release")
set(built NEEDS "packaging/build release")
each(all "sh tests/packaging/run.sh" "release, debian, wheel, images, static, static_container, reproducible" ${built})
foreach(folder discovery interop) # run.py takes the last --bruit
    agents(all "${folder}, static program" ${folder} "" "--bruit build/static/bruit/bruit --long" ${built})
    step(all "${folder}, arm64" "tests/packaging/emulated python3 tests/${folder}/run.py --short \
        --bruit build/static-aarch64/bruit/bruit" ${built})
endforeach()
each(all "BRUIT_MACHINE=aarch64 tests/packaging/emulated sh tests/packaging/run.sh" "static, images" ${built})
each(all packaging/build container)
step(all "container image" "sh tests/packaging/run.sh container" NEEDS "packaging/build container")
step(all "rotation of backups" "sh tests/packaging/run.sh backups")

set(part documents)
each(all "python3 tests/bare/run.py documents" "bookworm, trixie")
set(part surroundings)
step(all "installing what they need" "sh tools/needs surroundings || exit 77")
each(all "python3 tests/surroundings/run.py" "manifests, systemd, wrapper, production, groups, new-ca, backups, \
    tarball, compose, chart, kubernetes, certificates")
set(part compilers)
each(all "python3 tools/test-newest-compilers" "readme, clang, syntax")
set(part ports)
each(all tools/test-ports "musl, arm64, armhf, macos, freebsd")

set(part memory)
build(asan "" all)
units(all "virtual time" asan "" "-LE realtime" NEEDS "build asan")
units(all "real time" asan "" "-L realtime -j 1" NEEDS "build asan")
step(all "swarm under asan" "${fixed_addresses} build/asan/bruit-sim swarm --seeds 1000 ${into}" NEEDS "build asan")
build(tsan "" all)
units(all "driver" tsan "" "-R ^driver/ -j 1" NEEDS "build tsan")
# Only valgrind sees reads of uninitialised memory. The map's test would take minutes, and others run the same code.
step(all valgrind "find build/dev/tests -name 'test-*' -not -name test-module-kv-store-map |
    grep -E 'tests/(base|codec|member|detect|spread|module|engine)/' | sort |
    BRUIT_TEST_RUNS=2 xargs -P ${jobs} -n 1 timeout 900 valgrind --quiet --error-exitcode=9 --leak-check=full")

set(part determinism)
each(all "sh tests/determinism/compare.sh" "compilers, s390x s390x, i686 i386")
set(part fuzzing) # the targets share the seconds evenly, two at a time; findings stay in build/check/
build(fuzz "" fuzzers)
step(all "all targets" "set -- build/fuzz/fuzz/fuzz_*; each=$((\${BRUIT_FUZZ_SECONDS:-600} / $#))
    echo $* | xargs -P 2 -n 1 sh tools/fuzz-one $((each > 0 ? each : 1)) build/check" NEEDS "build fuzz")
set(part worlds) # each takes some two minutes of CPU; with --minutes, the simulator would pass if only one ended
step(all largest "timeout --foreground --verbose 1800 ${sim} state --nodes 1000 --keys 1000 --writes 200 --seeds 4")
