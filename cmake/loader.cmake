# A part of `cmake --install`: lets programs find the shared libraries that were just installed.
#
# If the loader searches their folder, its cache is refreshed. Otherwise bruit.pc, which the other .pc files require,
# gives programs the folder as their search path. Neither step can fail an install.

# glibc's loader finds a library in the folders of ld.so.conf only through its cache. -X leaves all links alone.
function(bruit_refresh_loader folder result)
    set(${result} FALSE PARENT_SCOPE)
    find_program(ldconfig ldconfig PATHS /sbin /usr/sbin NO_CACHE)
    if(NOT ldconfig)
        return()
    endif()
    execute_process(COMMAND "${ldconfig}" -N -X -v OUTPUT_VARIABLE listing ERROR_QUIET)
    string(REGEX MATCHALL "\n/[^:\n]*" lines "\n${listing}")
    get_filename_component(folder "${folder}" REALPATH)
    foreach(line IN LISTS lines)
        string(STRIP "${line}" searched)
        get_filename_component(searched "${searched}" REALPATH)
        if(searched STREQUAL folder)
            execute_process(COMMAND "${ldconfig}" -X RESULT_VARIABLE code OUTPUT_QUIET ERROR_QUIET)
            if(code EQUAL 0)
                message(STATUS "Refreshed the loader's cache")
                set(${result} TRUE PARENT_SCOPE)
            endif()
            return()
        endif()
    endforeach()
endfunction()

# `is_native` says that the libraries were built on Linux, for the same machine.
function(bruit_tell_loader folder is_native)
    if(NOT IS_ABSOLUTE "${folder}")
        get_filename_component(folder "${CMAKE_INSTALL_PREFIX}/${folder}" ABSOLUTE)
    endif()
    if(is_native AND "$ENV{DESTDIR}" STREQUAL "")
        bruit_refresh_loader("${folder}" is_found)
    else()
        # The libraries are for another system, whose package manager refreshes the cache.
        string(REGEX MATCH "^/usr/local/lib" is_found "${folder}")
    endif()
    # Every loader searches /lib and /usr/lib. A comma or a colon would split the linker's option or the search path.
    if(is_found OR folder MATCHES "^(/usr)?/lib(32|64)?(/[^/]+-linux-[^/]+)?$" OR folder MATCHES "[,:]")
        return()
    endif()
    set(path "$ENV{DESTDIR}${folder}/pkgconfig/bruit.pc")
    file(READ "${path}" text)
    string(REPLACE [[-L${libdir} -lbruit]] [[-L${libdir} -Wl,-rpath,${libdir} -lbruit]] text "${text}")
    file(WRITE "${path}" "${text}")
    message(STATUS "Programs that are built with pkg-config will look for bruit's libraries in ${folder}")
endfunction()
