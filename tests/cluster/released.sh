#!/usr/bin/env bash
# Builds a released version from the history, once: released.sh SOURCE COMMIT DIRECTORY H2O creates DIRECTORY/COMMIT/build/coordd.
# On a system without h2o, the directory H2O has the pkg-config file of the library that the current version has built.
# Without the history (a shallow clone, an archive) there is nothing to build: it says so, and the tests are skipped.
set -euo pipefail
source=$1 commit=$2 place=$3/$2
[ -x "$place/build/coordd" ] && exit 0
history=(git -c safe.directory='*' -C "$source")
if ! "${history[@]}" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: $source has no history with commit $commit; fetch it all (git fetch --unshallow) to test upgrades"
    exit 0
fi
rm -rf "$place"
mkdir -p "$place"
"${history[@]}" archive "$commit" | tar -x -C "$place"
# No test measures its speed, so it is built without optimization. -w keeps the warnings of newer compilers from stopping it.
export PKG_CONFIG_PATH=$4${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
cmake -G Ninja -DCOORDD_TESTS=OFF -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-w -S "$place" -B "$place/build" >/dev/null
cmake --build "$place/build" --target coordd
