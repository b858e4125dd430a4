#!/usr/bin/env bash
# Installs the Debian packages that coordd needs: deploy/setup.sh build, or deploy/setup.sh build test bench.
# Touches nothing, and needs no rights, when they are all there.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ $# -gt 0 ] || set -- build
kinds=$(awk '/^[a-z]/ && !seen[$1]++ {print $1}' "$here/packages.txt")
for kind in "$@"; do
    if ! grep -qxF -- "$kind" <<<"$kinds"; then
        echo "usage: deploy/setup.sh KIND..., where KIND is one of: ${kinds//$'\n'/ }" >&2
        exit 2
    fi
done

wanted=()
declare -A instead # others that do as well
while read -r kind package others; do
    case " $* " in *" $kind "*) wanted+=("$package") instead[$package]=$others ;; esac
done < <(grep -v '^#' "$here/packages.txt")

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    cat >&2 <<END
setup: this system has no apt-get. On Fedora, Alpine or any other system, build and run coordd in a container:
    docker build -f deploy/Dockerfile -t coordd .
    docker run -d -p 127.0.0.1:7400:7400 -v coordd:/data coordd
setup: to build without a container, follow deploy/h2o/README.md. It needs what these packages hold: ${wanted[*]%\?}
END
    exit 1
fi

# An optional package counts as missing only if apt's current lists offer it.
find_missing() {
    local package name states
    missing=()
    for package in "${wanted[@]}"; do
        name=${package%\?}
        # shellcheck disable=SC2086 # several words
        states=$(dpkg-query -W -f '${db:Status-Status}\n' "$name" ${instead[$package]} 2>/dev/null) || true # fails when it knows one of them not
        if grep -qx installed <<<"$states"; then continue; fi
        if [ "$name" = "$package" ] || [[ $(LC_ALL=C apt-cache policy "$name" 2>/dev/null) =~ Candidate:\ [0-9] ]]; then missing+=("$name"); fi
    done
}
find_missing
if [ ${#missing[@]} -eq 0 ]; then
    echo "setup: all packages are installed"
    exit 0
fi

as_root=()
if [ "$(id -u)" -ne 0 ]; then
    if ! command -v sudo >/dev/null; then
        echo "setup: needs root (or sudo) for: apt-get install ${missing[*]}" >&2
        exit 1
    fi
    as_root=(sudo)
fi

output=$(mktemp)
trap 'rm -f "$output"' EXIT
run() {
    if ! "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 "$@" </dev/null >"$output" 2>&1; then
        cat "$output" >&2
        echo "setup: apt-get $1 failed" >&2
        exit 1
    fi
}
# Debian starts what it installs. Tests and benchmarks start their own and want no others, but those that were there stay.
services=()
if [ -d /run/systemd/system ]; then
    for service in beanstalkd prometheus redis-server docker.socket docker docker-registry containerd etcd patroni postgresql apache2 caddy haproxy nginx; do
        systemctl cat "$service" >"$output" 2>&1 || services+=("$service")
    done
fi
run update
find_missing
echo "setup: installing ${missing[*]}"
run install -y --no-install-recommends --no-remove "${missing[@]}"
for service in ${services[@]+"${services[@]}"}; do
    if systemctl cat "$service" >"$output" 2>&1; then "${as_root[@]}" systemctl disable --quiet --now "$service"; fi
done
echo "setup: done"
