# The native part of the Python package. pip sets BRUIT_PYTHON through pyproject.toml; a build with tests compiles only
# the bridge, which needs no Python.
file(GLOB sources CONFIGURE_DEPENDS python/native/*.c)
add_library(br-python STATIC ${sources})
target_compile_definitions(br-python PRIVATE _GNU_SOURCE=)
target_link_libraries(br-python PRIVATE bruit-flags PUBLIC br-thread br-readers br-sim br-text br-cipher)
if(NOT BRUIT_PYTHON)
    return()
endif()

find_package(Python 3.15 REQUIRED COMPONENTS Interpreter Development.Module)
set(native ${CMAKE_CURRENT_SOURCE_DIR}/python/native)
set(wrapper ${CMAKE_CURRENT_BINARY_DIR}/generated/_ffi.c)
add_custom_command(OUTPUT ${wrapper} COMMAND Python::Interpreter ${native}/generate.py ${wrapper}
    DEPENDS ${native}/generate.py ${native}/bruit.cdef ${native}/bridge.h VERBATIM)

# cffi writes the wrapper for the stable ABI, so one wheel also serves later versions of CPython.
Python_add_library(python MODULE ${wrapper})
set_target_properties(python PROPERTIES OUTPUT_NAME _ffi SUFFIX .abi3.so C_EXTENSIONS ON)
target_include_directories(python PRIVATE ${native} src)
target_link_libraries(python PRIVATE br-python br-abi)
if(NOT APPLE) # Another libbruit in the same process must not replace our functions.
    target_link_options(python PRIVATE LINKER:--exclude-libs,ALL LINKER:--gc-sections)
endif()
install(TARGETS python DESTINATION bruit COMPONENT python)

# Both programs lie in one folder, where `bruit sim` looks for bruit-sim. python/bin/bruit starts the first.
if(BRUIT_PYTHON_PROGRAMS)
    install(PROGRAMS ${BRUIT_PYTHON_PROGRAMS}/bruit ${BRUIT_PYTHON_PROGRAMS}/bruit-sim DESTINATION bruit/bin
        COMPONENT python)
else()
    set(programs bruit-sim-program)
    if(BRUIT_AGENT)
        list(APPEND programs bruit)
    endif()
    add_dependencies(python ${programs})
    install(TARGETS ${programs} DESTINATION bruit/bin COMPONENT python)
endif()
if(SKBUILD_SCRIPTS_DIR)
    install(PROGRAMS python/bin/bruit DESTINATION ${SKBUILD_SCRIPTS_DIR} COMPONENT python)
endif()
