#!/usr/bin/env bash
# Builds all release files into a directory. See "Making a release" in deploy/README.md.
set -euo pipefail
umask 022
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

usage() {
    cat <<'END'
usage: bash deploy/release.sh [OPTION]... DIR

Writes the release files for amd64 and arm64 into DIR, which must be new or empty. Runs on Debian 12 (amd64).

  --amd64-only       leave out arm64, which needs a cross compiler
  --werror           treat compiler warnings as errors
  --go-module PATH   also package the Go library as the module PATH, such as example.com/team/coordd
  --repository URL   name the repository in the npm packages, such as https://github.com/team/coordd
  --h2o-files DIR    take the source files of h2o from DIR instead of downloading them, and those of LMDB if it has them
  --static-files DIR take the inputs of the static program from DIR, an unpacked coordd-VERSION-static-inputs.tar
  --build-dir DIR    keep downloads and builds in DIR and reuse them (default: a temporary directory)
END
}

usage_error() {
    echo "release: $*" >&2
    usage >&2
    exit 2
}

fail() {
    echo "release: $*" >&2
    exit 1
}

architectures=(amd64 arm64) werror=OFF h2o_files='' static_files='' go_module='' work='' output=''
export RELEASE_REPOSITORY='' # The value of repository.url in both npm packages.
while [ $# -gt 0 ]; do
    case $1 in
    -h | --help) usage; exit 0 ;;
    --amd64-only) architectures=(amd64) ;;
    --werror) werror=ON ;;
    --go-module)
        [ "${2:-}" ] || usage_error "$1 needs a module path"
        go_module=$2
        shift
        ;;
    --repository)
        [[ ${2:-} = https://?*/?* ]] || usage_error "$1 needs a URL such as https://github.com/team/coordd"
        url=${2%/}
        RELEASE_REPOSITORY=git+${url%.git}.git
        shift
        ;;
    --h2o-files | --static-files | --build-dir)
        [ "${2:-}" ] || usage_error "$1 needs a directory"
        case $1 in
        --h2o-files) h2o_files=$(realpath -m -- "$2") ;;
        --static-files) static_files=$(realpath -m -- "$2") ;;
        --build-dir) work=$(realpath -m -- "$2") ;;
        esac
        shift
        ;;
    -*) usage_error "unknown option $1" ;;
    '') usage_error "the name of the output directory is empty" ;;
    *)
        [ -z "$output" ] || usage_error "more than one output directory"
        output=$(realpath -m -- "$1")
        ;;
    esac
    shift
done
[ "$output" ] || usage_error "the output directory is missing"
if [ -e "$output" ]; then
    [ -d "$output" ] || fail "$output is not a directory"
    [ -z "$(ls -A "$output")" ] || fail "$output is not empty; choose a new or empty directory"
