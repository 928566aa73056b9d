# shellcheck shell=sh
# `packaging/build static`: builds the static program, and packs it with its licences.

# static_folder MACHINE: where that program and its libraries are built.
static_folder() { if [ "$1" = "$(uname -m)" ]; then echo build/static; else echo "build/static-$1"; fi; }

# fill_tarball FOLDER: in the layout of /usr/local.
fill_tarball() {
    documents=$work/bruit/documents
    install -D -t "$1/bin" "$work/bruit/bruit" "$work/bruit/bruit-sim"
    install -D -m 644 -t "$1/share/man/man1" "$documents/bruit.1"
    install -D -m 644 -t "$1/share/bash-completion/completions" "$documents/bruit"
    install -D -m 644 -t "$1/share/zsh/site-functions" "$documents/_bruit"
    install -D -m 644 -t "$1/share/fish/vendor_completions.d" "$documents/bruit.fish"
    install -D -m 644 -t "$1/lib/systemd/system" packaging/systemd/*.service packaging/systemd/*.timer
    sed -i '/^Exec/s,=/usr/,=/usr/local/,' "$1"/lib/systemd/system/*.service
    install -D -t "$1/libexec/bruit" packaging/systemd/rotate-backups
    install -D -m 644 packaging/systemd/bruit.sysusers "$1/lib/sysusers.d/bruit.conf"
    install -D -m 644 -t "$1/share/doc/bruit" CHANGELOG.md docs/operating/install.md packaging/systemd/agent.json
    copy_lessons "$1/share/doc/bruit/lessons"
    add_licenses "$1/share/doc/bruit/licenses"
    # shellcheck disable=SC2086 # a list of names
    packaging/static/components "${version:?}" "$1/bin/bruit" "$work/libraries" $libraries \
        >"$1/share/doc/bruit/bruit.cdx.json"
}

add_licenses() {
    install -D -m 644 LICENSE "$1/bruit"
    for package in $libraries; do cp "$work/libraries/licenses/$package" "$1"; done
    cp /usr/share/common-licenses/Apache-2.0 "$1"
    [ -z "$lgpl" ] || install -m 644 -t "$1" packaging/static/RELINKING /usr/share/common-licenses/LGPL-2.1 \
        /usr/share/common-licenses/LGPL-3 /usr/share/common-licenses/GPL-3
}

# zip_as_consul FOLDER ZIP: like Consul's download. Roles unpack it into /usr/local/bin, so one file has all licences.
zip_as_consul() (
    export LC_ALL=C TZ=UTC
    rm -rf "$work/zip" "$2"
    install -D "$1/bin/bruit" "$work/zip/consul"
    (cd "$1/share/doc/bruit/licenses" &&
        find . -type f ! -name bruit | sort | xargs tail -n +1 bruit) >"$work/zip/LICENSE.txt"
    cd "$work/zip" || exit
    touch -d "@$SOURCE_DATE_EPOCH" consul LICENSE.txt
    zip -qX "$2" consul LICENSE.txt
    echo "build/packages/${2##*/}"
)

build_static() {
    : "${machine:=$(uname -m)}"
    work=$(static_folder "$machine") name=bruit-$version-linux-$machine
    lgpl='gmp nettle libtasn1-6 gnutls28 libmicrohttpd'
    [ "${is_lean:?}" = OFF ] || name=bruit-lean-${name#bruit-} lgpl=''
    libraries="musl libuv1 c-ares jansson sqlite3 openssl nghttp2 curl $lgpl"
    context=$work/root
    [ "$machine" = "$(uname -m)" ] || sh tools/needs "$machine"
    # shellcheck disable=SC2086 # a list of names
    BRUIT_MACHINE=$machine packaging/static/libraries "$work/libraries" $lgpl
    cmake -S . -B "$work/bruit" -G Ninja --toolchain "$PWD/$work/libraries/toolchain.cmake" -DBRUIT_TESTS=OFF \
        -DBRUIT_SIM=ON -DBRUIT_LEAN="$is_lean"
    # Ninja sees neither a library that a user has replaced, as RELINKING says, nor a new commit for bruit-sim's banner.
    rm -f "$work/bruit/bruit" "$work/bruit/bruit-sim" "$work/bruit/generated/sim/commit.c"
    cmake --build "$work/bruit" --target bruit bruit-sim-program bruit-documents
    rm -rf "${work:?}/$name" "${context:?}"
    fill_tarball "$work/$name"
    pack "$work" "$name" "build/packages/$name.tar.gz"
    mkdir -p "$context/data" "$context/stand-in"
    install -D -t "$context/files/bin" "$work/bruit/bruit"
    cp -R "$work/$name/share/doc/bruit/licenses" "$context/files"
    cp "$work/$name/share/doc/bruit/bruit.cdx.json" "$context/files/licenses"
    echo "build/packages/$name.tar.gz"
    [ "$is_lean" = ON ] || zip_as_consul "$work/$name" "$PWD/build/packages/$name-consul.zip"
}
