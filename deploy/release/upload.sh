#!/usr/bin/env bash
# upload.sh go|pypi|npm DIR TAG uploads the packages of the release in DIR. It skips what an earlier run has uploaded, so a
# failed run can be repeated. Go and PyPI use the token in UPLOAD_TOKEN, and are skipped without it. npm authenticates by itself,
# with the identity of the workflow (trusted publishing) or after `npm login`.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

fail() {
    echo "upload: $*" >&2
    exit 1
}

[[ $# -eq 3 && $1 =~ ^(go|pypi|npm)$ && $2 && $3 ]] || { echo "usage: bash deploy/release/upload.sh go|pypi|npm DIR TAG" >&2; exit 2; }
target=$1 tag=$3 version=${3#v}
if [ "$target" != npm ] && [ -z "${UPLOAD_TOKEN:-}" ]; then
    echo "upload: skipped $target, which has no token; see \"Before the first release\" in .github/CONTRIBUTING.md"
    exit 0
fi
bash "$here/verify.sh" "$2" || fail "the files in $2 do not match SHA256SUMS"
CDPATH='' cd -- "$2"
[[ $tag = v* && -f coordd-$version.tgz ]] || fail "the tag $tag does not match these files"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# In the sources, the module is called coordd. The tags that Go looks for point to a commit on no branch, which has only the
# renamed library. That commit depends only on the archive, so a repeated run pushes the same one.
upload_go() {
    local repository=${GITHUB_SERVER_URL:?}/${GITHUB_REPOSITORY:?} module folder
    [ -f "coordd-$version-go.tar.gz" ] || fail "the release was built without --go-module"
    tar -C "$scratch" --strip-components=1 --no-same-owner -xf "coordd-$version-go.tar.gz"
    cd "$scratch"
    module=$(sed -n 's/^module //p' source/go.mod)
    folder=${module#"${repository#https://}/"}
    [ "$folder" != "$module" ] || fail "the module $module is not in a folder of $repository"
    git init --quiet --initial-branch=go tree
    mkdir -p "tree/$(dirname "$folder")"
    mv source "tree/$folder"
    cd tree
    GIT_AUTHOR_DATE="@$(stat -c %Y "$folder/go.mod") +0000"
    export GIT_AUTHOR_DATE GIT_COMMITTER_DATE=$GIT_AUTHOR_DATE
    git add --force .
    git -c user.name="the coordd developers" -c user.email= commit --quiet --no-gpg-sign -m "Publish the Go library of $tag"
    # The token stays out of command lines, which other processes can read.
    GIT_TERMINAL_PROMPT=0 GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=http.extraHeader \
        GIT_CONFIG_VALUE_0="Authorization: Basic $(printf 'x-access-token:%s' "$UPLOAD_TOKEN" | base64 -w 0)" \
        git push --quiet --atomic "$repository" "HEAD:refs/tags/$folder/$tag" "HEAD:refs/tags/$folder/coorddotel/$tag"
}

upload_pypi() {
    TWINE_USERNAME=__token__ TWINE_PASSWORD=$UPLOAD_TOKEN twine upload --non-interactive --disable-progress-bar --skip-existing ./*.whl
}

upload_npm() {
    local name archive npm=(npm --no-update-notifier)
    for name in coordd coordd-server; do
        archive=./$name-$version.tgz
        if [ "$("${npm[@]}" view --prefer-online "$name@$version" dist.shasum 2>/dev/null)  -" != "$(sha1sum <"$archive")" ]; then
            "${npm[@]}" publish --access public --ignore-scripts --loglevel warn "$archive" ||
                fail "npm did not publish $name; see \"Before the first release\" in .github/CONTRIBUTING.md"
        fi
    done
}

case $target in
go) upload_go ;;
pypi) upload_pypi ;;
npm) upload_npm ;;
esac
echo "upload: $target has version $version"
