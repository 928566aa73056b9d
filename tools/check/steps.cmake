# The parts of ./check and of CI, in the order of `./check --all --parts`. CMakeLists.txt explains the words.
set(bruit build/release/bruit)
set(sim build/release/bruit-sim)
set(into "--into build/check")
set(release "python3 tests/release/run.py build/release")
set(few_runs BRUIT_TEST_RUNS=10)
set(patient INTEROP_PATIENCE=4)
# These unit tests lack the label realtime, but send signals or have deadlines. So they cannot run aside.
set(with_deadlines "'^(sim/(commands/|watch/screen|scenario/swarm$)|examples/|cli/)'")
execute_process(COMMAND python3 -c "import sys; sys.exit(sys.version_info < (3, 10))" RESULT_VARIABLE python_is_old)
if(python_is_old AND LEVEL MATCHES "plain|paths") # RHEL 9 has Python 3.9
    set(new_python "echo this test and those of the reference pages need Python 3.10 or later as python3; exit 77;")
    set(without_pages "-E '^(docs/|cli/docs)'")
endif()

set(part build)
if(LEVEL STREQUAL "plain")
    build(release -DBRUIT_TESTS=AUTO all)
    set(builds "build release")
elseif(LEVEL STREQUAL "ci")
    build(release "-DBRUIT_TESTS=AUTO -DBRUIT_WERROR=ON" all LOCK left)
    step("" "installing what CI needs" "sh tools/needs ci" LOCK right)
    set(builds "build release" "installing what CI needs")
elseif(LEVEL STREQUAL "all")
    build(release "-DBRUIT_TESTS=AUTO -DBRUIT_WERROR=ON" all)
    build(dev "" all)
    set(builds "build release" "build dev")
elseif(LEVEL STREQUAL "paths")
    include(paths.cmake)
endif()

set(part bare)
step("ci all +bare" "demo in a bare Debian" "python3 tests/bare/run.py demo")

set(part rules)
step("plain ci all" "backtraces and idle memory" "${new_python} python3 tests/packaging/test_program.py ${bruit}")
step("plain ci all" "exported symbols" "sh tools/symbols build/release")
each("plain paths" python3 "tools/tidy --build build/release --quick")
each(plain python3 "tools/amalgamate --check")
each("ci all" python3 "tools/tidy --build build/release, tools/amalgamate --check --strict")
step("plain ci all" "each rule of the protocols has a test" "python3 tools/conformance --check")
step("ci +install" "installation" "sh tools/test-install build/release")
step(all "installation, every way" "sh tools/test-install build/release --every-way")
step("ci all +packaging" "systemd unit" "sh tests/packaging/run.sh unit")
step(+packaging "packages, images and chart" "echo ./check --all packages surroundings runs them && exit 77")
step("ci all +release" "promises to earlier releases" "${release}")
each("ci all +tools" python3 "tools/tidy --selftest, tools/conformance --selftest, tests/check/test_counts.py, \
    tests/check/test_any_host.py ${bruit}, tests/check/test_paths.py build/release")

set(part units) # CI runs each test once: the slow ones here, the others with sanitizers
step("" "build tests" "nice cmake --build build/release -j ${jobs} -t tests-first" LOCK compiler)
units(plain "virtual time" release ${few_runs} "-L first -LE '^slow$' ${without_pages}" NEEDS "build tests")
step("" "build slow tests" "cmake --build build/release -j ${jobs} -t tests-slow")
set(slow "-L slow -LE 'long|realtime'")
units(ci "slow tests" release ${few_runs} "${slow} -E ${with_deadlines}" NEEDS "build slow tests" ASIDE)
units(ci "slow tests with deadlines" release ${few_runs} "${slow} -R ${with_deadlines}" NEEDS "build slow tests")
units(ci "slow tests in real time" release ${few_runs} "-L slow -L realtime -LE long -j 4" NEEDS "build slow tests")
units(all "virtual time" dev "" "-LE realtime")

set(part agents) # these tests mostly wait, so more of them run at once than there are cores
units(realtime "short real-time set" dev "" "-L realtime -LE long -j 6")
agents("plain ci realtime" "among real agents" interop ${patient} "--short --jobs 10")
agents(plain "a sample of service discovery" discovery ${patient} "--short --jobs 10")
agents("ci realtime" "service discovery" discovery ${patient} "--jobs 10")
step(all "clients of service discovery" "sh tools/clients prometheus traefik consul-template consul etcd vault \
    terraform tofu coredns systemd-resolved nomad java-clients")
units(all "real time" dev "" "-L realtime -j 1")
agents(all "all among real agents" interop "" --long)
agents(all "all of service discovery" discovery "" --long)
step("all +consul_client" "tests of the Go client of Consul" "python3 tests/consul-client/run.py ${bruit}")

