#!/usr/bin/env bash
# download-packages.sh ARCHITECTURE PACKAGE... downloads the newest versions of Debian packages into the current directory.
# With --with-dependencies before the packages, it also downloads everything that they depend on.
# It uses private package lists, so the machine needs no foreign architecture and none of its packages change.
set -euo pipefail
architecture=${1:?usage: bash deploy/release/download-packages.sh ARCHITECTURE PACKAGE...}
shift
state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
mkdir -p "$state/lists/partial"
: >"$state/status"
apt=(apt-get -qq -o "Dir::State::Lists=$state/lists" -o "Dir::State::Status=$state/status" -o "Dir::Cache=$state"
    -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o Acquire::Languages=none -o Acquire::Retries=3)

# An unrelated source may fail. If Debian's own source fails, the download does too.
"${apt[@]}" update || true
if [ "${1:-}" = --with-dependencies ]; then
    mkdir -p "$state/archives/partial"
    "${apt[@]}" -o Debug::NoLocking=true -o "Dir::Cache::Archives=$state/archives" install --download-only --no-install-recommends "${@:2}"
    mv "$state"/archives/*.deb .
else
    "${apt[@]}" download "$@"
fi
