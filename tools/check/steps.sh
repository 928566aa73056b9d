# shellcheck shell=sh
# Runs, counts and reports the steps of ./check. The caller sets $logs, the folder for the logs.

jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
[ "$jobs" -gt 1 ] || jobs=2
passed=0 failed=0 started=$(date +%s)
case ${CI:-} in '' | false | 0) is_ci=no ;; *) is_ci=yes ;; esac
rm -rf "${logs:?}"
mkdir -p "$logs"
: >"$logs/skipped.txt"
: >"$logs/second-try.txt"

seconds_since() { echo $(($(date +%s) - $1)); }

# report RESULT NAME SECONDS [DETAIL]
report() {
    [ ! -t 1 ] || printf '\r\033[K'
    printf '%-5s %5s s  %s%s\n' "$1" "$3" "$2" "${4:+: $4}"
}

# Shows the running step on a terminal; report overwrites the line.
busy() { [ ! -t 1 ] || printf '               %s ...' "$1"; }

log_of() { echo "$logs/$(echo "$1" | tr -s ' /,' '-').log"; }

# The last line of a log, when it is a short summary.
summary_of() { tail -n 1 "$1" | grep -E '^[a-z0-9 :/.,()-]{1,70}$' || true; }

# The sanitizers of some compilers cannot map their shadow memory when the kernel randomises addresses widely.
at_fixed_addresses() {
    if setarch "$(uname -m)" -R true 2>/dev/null; then setarch "$(uname -m)" -R "$@"; else "$@"; fi
}

# step NAME COMMAND...: counts as one test. The exit code 77 means that the command cannot run here.
step() {
    step_name=$1 step_start=$(date +%s) step_log=$(log_of "$1")
    shift
    busy "$step_name"
    "$@" >"$step_log" 2>&1 </dev/null
    case $? in
    0)
        passed=$((passed + 1))
        report ok "$step_name" "$(seconds_since "$step_start")" "$(summary_of "$step_log")" ;;
    77)
        echo "$step_name: $(tail -n 1 "$step_log")" >>"$logs/skipped.txt"
        report skip "$step_name" 0 "$(tail -n 1 "$step_log")" ;;
    *)
        failed=$((failed + 1))
        report FAIL "$step_name" "$(seconds_since "$step_start")" "see $step_log"
        tail -n 25 "$step_log" | sed 's/^/    /'
        return 1 ;;
    esac
}

build_preset() { cmake --preset "$@" && cmake --build --preset "$1" --parallel "$jobs" && echo built; }

# build_target PRESET TARGET
build_target() { cmake --preset "$1" && cmake --build --preset "$1" --parallel "$jobs" --target "$2" && echo built; }

# build PRESET [CMAKE ARGUMENT...]: counts as one test.
build() { step "build $1" build_preset "$@"; }

# tests_with STATUS XML: the names of the tests that have this status in a report of ctest.
tests_with() { sed -n "s/.*<testcase name=\"\([^\"]*\)\".*status=\"$1\".*/\1/p" "$2" 2>/dev/null; }

# units NAME PRESET [CTEST ARGUMENT...]: counts as many tests as ctest ran. None gets a second try, because
# an exit code does not tell an expired deadline from a wrong answer.
units() {
    units_name="$1, $2" units_preset=$2 units_start=$(date +%s)
    shift 2
    units_log=$(log_of "$units_name")
    units_xml=$PWD/${units_log%.log}.xml
    busy "$units_name"
    CTEST_PARALLEL_LEVEL=$jobs at_fixed_addresses ctest --test-dir "build/$units_preset" --output-on-failure \
        --no-tests=error --output-junit "$units_xml" "$@" >"$units_log" 2>&1 </dev/null
    units_rc=$?
    units_ran=$(tests_with '[a-z]*' "$units_xml" | wc -l)
    units_bad=$((units_ran - $(tests_with run "$units_xml" | wc -l)))
    if [ $units_rc != 0 ] && [ $units_bad = 0 ]; then units_bad=1 units_ran=$((units_ran + 1)); fi
    failed=$((failed + units_bad)) passed=$((passed + units_ran - units_bad))
    if [ $units_bad = 0 ]; then
        report ok "$units_name" "$(seconds_since "$units_start")" "$units_ran programs"
    else
        report FAIL "$units_name" "$(seconds_since "$units_start")" "$units_bad of $units_ran, see $units_log"
        grep -E '\*\*\*(Failed|Timeout|Exception|Not Run)|\[  (ERROR|FAILED)|ERROR: |runtime error|error:' \
            "$units_log" | head -n 25 | sed 's/^/    /'
    fi
    grep -o '\[  SKIPPED \] test.*' "$units_xml" 2>/dev/null | sed 's/.*\] //' | sort -u |
        sed "s|^|$units_name, |; s|\$|: it says why in $units_xml|" >>"$logs/skipped.txt"
}

