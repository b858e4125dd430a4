#!/usr/bin/env bash
# Builds the wheel of the Python library and the npm archive of the TypeScript library. It does not write to the checkout.
#
#   libraries.sh OUTPUT_DIRECTORY [NODE_MODULES]
#
# NODE_MODULES is a directory that has the development dependencies of the TypeScript library. By default, npm downloads them.
# RELEASE_REPOSITORY, if set, becomes repository.url in the npm archive.
set -euo pipefail
umask 022
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
clients=$top/api/clients

if [ $# -lt 1 ] || [ $# -gt 2 ] || [ ! -d "$1" ] || [ ! -d "${2:-.}" ]; then
    echo "usage: libraries.sh OUTPUT_DIRECTORY [NODE_MODULES]; both directories must exist" >&2
    exit 2
fi
output=$(realpath -- "$1") modules=${2:+$(realpath -- "$2")}

version=$(sed -n 's/^project(coordd VERSION \([0-9.]*\).*/\1/p' "$top/CMakeLists.txt")
for file in python/pyproject.toml typescript/package.json; do
    if ! grep -Eq "^ *\"?version\"? ?[=:] \"${version//./\\.}\"" "$clients/$file"; then
        echo "libraries: set the version in api/clients/$file to $version, as in CMakeLists.txt" >&2
        exit 1
    fi
done

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tar -C "$clients" --exclude={node_modules,dist,build,__pycache__,'*.egg-info','*.tgz'} -c python typescript | tar -C "$scratch" -x --no-same-owner
for library in python typescript; do cp "$top/LICENSE" "$scratch/$library"; done

cd "$scratch/python"
/usr/bin/python3 -c 'from setuptools import build_meta; build_meta.build_wheel("dist")'

cd "$scratch/typescript"
if [ "$modules" ]; then
    ln -s "$modules" node_modules
else
    npm install --include=dev --ignore-scripts --no-audit --no-fund --no-package-lock
fi
node build.mjs
npm pkg delete scripts # npm 12 warns about a package that has a prepare script, even if it is already compiled.
[ -z "${RELEASE_REPOSITORY:-}" ] || npm pkg set repository.type=git "repository.url=$RELEASE_REPOSITORY"
npm pack --no-update-notifier

mv "$scratch/python/dist/coordd-$version-py3-none-any.whl" "$scratch/typescript/coordd-$version.tgz" "$output"