set(part chaos)
step("ci all +chaos" "the options of the faults" "python3 tests/chaos/test_options.py")
step("ci all +chaos" "faults among real agents" "INTEROP_PATIENCE=2 python3 tests/chaos/run.py ${bruit} --serf")
step(all "100 rounds of orderly stops" "python3 tests/chaos/stops.py ${bruit}")
each(all "python3 tests/chaos/run.py ${bruit}"
    "--network regions, --shrinking, --agents 7 --rounds 15, --serf --old --rounds 15 --seed 2, \
    --hub --tls, --tree --tls")

set(part pages)
step(ci "links of the manual" "tools/site --links" LOCK left)
step("" "build web" "sh tools/web")
step("all +web" "lessons and links" "node --test tests/web/*.test.mjs" NEEDS "build web")
step("all +web" "simulator in a browser" "python3 tests/browser/test_simulator.py" NEEDS "build web")
step("all +web" "lessons in a browser" "python3 tests/browser/test_lessons.py" NEEDS "build web")
step(all "site" "tools/site --keep-web" NEEDS "build web")
foreach(name page old_data details timeline)
    each("ci all +page" python3 "tests/browser/test_${name}.py ${bruit}" LOCK left)
endforeach()

# Only --all compiles the Python package like a release. Its tests mostly wait, so they run beside the pages and Go.
set(part languages)
step("ci +go" "go module" "sh tools/test-go" LOCK left)
step(all "go module, with the race detector" "sh tools/test-go --all build/release")
step("ci +memberlist" "module with memberlist's API" "sh tools/test-memberlist" LOCK left)
step("" "pip install" "[ ${LEVEL} = all ] || export SKBUILD_CMAKE_BUILD_TYPE=None CFLAGS=-Og \
    BRUIT_PYTHON_PROGRAMS=\"$PWD/build/release\" BRUIT_PYTHON_EXTRAS=pandas; sh tools/test-python install" LOCK right)
step("ci +python" "python package" "sh tools/test-python test -m 'not long'" NEEDS "pip install" LOCK right)
step(all "python package, with its long tests" "sh tools/test-python test" NEEDS "pip install")
each("ci all" "INTEROP_PATIENCE=2 ${release} --only" "ordinary.Today, endings.Today, reads.Table" NEEDS "pip install")

set(part sanitizers)
set(small ASAN_OPTIONS=quarantine_size_mb=32) # with the default of 256 MB, page faults take a fifth of the time
set(quick "-LE 'realtime|long|slow'")
set(built NEEDS "build asan-clang")
build(asan-clang "" tests-quick ASIDE)
units("ci all" "virtual time" asan-clang "${small} ${few_runs}" "${quick} -E ${with_deadlines}" ${built} ASIDE)
units("ci all" "each sixth scenario" asan-clang ${small} "-L scenario -LE '^slow$|long' -I 1,,6" ${built} ASIDE)
step("ci all" swarm "${fixed_addresses} build/asan-clang/bruit-sim swarm --from 2000M --seeds 8 ${into}" ${built} ASIDE)
units("ci all" "tests with deadlines" asan-clang ${small} "${quick} -R ${with_deadlines}" ${built})
units("ci all" "real time" asan-clang "" "-L realtime -LE 'long|slow' -j 6" ${built})

# The seeds from 1000M are about topics, from 2000M agents, from 3000M TLS, from 5000M zones, from 6000M hubs,
# and from 7000M graphs.
set(part campaigns)
each("ci all +wrong_seconds" "python3 tests/sim/wrong_seconds.py ${sim}" "stories ${into}, agents ${into}" ASIDE)
each("plain +campaigns" "${sim} swarm ${into}" "--seeds 50, --from 1000M --seeds 50, --from 3000M --seeds 12, \
    --from 5000M --seeds 5, --from 6000M --seeds 2, --from 7000M --seeds 4")
each(ci "${sim} swarm ${into}" "--seeds 200, --from 1000M --seeds 200, --from 3000M --seeds 50, \
    --from 5000M --seeds 20, --from 6000M --seeds 10, --from 7000M --seeds 40" ASIDE)
each(all "${sim} swarm ${into}" "--seeds 20000, --from 1000M --seeds 20000, --from 2000M --seeds 5000, \
    --from 3000M --seeds 5000, --from 5000M --seeds 2000, --from 6000M --seeds 1000, --from 7000M --seeds 2000")
each("plain ci +campaigns" "${sim} stories ${into}" "--tls --every 25")
each(ci "${sim} stories ${into}" "--nodes 5 --steps 3 --every 170" ASIDE)
each(all "${sim} stories ${into}" "--tls --every 1, --nodes 3 --steps 3 --every 1, --nodes 5 --steps 3 --every 1")
each("plain +campaigns" "${sim} state" "--seeds 1, --nodes 10 --keys 20 --seeds 4")
each(ci "${sim} state" "--seeds 6, --nodes 10 --keys 20 --seeds 24" ASIDE)
each(all "${sim} state" "--seeds 1000, --nodes 10 --keys 20 --seeds 4000")

set(part lint)
step("ci all" "linters" "nice python3 tools/lint" ASIDE)
