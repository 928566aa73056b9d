# Decides whether the wheel's build compiles the program bruit. The library alone needs only libuv, so a machine without
# the agent's headers still gets a package; its command then says what to install.
set(BRUIT_PYTHON_PROGRAMS "$ENV{BRUIT_PYTHON_PROGRAMS}" CACHE PATH
    "A folder with bruit and bruit-sim of the same sources, which the wheel takes instead of compiling them")
if(NOT DEFINED BRUIT_AGENT)
    include(CheckIncludeFiles)
    check_include_files("jansson.h;curl/curl.h" BRUIT_HAS_AGENT_HEADERS)
    if(BRUIT_PYTHON_PROGRAMS OR NOT BRUIT_HAS_AGENT_HEADERS)
        set(BRUIT_AGENT OFF)
    endif()
endif()
