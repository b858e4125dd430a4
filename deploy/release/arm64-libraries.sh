#!/usr/bin/env bash
# arm64-libraries.sh ROOT unpacks Debian's arm64 builds of the libraries that coordd needs into the new directory ROOT.
# ROOT/packages lists the name and the version of each package.
set -euo pipefail
root=${1:?usage: bash deploy/release/arm64-libraries.sh ROOT}
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir root
bash "$here/download-packages.sh" arm64 libcrypt-dev libcrypt1 libcurl4-openssl-dev libjansson-dev libnghttp2-dev \
    libyaml-dev libsasl2-dev libsodium-dev libssl-dev libssl3 libunistring-dev libzstd-dev zlib1g-dev
for package in *.deb; do
    dpkg-deb -x "$package" root
    # shellcheck disable=SC2016 # dpkg-deb expands the fields
    dpkg-deb -W --showformat '${Package} ${Version}\n' "$package" >>root/packages
done
# The link in the package is absolute, so it would lead out of ROOT.
ln -sfr root/lib/aarch64-linux-gnu/libcrypt.so.1 root/usr/lib/aarch64-linux-gnu/libcrypt.so
cd "$OLDPWD"
mv "$work/root" "$root"
