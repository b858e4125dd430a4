#!/usr/bin/env bash
# Builds known bugs of lib/base/mutant.h into the simulator, one at a time, and runs seeds until one of them fails:
#
#   [BUILD=build] [JOBS=2] mutants.sh [SEEDS [NUMBER...]]
#
# The default is 2,000 seeds and every bug except those of storage (40-59), which tests/crash/mutants.sh covers.
# BUILD is a Ninja build directory. The script prints the failing seed and its message for each bug. The exit status
# is 1 if a bug was not caught.
set -u
build=$(realpath -m "${BUILD:-$(dirname "${BASH_SOURCE[0]}")/../../build}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1
# shellcheck source=tests/support/mutant.sh
. tests/support/mutant.sh
seeds=${1:-2000}
numbers=("${@:2}")
[ ${#numbers[@]} -gt 0 ] || mapfile -t numbers < <(known_bugs | grep -vE '^[45][0-9]$')
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

[ -f "$build/build.ninja" ] || cmake -G Ninja -B "$build" . >/dev/null || exit 1
ninja -C "$build" --quiet sim >&2 || exit 1

missed=0
for number in "${numbers[@]}"; do
    build_mutant "$build" sim "$number" "$work/sim" || exit 1
    output=$(timeout 600 "$work/sim" 1 "$seeds" 1 "${JOBS:-2}" 2>&1)
    status=$?
    seed=$(sed -n 's/^again: sim -v //p' <<<"$output" | head -n 1)
    if [ -z "$seed" ] && [ $status = 124 ]; then
        echo "mutant $number: NOT caught within 600 seconds"
    elif [ -z "$seed" ]; then
        echo "mutant $number: NOT caught by $seeds seeds"
    elif ! "$build/tests/sim/sim" "$seed" 1 >/dev/null 2>&1; then
        echo "mutant $number: NOT caught: seed $seed also fails without the bug"
    else
        echo "mutant $number: caught by seed $seed: $(sed -n "s/^seed $seed, at [0-9]* ms: //p" <<<"$output" | head -n 1)"
        continue
    fi
    missed=1
done
exit $missed
