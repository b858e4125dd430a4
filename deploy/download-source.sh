#!/usr/bin/env bash
# download-source.sh SHA256SUMS DIRECTORY downloads the files of a Debian source package that SHA256SUMS names, and verifies them.
# apt does the transfer, so the machine's own archive, proxy and credentials apply. Root is not needed.
set -euo pipefail

[ $# -eq 2 ] || { echo "usage: bash deploy/download-source.sh SHA256SUMS DIRECTORY" >&2; exit 2; }
sums=$1
mkdir -p -- "$2"
directory=$(realpath -- "$2")
apt_helper=/usr/lib/apt/apt-helper

# Only the package lists say which archive is Debian's. Without them, every configured archive is a candidate.
# shellcheck disable=SC2016 # apt expands $(REPO_URI)
pools() {
    [ -x $apt_helper ] || return 0
    {
        apt-get indextargets --format '$(REPO_URI)pool/main' 'Label: Debian' | grep . ||
            apt-get indextargets --no-release-info --format '$(REPO_URI)pool/main' 'Component: main'
    } | sort -u
    apt-get indextargets --format '$(REPO_URI)pool/updates/main' 'Label: Debian-Security' | sort -u
}

matches() { # a checksum and a file
    [ -f "$2" ] && [ "$(sha256sum <"$2")" = "$1  -" ]
}

download() { # a checksum and a file name
    local pool package=${2%%_*} partial=$directory/$2.$$ errors=
    local folder=${package:0:1}
    [[ $package != lib* ]] || folder=${package:0:4}
    for pool in $(pools); do
        if errors+=$($apt_helper -qq -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 download-file \
            "$pool/$folder/$package/${2//+/%2b}" "$partial" "SHA256:$1" 2>&1 </dev/null)$'\n' && matches "$1" "$partial"; then
            mv -- "$partial" "$directory/$2"
            return
        fi
        rm -f -- "$partial" "$partial.FAILED"
    done
    printf '%s' "$errors" >&2
    echo "$package: could not download $2 from a Debian archive that apt is configured to use." >&2
    exit 1
}

while read -r sum name; do
    matches "$sum" "$directory/$name" || download "$sum" "$name"
done <"$sums"
