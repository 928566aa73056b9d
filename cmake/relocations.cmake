# Packs the relocations of the release build, which saves pages of an idle agent; included by the top CMakeLists.txt.

# Linker and loader must both know packed relocations, so a program with them is tried. A wheel goes to other hosts,
# and would demand glibc 2.36 of them.
if(NOT CMAKE_CROSSCOMPILING AND NOT SKBUILD AND (BRUIT_STANDALONE OR TARGET bruit))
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
