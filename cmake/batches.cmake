# Compiles the core's files of TARGET in batches, which read the headers once and so take half the time. That works
# because no two of these files share a name (tools/amalgamate --check). Tests that plant a bug with the linker's
# --wrap need bruit_compile_apart() too.
function(bruit_compile_in_batches target)
    get_target_property(others ${target} SOURCES)
    list(FILTER others EXCLUDE REGEX "/src/(base|codec|member|link|detect|spread|module|engine|abi)/")
    set_source_files_properties(${others} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 24)
endfunction()

# Keeps each file of TARGET that defines one of the FUNCTIONS out of the batches, so that --wrap sees the calls to it.
function(bruit_compile_apart target)
    list(TRANSFORM ARGN REPLACE "^br_native_" "bruit_" OUTPUT_VARIABLE functions) # see src/abi/br_native.h
    list(REMOVE_DUPLICATES functions)
    list(JOIN functions "|" functions)
    get_target_property(sources ${target} SOURCES)
    foreach(source IN LISTS sources)
        file(STRINGS ${source} definitions REGEX "^([a-zA-Z][^(]*[ *])?(${functions})\\(")
        if(definitions)
            set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
        endif()
    endforeach()
endfunction()
