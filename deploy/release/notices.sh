#!/usr/bin/env bash
# notices.sh LIBRARY... prints the licences of the code that is linked into coordd.
# Each LIBRARY is the source directory of h2o or LMDB, or the /usr/share/doc/PACKAGE/copyright of a static library.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
: "${1:?usage: bash deploy/release/notices.sh LIBRARY...}"

heading() {
    local rule="================================================================================"
    printf '\n%s\n%s\n%s\n\n' "$rule" "$1" "$rule"
}

echo "The coordd program contains the following third-party software."

h2o_notices() {
    local h2o=$1 name file text
    heading h2o
    cat "$h2o/LICENSE"
    printf '\nThe source files of the h2o library carry these copyright notices:\n\n'
    find "$h2o/lib" "$h2o/include" -name '*.[ch]' -exec awk '
        FNR == 1 || /^ \*\/? *$/ { inside = 0 }
        /^ \* Copyright/ { inside = 1; printf "\n" }
        inside { sub(/^ \* */, ""); printf "%s ", $0 }' {} + | sed 's/ *$//; /^$/d' | LC_ALL=C sort -u

    grep -v '^#' "$here/h2o-parts.txt" | while read -r name _ file; do
        heading "$name (bundled with h2o)"
        case $file in
        *.[ch]) text=$(sed '/\*\//q' "$h2o/$file") ;; # The licence is the first comment.
        *) text=$(cat "$h2o/$file") ;;
        esac
        if ! grep -qi copyright <<<"$text"; then
            echo "notices.sh: $h2o/$file does not start with a licence" >&2
            exit 1
        fi
        printf '%s\n' "$text"
    done
}

for file; do
    case $file in
    */h2o/source) h2o_notices "$file"; continue ;;
    */liblmdb) heading LMDB; cat "$file"/{COPYRIGHT,LICENSE}; continue ;;
    */liblmdb-dev/*) heading LMDB ;;
    */libzstd-dev/*) heading zstd ;;
    */zlib1g-dev/*) heading zlib ;;
    */libjansson-dev/*) heading jansson ;;
    */libyaml-dev/*) heading libyaml ;;
    */libnghttp2-dev/*) heading nghttp2 ;;
    */libc6-dev/*) heading glibc ;;
    */libcrypt-dev/*) heading libxcrypt ;;
    */libssl-dev/*) heading OpenSSL ;;
    */libgcc-12-dev/*) heading libgcc ;;
    /usr/share/common-licenses/*) heading "$file (the text to which the notices above refer)" ;;
    *) heading "$(basename "$(dirname "$file")")" ;;
    esac
    cat "$file"
done
