#!/usr/bin/env bash
# Builds a release and tests what ships. See README.md.
#   run.sh full [PYTEST_ARGUMENT]...        the amd64 files on a bare Debian 13, HTTP framing and the alerts
#   run.sh campaign [PYTEST_ARGUMENT]...    also Debian 12, arm64, systemd, Docker and Kubernetes
# On a machine that cannot run these tests, it prints SKIPPED and succeeds.
# ENGINE_DIR names a directory that keeps builds, bare systems and images for the next run.
# TEST_REPORT names a report file for tests/count.py.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/bin # Debian's docker, whichever others there are
export DEBIAN_FRONTEND=noninteractive
unset TMPDIR # The bare systems inherit the environment, and that directory does not exist in them.

mode=${1:-}
if [ "$mode" != full ] && [ "$mode" != campaign ]; then
    echo "usage: bash tests/deploy/run.sh full|campaign [PYTEST_ARGUMENT]..." >&2
    exit 2
fi
shift
pytest_arguments=("$@")
engine=tests/deploy/engine.sh
kept=${ENGINE_DIR:+yes}
ENGINE_DIR=$(realpath -m "${ENGINE_DIR:-$(mktemp -d /var/tmp/coordd-deploy.XXXXXX)}")
export ENGINE_DIR TEST_MACHINES=$ENGINE_DIR TEST_COMMIT=tested
mkdir -p "$ENGINE_DIR"
summaries=$ENGINE_DIR/summaries # the skips and the last line of each pytest run
: >"$summaries"
release_binary=$ENGINE_DIR/unpacked/usr/bin/coordd
static_binary=$ENGINE_DIR/unpacked/static/coordd
skipped='' failed=0

finish() {
    local status=$?
    [ "$mode" = full ] || bash $engine down
    if [ "${TEST_REPORT:-}" ]; then
        [ $status -ne 0 ] || status=run
        cat >"$TEST_REPORT" <<END
<testsuite><testcase name="deploy" status="$status">$skipped<system-out>$(cat "$summaries")</system-out></testcase></testsuite>
END
    fi
    [ "$kept" ] || rm -rf --one-file-system "$ENGINE_DIR"
}
trap finish EXIT

skip() { # Ends the run. Tests that have already run still count.
    echo "SKIPPED: $1"
    if [ -s "$summaries" ]; then echo "1 skipped in 0s" >>"$summaries"; else skipped='<skipped message="SKIP"/>'; fi
    echo "SKIPPED: $1" >>"$summaries"
    exit $failed
}

step() { # Takes a title and a command, and shows the command's output only if it fails.
    local title=$1 log=$ENGINE_DIR/step.log
    shift
    echo "deploy: $title (at $SECONDS s)"
    "$@" >"$log" 2>&1 </dev/null && return
    tail -n 80 "$log" >&2
    echo "deploy: failed: $title" >&2
    exit 1
}

