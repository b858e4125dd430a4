#!/usr/bin/env bash
# download.sh ARCHITECTURE FILES adds the inputs of the static program to the directory FILES, unless it has them already:
#   FILES/ARCHITECTURE  the newest Debian packages of libraries.txt
#   FILES/source        the source of libcurl, and the sources of the libraries under the LGPL
set -euo pipefail
[ $# -eq 2 ] || { echo "usage: bash deploy/static/download.sh ARCHITECTURE FILES" >&2; exit 2; }
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
architecture=$1 files=$(realpath -m -- "$2")

if ! bash "$here/../download-source.sh" "$here/SHA256SUMS" "$files/source"; then
    echo "static: if Debian has replaced this version, update deploy/static/SHA256SUMS, or use --static-files." >&2
    exit 1
fi
[ ! -d "$files/$architecture" ] || exit 0

work=$(mktemp -d "$files.XXXXXX")
trap 'rm -rf "$work"' EXIT
packages=()
while read -r _ package source licence; do
    packages+=("$package")
    # Debian has no -source package for some libraries, so SHA256SUMS pins their source.
    if [[ $licence = LGPL* ]] && ! grep -q " ${source}_" "$here/SHA256SUMS"; then packages+=("$source-source"); fi
done < <(grep -v '^#' "$here/libraries.txt")
mkdir "$work/packages"
(cd "$work/packages" && bash "$here/../release/download-packages.sh" "$architecture" "${packages[@]}")
mv "$work"/packages/*-source_*.deb "$files/source"
mv "$work/packages" "$files/$architecture"
