# engine.wasm: the engine, the simulated world and the scenario runner for a browser. tools/web configures this project.
cmake_minimum_required(VERSION 3.21...4.4)
set(CMAKE_SYSTEM_NAME Generic)
project(bruit-web LANGUAGES C)

cmake_path(GET CMAKE_CURRENT_SOURCE_DIR PARENT_PATH root)
set(folders base codec member link detect spread module engine sim/world sim/scenario sim/web)
list(TRANSFORM folders REPLACE ".+" "${root}/src/\\0/*.c")
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folders} ${root}/src/sim/watch/message.c ${root}/src/text/word.c)
# No scenario reaches these, and some need processes or signals.
list(FILTER sources EXCLUDE REGEX "/src/sim/scenario/(swarm|shrink|report|recording/replay)")

# A page from file:// can load no file, so the engine carries the guide's page on real systems (web/src/guide.js).
set(guide ${root}/docs/simulator/real-systems.md)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${guide})
file(READ ${guide} bytes HEX)
string(REGEX REPLACE ".." "0x\\0," bytes "${bytes}")
file(CONFIGURE OUTPUT guide.c CONTENT [[
__attribute__((export_name("realSystems"))) const unsigned char *br_web_real_systems(void)
{
    static const unsigned char text[] = {@bytes@ 0};
    return text;
}
]] @ONLY)

add_executable(engine.wasm ${sources} ${CMAKE_CURRENT_BINARY_DIR}/guide.c)
include(${root}/cmake/batches.cmake)
bruit_compile_in_batches(engine.wasm)
target_include_directories(engine.wasm PRIVATE ${root}/include ${root}/src)
target_compile_definitions(engine.wasm PRIVATE _GNU_SOURCE=)
target_compile_options(engine.wasm PRIVATE -std=c2x -Os -mbulk-memory -ffp-contract=off -Wall -Wextra
    "-fmacro-prefix-map=${root}/src/=")
# With the stack first, an overflow traps instead of overwriting data.
target_link_options(engine.wasm PRIVATE -mexec-model=reactor
    LINKER:--strip-all,--stack-first,-z,stack-size=1048576,--max-memory=2147483648)

# With bulk memory, clang 14 cannot compile uses of errno, which these files have.
list(FILTER sources INCLUDE REGEX "/src/(sim/scenario|text)/")
set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS -mno-bulk-memory)
