#!/usr/bin/env bash
# resume.sh CORPUS SEEDS FUZZER [OPTION]... replays a corpus that earlier runs have grown, and continues to fuzz.
# A target that has never finished a long run gets the time to grow one. TEST_FUZZ_SECONDS overrides both durations.
set -eu
corpus=$1 seeds=$2 seconds=600
[ ! -e "$corpus.grown" ] || [ ! -d "$corpus" ] || seconds=60
mkdir -p "$corpus"
"${@:3}" "-max_total_time=${TEST_FUZZ_SECONDS:-$seconds}" "$corpus" "$seeds"
[ "${TEST_FUZZ_SECONDS:-600}" -lt 600 ] || touch "$corpus.grown"
