#!/usr/bin/env bash
# sign.sh DIR KEY verifies the release in DIR, and signs its checksums with a GnuPG key into DIR/SHA256SUMS.asc.
# It is a separate step, so that the machine that builds the release does not need the key.
set -euo pipefail

[[ $# -eq 2 && $1 && $2 ]] || { echo "usage: bash deploy/release/sign.sh DIR KEY" >&2; exit 2; }
if ! bash "$(dirname "${BASH_SOURCE[0]}")/verify.sh" "$1"; then
    echo "sign: the files in $1 do not match SHA256SUMS, so nothing was signed" >&2
    exit 1
fi
signature=$(gpg --local-user "$2" --armor --detach-sign --output - -- "$1/SHA256SUMS")
printf '%s\n' "$signature" >"$1/SHA256SUMS.asc"
