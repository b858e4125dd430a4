#!/usr/bin/env bash
# Installs missing packages, builds, and runs one tier of the tests. README.md describes the tiers.
# The last line counts the test cases. The exit status is 0 only if none failed.
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

tier=${1:-quick}
case "$# $tier" in
[01]" quick" | "1 lint" | "1 full" | [12]" changed" | *" campaign") ;;
*) echo "usage: bash tests/run.sh [changed [COMMIT] | lint | full | campaign [--help]]" >&2; exit 2 ;;
esac

cores=$(nproc)
slots_per_core=20
time_limit=900 # seconds for each test
reports=$PWD/build/reports/$tier

# Shorter allocation histories, and no one-second sleep when a process exits, save a third of the sanitizers' time.
# Some tests preload a library before ASan's own.
export ASAN_OPTIONS=malloc_context_size=4:quarantine_size_mb=16:verify_asan_link_order=0 TSAN_OPTIONS=atexit_sleep_ms=50

helper() {
    /usr/bin/python3 -B -m "tests.runner.$1" "${@:2}"
}

# If the machine has memory to spare, test data are kept in it, so that a stalling disk cannot fail a test.
use_memory_for_test_data() {
    [ "$(awk '/^MemAvailable:/ {print int($2 / 1048576)}' /proc/meminfo)" -ge 12 ] || return 0
    [ "$(df --output=avail /dev/shm 2>/dev/null | awk 'END {print int($1 / 1048576)}')" -ge 8 ] || return 0
    if findmnt -n -o OPTIONS /dev/shm | grep -q noexec; then return 0; fi # Some tests run programs that they have written.
    TMPDIR=$(mktemp -d -p /dev/shm coordd-tests.XXXXXX) || exit 1
    export TMPDIR
    trap 'rm -rf "$TMPDIR"' EXIT
}

# step NAME COMMAND... writes the command's output to NAME.log. NAME.failed remains unless the command succeeds.
step() {
    local name=$1 began=$SECONDS result=ok
    shift
    trap 'exit 130' INT # Ctrl-C must end the whole run, even if the command handles it.
    touch "$reports/$name.failed"
    if "$@" >"$reports/$name.log" 2>&1 </dev/null; then rm "$reports/$name.failed"; else result=FAILED; fi
    echo $((SECONDS - began)) >"$reports/$name.seconds"
    printf '%-22s %-6s %4d s\n' "$name" $result $((SECONDS - began))
    [ $result = ok ]
}

# configure DIRECTORY sets up one of the four variants. The plain one reuses the objects of deploy/quickstart.sh.
configure() {
    local options=(-DCOORDD_TESTS=ON ${TEST_WERROR:+-DCOORDD_WERROR=ON}) optimization=-O1
    case $1 in
    build-asan) options+=("-DCOORDD_SANITIZE=address,undefined") ;;
    build-tsan) options+=(-DCOORDD_SANITIZE=thread) ;;
    build-fuzz)
        options+=(-DCMAKE_C_COMPILER=clang -DCOORDD_FUZZ=ON "-DCOORDD_SANITIZE=address,undefined")
        [ "$tier" = campaign ] || optimization=-O0 # Optimizing would take longer than the short fuzzing itself.
        ;;
    esac
    if [ "$1" != build ]; then
        options+=("-DCMAKE_C_FLAGS_RELWITHDEBINFO=$optimization")
        if [ -d build/h2o/files ]; then options+=("-DCOORDD_H2O_FILES=$PWD/build/h2o/files"); fi # All builds share one download.
    fi
    local quick=0
    [[ ! $tier =~ ^(quick|changed)$ ]] || quick=1
    QUICK_BUILD=$quick cmake -G Ninja -B "$1" "${options[@]}" .
}

build() {
    local targets=(all)
    case $1 in
    build-tsan) targets=(coordd fake_node disk_shim threaded_units) ;;
    build-fuzz) targets=(fuzz) ;;
    esac
    configure "$1" && ninja -C "$1" -j "$cores" "${targets[@]}"
}

# run NAME DIRECTORY CTEST_OPTION... runs the selected tests of a build.
run() {
    local name=$1 directory=$2
    shift 2
    step "$name" ctest --test-dir "$directory" -j $((2 * cores)) --timeout "$time_limit" --no-tests=error --output-on-failure \
        --test-output-size-passed 300000 --test-output-size-failed 300000 --test-output-truncation middle \
        --output-junit "$reports/$name.xml" "$@"
}

