#!/usr/bin/env bash
# unpack.sh ARCHITECTURE FILES ROOT unpacks the files of download.sh into the new directory ROOT.
# ROOT/curl is the patched source of libcurl. ROOT/packages lists the name and the version of each package.
set -euo pipefail
[ $# -eq 3 ] || { echo "usage: bash deploy/static/unpack.sh ARCHITECTURE FILES ROOT" >&2; exit 2; }
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
architecture=$1 files=$2 root=$3

fail() {
    echo "static: $*" >&2
    exit 1
}

work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/root/curl"

while read -r _ package source licence; do
    found=("$files/$architecture/$package"_*.deb)
    [[ ${#found[@]} -eq 1 && -f ${found[0]} ]] || fail "$files/$architecture must hold exactly one version of $package"
    if [[ $licence = LGPL* ]]; then
        # shellcheck disable=SC2016 # dpkg-deb expands the field
        version=$(dpkg-deb -W --showformat '${source:Version}' "${found[0]}")
        source_file=$files/source/$source-source_${version/:/%3a}_all.deb
        if grep -q " ${source}_" "$here/SHA256SUMS"; then source_file=$files/source/${source}_$version.debian.tar.xz; fi
        [ -f "$source_file" ] || fail "$source_file is missing; the LGPL requires that a release has this source"
    fi
    dpkg-deb -x "${found[0]}" "$work/root"
    echo "$package $(dpkg-deb -f "${found[0]}" Version)" >>"$work/root/packages"
done < <(grep -v '^#' "$here/libraries.txt")

(cd "$files/source" && sha256sum --quiet -c "$here/SHA256SUMS") ||
    fail "$files/source does not hold the expected source of curl and libunistring"
{ read -r _ upstream && read -r _ debian; } <"$here/SHA256SUMS"
tar -C "$work/root/curl" --no-same-owner --strip-components=1 -xf "$files/source/$upstream"
tar -C "$work/root/curl" --no-same-owner -xf "$files/source/$debian"
while read -r name; do
    patch --batch --silent -p1 -d "$work/root/curl" -i "debian/patches/$name"
done < <(grep '^[^#]' "$work/root/curl/debian/patches/series")
mv "$work/root" "$root"
