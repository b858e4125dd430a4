#!/usr/bin/env bash
# Downloads Debian's source package of h2o into a directory and verifies it against SHA256SUMS. Root is not needed.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: bash deploy/h2o/download.sh DIRECTORY" >&2; exit 2; }
here=$(dirname "${BASH_SOURCE[0]}")
if ! bash "$here/../download-source.sh" "$here/SHA256SUMS" "$1"; then
    echo "h2o: copy the files that deploy/h2o/SHA256SUMS names into a directory, and run cmake with -DCOORDD_H2O_FILES=DIRECTORY." >&2
    exit 1
fi