# agent_tests FOLDER NAME [ARGUMENT...]: counts as many tests as tests/FOLDER/run.py ran.
agent_tests() {
    interop_folder=$1 interop_name=$2 interop_log=$(log_of "$2") interop_start=$(date +%s)
    shift 2
    [ $is_ci = no ] || set -- "$@" --require-serf
    busy "$interop_name"
    python3 "tests/$interop_folder/run.py" --bruit build/release/bruit "$@" >"$interop_log" 2>&1 </dev/null
    interop_rc=$?
    sed -nE "s/^skip +([0-9.]+ s +)?/$interop_folder /p" "$interop_log" >>"$logs/skipped.txt"
    sed -n 's/^Passed only the second time: //p' "$interop_log" >>"$logs/second-try.txt"
    interop_good=$(sed -n '$s/^\([0-9]*\) passed, [0-9]* failed$/\1/p' "$interop_log")
    interop_bad=$(sed -n '$s/^[0-9]* passed, \([0-9]*\) failed$/\1/p' "$interop_log")
    if [ -z "$interop_good" ] || { [ $interop_rc != 0 ] && [ "$interop_bad" = 0 ]; }; then
        interop_good=${interop_good:-0} interop_bad=1
        tail -n 15 "$interop_log" | sed 's/^/    /'
    fi
    passed=$((passed + interop_good)) failed=$((failed + interop_bad))
    if [ "$interop_bad" = 0 ]; then
        report ok "$interop_name" "$(seconds_since "$interop_start")" "$interop_good tests"
    else
        report FAIL "$interop_name" "$(seconds_since "$interop_start")" "$interop_bad tests, see $interop_log"
    fi
    grep -E '^(FAIL|again) ' "$interop_log" | sed 's/^/    /'
}

interop() { agent_tests interop "among real agents" "$@"; }
discovery() { agent_tests discovery "service discovery" "$@"; }

# aside FUNCTION: runs the function's steps on the CPU that other steps leave idle. Its steps must not depend on the
# clock or on SIGINT, which the shell ignores in the background.
# shellcheck disable=SC2030 # the counts return through a file
aside() {
    (
        renice -n 15 -p "$(exec sh -c 'echo $PPID')" >/dev/null
        passed=0 failed=0
        "$1"
        echo "$passed $failed" >"$logs/$1.counts"
    ) >"$logs/$1.steps" 2>&1 </dev/null &
    echo $! >"$logs/$1.aside"
}

# collect FUNCTION: waits for the steps that `aside` has started, and reports and counts them.
# shellcheck disable=SC2031
collect() {
    busy "$1"
    wait "$(cat "$logs/$1.aside")"
    rm "$logs/$1.aside"
    [ ! -t 1 ] || printf '\r\033[K'
    cat "$logs/$1.steps"
    if [ -s "$logs/$1.counts" ] && read -r aside_passed aside_failed <"$logs/$1.counts"; then
        passed=$((passed + aside_passed)) failed=$((failed + aside_failed))
    else
        failed=$((failed + 1))
        report FAIL "$1" 0 "ended before its last step"
    fi
}

# Prints the closing lines; fails if a test failed.
conclude() {
    for job in "$logs"/*.aside; do [ ! -e "$job" ] || collect "$(basename "$job" .aside)"; done
    echo
    if [ -s "$logs/skipped.txt" ]; then
        echo "Skipped:"
        sed 's/^/  /' "$logs/skipped.txt"
    fi
    echo "Took $(seconds_since "$started") s."
    second=$(paste -s -d ';' "$logs/second-try.txt" | sed 's/; */; /g')
    echo "Passed only the second time: ${second:-none}"
    echo "$passed passed, $failed failed"
    [ $failed = 0 ]
}
