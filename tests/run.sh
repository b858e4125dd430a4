#!/usr/bin/env bash
# Installs missing packages, builds, and runs one tier of the tests. README.md describes the tiers.
# The last line counts the test cases. The exit status is 0 only if none failed.
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1

tier=${1:-quick}
case "$# $tier" in
[01]" quick" | "1 full" | *" campaign") ;;
*) echo "usage: bash tests/run.sh [full | campaign [--help]]" >&2; exit 2 ;;
esac

cores=$(nproc)
time_limit=900 # seconds for each test
reports=$PWD/build/reports/$tier

# Shorter allocation histories, and no one-second sleep when a process exits, save a third of the sanitizers' time.
# Some tests preload a library before ASan's own.
export ASAN_OPTIONS=malloc_context_size=4:quarantine_size_mb=16:verify_asan_link_order=0 TSAN_OPTIONS=atexit_sleep_ms=50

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

# build DIRECTORY configures and builds one of the four variants. The plain one reuses the objects of deploy/quickstart.sh.
build() {
    local targets=(all) options=(-DCOORDD_TESTS=ON ${TEST_WERROR:+-DCOORDD_WERROR=ON}) optimization=-O1
    case $1 in
    build-asan) options+=("-DCOORDD_SANITIZE=address,undefined") ;;
    build-tsan)
        options+=(-DCOORDD_SANITIZE=thread) targets=(coordd fake_node disk_shim)
        # The full tier's tests mostly wait. Those of the campaign also fill disks and open thousands of connections.
        [ "$tier" = campaign ] || targets+=(threaded_units) optimization=-O0
        ;;
    build-fuzz)
        options+=(-DCMAKE_C_COMPILER=clang -DCOORDD_FUZZ=ON "-DCOORDD_SANITIZE=address,undefined")
        targets=(fuzz)
        [ "$tier" = campaign ] || optimization=-O0 # Optimizing would take longer than the short fuzzing itself.
        ;;
    esac
    if [ "$1" != build ]; then
        options+=("-DCMAKE_C_FLAGS_RELWITHDEBINFO=$optimization")
        if [ -d build/h2o/files ]; then options+=("-DCOORDD_H2O_FILES=$PWD/build/h2o/files"); fi # All builds share one download.
    fi
    cmake -G Ninja -B "$1" "${options[@]}" . && ninja -C "$1" -j "$cores" "${targets[@]}"
}

# run NAME DIRECTORY CTEST_OPTION... runs the selected tests of a build.
run() {
    local name=$1 directory=$2
    shift 2
    step "$name" ctest --test-dir "$directory" -j $((2 * cores)) --timeout "$time_limit" --no-tests=error --output-on-failure \
        --test-output-size-passed 300000 --test-output-size-failed 300000 --test-output-truncation middle \
        --output-junit "$reports/$name.xml" "$@"
}

deploy() {
    step deploy env TEST_REPORT="$reports/deploy.xml" timeout --foreground $((2 * time_limit)) bash tests/deploy/run.sh "$tier"
}

# use_oldest_toolchains puts them at the front of PATH. Only the test clients.newest uses the newest ones.
use_oldest_toolchains() {
    local path
    path=$(/usr/bin/python3 -B -m tests.support.toolchains oldest printenv PATH) || return
    export PATH=$path TEST_TOOLCHAINS=oldest
    unset GOROOT JAVA_HOME
}

# idle FUNCTION only gets processor time that other work leaves unused, so a compiler never delays a node.
idle() (
    chrt --idle --pid 0 "$BASHPID" || renice -n 19 "$BASHPID" >/dev/null
    time_limit=$((3 * time_limit)) "$1"
)

# together FOREGROUND BACKGROUND runs two functions, the second at idle priority.
# They run as a pipeline because, unlike a background job, it receives Ctrl-C.
together() {
    { idle "$2" >&3 | "$1"; } 3>&1
}

quick_nodes() {
    run nodes build -L quick -L nodes -j $((3 * cores))
}

quick_compute() {
    run compute build -L quick -L compute
}

quick() {
    together quick_nodes quick_compute
}

nodes() {
    run nodes build -L full -L nodes -FA released
}

build_and_check() {
    step build-tsan build build-tsan
    step build-asan build build-asan
    step build-fuzz build build-fuzz
    run lint build -L full -R '^tidy\.'
    run compute build -L full -L compute -LE long -E '^(cluster\.released\.|tidy\.|sim\.seeds$)' -FA released
}

# TSan runs the files that exercise the threads most. The campaign runs the others.
nodes_with_sanitizers() {
    run tsan-nodes build-tsan -L nodes -LE campaign \
        -R '^(api\.(client_limits|connections|fake_node|limits|lock_hold|waiting|watch)|process\.(life|offline|reload|tls))$'
    run asan-nodes build-asan -L nodes -L 'quick|long'
}

# The campaign runs these slow tests under ASan.
slow_with_asan='^(crash|sim\.(next_seeds|same_seed_same_life)|unit\.test_(budget|lock_random|election_random|queue_view|lock_many|lock_told|group|group_guard_all|group_leader|queue_losses|schedule_clock))$'

timing() {
    run timing build -L full -L timing -FA released
}

# These tests start no node and no compiler. At idle priority, they give way to a timing test immediately.
pure_computation() {
    run asan-compute build-asan -L 'quick|long' -L compute -E "$slow_with_asan"
    run tsan-compute build-tsan -L threads
    run long build -L long -L compute
    run seeds build/tests/sim -R '^sim\.seeds$'
}

full() {
    step toolchains use_oldest_toolchains || return
    run released build -R '^cluster\.released\.'
    together nodes build_and_check
    together nodes_with_sanitizers deploy
    run fuzz build-fuzz -L full -R '^fuzz\.' # Fuzzing ends after a fixed time, so it must not wait for the processor.
    together timing pure_computation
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
[ "$tier" = quick ] || packages+=(full proxy deploy)
bash deploy/setup.sh "${packages[@]}" || { echo "0 passed, 1 failed"; exit 1; }
use_memory_for_test_data
echo "Running the $tier tier. Each step writes its log to build/reports/$tier."
step build build build && "$tier"
/usr/bin/python3 -B tests/count.py "$reports"
