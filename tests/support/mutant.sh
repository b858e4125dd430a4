# shellcheck shell=bash
# Functions for the scripts that build the known bugs of lib/base/mutant.h into a test program.
# Source this file from the top of the source tree.

# known_bugs prints the number of every known bug, one per line.
known_bugs() {
    sed -nE 's/^ \* +([0-9]+) .*/\1/p' lib/base/mutant.h
}

# describe_bug NUMBER prints the description of a known bug.
describe_bug() {
    sed -nE "s/^ \* +$1 //p" lib/base/mutant.h | sed 's| \*/$||'
}

# build_mutant BUILD TARGET NUMBER PROGRAM [OBJECT...] links a copy of TARGET that contains the bug NUMBER (0: none).
#
# BUILD is a Ninja build directory in which TARGET is up to date; the function does not modify it. Only the source files
# that mention the bug are compiled again, with the commands of that build followed by $MUTANT_CFLAGS. Their objects and
# the OBJECT arguments precede the libraries in the link command, so the linker prefers them to the original objects.
# PROGRAM is the absolute path of the result.
build_mutant() {
    local build=$1 target=$2 number=$3 program=$4
    shift 4
    local objects=("$@") commands link file compile object
    commands=$(ninja -C "$build" -t commands "$target") || return 1
    link=$(tail -n 1 <<<"$commands" | sed -E 's/ -Wl,--dependency-file=[^ ]+//')
    while read -r file; do
        compile=$(grep -m 1 -E " -c .*/$file\"?\$" <<<"$commands") || continue
        object=$program-${file//\//-}.o
        compile="${compile%% -MD *} -w ${MUTANT_CFLAGS:-} -o ${object@Q} -c ${compile##* -c }"
        (cd "$build" && eval "${compile/-DCOORDD_MUTANT=0/-DCOORDD_MUTANT=$number}") || return 1
        link=$(sed -E "s| [^ ]*/$file\\.o | |" <<<"$link")
        objects+=("$object")
    done < <(grep -rlF --include='*.c' "MUTANT($number)" api coordd lib storage)
    if [ "$number" != 0 ] && [ ${#objects[@]} -eq $# ]; then
        echo "no source file of $target mentions bug $number" >&2
        return 1
    fi
    local libraries=${link#* -o * }
    (cd "$build" && eval "${link%% -o *} ${objects[*]@Q} -o ${program@Q} $libraries")
}
