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

libunistring_notices() {
    heading libunistring
    cat <<'END'
This program is linked statically with libunistring, which is covered by the GNU Lesser General Public License, version 3
or later. You may modify it, link coordd with your version, and reverse engineer the program to debug those changes.
Its source is Debian's source package libunistring, which each release of coordd includes in coordd-VERSION-static-inputs.tar.
coordd's own source is available under the Apache License 2.0, and its file deploy/static/README.md explains how to relink.

END
    cat "$1" /usr/share/common-licenses/{LGPL-3,GPL-3}
}

for file; do
    case $file in
    */h2o/source) h2o_notices "$file"; continue ;;
    */liblmdb) heading LMDB; cat "$file"/{COPYRIGHT,LICENSE}; continue ;;
    */libunistring-dev/*) libunistring_notices "$file"; continue ;;
    */liblmdb-dev/*) heading LMDB ;;
    */libzstd-dev/*) heading zstd ;;
    */zlib1g-dev/*) heading zlib ;;
    */libjansson-dev/*) heading jansson ;;
    */libyaml-dev/*) heading libyaml ;;
    */libnghttp2-dev/*) heading nghttp2 ;;
    */libsodium-dev/*) heading libsodium ;;
    */libc6-dev/*) heading glibc ;;
    */libcrypt-dev/*) heading libxcrypt ;;
    */libssl-dev/*) heading OpenSSL ;;
    */libgcc-12-dev/*) heading libgcc ;;
    /usr/share/common-licenses/*) heading "$file (the text to which the notices above refer)" ;;
    *) heading "$(basename "$(dirname "$file")")" ;;
    esac
    cat "$file"
done
