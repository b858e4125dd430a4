#!/usr/bin/env bash
# bare.sh SUITE ROOT creates a minimal Debian system (SUITE is bookworm or trixie) in the new directory ROOT.
# Like Debian's slim container images, it has apt but no package lists, documentation or manual pages.
# It uses the Debian archive and the apt settings of this machine, and needs root and mmdebstrap.
set -euo pipefail

fail() {
    echo "bare.sh: $*" >&2
    exit 1
}

if [ $# -ne 2 ]; then
    echo "usage: bash tests/deploy/bare.sh SUITE ROOT" >&2
    exit 2
fi
suite=$1 root=${2%/}
[ "$(id -u)" -eq 0 ] || fail "creating a system needs root"
[ ! -e "$root" ] || fail "$root already exists"
command -v mmdebstrap >/dev/null || fail "mmdebstrap is missing; run: bash deploy/setup.sh deploy"

find_archive() {
    # shellcheck disable=SC2016 # apt expands the field
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Identifier: Packages' | sed -n 1p
}
[ "$(find_archive)" ] || apt-get -qq update || true
archive=$(find_archive)
[ "$archive" ] || fail "apt has no Debian archive among its sources"

# The system gets its final name only when it is complete.
mkdir -p "$(dirname "$root")"
work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
apt-config dump | grep '^Acquire::https\?::' >"$work/apt.conf" || true
printf '%s\n' force-unsafe-io path-exclude=/usr/share/{doc,info,locale,man}/\* 'path-include=/usr/share/doc/*/copyright' \
    'path-include=/usr/share/doc/coordd*' 'path-include=/usr/share/man/man1' 'path-include=/usr/share/man/man1/coordd*' >"$work/dpkg.cfg"
options=(--mode=root --variant=minbase --aptopt="$work/apt.conf" --dpkgopt="$work/dpkg.cfg")
if [ "$suite" = bookworm ]; then # Without this, Debian 12 installs Perl only to merge /usr.
    options+=(--include=usr-is-merged --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr)
fi
exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&- # mmdebstrap passes a new descriptor to dash, which accepts only one digit.
if ! unshare --mount mmdebstrap "${options[@]}" "$suite" "$work/root" "deb $archive $suite main" >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    fail "mmdebstrap could not create Debian $suite"
fi
mv "$work/root" "$root"
