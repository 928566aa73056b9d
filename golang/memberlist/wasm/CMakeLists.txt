# engine.wasm: the engine without its modules. `packaging/build go-memberlist` translates it to Go.
cmake_minimum_required(VERSION 3.21...4.4)
set(CMAKE_SYSTEM_NAME Generic)
set(CMAKE_C_COMPILER_TARGET wasm32-wasi)
project(bruit-memberlist LANGUAGES C)

file(REAL_PATH ../../.. root)
set(folders base codec member link detect spread engine)
list(TRANSFORM folders REPLACE ".+" "${root}/src/\\0/*.c")
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folders})
# glue.c ends failed assertions itself, and the other two name the modules.
list(FILTER sources EXCLUDE REGEX "/src/(base/check|engine/standard|engine/verify/walk).c")

set(exports tick recv_datagram send_failed stream_accepted stream_opened recv_stream stream_sent stream_closed
    set_meta stop key_add key_use key_remove sync_resume host_input host_ping strerror)
list(TRANSFORM exports PREPEND LINKER:--export=bruit_)

add_executable(engine.wasm glue.c ${sources})
include(${root}/cmake/batches.cmake)
bruit_compile_in_batches(engine.wasm)
target_include_directories(engine.wasm PRIVATE ${root}/include ${root}/src)
target_compile_definitions(engine.wasm PRIVATE _GNU_SOURCE= BRUIT_NATIVE)
target_compile_options(engine.wasm PRIVATE -std=c2x -Os -mbulk-memory -msign-ext -mnontrapping-fptoint
    -ffp-contract=off -Wall -Wextra "-fmacro-prefix-map=${root}/=")
# With the stack first, an overflow panics instead of overwriting data. Go's compiler names a function that Go lacks.
target_link_options(engine.wasm PRIVATE -mexec-model=reactor ${exports}
    LINKER:--export=start,--export=join,--export=look,--export=pull,--export=pack,--export=frame,--export=count
    LINKER:--export=limit_sources,--export=refusal,--export=malloc,--export=release
    LINKER:--import-undefined,--stack-first,-z,stack-size=262144,--max-memory=2147418112)
