# Keeps the release build small; included by the top CMakeLists.txt. docs/reference/performance.md has the figures.

# These files of the core handle requests, timers and rare messages. Each has less than 1 % of the instructions of
# bench/library.c. The simulator's own copy stays optimised for speed.
set(cold
    abi/aggregate abi/coord abi/event abi/kv abi/query abi/status abi/wire
    base/error base/pattern base/text base/trace base/unicode
    codec/aggregate codec/dissect codec/drop codec/keyring codec/service
    engine/config engine/document engine/engine engine/misuse engine/shared engine/stream engine/stream_message
    engine/verify engine/veto engine/heartbeat/api engine/heartbeat/exchange
    module/aggregate/* module/owner/module module/service/*
    module/kv/actors module/kv/expiry module/kv/health module/kv/disk/load module/kv/disk/outage module/kv/store/check
    module/serf/conflict module/serf/keys module/serf/query/*
    module/serf/status/api module/serf/status/module module/serf/status/verify)
list(TRANSFORM cold REPLACE ".+" "src/\\0.c")
file(GLOB cold ${cold})
set_property(SOURCE ${cold} APPEND PROPERTY COMPILE_OPTIONS
    $<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:NAME>,br-sim-objects>>:-Os>)

# Linker and loader must both know packed relocations, so a program with them is tried.
if(NOT CMAKE_CROSSCOMPILING AND (BRUIT_STANDALONE OR TARGET bruit))
    include(CheckCSourceRuns)
    set(CMAKE_REQUIRED_LINK_OPTIONS -pie -Wl,--fatal-warnings,-z,pack-relative-relocs)
    check_c_source_runs("int n, *p = &n; int main(void) { return p != &n; }" BRUIT_PACKS_RELOCATIONS)
    unset(CMAKE_REQUIRED_LINK_OPTIONS)
    foreach(target bruit bruit-shared)
        if(BRUIT_PACKS_RELOCATIONS AND TARGET ${target})
            target_link_options(${target} PRIVATE LINKER:-z,pack-relative-relocs)
        endif()
    endforeach()
endif()
