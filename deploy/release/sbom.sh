#!/usr/bin/env bash
# sbom.sh BINARY VERSION ARCHITECTURE [PACKAGES [static]] prints a CycloneDX 1.5 bill of materials for a release binary.
# PACKAGES is the list that arm64-libraries.sh or static/unpack.sh writes. Without it, the versions are those installed on this machine.
# Shared libraries are not components: the system that runs coordd supplies and updates them.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
binary=$1 version=$2 architecture=$3 packages=${4:-} linkage=${5:-}

package_version() {
    if [ "$packages" ]; then
        sed -n "s/^$1 //p" "$packages" | grep .
    else
        dpkg-query -W -f '${Version}' "$1:$architecture"
    fi
}

pinned_version() { # a source package, and the folder whose SHA256SUMS pins it
    sed -n "s/.* $1_\(.*\)\.debian\.tar\.xz\$/\1/p" "$here/../$2/SHA256SUMS" | grep .
}

purl() { # Debian package, version, architecture, and Debian's release (default: 12)
    local escaped=${2//+/%2B}
    echo "pkg:deb/debian/$1@$escaped?arch=$3&distro=debian-${4:-12}"
}

references=()
component() { # name, version, licence, purl
    local licence="{\"license\": {\"id\": \"$3\"}}"
    [[ $3 != *' '* && $3 != LicenseRef-* ]] || licence="{\"expression\": \"$3\"}"
    [ ${#references[@]} -eq 0 ] || echo ,
    references+=("\"$1\"")
    printf '    {"type": "library", "bom-ref": "%s", "name": "%s", "version": "%s",\n' "$1" "$1" "$2"
    printf '     "licenses": [%s], "purl": "%s"}' "$licence" "$4"
}

h2o=$(pinned_version h2o h2o)
lmdb=$(pinned_version lmdb lmdb)
if [ "$linkage" = static ]; then
    libraries=$(grep -v '^#' "$here/../static/libraries.txt")
else
    libraries=$(grep -E '^(zstd|zlib|jansson|libyaml|nghttp2|libsodium|libunistring) ' "$here/../static/libraries.txt")
fi
checksum=$(sha256sum <"$binary")

cat <<END
{
  "bomFormat": "CycloneDX",
  "specVersion": "1.5",
  "version": 1,
  "metadata": {
    "timestamp": "$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" +%Y-%m-%dT%H:%M:%SZ)",
    "component": {"type": "application", "bom-ref": "coordd", "name": "coordd", "version": "$version",
      "licenses": [{"license": {"id": "Apache-2.0"}}], "purl": "pkg:generic/coordd@$version?arch=$architecture${linkage:+&linkage=$linkage}",
      "hashes": [{"alg": "SHA-256", "content": "${checksum%% *}"}]}
  },
  "components": [
END
component h2o "$h2o" MIT "$(purl h2o "$h2o" source)"
component lmdb "$lmdb" OLDAP-2.8 "$(purl lmdb "$lmdb" source 13)"
while read -r name package source licence; do
    release=$(package_version "$package") built_for=$architecture
    [ "$package" != tzdata ] || built_for=all
    component "$name" "$release" "$licence" "$(purl "$package" "$release" "$built_for")&upstream=$source"
done <<<"$libraries"
if [ "$linkage" = static ]; then
    curl=$(pinned_version curl static)
    component curl "$curl" curl "$(purl curl "$curl" source)"
    # The compiler supplies its runtime library.
    if [ "$architecture" = amd64 ]; then package=libgcc-12-dev built_for=amd64; else package=libgcc-12-dev-arm64-cross built_for=all; fi
    release=$(dpkg-query -W -f '${Version}' "$package:$built_for")
    component libgcc "$release" 'GPL-3.0-or-later WITH GCC-exception-3.1' "$(purl $package "$release" $built_for)&upstream=gcc-12"
fi
# The bundled parts have no versions of their own, so they are identified by their place in h2o's source package.
while read -r name licence _; do
    component "$name" "$h2o" "$licence" "$(purl h2o "$h2o" source)#deps/$name"
done < <(grep -v '^#' "$here/h2o-parts.txt")
cat <<END

  ],
  "dependencies": [{"ref": "coordd", "dependsOn": [$(IFS=,; echo "${references[*]}")]}]
}
END
