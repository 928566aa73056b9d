# shellcheck shell=sh
# `packaging/build release`: builds all that a user can download, and gathers it in build/packages/bruit-VERSION.

# add_folder SOURCE NAME ARCHIVE
add_folder() {
    rm -rf "build/gathered/$2"
    mkdir -p build/gathered
    cp -R "$1" "build/gathered/$2"
    cp LICENSE "build/gathered/$2"
    pack build/gathered "$2" "$folder/$3"
}

# Only what git tracks: a clone may also hold keys, as from `bruit init`.
# git archive writes the commit into cmake/commit.cmake. Without it, these sources would give another Go module.
add_own_sources() {
    git archive HEAD cmake/commit.cmake | tar -x -C build/gathered
    git ls-files -z ':!cmake/commit.cmake' | tar --transform="s,^,bruit-${version:?}/,S" --owner=0 --group=0 \
        --numeric-owner --mode=go=rX --mtime="@$SOURCE_DATE_EPOCH" -czf "$folder/sources/bruit-$version.tar.gz" \
        --null -T - -C build/gathered cmake/commit.cmake
}

# The GPL and the LGPL ask this of whoever passes an image on.
add_sources_of_images() (
    prefix=$PWD/build/images
    # shellcheck source=packaging/apt.sh
    . packaging/apt.sh
    update_private_apt deb-src
    sources=$(awk '{ print $(NF - 1) "=" $NF }' "$prefix"/*/*/files/licenses/packages | sort -u)
    cd "$folder/sources" || exit
    echo "==== Fetching the sources of the images"
    for source in $sources; do
        private_apt source --only-source --download-only "$source" >/dev/null ||
            { echo "Your mirror lacks the source $source, which must go with the images. Try later." && exit 1; }
    done
)

add_programs() {
    for each in x86_64 aarch64; do
        name=bruit-$version-linux-$each work=$(static_folder $each)
        cp "build/packages/$name.tar.gz" "build/packages/$name-consul.zip" \
            "build/packages/bruit-image-$version-$each.tar" \
            "build/packages/bruit-consul-image-$version-$each.tar" "$folder"
        cp "$work/$name/share/doc/bruit/bruit.cdx.json" "$folder/$name.cdx.json"
        cp "$work"/libraries/sources/*/* "$folder/sources"
    done
    cp build/debian/*.deb build/packages/bruit-"$version"-*manylinux*.whl "$folder"
}

build_each() {
    for step in "$@"; do
        echo "==== packaging/build $step"
        packaging/build "$step"
    done
}

build_release() {
    git ls-files --error-unmatch packaging/build >/dev/null 2>&1 ||
        { echo "A release includes bruit's sources, so it needs a clone of git, and this is none." && exit 1; }
    done_folder=build/packages/bruit-$version folder=build/gathered/release
    rm -rf "$done_folder" build/gathered
    mkdir -p $folder/sources
    sh tools/web
    build_each go-memberlist images # and with them the static programs
    add_sources_of_images
    build_each wheel debian
    add_programs
    add_folder packaging/chart bruit "bruit-$version.tgz" # Helm's names
    add_folder build/packages/go-memberlist "bruit-memberlist-$version" "bruit-memberlist-$version.tar.gz"
    add_to_go_proxy build/gathered/go-proxy # not the tree in build/packages, which also has earlier builds
    add_folder build/gathered/go-proxy "bruit-go-proxy-$version" "bruit-go-proxy-$version.tar.gz"
    add_folder build/web "bruit-lessons-$version" "bruit-lessons-$version.tar.gz"
    add_own_sources
    (cd $folder && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs sha256sum) >build/gathered/SHA256SUMS
    mv build/gathered/SHA256SUMS $folder
    mv $folder "$done_folder"
    echo "$done_folder"
}
