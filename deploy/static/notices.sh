#!/usr/bin/env bash
# notices.sh BUILD_DIR ROOT VERSION prints the licences of the code in the static program. unpack.sh creates ROOT.
set -euo pipefail
[ $# -eq 3 ] || { echo "usage: bash deploy/static/notices.sh BUILD_DIR ROOT VERSION" >&2; exit 2; }
here=$(dirname "${BASH_SOURCE[0]}")
build=$1 root=$2 version=$3

cat <<END
This program is linked statically with glibc and libxcrypt, which are covered by the GNU Lesser General Public License,
version 2.1 or later. You may modify them, link coordd with your versions, and reverse engineer the program to debug
those changes. Their complete sources are in coordd-$version-static-inputs.tar, which is published with this program.
coordd's own source is available under the Apache License 2.0, and its file deploy/static/README.md explains how to relink.

END
mapfile -t packages < <(awk '!/^#/ { print $2 }' "$here/libraries.txt")
packages=("${packages[@]/#/$root/usr/share/doc/}")
bash "$here/../release/notices.sh" "$build/h2o/source" "$build/lmdb/source/libraries/liblmdb" \
    "${packages[@]/%//copyright}" "$root/curl/COPYING" \
    /usr/share/doc/libgcc-12-dev/copyright /usr/share/common-licenses/{Apache-2.0,LGPL-2.1,GPL-3}
