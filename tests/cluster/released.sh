#!/usr/bin/env bash
# Builds a released version from the history, once: released.sh SOURCE COMMIT DIRECTORY H2O creates DIRECTORY/COMMIT/build/coordd.
# On a system without h2o, the directory H2O has the pkg-config file of the library that the current version has built.
# Without the history (a shallow clone, an archive) there is nothing to build: it says so, and the tests are skipped.
set -euo pipefail
source=$1 commit=$2 place=$3/$2
mkdir -p "$3"
exec 9>"$place.lock"
flock 9
# A build is reused while this script and the compiler are unchanged, and while its shared libraries exist.
recipe=$({ cat "$0"; "${CC:-cc}" --version; } | sha256sum)
if grep -qsxF "$recipe" "$place/recipe" && "$place/build/coordd" version; then exit 0; fi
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
echo "$recipe" >"$place/recipe"
