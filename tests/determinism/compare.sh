#!/bin/sh
# Builds the program that prints the trace hashes in several ways, and compares what they print.
#
#   compare.sh compilers               gcc and clang, each with -O0 and -O3
#   compare.sh PROCESSOR DEBIAN_NAME   an emulated processor, such as `i686 i386`, against build/dev/determinism
set -eu
cd "$(dirname "$0")/../.."

# configure FOLDER COMPILER FLAGS [CMAKE_OPTION...]
configure() {
    folder=$1 compiler=$2 flags=$3
    shift 3
    cmake -S . -B "$folder" -G Ninja -DCMAKE_C_COMPILER="$compiler" -DCMAKE_C_FLAGS="$flags" -DCMAKE_BUILD_TYPE=None \
        -DBRUIT_AGENT=OFF -DBRUIT_UV=OFF -DBRUIT_WERROR=ON "$@"
}

if [ "$1" = compilers ]; then
    for way in gcc-O0 gcc-O3 clang-O0 clang-O3; do
        configure build/determinism-$way "${way%-*}" "-${way#*-}"
        cmake --build "$folder" --target determinism
        "$folder/determinism" >"$folder/hashes"
        [ -s "$folder/hashes" ] || { echo "it printed nothing"; exit 1; }
        diff build/determinism-gcc-O0/hashes "$folder/hashes"
    done
    exit
fi

if ! { command -v "$1-linux-gnu-gcc" && command -v "qemu-$2" && [ -e "/usr/$1-linux-gnu/include/stdio.h" ]; }; then
    echo "needs gcc-$1-linux-gnu, libc6-dev-$2-cross and qemu-user"
    case ${CI:-} in '' | false | 0) exit 77 ;; *) exit 1 ;; esac
fi
configure "build/determinism-$1" "$1-linux-gnu-gcc" -O1 -DCMAKE_SYSTEM_NAME=Linux -DBRUIT_TESTS=OFF
cmake --build "$folder" --target br-sim br-cipher
cd "$folder"
$compiler -std=c2x -O1 -static -D_GNU_SOURCE= -I../../include -I../../src -I../../tests -o determinism \
    ../../tests/determinism/*.c ../../tests/support/world.c ../../tests/support/memory.c \
    ../../tests/support/mirror.c ../../tests/support/rehearsal.c libbr-sim.a libbr-engine.a libbr-detect.a \
    libbr-spread.a libbr-module.a libbr-link.a libbr-member.a libbr-codec.a libbr-cipher.a libbr-base.a
# The story is shorter, and does without the cipher, whose library is not there.
../dev/determinism compressed "heartbeats and state" >expected
"qemu-$2" ./determinism compressed "heartbeats and state" >hashes
diff expected hashes
