# bruit: gossip for C.
#
# Every layer of src/ is a static library of its own, so that the linker refuses what tools/tidy forbids: a unit
# test of one layer is linked with that layer and the ones below it, and with nothing above. What is installed is
# made of the same objects:
#
#   libbruit          the engine: base, codec, member, detect, spread, module, engine, abi. Needs the C library only.
#   libbruit-openssl  the cipher of <bruit/cipher.h> (src/cipher), on OpenSSL's libcrypto, loaded when first asked for.
#   libbruit-uv       the drivers of <bruit/uv.h> and <bruit/thread.h> (src/driver), on libuv.
#   libbruit-sim      the simulator of <bruit/sim.h> (src/sim/world), which hosts thousands of engines.
#   bruit             the program: agent and command line.
#
# New .c files are picked up by themselves.
cmake_minimum_required(VERSION 3.21...4.4)
file(STRINGS include/bruit/version.h version REGEX "define BRUIT_VERSION_STRING")
string(REGEX MATCH "[0-9.]+" version "${version}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS include/bruit/version.h)
project(bruit VERSION ${version} LANGUAGES C
    DESCRIPTION "Gossip for C: membership, failure detection, dissemination")

# As a part of another project, bruit builds only the core by default and changes nothing of its parent.
set(BRUIT_STANDALONE ${PROJECT_IS_TOP_LEVEL})
if(MESON_PS_LOADED) # Meson's cmake module configures a subproject as the top level
    set(BRUIT_STANDALONE OFF)
endif()

# A CMake parent may link any part without asking for it. AUTO defines the part, and builds it only on demand.
function(bruit_offer option)
    if(NOT DEFINED ${option} AND (${ARGN}))
        set(${option} AUTO PARENT_SCOPE)
    elseif(NOT DEFINED ${option})
        set(${option} OFF PARENT_SCOPE) # not cached: the dependency may be installed later
    endif()
endfunction()
if(NOT PROJECT_IS_TOP_LEVEL)
    find_package(Threads QUIET)
    find_package(PkgConfig QUIET)
    if(PKG_CONFIG_FOUND)
        pkg_search_module(BRUIT_LIBUV QUIET libuv)
        pkg_search_module(BRUIT_JANSSON QUIET jansson)
    endif()
    bruit_offer(BRUIT_UV BRUIT_LIBUV_FOUND)
    bruit_offer(BRUIT_OPENSSL ON)
    bruit_offer(BRUIT_SIM Threads_FOUND)
    bruit_offer(BRUIT_AGENT BRUIT_UV AND BRUIT_JANSSON_FOUND)
endif()

if(BRUIT_PYTHON)
    include(cmake/python-programs.cmake)
endif()

option(BRUIT_UV "Build the libuv driver (libbruit-uv)" ${BRUIT_STANDALONE})
option(BRUIT_OPENSSL "Build the OpenSSL cipher (libbruit-openssl)" ${BRUIT_STANDALONE})
option(BRUIT_SIM "Build the simulator (libbruit-sim)" ${BRUIT_STANDALONE})
option(BRUIT_AGENT "Build the program bruit (needs libuv and jansson)" ${BRUIT_STANDALONE})
option(BRUIT_TESTS "Build unit tests, examples, benchmarks and fuzz targets" ${BRUIT_STANDALONE})
option(BRUIT_INSTALL "Install what is built" ${BRUIT_STANDALONE})
option(BRUIT_WERROR "Warnings are errors (for developers: a newer compiler may stop the build)" OFF)
option(BRUIT_STATIC "Link the libraries instead of loading them, for a static program" OFF)
option(BRUIT_LEAN "Leave the HTTP server, whose libraries are under the LGPL, out of a static program" OFF)
option(BRUIT_PYTHON "Build the native part of the Python package (pip sets this)" OFF)
option(BRUIT_LTO "Link-time optimisation" OFF)
option(BRUIT_FUZZ "Build fuzz/fuzz_*.c as libFuzzer targets (clang)" OFF)
set(BRUIT_SANITIZE "" CACHE STRING "Sanitizers, such as address,undefined or thread")

include(CheckPIESupported)

# Use only as much of C23 as Debian 12's compilers have, or ./demo fails there. The engine must stay valid C11.
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
check_pie_supported(LANGUAGES C)
if(BRUIT_STANDALONE)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
    if(NOT CMAKE_BUILD_TYPE)
        set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
    endif()
    set(CMAKE_C_FLAGS_RELEASE "-O2")
endif()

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
include(CheckSymbolExists)
check_symbol_exists(__i386__ "" BRUIT_I386)
if(BRUIT_I386)
    target_compile_options(bruit-flags INTERFACE -msse2 -mfpmath=sse) # the x87 unit rounds differently
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR BRUIT_SANITIZE OR BRUIT_FUZZ)
    target_compile_definitions(bruit-flags INTERFACE BRUIT_SLOW_CHECKS) # see src/base/check.h
