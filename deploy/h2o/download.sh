#!/usr/bin/env bash
# Downloads Debian's source package of h2o into a directory and verifies it against SHA256SUMS.
# apt does the transfer, so the machine's own archive, proxy and credentials apply. Root is not needed.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: bash deploy/h2o/download.sh DIRECTORY" >&2; exit 2; }
sums=$(dirname "${BASH_SOURCE[0]}")/SHA256SUMS
mkdir -p -- "$1"
directory=$(realpath -- "$1")
apt_helper=/usr/lib/apt/apt-helper

# Only the package lists say which archive is Debian's. Without them, every configured archive is a candidate.
# shellcheck disable=SC2016 # apt expands $(REPO_URI)
archives() {
    [ -x $apt_helper ] || return 0
    { apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | grep . ||
        apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Component: main'; } | sort -u
}

matches() { # a checksum and a file
    [ -f "$2" ] && [ "$(sha256sum <"$2")" = "$1  -" ]
}

download() { # a checksum and a file name
    local archive partial=$directory/$2.$$ errors=
    for archive in $(archives); do
        if errors+=$($apt_helper -qq -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 download-file \
            "${archive}pool/main/h/h2o/${2//+/%2b}" "$partial" "SHA256:$1" 2>&1 </dev/null)$'\n' && matches "$1" "$partial"; then
            mv -- "$partial" "$directory/$2"
            return
        fi
        rm -f -- "$partial" "$partial.FAILED"
    done
    printf '%s' "$errors" >&2
    echo "h2o: could not download $2 from a Debian archive that apt is configured to use." >&2
    echo "h2o: copy the files that deploy/h2o/SHA256SUMS names into a directory, and run cmake with -DCOORDD_H2O_FILES=DIRECTORY." >&2
    exit 1
}

while read -r sum name; do
    matches "$sum" "$directory/$name" || download "$sum" "$name"
done <"$sums"
