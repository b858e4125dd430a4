#!/usr/bin/env bash
# At its level entries do what they did in a released version: same_entries.sh RELEASED LIVES LEVEL has LIVES (test_random_all)
# live, and the version whose sources and build lie in RELEASED do the same. Skipped where that could not be built.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) lives=$2
[ -f "$1/build/liblib.a" ] || { echo "SKIPPED: $1 has no build of the released version"; exit 0; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The crossed entries of the other case reach known crashes of older releases.
TEST_CASE=replicas_agree_whatever_comes SEEDS="1 200" ENTRIES=$work/entries ENTRIES_LEVEL=$3 "$lives" >"$work/log" 2>&1 ||
    { tail -c 2000 "$work/log"; exit 1; }
cd "$1"
"${CC:-cc}" -std=c11 -O1 -D_GNU_SOURCE -Ilib -I. "$here/replay.c" tests/support/rows_memory.c build/liblib.a \
    -o "$work/replay"
"$work/replay" "$work/entries"