endif()
if(BRUIT_SANITIZE)
    target_compile_options(bruit-flags INTERFACE -fsanitize=${BRUIT_SANITIZE} -fno-omit-frame-pointer
        -fno-sanitize-recover=all)
    # A report needs only the lines. With all debug information, linking the tests takes twice as long.
    target_compile_options(bruit-flags INTERFACE -g1)
    target_link_options(bruit-flags INTERFACE -fsanitize=${BRUIT_SANITIZE})
elseif(NOT BRUIT_FUZZ)
    if(APPLE)
        target_link_options(bruit-flags INTERFACE -Wl,-dead_strip)
    else()
        target_link_options(bruit-flags INTERFACE -Wl,--gc-sections -Wl,-z,relro,-z,now -Wl,--as-needed)
    endif()
    if(CMAKE_BUILD_TYPE STREQUAL "Release")
        target_compile_options(bruit-flags INTERFACE -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
        # Assertions name their file; the folder of the checkout must not change the program.
        target_compile_options(bruit-flags INTERFACE "-fmacro-prefix-map=${CMAKE_CURRENT_SOURCE_DIR}/src/=")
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
if(CMAKE_SYSTEM_NAME STREQUAL "Linux") # musl gives threads only 128 KiB of stack unless the program asks for more
    target_link_options(bruit-flags INTERFACE
        $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:LINKER:-z,stack-size=8388608>)
endif()
if(BRUIT_STATIC)
    target_compile_definitions(bruit-flags INTERFACE BRUIT_STATIC)
endif()
# With this pass, gcc 12 ends in an internal error when it optimises the kv module at link time.
set(BRUIT_LTO_OPTIONS $<$<C_COMPILER_ID:GNU>:-fno-ipa-sra>)
if(BRUIT_LTO)
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
    target_link_options(bruit-flags INTERFACE ${BRUIT_LTO_OPTIONS})
endif()

# Looks for a library with pkg-config, and says which Debian package has it when it is missing.
function(bruit_find prefix debian_package)
    find_package(PkgConfig REQUIRED)
    pkg_search_module(${prefix} IMPORTED_TARGET ${ARGN})
    if(NOT ${prefix}_FOUND)
        list(GET ARGN 0 name)
        message(FATAL_ERROR "${name} is missing: on Debian or Ubuntu, apt-get install ${debian_package}. "
            "Elsewhere, `sh tools/needs check` names the packages.")
    endif()
endfunction()

# --------------------------------------------------------------------------------------------------------- the core

set(BRUIT_CORE_LAYERS base codec member link detect spread module engine abi)
set(BRUIT_BELOW_base)
set(BRUIT_BELOW_codec base)
set(BRUIT_BELOW_member codec base)
set(BRUIT_BELOW_link member codec base)
set(BRUIT_BELOW_detect link member codec base)
set(BRUIT_BELOW_spread member codec base)
set(BRUIT_BELOW_module member codec base)
set(BRUIT_BELOW_engine detect spread module link member codec base)
set(BRUIT_BELOW_abi base)

# A static library br-NAME of the FOLDERS of src/, with their subfolders. A program's main.c is no part of it.
function(bruit_layer name)
    cmake_parse_arguments(arg "" "" "FOLDERS;LINK" ${ARGN})
    list(TRANSFORM arg_FOLDERS REPLACE ".+" "src/\\0/*.c")
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${arg_FOLDERS})
    list(FILTER sources EXCLUDE REGEX "/main\\.c$")
    add_library(br-${name} STATIC ${sources})
    if(NOT BRUIT_STANDALONE)
        set_target_properties(br-${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
    target_link_libraries(br-${name} PRIVATE bruit-flags PUBLIC ${arg_LINK})
    target_include_directories(br-${name} PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
endfunction()

include(cmake/batches.cmake)
foreach(layer IN LISTS BRUIT_CORE_LAYERS)
    list(TRANSFORM BRUIT_BELOW_${layer} PREPEND br- OUTPUT_VARIABLE below)
    bruit_layer(${layer} FOLDERS ${layer} LINK ${below})
    if(BRUIT_PYTHON)
        bruit_compile_in_batches(br-${layer})
    endif()
endforeach()
if(BRUIT_OPENSSL OR BRUIT_UV OR BRUIT_SIM OR BRUIT_AGENT)
    # Neither building nor linking needs OpenSSL: the library is loaded at run time.
    bruit_layer(cipher FOLDERS cipher LINK br-base ${CMAKE_DL_LIBS})
    if(BRUIT_STATIC)
        bruit_find(LIBCRYPTO libssl-dev libssl)
        set(BRUIT_LIBCRYPTO ${LIBCRYPTO_LDFLAGS})
        target_link_libraries(br-cipher PUBLIC ${BRUIT_LIBCRYPTO})
    endif()
endif()
if(BRUIT_SIM)
    find_package(Threads REQUIRED)
    bruit_layer(sim FOLDERS sim/world LINK br-engine ${CMAKE_THREAD_LIBS_INIT})
endif()
if(BRUIT_UV OR BRUIT_SIM OR BRUIT_AGENT)
    if(APPLE) # other systems have iconv() in the C library
        set(BRUIT_ICONV -liconv)
    endif()
    bruit_layer(text FOLDERS text LINK br-codec br-base ${BRUIT_ICONV})
    target_compile_definitions(br-text PRIVATE _GNU_SOURCE=)
endif()
if(BRUIT_UV OR BRUIT_AGENT)
    bruit_find(LIBUV libuv1-dev libuv)
    if(BRUIT_STATIC)
        bruit_find(CARES libc-ares-dev libcares)
        set(BRUIT_RESOLVER ${CARES_LDFLAGS})
    elseif(CMAKE_SYSTEM_NAME MATCHES "^(Linux|Darwin)$") # macOS and glibc before 2.34 keep res_query() there
        set(BRUIT_RESOLVER -lresolv)
    endif()
    bruit_layer(uv FOLDERS driver/uv LINK br-text br-engine PkgConfig::LIBUV ${BRUIT_RESOLVER})
    # Batched socket calls are GNU extensions. Defined as empty, as the sources themselves write it.
    target_compile_definitions(br-uv PRIVATE _GNU_SOURCE=)
    # SQLite, like OpenSSL, is loaded at run time.
    bruit_layer(disk FOLDERS driver/disk LINK br-text br-engine ${CMAKE_DL_LIBS})
    target_compile_definitions(br-disk PRIVATE _GNU_SOURCE=)
    if(BRUIT_STATIC)
        bruit_find(SQLITE libsqlite3-dev sqlite3)
        set(BRUIT_LIBSQLITE ${SQLITE_LDFLAGS})
        target_link_libraries(br-disk PUBLIC PkgConfig::SQLITE)
    endif()
    bruit_layer(readers FOLDERS driver/readers LINK br-text br-engine)
    bruit_layer(thread FOLDERS driver/thread LINK br-uv br-disk br-cipher br-abi)
    target_compile_definitions(br-thread PRIVATE _GNU_SOURCE=)
endif()

# ------------------------------------------------------------------------------------- the libraries to be installed

set(BRUIT_INSTALLED)

# Puts the layers into a library. A subproject compiles their sources there, only when the library is linked or
# installed: Meson cannot take the objects of another library.
function(bruit_fill library)
    foreach(layer IN LISTS ARGN)
        if(BRUIT_STANDALONE)
            target_sources(${library} PRIVATE $<TARGET_OBJECTS:br-${layer}>)
            continue()
        endif()
        get_target_property(sources br-${layer} SOURCES)
        target_sources(${library} PRIVATE ${sources})
        foreach(property COMPILE_DEFINITIONS COMPILE_OPTIONS INCLUDE_DIRECTORIES)
            set_property(TARGET ${library} APPEND PROPERTY ${property} $<TARGET_PROPERTY:br-${layer},${property}>)
        endforeach()
    endforeach()
    if(NOT BRUIT_STANDALONE AND NOT BRUIT_INSTALL)
        set_target_properties(${library} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
endfunction()

# NAME as a static and a shared library out of the objects of layers. The shared one exports what BRUIT_API marks
# and nothing else; `tools/symbols` compares that with the committed list.
function(bruit_library name)
    cmake_parse_arguments(arg "" "" "EXPORTS;LAYERS;LINK;SHARED_ONLY_LINK" ${ARGN})
    set(map ${CMAKE_CURRENT_BINARY_DIR}/${name}.map)
    list(JOIN arg_EXPORTS "; " exports)
    set(nodes "BRUIT_0 { global: ${exports}; local: *; };\n")
    if(name STREQUAL "bruit") # for the other libraries of the same release; the loader refuses any other
        string(APPEND nodes "BRUIT_PRIVATE_${PROJECT_VERSION} { global: br_native_*; };\n")
    endif()
    file(CONFIGURE OUTPUT ${map} CONTENT "${nodes}")
    add_library(${name}-static STATIC)
    add_library(${name}-shared SHARED)
    add_library(bruit::${name} ALIAS ${name}-shared) # the same names as from find_package()
    foreach(kind static shared)
        add_library(bruit::${name}-${kind} ALIAS ${name}-${kind})
        bruit_fill(${name}-${kind} ${arg_LAYERS})
        set_target_properties(${name}-${kind} PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME ${name})
        target_include_directories(${name}-${kind} PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
    endforeach()
    set_target_properties(${name}-shared PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0 LINK_DEPENDS ${map})
    if(NOT APPLE)
        target_link_options(${name}-shared PRIVATE -Wl,--version-script=${map})
    endif()
    if(CMAKE_SYSTEM_NAME STREQUAL "Linux") # the library calls its own functions directly, not through the PLT
        target_link_options(${name}-shared PRIVATE -Wl,-Bsymbolic-functions)
    endif()
    if(NOT APPLE AND NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ) # the symbols of a sanitizer come with the program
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
    bruit_library(bruit-openssl EXPORTS "bruit_cipher_*" "bruit_entropy_*" "bruit_tls_openssl*" LAYERS cipher
        LINK bruit ${CMAKE_DL_LIBS} ${BRUIT_LIBCRYPTO} SHARED_ONLY_LINK br-base)
endif()
if(BRUIT_UV OR BRUIT_AGENT)
    # The cipher comes along for the TLS of <bruit/thread.h>, so that no program has to link another library.
    bruit_library(bruit-uv EXPORTS "bruit_uv_*" "bruit_thread_*" LAYERS uv thread disk text cipher
        LINK bruit PkgConfig::LIBUV ${BRUIT_RESOLVER} ${BRUIT_ICONV} ${CMAKE_DL_LIBS} ${BRUIT_LIBSQLITE}
        ${BRUIT_LIBCRYPTO} SHARED_ONLY_LINK br-abi br-codec br-base)
    target_link_libraries(bruit-uv-shared INTERFACE PkgConfig::LIBUV) # the program passes a loop
endif()

if(BRUIT_SIM)
    # It makes engines that share what is equal in all, for which libbruit.so has no function: they come along.
    # So do some modules. The address of a module is its identity, so these are exported, and the loader picks one copy.
    bruit_library(bruit-sim EXPORTS "bruit_sim_*" "bruit_*_module" LAYERS sim LINK bruit ${CMAKE_THREAD_LIBS_INIT}
        SHARED_ONLY_LINK br-abi br-engine)
    # Programs that host thousands of engines are worth optimising as a whole: they do a third more a second. The same
    # sources once more, as objects to be linked into them; nothing where the compiler cannot, or in a debug build.
    if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT BRUIT_LTO AND NOT BRUIT_SANITIZE AND NOT BRUIT_FUZZ
        AND NOT BRUIT_PYTHON)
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
        add_library(br-sim-objects OBJECT EXCLUDE_FROM_ALL ${sources})
        target_link_libraries(br-sim-objects PRIVATE bruit-flags)
        target_include_directories(br-sim-objects PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/include)
        set_target_properties(br-sim-objects PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
        bruit_compile_in_batches(br-sim-objects)
        target_sources(br-sim-whole INTERFACE $<TARGET_OBJECTS:br-sim-objects>)
        target_link_options(br-sim-whole INTERFACE ${BRUIT_LTO_OPTIONS})
    endif()
    include(cmake/sim-program.cmake)
endif()

# ------------------------------------------------------------------------------------------------------ the program

if(BRUIT_AGENT)
    bruit_find(JANSSON libjansson-dev jansson)
    bruit_layer(agent FOLDERS agent LINK br-text br-uv br-disk br-readers br-engine br-cipher PkgConfig::JANSSON)
    bruit_layer(cli FOLDERS cli LINK br-agent)
    if(BRUIT_STATIC)
        bruit_find(CURL libcurl4-openssl-dev libcurl)
        target_link_libraries(br-agent PUBLIC PkgConfig::CURL)
        if(BRUIT_LEAN)
            target_compile_definitions(br-agent PUBLIC BRUIT_LEAN)
        else()
            bruit_find(MHD libmicrohttpd-dev libmicrohttpd)
            target_link_libraries(br-agent PUBLIC PkgConfig::MHD)
        endif()
    endif()
    add_executable(bruit src/cli/main.c)
    target_link_libraries(bruit PRIVATE bruit-flags br-cli)
    if(BRUIT_STATIC) # see src/cli/getaddrinfo.c
        target_link_options(bruit PRIVATE -Wl,--wrap=getaddrinfo,--wrap=freeaddrinfo)
    endif()
    foreach(target br-agent br-cli bruit)
        target_compile_definitions(${target} PRIVATE _GNU_SOURCE= BRUIT_VERSION="${PROJECT_VERSION}")
    endforeach()
    # The page is part of the program.
    file(GLOB page CONFIGURE_DEPENDS src/agent/page/*)
    set(page_table ${CMAKE_CURRENT_BINARY_DIR}/generated/page_files.inc)
    add_custom_command(OUTPUT ${page_table} DEPENDS ${page} cmake/embed.cmake VERBATIM
        COMMAND ${CMAKE_COMMAND} -D FOLDER=${CMAKE_CURRENT_SOURCE_DIR}/src/agent/page -D OUTPUT=${page_table}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/cmake/embed.cmake)
    target_sources(br-agent PRIVATE ${page_table})
endif()

if(CMAKE_BUILD_TYPE STREQUAL "Release")
    include(cmake/relocations.cmake)
endif()

if(BRUIT_PYTHON OR (BRUIT_TESTS AND BRUIT_UV AND BRUIT_SIM))
    include(cmake/python.cmake)
endif()

if(BRUIT_INSTALL)
    include(cmake/install.cmake)
else()
    if(BRUIT_AGENT STREQUAL "AUTO")
        set_target_properties(bruit PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
    if(BRUIT_SIM STREQUAL "AUTO")
        set_target_properties(bruit-sim-program PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
endif()

# ------------------------------------------------------------------------- tests, fuzz targets, examples, benchmarks

if(BRUIT_TESTS)
    enable_testing()
    include(cmake/tests.cmake)
endif()
