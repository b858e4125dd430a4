#!/usr/bin/env bash
# image-root.sh ARCHITECTURE ROOT unpacks the Debian packages of the release's image into the new directory ROOT.
# It runs none of their programs, so it needs neither root nor an emulator. It creates what their installation would.
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ $# -eq 2 ] || { echo "usage: bash deploy/release/image-root.sh ARCHITECTURE ROOT" >&2; exit 2; }
architecture=$1 root=$(realpath -m -- "$2")
work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"

mapfile -t packages < <(awk '$1 == "run" || $1 == "image" {print $2}' "$here/../packages.txt")
bash "$here/download-packages.sh" "$architecture" --with-dependencies "${packages[@]}"
mkdir -p root/var/lib/dpkg
for package in *.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -C root -xp --no-same-owner --exclude=./usr/share/{info,lintian,locale,man}
    { dpkg-deb -f "$package"; printf 'Status: install ok installed\n\n'; } >>root/var/lib/dpkg/status # for vulnerability scanners
done

cd root
find usr/share/doc -type f ! -name copyright -delete
awk 1 usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
cp usr/share/libc-bin/nsswitch.conf etc
ln -s mawk usr/bin/awk
printf '%s\n' root:x:0:0::/root:/bin/sh coordd:x:7400:7400::/data:/bin/sh >etc/passwd
printf '%s\n' root:x:0: coordd:x:7400: >etc/group
mv -T "$work/root" "$root"
