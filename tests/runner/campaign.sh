# The campaign tier. tests/run.sh sources this file, and provides the variables and functions that run the steps.
# shellcheck shell=bash disable=SC2154

# Each group's tests are dealt out to this many parts. A group needs at least one test for each part.
declare -A part_counts=([seeds]=10 [bugs]=6 [compute]=1 [nodes]=16 [released]=3 [soak]=1 [tsan]=8 [asan]=8 [fuzz]=4 [deploy]=1)
mapfile -t groups < <(printf '%s\n' "${!part_counts[@]}" | sort)
# These groups use no real clock, so they run at idle priority while the others wait for their nodes.
computations=' compute seeds '

# prepare GROUP installs and builds what the group needs, before the first of its parts.
prepare() {
    local packages=(build test)
    [[ $prepared != *" $1 "* ]] || return 0
    prepared+="$1 "
    case $1 in
    tsan | asan | nodes | released | soak | compute) packages+=(full campaign proxy browser) ;;
    bugs | fuzz) packages+=(full) ;;
    esac
    step packages bash deploy/setup.sh "${packages[@]}" || return
    [[ ! $1 =~ ^(nodes|released|soak|bugs)$ ]] || step toolchains use_oldest_toolchains || return
    case $1 in
    deploy) ;;
    tsan | asan | fuzz) step build build "build-$1" ;;
    *) step build build build ;;
    esac
}

# Two runs of ctest cannot share a directory, so this creates a second one with the tests of `build`.
second_directory() {
    mkdir "$reports/ctest" && echo "subdirs([==[$PWD/build]==])" >"$reports/ctest/CTestTestfile.cmake" && echo "$reports/ctest"
}

run_part() {
    local group=${1%-*}
    local share=(-I "${1##*-},,${part_counts[$group]}")
    case $group in
    seeds) run "$1" "$(second_directory)" "${share[@]}" -L campaign -L compute -R '^sim\.' ;;
    bugs) run "$1" build "${share[@]}" -L campaign -L compute -R '^mutants\.' ;;
    compute) run "$1" "$(second_directory)" "${share[@]}" -L campaign -L compute -E '^(sim|mutants|released)\.' ;;
    nodes) run "$1" build "${share[@]}" -L campaign -LE compute -E '^(released\.|soak)' ;;
    released | soak) run "$1" build "${share[@]}" -L campaign -R "^$group" ;;
    tsan) run "$1" build-tsan "${share[@]}" -R '^(api|process)\.' ;;
    asan) run "$1" build-asan "${share[@]}" -R "^(api\\.|unit\\.test_peers)|$slow_with_asan" ;;
    fuzz) run "$1" build-fuzz "${share[@]}" -L campaign -R '^fuzz\.' ;;
    deploy) step deploy env TEST_REPORT="$reports/deploy.xml" timeout --foreground $((2 * time_limit)) bash tests/deploy/run.sh campaign ;;
    esac
}

# parts NAME... prints the parts with these names or in these groups.
parts() {
    local group part
    for group in "${groups[@]}"; do
        for part in $(seq -f "$group-%g" "${part_counts[$group]}"); do
            case " $* " in *" $group "* | *" $part "*) echo "$part" ;; esac
        done
    done
}

# A result is stored under a digest of the files that can affect its group.
directory_of() {
    echo "$results/$1.${digests[${1%-*}]}"
}

result_of() {
    if [ ! -d "$(directory_of "$1")" ]; then
        echo "not run"
    elif /usr/bin/python3 -B tests/count.py "$(directory_of "$1")" >/dev/null; then
        echo ok
    else
        echo FAILED
    fi
}

# begin NAME GROUP creates the directory for the reports of the following steps, and prepares the group.
begin() {
    reports=$results/$1.unfinished
    rm -rf "$reports" && mkdir -p "$reports" || return
    prepare "$2" || { /usr/bin/python3 -B tests/count.py "$reports"; return 1; }
}

# complete_part PART gives the part's directory its final name only when the part has ended.
complete_part() {
    local group=${1%-*}
    begin "$1" "$group" || return
    run_part "$1"
    [ "$(helper inputs "$group")" = "$group ${digests[$group]}" ] ||
        { echo "The sources have changed, so the result of $1 does not count."; return 1; }
    mv "$reports" "$(directory_of "$1")"
}

has_time() {
    [ ! "$budget" ] || [ $SECONDS -lt "$budget" ]
}

complete_parts() {
    local part
    for part in "$@"; do
        has_time || break
        complete_part "$part" || return
    done
}

