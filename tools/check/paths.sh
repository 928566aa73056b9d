# shellcheck shell=sh
# The part that `./check PATH` and `./check --changed` run. Needs steps.sh, and in $words what tools/tests-of printed.
: "${logs:?}" "${jobs:?}" "${words?}"

# The suites that tests/folders names with a plus.
suite_plain() { start_first_tests; part_agents; part_rules; part_units; part_campaigns; }
suite_campaigns() { has_word +plain || part_campaigns; }
suite_release() { step "promises to earlier releases" python3 tests/release/run.py build/release; }
suite_bare() { part_bare; }
suite_consul_client() { step "Go client of Consul" python3 tests/consul-client/run.py build/release/bruit; }
suite_wrong_seconds() { wrong_seconds stories; wrong_seconds agents; }
suite_chaos() { part_chaos; }
suite_install() { step "installation" sh tools/test-install build/release; }
suite_tools() { test_tools build/release; }
suite_packaging() {
    step "systemd unit" sh tests/packaging/run.sh unit
    echo "the packages, the images and the chart: ./check --all packages surroundings" >>"$logs/skipped.txt"
}
suite_python() { step "python package" python_package; }
suite_go() { step "go module" sh tools/test-go; }
suite_memberlist() { step "module with memberlist's API" sh tools/test-memberlist; }
suite_page() {
    step "page of the agent" python3 tests/browser/test_page.py build/release/bruit
    step "old data on that page" python3 tests/browser/test_old_data.py build/release/bruit
}
suite_web() {
    step "build web" sh tools/web || return
    step "lessons and links" node --test tests/web/*.test.mjs
    step "simulator in a browser" python3 tests/browser/test_simulator.py
}

has_word() { echo "$words" | grep -qxE "$(echo "$1" | sed 's/+/[+]/')"; }

# The group of tools/needs for these tests. Only the suites of other languages and of browsers need all that CI has.
needs_of_paths() { if has_word '+(python|go|memberlist|page|web)'; then echo ci; else echo paths; fi; }

write_plan() { echo "$words" | python3 tools/tests-of --plan build/release >"$logs/plan"; }

part_paths() {
    step "finding the tests" write_plan || return
    has_word +plain || step "house rules" python3 tools/tidy --build build/release --quick
    while read -r plan_kind plan_tests; do
        case $plan_kind in
        long) echo "$plan_tests: ./check --all runs it, if it is a test" >>"$logs/skipped.txt" ;;
        targets)
            # shellcheck disable=SC2086 # a list of names
            step "build the tests of the files" cmake --build build/release --parallel "$jobs" --target $plan_tests ||
                return ;;
        units) BRUIT_TEST_RUNS=10 units "tests of the files" release -I "$plan_tests" ;;
        discovery | interop)
            INTEROP_PATIENCE=4 agent_tests "$plan_kind" "$plan_kind tests of the files" \
                --only "$plan_tests" --jobs 10 ;;
        suite) "suite_$plan_tests" ;;
        esac
    done <"$logs/plan"
}