pytest=(/usr/bin/python3 -B -m pytest -q)
run_tests() { # Takes a pytest command. A failure does not stop the later tests.
    local status=0
    "$@" "${pytest_arguments[@]}" </dev/null | tee "$ENGINE_DIR/pytest.log" || status=$?
    sed -n '/^SKIPPED /p;$p' "$ENGINE_DIR/pytest.log" | tr -d '<&' >>"$summaries"
    grep -qE '^[0-9]+ [a-z].* in [0-9.]+s|^=+ .* in [0-9.]+s' "$ENGINE_DIR/pytest.log" || failed=1 # It exited before its summary.
    # Status 5 means that no test was selected, which the caller's arguments may intend.
    [ $status -eq 0 ] || { [ $status -eq 5 ] && [ ${#pytest_arguments[@]} -gt 0 ]; } || failed=1
}

bare() {
    [ -d "$ENGINE_DIR/$1" ] || step "creating a bare Debian $1" bash tests/deploy/bare.sh "$1" "$ENGINE_DIR/$1"
}

# Copies the bare system and the downloads from the cache, where they last until their recipes or the machine's libraries change.
# The build gets a fixed place in the clone, because a compiler cache recognizes files by their relative paths.
use_cache() {
    local cache builds=$PWD/build-release
    cache=~/.cache/coordd-tests/deploy/$({
        cat tests/deploy/bare.sh deploy/{h2o,static}/{download.sh,SHA256SUMS} deploy/static/libraries.txt
        cat deploy/lmdb/SHA256SUMS deploy/release/image-root.sh
        grep -E '^(run|image) ' deploy/packages.txt
        dpkg-query --show '*-dev' tzdata
        apt-config dump Acquire # The bare system has copies of these settings.
        apt-get indextargets --no-release-info | grep '^Repo-URI' | sort -u
    } | sha256sum | cut -c 1-16)
    rm -rf "$builds"
    mkdir -p "$cache" "$builds"
    {
        flock 9
        ENGINE_DIR=$cache bare trixie
        step "downloading h2o" bash deploy/h2o/download.sh "$cache/h2o"
        step "downloading LMDB" bash deploy/download-source.sh deploy/lmdb/SHA256SUMS "$cache/lmdb"
        step "downloading the static libraries" bash deploy/static/download.sh amd64 "$cache/static-files"
        [ -d "$cache/image-amd64" ] || step "downloading the image's packages" bash deploy/release/image-root.sh amd64 "$cache/image-amd64"
    } 9>"$cache.lock"
    cp -a "$cache/trixie" "$ENGINE_DIR"
    cp -a "$cache"/{h2o,lmdb,static-files,image-amd64} "$builds"
    ln -s "$builds" "$ENGINE_DIR/builds"
}

# Builds the release with the given options, and checks the HTTP framing of its binaries, which have their own build of h2o.
release() {
    rm -rf "$ENGINE_DIR/release" "$ENGINE_DIR/unpacked"
    step "building the release" bash deploy/release.sh --werror --build-dir "$ENGINE_DIR/builds" \
        --repository https://github.com/Team/Coordd "$@" "$ENGINE_DIR/release"
    dpkg-deb -x "$ENGINE_DIR"/release/coordd_*_amd64.deb "$ENGINE_DIR/unpacked"
    mkdir "${static_binary%/*}"
    tar -C "${static_binary%/*}" --strip-components=1 -xf "$ENGINE_DIR"/release/coordd-*-amd64-static.tar.gz
    run_tests env "TEST_COORDD=$release_binary" "${pytest[@]}" tests/api/test_framing.py
    run_tests env "TEST_COORDD=$static_binary" "${pytest[@]}" tests/api/test_framing.py
}

fake_node() { # Some API tests need it, whichever program they test.
    cmake -DCOORDD_TESTS=ON "$ENGINE_DIR/builds/amd64" && ninja -C "$ENGINE_DIR/builds/amd64" fake_node
}

image() { # The build arguments equal those of Compose, so that its build finds every layer in the cache.
    bash $engine in env DOCKER_BUILDKIT=1 docker build --network=host --build-arg COMMIT=$TEST_COMMIT --build-arg COORDD_IMAGE= \
        -f deploy/Dockerfile -t coordd .
}

# A Debian 12 that boots and has the release installed. /newer.deb is a package from plain cpack to upgrade to.
# The libraries are for the old versions that two tests install.
machine() {
    local root=$ENGINE_DIR/machine packages="/coordd.deb systemd-sysv dbus libh2o-evloop0.13 libjansson4 liblmdb0 libnghttp2-14 libyaml-0-2 libzstd1"
    rm -rf "$root" && cp -a "$ENGINE_DIR/bookworm" "$root" && cp "$ENGINE_DIR"/release/coordd_*_amd64.deb "$root/coordd.deb" &&
        chroot "$root" sh -c "apt-get update && apt-get install -y --no-install-recommends $packages" &&
        cpack --config "$ENGINE_DIR/builds/amd64/CPackConfig.cmake" -B "$ENGINE_DIR/newer" &&
        cp "$ENGINE_DIR/newer/coordd.deb" "$root/newer.deb"
}

# A Debian 12 on which a user has built and installed the last commit, and then deleted the clone.
installed() {
    local root=$ENGINE_DIR/installed
    rm -rf "$root" && cp -a "$ENGINE_DIR/bookworm" "$root" && mkdir "$root/clone" &&
        git -c safe.directory='*' archive HEAD | tar -x -C "$root/clone" &&
        unshare --mount --pid --fork --root="$root" --mount-proc bash -exc '
            cd /clone
            bash deploy/setup.sh build
            cmake -G Ninja -B build .
            ninja -C build
            cmake --install build
            cd /
            rm -r /clone'
}

# Debian has neither a Kubernetes API server nor version 2 of Docker Compose.
programs() {
    micromamba create -y -p "$ENGINE_DIR/programs" -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 \
        etcd=3.4.16 docker-compose=2.40.1 docker-buildx=0.34.1
}

[ "$(id -u)" -eq 0 ] || skip "installing into a bare system needs root"
unshare --mount --net --propagation private mount -t tmpfs tmpfs "$ENGINE_DIR" || skip "namespaces or mounts are refused here"
# shellcheck source=/dev/null
[ "$(. /etc/os-release && echo "${ID:-} ${VERSION_ID:-} $(uname -m)")" = "debian 12 x86_64" ] ||
    skip "a release can be built only on Debian 12 (amd64)"

if [ "$mode" = full ]; then
    bash deploy/setup.sh build test full deploy
    [ "$kept" ] || use_cache
    bare trixie
    release --amd64-only
    run_tests "${pytest[@]}" -m "not campaign" tests/deploy/test_{release,publish,upload,static,static_files,monitoring}.py
    exit $failed
fi

unset CMAKE_C_COMPILER_LAUNCHER # The campaign builds the release exactly as it ships, without a compiler cache.
bash deploy/setup.sh build test full campaign deploy release
bare trixie
bare bookworm
release
# These tests install packages, so they run in the machine's network.
run_tests env "TEST_COORDD=$release_binary" "${pytest[@]}" \
    tests/deploy/test_{release,publish,upload,workflow,static,static_files,fresh_clone,installation_lines}.py
step "building the fake node" fake_node
# The deselected case expects that Asia/Gaza is rejected. The static program knows that zone, as test_static.py checks.
run_tests env "TEST_COORDD=$static_binary" "TEST_FAKE_NODE=$ENGINE_DIR/builds/amd64/tests/api/fake_node" \
    "${pytest[@]}" -m "not campaign" tests/api --deselect api/test_times.py::test_without_tzdata_there_are_zones

bash $engine up build || skip "no Docker engine starts here"
bash $engine in docker image inspect debian:bookworm-slim >/dev/null 2>&1 ||
    step "importing the base image" bash $engine base "$ENGINE_DIR/bookworm"
bash $engine in docker run --rm --network=none debian:bookworm-slim true || skip "the Docker engine cannot start a container here"
step "building the image" image
bash $engine down

step "creating a Debian that boots" machine
step "building and installing a clone" installed
released=''
for commit in $(head -n 1 tests/released/versions.txt) $(tail -n 1 tests/released/versions.txt); do
    step "building the release $commit" \
        bash tests/cluster/released.sh "$PWD" "$commit" "$ENGINE_DIR/released" "$ENGINE_DIR/builds/amd64/h2o"
    released+=:$ENGINE_DIR/released/$commit/build/coordd
done
if [ ! -e "$ENGINE_DIR/programs" ] && command -v micromamba >/dev/null; then
    step "installing a Kubernetes API server" programs
fi

# These tests use fixed ports, so they run in the engine's own network.
bash $engine up
run_tests bash $engine in env "TEST_RELEASED=${released#:}" \
    "${pytest[@]}" --durations=10 tests/deploy/test_{compose,compose_init,compose_secure,kubernetes,monitoring,package,readme}.py
[ $failed -eq 0 ]