# enqueue QUEUE DIRECTORY CTEST_OPTION... adds the selected tests of a build to a queue.
enqueue() {
    mkdir -p "$reports/$1"
    helper schedule $slots_per_core "${@:2}" >>"$reports/$1/CTestTestfile.cmake" 2>>"$reports/enqueue.log" ||
        touch "$reports/enqueue.failed"
}

# drain QUEUE [CTEST_OPTION]... runs its tests, as many at a time as the cores can serve.
drain() {
    run "$1" "$reports/$1" -j $((slots_per_core * cores)) "${@:2}"
}

# use_oldest_toolchains puts them at the front of PATH. Only the tests clients.newest* use the newest ones.
use_oldest_toolchains() {
    local path
    path=$(/usr/bin/python3 -B -m tests.support.toolchains oldest printenv PATH) || return
    export PATH=$path TEST_TOOLCHAINS=oldest
    unset GOROOT JAVA_HOME
}

# idle FUNCTION only gets processor time that other work leaves unused, so it never delays a node.
idle() (
    chrt --idle --pid 0 "$BASHPID" || renice -n 19 "$BASHPID" >/dev/null
    time_limit=$((4 * time_limit)) "$1"
)

# together FOREGROUND BACKGROUND runs two functions, the second at idle priority.
# It fails if either does. They run as a pipeline because, unlike a background job, it receives Ctrl-C.
together() {
    { idle "$2" >&3 | "$1"; } 3>&1
    [ "${PIPESTATUS[*]}" = "0 0" ]
}

nodes() {
    drain nodes
}

compute() {
    drain compute
}

# clang-tidy comes last, because it takes minutes for files that it has not seen.
lint() {
    step toolchains use_oldest_toolchains && step configure configure build || return
    enqueue linters build -L lint -E clang_tidy
    enqueue clang-tidy build -L lint -R clang_tidy
    drain linters && drain clang-tidy
}

quick() {
    step build build build || return
    enqueue nodes build -L quick -L nodes
    enqueue compute build -L quick -L compute
    together nodes compute
}

changed() {
    local files=$reports/files.log
    step files helper changed files "$@" && TEST_CHANGED=$files lint && step build build build || return
    # In one queue with computations, a timing test must run alone, as ctest arranges by itself.
    run tests build -I "$(helper changed tests "$files")"
}

# The campaign runs these slow tests under ASan.
slow_with_asan='^(crash|sim\.(next_seeds|same_seed_same_life|tasks)|unit\.test_(budget|lock_random|election_random|queue_view|lock_many|lock_told|group|group_guard_all|group_leader|queue_losses|schedule_clock))$'

# TSan runs the files that exercise the threads most. The campaign runs the others.
threaded='^(api\.(client_limits|connections|fake_node|limits|lock_hold|waiting|watch)|process\.(life|offline|reload|tls))$'

# These tests start no node and no compiler. At idle priority, they give way to a timing test immediately.
pure='^(crash$|sim\.|unit\.)'

# Fuzzing ends after a fixed time, so like a timing test it must not wait for the processor.
nodes_fuzz_and_timing() {
    nodes
    drain fuzz
    drain timing
}

full() {
    local variant
    step build build build && step toolchains use_oldest_toolchains || return
    run released build -R '^cluster\.released\.'
    for variant in build-{tsan,asan,fuzz}; do step "$variant" build "$variant"; done

    enqueue nodes build -L full -LE timing -E "$pure|^cluster\.released\." -FA released
    enqueue nodes build-asan -L 'quick|long' -L nodes
    enqueue nodes build-tsan -L nodes -R "$threaded"
    enqueue fuzz build-fuzz -L full -R '^fuzz\.'
    enqueue timing build -L full -L timing -FA released
    enqueue compute build -L full -L compute -R "$pure"
    enqueue compute build-asan -L 'quick|long' -L compute -E "$slow_with_asan"
    enqueue compute build-tsan -L threads
    together nodes_fuzz_and_timing compute
}

if [ "$tier" = campaign ]; then
    # shellcheck source=tests/runner/campaign.sh
    . tests/runner/campaign.sh
    campaign "${@:2}"
    exit
fi

rm -rf "$reports"
mkdir -p "$reports" || exit 1
packages=(build test)
[ "$tier" = quick ] || packages+=(full)
[ "$tier" != full ] || packages+=(proxy deploy)
bash deploy/setup.sh "${packages[@]}" || { echo "0 passed, 1 failed"; exit 1; }
use_memory_for_test_data
echo "Running the $tier tier. Each step writes its log to build/reports/$tier."
"$tier" "${@:2}"
/usr/bin/python3 -B tests/count.py "$reports"
