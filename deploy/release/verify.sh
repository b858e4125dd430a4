#!/usr/bin/env bash
# verify.sh DIR succeeds if DIR has exactly the files of its SHA256SUMS, and perhaps a signature. It prints the differences.
set -euo pipefail
shopt -s extglob

CDPATH='' cd -- "${1:?usage: bash deploy/release/verify.sh DIR}"
[ -s SHA256SUMS ]
diff <(sort SHA256SUMS) <(sha256sum -- !(SHA256SUMS|SHA256SUMS.asc) | sort) >&2
