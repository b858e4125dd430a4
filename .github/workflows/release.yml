# This workflow has not run yet. tests/deploy runs the commands of its jobs in a bare Debian, and publishes to loopback.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

concurrency: ${{ github.workflow }}-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: debian:12
    steps:
      - name: Install git, so that the program names its commit
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash deploy/release.sh --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --go-module "${GITHUB_SERVER_URL#https://}/$GITHUB_REPOSITORY/api/clients/go" /tmp/release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: /tmp/release

  # The build runs downloaded tools, so only the later jobs may write.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: /tmp/release
      - run: bash deploy/setup.sh publish
      - run: bash deploy/release/publish.sh /tmp/release "$GITHUB_REF_NAME" ghcr.io
        env:
          GITHUB_TOKEN: ${{ github.token }}

  # A registry never lets a version be replaced, so these uploads follow the release. Each can be repeated alone.
  upload:
    needs: publish
    strategy:
      fail-fast: false
      matrix:
        registry: [go, pypi]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: debian:12
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: /tmp/release
      - run: bash deploy/setup.sh registries
      - run: bash deploy/release/upload.sh ${{ matrix.registry }} /tmp/release "$GITHUB_REF_NAME"
        env: # Each upload receives only its own token, and is skipped if the owner has not set that secret.
          UPLOAD_TOKEN: ${{ matrix.registry == 'go' && github.token || secrets.PYPI_TOKEN }}

  # npm exchanges the identity of this workflow for a short-lived token, so no other job may request that identity.
  # The owner's settings at npm name this file. Trusted publishing needs npm 11.5.1, which Debian does not have.
  npm:
    needs: publish
    if: vars.NPM_TRUSTED_PUBLISHING == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@v4
        with:
          name: release
          path: /tmp/release
      - run: bash deploy/release/upload.sh npm /tmp/release "$GITHUB_REF_NAME"
