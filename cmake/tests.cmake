# Unit tests, fuzz targets, examples and benchmarks; included by the top CMakeLists.txt.

get_directory_property(product_targets BUILDSYSTEM_TARGETS)

bruit_find(CMOCKA libcmocka-dev cmocka)
bruit_find(MSGPACK "libmsgpack-dev (libmsgpack-c-dev on newer systems)" msgpack-c msgpack)
# The msgpack-c.pc of Debian 13 names the relative folder "include", which CMake refuses.
get_property(msgpack_folders TARGET PkgConfig::MSGPACK PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
list(FILTER msgpack_folders INCLUDE REGEX ^/)
set_property(TARGET PkgConfig::MSGPACK PROPERTY INTERFACE_INCLUDE_DIRECTORIES ${msgpack_folders})
find_package(Python3 COMPONENTS Interpreter REQUIRED)
if(NOT TARGET PkgConfig::JANSSON)
    bruit_find(JANSSON libjansson-dev jansson)
endif()

set(BRUIT_VECTORS ${CMAKE_CURRENT_SOURCE_DIR}/tests/vectors)
add_library(bruit-test-flags INTERFACE)
target_include_directories(bruit-test-flags INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/tests)
target_compile_definitions(bruit-test-flags INTERFACE _GNU_SOURCE= BRUIT_TEST_VECTORS="${BRUIT_VECTORS}"
    BRUIT_TEST_SOURCE="${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(bruit-test-flags INTERFACE bruit-flags)
# Some 350 programs are linked, which gold does in half the time.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND NOT BRUIT_SANITIZE)
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=gold BRUIT_HAS_GOLD)
    target_link_options(bruit-test-flags INTERFACE $<$<BOOL:${BRUIT_HAS_GOLD}>:-fuse-ld=gold>)
endif()

# Helpers that tests share. An archive: a test of a low layer takes what it needs and no more.
file(GLOB support CONFIGURE_DEPENDS tests/support/*.c)
if(support)
    add_library(br-support STATIC ${support})
    target_link_libraries(br-support PRIVATE bruit-test-flags PkgConfig::CMOCKA PkgConfig::JANSSON PkgConfig::MSGPACK)
    target_include_directories(br-support PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
else()
    add_library(br-support INTERFACE)
endif()

# What a test of each layer is linked with: its own layer and the ones below.
set(BRUIT_TEST_LINK_base br-base)
set(BRUIT_TEST_LINK_abi br-abi br-engine br-module br-engine br-cipher)
set(BRUIT_TEST_LINK_codec br-codec br-cipher br-base)
set(BRUIT_TEST_LINK_cipher br-cipher br-codec br-base)
set(BRUIT_TEST_LINK_member br-member br-codec br-cipher br-base)
set(BRUIT_TEST_LINK_detect br-detect br-link br-member br-codec br-cipher br-base)
set(BRUIT_TEST_LINK_spread br-spread br-member br-codec br-cipher br-base)
set(BRUIT_TEST_LINK_module br-engine br-cipher) # an engine hosts the module
set(BRUIT_TEST_LINK_engine br-engine br-cipher)
set(BRUIT_TEST_LINK_sim br-sim-tool br-sim-model br-sim br-engine br-cipher)
set(BRUIT_TEST_LINK_text br-text)
# The status module calls the engine that hosts it. A test that needs the module alone must take the engine first.
set(BRUIT_HOSTED -Wl,-u,br_native_engine_new)
set(BRUIT_TEST_LINK_driver ${BRUIT_HOSTED} br-thread br-readers br-uv br-engine br-cipher)
set(BRUIT_TEST_LINK_agent ${BRUIT_HOSTED} br-agent br-uv br-sim br-engine br-cipher)
set(BRUIT_TEST_LINK_cli ${BRUIT_HOSTED} br-cli br-agent br-uv br-engine br-cipher)

# tests/FOLDER/test_NAME.c is the test FOLDER/NAME and the target test-FOLDER-NAME, with dashes for slashes. The target
# tests-FOLDER builds all tests of that folder.
file(GLOB_RECURSE tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} tests/test_*.c)
foreach(source IN LISTS tests)
    string(REGEX MATCH "^tests/(([^/]+).*)/test_(.+)\\.c$" matched ${source})
    set(folder ${CMAKE_MATCH_1})
    set(layer ${CMAKE_MATCH_2})
    set(name ${folder}/${CMAKE_MATCH_3})
    string(REPLACE "/" "-" target test-${name})
    string(REPLACE "/" "-" group tests-${folder})
    add_executable(${target} ${source})
    target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
    target_link_libraries(${target} PRIVATE bruit-test-flags br-support ${BRUIT_TEST_LINK_${layer}}
        PkgConfig::CMOCKA PkgConfig::JANSSON PkgConfig::MSGPACK m)
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/tests/${folder})
    if(NOT TARGET ${group})
        add_custom_target(${group})
    endif()
    add_dependencies(${group} ${target})

    # A test that defines __wrap_NAME, also by the macro PLANT, receives the calls to NAME, for example to inject a bug.
    file(STRINGS ${source} lines REGEX "__wrap_|^PLANT|agent/rpc/lab.h")
    list(TRANSFORM lines REPLACE "^PLANT.[^,]+, " "__wrap_")
    if(lines MATCHES "agent/rpc/lab.h") # its stand-in for the driver
        file(STRINGS tests/agent/rpc/lab_driver.h shared_lines REGEX "__wrap_")
        list(APPEND lines ${shared_lines})
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS tests/agent/rpc/lab_driver.h)
    endif()
    string(REGEX MATCHALL "__wrap_[a-z0-9_]+" wrapped "${lines}")
    if(wrapped)
        list(APPEND all_wrapped ${wrapped})
        list(TRANSFORM wrapped REPLACE "__wrap_" "-Wl,--wrap=")
        target_link_options(${target} PRIVATE ${wrapped})
        set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
    endif()

    add_test(NAME ${name} COMMAND ${target})
    set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 1800)
    if(layer MATCHES "^(driver|agent|cli)$")
        # These run in real time over real sockets.
        set_tests_properties(${name} PROPERTIES LABELS "unit;realtime" TIMEOUT 900)
    endif()
endforeach()

# CI compiles this build from scratch, and the upper layers of the core take the longest.
if(BRUIT_SANITIZE AND CMAKE_C_COMPILER_ID MATCHES "Clang")
    list(TRANSFORM all_wrapped REPLACE "__wrap_" "")
    foreach(layer br-module br-engine)
        bruit_compile_in_batches(${layer})
        bruit_compile_apart(${layer} ${all_wrapped})
    endforeach()
endif()

# This test is a program that uses OpenSSL itself.
target_link_libraries(test-cipher-tls PRIVATE ssl crypto)
if(NOT BRUIT_FUZZ AND NOT BRUIT_SANITIZE)
    add_test(NAME cipher/declarations
        COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tests/cipher/declarations.py)
    set_tests_properties(cipher/declarations PROPERTIES LABELS unit TIMEOUT 300)
endif()

# Same seed, same inputs, same hash: a program that prints it. `check --all` compares four builds of it.
file(GLOB determinism CONFIGURE_DEPENDS tests/determinism/*.c)
if(determinism)
    add_executable(determinism ${determinism})
    target_include_directories(determinism PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
    target_link_libraries(determinism PRIVATE bruit-test-flags br-support br-sim br-engine br-cipher)
    if(NOT BRUIT_FUZZ)
        add_test(NAME determinism COMMAND determinism)
        set_tests_properties(determinism PROPERTIES LABELS unit TIMEOUT 1800)
    endif()
endif()

# Each fuzz/fuzz_NAME.c is a libFuzzer target in a fuzz build. In every other build the same file is linked with
# fuzz/standalone.c, which runs the target over the files of fuzz/corpus/NAME once, as a test.
file(GLOB fuzzers CONFIGURE_DEPENDS fuzz/fuzz_*.c)
add_custom_target(fuzzers)
foreach(source IN LISTS fuzzers)
    get_filename_component(target ${source} NAME_WE)
    string(REGEX REPLACE "^fuzz_" "" name ${target})
    set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name})
    if(BRUIT_FUZZ)
        add_executable(${target} ${source})
        target_link_options(${target} PRIVATE -fsanitize=fuzzer)
    else()
        add_executable(${target} ${source} fuzz/standalone.c)
        add_test(NAME fuzz/${name} COMMAND ${target} ${corpus})
        set_tests_properties(fuzz/${name} PROPERTIES LABELS "unit;fuzz" TIMEOUT 600)
    endif()
    target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include ${CMAKE_CURRENT_SOURCE_DIR}/fuzz)
    if(name MATCHES "^(filter|http|rpc|dns|mdns|config|consul.*|definition_.*|seal|service.*|snapshot|.*tokens?)$"
       OR name MATCHES "^(history.*|invitation|patch)$")
        target_link_libraries(${target} PRIVATE ${BRUIT_HOSTED} br-agent br-uv)
    endif()
    if(name MATCHES "^(backup|times)$") # the command line's
        target_link_libraries(${target} PRIVATE ${BRUIT_HOSTED} br-cli br-agent br-uv)
    endif()
    if(name STREQUAL "scenario") # the simulator's
        target_link_libraries(${target} PRIVATE br-sim-tool br-sim)
    endif()
    # A target that uses only a module still needs the functions of the engine which that module calls.
    target_link_libraries(${target} PRIVATE bruit-test-flags br-support br-module br-engine br-cipher)
    set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/fuzz)
    add_dependencies(fuzzers ${target})
endforeach()

# Examples are programs as users write them: public headers and the installed libraries, nothing else.
if(TARGET bruit-static)
    file(GLOB examples CONFIGURE_DEPENDS examples/*.c)
    foreach(source IN LISTS examples)
        get_filename_component(name ${source} NAME_WE)
        file(STRINGS ${source} wants_uv REGEX "#include <bruit/(uv|thread).h>")
        file(STRINGS ${source} wants_sim REGEX "#include <bruit/sim.h>")
        file(STRINGS ${source} wants_cipher REGEX "#include <bruit/cipher.h>")
        add_executable(example-${name} ${source})
        target_compile_options(example-${name} PRIVATE -Wall -Wextra -Wpedantic $<$<BOOL:${BRUIT_WERROR}>:-Werror>)
        # Only for the sanitizers the libraries were built with.
        if(BRUIT_SANITIZE)
            target_link_options(example-${name} PRIVATE -fsanitize=${BRUIT_SANITIZE})
        elseif(BRUIT_FUZZ)
            target_link_options(example-${name} PRIVATE -fsanitize=address,undefined)
        endif()
        if(wants_uv AND TARGET bruit-uv-static)
            target_link_libraries(example-${name} PRIVATE bruit-uv-static)
            target_compile_definitions(example-${name} PRIVATE _GNU_SOURCE=)
        endif()
        if(wants_cipher AND TARGET bruit-openssl-static)
            target_link_libraries(example-${name} PRIVATE bruit-openssl-static)
        endif()
        if(wants_sim AND TARGET bruit-sim-static)
            target_link_libraries(example-${name} PRIVATE bruit-sim-static)
        endif()
        target_link_libraries(example-${name} PRIVATE bruit-static)
        set_target_properties(example-${name} PROPERTIES OUTPUT_NAME ${name}
            RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/examples)
        # An example that ends by itself is a test too; the ones that serve until stopped say so in their comment.
        file(STRINGS ${source} serves REGEX "runs until stopped")
        if(NOT serves)
            add_test(NAME examples/${name} COMMAND example-${name})
            set_tests_properties(examples/${name} PROPERTIES LABELS "unit;example" TIMEOUT 300)
        endif()
    endforeach()
endif()

if(NOT BRUIT_FUZZ)
    file(GLOB benches CONFIGURE_DEPENDS bench/*.c)
    foreach(source IN LISTS benches)
        get_filename_component(name ${source} NAME_WE)
        add_executable(bench-${name} ${source})
        target_include_directories(bench-${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
        target_link_libraries(bench-${name} PRIVATE bruit-test-flags br-support br-sim br-uv br-engine
            br-cipher PkgConfig::JANSSON PkgConfig::MSGPACK m)
        if(name MATCHES "^(catalog_feeder|node_thread)$")
            target_link_libraries(bench-${name} PRIVATE br-thread)
        endif()
        if(name STREQUAL "full_journal")
            target_link_libraries(bench-${name} PRIVATE ${BRUIT_TEST_LINK_agent})
        endif()
        if(name STREQUAL "sim")
            target_link_libraries(bench-sim PRIVATE br-sim-whole)
            set_target_properties(bench-sim PROPERTIES INTERPROCEDURAL_OPTIMIZATION "${BRUIT_SIM_WHOLE}")
        endif()
        set_target_properties(bench-${name} PROPERTIES OUTPUT_NAME ${name}
            RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/bench)
    endforeach()
endif()

# Scenarios from real incidents. What stands in known-gaps must be found to fail: when one does not any more, it moves.
if(TARGET bruit-sim-program AND NOT BRUIT_FUZZ)
    file(GLOB_RECURSE scenarios CONFIGURE_DEPENDS tests/scenarios/*.scn)
    foreach(source IN LISTS scenarios)
        string(REGEX REPLACE "^.*/tests/scenarios/(.+)\\.scn$" "\\1" name ${source})
        add_test(NAME scenario/${name} COMMAND bruit-sim-program run ${source})
        set_tests_properties(scenario/${name} PROPERTIES LABELS "unit;scenario" TIMEOUT 1800
            FAIL_REGULAR_EXPRESSION "Warning:")
        if(source MATCHES "/known-gaps/")
            set_tests_properties(scenario/${name} PROPERTIES PASS_REGULAR_EXPRESSION
                "Verdict: (correctness|liveness)\\.")
        endif()
    endforeach()
endif()

# All other tests link the archives. A sanitizer objects to the modules that both shared libraries export.
if(TARGET bruit-sim-shared AND NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ)
    add_executable(test-sim-shared-library tests/rig/shared_sim.c)
    target_link_libraries(test-sim-shared-library PRIVATE bruit-sim-shared)
    # clang-tidy takes the flags of this file for its neighbours, which scripts compile.
    target_compile_definitions(test-sim-shared-library PRIVATE _GNU_SOURCE=)
    add_test(NAME sim/shared-library COMMAND test-sim-shared-library)
    set_tests_properties(sim/shared-library PROPERTIES LABELS unit TIMEOUT 300)
endif()

# The program's commands as somebody types them.
if(TARGET bruit-sim-program AND NOT BRUIT_FUZZ)
    add_test(NAME sim/commands/typed COMMAND Python3::Interpreter
        ${CMAKE_CURRENT_SOURCE_DIR}/tests/sim/commands/typed.py --bruit-sim $<TARGET_FILE:bruit-sim-program>)
    add_test(NAME sim/commands/results COMMAND Python3::Interpreter
        ${CMAKE_CURRENT_SOURCE_DIR}/tests/sim/commands/results.py --bruit-sim $<TARGET_FILE:bruit-sim-program>)
    add_test(NAME sim/commands/page COMMAND Python3::Interpreter
        ${CMAKE_CURRENT_SOURCE_DIR}/tests/sim/commands/page.py $<TARGET_FILE:bruit-sim-program>)
    set_tests_properties(sim/commands/results sim/commands/page PROPERTIES LABELS unit TIMEOUT 1800)
    set_tests_properties(sim/commands/typed PROPERTIES LABELS unit TIMEOUT 1800 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endif()

# Recorded configurations of real agents, against the program.
if(TARGET bruit AND NOT BRUIT_FUZZ)
    add_test(NAME agent/config/cases COMMAND Python3::Interpreter
        ${CMAKE_CURRENT_SOURCE_DIR}/tests/agent/config/cases.py --bruit $<TARGET_FILE:bruit>)
    set_tests_properties(agent/config/cases PROPERTIES LABELS "unit;realtime" TIMEOUT 600
        ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endif()

# The simulator is a program of its own, which `bruit sim` finds beside itself.
if(TARGET bruit AND TARGET bruit-sim-program AND NOT BRUIT_FUZZ)
    add_test(NAME cli/docs COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tools/command-docs --check
        $<TARGET_FILE:bruit>)
    set_tests_properties(cli/docs PROPERTIES LABELS unit TIMEOUT 300)
    add_test(NAME cli/examples COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tests/cli/examples.py
        $<TARGET_FILE:bruit>)
    set_tests_properties(cli/examples PROPERTIES LABELS "unit;realtime" TIMEOUT 300)
    add_test(NAME docs/scenarios COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tools/scenario-docs --check
        $<TARGET_FILE:bruit-sim-program>)
    set_tests_properties(docs/scenarios PROPERTIES LABELS unit TIMEOUT 300)
    add_test(NAME cli/random-scenarios COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tools/random-scenarios
        $<TARGET_FILE:bruit-sim-program>)
    set_tests_properties(cli/random-scenarios PROPERTIES LABELS unit TIMEOUT 300)
    add_test(NAME cli/sim COMMAND bruit sim spread --nodes 10 --trials 5 --seed 77)
    set_tests_properties(cli/sim PROPERTIES LABELS unit TIMEOUT 300 PASS_REGULAR_EXPRESSION "seed +77\n.*What it took")
endif()
if(TARGET bruit AND NOT BRUIT_FUZZ)
    add_test(NAME cli/mistyped COMMAND bruit membrs)
    set_tests_properties(cli/mistyped PROPERTIES LABELS unit TIMEOUT 60
        PASS_REGULAR_EXPRESSION "there is no command 'membrs': did you mean 'members'\\?\n")
endif()

# The commands of the manual, on three hosts, and its examples of output.
if(TARGET bruit AND NOT BRUIT_FUZZ)
    set(run_pages Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tests/docs/run_pages.py $<TARGET_FILE:bruit>)
    add_test(NAME docs/pages COMMAND ${run_pages})
    add_test(NAME docs/pages-long COMMAND ${run_pages} --long)
    add_test(NAME docs/outputs
        COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tests/docs/outputs.py $<TARGET_FILE:bruit>)
    set_tests_properties(docs/pages docs/pages-long docs/outputs PROPERTIES LABELS "unit;realtime" TIMEOUT 600)
    set_tests_properties(docs/pages-long PROPERTIES TIMEOUT 1800)
endif()

if(NOT BRUIT_FUZZ)
    foreach(table features matrix promises)
        add_test(NAME docs/${table} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/tests/docs/${table}.py)
        set_tests_properties(docs/${table} PROPERTIES LABELS unit TIMEOUT 300)
    endforeach()
endif()

# The recorded vectors, checked by the decoders that came with them.
if(EXISTS ${BRUIT_VECTORS}/decode.py AND NOT BRUIT_FUZZ)
    add_test(NAME vectors/memberlist COMMAND Python3::Interpreter decode.py --selftest
        --formulas memberlist-formulas.json --check memberlist WORKING_DIRECTORY ${BRUIT_VECTORS})
    add_test(NAME vectors/serf COMMAND Python3::Interpreter serf_decode.py check WORKING_DIRECTORY ${BRUIT_VECTORS})
    set_tests_properties(vectors/memberlist vectors/serf PROPERTIES LABELS "unit;vectors" TIMEOUT 600
        ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endif()

# A test that a file of tests/sets names has that file's name as a label.
get_directory_property(tests TESTS)
get_directory_property(quick_targets BUILDSYSTEM_TARGETS)
list(FILTER quick_targets INCLUDE REGEX "^(test-|example-|fuzz_|bruit$|bruit-sim-program$)")
add_custom_target(tests-slow) # the programs of both slow sets
add_custom_target(tests-quick) # those of the tests that are neither slow nor long
add_custom_target(tests-first)
add_custom_target(tests-long)
foreach(set first long slow slow-sanitized)
    string(REGEX MATCH "^[a-z]+" group ${set})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS tests/sets/${set})
    file(STRINGS tests/sets/${set} patterns REGEX "^[^#]")
    foreach(pattern IN LISTS patterns)
        set(names ${tests})
        list(FILTER names INCLUDE REGEX "^(${pattern})$")
        set_property(TEST ${names} APPEND PROPERTY LABELS ${set})
        list(TRANSFORM names PREPEND test-)
        list(TRANSFORM names REPLACE "^test-examples/" "example-")
        list(TRANSFORM names REPLACE "^test-determinism$" "determinism")
        list(TRANSFORM names REPLACE "/" "-")
        if(NOT set STREQUAL "first")
            list(REMOVE_ITEM quick_targets ${names})
        endif()
        foreach(target IN LISTS names)
            if(TARGET ${target})
                add_dependencies(tests-${group} ${target})
            endif()
        endforeach()
    endforeach()
endforeach()
add_dependencies(tests-quick ${quick_targets})

if(BRUIT_TESTS STREQUAL "AUTO") # built only on demand
    get_directory_property(targets BUILDSYSTEM_TARGETS)
    list(REMOVE_ITEM targets ${product_targets})
    set_target_properties(${targets} PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# Optimising pays only for the code in which tests spend their time. With sanitizers it takes four times as long as
# compiling, and then pays only for the core, the simulated world and the models.
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
    get_directory_property(targets BUILDSYSTEM_TARGETS)
    set(unoptimised "bench-|fuzz_|test-(agent|cli|driver)-|br-(agent|cli|text|uv)$")
    if(BRUIT_SANITIZE)
        string(APPEND unoptimised "|test-|br-sim-tool$")
    endif()
    list(FILTER targets INCLUDE REGEX "^(${unoptimised})")
    set_property(TARGET ${targets} APPEND PROPERTY COMPILE_OPTIONS -O0)
elseif(CMAKE_BUILD_TYPE STREQUAL "Release")
    get_directory_property(targets BUILDSYSTEM_TARGETS)
    list(FILTER targets INCLUDE REGEX "^test-")
    set_property(TARGET ${targets} APPEND PROPERTY COMPILE_OPTIONS -Og)
endif()
