# Compiles the core's files of TARGET in batches, which read the headers once and so take half the time. That works
# because no two of these files share a name (tools/amalgamate --check). Tests that plant a bug with the linker's
# --wrap need each file as an object of its own.
function(bruit_compile_in_batches target)
    get_target_property(others ${target} SOURCES)
    list(FILTER others EXCLUDE REGEX "/src/(base|codec|member|link|detect|spread|module|engine|abi)/")
    set_source_files_properties(${others} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 24)
endfunction()
