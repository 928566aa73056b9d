# bruit: gossip for C.
#
# Every layer of src/ is a static library of its own, so that the linker refuses what tools/tidy forbids: a unit
# test of one layer is linked with that layer and the ones below it, and with nothing above. What is installed is
# made of the same objects:
#
#   libbruit          the engine: base, codec, member, detect, spread, module, engine, abi. Needs the C library only.
#   libbruit-openssl  the cipher of <bruit/cipher.h> (src/cipher), on OpenSSL's libcrypto, loaded when first asked for.
#   libbruit-uv       the driver of <bruit/uv.h> (src/driver/uv), on libuv.
#   libbruit-sim      the simulator of <bruit/sim.h> (src/sim/world), which hosts thousands of engines.
#   bruit             the program: agent and command line.
#
# New .c files are picked up by themselves.
cmake_minimum_required(VERSION 3.21)
file(STRINGS include/bruit/version.h version REGEX "define BRUIT_VERSION_STRING")
string(REGEX MATCH "[0-9.]+" version "${version}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS include/bruit/version.h)
project(bruit VERSION ${version} LANGUAGES C
    DESCRIPTION "Gossip for C: membership, failure detection, dissemination")

option(BRUIT_UV "Build the libuv driver (libbruit-uv)" ON)
option(BRUIT_OPENSSL "Build the OpenSSL cipher (libbruit-openssl)" ON)
option(BRUIT_SIM "Build the simulator (libbruit-sim)" ON)
option(BRUIT_AGENT "Build the program bruit (needs libuv and jansson)" ON)
option(BRUIT_TESTS "Build unit tests, examples, benchmarks and fuzz targets" ${PROJECT_IS_TOP_LEVEL})
option(BRUIT_WERROR "Warnings are errors" ${PROJECT_IS_TOP_LEVEL})
option(BRUIT_LTO "Link-time optimisation" OFF)
option(BRUIT_FUZZ "Build fuzz/fuzz_*.c as libFuzzer targets (clang)" OFF)
set(BRUIT_SANITIZE "" CACHE STRING "Sanitizers, such as address,undefined or thread")

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(CheckPIESupported)
find_package(PkgConfig REQUIRED)

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
check_pie_supported(LANGUAGES C)
if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
set(CMAKE_C_FLAGS_DEBUG "-Og -g")
set(CMAKE_C_FLAGS_RELEASE "-O2 -g0")

# ---------------------------------------------------------------------------------------------- flags for all of it

add_library(bruit-flags INTERFACE)
target_include_directories(bruit-flags INTERFACE ${CMAKE_CURRENT_SOURCE_DIR}/src ${CMAKE_CURRENT_BINARY_DIR}/generated)
# No contracted floating point anywhere: a fused multiply-add rounds once where two instructions round twice, and
# the trace hash would differ from one compiler to the next.
target_compile_options(bruit-flags INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla
    $<$<BOOL:${BRUIT_WERROR}>:-Werror>
    -ffp-contract=off -fno-common -ffunction-sections -fdata-sections)
if(CMAKE_SIZEOF_VOID_P EQUAL 4) # or stat() and readdir() fail for large inode numbers and files
    target_compile_definitions(bruit-flags INTERFACE _FILE_OFFSET_BITS=64)
endif()
if(BRUIT_SANITIZE)
    target_compile_options(bruit-flags INTERFACE -fsanitize=${BRUIT_SANITIZE} -fno-omit-frame-pointer
        -fno-sanitize-recover=all)
    target_link_options(bruit-flags INTERFACE -fsanitize=${BRUIT_SANITIZE})
elseif(NOT BRUIT_FUZZ)
    target_link_options(bruit-flags INTERFACE -Wl,--gc-sections -Wl,-z,relro,-z,now -Wl,--as-needed)
    if(CMAKE_BUILD_TYPE STREQUAL "Release")
        target_compile_options(bruit-flags INTERFACE -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
    endif()
endif()
if(BRUIT_FUZZ)
    if(NOT CMAKE_C_COMPILER_ID MATCHES "Clang")
        message(FATAL_ERROR "BRUIT_FUZZ needs clang: configure with -DCMAKE_C_COMPILER=clang, or use the preset fuzz")
    endif()
    target_compile_options(bruit-flags INTERFACE -fsanitize=fuzzer-no-link,address,undefined -fno-omit-frame-pointer
        -fno-sanitize-recover=all)
    target_link_options(bruit-flags INTERFACE -fsanitize=address,undefined)
endif()
if(BRUIT_LTO)
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()

# Looks for a library with pkg-config, and says which Debian package has it when it is missing.
function(bruit_find prefix debian_package)
    pkg_search_module(${prefix} IMPORTED_TARGET ${ARGN})
    if(NOT ${prefix}_FOUND)
        list(GET ARGN 0 name)
        message(FATAL_ERROR "${name} is missing: on Debian or Ubuntu, apt-get install ${debian_package}")
    endif()
endfunction()

# --------------------------------------------------------------------------------------------------------- the core

set(BRUIT_CORE_LAYERS base codec member detect spread module engine abi)
set(BRUIT_BELOW_base)
set(BRUIT_BELOW_codec base)
set(BRUIT_BELOW_member codec base)
set(BRUIT_BELOW_detect member codec base)
set(BRUIT_BELOW_spread member codec base)
set(BRUIT_BELOW_module member codec base)
set(BRUIT_BELOW_engine detect spread module member codec base)
set(BRUIT_BELOW_abi engine)

# A static library br-NAME of the FOLDERS of src/, with their subfolders. A program's main.c is no part of it.
function(bruit_layer name)
    cmake_parse_arguments(arg "" "" "FOLDERS;LINK" ${ARGN})
    list(TRANSFORM arg_FOLDERS REPLACE ".+" "src/\\0/*.c")
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${arg_FOLDERS})
    list(FILTER sources EXCLUDE REGEX "/main\\.c$")
    add_library(br-${name} STATIC ${sources})
    target_link_libraries(br-${name} PRIVATE bruit-flags PUBLIC ${arg_LINK})
    target_include_directories(br-${name} PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
endfunction()

foreach(layer IN LISTS BRUIT_CORE_LAYERS)
    list(TRANSFORM BRUIT_BELOW_${layer} PREPEND br- OUTPUT_VARIABLE below)
    bruit_layer(${layer} FOLDERS ${layer} LINK ${below})
endforeach()
if(BRUIT_OPENSSL)
    # Neither building nor linking needs OpenSSL: the library is loaded at run time.
    bruit_layer(cipher FOLDERS cipher LINK br-base ${CMAKE_DL_LIBS})
endif()
if(BRUIT_SIM)
    find_package(Threads REQUIRED)
    bruit_layer(sim FOLDERS sim/world LINK br-engine ${CMAKE_THREAD_LIBS_INIT})
endif()
if(BRUIT_UV OR BRUIT_AGENT)
    bruit_find(LIBUV libuv1-dev libuv)
    bruit_layer(uv FOLDERS driver/uv LINK br-engine PkgConfig::LIBUV)
    # Batched socket calls are GNU extensions. Defined as empty, as the sources themselves write it.
    target_compile_definitions(br-uv PRIVATE _GNU_SOURCE=)
endif()
if(BRUIT_SIM OR BRUIT_AGENT)
    bruit_layer(text FOLDERS text LINK br-codec br-base)
    target_compile_definitions(br-text PRIVATE _GNU_SOURCE=)
endif()

# ------------------------------------------------------------------------------------- the libraries to be installed

set(BRUIT_INSTALLED)

# NAME as a static and a shared library out of the objects of layers. The shared one exports what BRUIT_API marks
# and nothing else; `tools/symbols` compares that with the committed list.
function(bruit_library name)
    cmake_parse_arguments(arg "" "" "EXPORTS;LAYERS;LINK;SHARED_ONLY_LINK" ${ARGN})
    list(TRANSFORM arg_LAYERS REPLACE ".+" "$<TARGET_OBJECTS:br-\\0>" OUTPUT_VARIABLE objects)
    set(map ${CMAKE_CURRENT_BINARY_DIR}/${name}.map)
    list(JOIN arg_EXPORTS "; " exports)
    set(nodes "BRUIT_0 { global: ${exports}; local: *; };\n")
    if(name STREQUAL "bruit") # for the other libraries of the same release; the loader refuses any other
        string(APPEND nodes "BRUIT_PRIVATE_${PROJECT_VERSION} { global: br_native_*; };\n")
    endif()
    file(CONFIGURE OUTPUT ${map} CONTENT "${nodes}")
    add_library(${name}-static STATIC ${objects})
    add_library(${name}-shared SHARED ${objects})
    foreach(kind static shared)
        set_target_properties(${name}-${kind} PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME ${name})
        target_include_directories(${name}-${kind} PUBLIC
            $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    endforeach()
    set_target_properties(${name}-shared PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0 LINK_DEPENDS ${map})
    target_link_options(${name}-shared PRIVATE -Wl,--version-script=${map})
    if(NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ) # whose symbols come with the program
        target_link_options(${name}-shared PRIVATE -Wl,-z,defs)
    endif()
    target_link_libraries(${name}-shared PRIVATE $<BUILD_INTERFACE:bruit-flags>)
    foreach(dependency IN LISTS arg_LINK)
        if(TARGET ${dependency}-static)
            target_link_libraries(${name}-static PUBLIC ${dependency}-static)
            target_link_libraries(${name}-shared PUBLIC ${dependency}-shared)
        else()
            target_link_libraries(${name}-static PUBLIC ${dependency})
            target_link_libraries(${name}-shared PRIVATE ${dependency})
        endif()
    endforeach()
    # Helpers of the lower layers that libbruit.so keeps to itself: the archive gives what is used of them.
    foreach(dependency IN LISTS arg_SHARED_ONLY_LINK)
        target_link_libraries(${name}-shared PRIVATE $<BUILD_INTERFACE:${dependency}>)
    endforeach()
    set(BRUIT_INSTALLED ${BRUIT_INSTALLED} ${name} PARENT_SCOPE)
endfunction()

bruit_library(bruit EXPORTS "bruit_*" LAYERS ${BRUIT_CORE_LAYERS})
if(BRUIT_OPENSSL)
    bruit_library(bruit-openssl EXPORTS "bruit_cipher_*" "bruit_entropy_*" LAYERS cipher LINK bruit ${CMAKE_DL_LIBS}
        SHARED_ONLY_LINK br-base)
endif()
if(BRUIT_UV OR BRUIT_AGENT)
    bruit_library(bruit-uv EXPORTS "bruit_uv_*" LAYERS uv LINK bruit PkgConfig::LIBUV
        SHARED_ONLY_LINK br-abi br-codec br-base)
endif()

if(BRUIT_SIM)
    # It makes engines that share what is equal in all, for which libbruit.so has no function: they come along.
    bruit_library(bruit-sim EXPORTS "bruit_sim_*" LAYERS sim LINK bruit ${CMAKE_THREAD_LIBS_INIT}
        SHARED_ONLY_LINK br-abi br-engine)
    # Programs that host thousands of engines are worth optimising as a whole: they do a third more a second. The same
    # sources once more, as objects to be linked into them; nothing where the compiler cannot, or in a debug build.
    if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT BRUIT_LTO AND NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ)
        include(CheckIPOSupported)
        check_ipo_supported(RESULT BRUIT_SIM_WHOLE OUTPUT ignored LANGUAGES C)
    endif()
    add_library(br-sim-whole INTERFACE)
    if(BRUIT_SIM_WHOLE)
        set(sources)
        foreach(layer IN LISTS BRUIT_CORE_LAYERS ITEMS sim)
            get_target_property(more br-${layer} SOURCES)
            list(APPEND sources ${more})
        endforeach()
        add_library(br-sim-objects OBJECT ${sources})
        target_link_libraries(br-sim-objects PRIVATE bruit-flags)
        target_include_directories(br-sim-objects PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
        set_target_properties(br-sim-objects PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
        target_sources(br-sim-whole INTERFACE $<TARGET_OBJECTS:br-sim-objects>)
    endif()
    include(cmake/sim-program.cmake)
endif()

# ------------------------------------------------------------------------------------------------------ the program

if(BRUIT_AGENT)
    bruit_find(JANSSON libjansson-dev jansson)
    bruit_layer(agent FOLDERS agent LINK br-text br-uv br-engine br-cipher PkgConfig::JANSSON)
    bruit_layer(cli FOLDERS cli LINK br-agent)
    add_executable(bruit src/cli/main.c)
    target_link_libraries(bruit PRIVATE bruit-flags br-cli)
    target_link_options(bruit PRIVATE $<$<CONFIG:Release>:-s>)
    foreach(target br-agent br-cli bruit)
        target_compile_definitions(${target} PRIVATE _GNU_SOURCE= BRUIT_VERSION="${PROJECT_VERSION}")
    endforeach()
endif()

# The manual page and the completions are printed by the program itself, from its tables. Not where it may not run:
# another machine's program, and a sanitizer's that does not know this kernel.
if(TARGET bruit AND NOT CMAKE_CROSSCOMPILING AND NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ)
    set(outputs)
    set(documents "man:bruit.1:${CMAKE_INSTALL_MANDIR}/man1"
        "completion bash:bruit:${CMAKE_INSTALL_DATADIR}/bash-completion/completions"
        "completion zsh:_bruit:${CMAKE_INSTALL_DATADIR}/zsh/site-functions"
        "completion fish:bruit.fish:${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d")
    foreach(document IN LISTS documents)
        string(REPLACE ":" ";" document ${document})
        list(GET document 0 words)
        list(GET document 1 name)
        list(GET document 2 folder)
        separate_arguments(words)
        set(output ${CMAKE_CURRENT_BINARY_DIR}/documents/${name})
        add_custom_command(OUTPUT ${output} COMMAND bruit ${words} > ${output} DEPENDS bruit VERBATIM)
        list(APPEND outputs ${output})
        install(FILES ${output} DESTINATION ${folder})
    endforeach()
    file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/documents)
    add_custom_target(bruit-documents ALL DEPENDS ${outputs})
endif()

# ---------------------------------------------------------------------------------------------------------- install

# Found by the .pc file from where it lies, so that `cmake --install --prefix` may put it anywhere.
set(BRUIT_PC_PREFIX ${CMAKE_INSTALL_PREFIX})
if(NOT IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
    file(RELATIVE_PATH up "/p/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/p")
    string(REGEX REPLACE "/$" "" BRUIT_PC_PREFIX "\${pcfiledir}/${up}")
endif()
foreach(name IN LISTS BRUIT_INSTALLED)
    install(TARGETS ${name}-static ${name}-shared EXPORT bruit-targets
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
    set(BRUIT_PC_INCLUDE "\${prefix}/${CMAKE_INSTALL_INCLUDEDIR}")
    configure_file(cmake/${name}.pc.in ${CMAKE_CURRENT_BINARY_DIR}/${name}.pc @ONLY)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endforeach()
install(DIRECTORY include/bruit DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN "*.h")
if(TARGET bruit)
    install(TARGETS bruit RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
if(BRUIT_INSTALLED)
    configure_package_config_file(cmake/bruit-config.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/bruit-config.cmake
        INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/bruit)
    write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/bruit-config-version.cmake
        COMPATIBILITY SameMajorVersion)
    install(EXPORT bruit-targets NAMESPACE bruit:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/bruit)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/bruit-config.cmake
        ${CMAKE_CURRENT_BINARY_DIR}/bruit-config-version.cmake DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/bruit)
endif()

# ------------------------------------------------------------------------- tests, fuzz targets, examples, benchmarks

if(BRUIT_TESTS)
    enable_testing()
    include(cmake/tests.cmake)
endif()
