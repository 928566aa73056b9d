# shellcheck shell=sh
# The tests of `packaging/build release`, for run.sh.

test_release() {
    folder=${top:?}/build/packages/bruit-${version:?}
    (cd "$folder" && sha256sum --quiet --check SHA256SUMS) || fail "a hash is wrong"
    [ "$(find "$folder" -type f | wc -l)" = $(($(wc -l <"$folder/SHA256SUMS") + 1)) ] || fail "a file has no hash"
    for each in x86_64 aarch64; do expect_sources $each; done
    for name in "$version.tgz" "memberlist-$version.tar.gz" "go-proxy-$version.tar.gz" "lessons-$version.tar.gz"; do
        tar -tf "$folder/bruit-$name" | grep -q '^[^/]*/LICENSE$' || fail "bruit-$name has no licence"
        tar -xf "$folder/bruit-$name"
    done
    (cd "bruit-memberlist-$version" && go build ./...) || fail "the Go module does not build"
    expect_go_proxy
    [ -s bruit/Chart.yaml ] || fail "the chart has another layout than Helm's"
    [ -s "bruit-lessons-$version/engine.js" ] || fail "the lessons lack their engine"
    tar -tf "$folder/sources/bruit-$version.tar.gz" "bruit-$version/packaging/static/libraries" >/dev/null
    echo "each file has its hash, each archive its licences, and each library its source"
}

# The source archive, which has no git, gives the same tree. It cannot know that a clone had changes.
expect_go_proxy() {
    tar -xf "$folder/sources/bruit-$version.tar.gz"
    "bruit-$version/packaging/build" go-memberlist >build.log || fail "the sources do not give a Go module"
    grep -q -e -dirty- "bruit-go-proxy-$version/bruit.invalid/memberlist/@v/list" ||
        diff -r "bruit-go-proxy-$version/bruit.invalid" "bruit-$version/build/packages/go-proxy/bruit.invalid" ||
        fail "the sources give another Go module"
}

# expect_sources MACHINE: of the libraries that the CycloneDX file and the image name.
expect_sources() {
    name=bruit-$version-linux-$1
    tar -xf "$folder/$name.tar.gz"
    [ -s "$name/share/doc/bruit/lessons/engine.js" ] || fail "$name lacks the lessons"
    grep -q "$(sha256sum <"$name/bin/bruit" | cut -d' ' -f1)" "$folder/$name.cdx.json" || fail "a list of another build"
    jq -r '.components[] | select(.type == "library") | .name + " " + .version' "$folder/$name.cdx.json" >libraries
    [ "$(cut -d' ' -f1 libraries | sort)" = "$(head -qn 1 "$name"/share/doc/bruit/licenses/* |
        sed -n 's/^\([a-z0-9-]*\) [0-9][^ ]*$/\1/p' | sort)" ] || fail "the licences are not those of the list"
    tar -xOf "$folder/bruit-image-$version-$1.tar" --wildcards '*.tar' | tar -xO licenses/packages |
        awk '{ print $(NF - 1), $NF }' >>libraries
    while read -r package release; do
        [ -s "$folder/sources/${package}_${release#*:}.dsc" ] || fail "the source of $package $release is missing"
    done <libraries
}

# Takes as long as both builds of the static program.
test_reproducible() {
    git -C "$top" ls-files -z | tar -C "$top" --null -T - -c | tar -x
    # The build asks git for the commit that bruit-sim names, and for the date of the files.
    echo "gitdir: $(git -C "$top" rev-parse --absolute-git-dir)" >.git
    [ ! -d "$top/build/web" ] || install -D -t build/web "$top"/build/web/*
    for each in x86_64 aarch64; do packaging/build static $each >build.log || fail "the build has failed"; done
    for archive in build/packages/*; do cmp "$archive" "$top/$archive" || fail "another folder gives other bytes"; done
    echo "another folder gives the same archives"
}
