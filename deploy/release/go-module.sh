#!/usr/bin/env bash
# Packages the Go library under a module path, as source for a git repository and as the files of a module proxy.
set -euo pipefail
umask 022
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

if [ $# -ne 2 ] || [ ! -d "$2" ]; then
    echo "usage: go-module.sh MODULE_PATH OUTPUT_DIRECTORY; the directory must exist" >&2
    exit 2
fi
module=$1 output=$(realpath -- "$2")
element='[A-Za-z0-9_~-]([A-Za-z0-9._~-]*[A-Za-z0-9_-])?'
if [[ ! $module =~ ^[a-z0-9][a-z0-9-]*(\.[a-z0-9-]+)+(/$element)*$ || $module =~ /v[0-9.]+$ ]]; then
    echo "go-module: '$module' is not a module path such as example.com/team/coordd, without a scheme or a version" >&2
    exit 2
fi
version=$(sed -n 's/^project(coordd VERSION \([0-9.]*\).*/\1/p' "$top/CMakeLists.txt")
name=coordd-$version-go time=@${SOURCE_DATE_EPOCH:-$(date +%s)}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/$name"
cp -r "$top/api/clients/go" "$scratch/$name/source"
cd "$scratch/$name/source"
cp LICENSE coorddotel
rename="s#\"coordd(/[^\"]+)?\"#\"$module\1\"#"
find . \( -name '*.go' -o -name '*.md' \) -exec sed -Ei -e "/^import \($/,/^\)$/$rename" -e "/^import /$rename" {} +
sed -Ei "s#^module coordd#module $module#; s#^\tcoordd v0.0.0#\t$module v$version#; /^replace /d" go.mod coorddotel/go.mod
sed -Ei "s#go mod edit -require coordd@.*#go get $module@v$version#; s#go doc coordd#go doc $module#; /^In a checkout, /d" README.md

add_to_proxy() {
    local path=$1 source=$2 versions
    local tree=$scratch/zip/$path@v$version
    # shellcheck disable=SC2001 # A proxy writes each capital letter as ! and the small letter.
    versions=$scratch/$name/proxy/$(sed 's/[[:upper:]]/!\L&/g' <<<"$path")/@v
    mkdir -p "$versions" "$tree"
    cp -r "$source"/* "$tree"
    rm -rf "$tree/coorddotel" # A module does not contain its nested modules.
    find "$tree" -exec touch -d "$time" {} +
    # The archive has no entries for directories, which would make its checksum differ from that of the git repository.
    (cd "$scratch/zip" && find "$path@v$version" -type f | LC_ALL=C sort | TZ=UTC /usr/bin/python3 -c '
import sys, zipfile
with zipfile.ZipFile(sys.argv[1], "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
    for name in sys.stdin.read().splitlines():
        archive.write(name)' "$versions/v$version.zip")
    cp "$source/go.mod" "$versions/v$version.mod"
    echo "{\"Version\":\"v$version\"}" >"$versions/v$version.info"
    echo "v$version" >"$versions/list"
}
add_to_proxy "$module" .
add_to_proxy "$module/coorddotel" coorddotel
tar -C "$scratch" --sort=name --owner=0 --group=0 --numeric-owner --mtime="$time" -c "$name" | gzip -9n >"$output/$name.tar.gz"
