#!/usr/bin/env bash
# Checks that the working tree behaves exactly like a commit:
#
#   [BUILD=build] bash tests/same.sh COMMIT [SEEDS]
#
# The script builds both versions and compares their simulator digests for the first SEEDS seeds (default: 100), and then
# their OpenAPI specifications. Use it after a move, a rename or any other change that must not alter behavior.
# The results of COMMIT are kept in BUILD/same, so that only the first comparison with a commit builds it.
set -euo pipefail
[[ $# == [12] && ${2:-1} =~ ^[1-9][0-9]*$ ]] || { echo "usage: bash tests/same.sh COMMIT [SEEDS]" >&2; exit 2; }
build=$(realpath -m "${BUILD:-$(dirname "${BASH_SOURCE[0]}")/../build}")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git rev-parse --quiet --verify "$1^{commit}") || { echo "$1 is not a commit" >&2; exit 2; }
git cat-file -e "$commit:tests/same.sh" 2>/dev/null || { echo "the simulator of $1 has no --digest option" >&2; exit 2; }
seeds=${2:-100}
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill "$node"; rm -rf "$work"' EXIT

# record SOURCE BUILD RESULTS builds a version, and writes its digests and its specification to the directory RESULTS.
record() {
    local data=$3/data socket=$3/socket
    mkdir "$3"
    [ -f "$2/build.ninja" ] || cmake -G Ninja -S "$1" -B "$2" >/dev/null
    ninja -C "$2" --quiet sim coordd
    "$2/tests/sim/sim" --digest 1 "$seeds" 1 "$(nproc)" | sort -k 2,2n -k 4,4n >"$3/digests"
    "$2/coordd" serve --data-dir "$data" --listen "unix:$socket" >/dev/null 2>"$3/log" &
    node=$!
    curl -fs --retry 30 --retry-delay 1 --retry-all-errors --unix-socket "$socket" -o "$3/response" \
        http://localhost/v1/openapi.json || { cat "$3/log" >&2; exit 1; }
    kill "$node"
    wait "$node" || true
    node=
    jq . "$3/response" >"$3/openapi.json"
    rm -r "$data" "$3/log" "$3/response"
}

expected=$build/same/$commit-$seeds
if [ ! -d "$expected" ]; then
    mkdir -p "$work/source" "$build/same"
    git archive "$commit" | tar -x -C "$work/source"
    record "$work/source" "$work/build" "$work/expected"
    mv "$work/expected" "$expected"
fi
record "$PWD" "$build" "$work/actual"

if ! diff -r -U 2 "$expected" "$work/actual" >"$work/difference"; then
    head -n 40 "$work/difference"
    echo "The working tree differs from $1. To see where a seed diverges, compare \`sim -v SEED\` of both versions."
    exit 1
fi
echo "The working tree and $1 are identical in $seeds seeds and in the OpenAPI specification."
