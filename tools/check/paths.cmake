# The steps of `./check PATH`. $WORDS has what tests/folders names for the paths; ./check picks the +suites by label.
execute_process(COMMAND sh -c "cmake --preset release -DBRUIT_TESTS=AUTO >/dev/null &&
    echo \"$WORDS\" | python3 tools/tests-of --plan build/release"
    WORKING_DIRECTORY ${top} OUTPUT_VARIABLE plan COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCH "targets ([^\n]*)" line "${plan}")
step("" "build release" "cmake --build build/release -j ${jobs} -t all ${CMAKE_MATCH_1}")
set(builds "build release")
set(part paths)
string(REPLACE "\n" ";" plan "${plan}")
foreach(line IN LISTS plan)
    if(line MATCHES "^long (.*)")
        step(paths "${CMAKE_MATCH_1}" "echo ./check --all runs it, if it is a test && exit 77")
    elseif(line MATCHES "^units (.*)")
        units(paths "unit tests" release ${few_runs} "-I ${CMAKE_MATCH_1}")
    elseif(line MATCHES "^(discovery|interop) (.*)")
        agents(paths ${CMAKE_MATCH_1} ${CMAKE_MATCH_1} ${patient} "--only '${CMAKE_MATCH_2}' --jobs 10")
    endif()
endforeach()
