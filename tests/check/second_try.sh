#!/bin/sh
# A test fails once and then passes. ./check must name it, and must give some failures no second try.
# A failure in the background must not get lost either.
set -u
steps=$(cd "$(dirname "$0")/../../tools/check" && pwd)/steps.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit 1

# expect NAME LABEL FIRST_RUN ENDING: FIRST_RUN is a command; ENDING is the check's last two lines and exit code.
expect() {
    rm -rf build
    mkdir -p build/dev
    printf '[ ! -e ran ] || exit 0\ntouch ran\n%s\n' "$3" >build/dev/test.sh
    printf 'add_test(%s sh test.sh)\nset_tests_properties(%s PROPERTIES LABELS %s)\n' "$1" "$1" "$2" \
        >build/dev/CTestTestfile.cmake
    ending=$(logs=logs sh -uc '. "$1"; units tests dev; conclude; echo $?' sh "$steps" | tail -n 3 | paste -s -d '|' -)
    [ "$ending" = "Passed only the second time: $4" ] || { echo "$1 ($3) ends with: $ending"; exit 1; }
}

failure='none|0 passed, 1 failed|1'
expect cli/good realtime 'exit 0' 'none|1 passed, 0 failed|0'
expect cli/late realtime 'exit 1' 'cli/late|1 passed, 0 failed|0'
expect engine/virtual unit 'exit 1' "$failure"
expect driver/disk/sqlite realtime 'exit 1' "$failure"
expect cli/crash realtime 'kill -SEGV $$' "$failure"
expect cli/caught realtime 'echo "Test failed with exception: Segmentation fault(11)"; exit 1' "$failure"
expect cli/leak realtime 'echo "ERROR: LeakSanitizer: detected memory leaks"; exit 1' "$failure"

# expect_aside STEPS ENDING: steps that run aside count once, and a job that dies is a failure.
expect_aside() {
    script="job() { $1; }; step first true; aside job; conclude"
    ending=$(logs=logs sh -uc '. "$1"; eval "$2"; echo $?' sh "$steps" "$script" | tail -n 2 | paste -s -d '|' -)
    [ "$ending" = "$2" ] || { echo "$1, aside, ends with: $ending"; exit 1; }
}

expect_aside 'step good true' '2 passed, 0 failed|0'
expect_aside 'step bad false; step good true' '2 passed, 1 failed|1'
expect_aside 'exit 0' '1 passed, 1 failed|1'
