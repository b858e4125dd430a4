#!/usr/bin/env bash
# Reports everything that .ci/run needs and cannot install. Without one of these, a test would be skipped, which fails the run.
# It runs in the top directory, before any package is installed.
status=0

need() { # Takes a description and a command that checks it.
    "${@:2}" >/dev/null 2>&1 && return
    echo ".ci/run needs $1" >&2
    status=1
}

has_history() {
    local commit
    [ -e .git ] || return
    command -v git || { [ ! -e .git/shallow ]; return; }
    while read -r commit; do
        git -c safe.directory='*' cat-file -e "$commit^{commit}" || return
    done <tests/released/versions.txt
}

# shellcheck source=/dev/null
need "Debian 12 on amd64, to build the release" test "$(. /etc/os-release && echo "$ID $VERSION_ID $HOSTTYPE")" = "debian 12 x86_64"
need "root" test $EUID -eq 0
need "micromamba on the PATH, to install toolchains from conda-forge" command -v micromamba
need "the whole git history: run git fetch --unshallow in a clone" has_history
need "the right to create namespaces and mounts: start a container with --privileged" \
    unshare --mount --net --pid --fork --propagation private mount -t tmpfs tmpfs tests
need "a hard limit of at least 19000 open files (ulimit -Hn)" test "$(ulimit -Hn)" -ge 19000
need "the IPv6 loopback address ::1" grep -qE '^0{31}1 ' /proc/net/if_inet6

[ $status -eq 0 ] || echo "To run only the tests that this machine can, use: bash tests/run.sh full" >&2
[ $status -eq 0 ]