complete_computations() {
    complete_parts "${computing[@]}"
}

complete_others() {
    complete_parts "${others[@]}"
}

# run_missing PART... runs those that have no result. Only one side may install and build, so the computations are prepared first.
run_missing() {
    local part computing=() others=() prepared=' '
    for part in "$@"; do
        [ ! -d "$(directory_of "$part")" ] || continue
        if [[ $computations = *" ${part%-*} "* ]]; then computing+=("$part"); else others+=("$part"); fi
    done
    for part in "${computing[@]}"; do
        ! has_time || begin "$part" "${part%-*}" || return
    done
    together complete_others complete_computations
}

# minutes_of PART... prints for how long these finished parts have run.
minutes_of() {
    local part
    for part in "$@"; do cat "$(directory_of "$part")"/*.seconds; done | awk '{sum += $1} END {printf "%.0f", sum / 60}'
}

# Some of the simulator's marks are too rare for one part. Once all seeds have run, this prints those that none has reached.
unseen_marks() {
    local part files=()
    for part in $(parts seeds); do
        files+=("$(directory_of "$part")/$part.xml")
        [ -f "${files[-1]}" ] || return 0
    done
    sed -n 's/^marks://p' "${files[@]}" |
        awk -v RS=';' 'NF {sum[$1] += $2} END {for (mark in sum) if (!sum[mark]) print mark; if (!NR) print "any mark"}'
}

# report PART... reports on all parts, and returns the exit status for the given ones.
report() {
    local part result finished=() computed=() waited=() missing=0 status=0
    echo "Results in ${results#"$PWD"/}:"
    for part in $(parts "${groups[@]}"); do
        result=$(result_of "$part")
        if [ "$result" = "not run" ]; then
            printf '  %-12s %s\n' "$part" "$result"
            missing=$((missing + 1))
        else
            printf '  %-12s %-7s %3d min\n' "$part" "$result" "$(minutes_of "$part")"
            finished+=("$(directory_of "$part")")
            if [[ $computations = *" ${part%-*} "* ]]; then computed+=("$part"); else waited+=("$part"); fi
        fi
        case " $* $result" in
        *" $part "*FAILED) status=1 ;;
        *" $part "*"not run") [ $status = 1 ] || status=3 ;;
        esac
    done
    echo "The computations took $(minutes_of "${computed[@]}") minutes, beside $(minutes_of "${waited[@]}") for the other parts."
    [ ${#finished[@]} -eq 0 ] || /usr/bin/python3 -B tests/count.py "${finished[@]}"
    if unseen_marks | sed 's/^/FAILED: no seed has reached /' | grep . && [[ $* = *seeds-* ]]; then status=1; fi
    [ $missing -eq 0 ] || echo "The campaign is incomplete: $missing of $((missing + ${#finished[@]})) parts have not run."
    return $status
}

usage() {
    echo "usage: bash tests/run.sh campaign [--report | [--minutes N] [--again]] [GROUP | GROUP-NUMBER]..." >&2
    echo "The groups are: ${groups[*]}. --report lists their parts." >&2
    exit 2
}

campaign() {
    local names=() selected budget='' again='' only_report='' part group digest results=$reports
    local -A digests=()
    # shellcheck disable=SC2034 # The steps read it.
    local time_limit=14400
    while [ $# -gt 0 ]; do
        case $1 in
        --report) only_report=yes ;;
        --again) again=yes ;;
        --minutes) [[ ${2:-} =~ ^[0-9]{1,6}$ ]] || usage; budget=$((10#$2 * 60)); shift ;;
        *) [ "$(parts "$1")" ] || usage; names+=("$1") ;;
        esac
        shift
    done
    mapfile -t selected < <(parts "${names[@]:-${groups[@]}}")
    while read -r group digest; do digests[$group]=$digest; done < <(helper inputs "${groups[@]}")
    [ ${#digests[@]} -eq ${#groups[@]} ] || { echo "The campaign needs git and a clone with its history." >&2; return 1; }
    if [ ! "$only_report" ]; then
        mkdir -p "$results" && exec 9>"$reports.lock" || return
        flock -n 9 || { echo "Another campaign is running in this directory." >&2; return 1; }
        use_memory_for_test_data
        [ ! "$again" ] || for part in "${selected[@]}"; do rm -rf "$(directory_of "$part")"; done
        run_missing "${selected[@]}" 9>&- || return # A process that a test leaves behind must not inherit the lock.
    fi
    report "${selected[@]}"
}
