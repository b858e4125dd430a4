#!/usr/bin/env bash
# symbols.sh BUILD_DIR PROGRAM OUTPUT writes the debug symbols of an unstripped program into the file OUTPUT.
set -euo pipefail

[ $# -eq 3 ] || { echo "usage: bash deploy/release/symbols.sh BUILD_DIR PROGRAM OUTPUT" >&2; exit 2; }
objcopy=$(sed -n 's/^CMAKE_OBJCOPY:FILEPATH=//p' "$1/CMakeCache.txt") # A cross build has its own.
"$objcopy" --only-keep-debug --compress-debug-sections=zlib "$1/$2" "$3"
chmod 644 "$3"
