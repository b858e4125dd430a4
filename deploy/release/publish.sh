#!/usr/bin/env bash
# Publishes the files in DIR as the GitHub release of TAG, and their image as REGISTRY/OWNER/REPOSITORY:VERSION.
# The release stays a draft until everything is uploaded. A failed run deletes its draft, so it can be repeated.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

fail() {
    echo "publish: $*" >&2
    exit 1
}

[[ $# -eq 3 && $1 && $2 && $3 ]] || { echo "usage: bash deploy/release/publish.sh DIR TAG REGISTRY" >&2; exit 2; }
for name in GITHUB_API_URL GITHUB_REPOSITORY GITHUB_ACTOR GITHUB_TOKEN; do
    [ "${!name:-}" ] || fail "$name is not set"
done
for program in curl jq skopeo; do
    command -v $program >/dev/null || fail "$program is missing; run: bash deploy/setup.sh publish"
done
tag=$2 version=${2#v} registry=$3
archive=coordd-$version-image.oci.tar image=$registry/${GITHUB_REPOSITORY,,}:$version
releases=$GITHUB_API_URL/repos/$GITHUB_REPOSITORY/releases
bash "$here/verify.sh" "$1" || fail "the files in $1 do not match SHA256SUMS"
CDPATH='' cd -- "$1"
[[ $tag = v* && -f $archive ]] || fail "the tag $tag does not match these files; it must be v and the version in CMakeLists.txt"

scratch=$(mktemp -d) draft=''
request() { # Takes a method, a URL and options of curl. Prints the status, and leaves the body in $scratch/response.
    curl -sS --globoff --max-time 1800 -H "@$scratch/headers" -o "$scratch/response" -w '%{http_code}' -X "$@"
}
require() {
    local status
    status=$(request "$@")
    [[ $status = 2* ]] || fail "$1 $2 failed with status $status: $(cat "$scratch/response")"
}
finish() {
    [[ -z $draft || $(request DELETE "$draft") = 2* ]] || echo "publish: could not delete the draft of $tag" >&2
    rm -rf "$scratch"
}
trap finish EXIT

# The token stays out of command lines, which other processes can read.
printf 'Authorization: Bearer %s\nAccept: application/vnd.github+json\n' "$GITHUB_TOKEN" >"$scratch/headers"
printf '%s:%s' "$GITHUB_ACTOR" "$GITHUB_TOKEN" |
    jq -Rs --arg registry "$registry" '{auths: {($registry): {auth: @base64}}}' >"$scratch/auth.json"

status=$(request GET "$releases/tags/$tag")
[ "$status" != 200 ] || fail "$tag already has a release, which is never replaced"
[ "$status" = 404 ] || fail "the search for a release of $tag failed with status $status: $(cat "$scratch/response")"
require POST "$releases" --json "$(jq -n --arg tag "$tag" --arg name "coordd $version" \
    --arg body "The container image is \`$image\`." '{tag_name: $tag, name: $name, body: $body, draft: true}')"
release=$releases/$(jq -er .id "$scratch/response")
draft=$release
uploads=$(jq -er '.upload_url | split("{")[0]' "$scratch/response")
for file in *; do
    require POST "$uploads?name=$(jq -rn --arg name "$file" '$name | @uri')" -H 'Content-Type: application/octet-stream' -T "./$file"
done
skopeo copy --quiet --all --preserve-digests --retry-times 3 --authfile "$scratch/auth.json" "oci-archive:$archive" "docker://$image" ||
    fail "could not push $image"
draft='' # Even if the next response is lost, the release may be public.
require PATCH "$release" --json '{"draft": false}'
echo "publish: released $tag with the image $image"
