# The steps of ./check as tests of CTest. ./check sets top, jobs and LEVEL, and picks the steps by their labels.
cmake_minimum_required(VERSION 3.21...4.4)
project(check NONE)
enable_testing()
# The sanitizers of some compilers cannot map their shadow memory when the kernel randomises addresses widely.
execute_process(COMMAND sh -c "setarch $(uname -m) -R printf 'setarch %s -R' $(uname -m)"
    OUTPUT_VARIABLE fixed_addresses ERROR_QUIET)

# step(WHEN NAME COMMAND ...) adds a line of sh to the current `part`. WHEN has the levels (plain, paths, ci, all,
# realtime) and the +suites of tests/folders that run it. Many steps have deadlines, so each locks `left` and `right`:
#   LOCK lane   it takes only that lane, and shares the machine with steps that leave it free
#   ASIDE       it has no deadlines, so it takes the CPU that others leave idle, in turn with those of its part
# A step NEEDS the `builds` and may name another step, which then runs first and must pass, whichever parts were asked
# for. MANY says that the command is a runner that counts its tests.
function(step when name command)
    cmake_parse_arguments(arg "ASIDE;MANY" "LOCK" "NEEDS" ${ARGN})
    if(arg_ASIDE)
        set(arg_LOCK ${part})
    elseif(NOT arg_LOCK)
        set(arg_LOCK left right)
    endif()
    separate_arguments(when)
    add_test(NAME "${part}: ${name}" WORKING_DIRECTORY ${top} COMMAND nice -n $<IF:$<BOOL:${arg_ASIDE}>,15,0>
        sh tools/check/step.sh $<IF:$<BOOL:${arg_MANY}>,many,one> "${part}: ${name}" "${command}")
    set_tests_properties("${part}: ${name}" PROPERTIES LABELS "${part};${when}" RESOURCE_LOCK "${arg_LOCK}"
        FIXTURES_SETUP "${name}" FIXTURES_REQUIRED "${builds};${arg_NEEDS}" SKIP_RETURN_CODE 77)
endfunction()

# each(WHEN COMMAND WORDS ...): a step for each of the words, which commas divide. Its name is its command, shortened.
function(each when command words)
    string(REGEX REPLACE ", +" ";${command} " lines "${command} ${words}")
    foreach(line IN LISTS lines)
        string(REGEX REPLACE "^(.*python3 |sh |build/release/)| (--build |--into )?build/[^ ]*" "" name "${line}")
        step("${when}" "${name}" "${line}" ${ARGN})
    endforeach()
endfunction()

# build(PRESET CMAKE_OPTIONS TARGETS ...) runs when a step needs it.
function(build preset options targets)
    step("" "build ${preset}"
        "cmake --preset ${preset} ${options} && cmake --build build/${preset} -j ${jobs} -t ${targets}" ${ARGN})
endfunction()

# units(WHEN NAME PRESET ENVIRONMENT CTEST_OPTIONS ...) runs tests of cmake/tests.cmake. $1 is the file for its report.
function(units when name preset environment options)
    step("${when}" "${name}, ${preset}" "CTEST_PARALLEL_LEVEL=${jobs} ${environment} ${fixed_addresses} ctest \
        --test-dir build/${preset} --output-on-failure --no-tests=error --output-junit \"$1\" ${options}" MANY ${ARGN})
endfunction()

# agents(WHEN NAME FOLDER ENVIRONMENT OPTIONS ...) runs tests among real agents.
function(agents when name folder environment options)
    step("${when}" "${name}" "${new_python} ${environment} python3 tests/${folder}/run.py --bruit build/release/bruit \
        \${CI:+--require-serf} ${options}" MANY ${ARGN})
endfunction()

include(steps.cmake)
include(long.cmake)