fi
[[ $work/ != "$output"/* ]] || usage_error "the build directory must be outside the output directory"
[ -z "$h2o_files" ] || [ -d "$h2o_files" ] || fail "$h2o_files is not a directory"
[ -z "$static_files" ] || [ -d "$static_files" ] || fail "$static_files is not a directory"

# A program needs at least the glibc and the OpenSSL that it was linked with, so it is built on the oldest supported system.
# shellcheck source=/dev/null
system=$(. /etc/os-release && echo "${ID:-} ${VERSION_ID:-} $(dpkg --print-architecture 2>/dev/null)") || true
if [ "$system" != "debian 12 amd64" ]; then
    fail "a release must be built on Debian 12 (amd64) so that its binaries run there, but this system is '$system'." \
        "Use a Debian 12 container; see \"Making a release\" in deploy/README.md."
fi
if ! mkdir -p "$output" || [ ! -w "$output" ]; then fail "cannot write to $output"; fi

kinds=(build libraries)
[ ${#architectures[@]} -eq 1 ] || kinds+=(release)
bash "$top/deploy/setup.sh" "${kinds[@]}"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
work=${work:-$scratch}
files=$scratch/files # The files move to the output directory only when all of them are complete.
mkdir -p "$work" "$files"
unset CC CFLAGS CPPFLAGS LDFLAGS DESTDIR PKG_CONFIG_PATH # Local settings such as -march=native must not reach a release.

if SOURCE_DATE_EPOCH=$(git -c safe.directory='*' -C "$top" log -1 --no-show-signature --format=%ct 2>/dev/null); then
    git -c safe.directory='*' -C "$top" diff --quiet HEAD ||
        echo "release: warning: there are uncommitted changes, and 'coordd version' will say so" >&2
else
    SOURCE_DATE_EPOCH=$(stat -c %Y "$top/CMakeLists.txt")
    echo "release: warning: without git and a repository, 'coordd version' will not name a commit" >&2
fi
export SOURCE_DATE_EPOCH

quietly() { # Runs a command, and shows its output only if it fails.
    "$@" >"$scratch/log" 2>&1 </dev/null && return
    tail -n 60 "$scratch/log" >&2
    fail "this command failed: $*"
}

# Sets static_root to a directory with the libraries of the static program. Its name changes with their versions.
unpack_static_files() {
    local architecture=$1 identity
    identity=$(cat "$top/deploy/static/SHA256SUMS" "$static_files/$architecture"/*.deb | sha256sum) ||
        fail "$static_files has no packages for $architecture"
    static_root=$work/static-$architecture-${identity:0:12}
    [ -d "$static_root" ] || quietly bash "$top/deploy/static/unpack.sh" "$architecture" "$static_files" "$static_root"
}

build() {
    local architecture=$1 options=()
    local build=$work/$architecture
    # The binary must not contain the paths of the machine that built it.
    local flags="\"-ffile-prefix-map=$top=.\" \"-ffile-prefix-map=$work=build\""
    flags+=" -g1" # The stack of a crash record needs only functions and lines.
    if [ "$architecture" = arm64 ]; then
        local root=$work/arm64-libraries
        local -x PKG_CONFIG_SYSROOT_DIR=$root PKG_CONFIG_LIBDIR=$root/usr/lib/aarch64-linux-gnu/pkgconfig
        [ -d "$root" ] || quietly bash "$top/deploy/release/arm64-libraries.sh" "$root"
        flags+=" -isystem \"$root/usr/include/aarch64-linux-gnu\""
        options=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_C_COMPILER=aarch64-linux-gnu-gcc
            "-DCMAKE_FIND_ROOT_PATH=$root" -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER
            -DCMAKE_FIND_ROOT_PATH_MODE_LIBRARY=ONLY -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY
            "-DCOORDD_NATIVE=$work/amd64/coordd")
    fi
    quietly cmake -G Ninja -S "$top" -B "$build" -DCMAKE_BUILD_TYPE=Release -DCOORDD_STATIC=ON -DCOORDD_TESTS=OFF -DCMAKE_SKIP_RPATH=ON \
        "-DCOORDD_WERROR=$werror" "-DCOORDD_H2O_FILES=$h2o_files" "-DCOORDD_LMDB_FILES=$work/lmdb" \
        "-DCOORDD_STATIC_ROOT=$static_root" "-DCMAKE_C_FLAGS=$flags" "${options[@]}"
    quietly ninja -C "$build" -j "$(nproc)" coordd coordd-static manual
}

pack() { # Prints a folder of the scratch directory in tar format.
    tar -C "$scratch" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$1"
}

archive() {
    pack "$1" | gzip -9n >"$files/$1.tar.gz"
}

package() {
    local architecture=$1 libraries=()
    local build=$work/$architecture name=coordd-$version-linux-$architecture
    local installed=$scratch/installed-$architecture
    quietly cpack --config "$build/CPackConfig.cmake" -B "$scratch/cpack" -D COORDD_RELEASE=ON
    mv "$scratch/cpack/coordd.deb" "$files/coordd_${version}_$architecture.deb"

    # The archive holds the same stripped binary as the package.
    dpkg-deb -x "$files/coordd_${version}_$architecture.deb" "$installed"
    mkdir "$scratch/$name"
    cp "$installed/usr/bin/coordd" "$installed"/usr/share/doc/coordd/{LICENSE,THIRD-PARTY-NOTICES.txt} "$scratch/$name"
    archive "$name"

    [ "$architecture" = amd64 ] || libraries=("$work/arm64-libraries/packages")
    bash "$top/deploy/release/sbom.sh" "$scratch/$name/coordd" "$version" "$architecture" "${libraries[@]}" >"$files/$name.cdx.json"
    python3 "$top/deploy/release/vex.py" "$files/$name.cdx.json" >"$files/$name.openvex.json"
}

package_static() {
    local architecture=$1
    local build=$work/$architecture name=coordd-$version-linux-$architecture-static strip
    local folder=$scratch/$name
    strip=$(sed -n 's/^CMAKE_STRIP:FILEPATH=//p' "$build/CMakeCache.txt")
    mkdir "$folder"
    "$strip" -o "$folder/coordd" "$build/coordd-static"
    install -m 644 "$top/LICENSE" "$folder"
    bash "$top/deploy/static/notices.sh" "$build" "$static_root" "$version" >"$folder/THIRD-PARTY-NOTICES.txt"
    bash "$top/deploy/release/sbom.sh" "$folder/coordd" "$version" "$architecture" "$static_root/packages" static >"$folder/coordd.cdx.json"
    archive "$name"
    cp "$folder/coordd.cdx.json" "$files/$name.cdx.json"
    python3 "$top/deploy/release/vex.py" "$files/$name.cdx.json" >"$files/$name.openvex.json"
}

# These files, with the same commit and the same tools, give the same static program again.
archive_static_files() {
    local name=coordd-$version-static-inputs
    mkdir "$scratch/$name"
    (cd "$static_files" && cp -rL --no-preserve=mode source "${architectures[@]}" "$scratch/$name")
    # shellcheck disable=SC2016 # dpkg-query expands the fields
    dpkg-query -W -f '${db:Status-Status} ${Package}=${Version}\n' 'gcc-12*' 'cpp-12*' 'binutils*' 'libgcc-12-dev*' 'libc6-dev*' \
        'linux-libc-dev*' 'libcurl4-*-dev' libcrypt-dev libjansson-dev libnghttp2-dev libsasl2-dev libssl-dev \
        libsodium-dev libunistring-dev libyaml-dev libzstd-dev zlib1g zlib1g-dev cmake cmark-gfm python3 python3-pygments |
        sed -n 's/^installed //p' >"$scratch/$name/build-packages.txt"
    pack "$name" >"$files/$name.tar"
}

package_image() {
    local architecture roots=()
    for architecture in "${architectures[@]}"; do
        local root=$work/image-$architecture
        [ -d "$root" ] || quietly bash "$top/deploy/release/image-root.sh" "$architecture" "$root"
        roots+=("$architecture=$root")
    done
    python3 "$top/deploy/release/image.py" "$files" "$version" "${roots[@]}"
}

echo "release: packaging the client libraries"
[ -z "$go_module" ] || quietly bash "$top/deploy/release/go-module.sh" "$go_module" "$files"
quietly bash "$top/deploy/release/libraries.sh" "$files"
quietly bash "$top/deploy/release/java.sh" "$files"

if [ -z "$h2o_files" ]; then
    h2o_files=$work/h2o
    quietly bash "$top/deploy/h2o/download.sh" "$h2o_files"
fi
(cd "$h2o_files" && sha256sum --quiet -c "$top/deploy/h2o/SHA256SUMS") || fail "$h2o_files does not hold the expected h2o source files"
while read -r _ name; do install -m 644 "$h2o_files/$name" "$files"; done <"$top/deploy/h2o/SHA256SUMS"
while read -r _ name; do
    [ ! -f "$h2o_files/$name" ] || install -D -m 644 "$h2o_files/$name" "$work/lmdb/$name"
done <"$top/deploy/lmdb/SHA256SUMS"
quietly bash "$top/deploy/download-source.sh" "$top/deploy/lmdb/SHA256SUMS" "$work/lmdb"
while read -r _ name; do install -m 644 "$work/lmdb/$name" "$files"; done <"$top/deploy/lmdb/SHA256SUMS"

if [ -z "$static_files" ]; then
    static_files=$work/static-files
    for architecture in "${architectures[@]}"; do quietly bash "$top/deploy/static/download.sh" "$architecture" "$static_files"; done
fi

for architecture in "${architectures[@]}"; do
    echo "release: building for $architecture"
    unpack_static_files "$architecture"
    build "$architecture"
    version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$work/$architecture/CMakeCache.txt")
    notices=$work/$architecture/THIRD-PARTY-NOTICES.txt
    for library in LMDB zstd zlib jansson libyaml nghttp2 libsodium libunistring; do
        grep -qx "$library" "$notices" || fail "the licence of $library is missing: /usr/share/doc must hold its copyright file"
    done
    package "$architecture"
    package_static "$architecture"
    for kind in '' -static; do
        quietly bash "$top/deploy/release/symbols.sh" "$work/$architecture" "coordd$kind" "$files/coordd-$version-linux-$architecture$kind.debug"
    done
done
package_image
archive_static_files
python3 "$top/deploy/static/packages.py" "$files" "$version" "$scratch/coordd-$version"-linux-*-static
cp -r "$work/amd64/guide/site" "$scratch/coordd-$version-manual"
archive "coordd-$version-manual"
cp "$work/amd64/THIRD-PARTY-NOTICES.txt" "$files"
(cd "$files" && sha256sum -- *) >"$scratch/SHA256SUMS"
mv "$files"/* "$scratch/SHA256SUMS" "$output"
echo "release: coordd $version is in $output:"
ls -1 "$output"
level=$(sed -n 's/^#define COORDD_LEVEL //p' "$top/lib/coord/level.h")
[[ $version = 0.$level.* ]] ||
    echo "release: warning: version 0.N must have cluster level N before it is published, but $version has level $level" >&2
