#!/usr/bin/env bash
# Checks that each test case of mutants.txt passes normally and fails when its known bug is built in:
#
#   mutants.sh BUILD [NUMBER...]
#
# BUILD is a Ninja build directory in which the unit tests are up to date. With numbers, the script checks only those
# bugs and prints how their tests fail. Without numbers, it also checks that every bug of lib/base/mutant.h has a test.
set -u
build=$(realpath "${1:?usage: mutants.sh BUILD [NUMBER...]}") || exit 1
shift
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1
# shellcheck source=tests/support/mutant.sh
. tests/support/mutant.sh
table=tests/unit/mutants.txt
export MUTANT_CFLAGS="-O0 -g0" # The tests are short, so compiling takes most of the time.
ulimit -c 0
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
"${CC:-cc}" -I. -c tests/unit/select_case.c -o "$work/select_case.o" || exit 1

# run_case PROGRAM CASE writes the output of one test case to $work/output, including the shell's report of an abort.
run_case() {
    { TEST_CASE=$2 CMOCKA_MESSAGE_OUTPUT=stdout timeout 120 "$1" </dev/null; } >"$work/output" 2>&1
}

# check NUMBER TARGET CASE prints the problem and returns 1 unless the case passes without the bug and fails with it.
check() {
    local original=$work/$2
    [ -x "$original" ] || build_mutant "$build" "$2" 0 "$original" "$work/select_case.o" || return 1
    if ! run_case "$original" "$3" || ! grep -qxF "[       OK ] $3" "$work/output"; then
        cat "$work/output"
        echo "$2: $3 does not exist, or fails without a bug"
        return 1
    fi
    build_mutant "$build" "$2" "$1" "$work/mutant" "$work/select_case.o" || return 1
    run_case "$work/mutant" "$3"
    case $? in
    0) echo "$2: $3 passes with bug $1 ($(describe_bug "$1"))" ;;
    12[4-7]) echo "$2: $3 hangs or does not start with bug $1" ;;
    *) return 0 ;;
    esac
    return 1
}

# The simulator's README lists a bug as "NUMBER (SEED)". tests/crash/mutants.sh covers every number from 40 to 59.
bugs_with_a_test() {
    grep -oE '^[0-9]+' $table
    grep '^|' tests/sim/README.md | grep -oE '[0-9]+ \([0-9]+\)' | cut -d ' ' -f 1
    seq 40 59
}

failed=0
numbers=("$@")
if [ $# = 0 ]; then
    mapfile -t numbers < <(grep -oE '^[0-9]+' $table | uniq)
    for number in $(known_bugs | grep -vxFf <(bugs_with_a_test)); do
        echo "bug $number ($(describe_bug "$number")) has no test in $table and no seed in tests/sim/README.md"
        failed=1
    done
fi
for number in "${numbers[@]}"; do
    rows=$(grep "^$number " $table) || { echo "bug $number is not in $table"; exit 1; }
    while read -r _ target name; do
        if ! check "$number" "$target" "$name"; then
            failed=1
        elif [ $# != 0 ]; then
            echo "bug $number: $(describe_bug "$number")"
            cat "$work/output"
        fi
    done <<<"$rows"
done
[ $failed = 0 ] && echo "the tests caught all ${#numbers[@]} known bugs"
