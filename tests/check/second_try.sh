#!/bin/sh
# A test fails once and then passes. Only agents that were late earn it a second try, and ./check then names it.
# A failure in the background must not get lost either.
set -u
top=$(cd "$(dirname "$0")/../.." && pwd)
steps=$top/tools/check/steps.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit 1

# expect STEP WHAT ENDING: ENDING is the check's last two lines and exit code.
expect() {
    ending=$(CI='' INTEROP_PATIENCE=0.05 logs=logs sh -uc '. "$1"; eval "$2"; conclude; echo $?' sh "$steps" "$1" |
        tail -n 3 | paste -s -d '|' -)
    [ "$ending" = "Passed only the second time: $3" ] || { echo "$2 ends with: $ending"; exit 1; }
}

# expect_unit NAME FIRST_RUN ENDING: FIRST_RUN is a command.
expect_unit() {
    rm -rf build
    mkdir -p build/dev
    printf '[ ! -e ran ] || exit 0\ntouch ran\n%s\n' "$2" >build/dev/test.sh
    printf 'add_test(%s sh test.sh)\nset_tests_properties(%s PROPERTIES LABELS realtime TIMEOUT 1)\n' "$1" "$1" \
        >build/dev/CTestTestfile.cmake
    expect 'units tests dev' "$1 ($2)" "$3"
}

failure='none|0 passed, 1 failed|1'
expect_unit cli/good 'exit 0' 'none|1 passed, 0 failed|0'
expect_unit driver/thread/jobs 'exit 1' "$failure"
expect_unit cli/hang 'exec sleep 60' "$failure"

# expect_among_agents FIRST_RUN ENDING [OPTIONS]: FIRST_RUN is a line of Python. The agent never listens.
expect_among_agents() {
    rm -rf build ran tests
    mkdir -p build/release tests/sample
    printf '#!/bin/sh\nexec sleep 60\n' >build/release/bruit
    chmod +x build/release/bruit
    ln -s "$top/tests/interop" "$top/tests/rig" tests
    cp "$top/tests/discovery/run.py" "$top/tests/discovery/harness.py" tests/sample
    cat >tests/sample/test_any.py <<END
import os, subprocess
from harness import becomes, cluster, discovery, same
@discovery(${3:-})
def test_it(lab):
    if not os.path.exists("ran"):
        open("ran", "w").close()
        $1
END
    expect 'agent_tests sample tests' "$1" "$2"
    [ -e ran ] || { cat logs/tests.log; exit 1; }
}

expect_among_agents 'cluster(lab, 2)' 'any: test_it|1 passed, 0 failed|0'
expect_among_agents 'cluster(lab, 2)' "$failure" once=True
expect_among_agents 'same("red", "green")' "$failure"
expect_among_agents 'becomes(lambda: None, "a value that was accepted", 1)' "$failure"
expect_among_agents 'subprocess.run(["sleep", "60"], timeout=0.05)' "$failure"
expect_among_agents 'subprocess.run(["sleep", "60"])' "$failure" seconds_max=40

# expect_aside STEPS ENDING: steps that run aside count once, and a job that dies is a failure.
expect_aside() {
    script="job() { $1; }; step first true; aside job; conclude"
    ending=$(logs=logs sh -uc '. "$1"; eval "$2"; echo $?' sh "$steps" "$script" | tail -n 2 | paste -s -d '|' -)
    [ "$ending" = "$2" ] || { echo "$1, aside, ends with: $ending"; exit 1; }
}

expect_aside 'step good true' '2 passed, 0 failed|0'
expect_aside 'step bad false; step good true' '2 passed, 1 failed|1'
expect_aside 'exit 0' '1 passed, 1 failed|1'
