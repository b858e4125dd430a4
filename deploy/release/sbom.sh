#!/usr/bin/env bash
# sbom.sh BINARY VERSION ARCHITECTURE [PACKAGES] prints a CycloneDX 1.5 bill of materials for a release binary.
# PACKAGES is the list that arm64-libraries.sh writes. Without it, the versions are those installed on this machine.
# Shared libraries are not components: the system that runs coordd supplies and updates them.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
binary=$1 version=$2 architecture=$3 packages=${4:-}

package_version() {
    if [ "$packages" ]; then
        sed -n "s/^$1 //p" "$packages" | grep .
    else
        dpkg-query -W -f '${Version}' "$1:$architecture"
    fi
}

purl() { # Debian package, version, architecture
    local escaped=${2//+/%2B}
    echo "pkg:deb/debian/$1@$escaped?arch=$3&distro=debian-12"
}

references=()
component() { # name, version, licence, purl
    [ ${#references[@]} -eq 0 ] || echo ,
    references+=("\"$1\"")
    printf '    {"type": "library", "bom-ref": "%s", "name": "%s", "version": "%s",\n' "$1" "$1" "$2"
    printf '     "licenses": [{"license": {"id": "%s"}}], "purl": "%s"}' "$3" "$4"
}

h2o=$(sed -n 's/.* h2o_\(.*\)\.debian\.tar\.xz$/\1/p' "$here/../h2o/SHA256SUMS" | grep .)
lmdb=$(package_version liblmdb-dev)
zstd=$(package_version libzstd-dev)
zlib=$(package_version zlib1g-dev)
jansson=$(package_version libjansson-dev)
libyaml=$(package_version libyaml-dev)
nghttp2=$(package_version libnghttp2-dev)
checksum=$(sha256sum <"$binary")

cat <<END
{
  "bomFormat": "CycloneDX",
  "specVersion": "1.5",
  "version": 1,
  "metadata": {
    "timestamp": "$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" +%Y-%m-%dT%H:%M:%SZ)",
    "component": {"type": "application", "bom-ref": "coordd", "name": "coordd", "version": "$version",
      "licenses": [{"license": {"id": "Apache-2.0"}}], "purl": "pkg:generic/coordd@$version?arch=$architecture",
      "hashes": [{"alg": "SHA-256", "content": "${checksum%% *}"}]}
  },
  "components": [
END
component h2o "$h2o" MIT "$(purl h2o "$h2o" source)"
component lmdb "$lmdb" OLDAP-2.8 "$(purl liblmdb-dev "$lmdb" "$architecture")&upstream=lmdb"
component zstd "$zstd" BSD-3-Clause "$(purl libzstd-dev "$zstd" "$architecture")&upstream=libzstd"
component zlib "$zlib" Zlib "$(purl zlib1g-dev "$zlib" "$architecture")&upstream=zlib"
component jansson "$jansson" MIT "$(purl libjansson-dev "$jansson" "$architecture")&upstream=jansson"
component libyaml "$libyaml" MIT "$(purl libyaml-dev "$libyaml" "$architecture")&upstream=libyaml"
component nghttp2 "$nghttp2" MIT "$(purl libnghttp2-dev "$nghttp2" "$architecture")&upstream=nghttp2"
# The bundled parts have no versions of their own, so they are identified by their place in h2o's source package.
while read -r name licence _; do
    component "$name" "$h2o" "$licence" "$(purl h2o "$h2o" source)#deps/$name"
done < <(grep -v '^#' "$here/h2o-parts.txt")
cat <<END

  ],
  "dependencies": [{"ref": "coordd", "dependsOn": [$(IFS=,; echo "${references[*]}")]}]
}
END
