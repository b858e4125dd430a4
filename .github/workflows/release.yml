# This workflow has not run yet. tests/deploy tests the scripts that it calls.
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
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && bash deploy/release.sh /tmp/release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: /tmp/release

  # The build runs downloaded tools, so only this job may write.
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
